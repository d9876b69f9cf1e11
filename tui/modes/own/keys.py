"""The keys and footer of the lab screens for message nodes and servers.

They are the keys of the built-in lab that work with any program, and one that runs the final checks. Servers also have
`reject`, a partition that resets connections, and a menu of faults for their clients.
"""

from collections.abc import Iterable, Mapping, Sequence

from msgspec.structs import replace

from cluster.commands.dialect import LabKind
from cluster.telemetry.event_types.servers import ServerInfo
from tui.modes.lab import keys as lab_keys
from tui.modes.lab.fault_menus import menu_choices
from tui.modes.lab.footer import BACK_PRIORITY, adapt_escape_key
from tui.modes.own.state import ServerKeysState
from tui.modes.picture import keys as picture_keys
from tui.shell.action import TAB_GROUP, Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer
from tui.state import UiState

# The names of the built-in lab's actions that also apply to user-supplied nodes.
_SHARED_ACTION_NAMES = (
    *("create-partition", "isolate", "pause", "crash", "degrade", "restart", "heal", "heal-all", "undo", "repeat"),
    *("workload", "freeze", "to-leader", "arm", "mark", "filter", "inspect", "live", "faults"),
    *("all-events", "adjacent-card", "layout", "command", "look-command"),
)
# Help texts that replace the built-in lab's, by action name.
_DESCRIPTIONS = {
    "degrade": "Degrade the target's links: "
    f"{', '.join(choice.label for choice in menu_choices('degrade', LabKind.MESSAGE_NODES).values())}.",
    "restart": "Restart the target. The node keeps its data directory and receives a new init message.",
    "freeze": "Freeze all nodes, clients and messages. Press again to resume. "
    "Your program's clock keeps running, so overdue timers fire on resume.",
    "filter": "Filter events, nodes and stderr by text.",
    "inspect": "Show the state, counters and stderr of the selected node. In a replay: jump to the selected event.",
    "live": "The cluster and its events. Press tab for the node table, links, checks and stderr.",
}
# Help texts that replace those for message nodes, by action name.
_SERVER_DESCRIPTIONS = {
    "create-partition": "Partition the marked servers (default: a minority that includes the leader). "
    "Their connections stall.",
    "isolate": "Isolate the target from all other servers. Clients can still reach it.",
    "degrade": "Add latency to the target's links, or throttle them.",
    "disk": "Slow down, hang, fail or fill the target's disk. The server needs disk_faults or disk_size.",
    "restart": "Restart the target with the same command, ports and data directory.",
    "freeze": "Freeze all servers and the workload. Press again to resume. "
    "The servers' clocks keep running, so overdue timers fire on resume.",
    "filter": "Filter events and server logs by text.",
    "inspect": "Show the ports, command line and log of the selected server. In a replay: jump to the selected event.",
    "live": "The cluster and its events. Press tab for the server table, links, checks and logs.",
}
# The built-in lab's actions that apply only to message nodes, with their help texts.
_MESSAGE_NODE_DESCRIPTIONS = {
    "raft": "The logs and terms that the nodes report, and the history of leaders.",
    "gossip": "How a broadcast value spread, and the suspects that the nodes report.",
    "order": "Sort nodes by partition side, number or reported commit index.",
    "older-rumour": "Show the previous broadcast value. In a replay, use the { key.",
    "newer-rumour": "Show the next broadcast value. In a replay, use the } key.",
}
_LABELS = {"older-rumour": "Older value", "newer-rumour": "Newer value"}
# What each of the built-in lab's other keys needs, by action name.
_NEEDS_BY_ACTION = {
    "clock": "clock faults need the built-in nodes: your program reads the real clock",
    "disk": "disk faults need servers or built-in nodes; to test power loss, run faultline sim PROGRAM --faults power",
    "reset": "reset needs the built-in nodes: quit and run faultline own again",
    "transfer": "leadership transfer needs the built-in nodes: press i or x on the leader to force an election",
    "rumour": "rumors need the built-in nodes: with -w broadcast, press 3 to see each value spread",
    "tune": "tuning needs the built-in failure detector: change your program's own settings",
    "apply-advice": "advice needs the built-in failure detector: change your program's own settings",
    "slow-down": "slow clocks need the built-in nodes: press m to replay messages in slow motion",
    "speed-up": "changing the clocks' speed needs the built-in nodes: your program reads the real clock",
    "detector": "the φ chart needs the built-in failure detector: press 3 to see the suspects that your nodes report",
}
NEEDS_BY_KEY = {
    key: _NEEDS_BY_ACTION[action.name]
    for action in lab_keys.ACTIONS
    if action.name in _NEEDS_BY_ACTION
    for key in action.keys
}
# The footer's groups of keys. Each maps action names to priorities; a narrow footer keeps the lowest numbers.
_FOOTER_GROUPS = (
    {"create-partition": 1, "isolate": 5, "pause": 3, "crash": 2, "degrade": 6, "restart": 4},
    {"undo": 5, "heal": 8, "heal-all": 2, "freeze": 4, "final-check": 2},
    {"play": 1, "chapter-on": 2, "line-back": 2, "second-back": 4, "slower": 5},
    {
        "why-suspected": 3,
        "instant-replay": 6,
        "mark": 7,
        "inspect": 7,
        "command": 3,
        "filter": 9,
        "back": BACK_PRIORITY,
        **FOOTER_TAIL_PRIORITIES,
    },
)
_SERVER_FOOTER_GROUPS = (
    {
        "create-partition": 1,
        "reject": 5,
        "isolate": 6,
        "pause": 3,
        "crash": 2,
        "degrade": 7,
        "disk": 8,
        "clients": 4,
        "restart": 4,
    },
    {**_FOOTER_GROUPS[1], "freeze": 6},
    *_FOOTER_GROUPS[2:],
)


def with_descriptions(actions: Iterable[Action], descriptions: Mapping[str, str]) -> list[Action]:
    """Return `actions` with new help texts from `descriptions`, by action name. Unlisted actions keep theirs."""
    return [replace(action, description=descriptions.get(action.name, action.description)) for action in actions]


_COMMON_ACTIONS = (
    *with_descriptions(
        (action for action in lab_keys.ACTIONS if action.name in _SHARED_ACTION_NAMES or action.role == "replay"),
        _DESCRIPTIONS,
    ),
    Action(
        name="final-check",
        scope="lab-and-timeline",
        keys=("C", "shift+c"),
        key_label="C",
        group="steer",
        label="Check",
        role="operator",
        description="End the run: heal all faults, stop the workload, and run the final reads and checks.",
        keywords="finish, verdict",
    ),
)
ACTIONS = (
    *(
        replace(action, label=_LABELS.get(action.name, action.label), description=description)
        for action in lab_keys.ACTIONS
        if (description := _MESSAGE_NODE_DESCRIPTIONS.get(action.name))
    ),
    *_COMMON_ACTIONS,  # declared later, so that a replay's keys take precedence
    Action(
        name="messages",
        scope="tabs",
        keys=("5", "M", "shift+m"),
        key_label="5",
        group=TAB_GROUP,
        label="Msgs",
        description="The messages in flight, also on the M key. The fault keys keep working.",
        keywords="moving picture, animation, topology",
        order=5,
    ),
    # It has only fallback keys, so neither the help nor the palette lists it.
    Action(
        name="built-in-only",
        scope="lab",
        keys=(),
        fallback_keys=tuple(NEEDS_BY_KEY),
        key_label="·",
        group="look",
        label="Unavailable",
    ),
)
PICTURE_ACTIONS = (
    *with_descriptions(
        (action for action in picture_keys.ACTIONS if action.name != "moving-picture"),
        {
            "instant-replay": "Replay the selected or latest event, broadcast value or messages in slow motion. "
            "The lab keeps running.",
            "replay-selection": "Replay the messages around the selected row in slow motion.",
        },
    ),
    Action(
        name="play-from-selection",
        scope="debugger",
        keys=("M", "shift+m"),
        key_label="M",
        group="debugger",
        label="Messages",
        description="Play the messages from the selected row on, in real time.",
        keywords="moving picture, animation",
    ),
)
SERVER_ACTIONS = (
    *(action for action in ACTIONS if action.name == "raft"),
    *with_descriptions(_COMMON_ACTIONS, _SERVER_DESCRIPTIONS),
    *with_descriptions((action for action in lab_keys.ACTIONS if action.name == "disk"), _SERVER_DESCRIPTIONS),
    Action(
        name="reject",
        scope="lab-and-timeline",
        keys=("P", "shift+p"),
        key_label="P",
        group="break",
        label="Reject",
        command="reject {sides}",
        role="operator",
        description="Partition the servers: reset open and new connections. Shows a preview first.",
        keywords="connection refused, firewall",
    ),
    Action(
        name="clients",
        scope="lab",
        keys=("c",),
        key_label="c",
        group="break",
        label="Clients",
        role="operator",
        description="Inject a fault between the target and the clients of its proxy ports.",
        keywords="application, latency, blackhole, lost reply",
        danger_override="reversible",
    ),
    Action(
        name="why-suspected",
        scope="lab",
        keys=("W", "shift+w"),
        key_label="W",
        group="look",
        label="Why",
        description="List the faults and observations that preceded the selected or latest suspicion or new leader.",
        keywords="ask why a server was suspected or elected",
        order=-2,
    ),
)
APPLICATION_ACTIONS = tuple(
    with_descriptions(
        (action for action in SERVER_ACTIONS if action.name not in ("raft", "to-leader", "why-suspected")),
        {
            "create-partition": "Partition the marked servers from the others. Their connections stall.",
            "final-check": "End the run: heal all faults, stop the drivers, and run the checks.",
        },
    )
)
MEMBERS_ACTIONS = (
    *with_descriptions(
        (action for action in lab_keys.ACTIONS if action.name == "gossip"),
        {"gossip": "The peers that each server suspects. Needs a members probe."},
    ),
    *SERVER_ACTIONS,
)


def list_hidden_actions(servers: Sequence[ServerInfo]) -> tuple[str, ...]:
    """Return the actions that need several servers, or a process that faultline started, if the lab has none."""
    hidden = ["isolate", "degrade"] if len(servers) == 1 else []
    if any(server.is_attached for server in servers):
        hidden.append("freeze")
    if all(server.is_attached for server in servers):
        hidden += ["pause", "crash", "disk", "restart"]
    return tuple(hidden)


def footer(ui: UiState, kind: LabKind) -> Footer:
    hidden = ("mark", "command") if ui.mode == "REPLAY" else ui.mode_state(ServerKeysState).hidden_actions
    groups = _SERVER_FOOTER_GROUPS if kind is LabKind.SERVERS else _FOOTER_GROUPS
    return adapt_escape_key(Footer(groups, hidden, always_separated=True), ui)
