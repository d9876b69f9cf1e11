"""The feedback for `w`, `i` and `h`, which change the cluster although the user may have meant `W`, `I` or `H`."""

from tui.shell.action import Action
from tui.shell.store import CommandResponse

# By the name of the action without shift.
SHIFTED_KEYS = {"workload": "W", "isolate": "I", "heal": "H"}


def describe_key_result(action_name: str, response: CommandResponse, shifted: Action | None) -> str:
    """Say what happened, how to undo it, and what the key does with shift, if this kind of lab has that action."""
    _, _, argument = response.command.partition(" ")
    if not response.ok:
        result = f"{response.line.removesuffix('.')}."
    elif action_name == "isolate":
        result = f"Isolated {argument}. Press u to undo."
    elif action_name == "heal":
        result = f"Healed the faults on {argument}."
    elif argument == "off":
        result = "Clients stopped. Press w to restart them."
    else:
        result = "Clients started. Press w to stop them."
    if shifted is None or not shifted.keys:
        return result
    return f"{result} For {shifted.label}, press {shifted.key_label} (shift)."
