"""The keys and footer for a lab of real servers, such as etcd.

This lab reuses the keys of a lab of user-supplied nodes (`tui.modes.own.keys`), with some help texts replaced. Servers
communicate over TCP, so the fault menu is shorter, and there is one additional action: `reject`, a partition that
resets connections.
"""

from __future__ import annotations

from tui.modes.own import keys as own_keys
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer
from tui.state import UiState

# Help texts that replace those for user-supplied nodes, by action name.
_DESCRIPTIONS = {
    "create-partition": "Partition the marked servers (default: a minority that includes the leader). "
    "Their connections stall.",
    "isolate": "Isolate the target from all other servers. Clients can still reach it.",
    "degrade": "Add latency to the target's links, or throttle them.",
    "restart": "Restart the target with the same command, ports and data directory.",
    "freeze": "Freeze all servers and the workload. Press again to resume. "
    "The servers' clocks keep running, so overdue timers fire on resume.",
    "filter": "Filter events and server logs by text.",
    "inspect": "Show the ports, command line and log of the selected server. In a replay: jump to the selected event.",
    "live": "Servers, client addresses, links, checks, logs and events.",
}
# The footer's groups of keys, as in `Footer.groups`: each maps action names to priorities. A narrow footer drops the
# keys with the largest numbers first.
_FOOTER_GROUPS = (
    {"create-partition": 1, "reject": 5, "isolate": 6, "pause": 3, "crash": 2, "degrade": 7, "restart": 4},
    {"undo": 5, "heal": 8, "heal-all": 2, "freeze": 6, "final-check": 2},
    {"play": 1, "chapter-on": 2, "line-back": 2, "second-back": 4, "slower": 5},
    {"mark": 7, "inspect": 7, "command": 3, "filter": 9, **FOOTER_TAIL_PRIORITIES},
)

ACTIONS = (
    *own_keys.with_descriptions(own_keys.ACTIONS, _DESCRIPTIONS),
    Action(
        name="reject",
        scope="lab-and-timeline",
        keys=("P", "shift+p"),
        key_label="P",
        group="break",
        label="Reject",
        command="reject {sides}",
        role="operator",
        description="Partition the servers: reset open connections and refuse new ones. Shows a preview first.",
        keywords="connection refused, firewall",
    ),
)


def footer(ui: UiState) -> Footer:
    return own_keys.footer(ui)._replace(groups=_FOOTER_GROUPS)
