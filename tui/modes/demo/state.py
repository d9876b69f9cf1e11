"""The UI state of the demo mode."""

from __future__ import annotations

from typing import ClassVar

from tui.state import ModeState


class DemoState(ModeState, frozen=True):
    """How far a talk has come: the incident, and the step of it. `left_s`: of this incident's time; below 0 it is over.

    `headlines`: what the list calls each stop. `chosen`: on which of them its cursor is; -1: it is closed. `recorded`: nothing is run.
    `stands`: what runs stands still, to be talked about. `clears`: the runs on it are being ended, to make room for others.
    """

    STEPS: ClassVar = ("question", "broken", "remedies", "canonical", "lesson")

    stops: tuple[str, ...] = ()  # slugs
    at: int = 0
    step: str = "question"
    each_s: int = 240
    left_s: int = 240
    leaving: bool = False  # the next q leaves
    headlines: tuple[str, ...] = ()
    gone_s: int = 0  # since the talk began
    chosen: int = -1
    recorded: bool = False
    stands: bool = False
    clears: bool = False

    @property
    def slug(self) -> str:
        return self.stops[self.at]
