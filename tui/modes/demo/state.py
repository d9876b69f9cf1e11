"""The UI state of the demo mode."""

from __future__ import annotations

from typing import ClassVar

from tui.state import ModeState


class DemoState(ModeState, frozen=True):
    """The progress of a demo.

    Attributes:
        stops: The slugs of the incidents on the agenda.
        at: The index of the current incident.
        step: The current step, one of `STEPS`.
        each_s: The time planned for each incident.
        left_s: The time left for this incident; negative when it overruns.
        leaving: Whether the next `q` quits.
        headlines: The agenda's label for each incident.
        gone_s: The time since the demo started.
        chosen: The index of the agenda's cursor, or -1 if the agenda is closed.
        recorded: Whether to show only recordings.
        stands: Whether the runs are frozen.
        clears: Whether the displayed runs are being stopped to make way for new ones.
    """

    STEPS: ClassVar = ("question", "broken", "remedies", "canonical", "lesson")

    stops: tuple[str, ...] = ()
    at: int = 0
    step: str = "question"
    each_s: int = 240
    left_s: int = 240
    leaving: bool = False
    headlines: tuple[str, ...] = ()
    gone_s: int = 0
    chosen: int = -1
    recorded: bool = False
    stands: bool = False
    clears: bool = False

    @property
    def slug(self) -> str:
        return self.stops[self.at]
