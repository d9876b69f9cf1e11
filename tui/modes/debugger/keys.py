"""The keys and footer of the debugger screen, both in `faultline debug` and in the dashboard's timeline tab."""

from collections.abc import Mapping, Sequence

from tui.modes.debugger import picture_keys
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.lab.footer import BACK_PRIORITY
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES, SHELL_SCOPES
from tui.shell.mode import Footer
from tui.state import UiState

HELP_HEADING_BY_GROUP = {"debugger": "Timeline"}

# The footer has one dict for each group of adjacent key hints. A dict maps an action's name to its priority.
# When the terminal is too narrow for all keys, those with priority 0 stay longest. Ties are broken by name.
_FOOTER_PRIORITIES = (
    {"create-partition": 3},  # only in the timeline tab
    {"select-previous-message": 3, "open-row": 3, "to-cause": 1, "to-effect": 2, "why-selected": 1, "next-match": 2},
    {
        "replay-selection": 4,
        "search-run": 3,
        "freeze-or-resume": 0,
        "ask-what-if": 0,
        "drop-message": 0,
        "compare-branches": 1,
        "leave-branch-or-undo": 2,
        "debug-command": 3,
    },
    # Only in the timeline tab. "freeze" stays longest, because it is more useful on a timeline than the fault keys.
    {"undo": 5, "heal-all": 4, "freeze": 0},
    FOOTER_TAIL_PRIORITIES,
)
# The actions that do not apply to each kind of run. A *branch* is an alternative continuation of a simulation.
# - "freeze-or-resume" (the space bar in `faultline debug`) pauses or resumes a live cluster.
# - "leave-branch-or-undo" (u) returns to a simulation's parent branch. In a live cluster, it undoes the last fault.
_UNAVAILABLE_ACTIONS = {
    RunSource.SIMULATION: ("freeze-or-resume",),
    RunSource.LIVE: ("ask-what-if", "compare-branches"),
    RunSource.RECORDING: (
        "ask-what-if",
        "freeze-or-resume",
        "drop-message",
        "compare-branches",
        "leave-branch-or-undo",
    ),
}

ACTIONS: tuple[Action, ...] = (
    Action(
        name="timeline",
        scope="tabs",
        keys=("4",),
        key_label="4",
        group="screens",
        label="Timeline",
        description="Show the messages between nodes and their causes. Starts message tracing; to stop tracing, "
        "type ':messages off'.",
        keywords="debugger, sequence diagram",
        order=4,
    ),
    Action(
        name="why-suspected",
        scope="lab-and-timeline",
        keys=("W", "shift+w"),
        key_label="W",
        group="look",
        label="Why",
        description="Explain the selected event, node or φ cell, or else an outage, or the latest election, "
        "suspicion, rumor or failed check, or a slow write. Press W again for the next question, and esc to go back.",
        keywords="ask why a node was suspected or elected",
        order=-2,
    ),
    Action(
        name="select-previous-message",
        scope="debugger",
        keys=("comma", "left"),
        key_label=", .",
        group="debugger",
        label="Message",
        description="Select the previous (← or comma) or next (→ or period) message. "
        "If a row has several messages, each is selected in turn.",
    ),
    Action(
        name="select-next-message",
        scope="debugger",
        keys=("full_stop", "right"),
        key_label=".",
        group="debugger",
        label="Next message",
        description="Select the next message.",
    ),
    Action(
        name="go-to-start",
        scope="debugger",
        keys=("home",),
        key_label="home",
        group="debugger",
        label="Start",
        description="Go to the start of the run.",
    ),
    Action(
        name="go-to-end",
        scope="debugger",
        keys=("end",),
        key_label="end",
        group="debugger",
        label="End",
        description="Go to the end of the run.",
    ),
    Action(
        name="open-row",
        scope="debugger",
        keys=("enter",),
        key_label="enter",
        group="debugger",
        label="Open",
        description="Expand a collapsed row, show a message in full, or jump to the selected cause. "
        "Press esc to close.",
        keywords="expand a row or message",
    ),
    Action(
        name="to-cause",
        scope="debugger",
        keys=("c",),
        key_label="c",
        group="debugger",
        label="Cause",
        description="Jump to the cause of the selected row. Repeat to follow the chain.",
        keywords="find the cause",
    ),
    Action(
        name="to-effect",
        scope="debugger",
        keys=("e",),
        key_label="e",
        group="debugger",
        label="Effect",
        description="Jump to the first effect of the selected row.",
        keywords="find the effect",
    ),
    Action(
        name="why-selected",
        scope="debugger",
        keys=("w",),
        fallback_keys=("W", "shift+w"),  # the key for "Why" on the lab's screens
        key_label="w",
        group="debugger",
        label="Why",
        description="List the causes of the selected row. Select a cause with ↑ ↓ and press enter to jump to it.",
        keywords="explain why this happened",
    ),
    Action(
        name="next-match",
        scope="debugger",
        keys=("n",),
        key_label="n N",
        group="debugger",
        label="Next",
        description="Jump to the next (n) or previous (N) match. With no search, jump to a leader change or fault.",
        keywords="go to the next election or fault",
    ),
    Action(
        name="previous-match",
        scope="debugger",
        keys=("N", "shift+n"),
        key_label="N",
        group="debugger",
        label="Previous",
        description="Jump to the previous match.",
    ),
    Action(
        name="search-run",
        scope="debugger",
        keys=("slash",),
        key_label="/",
        group="debugger",
        label="Search",
        description="Search for an event, such as 'RequestVote from n4', 'role leader', 'commit 21 of n1' or 'crash'. "
        "Press tab to complete.",
        keywords="find a vote or a crash",
    ),
    Action(
        name="columns-by-side",
        scope="debugger",
        keys=("o",),
        key_label="o",
        group="debugger",
        label="Sort",
        description="Sort nodes by partition side or by number.",
    ),
    Action(
        name="columns-of-voters",
        scope="debugger",
        keys=("L", "shift+l"),
        key_label="L",
        group="debugger",
        label="Voters only",
        description="Show only voters, or all nodes. With more than nine nodes, the default is voters only.",
        keywords="show fewer nodes",
    ),
    Action(
        name="ask-what-if",
        scope="edit-run",
        keys=("I", "shift+i"),
        key_label="I",
        group="debugger",
        label="What if",
        description="Ask what would have happened without the current fault, with a shorter or longer one, with the "
        "selected message lost, or with another setting.",
        keywords="rerun without pre-vote or with a shorter pause",
    ),
    Action(
        name="drop-message",
        scope="edit-run",
        keys=("d",),
        key_label="d",
        group="debugger",
        label="Drop",
        description="Drop the selected message. In a simulated run, this creates a branch.",
        keywords="see what happens if this message is lost",
    ),
    Action(
        name="compare-branches",
        scope="edit-run",
        keys=("v",),
        key_label="v",
        group="debugger",
        label="Compare",
        description="Show or hide a side-by-side comparison of two branches.",
    ),
    Action(
        name="leave-branch-or-undo",
        scope="edit-run",
        keys=("u",),
        key_label="u",
        group="debugger",
        label="Undo",
        description="Return to the parent branch. In a live cluster, undo the last fault.",
    ),
    Action(
        name="freeze-or-resume",
        scope="edit-run",
        keys=("space",),
        key_label="space",
        group="debugger",
        label="Resume",
        description="Resume or freeze the live cluster. To run for a limited time, type ':continue 5s'. "
        "To set a breakpoint, type a command such as ':break on RequestVote'.",
        keywords="resume or freeze the cluster",
    ),
    Action(
        name="debug-command",
        scope="debugger",
        keys=("colon",),
        key_label=":",
        group="debugger",
        label="Cmd",
        description=(
            "Type a debugger command: to, why, show, drop, delay, crash n3 for 1s, save, export. "
            "Press tab to complete, ↑ for history."
        ),
        keywords="type a debugger command",
    ),
)


def scopes(ui: UiState) -> frozenset[str]:
    """Return the active scopes.

    The timeline tab has the lab's fault keys. `faultline debug` instead has the keys that change the debugged run,
    such as the one that drops a message.
    """
    if ui.mode_state(DebuggerState).is_timeline_tab:
        return SHELL_SCOPES | {"debugger", "lab-and-timeline"}
    return (SHELL_SCOPES - {"tabs"}) | {"debugger", "edit-run"} | picture_keys.scopes(ui.mode_state(DebuggerState))


def unavailable_actions(ui: UiState) -> tuple[str, ...]:
    """Return the actions that the footer and the help omit for this kind of run."""
    return _UNAVAILABLE_ACTIONS[ui.mode_state(DebuggerState).source]


def footer(ui: UiState) -> Footer:
    if ui.mode_state(DebuggerState).shown_picture is not None:
        return Footer(picture_keys.FOOTER_PRIORITIES, unavailable_actions(ui), labels=picture_keys.FOOTER_LABELS)
    return Footer(add_back_key(_FOOTER_PRIORITIES, ui), unavailable_actions(ui))


def add_back_key(groups: Sequence[Mapping[str, int]], ui: UiState) -> Sequence[Mapping[str, int]]:
    """In the timeline tab and in a re-enactment of the lab, list `esc`, which leads back to the lab."""
    if not ui.has_lab:
        return groups
    *others, last = groups
    return (*others, {"back": BACK_PRIORITY, **last})
