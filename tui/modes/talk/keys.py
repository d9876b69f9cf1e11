"""The keys of a talk: those of the demo, with parts in place of incidents, and two for leaving the script."""

from __future__ import annotations

from msgspec.structs import replace

from tui.modes.demo import keys as demo_keys
from tui.shell.action import TAB_GROUP, Action
from tui.shell.mode import Footer

HELP_HEADING_BY_GROUP = {"stage": "Talk"}
SCOPES = demo_keys.SCOPES | {"clip"}
FOOTER = Footer(
    (
        {"next-step": 0, "previous-step": 2, "agenda": 4, "restart-incident": 5, "recorded": 6},
        {"play-clip": 1, "clip-back": 3, "why-clip": 2, "leave-script": 2},
        {"help": 0, "quit-demo": 1},
    )
)

# The label and the description of each demo action that a talk has.
_TEXTS = {
    "next-step": ("Next", "Go to the next question or step. You can also press →, enter or pgdn."),
    "previous-step": ("Back", "Show the previous step again. You can also press ← or pgup."),
    "agenda": ("List", "List the talk's parts. Select one with ↑ or ↓, then press enter."),
    "agenda-select": ("Select", "Go to the next step, or to the selected part."),
    "agenda-up": ("Up", "Select the previous part in the list."),
    "agenda-down": ("Down", "Select the next part in the list."),
    "restart-incident": ("Again", "Run this part again on a new cluster."),
    "recorded": ("Recorded", "Switch between the live cluster and the recording of the last rehearsal."),
    "next-incident": ("Next part", "Skip the rest of this part."),
    "previous-incident": ("Previous part", "Go to the start of the previous part."),
    "quit-demo": ("Quit", "Quit the talk (press twice)."),
}

ACTIONS = (
    *(
        replace(action, label=_TEXTS[action.name][0], description=_TEXTS[action.name][1])
        for action in demo_keys.ACTIONS
        if action.name in _TEXTS
    ),
    Action(
        name="leave-script",
        scope="demo",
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
