"""The keys that open the moving picture, and those that control a clip. Talks also use the scope "clip"."""

from tui.modes.picture.state import Playback
from tui.shell.action import Action
from tui.shell.mode import Footer

HELP_HEADING_BY_GROUP = {"picture": "Instant replay"}
SCOPES = frozenset({"global", "tools", "present", "clip", "picture"})
# The labels have the same width, so that the other keys stay in place.
_PLAY_LABELS = {"playing": "Pause ", "paused": "Play  ", "ended": "Replay"}


def label_play_key(playback: Playback) -> dict[str, tuple[str, ...]]:
    """Return the entry of `Footer.labels` that says what the space key would do."""
    return {"play-clip": (_PLAY_LABELS[playback],)} if playback else {}


def build_footer(playback: Playback) -> Footer:
    playing = {"play-clip": 0, "clip-back": 1, "clip-slower": 3, "clip-start": 4}
    return Footer(
        (playing, {"why-clip": 1, "next-clip": 2, "save-clip": 3, "close-clip": 0}, {"help": 0, "quit": 2}),
        hidden=() if playback else (*playing, "why-clip", "save-clip"),
        labels=label_play_key(playback),
    )


ACTIONS: tuple[Action, ...] = (
    Action(
        name="instant-replay",
        scope="lab",
        keys=("m",),
        key_label="m",
        group="look",
        label="Slow-mo",
        description="Replay the selected or latest election, suspicion, rumor or put in slow motion. The lab runs on.",
        keywords="instant replay",
    ),
    Action(
        name="moving-picture",
        scope="lab",
        keys=("M", "shift+m"),
        key_label="M",
        group="look",
        label="Messages",
        description="Show Raft's messages in flight. Press M again for the latest rumor, "
        "or for the suspicion of the selected node.",
        keywords="moving picture, animation",
    ),
    Action(
        name="replay-selection",
        scope="debugger",
        keys=("m",),
        key_label="m",
        group="debugger",
        label="Slow-mo",
        description="Replay the selected row in slow motion, with its election, suspicion or rumor.",
        keywords="instant replay",
    ),
    Action(
        name="play-clip",
        scope="clip",
        keys=("space",),
        key_label="space",
        group="picture",
        label="Pause",
        description="Pause or play. At the end, play again.",
    ),
    Action(
        name="clip-back",
        scope="clip",
        keys=("comma", "left"),
        key_label=", .",
        group="picture",
        label="Step",
        description="Step to the previous (comma) or next (period) message or event.",
    ),
    Action(
        name="clip-on",
        scope="clip",
        keys=("full_stop", "right"),
        key_label=".",
        group="picture",
        label="Step forward",
        description="Step to the next message or event.",
    ),
    Action(
        name="clip-slower",
        scope="clip",
        keys=("left_square_bracket", "minus"),
        key_label="[ ]",
        group="picture",
        label="Speed",
        description="Play slower or faster.",
    ),
    Action(
        name="clip-faster",
        scope="clip",
        keys=("right_square_bracket", "plus", "equals_sign"),
        key_label="]",
        group="picture",
        label="Faster",
        description="Play faster.",
    ),
    Action(
        name="clip-start",
        scope="clip",
        keys=("home",),
        key_label="home",
        group="picture",
        label="Start",
        description="Go to the start.",
    ),
    Action(
        name="clip-end",
        scope="clip",
        keys=("end",),
        key_label="end",
        group="picture",
        label="End",
        description="Go to the end.",
    ),
    Action(
        name="why-clip",
        scope="clip",
        keys=("W", "shift+w"),
        key_label="W",
        group="picture",
        label="Why",
        description="Explain the replayed event. Press esc to come back.",
    ),
    Action(
        name="next-clip",
        scope="picture",
        keys=("m",),
        key_label="m",
        group="picture",
        label="Next",
        description="Replay the next event.",
    ),
    Action(
        name="save-clip",
        scope="picture",
        keys=("s",),
        key_label="s",
        group="picture",
        label="Save",
        description="Save the replay in the current directory, as a web page that needs no server.",
        keywords="export html, bug report",
    ),
    Action(
        name="close-clip",
        scope="picture",
        keys=("escape",),
        key_label="esc",
        group="picture",
        label="Back",
        description="Leave the instant replay.",
    ),
)
