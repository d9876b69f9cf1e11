"""Clients in virtual time: one operation after the other, and an exact history of what they asked and heard.

Law 1: no value is ever written twice; hot keys are left behind after some two hundred operations (unknown outcomes stay open in a
       checker for ever); a slot has one writer and a number that only rises.
Law 2: an unknown outcome ends the logical process that asked; the client goes on as another one.
Law 3: reads have no effect, so one without an answer has failed; writes without an answer are unknown.
Law 4: half of the clients ask again what they have no answer to, in sessions; to the history that is one operation. An attempt that
       certainly failed says nothing of those before it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from cluster.core.effects import FromClient
from cluster.core.kv.ops import LEASE, LINEARIZABLE, NO_SESSION, Cas, Get, OpenSession, Operation, Put, Reply
from cluster.core.kv.retries import NumberedWrite, Retries
from cluster.core.policy import ClientPolicy
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.sim.dice import SeededDice
from cluster.sim.eras import HOT_KEYS
from cluster.telemetry.control import SLOT_PREFIX, HistoryLine
from cluster.telemetry.histories import asked, outcome
from cluster.telemetry.script.leader_request import COMMAND_TIMEOUT_US

if TYPE_CHECKING:
    from cluster.sim.world import World

SLOTS = 16
TIMEOUTS_US: tuple[Micros, ...] = (150 * MS, 400 * MS, 800 * MS)
# Now and then a client asks somebody else, as if its leader had been forgotten: whoever is alone at an old leader learns nothing.
ROAMING_CHANCE = 0.05
STEADY_US: Micros = 50 * MS
_FIRST_OPERATOR_NUMBER = 1_000_000  # beyond the numbers of all others
ATTEMPTS_MAX = 4  # of a client that asks again
RETRYING_CLIENTS_SHARE = 0.5  # of the clients
_NETWORK_LATENCY_US: Micros = 150
# Out of a hundred, reads: some clients do little else, and so are not held up by a write that an old leader cannot commit.
_READS = (40, 40, 95)
# How many of the reads a client that may trust leases does by lease. Whoever does nothing else, and only reads, stays at a leader for
# as long as it answers: no other operation tells such a client that nobody follows its leader any more.
_LEASE_SHARES = (0.5, 0.5, 1.0)
_ONLY_LEASE_READS = 1.0
# Out of a hundred that are no reads, writes and compare-and-sets; the rest goes to slots.
_WRITES = 42
_SWAPS = 25


_HISTORY_FUNCTIONS: dict[type, str] = {Get: "read", Put: "write", Cas: "cas"}


class Client:
    """`begin` is its own clockwork; the host calls `answered` and `lost`."""

    def __init__(self, world: World, number: int, think_us: Micros, *, lease_reads: bool = False) -> None:
        self._world = world
        self.number = number
        self._think_us = think_us
        self._dice = SeededDice(world.setup.seed, "client", number)
        self._random = self._dice.random
        self.process = number
        self._voters = world.setup.voters
        self.target: NodeId = self._dice.choice(self._voters)
        self._timeout_us = self._dice.choice(TIMEOUTS_US)
        self._reads = self._dice.choice(_READS)
        self._leases = self._lease_share() if lease_reads else 0.0
        self.promised: dict[str, int] = {}  # slot -> last acknowledged number
        self._values_written = 0
        self._last_read_values: dict[
            str, str | None
        ] = {}  # the last value read per hot key: what a compare-and-set expects
        self._operation: Operation | None = None
        self._token = self._attempts = 0
        self._retries = Retries(self._retry_policy())
        self._session_request: NumberedWrite | None = None  # the present operation, when it is asked in a session
        self._may_have_happened = False  # an earlier attempt at it may have happened
        self._timeout_at_us: Micros = 0
        self._is_timeout_armed = (
            False  # the clock that ends this client's patience is set; one is enough, since patience is always as long
        )
        self.stopped = False
        # Set by `workload`. The interval is between the starts of two operations; 0 keeps the client's own pace.
        self._is_workload_on = True
        self._interval_us: Micros = 0
        self._operation_began_us: Micros = 0
        self._pace_epoch: int | None = None  # a `begin` that was scheduled for an earlier pace is ignored

    def _lease_share(self) -> float:
        """The first client is never a loyal one: somebody has to write."""
        share = SeededDice(self._world.setup.seed, "lease reads", self.number).choice(_LEASE_SHARES)
        return share if self.number > 1 else min(_LEASE_SHARES)

    def _retry_policy(self) -> ClientPolicy:
        """Law 4; with the mistake, everybody asks again, outside of any session."""
        policy = self._world.policy.client
        persists = not policy.retry_without_session and SeededDice(
            self._world.setup.seed, "sessions", self.number
        ).chance(RETRYING_CLIENTS_SHARE)
        return ClientPolicy(attempts=ATTEMPTS_MAX) if persists else policy

    # ---- asking -------------------------------------------------------------------------------------------------

    def set_pace(self, *, on: bool, interval_us: Micros) -> None:
        """Stop, resume or pace this client. An open operation finishes first."""
        self._is_workload_on = on
        self._interval_us = interval_us
        self._pace_epoch = (self._pace_epoch or 0) + 1
        if on and self._operation is None:
            self._world.later(self.number * MS, self.begin, self._pace_epoch)

    def _schedule_next(self, pause_us: Micros) -> None:
        if self._interval_us:
            pause_us = max(0, self._operation_began_us + self._interval_us - self._world.now)
        self._world.later(pause_us, self.begin, self._pace_epoch)

    def begin(self, pace_epoch: int | None = None) -> None:
        """Choose an operation and send it."""
        if self.stopped or not self._is_workload_on or pace_epoch != self._pace_epoch:
            return
        self._operation_began_us = self._world.now
        if self._leases < _ONLY_LEASE_READS and self._dice.chance(ROAMING_CHANCE):
            self.target = self._dice.choice(self._voters)
        self.ask(self._retries.open_session_request() if self._retries.needs_session else self._choose())

    def ask(self, operation: Operation) -> None:
        """Ask `target`; `done` is called once, whatever happens."""
        self._operation = operation
        self._attempts = 0
        self._may_have_happened = False
        self._session_request = (
            self._retries.begin(operation) if self._retries.session and isinstance(operation, Put | Cas) else None
        )
        self._write_history_line("invoke", asked(operation))
        self._send(operation)

    def _send(self, operation: Operation) -> None:
        world = self._world
        self._token = world.next_token()
        self._attempts += 1
        request = FromClient(
            self._token, operation if self._session_request is None else self._retries.ask(self._session_request)
        )
        world.later(
            _NETWORK_LATENCY_US + int(self._random() * _NETWORK_LATENCY_US),
            self._deliver_request,
            (self.target, request),
        )
        self._timeout_at_us = world.now + self._timeout_us
        if not self._is_timeout_armed:
            self._is_timeout_armed = True
            world.later(self._timeout_us, self._check_timeout, None)

    def _deliver_request(self, sent: tuple[NodeId, FromClient]) -> None:
        target, request = sent
        if self._world.hosts[target].ask(self, request):
            self._world.messages += 1
            self._world.client_messages += 1
        else:
            self._fail_after_latency(request.token, Reply("fail", error="connection refused"), target)

    def _choose(self) -> Operation:
        if self._leases == _ONLY_LEASE_READS:
            return Get(self._world.keys.next(self._dice), LEASE)
        if self._random() * 100 < self._reads:
            return Get(
                self._world.keys.next(self._dice),
                LEASE if self._leases and self._dice.chance(self._leases) else LINEARIZABLE,
            )
        luck = self._dice.randrange(100)
        self._values_written += 1
        if luck >= _WRITES + _SWAPS:
            return Put(f"{SLOT_PREFIX}c{self.number}/{self._values_written % SLOTS}", str(self._values_written))
        key = self._world.keys.next(self._dice)
        value = f"c{self.number}.{self._values_written}"
        if luck >= _WRITES and key in self._last_read_values:
            return Cas(key, self._last_read_values[key], value)
        return Put(key, value)

    # ---- hearing ------------------------------------------------------------------------------------------------

    def answered(self, token: int, reply: Reply, node: NodeId) -> None:
        """A node answers; the answer travels."""
        self._world.later(
            _NETWORK_LATENCY_US + int(self._random() * _NETWORK_LATENCY_US), self._receive_reply, (token, reply, node)
        )

    def lost(self, token: int) -> None:
        """The node crashed with this request."""
        self._fail_after_latency(token, Reply("unknown", error="connection lost"), self.target)

    def _fail_after_latency(self, token: int, reply: Reply, node: NodeId) -> None:
        self._world.later(
            _NETWORK_LATENCY_US + int(self._random() * _NETWORK_LATENCY_US), self._handle_reply, (token, reply, node)
        )

    def _check_timeout(self, _: None) -> None:
        """The clock rings for an operation that may be over by now, with another under way."""
        self._is_timeout_armed = False
        left_us = self._timeout_at_us - self._world.now
        if left_us > 0 and self._token:
            self._is_timeout_armed = True
            self._world.later(left_us, self._check_timeout, None)
        elif self._token:
            self._finish_operation(Reply("unknown", error="timed out"), self.target)

    def _receive_reply(self, heard: tuple[int, Reply, NodeId]) -> None:
        self._world.messages += 1
        self._world.client_messages += 1
        self._handle_reply(heard)

    def _handle_reply(self, heard: tuple[int, Reply, NodeId]) -> None:
        """What the connection says, when it is no message of a node's."""
        token, reply, node = heard
        if token == self._token:
            self._world.trace.add((self._world.now, token, reply))
            self._finish_operation(reply, node)

    def _finish_operation(self, reply: Reply, node: NodeId) -> None:
        operation = self._operation
        assert operation is not None
        if self._may_have_happened and reply.outcome == "fail":
            reply = Reply("unknown", error=reply.error, leader=reply.leader)
        kind, value, error = outcome(operation, reply)
        if kind == "info" and self._asks_again(reply):
            self._choose_next_node(reply)
            self._send(operation)
            return
        self._token = 0
        self._operation = None
        self._write_history_line(kind, value, node, error, operation)
        if kind == "info":
            self.process += 1_000
        if self._session_request is not None:
            self._retries.settle(self._session_request)
        if reply.outcome == "ok":
            self._remember_reply(operation, reply)
        else:
            self._choose_next_node(reply)
        self.done(operation, reply)

    def _asks_again(self, reply: Reply) -> bool:
        """After an unknown outcome. The mistake: as if nothing had been sent, although what was lost may have been the answer only."""
        retries = self._retries
        wish = self._session_request
        if wish is not None and reply.error == NO_SESSION:
            retries.expired(wish)
            return False
        if self._attempts >= retries.attempts or (wish is None and not retries.blind):
            return False
        if wish is None:
            return True
        self._may_have_happened = True
        self._world.judge.done.retried += 1
        return True

    def done(self, operation: Operation, reply: Reply) -> None:
        """Go on after a while; soon when it was only the wrong node."""
        pause_us = 2 * MS if reply.error == NOT_LEADER else self._dice.tailed_us(self._think_us)
        self._schedule_next(pause_us)

    def _remember_reply(self, operation: Operation, reply: Reply) -> None:
        if isinstance(operation, Get):
            if len(self._last_read_values) >= 4 * HOT_KEYS:
                del self._last_read_values[next(iter(self._last_read_values))]
            self._last_read_values[operation.key] = reply.value
        elif isinstance(operation, OpenSession):
            self._retries.opened(reply)
        elif isinstance(operation, Put) and operation.key.startswith(SLOT_PREFIX):
            self.promised[operation.key] = int(operation.value)

    def _choose_next_node(self, reply: Reply) -> None:
        self.target = reply.leader if reply.leader is not None else self._dice.choice(self._voters)

    # ---- history ------------------------------------------------------------------------------------------------

    def _write_history_line(
        self,
        kind: str,
        value: tuple[str | None, ...],
        node: NodeId = "",
        error: str = "",
        operation: Operation | None = None,
    ) -> None:
        operation = operation or self._operation
        f = _HISTORY_FUNCTIONS.get(type(operation))
        if f is None:
            return  # the history knows registers
        assert isinstance(operation, (Get, Put, Cas))
        line = HistoryLine(self.process, kind, f, operation.key, value, self._world.now, node or self.target, error)
        self._world.judge.history(line)


class SteadyWriter(Client):
    """Writes all the time, and goes elsewhere soon: the others think or wait for a second now and then, and nobody could say whether

    writes had stopped."""

    def __init__(self, world: World, number: int) -> None:
        super().__init__(world, number, STEADY_US)
        self._timeout_us = TIMEOUTS_US[0]
        self._leases = _ONLY_LEASE_READS  # to a leader that answers

    def _retry_policy(self) -> ClientPolicy:
        return self._world.policy.client

    def _choose(self) -> Operation:
        self._values_written += 1
        return Put(f"{SLOT_PREFIX}c{self.number}/{self._values_written % SLOTS}", str(self._values_written))

    def done(self, operation: Operation, reply: Reply) -> None:
        self._schedule_next(STEADY_US)


class SingleOperationClient(Client):
    """One operation that a person wants. No history is kept of it: a person may write a value twice.

    `failed(why)` is called if it has not succeeded before the command timeout; otherwise `succeeded(reply, node)` is.
    """

    def __init__(
        self,
        world: World,
        number: int,
        wanted: Operation,
        failed: Callable[[str], None],
        succeeded: Callable[[Reply, NodeId], None] | None = None,
    ) -> None:
        super().__init__(world, _FIRST_OPERATOR_NUMBER + number, STEADY_US)
        self._wanted = wanted
        self._failed = failed
        self._until_us = world.now + COMMAND_TIMEOUT_US
        self._succeeded = succeeded

    def _retry_policy(self) -> ClientPolicy:
        return self._world.policy.client

    def _choose(self) -> Operation:
        return self._wanted

    def _write_history_line(self, *_: object) -> None:
        """Nothing."""

    def done(self, operation: Operation, reply: Reply) -> None:
        if reply.outcome == "ok":
            if self._succeeded is not None:
                self._succeeded(reply, self.target)
        elif self._world.now < self._until_us:
            self._world.later(STEADY_US, self.begin, None)
        else:
            self._failed(f"no response within {COMMAND_TIMEOUT_US // SECOND} s")
