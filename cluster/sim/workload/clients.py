"""Simulated clients, which run one operation at a time and record a history of their operations for the checkers.

Clients use hot keys and slots (see `cluster.lab.workload`), and never write the same value twice.

A write without a reply has an unknown outcome. About half of the clients retry such a write within a session, which
lets the store detect duplicates. The history shows all attempts as one operation.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from cluster.core.effects import FromClient
from cluster.core.kv.ops import LEASE, LINEARIZABLE, NO_SESSION, Cas, Get, OpenSession, Operation, Put, Reply
from cluster.core.kv.retries import NumberedWrite, RetrySession
from cluster.core.policy import ClientPolicy
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import MS, Micros, NodeId
from cluster.sim.rng import SeededRng
from cluster.sim.workload.hot_keys import HOT_KEY_COUNT
from cluster.telemetry.history.histories import completion_fields, invocation_value
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX, HistoryLine

if TYPE_CHECKING:
    from cluster.sim.world import World

SLOTS_PER_CLIENT = 16  # single-writer keys per client
TIMEOUTS_US: tuple[Micros, ...] = (150 * MS, 400 * MS, 800 * MS)  # each client picks one as its request timeout
# The chance of switching to a random node before an operation, so that a client does not stay with a deposed leader.
NODE_SWITCH_CHANCE = 0.05
PROCESS_STEP = 1_000  # a client's process id in the history is its number plus a multiple of this
TIMED_OUT = "timed out"  # the error of an attempt without a response
ATTEMPTS_MAX = 4  # per operation, for a client that retries
RETRYING_CLIENTS_SHARE = 0.5
_NETWORK_LATENCY_US: Micros = 150
# Each client picks one of these as its percentage of reads. Clients that mostly read are needed to observe stale reads
# from a deposed leader, because a write to that leader would block the client.
_READ_PERCENTAGES = (40, 40, 95)
# A *lease read* is a read that a leader serves without contacting a quorum. If the run allows lease reads, one client
# in three sends only lease reads. For the other clients, half of the reads are lease reads.
_LEASE_READ_SHARE = 0.5
_LEASE_READS_ONLY_CHOICES = (False, False, True)
# Of all writes, these percentages are puts and compare-and-swaps on hot keys. The remaining writes go to slots.
_PUT_PERCENT = 42
_CAS_PERCENT = 25


_HISTORY_FUNCTIONS: dict[type, str] = {Get: "read", Put: "write", Cas: "cas"}


# The attempt's token (a unique request ID), its reply or connection error, and the node that it was sent to.
_AttemptResult = tuple[int, Reply, NodeId]


def find_client_number(process: int) -> int:
    """Return the number of the client that owns a process of the history."""
    return process % PROCESS_STEP


class Client:
    """A workload client. Call `start_next_operation` once; each finished operation then schedules the next.

    `think_us` is its *think time*: the typical pause between two operations.
    """

    def __init__(self, world: World, number: int, think_us: Micros, *, lease_reads: bool = False) -> None:
        self._world = world
        self._log = None if world.turn_recorder is None else world.turn_recorder.client_log
        self.number = number
        self._think_us = think_us
        self._rng = SeededRng(world.setup.seed, "client", number)
        self._random = self._rng.random
        self.process = number
        self._voters = world.setup.voters
        self.zone = world.zones.zone_of_client(number)  # "" without zones
        self.target: NodeId = self._rng.choice(self._voters)
        self._prefer_own_zone()
        self._timeout_us = self._rng.choice(TIMEOUTS_US)
        self._read_percent = self._rng.choice(_READ_PERCENTAGES)
        self._sends_lease_reads = lease_reads
        self._sends_only_lease_reads = lease_reads and self._sample_lease_reads_only()
        # A client that never switches stays with a leader for as long as it responds, even after it has been deposed.
        self._switches_nodes = not self._sends_only_lease_reads
        self.acked_slots: dict[str, int] = {}  # slot -> last acknowledged number
        self._values_written = 0
        # The last value read from each hot key, which a compare-and-swap uses as its expected value.
        self._last_read_values: dict[str, str | None] = {}
        self._operation: Operation | None = None
        self._token = 0  # identifies the request of the current attempt; 0 between operations
        self._invoked_us: Micros = 0
        self._invoked_in = ""  # the zone, which `clients in` can change during an operation
        self._attempts = 0
        self._retries = RetrySession(self._retry_policy())
        self._session_request: NumberedWrite | None = None  # the current operation, if it is sent in a session
        self._may_have_taken_effect = False  # an earlier attempt may have taken effect
        self._timeout_at_us: Micros = 0
        # One scheduled check is enough: the timeout is constant, so the deadline never moves earlier.
        self._is_timeout_armed = False
        self.stopped = False
        # Set by `set_workload`. The interval is between the starts of two operations.
        self._is_workload_on = True
        self._interval_us: Micros = 0
        self._operation_began_us: Micros = 0
        self._workload_version: int | None = None  # increases with every `set_workload`

    def _prefer_own_zone(self) -> None:
        """Start with a voter nearby, if there is one, so that the first redirect costs no round trip."""
        nearby = [voter for voter in self._voters if self._world.zones.zone_of(voter) == self.zone]
        if self.zone and nearby:
            self.target = nearby[self.number % len(nearby)]

    def reseed(self, seed: int) -> None:
        self._rng.reseed(seed)

    def _sample_lease_reads_only(self) -> bool:
        """Decide whether to send nothing but lease reads. The first client never does, so that some client writes."""
        rng = SeededRng(self._world.setup.seed, "lease reads", self.number)
        return self.number > 1 and rng.choice(_LEASE_READS_ONLY_CHOICES)

    def _retry_policy(self) -> ClientPolicy:
        """Choose this client's retry policy. It is decided at random whether the client retries within a session."""
        policy = self._world.policy.client
        # With this injected bug, every client retries, and none uses a session.
        if policy.retry_without_session:
            return policy
        uses_session = SeededRng(self._world.setup.seed, "sessions", self.number).chance(RETRYING_CLIENTS_SHARE)
        return ClientPolicy(attempts=ATTEMPTS_MAX) if uses_session else policy

    # ---- requests -----------------------------------------------------------------------------------------------

    def set_workload(self, *, on: bool, interval_us: Micros) -> None:
        """Turn this client's workload on or off, and set the interval between operations (0: use the think time).

        An operation that is in progress finishes first.
        """
        self._is_workload_on = on
        self._interval_us = interval_us
        self._workload_version = (self._workload_version or 0) + 1
        if on and self._operation is None:
            self._world.call_later(self.number * MS, self.start_next_operation, self._workload_version)

    def _schedule_next(self, pause_us: Micros) -> None:
        if self._interval_us:
            pause_us = max(0, self._operation_began_us + self._interval_us - self._world.now)
        self._world.call_later(pause_us, self.start_next_operation, self._workload_version)

    def start_next_operation(self, workload_version: int | None = None) -> None:
        """Choose an operation and send it.

        Do nothing if `workload_version` is outdated, which means that `set_workload` ran after this call was scheduled.
        """
        if self.stopped or not self._is_workload_on or workload_version != self._workload_version:
            return
        self._operation_began_us = self._world.now
        if self._switches_nodes and self._rng.chance(NODE_SWITCH_CHANCE):
            self.target = self._rng.choice(self._voters)
        self.send_operation(
            self._retries.open_session_request() if self._retries.needs_session else self._choose_operation()
        )

    def send_operation(self, operation: Operation) -> None:
        """Send an operation to the node `self.target`. `on_finished` is called exactly once, whatever the outcome."""
        self._operation = operation
        self._attempts = 0
        self._may_have_taken_effect = False
        self._session_request = (
            self._retries.begin(operation) if self._retries.session and isinstance(operation, Put | Cas) else None
        )
        self._write_history_line("invoke", invocation_value(operation))
        if self._log is not None:
            self._log.record_start(self.number, self.zone, operation)
        self._send(operation)

    def _send(self, operation: Operation) -> None:
        """Start one attempt: schedule the arrival of its request at the node, and set its timeout."""
        world = self._world
        self._token = world.next_token()
        self._attempts += 1
        if self._log is not None:
            self._log.record_request(self.number, self._token, self.target)
        request = FromClient(
            self._token,
            operation if self._session_request is None else self._retries.build_request(self._session_request),
        )
        self._transmit(self.target, self._deliver_request, (self.target, request), is_request=True)
        timeout_us = self._timeout_us + world.request_allowance_us
        self._timeout_at_us = world.now + timeout_us
        if not self._is_timeout_armed:
            self._is_timeout_armed = True
            world.call_later(timeout_us, self._check_timeout, None)

    def _transmit(self, node: NodeId, deliver: Callable[[Any], None], message: Any, *, is_request: bool) -> None:
        """Schedule the arrival of a message to or from `node`, unless a partition between zones drops it."""
        delay_us = _NETWORK_LATENCY_US + int(self._random() * _NETWORK_LATENCY_US)
        if self.zone:
            route = self._world.find_client_route(self.zone, node)
            link = route.request if is_request else route.reply
            between_zones_us = link.sample_delay_us(self._rng)
            if between_zones_us is None:
                return
            delay_us += between_zones_us
        self._world.call_later(delay_us, deliver, message)

    def _deliver_request(self, sent: tuple[NodeId, FromClient]) -> None:
        """Pass a request to its node, or fail the attempt if the node refuses the connection."""
        target, request = sent
        if self._log is not None:
            self._log.record_arrival(request.token)
        if self._world.hosts[target].accept_request(self, request):
            self._world.message_count += 1
            self._world.client_message_count += 1
        else:
            self._fail_after_latency(request.token, Reply("fail", error="connection refused"), target)

    def _choose_operation(self) -> Operation:
        """Sample the next operation: a read, put or compare-and-swap on a hot key, or a write to a slot."""
        # `hot_keys` retires a key after about 200 operations, because the checker must keep every operation with an
        # unknown outcome for as long as its key is in use.
        if self._sends_only_lease_reads:
            return Get(self._world.hot_keys.next(self._rng), LEASE)
        if self._random() * 100 < self._read_percent:
            return Get(
                self._world.hot_keys.next(self._rng),
                LEASE if self._sends_lease_reads and self._rng.chance(_LEASE_READ_SHARE) else LINEARIZABLE,
            )
        roll = self._rng.randrange(100)
        self._values_written += 1
        if roll >= _PUT_PERCENT + _CAS_PERCENT:
            return Put(
                f"{SINGLE_WRITER_KEY_PREFIX}c{self.number}/{self._values_written % SLOTS_PER_CLIENT}",
                str(self._values_written),
            )
        key = self._world.hot_keys.next(self._rng)
        value = f"c{self.number}.{self._values_written}"
        if roll >= _PUT_PERCENT and key in self._last_read_values:
            return Cas(key, self._last_read_values[key], value)
        return Put(key, value)

    # ---- replies ------------------------------------------------------------------------------------------------

    def on_reply_sent(self, token: int, reply: Reply, node: NodeId) -> None:
        """Schedule the arrival of a node's reply to the request `token`, after the network latency."""
        self._transmit(node, self._on_reply_arrived, (token, reply, node), is_request=False)

    def on_connection_lost(self, token: int) -> None:
        """Report a lost connection: the node crashed while it held this request."""
        self._fail_after_latency(token, Reply("unknown", error="connection lost"), self.target)

    def _fail_after_latency(self, token: int, reply: Reply, node: NodeId) -> None:
        """End the attempt `token` with the connection error in `reply`, after the network latency."""
        self._transmit(node, self._end_attempt_if_current, (token, reply, node), is_request=False)

    def _check_timeout(self, _: None) -> None:
        """Time out the current attempt, or re-arm the check if a later attempt has moved the deadline."""
        self._is_timeout_armed = False
        left_us = self._timeout_at_us - self._world.now
        if left_us > 0 and self._token:
            self._is_timeout_armed = True
            self._world.call_later(left_us, self._check_timeout, None)
        elif self._token:
            self._retry_or_finish(Reply("unknown", error=TIMED_OUT), self.target)

    def _on_reply_arrived(self, result: _AttemptResult) -> None:
        """Count a node's reply as a delivered message, and end its attempt."""
        self._world.message_count += 1
        self._world.client_message_count += 1
        self._end_attempt_if_current(result)

    def _end_attempt_if_current(self, result: _AttemptResult) -> None:
        """End the current attempt with a reply or a connection error. Ignore the result of an earlier attempt."""
        token, reply, node = result
        if token == self._token:
            self._world.trace_hasher.add((self._world.now, token, reply))
            if self._log is not None:
                self._log.record_reply(token, reply)
            self._retry_or_finish(reply, node)

    def _retry_or_finish(self, reply: Reply, node: NodeId) -> None:
        """Retry the current operation if allowed. Otherwise record its outcome and call `on_finished`."""
        operation = self._operation
        assert operation is not None
        # A failed retry does not prove that an earlier attempt had no effect.
        if self._may_have_taken_effect and reply.outcome == "fail":
            reply = Reply("unknown", error=reply.error, leader=reply.leader)
        # A read without a reply counts as failed, since reads have no effect. "info" is an unknown outcome.
        kind, value, error = completion_fields(operation, reply)
        if kind == "info" and self._should_retry(reply):
            self._choose_next_node(reply)
            self._send(operation)
            return
        self._token = 0
        self._operation = None
        self._write_history_line(kind, value, node, error, operation)
        if kind == "info":
            # After an unknown outcome, the client continues under a new process id in the history.
            self.process += PROCESS_STEP
        if self._session_request is not None:
            self._retries.finish(self._session_request)
        if reply.outcome == "ok":
            self._remember_reply(operation, reply)
        else:
            self._choose_next_node(reply)
        self.on_finished(operation, reply)

    def _should_retry(self, reply: Reply) -> bool:
        """Decide whether to retry a write whose outcome is unknown."""
        retries = self._retries
        request = self._session_request
        if request is not None and reply.error == NO_SESSION:
            retries.mark_expired(request)
            return False
        if self._attempts >= retries.attempts or (request is None and not retries.without_session):
            return False
        # Only the injected bug `retry_without_session` retries without a session, which can apply a write twice.
        if request is None:
            return True
        self._may_have_taken_effect = True
        self._world.checker.counters.retried += 1
        return True

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        """Schedule the next operation: after the think time, or almost at once if the node was not the leader."""
        pause_us = 2 * MS if reply.error == NOT_LEADER else self._rng.long_tailed_us(self._think_us)
        self._schedule_next(pause_us)

    def _remember_reply(self, operation: Operation, reply: Reply) -> None:
        """Keep what a successful reply provides: a hot key's value, a new session, or a slot's acknowledged value."""
        if isinstance(operation, Get):
            if len(self._last_read_values) >= 4 * HOT_KEY_COUNT:
                del self._last_read_values[next(iter(self._last_read_values))]
            self._last_read_values[operation.key] = reply.value
        elif isinstance(operation, OpenSession):
            self._retries.handle_open_reply(reply)
        elif isinstance(operation, Put) and operation.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            self.acked_slots[operation.key] = int(operation.value)

    def _choose_next_node(self, reply: Reply) -> None:
        self.target = reply.leader if reply.leader is not None else self._rng.choice(self._voters)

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
            return  # the history contains only register operations
        assert isinstance(operation, (Get, Put, Cas))
        line = HistoryLine(self.process, kind, f, operation.key, value, self._world.now, node or self.target, error)
        if kind == "invoke":
            self._invoked_us = line.at_us
            self._invoked_in = self.zone
        elif self._invoked_in:
            self._world.checker.latencies.add(self._invoked_in, line, self._invoked_us)
        self._world.checker.check_history_line(line)
