"""The UI state of the incidents mode, and the names of an incident's variants."""

from tui.state import ModeState

BROKEN = "broken"
FIXED = "canonical"  # the name in incident specs, run directories and JSON
VARIANTS = (BROKEN, FIXED)
EXPECTED_VERDICTS = {BROKEN: "FAIL", FIXED: "PASS"}

# Values of `UiState.pane` on the run screen. All but the picture are the *evidence*, which includes the settings.
PICTURE_PANE = 1
PANE_BY_VARIANT = {BROKEN: 2, FIXED: 3}
VARIANT_BY_PANE = {pane: variant for variant, pane in PANE_BY_VARIANT.items()}
TIMELINE_PANE = 4
SETTINGS_PANE = 5
DIFFERENCES_PANE = 7


class IncidentState(ModeState, frozen=True):
    """The selections in the incident screens, and the state that determines the available keys and their labels.

    Attributes:
        slug: The name of the selected incident.
        process: The selected process of that variant's run.
        setting_key_labels: Alternative footer labels for the key that changes the selected setting, in order of
            preference, such as "fencing → on", "→ on" and "fencing".
        editor: In an incident about collaborative editing, the editor process that the `w` key types into. It is "" if
            no editor is running.
        settings_locked: Whether the settings are currently read-only.
        prompt_target: The target of the fault that the user must decide on in a manual run, or "" if there is none.
        is_busy: Whether a run is in progress or queued.
        has_no_runs: Whether neither variant of the incident has been run yet.
        has_no_faults: Whether the incident injects no faults, because its settings alone cause the failure.
    """

    slug: str = ""
    variant: str = BROKEN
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
