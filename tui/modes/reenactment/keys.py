"""The keys that re-enact a lab's run or save it. They work on the lab's screens and in its timeline tab."""

from tui.shell.action import Action

REENACT = Action(
    name="reenact",
    scope="lab-and-timeline",
    keys=("I", "shift+i"),
    key_label="I",
    group="look",
    label="What if",
    description="Ask what if about a simulation of this run, at the latest fault or the one selected on the Faults "
    "screen. With zones and no recent fault, it opens at the present. Press esc for the debugger, then for the lab.",
    keywords="what if: re-enact the run with another fault or setting",
    order=-2,
)
SAVE_SCRIPT = Action(
    name="save-script",
    scope="lab-and-timeline",
    keys=("S", "shift+s"),
    key_label="S",
    group="tool",
    label="Save script",
    description="Save this run's commands as a script for 'faultline live --script'.",
    keywords="export what you pressed",
    order=-1,  # the help ends with the key that quits
)
ACTIONS: tuple[Action, ...] = (REENACT, SAVE_SCRIPT)
