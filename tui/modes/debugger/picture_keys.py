"""The keys that show the dashboard's pictures at the debugger's selected step."""

from tui.modes.debugger.state import DebuggerState, Picture
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES

PICTURE_BY_ACTION = {
    "toggle-cluster": Picture.CLUSTER,
    "toggle-logs": Picture.LOGS,
    "toggle-gossip": Picture.GOSSIP,
    "toggle-phi": Picture.PHI,
}
# The footer while a picture is shown. The numbers are priorities, as in the diagram's footer.
FOOTER_PRIORITIES = (
    {"select-previous-message": 0, "next-match": 3, "why-selected": 3},
    {"toggle-cluster": 1, "toggle-logs": 1, "toggle-gossip": 1, "close-picture": 0, "toggle-phi": 1},
    {"search-run": 4, "drop-message": 4, "debug-command": 4},
    FOOTER_TAIL_PRIORITIES,
)
FOOTER_LABELS = {"select-previous-message": ("Step",)}
_KEY_NAMES = {"[": "left_square_bracket", "]": "right_square_bracket", "<": "less_than_sign", ">": "greater_than_sign"}


def _build_action(name: str, key: str, label: str, description: str, scope: str = "step-pictures") -> Action:
    keys = (_KEY_NAMES.get(key, key),)
    return Action(
        name=name, scope=scope, keys=keys, key_label=key, group="debugger", label=label, description=description
    )


TOGGLE_LOGS = _build_action("toggle-logs", "2", "Logs", "Show or hide the nodes' Raft logs at the selected step.")
ACTIONS = (
    _build_action("toggle-cluster", "1", "Cluster", "Show or hide the picture of the cluster at the selected step."),
    TOGGLE_LOGS,
    _build_action("toggle-gossip", "3", "Gossip", "Show or hide the rumor and the membership at the selected step."),
    _build_action("toggle-phi", "7", "Phi", "Show or hide a failure detector at the selected step."),
    _build_action("close-picture", "4", "Timeline", "Return from a picture to the timeline."),
    _build_action(
        "step-older-rumour", "[", "Older rumor", "In the gossip picture, show the previous rumor.", "step-gossip"
    ),
    _build_action(
        "step-newer-rumour", "]", "Newer rumor", "In the gossip picture, show the next rumor.", "step-gossip"
    ),
    _build_action(
        "step-previous-peer", "[", "Previous peer", "In the φ picture, select the previous peer.", "step-phi"
    ),
    _build_action("step-next-peer", "]", "Next peer", "In the φ picture, select the next peer.", "step-phi"),
    _build_action(
        "step-previous-observer",
        "<",
        "Previous observer",
        "In the φ picture, select the previous observer.",
        "step-phi",
    ),
    _build_action(
        "step-next-observer", ">", "Next observer", "In the φ picture, select the next observer.", "step-phi"
    ),
    _build_action(
        "step-auto-pair", "a", "Auto", "In the φ picture, follow the latest outage or false suspicion.", "step-phi"
    ),
)


def scopes(state: DebuggerState) -> set[str]:
    if not state.has_pictures:
        return set()
    if state.shown_picture is None:
        return {"step-pictures"}
    return {"step-pictures", f"step-{state.shown_picture.name.lower()}"}
