"""`Wait`: what the trainee of a drill is waiting for, and for how long."""

from enum import StrEnum
from math import ceil

import msgspec


class Awaited(StrEnum):
    REPAIR = "repair crew at work"
    CHANGE = "applying the change"
    EFFECT = "measuring the effect"
    RECOVERY = "confirming recovery"
    RERUN = "running without mitigations"


class Precision(StrEnum):
    EXACT = ""
    ESTIMATE = "about"
    UPPER_BOUND = "up to"


class Wait(msgspec.Struct, frozen=True):
    """A countdown. `precision` qualifies `remaining_s`, which is negative once an estimate has run out."""

    awaited: Awaited
    remaining_s: float
    precision: Precision = Precision.EXACT

    @property
    def duration(self) -> str:
        """The remaining time, such as `up to 37 s`."""
        if self.remaining_s <= 0:
            return "a moment"
        return f"{self.precision} {ceil(self.remaining_s)} s".lstrip()

    def describe(self) -> str:
        return f"{self.awaited}: {self.duration}"
