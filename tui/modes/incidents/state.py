"""The UI state of the incidents mode."""

from __future__ import annotations

from tui.state import ModeState


class IncidentState(ModeState, frozen=True):
    """The selection on the incident screens, and the facts about the selected run that keys and the footer depend on.

    Attributes:
        slug: The name of the selected incident.
        side: The selected variant: "broken", or "canonical" for the fixed one.
        process: The selected process of that variant's run.
        setting: The name of the selected setting.
        violation_index: The index of the selected violation.
        setting_key_labels: Footer labels for the key that changes the setting, longest first: "fencing → on", "→ on",
            "fencing".
        editor: The collaborative editor process that the `w` key types into, or "" if none is running.
        settings_locked: Whether no setting can be changed now.
        prompt_target: The target of the fault that a frozen manual run is asking about, or "".
        is_busy: Whether a run is in progress or queued.
        has_no_runs: Whether neither variant of the incident has been run yet.
        has_no_faults: Whether the incident injects no faults, because its settings alone cause the failure.
    """

    slug: str = ""
    side: str = "broken"
    process: str = ""
    setting: str = ""
    violation_index: int = 0
    setting_key_labels: tuple[str, ...] = ()
    editor: str = ""
    settings_locked: bool = False
    prompt_target: str = ""
    is_busy: bool = False
    has_no_runs: bool = False
    has_no_faults: bool = False
