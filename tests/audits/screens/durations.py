"""Parses a duration as the screens print it."""

import re
from typing import NamedTuple

from cluster.core.types import MS, SECOND

DURATION = r"\d+(?:\.\d+)? ?(?:µs|ms|s)\b"
RESOLUTION_US = 2 * MS  # heartbeat times are reported in whole milliseconds, at each end of a silence
_UNITS_US = {"µs": 1, "ms": MS, "s": SECOND}


class Duration(NamedTuple):
    """A printed duration, which may be rounded either way in its last digit."""

    us: float
    last_digit_us: float

    def matches(self, real_us):
        return abs(real_us - self.us) <= self.last_digit_us + RESOLUTION_US


def parse_duration(text):
    whole, fraction, unit = re.fullmatch(r"(\d+)\.?(\d*) ?(\w+)", text).groups()
    return Duration(float(f"{whole}.{fraction}") * _UNITS_US[unit], _UNITS_US[unit] / 10 ** len(fraction))
