"""Pairs an incident's broken run and fixed run, to compare their values."""

from typing import NamedTuple

import msgspec

from scenarios.watch.ratings import Rating
from scenarios.watch.run_view import RunView


class RatedValue(msgspec.Struct, frozen=True):
    """A value's display text, and whether the value is bad, neutral or good."""

    text: str = ""
    rating: Rating = msgspec.field(default=Rating.NEUTRAL, name="rank")


class Change(msgspec.Struct, frozen=True):
    """One value in the broken run and in the fixed run."""

    broken: RatedValue
    fixed: RatedValue = msgspec.field(name="canonical")


class RunPair(NamedTuple):
    """Two finished runs of one incident, without and with the fix."""

    broken: RunView
    fixed: RunView

    @property
    def fixed_run_passed(self) -> bool:
        return self.fixed.outcome is not None and self.fixed.outcome.verdict == "PASS"

    def build_change(self, broken: RatedValue, fixed: RatedValue) -> Change:
        """Return the `Change` to display, given the value in the broken run and the value in the fixed run."""
        # If a value is bad only in the fixed run and that run passed, the value did no harm. Show it as neutral.
        if self.fixed_run_passed and fixed.rating is Rating.BAD and broken.rating is not Rating.BAD:
            fixed = RatedValue(fixed.text)
        return Change(broken, fixed)
