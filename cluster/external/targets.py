"""`TargetKind`: the facts about message nodes and servers that the code which they share depends on.

Ask for the fact that matters, such as `has_crash_points`, and not whether the target has servers. Larger differences
have a class for each kind in their own package: `router.loop.RouterTarget`, `sim.run.phases.Run` and
`sim.repros.repro.Program`.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.server_file.model import Server, ServerFile
from cluster.server_file.passwords import PART_CHARS_MIN, list_spellings
from cluster.server_file.placeholders import list_passwords


class TargetKind:
    noun: str  # what the user passes
    argument: str  # the same, in a suggested command
    has_messages: bool  # the traffic consists of messages with IDs, and is not a byte stream
    has_crash_points: bool  # a simulated crash can strike in the middle of a turn
    may_be_forked: bool  # from a fork server, which can hide nondeterminism
    is_quick: bool  # a simulated run takes about a second, and not up to a minute
    unsupported_conditions: tuple[str, ...]  # of `expect`
    servers: tuple[Server, ...] = ()

    def count_client_nodes(self, node_count: int) -> int:
        """Return the `n` of `--clients 2n`."""
        return node_count

    def list_passwords(self) -> Sequence[str]:
        """Return the values to mask in all output."""
        return ()

    def list_secrets(self) -> tuple[str, ...]:
        """Return the values to keep out of repros and pages: the passwords, and those of `{env.NAME}`."""
        return ()


class MessageNodes(TargetKind):
    noun = "program"
    argument = "PROGRAM"
    has_messages = True
    has_crash_points = True
    may_be_forked = True
    is_quick = True
    unsupported_conditions = ("suspected", "voter")


class Servers(TargetKind):
    noun = "server file"
    argument = "FILE.toml"
    has_messages = False
    has_crash_points = False
    may_be_forked = False
    is_quick = False
    unsupported_conditions = ("voter",)

    def __init__(self, file: ServerFile) -> None:
        self._file = file
        self.servers = file.servers

    def count_client_nodes(self, node_count: int) -> int:
        return max(1, sum(server.client is not None for server in self.servers))

    def list_passwords(self) -> Sequence[str]:
        return list_passwords(self._file)

    def list_secrets(self) -> tuple[str, ...]:
        variables = (value for name, value in self._file.constants.items() if name.startswith("env."))
        return list_spellings([*self.list_passwords(), *(value for value in variables if len(value) >= PART_CHARS_MIN)])


def kind_of(file: ServerFile | None) -> TargetKind:
    return MessageNodes() if file is None else Servers(file)
