"""The UI state of the demo mode.

Each incident has five steps:
1. "question": Ask the audience what will happen.
2. `BROKEN`: Run the broken variant.
3. "remedies": Show the root cause and the candidate fixes. The presenter can choose one, and run a wrong one.
4. `FIXED`: Run the fixed variant.
5. "lesson": Compare the two runs and show the lesson.
"""

from typing import TYPE_CHECKING, ClassVar

from tui.modes.incidents.state import BROKEN, FIXED
from tui.state import ModeState

if TYPE_CHECKING:
    from scenarios.spec.questions import Answer
    from scenarios.watch.run_view import RunView
    from tui.modes.incidents.view import IncidentView


class DemoState(ModeState, frozen=True):
    """The progress of a demo.

    Attributes:
        slugs: The names of the incidents on the agenda, in order.
        agenda_index: The position of the current incident in `slugs`.
        step: The current step, one of `STEPS`.
        incident_duration_s: The time planned for each incident.
        remaining_s: The time left for this incident; negative when it overruns.
        quit_pending: Whether `q` has been pressed once, so that the next `q` quits.
        headlines: The agenda's label for each incident.
        elapsed_s: The time since the demo started.
        agenda_cursor: The index of the selected agenda entry, or -1 if the agenda is closed.
        recorded_only: Whether to replay recordings instead of starting live runs.
        is_frozen: Whether the runs are frozen.
        are_results_hidden: True while runs are being stopped for a restart, so that no partial result is shown.
        moment: The current run at the earlier time that the presenter has stepped to, or None.
        moment_label: Its position, such as "3 of 7".
        chosen_fixes: The positions of the candidate fixes that the presenter has chosen, with the current one last.
        trial: The run of the current wrong fix while it is on screen (see `tui.modes.demo.trial`), or None.
    """

    STEPS: ClassVar = ("question", BROKEN, "remedies", FIXED, "lesson")

    slugs: tuple[str, ...] = ()
    agenda_index: int = 0
    step: str = "question"
    incident_duration_s: int = 240
    remaining_s: int = 240
    quit_pending: bool = False
    headlines: tuple[str, ...] = ()
    elapsed_s: int = 0
    agenda_cursor: int = -1
    recorded_only: bool = False
    is_frozen: bool = False
    are_results_hidden: bool = False
    moment: RunView | None = None
    moment_label: str = ""
    chosen_fixes: tuple[int, ...] = ()
    trial: IncidentView | None = None

    def find_chosen_fix(self, view: IncidentView) -> Answer | None:
        """Return the fix under discussion. There is none outside the step that offers the fixes."""
        if self.step != "remedies" or not self.chosen_fixes or view.incident is None:
            return None
        return view.incident.questions.fixes[self.chosen_fixes[-1]]

    def locate_run(self, view: IncidentView) -> tuple[IncidentView, str]:
        """Return the view that has the run on stage, and that run's key in its `runs`. A step may have no run."""
        if self.trial is not None:
            return self.trial, BROKEN
        return view, self.step

    @property
    def reached_variants(self) -> list[str]:
        """The variants shown up to and including the current step. In "remedies", that is only `BROKEN`."""
        return [step for step in self.STEPS[: self.STEPS.index(self.step) + 1] if step in (BROKEN, FIXED)]

    @property
    def slug(self) -> str:
        return self.slugs[self.agenda_index]
