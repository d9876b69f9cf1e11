"""The first page of the help in the timeline tab, in the debugger and on its pictures."""

from tui.modes.debugger.state import DebuggerState
from tui.modes.lab import main_keys as lab
from tui.shell.mode import MainKey
from tui.state import UiState

_NEXT_MATCH = MainKey("next-match", "Jump to the next or previous fault, leader or match.")
_WHY = MainKey("why-selected", "Why? List the causes of the selected row.")
NAVIGATION = (
    MainKey("down", "Select a row.", "↑ ↓"),
    _NEXT_MATCH,
    _WHY,
    MainKey("open-row", "Show a message in full, or expand a collapsed row."),
    MainKey("search-run", "Search for a message or an event."),
)
BRANCHES = (
    MainKey("drop-message", "Drop the selected message, and see what changes."),
    MainKey("compare-branches", "Compare the changed run with the original."),
    MainKey("leave-branch-or-undo", "Undo your last change."),
)
COMMAND = MainKey("debug-command", "Type a debugger command. Tab completes it.")
EXITS = (MainKey("back", "Close what is open, or go back."), lab.QUIT)
_SLOW_MOTION = MainKey("replay-selection", "Replay the selected row in slow motion.")
_TIMELINE_TAB = (
    *NAVIGATION,
    MainKey("to-cause", "Jump to the cause of the selected row."),
    _SLOW_MOTION,
    lab.PARTITION,
    *lab.REPAIRS,
    MainKey("freeze", "Freeze or resume the whole lab."),
    *EXITS,
)
_DEBUGGER = (
    *NAVIGATION,
    MainKey("ask-what-if", "What if? Rerun with a fault or a setting changed."),
    MainKey("freeze-or-resume", "Resume or freeze the cluster."),
    *BRANCHES,
    MainKey("toggle-cluster", "Show the cluster, logs, gossip or φ at this step.", "1-3 7"),
    COMMAND,
    *EXITS,
)
_PICTURE = (
    MainKey("select-previous-message", "Go one step back or forward."),
    _NEXT_MATCH,
    _WHY,
    MainKey("step-next-peer", "Select the previous or next peer.", "[ ]"),
    MainKey("step-next-observer", "Choose the observer: the node that does the suspecting.", "< >"),
    MainKey("step-newer-rumour", "Show the previous or next rumor.", "[ ]"),
    MainKey("toggle-cluster", "Show or hide the cluster."),
    MainKey("toggle-logs", "Show or hide the Raft logs."),
    MainKey("toggle-gossip", "Show or hide the rumor and the membership."),
    MainKey("toggle-phi", "Show or hide who is suspected, and why."),
    MainKey("close-picture", "Return to the timeline."),
    COMMAND,
    lab.QUIT,
)


def choose_main_keys(ui: UiState) -> tuple[MainKey, ...]:
    state = ui.mode_state(DebuggerState)
    if state.shown_picture is not None:
        return _PICTURE
    return _TIMELINE_TAB if state.is_timeline_tab else _DEBUGGER
