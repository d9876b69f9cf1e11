"""The key bindings and the footer of the screens that list and run incidents."""

from tui.modes.incidents.state import PICTURE_PANE, IncidentState
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES, SHELL_SCOPES
from tui.shell.mode import Footer
from tui.state import UiState

TOPICS = {"incidents": "Incidents"}

# Each group maps action names to priorities. A narrow footer drops the highest numbers first.
_FOOTER_GROUPS = (
    {"open": 1, "run-broken": 1, "run-fixed": 3, "run-both": 1, "run-manual": 3, "stop-run": 1},
    {
        "inject-fault": 0,
        "skip-fault": 0,
        "side-broken": 4,
        "toggle-evidence": 1,
        "show-settings": 2,
        "change-setting": 2,
        "records": 5,
        "act-pause": 2,
        "act-crash": 2,
        "act-restart": 3,
        "act-heal": 3,
        "write": 2,
        "act-command": 3,
    },
    FOOTER_TAIL_PRIORITIES,
)
# The footer shows `IDLE_ACTIONS` only while no run is in progress, and `RUNNING_ACTIONS` only during a run.
IDLE_ACTIONS = frozenset({"run-broken", "run-fixed", "run-both", "run-manual", "records", "show-settings"})
RUNNING_ACTIONS = frozenset({"stop-run", "act-pause", "act-crash", "act-restart", "act-heal", "write", "act-command"})

ACTIONS = (
    Action(
        name="incidents",
        scope="tabs",
        keys=("5",),
        key_label="5",
        group="screens",
        label="Incidents",
        description="Show the incident catalog.",
        keywords="run real incidents, broken and fixed",
        order=5,
    ),
    Action(
        name="open",
        scope="catalog",
        keys=("enter",),
        key_label="enter",
        group="incidents",
        label="Open",
        description="Open the run screen of the selected incident.",
        keywords="see this incident's runs",
    ),
    Action(
        name="find-incident",
        scope="catalog",
        keys=("slash",),
        key_label="/",
        group="incidents",
        label="Find",
        description="Find an incident by number, name, title, family or fix.",
        keywords="search the incidents",
    ),
    Action(
        name="run-broken",
        scope="incidents",
        keys=("b",),
        key_label="b",
        group="incidents",
        label="Broken",
        role="runner",
        description="Run the broken variant with real processes.",
    ),
    Action(
        name="run-fixed",
        scope="incidents",
        keys=("c",),
        key_label="c",
        group="incidents",
        label="Fixed",
        role="runner",
        description="Run the fixed variant with the same faults.",
    ),
    Action(
        name="run-both",
        scope="incidents",
        keys=("v",),
        key_label="v",
        group="incidents",
        label="Both",
        role="runner",
        description="Run both variants with the same seed: in parallel, "
        "or one after the other if the incident is timing-sensitive.",
        keywords="compare the broken and fixed runs",
    ),
    Action(
        name="run-manual",
        scope="incidents",
        keys=("m",),
        key_label="m",
        group="incidents",
        label="Manual",
        role="runner",
        description="Run the broken variant, freezing before each fault so that you can inject, change or skip it.",
        keywords="inject the faults manually",
    ),
    Action(
        name="stop-run",
        scope="incidents",
        keys=("s",),
        key_label="s",
        group="incidents",
        label="Stop",
        role="runner",
        description="Stop the run without a verdict.",
        keywords="stop the run",
    ),
    Action(
        name="side-broken",
        scope="run",
        keys=("left",),
        key_label="←→",
        group="incidents",
        label="Side",
        description="Select the broken (←) or fixed (→) run. Keys act on the selected run.",
    ),
    Action(
        name="side-fixed",
        scope="run",
        keys=("right",),
        key_label="→",
        group="incidents",
        label="Fixed side",
        description="Select the fixed run.",
    ),
    Action(
        name="toggle-evidence",
        scope="run",
        keys=("e",),
        key_label="e",
        group="incidents",
        label="Evidence",
        description="Switch between the picture and the evidence: tables, differences, timeline and verdict.",
    ),
    Action(
        name="show-settings",
        scope="run",
        keys=("S", "shift+s"),
        key_label="S",
        group="incidents",
        label="Settings",
        description="Show the settings. Select one with ↑ and ↓.",
    ),
    Action(
        name="change-setting",
        scope="run",
        keys=("t",),
        key_label="t",
        group="incidents",
        label="Setting",
        role="runner",
        description="Change the selected setting. A live setting changes immediately. "
        "Other settings apply to the next run.",
        keywords="change a setting",
    ),
    Action(
        name="records",
        scope="run",
        keys=("enter",),
        key_label="enter",
        group="incidents",
        label="Records",
        description="Show the raw records of the selected violation. In the DIFFERENCES pane, show the full tables.",
        keywords="see the evidence for a violation",
    ),
    Action(
        name="run-first",
        scope="untried",
        keys=("enter",),
        key_label="enter",
        group="incidents",
        role="runner",
        label="Run both",
        description="Run both variants, if the incident has not been run yet.",
    ),
    Action(
        name="act-pause",
        scope="run",
        keys=("g",),
        key_label="g",
        group="incidents",
        label="Pause",
        command="pause {T} {seconds}s",
        role="runner",
        description="Pause the selected process for 1 to 9 seconds (SIGSTOP), like a long GC pause.",
        keywords="pause a process",
    ),
    Action(
        name="act-crash",
        scope="run",
        keys=("x",),
        key_label="x",
        group="incidents",
        label="Crash",
        command="crash {T}",
        role="runner",
        description="Kill the selected process (SIGKILL).",
        keywords="kill a process",
    ),
    Action(
        name="act-restart",
        scope="run",
        keys=("r",),
        key_label="r",
        group="incidents",
        label="Restart",
        command="restart {T}",
        role="runner",
        description="Restart the selected process.",
    ),
    Action(
        name="act-heal",
        scope="run",
        keys=("h",),
        key_label="h",
        group="incidents",
        label="Resume",
        command="heal {T}",
        role="runner",
        description="Resume the selected process.",
    ),
    Action(
        name="write",
        scope="run",
        keys=("w",),
        key_label="w",
        group="incidents",
        label="Write",
        role="runner",
        description="In a collaborative editing incident, type into the selected editor. Press esc to stop typing.",
    ),
    Action(
        name="act-command",
        scope="run",
        keys=("colon",),
        key_label=":",
        group="incidents",
        label="Cmd",
        role="runner",
        description="Type a command: pause, crash, restart, partition, isolate, latency, loss, drop-response, "
        "hold-response, arm, type, heal or set.",
        keywords="type a command for the run",
    ),
    Action(
        name="inject-fault",
        scope="manual-run",
        keys=("enter",),
        key_label="enter",
        group="incidents",
        label="Inject",
        role="runner",
        description="When a manual run is waiting for you to choose a fault, inject the incident's original fault.",
    ),
    Action(
        name="skip-fault",
        scope="manual-run",
        keys=("space",),
        key_label="space",
        group="incidents",
        label="Skip",
        role="runner",
        description="In a manual run, skip the fault and continue.",
    ),
)


def scopes(ui: UiState) -> frozenset[str]:
    if ui.screen != "run":
        return SHELL_SCOPES | {"incidents", "catalog"}
    state = ui.mode_state(IncidentState)
    active = {"incidents", "run"}
    if state.prompt_target:
        active.add("manual-run")
    if state.has_no_runs:
        active.add("untried")
    return SHELL_SCOPES | active


def footer(ui: UiState) -> Footer:
    """Return the footer, without the actions that do not apply in the current state."""
    state = ui.mode_state(IncidentState)
    hidden: set[str] = set()
    if ui.screen == "run":
        hidden |= IDLE_ACTIONS if state.is_busy else RUNNING_ACTIONS
    elif not state.is_busy:
        hidden.add("stop-run")
    if state.has_no_runs:
        hidden.add("records")
    if state.has_no_faults:
        hidden.add("run-manual")  # there is no fault to decide on
    if state.prompt_target:
        hidden |= {"act-heal", "act-restart"}  # the whole run is frozen, so one process cannot be resumed
    if state.settings_locked:
        hidden.add("change-setting")
    if not state.editor:
        hidden.add("write")
    labels = {"change-setting": state.setting_key_labels}
    if ui.pane != PICTURE_PANE:
        labels["toggle-evidence"] = ("Picture",)
        hidden.add("show-settings")
    elif state.has_no_runs:
        hidden.add("toggle-evidence")
    return Footer(_FOOTER_GROUPS, hidden, labels=labels)
