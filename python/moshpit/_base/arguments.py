"""Checks of the numbers that a script passes."""

import math
import numbers

from moshpit import Error


def whole_number(name: str, value: object) -> int:
    number = positive_number(name, value)
    if number != int(number):
        raise Error("invalid_argument", f"`{name}` must be a whole number, not {value!r}.")
    return int(number)


def positive_number(name: str, value: object) -> float:
    if not isinstance(value, numbers.Real) or not 0 < float(value) < math.inf:
        raise Error("invalid_argument", f"`{name}` must be a positive number, not {value!r}.")
    return float(value)
