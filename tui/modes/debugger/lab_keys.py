"""The notice for a key of the lab that the user presses in a simulation of that lab."""

from collections.abc import Iterable

# A debugger command that does what the lab's action does. Each is short enough for a notice of 80 columns.
COMMAND_BY_ACTION = {
    "crash": "crash leader",
    "create-partition": "partition leader | rest",
    "heal": "heal",
    "heal-all": "heal",
    "isolate": "isolate leader",
    "pause": "pause leader 1s",
    "restart": "restart n1",
    "transfer": "transfer n1",
    "tune": "tune threshold 12",
}


def format_notice(action_names: Iterable[str]) -> str:
    """Return the notice for a key that has these actions on other screens."""
    for name in action_names:
        if name in COMMAND_BY_ACTION:
            return f"This is a simulation: use ':{COMMAND_BY_ACTION[name]}'. esc returns to the lab."
    return "This is a simulation: press : for a command. esc returns to the lab."
