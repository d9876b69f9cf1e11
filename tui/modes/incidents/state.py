"""The UI state of the incidents mode."""

from __future__ import annotations

from tui.state import ModeState


class IncidentState(ModeState, frozen=True):
    """The selection on the incident screens, and the facts about the selected run that keys and footer depend on.

    Attributes:
        slug: The selected incident.
        side: The selected run: "broken" or "canonical".
        process: The selected process of that run.
        toggle: The selected setting.
        finding: The index of the selected violation.
        turn: Labels for the key that changes the setting, longest first: "fencing → on", "→ on", "fencing".
        editor: The editor process that `w` types into, or "" if none is running.
        cold: Whether no setting can be changed now.
        asks: The target of the fault that the selected manual run waits at, or "".
        going: Whether a run is in progress or queued.
        untried: Whether neither variant of the incident has been run yet.
        calm: Whether the incident has no faults, so that its settings alone cause it.
    """

    slug: str = ""
    side: str = "broken"
    process: str = ""
    toggle: str = ""
    finding: int = 0
    turn: tuple[str, ...] = ()
    editor: str = ""
    cold: bool = False
    asks: str = ""
    going: bool = False
    untried: bool = False
    calm: bool = False
