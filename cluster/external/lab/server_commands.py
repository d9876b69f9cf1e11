"""The commands that a server file cannot run, in real time or in simulation, and what to write instead."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.targets import is_client_or_port
from cluster.commands.verbs import select_verbs
from cluster.server_file.model import Server
from cluster.telemetry.history_line import SINGLE_WRITER_KEY_PREFIX

NO_WORKLOAD = (
    "the lab has no workload client: add a `client` setting to the server file, or use the server's own client"
)


_MACHINE_FAULTS = model.Pause | model.Crash | model.Refuse | model.Disk | model.Skew | model.Drift | model.Action
# TCP discards copies and damaged segments. `dup` is documented to apply only to UDP.
_HIDDEN_BY_TCP = select_verbs(lambda verb: verb.message_effect in ("copy", "alter") and verb.verb != "dup")


def explain_for_servers(command: BaseCommand, servers: Sequence[Server], workload: str) -> str:
    """Return why these servers cannot run a command, or "" if they can."""
    if isinstance(command, model.Put | model.Get) and workload != "lin-kv":
        return f"'{command.verb}' needs the lin-kv workload, not {workload}" if workload else NO_WORKLOAD
    if isinstance(command, model.Put) and command.key.startswith(SINGLE_WRITER_KEY_PREFIX):
        return f"keys that start with {SINGLE_WRITER_KEY_PREFIX} are reserved for the write durability check"
    if not isinstance(command, model.Fault):
        return ""
    if command.verb in _HIDDEN_BY_TCP:
        return f"'{command.verb}' copies or alters messages, which TCP hides from servers; use it with message nodes"
    targets = [target for side in command.target_expressions() for target in side]
    if isinstance(command, model.Action) and command.for_us:
        actions = (server.actions[command.name] for server in servers if command.name in server.actions)
        if not any(action.undo for action in actions):
            return f"the action {command.name} has no `undo`, so it takes no duration"
    if len(servers) == 1 and not isinstance(command, _MACHINE_FAULTS) and not any(map(is_client_or_port, targets)):
        name = servers[0].name
        return (
            f"{name} is the only server: to affect its clients, name them, "
            f"as in 'latency client>{name} 500ms' or 'partition client | {name}'"
        )
    if "leader" in targets and not any(server.role for server in servers):
        return "'leader' needs a `role` probe in the server file; name a server instead"
    return ""
