"""The keys and footer of the demo mode."""

from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer

TOPICS = {"stage": "Demo"}  # the help heading for each `Action.group`
SCOPES = frozenset({"global", "demo"})  # an action is active during a demo if its `scope` is one of these
# The footer shows groups of key hints. Each group maps action names to priorities, and a narrow footer drops the
# highest numbers first.
FOOTER = Footer(
    (
        {
            "next-step": 0,
            "previous-step": 2,
            "run-forward": 1,
            "run-back": 4,
            "freeze-runs": 3,
            "restart-incident": 1,
            "recorded": 3,
            "next-incident": 5,
            "agenda": 4,
            "quit-demo": 2,
        },
        FOOTER_TAIL_PRIORITIES,
    )
)
FIXES_FOOTER = Footer(
    (
        {"choose-fix": 0, "run-fix": 0, "next-step": 0, "previous-step": 1, "agenda": 4, "quit-demo": 2},
        FOOTER_TAIL_PRIORITIES,
    )
)

ACTIONS = (
    Action(
        name="next-step",
        scope="demo",
        keys=("n", "pagedown", "right"),
        key_label="n",
        group="stage",
        label="Next",
        description="Go to the next stage, or from the lesson to the next incident. "
        "You can also press →, enter or pgdn.",
    ),
    Action(
        name="choose-fix",
        scope="demo",
        keys=("a", "b", "c", "d"),
        key_label="a-d",
        group="stage",
        label="Answer",
        description="Choose one of the possible fixes by its letter. If it is wrong, show why.",
    ),
    Action(
        name="run-fix",
        scope="demo",
        keys=("r",),
        key_label="r",
        group="stage",
        label="Run it",
        description="Run the chosen fix. A wrong fix can be run if it is a setting, except with --recorded.",
    ),
    Action(
        name="freeze-runs",
        scope="demo",
        keys=("space",),
        key_label="space",
        group="stage",
        label="Freeze",
        description="Freeze the run, including its clocks. To resume, press space again or go to the next stage.",
    ),
    Action(
        name="run-back",
        scope="demo",
        keys=("comma",),
        key_label=",",
        group="stage",
        label="Earlier",
        description="Show the run one step earlier. The run itself continues, unless it is frozen.",
    ),
    Action(
        name="run-forward",
        scope="demo",
        keys=("full_stop",),
        key_label=".",
        group="stage",
        label="Step",
        description="Show the run one step later. At the end of a finished run, go to its first step.",
    ),
    Action(
        name="agenda-select",
        scope="demo",
        keys=("enter",),
        key_label="enter",
        group="stage",
        label="Select",
        description="Go to the next stage. If the incident list is open, go to the selected incident.",
    ),
    Action(
        name="agenda",
        scope="demo",
        keys=("escape",),
        key_label="esc",
        group="stage",
        label="List",
        description="List the demo's incidents and the elapsed time. Select one with ↑ or ↓, then press enter.",
    ),
    Action(
        name="agenda-up",
        scope="demo",
        keys=("up", "k"),
        key_label="↑",
        group="stage",
        label="Up",
        description="Select the previous entry in the incident list.",
    ),
    Action(
        name="agenda-down",
        scope="demo",
        keys=("down", "j"),
        key_label="↓",
        group="stage",
        label="Down",
        description="Select the next entry in the incident list.",
    ),
    Action(
        name="previous-step",
        scope="demo",
        keys=("p", "pageup", "left", "backspace"),
        key_label="p",
        group="stage",
        label="Back",
        description="Show the previous stage without stopping the run. You can also press ← or pgup.",
    ),
    Action(
        name="restart-incident",
        scope="demo",
        keys=("A", "shift+a"),
        key_label="A",
        group="stage",
        label="Again",
        description="Restart this incident from its question and run both variants again.",
    ),
    Action(
        name="recorded",
        scope="demo",
        keys=("V", "shift+v"),
        key_label="V",
        group="stage",
        label="Recorded",
        description="Replay the latest recording in which the broken run failed and the fixed run passed.",
    ),
    Action(
        name="next-incident",
        scope="demo",
        keys=("N", "shift+n"),
        key_label="N",
        group="stage",
        label="Next incident",
        description="Skip the rest of this incident.",
    ),
    Action(
        name="previous-incident",
        scope="demo",
        keys=("P", "shift+p"),
        key_label="P",
        group="stage",
        label="Previous incident",
        description="Go to the start of the previous incident.",
    ),
    Action(
        name="quit-demo",
        scope="demo",
        keys=("q",),
        key_label="q",
        group="stage",
        label="Quit",
        description="Quit the demo (press twice).",
    ),
)
