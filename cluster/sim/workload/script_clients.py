"""The simulated clients that a command script or the debugger adds to a simulation.

They run alongside the workload clients.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from cluster.commands import model
from cluster.core.effects import FromClient
from cluster.core.kv.ops import SERIALIZABLE, Get, Operation, Put, Reply
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.sim.workload.clients import SLOTS_PER_CLIENT, TIMEOUTS_US, Client
from cluster.telemetry.history.histories import describe_rejected_read, describe_reply
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX
from cluster.telemetry.leader_request import COMMAND_TIMEOUT_US

if TYPE_CHECKING:
    from cluster.sim.world import World

# The pause between operations of `SteadyWriter`, and between retries of a script operation.
STEADY_INTERVAL_US: Micros = 50 * MS
_FIRST_USER_CLIENT_NUMBER = 1_000_000  # above the numbers of all workload clients


class SteadyWriter(Client):
    """Writes at a fixed rate and fails over quickly, so that a script can tell whether writes have stopped.

    Workload clients are unsuitable for this, because they can go a second without writing even in a healthy cluster.
    """

    def __init__(self, world: World, number: int) -> None:
        super().__init__(world, number, STEADY_INTERVAL_US)
        self._timeout_us = TIMEOUTS_US[0]
        self._switches_nodes = False

    def _retry_policy(self) -> ClientPolicy:
        return self._world.policy.client

    def _choose_operation(self) -> Operation:
        self._values_written += 1
        return Put(
            f"{SINGLE_WRITER_KEY_PREFIX}c{self.number}/{self._values_written % SLOTS_PER_CLIENT}",
            str(self._values_written),
        )

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        self._schedule_next(STEADY_INTERVAL_US)


class SingleOperationClient(Client):
    """Runs one operation from a script or the debugger.

    `on_success(reply, text)` is called on success, and `on_failure(reason)` if the command timeout passes first, or if
    the one node that a `get` names does not serve it. `command` is resolved.
    """

    def __init__(
        self,
        world: World,
        number: int,
        command: model.Put | model.Get,
        on_failure: Callable[[str], None],
        on_success: Callable[[Reply, str], None] | None = None,
    ) -> None:
        super().__init__(world, _FIRST_USER_CLIENT_NUMBER + number, STEADY_INTERVAL_US)
        operation = to_client_operation(command)
        self._requested_operation = operation
        self._only_node = command.node if isinstance(command, model.Get) else ""
        self.zone = command.zone or world.zones.zone_of(self._only_node) or world.zones.zone_of_client(1)
        self._prefer_own_zone()
        if self._only_node:
            self.target = self._only_node
            self._switches_nodes = False
            self._timeout_us = TIMEOUTS_US[-1]
        self._on_failure = on_failure
        self._until_us = world.now + COMMAND_TIMEOUT_US
        self._on_success = on_success
        if isinstance(operation, Put):
            world.user_keys.add(operation.key)

    def _retry_policy(self) -> ClientPolicy:
        return self._world.policy.client

    def _choose_operation(self) -> Operation:
        return self._requested_operation

    def _remember_reply(self, operation: Operation, reply: Reply) -> None:
        """Remember nothing, so that a user's key is never mistaken for a key whose writes the workload tracks."""

    def _write_history_line(self, *_: object) -> None:
        """Record nothing: a user may write the same value twice, which the checker's history does not allow."""

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        if reply.outcome == "ok":
            text = describe_reply(operation, reply, self.target) + self._compare_with_puts(operation, reply)
            if self._on_success is not None:
                self._on_success(reply, text)
        elif self._only_node:
            self._on_failure(describe_rejected_read(reply, self._only_node))
        elif self._world.now < self._until_us:
            self._world.call_later(STEADY_INTERVAL_US, self.start_next_operation, None)
        else:
            self._on_failure(f"no response within {COMMAND_TIMEOUT_US // SECOND} s")

    def _compare_with_puts(self, operation: Operation, reply: Reply) -> str:
        """Record a successful write, or return the label of a stale read."""
        puts = self._world.acked_puts
        if isinstance(operation, Get):
            return puts.label_read(operation.key, reply.revision, self._operation_began_us)
        if isinstance(operation, Put):
            puts.record(operation.key, operation.value, reply.revision, self._world.now)
        return ""


class StagedClient(Client):
    """Sends one request to one node, without latency, timeout or retry. The checkers see it in the history."""

    def __init__(self, world: World, node: NodeId) -> None:
        super().__init__(world, _FIRST_USER_CLIENT_NUMBER + world.steps, 0)
        self.target = node
        self.zone = ""

    def _retry_policy(self) -> ClientPolicy:
        return ClientPolicy()

    def _send(self, operation: Operation) -> None:
        self._token = self._world.next_token()
        self._deliver_request((self.target, FromClient(self._token, operation)))

    def on_reply_sent(self, token: int, reply: Reply, node: NodeId) -> None:
        self._on_reply_arrived((token, reply, node))

    def _write_history_line(self, *fields: Any) -> None:
        if not self._may_be_stale:
            super()._write_history_line(*fields)

    def send_operation(self, operation: Operation) -> None:
        self._may_be_stale = isinstance(operation, Get) and operation.mode == SERIALIZABLE
        super().send_operation(operation)

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        """Send nothing more."""


def to_client_operation(command: model.Put | model.Get) -> Operation:
    return Put(command.key, command.value) if isinstance(command, model.Put) else Get(command.key, command.mode)
