// The axes of the charts, as options of uPlot: their range, ticks and labels.
import { clockFormat, dayFormat } from "/words.js";

const font = "11px system-ui, sans-serif";
const day = 86_400;

function plainAxis(styleColour) {
  return { font, gap: 4, stroke: () => styleColour("faint"), ticks: { show: false },
           grid: { stroke: () => styleColour("rule"), width: 1 } };
}

function timeLabel(time, secondsApart) {
  const date = new Date(1000 * time);
  const clock = clockFormat.format(date);
  if (secondsApart < 60) return clock;
  if (secondsApart < day && clock !== "00:00:00") return clock.slice(0, 5);
  return dayFormat.format(date);
}

// Without a grid, so that every vertical line is an event.
export function timeAxis(styleColour) {
  return { ...plainAxis(styleColour), size: 24, space: 60, grid: { show: false },
           ticks: { size: 4, width: 1, stroke: () => styleColour("line") },
           values: (plot, ticks, axis, space, apart) => ticks.map((one) => timeLabel(one, apart)) };
}

// Everything but the loss begins at 0, so that a small change looks small.
export function valueRange(chart, least, largest) {
  if (least === null) return [0, 1];
  if (chart.id !== "loss") return [0, largest > 0 ? largest * 1.08 : 1];
  // A loss that stands still differs by rounding errors, which must not fill the chart.
  const margin = Math.max(0.04 * (largest - least), 0.002 * Math.abs(largest)) || 1;
  return [least - margin, largest + margin];
}

// Round values about equally far apart, on an axis that shows logarithms. None if the range is so
// narrow, after a zoom, that linear ticks do better.
function logarithmicTicks(least, largest) {
  const [low, high] = [least / Math.LN10, largest / Math.LN10];
  if (high - low < 0.6) return null;
  const factors = high - low < 1.3 ? [1, 1.5, 2, 3, 5, 7] : high - low < 3 ? [1, 2, 5] : [1];
  return linearTicks(low - 1, high, Math.ceil((high - low) / 8))
    .flatMap((power) => factors.map((factor) => Math.log(factor * 10 ** power)))
    .filter((tick) => tick >= least && tick <= largest);
}

function linearTicks(least, largest, apart) {
  const first = Math.ceil(least / apart);
  const length = Math.floor(largest / apart) - first + 1;
  return Array.from({ length }, (_, index) => (first + index) * apart);
}

function valueTicks(chart, least, largest, apart) {
  if (!chart.isLogarithmic) {
    return linearTicks(least, largest, chart.isCount ? Math.ceil(apart) : apart);
  }
  const [low, high] = [Math.exp(least), Math.exp(largest)];
  const roundStep = Number(((high - low) / 5).toPrecision(1));
  return logarithmicTicks(least, largest) ?? linearTicks(low, high, roundStep).map(Math.log);
}

export function valueAxis(chart, styleColour) {
  const label = (tick) => chart.axisWords(chart.isLogarithmic ? Math.exp(tick) : tick);
  return { ...plainAxis(styleColour), size: chart.axisWidth, space: 26,
           splits: (plot, axis, least, largest, apart) => valueTicks(chart, least, largest, apart),
           values: (plot, ticks) => ticks.map(label) };
}
