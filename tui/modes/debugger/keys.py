"""The keys and footer of the debugger mode."""

from __future__ import annotations

from tui.modes.debugger.state import DebuggerState
from tui.shell.action import Action
from tui.shell.keys import GENERAL_KEYS, SHELL_SCOPES
from tui.shell.mode import Footer
from tui.state import UiState

TOPICS = {"debugger": "Timeline"}

# The lab's keys appear only on the timeline tab, where freezing the lab matters more than injecting faults.
_FOOTER_GROUPS = (
    {"cut": 3},
    {"time-back": 3, "open-row": 3, "to-cause": 1, "to-effect": 2, "why-this": 1, "next-hit": 2},
    {"search-run": 3, "go-on": 0, "drop-message": 0, "compare-futures": 1, "leave-future": 2, "debug-command": 3},
    {"undo": 5, "heal-all": 4, "freeze": 0},
    GENERAL_KEYS,
)
# Keys without effect, by `DebuggerState.source`: only a live cluster can resume, and only a simulated run has branches.
_IDLE_KEYS = {
    "": ("go-on",),
    "living": ("compare-futures",),
    "recorded": ("go-on", "drop-message", "compare-futures", "leave-future"),
}

ACTIONS = (
    Action(
        name="time",
        scope="tabs",
        keys=("4",),
        shown="4",
        group="screens",
        label="Timeline",
        about="The messages between nodes, with their causes. Starts message tracing; :messages off stops it.",
        keywords="debugger, sequence diagram",
        order=4,
    ),
    Action(
        name="why-suspected",
        scope="detector",
        keys=("W", "shift+w"),
        shown="W",
        group="look",
        label="Why",
        about="Explain on the timeline why the observer does or does not suspect the peer. Starts message tracing.",
    ),
    Action(
        name="time-back",
        scope="debugger",
        keys=("comma", "left"),
        shown=", .",
        group="debugger",
        label="Message",
        about="Select the previous (,) or next (.) message, including messages in the same row. Also ← and →.",
    ),
    Action(
        name="time-on",
        scope="debugger",
        keys=("full_stop", "right"),
        shown=".",
        group="debugger",
        label="Next message",
        about="Select the next message.",
    ),
    Action(
        name="time-begin",
        scope="debugger",
        keys=("home",),
        shown="home",
        group="debugger",
        label="Start",
        about="Go to the start of the run.",
    ),
    Action(
        name="time-end",
        scope="debugger",
        keys=("end",),
        shown="end",
        group="debugger",
        label="End",
        about="Go to the end of the run.",
    ),
    Action(
        name="open-row",
        scope="debugger",
        keys=("enter",),
        shown="enter",
        group="debugger",
        label="Open",
        about="Expand a collapsed row, show a message in full, or jump to the selected cause. esc closes.",
        keywords="expand a row or message",
    ),
    Action(
        name="to-cause",
        scope="debugger",
        keys=("c",),
        shown="c",
        group="debugger",
        label="Cause",
        about="Jump to the cause of the selected row. Repeat to follow the chain.",
        keywords="find the cause",
    ),
    Action(
        name="to-effect",
        scope="debugger",
        keys=("e",),
        shown="e",
        group="debugger",
        label="Effect",
        about="Jump to the first effect of the selected row.",
        keywords="find the effect",
    ),
    Action(
        name="why-this",
        scope="debugger",
        keys=("w",),
        shown="w",
        group="debugger",
        label="Why",
        about="Explain the causes of the selected row. ↑ ↓ select one, enter jumps to it.",
        keywords="explain why this happened",
    ),
    Action(
        name="next-hit",
        scope="debugger",
        keys=("n",),
        shown="n N",
        group="debugger",
        label="Next",
        about="Jump to the next (n) or previous (N) match. Without a search, jump to a leader change or fault.",
        keywords="go to the next election or fault",
    ),
    Action(
        name="last-hit",
        scope="debugger",
        keys=("N", "shift+n"),
        shown="N",
        group="debugger",
        label="Previous",
        about="Jump to the previous match.",
    ),
    Action(
        name="search-run",
        scope="debugger",
        keys=("slash",),
        shown="/",
        group="debugger",
        label="Search",
        about="Search, for example: RequestVote from n4, role leader, commit 21 of n1, crash. tab completes.",
        keywords="find a vote or a crash",
    ),
    Action(
        name="columns-by-side",
        scope="debugger",
        keys=("o",),
        shown="o",
        group="debugger",
        label="Sort",
        about="Sort nodes by partition side or by number.",
    ),
    Action(
        name="columns-of-voters",
        scope="debugger",
        keys=("L", "shift+l"),
        shown="L",
        group="debugger",
        label="Voters only",
        about="Show only voters, or all nodes. With more than nine nodes, the default is voters only.",
        keywords="show fewer nodes",
    ),
    Action(
        name="drop-message",
        scope="branches",
        keys=("d",),
        shown="d",
        group="debugger",
        label="Drop",
        about="Drop the selected message. In a simulated run, this creates a branch.",
        keywords="see what happens if this message is lost",
    ),
    Action(
        name="compare-futures",
        scope="branches",
        keys=("v",),
        shown="v",
        group="debugger",
        label="Compare",
        about="Show or hide a side-by-side comparison of two branches.",
    ),
    Action(
        name="leave-future",
        scope="branches",
        keys=("u",),
        shown="u",
        group="debugger",
        label="Undo",
        about="Return to the start of this branch. In a live cluster: undo the last fault.",
    ),
    Action(
        name="go-on",
        scope="branches",
        keys=("space",),
        shown="space",
        group="debugger",
        label="Resume",
        about="Resume or freeze the live cluster. See also :continue 5s and :break on RequestVote.",
        keywords="resume or freeze the cluster",
    ),
    Action(
        name="debug-command",
        scope="debugger",
        keys=("colon",),
        shown=":",
        group="debugger",
        label="Cmd",
        about=(
            "Type a debugger command: to, why, show, drop, delay, crash n3 for 1s, save, export. "
            "Press tab to complete, ↑ for history."
        ),
        keywords="type a debugger command",
    ),
)


def scopes(ui: UiState) -> frozenset[str]:
    if ui.of(DebuggerState).is_timeline_tab:
        return SHELL_SCOPES | {"debugger", "cluster"}
    return (SHELL_SCOPES - {"tabs"}) | {"debugger", "branches"}


def idle_keys(ui: UiState) -> tuple[str, ...]:
    """Return the actions that the footer and the help omit for this kind of run."""
    return _IDLE_KEYS.get(ui.of(DebuggerState).source, ())


def footer(ui: UiState) -> Footer:
    return Footer(_FOOTER_GROUPS, idle_keys(ui))
