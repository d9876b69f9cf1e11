"""The first page of the help for message nodes and servers: on the lab screens, in the timeline and in the debugger."""

from cluster.commands.dialect import LabKind
from tui.modes.debugger import main_keys as debugger
from tui.modes.lab import main_keys as lab
from tui.shell.mode import MainKey
from tui.state import UiState

_NODE_FAULTS = (lab.PARTITION, lab.SELECT, lab.PAUSE, lab.CRASH)
_SERVER_FAULTS = (
    lab.PARTITION,
    lab.SELECT._replace(text="Select a server."),
    lab.PAUSE._replace(text="Pause the selected server. Then press 1 to 9, for seconds."),
    lab.CRASH._replace(text="Crash the selected server."),
)
TIMELINE_KEYS = (
    *debugger.NAVIGATION,
    MainKey("hold-type", "Hold new messages that are like the selected one."),
    MainKey("deliver-message", "Deliver the selected held message."),
    MainKey("drop-held", "Drop the selected held message."),
    MainKey("toggle-logs", "Show the logs that the nodes report at this step."),
    MainKey("replay-selection", "Replay the messages around this row in slow motion."),
    MainKey("debug-command", "Type a query or a command. Tab completes it."),
    *debugger.EXITS,
)
_STORY = MainKey("show-story", "Show the story of the failure.")
_PDB = MainKey("open-pdb", "Stop in your code at this step, in pdb or gdb.")
PROGRAM_KEYS = (_STORY, *debugger.NAVIGATION, *debugger.BRANCHES, _PDB, debugger.COMMAND, *debugger.EXITS)
_PACKETS = MainKey("toggle-packets", "Switch between the requests and the packets.")
PACKET_KEYS = (_PACKETS, *PROGRAM_KEYS)
REQUEST_KEYS = (
    _STORY,
    MainKey("select-previous-message", "Select the previous or next request."),
    MainKey("open-row", "Show the selected request in full."),
    MainKey("why-selected", "Why? List the caller's requests before this one."),
    MainKey("next-match", "Jump to the next or previous match, fault or check."),
    MainKey("search-run", "Search the requests, their results and the logs."),
    MainKey("toggle-following", "Show all requests, or only those of the failure."),
    MainKey("toggle-log-lines", "Show or hide the programs' log lines."),
    _PACKETS,
    _PDB,
    debugger.COMMAND,
    *debugger.EXITS,
)


def choose_main_keys(ui: UiState, kind: LabKind) -> tuple[MainKey, ...]:
    """Return the main keys of a lab screen."""
    if ui.screen == "faults":
        return lab.add_shared_keys(lab.FAULTS_SCREEN, ui)
    keys = [*(_SERVER_FAULTS if kind is LabKind.SERVERS else _NODE_FAULTS), *lab.REPAIRS]
    keys.append(MainKey("why-suspected", "Why? Show what led to the latest event."))
    if ui.mode != "REPLAY":  # there, enter jumps to an event
        keys.append(MainKey("inspect", "Show the state and the log of the selection."))
    if ui.screen == "live":
        keys.append(MainKey("next-pane", "Show more: tables, links, checks and logs."))
    keys.append(MainKey("timeline", "See the messages between the nodes, and their causes."))
    keys.append(MainKey("final-check", "End the run: heal all faults, and run the final checks."))
    keys.append(lab.COMMAND)
    if ui.screen != "live":
        keys.append(lab.BACK)
    return lab.add_shared_keys((*keys, lab.QUIT), ui)
