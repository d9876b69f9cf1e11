"""Validates a lab command such as `crash n2` before it is sent, and decides whether the user must confirm it.

A command needs confirmation if it would leave the lab without a quorum, or destroy stored data. Validation uses a
`Roster` and a `Dialect`.
"""

from typing import NamedTuple

from cluster.commands import BY_STORED_NAME, Command, Roster, display_command, parse, predict_loss_warning
from cluster.commands.dialect import LAB, Dialect
from cluster.commands.model import Wipe


class ValidatedCommand(NamedTuple):
    """A valid command, and the confirmation that it needs.

    Attributes:
        danger: How much damage it can do: "none", "reversible", "residue" (in-memory state is lost) or "data" (stored
            data is lost).
        consequence: The warning that the user must confirm, or "" if no confirmation is needed.
        confirmation_text: The text that the user must type to confirm, or "" if no typing is needed.
    """

    text: str
    danger: str
    consequence: str = ""
    confirmation_text: str = ""


def validate_command(text: str, roster: Roster, dialect: Dialect = LAB) -> ValidatedCommand:
    """Parse a command and determine the confirmation it needs. Raise `UsageError` if it is invalid."""
    command = parse(text, dialect)
    # The commands for single messages are not in the table. Like link faults, they need an armed keyboard.
    danger = BY_STORED_NAME[command.verb].danger if command.verb in BY_STORED_NAME else "reversible"
    sentence = predict_consequence(command, roster, dialect)
    if sentence is None:
        return ValidatedCommand(text, danger)
    # Resolve roles now, so that the command targets the nodes named in the dialog even if the leader changes.
    resolved = command if command.has_random_target else command.resolved(roster)
    return ValidatedCommand(
        text if resolved == command else display_command(resolved.canonical()),
        danger,
        sentence,
        _confirmation_text(resolved),
    )


def predict_consequence(command: Command, roster: Roster, dialect: Dialect) -> str | None:
    """Return the warning that the user must confirm, if any."""
    if not dialect.has_user_nodes:
        return predict_loss_warning(command, roster)
    # For user-supplied nodes, the quorum is unknown, so there is no warning about losing it.
    resolved = command.resolved(roster)
    if isinstance(resolved, Wipe):
        nodes = "a randomly chosen node" if command.has_random_target else ", ".join(resolved.targets)
        return f"Erases the data directory of {nodes}. This cannot be undone."
    return None


def _confirmation_text(command: Command) -> str:
    """Return the text that confirms a command: the node names for a wipe, otherwise ""."""
    return ",".join(command.targets) if isinstance(command, Wipe) else ""
