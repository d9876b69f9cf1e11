"""The first page of the help on each lab screen."""

from tui.modes.lab.state import LabState
from tui.shell.mode import MainKey
from tui.state import UiState

# A lab omits these, and a replay omits the faults.
_PLAYBACK = (
    MainKey("play", "Play or pause the recording."),
    MainKey("chapter-on", "Jump to the next or previous command or fault."),
    MainKey("line-back", "Step to the previous or next line of the event log."),
    MainKey("second-back", "Go one second back or forward.", "⇧← ⇧→"),
    MainKey("slower", "Play slower or faster."),
)
REPAIRS = (
    MainKey("undo", "Undo your last fault or setting."),
    MainKey("heal-all", "Heal all: end every fault."),
)
BACK = MainKey("back", "Close what is open, or go back to screen 1.")
QUIT = MainKey("quit", "Quit.")
COMMAND = MainKey("command", "Type any command. Tab completes it.")
SELECT = MainKey("down", "Select a node.", "↑ ↓")
PARTITION = MainKey("create-partition", "Partition the network. Enter confirms the preview.")
PAUSE = MainKey("pause", "Pause the selected node. Then press 1 to 9, for seconds.")
CRASH = MainKey("crash", "Crash the selected node.")
FAULTS_SCREEN = (
    MainKey("down", "Select a fault, to see what followed it.", "↑ ↓"),
    MainKey("heal", "Heal the selected fault."),
    *REPAIRS,
    PARTITION,
    MainKey("why-suspected", "Why? Explain the latest outage, election or suspicion."),
    MainKey("reenact", "What if? Simulate this run with the fault changed."),
    MainKey("next-pane", "Show the journal of all commands."),
    MainKey("save-script", "Save this run's commands as a script."),
    COMMAND,
    BACK,
    QUIT,
)
_WHY = MainKey("why-suspected", "Why? Explain the latest election or suspicion.")
_WHAT_IF = MainKey("reenact", "What if? Simulate this run with a fault or setting changed.")
_SLOW_MOTION = MainKey("instant-replay", "Replay the latest event in slow motion.")
_DETECTOR = MainKey("detector", "See who is suspected, why, and whether rightly.")
_LIVE_WITH_ZONES = (
    SELECT,
    MainKey("mark-zone", "Target its whole zone. Press again for the next zone."),
    MainKey("isolate", "Cut off the target. A zone takes its clients along."),
    MainKey("crash", "Crash the target."),
    MainKey("transfer", "Move the leader to the target, and watch the latencies."),
    *REPAIRS,
    _WHY,
    _WHAT_IF,
    MainKey("next-pane", "Show more: the node table, the φ matrix and metrics."),
    MainKey("command", "Type any command, such as rtt or set … at. Tab completes it."),
    MainKey("back", "Go back from a zone to the selected node."),
    MainKey("menu", "Open the menu of drills, talks and real servers."),
    QUIT,
)

_BY_SCREEN = {
    "live": (
        PARTITION,
        SELECT,
        PAUSE,
        CRASH,
        *REPAIRS,
        _WHY,
        _WHAT_IF,
        _DETECTOR,
        _SLOW_MOTION,
        MainKey("next-pane", "Show more: the node table, the φ matrix and metrics."),
        COMMAND,
        MainKey("menu", "Open the menu of drills, talks and real servers."),
        QUIT,
    ),
    "raft": (
        PARTITION,
        SELECT,
        PAUSE,
        CRASH,
        MainKey("transfer", "Make the selected node the leader."),
        *REPAIRS,
        _WHY,
        _WHAT_IF,
        _SLOW_MOTION,
        MainKey("next-pane", "Show replication progress, and what blocks commits."),
        BACK,
        QUIT,
    ),
    "gossip": (
        MainKey("rumour", "Start a rumor at the selected node, and watch it spread."),
        SELECT,
        PARTITION,
        CRASH,
        *REPAIRS,
        MainKey("tune", "Change the gossip fanout or interval."),
        MainKey("why-suspected", "Why? Explain the latest rumor, suspicion or election."),
        _WHAT_IF,
        _DETECTOR,
        MainKey("next-pane", "Show what each node knows about the others."),
        BACK,
        QUIT,
    ),
    "detector": (
        MainKey("down", "Select a node: is it suspected, why, and rightly?", "↑ ↓"),
        MainKey("next-observer", "Choose the observer: the node that does the suspecting."),
        PAUSE,
        CRASH,
        PARTITION,
        MainKey("degrade", "Add latency or packet loss to the selected node."),
        *REPAIRS,
        MainKey("why-suspected", "Why? List the events that led to the suspicion."),
        _WHAT_IF,
        MainKey("tune", "Change the failure detector or its threshold."),
        MainKey("next-pane", "Show more, such as all four detectors side by side."),
        BACK,
        QUIT,
    ),
    "faults": FAULTS_SCREEN,
}


def add_shared_keys(keys: tuple[MainKey, ...], ui: UiState) -> tuple[MainKey, ...]:
    """Put the keys of a replay first, and the key that brings the faults back if the keyboard is disarmed."""
    if not ui.armed:
        keys = (MainKey("arm", "Arm the keyboard, so that keys can inject faults again."), *keys)
    return (*_PLAYBACK, *keys)


def choose_main_keys(ui: UiState) -> tuple[MainKey, ...]:
    if ui.screen == "live" and ui.mode_state(LabState).has_zones:
        return add_shared_keys(_LIVE_WITH_ZONES, ui)
    return add_shared_keys(_BY_SCREEN[ui.screen], ui)
