"""Rejects the faults and commands that contradict `--ordered`. See `network` for what an ordered link guarantees."""

from collections.abc import Iterable
from typing import Final

from cluster.commands.command import BaseCommand
from cluster.commands.script import ScriptLine
from cluster.commands.verbs import select_verbs, user_nodes
from cluster.core.errors import UsageError
from cluster.scripts.schedule import executed_command
from cluster.user_systems.maelstrom.network import Network

UNORDERED_FAULTS: Final = select_verbs(lambda verb: verb.message_effect in ("copy", "reorder"))


def check_ordered_verbs(verbs: Iterable[str]) -> None:
    """Raise `UsageError` if one of these faults or commands would copy or reorder messages."""
    for verb in verbs:
        if verb in UNORDERED_FAULTS:
            raise UsageError(f"'{verb}' contradicts --ordered, which never copies or reorders a message; remove one")


def check_ordered_script(lines: Iterable[ScriptLine]) -> None:
    check_ordered_verbs(executed_command(line.command).verb for line in lines)


def check_ordered_command(command: BaseCommand, network: Network) -> None:
    """Raise `UsageError` if an operator's command would copy a message, or take it out of its link's order."""
    if not network.is_ordered:
        return
    check_ordered_verbs([command.verb])
    if not isinstance(command, user_nodes.Deliver | user_nodes.Delay):
        return
    message = network.find(command.message)
    if message is not None and (first := network.find_predecessor(message)) is not None:
        raise UsageError(f"with --ordered, m{message.id} waits for m{first.id}: deliver, delay or drop m{first.id}")
