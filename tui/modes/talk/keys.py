"""The keys of a talk: those of the demo, with parts in place of incidents, and those for leaving the script."""

from msgspec.structs import replace

from cluster.text.durations import format_duration
from tui.modes.demo import keys as demo_keys
from tui.modes.picture.keys import label_play_key
from tui.modes.talk.state import DELAY_US, TalkState
from tui.shell.action import TAB_GROUP, Action
from tui.shell.mode import Footer

HELP_HEADING_BY_GROUP = {"stage": "Talk", "control": "Simulated picture"}
SCOPES = demo_keys.SCOPES | {"clip", "talk-cluster"}
SIMULATED_SCOPES = demo_keys.SCOPES | {"clip", "talk-simulator"}


def build_live_footer(state: TalkState, *, has_lab: bool) -> Footer:
    groups = (
        {"next-step": 0, "previous-step": 2, "agenda": 4, "restart-incident": 5, "recorded": 6},
        {"play-clip": 1, "clip-back": 3, "why-clip": 2, "leave-script": 2},
        {"help": 0, "quit-demo": 1},
    )
    hidden = _list_unusable_actions(state) + ([] if has_lab else ["leave-script", "recorded"])
    return Footer(groups, hidden, label_play_key(state.playback))


def build_simulated_footer(state: TalkState) -> Footer:
    """Offer the keys that act on the selection, and the way back to the script."""
    script = {"next-step": 0, "previous-step": 2, "agenda": 6}
    if state.can_return_to_script:
        script = {"return-to-script": 0}
    control = {"next-flight": 1, "agenda-down": 1, "talk-command": 1, "run-on": 3}
    if state.has_selected_message:
        control = {"drop-flight": 0, "delay-flight": 0, **control}
    elif state.has_selected_node:
        control = {"crash-node": 0, "restart-node": 0, "time-out-node": 0, **control}
    playback = {"play-clip": 2, "clip-back": 4, "why-clip": 5}
    labels = {"agenda-down": ("Node",), **label_play_key(state.playback)}
    return Footer((script, control, playback, {"help": 0, "quit-demo": 5}), _list_unusable_actions(state), labels)


def _list_unusable_actions(state: TalkState) -> list[str]:
    names = [] if state.playback else ["play-clip", "clip-back", *CONTROL_ACTIONS]
    return names if state.shows_scene else [*names, "why-clip"]


# The label and the description of each demo action that a talk has.
_TEXTS = {
    "next-step": ("Next", "Go to the next question or step. You can also press →, enter or pgdn."),
    "previous-step": ("Back", "Show the previous step again. You can also press ← or pgup."),
    "agenda": ("List", "List the talk's parts. Select one with ↑ or ↓, then press enter."),
    "agenda-select": ("Select", "Go to the next step, or to the selected part."),
    "agenda-up": ("Up", "Select the previous part in the list, or node in a simulated picture."),
    "agenda-down": ("Down", "Select the next part in the list, or node in a simulated picture."),
    "restart-incident": ("Again", "Run this part again on a new cluster."),
    "recorded": ("Recorded", "Switch between the live cluster and the recording of the last rehearsal."),
    "next-incident": ("Next part", "Skip the rest of this part."),
    "previous-incident": ("Previous part", "Go to the start of the previous part."),
    "quit-demo": ("Quit", "Quit the talk (press twice)."),
}
# The name, keys, key label, label and description of each action in a simulated picture.
_CONTROLS = (
    ("next-flight", ("tab",), "tab", "Message", "Pause, and select the next message in flight to read it."),
    ("previous-flight", ("shift+tab",), "shift+tab", "Previous", "Select the previous message in flight."),
    ("drop-flight", ("d",), "d", "Drop", "Drop the selected message."),
    ("delay-flight", ("l",), "l", "Delay", f"Delay the selected message by {format_duration(DELAY_US)}."),
    ("crash-node", ("x",), "x", "Crash", "Crash the selected node."),
    ("restart-node", ("r",), "r", "Restart", "Restart the selected node."),
    ("time-out-node", ("t",), "t", "Timeout", "Make the selected node's election timer expire."),
    ("talk-command", ("colon",), ":", "Cmd", "Type a write, a read or a fault, such as put x 1 or isolate n3."),
    ("run-on", ("f",), "f", "Run on", "Let time run on from the end of the picture."),
    ("return-to-script", ("0",), "0", "Script", "Discard your changes, and return to the script. Also esc."),
)
CONTROL_ACTIONS = frozenset({"agenda-up", "agenda-down", *(name for name, *_ in _CONTROLS)} - {"return-to-script"})

ACTIONS = (
    *(
        replace(action, label=_TEXTS[action.name][0], description=_TEXTS[action.name][1])
        for action in demo_keys.ACTIONS
        if action.name in _TEXTS
    ),
    *(
        Action(
            name=name,
            scope="talk-simulator",
            keys=keys,
            key_label=key_label,
            group="control",
            label=label,
            description=description,
        )
        for name, keys, key_label, label, description in _CONTROLS
    ),
    Action(
        name="show-overrun",
        scope="talk-cluster",
        keys=("f",),
        key_label="f",
        group="stage",
        label="Rest",
        description="Show what the cluster did between the end of the step and the freeze.",
    ),
    Action(
        name="leave-script",
        scope="talk-cluster",
        keys=("1",),
        key_label="1",
        group="stage",
        label="Lab",
        description="Leave the script: resume the cluster and show its dashboard. Press 0 to return.",
    ),
    Action(
        name="talk",
        scope="tabs",
        keys=("0",),
        key_label="0",
        group=TAB_GROUP,
        label="Talk",
        description="Return to the talk.",
        order=-1,
    ),
)
