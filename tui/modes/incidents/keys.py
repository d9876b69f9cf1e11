"""The keys and footer of the incidents mode."""

from __future__ import annotations

from tui.modes.incidents.state import IncidentState
from tui.shell.action import Action
from tui.shell.keys import GENERAL_KEYS, SHELL_SCOPES
from tui.shell.mode import Footer
from tui.state import UiState

TOPICS = {"incidents": "Incidents"}

_FOOTER_GROUPS = (
    {"open": 1, "run-broken": 1, "run-canonical": 2, "run-both": 1, "run-by-hand": 2, "end-run": 1},
    {
        "let-happen": 0,
        "let-be": 0,
        "side-broken": 4,
        "flip": 2,
        "records": 5,
        "act-pause": 2,
        "act-crash": 2,
        "act-restart": 3,
        "act-heal": 3,
        "write": 2,
        "act-command": 3,
    },
    GENERAL_KEYS,
)
# Actions that the footer shows only while no run is in progress, and only while one is.
WHILE_NOTHING_RUNS = frozenset({"run-broken", "run-canonical", "run-both", "run-by-hand", "records"})
WHILE_IT_RUNS = frozenset({"end-run", "act-pause", "act-crash", "act-restart", "act-heal", "write", "act-command"})

ACTIONS = (
    Action(
        name="incidents",
        scope="tabs",
        keys=("5",),
        shown="5",
        group="screens",
        label="Incidents",
        about="The incident catalog. From a run: return to the list.",
        keywords="run real incidents, broken and fixed",
        order=5,
    ),
    Action(
        name="open",
        scope="catalog",
        keys=("enter",),
        shown="enter",
        group="incidents",
        label="Open",
        about="Open the run screen of the selected incident.",
        keywords="see this incident's runs",
    ),
    Action(
        name="find-incident",
        scope="catalog",
        keys=("slash",),
        shown="/",
        group="incidents",
        label="Find",
        about="Find an incident by number, name, title, family or fix.",
        keywords="search the incidents",
    ),
    Action(
        name="run-broken",
        scope="incidents",
        keys=("b",),
        shown="b",
        group="incidents",
        label="Broken",
        who="runner",
        about="Run the broken variant with real processes.",
    ),
    Action(
        name="run-canonical",
        scope="incidents",
        keys=("c",),
        shown="c",
        group="incidents",
        label="Fixed",
        who="runner",
        about="Run the fixed variant with the same faults.",
    ),
    Action(
        name="run-both",
        scope="incidents",
        keys=("v",),
        shown="v",
        group="incidents",
        label="Both",
        who="runner",
        about="Run both variants with the same seed: in parallel, "
        "or one after the other if the incident is timing-sensitive.",
        keywords="compare the broken and fixed runs",
    ),
    Action(
        name="run-by-hand",
        scope="incidents",
        keys=("m",),
        shown="m",
        group="incidents",
        label="Manual",
        who="runner",
        about="Run the broken variant and freeze before each fault, so that you choose what happens.",
        keywords="inject the faults manually",
    ),
    Action(
        name="end-run",
        scope="incidents",
        keys=("s",),
        shown="s",
        group="incidents",
        label="Stop",
        who="runner",
        about="Stop the run without a verdict.",
        keywords="stop the run",
    ),
    Action(
        name="side-broken",
        scope="run",
        keys=("left",),
        shown="←→",
        group="incidents",
        label="Side",
        about="Select the broken (←) or fixed (→) run. Keys act on the selected run.",
    ),
    Action(
        name="side-canonical",
        scope="run",
        keys=("right",),
        shown="→",
        group="incidents",
        label="Fixed side",
        about="Select the fixed run.",
    ),
    Action(
        name="flip",
        scope="run",
        keys=("t",),
        shown="t",
        group="incidents",
        label="Setting",
        who="runner",
        about="Change the selected setting. Live settings apply immediately, others to the next run.",
        keywords="change a setting",
    ),
    Action(
        name="records",
        scope="run",
        keys=("enter",),
        shown="enter",
        group="incidents",
        label="Records",
        about="Show the raw records of the selected violation. In the comparison: show all rows.",
        keywords="see the evidence for a violation",
    ),
    Action(
        name="run-first",
        scope="untried",
        keys=("enter",),
        shown="enter",
        group="incidents",
        who="runner",
        label="Run both",
        about="Run both variants, if the incident has not been run yet.",
    ),
    Action(
        name="act-pause",
        scope="run",
        keys=("g",),
        shown="g",
        group="incidents",
        label="Pause",
        text="pause {T} {seconds}s",
        who="runner",
        about="Pause the selected process for 1 to 9 seconds (SIGSTOP), like a long GC pause.",
        keywords="pause a process",
    ),
    Action(
        name="act-crash",
        scope="run",
        keys=("x",),
        shown="x",
        group="incidents",
        label="Crash",
        text="crash {T}",
        who="runner",
        about="Kill the selected process (SIGKILL).",
        keywords="kill a process",
    ),
    Action(
        name="act-restart",
        scope="run",
        keys=("r",),
        shown="r",
        group="incidents",
        label="Restart",
        text="restart {T}",
        who="runner",
        about="Restart the selected process.",
    ),
    Action(
        name="act-heal",
        scope="run",
        keys=("h",),
        shown="h",
        group="incidents",
        label="Resume",
        text="heal {T}",
        who="runner",
        about="Resume the selected process.",
    ),
    Action(
        name="write",
        scope="run",
        keys=("w",),
        shown="w",
        group="incidents",
        label="Write",
        who="runner",
        about="Type into the selected editor process; esc stops. Only in collaborative editing incidents.",
    ),
    Action(
        name="act-command",
        scope="run",
        keys=("colon",),
        shown=":",
        group="incidents",
        label="Cmd",
        who="runner",
        about="Type a command: pause, crash, restart, partition, isolate, latency, loss, drop-response, "
        "hold-response, arm, type, heal or set.",
        keywords="type a command for the run",
    ),
    Action(
        name="let-happen",
        scope="manual-run",
        keys=("enter",),
        shown="enter",
        group="incidents",
        label="Inject",
        who="runner",
        about="In a manual run: inject the fault from the original incident.",
    ),
    Action(
        name="let-be",
        scope="manual-run",
        keys=("space",),
        shown="space",
        group="incidents",
        label="Skip",
        who="runner",
        about="In a manual run: skip the fault and continue.",
    ),
)


def scopes(ui: UiState) -> frozenset[str]:
    if ui.screen != "run":
        return SHELL_SCOPES | {"incidents", "catalog"}
    state = ui.of(IncidentState)
    active = {"incidents", "run"}
    if state.asks:
        active.add("manual-run")
    if state.untried:
        active.add("untried")
    return SHELL_SCOPES | active


def footer(ui: UiState) -> Footer:
    state = ui.of(IncidentState)
    hidden: set[str] = set()
    if ui.screen == "run":
        hidden |= WHILE_NOTHING_RUNS if state.going else WHILE_IT_RUNS
    elif not state.going:
        hidden.add("end-run")
    if state.untried:
        hidden.add("records")
    if state.calm:
        hidden.add("run-by-hand")  # there is no fault to decide on
    if state.asks:
        hidden |= {"act-heal", "act-restart"}  # the whole run is frozen, so one process cannot be resumed
    if state.cold:
        hidden.add("flip")
    if not state.editor:
        hidden.add("write")
    return Footer(_FOOTER_GROUPS, hidden, labels={"flip": state.turn})
