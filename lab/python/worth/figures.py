"""The worth of a loss, and a table and a plot of worths. No third-party packages."""

import math
from typing import Callable

Worths = dict[str, dict[int, float]]  # by the name of a curve, and then by peers

_MOST_MACHINES = 1024
_COLOURS = ("#7f7f7f", "#0072b2", "#d55e00")
_LEFT, _TOP, _WIDTH, _HEIGHT = 60, 20, 480, 300


def worth_of(loss: float, alone: Callable[[int], float]) -> float:
    """`alone(k)` is one machine's loss with k times the batches. Below 1 it is extrapolated."""
    if not math.isfinite(loss):
        return 0.0
    more = 2
    while alone(more) > loss:
        if more >= _MOST_MACHINES:
            return more
        more *= 2
    fall = alone(more // 2) - alone(more)
    return more * math.pow(2, (alone(more) - loss) / fall) if fall > 0 else 0.0


def table(worths: Worths) -> str:
    peers = list(next(iter(worths.values())))
    rows = [["peers", *map(str, peers)], ["--"] * (len(peers) + 1),
            *([name, *(f"{curve[count]:.1f}" for count in peers)]
              for name, curve in worths.items())]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def plot(worths: Worths) -> str:
    """Both axes are logarithmic, so a perfect fleet is the diagonal."""
    doublings = max(1, math.ceil(math.log2(max(map(max, worths.values())))))

    def at(peers: float, worth: float) -> tuple[int, int]:
        return (round(_LEFT + _WIDTH * math.log2(peers) / doublings),
                round(_TOP + _HEIGHT * (1 - math.log2(max(1, worth)) / doublings)))

    bottom = _TOP + _HEIGHT
    marks = [f'<text x="{_LEFT + _WIDTH // 2}" y="{bottom + 40}">machines in the run</text>',
             f'<text transform="translate(16 {bottom // 2}) rotate(-90)">'
             "speed-up over one machine</text>"]
    for tick in (2**power for power in range(doublings + 1)):
        x, y = at(tick, tick)
        marks += [f'<path d="M{_LEFT} {y}h{_WIDTH}" stroke="#e5e5e5"/>',
                  f'<text x="{x}" y="{bottom + 20}">{tick}</text>',
                  f'<text x="{_LEFT - 18}" y="{y + 4}">{tick}</text>']
    for index, (name, curve) in enumerate(worths.items()):
        points = " ".join("{},{}".format(*at(*point)) for point in sorted(curve.items()))
        marks += [f'<polyline points="{points}" fill="none" stroke="{_COLOURS[index]}" '
                  'stroke-width="2.5"/>',
                  f'<text x="{_LEFT + 10}" y="{_TOP + 16 + 18 * index}" text-anchor="start" '
                  f'fill="{_COLOURS[index]}">{name}</text>']
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{_LEFT + _WIDTH + 20}" '
        f'height="{bottom + 50}" font-family="sans-serif" font-size="13" text-anchor="middle">',
        '<rect width="100%" height="100%" fill="white"/>', *marks, "</svg>\n"])
