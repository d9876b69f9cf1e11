"""The events of a lab of user-supplied nodes, such as "a partition dropped n1's message to n2".

The events come from the router. `reported_state` has those about the state that a node reports itself.

Text from a node is untrusted, and must be escaped for display. Recordings decode these events by position, so append
new fields and give them defaults.
"""

from typing import Final, Literal

import msgspec

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.applications.work import Work
from cluster.telemetry.event_types.reported_state import StateReported, StateViolated

# The values of `LabOpened.kind`.
KIND_BUILT_IN: Final = "built-in"
KIND_USER_NODES: Final = "own"

ALL_CLIENTS: Final = "clients"  # all clients together, as one end of a link

# The phases of a run, in order. A run that cannot start or continue is `PHASE_FAILED`.
PHASE_STARTING: Final = "starting"  # waiting for every node to initialize
PHASE_RUNNING: Final = "running"
PHASE_FINISHING: Final = "finishing"  # faults are healed; final reads and checks are in progress
PHASE_FINISHED: Final = "finished"
PHASE_FAILED: Final = "failed"

# The states of a message.
MESSAGE_IN_FLIGHT: Final = "in-flight"
MESSAGE_HELD: Final = "held"  # withheld by a `hold` command until an operator releases it
MESSAGE_DELIVERED: Final = "delivered"
MESSAGE_DROPPED: Final = "dropped"

# Starts the lines that the simulator adds to a node's stderr for its file operations.
DISK_TAG: Final = "[disk]"

# Limits on the size of an event, and on the number of items that are kept for display.
BODY_CHARS_MAX: Final = 512
SIMULATED_BODY_CHARS_MAX: Final = 64 * 1024
ALTERATION_CHARS_MAX: Final = 64
MESSAGES_MAX: Final = 2_000
HELD_MAX: Final = 500
STDERR_LINES_MAX: Final = 1_000  # per node
STDERR_CHARS_MAX: Final = 400
LINKS_MAX: Final = 2_500
TYPES_MAX: Final = 64
INTERVENTIONS_MAX: Final = 200
LOST_CHANGES_MAX: Final = 64
REQUESTS_PER_EVENT_MAX: Final = 500


class Alteration(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A change to one value of a message's body, after the node sent it.

    `path` locates the value, as in `entries[0].term`. `before` and `after` are JSON text, and `before` is "" if the
    field was added. Each is truncated to `ALTERATION_CHARS_MAX` characters.
    """

    path: str
    before: str
    after: str


class MessageRecord(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A message and its latest state. A later record with the same `id` replaces it.

    Attributes:
        id: The message's number, which commands write as `m1207`.
        sender: The node, client or Maelstrom service (such as lin-kv) that sent the message.
        src, dest: The addresses in the message. When a node forwards a request, `src` differs from `sender`.
        body: The start of the body's JSON text.
        size_bytes: The size of the whole message, which is one line of JSON.
        changed_us: When the message entered `state`.
        reason: Why it was dropped: "partition", "loss", "throttle", "down", "overflow" or "manual".
        fault: The ID of the fault that dropped or delayed it, or 0.
        cause: The ID of the message that caused it, or 0.
        cause_kind: What prompted the message.
            - "request": The request `cause`, to which this message responds.
            - "input": Presumably `cause`, the last message that the sender received.
            - "timer": Presumably a timer, because the sender had received no message recently.
            - "client": A client started an operation.
            - "duplicate": A fault copied `cause`.
            - "manual": An operator created it.
        is_manual: Whether an operator held, released, dropped, edited, duplicated or sent it.
        alteration: The latest change that is included in `body`, if any.
    """

    id: int
    sent_us: Micros
    sender: str
    src: str
    dest: str
    type: str
    body: str
    size_bytes: int
    state: str
    changed_us: Micros
    reason: str = ""
    fault: int = 0
    cause: int = 0
    cause_kind: str = ""
    is_manual: bool = False
    alteration: Alteration | None = None


class StderrLine(msgspec.Struct, frozen=True, array_like=True, gc=False):
    at_us: Micros
    node: NodeId
    text: str


class NodeTraffic(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One node's resource usage and message counters. CPU and memory include its child processes.

    Attributes:
        unread: The number of messages that were delivered to the node, but that it has not read from stdin yet.
        pending: The number of client requests to the node that have no response yet.
        round_trip_us: The smoothed time from a request to this node until its response, or 0 if not measured.
        unsolicited: The number of the node's responses to clients that matched no request.
        is_throttled: Whether the router has stopped reading the node's stdout because a receiver's queue is full.
        role: The role that a server reported when it was last polled. Several servers can claim to be the leader.
        term: The term that the server reported with its role, or 0.
        shard: The shard that the server reported when it was last a leader, or "".
        written_us: When the workload sent the write that the server acknowledged last, or 0.
        unwritten_since_us: When it sent the first write after that, or the first request that timed out, or 0.
    """

    node: NodeId
    sent: int = 0
    received: int = 0
    unread: int = 0
    unread_age_us: Micros = 0
    pending: int = 0
    round_trip_us: Micros = 0
    unsolicited: int = 0
    cpu_percent: float = 0.0
    memory_bytes: int = 0
    is_throttled: bool = False
    role: str = ""
    term: int = 0
    shard: str = ""
    written_us: Micros = 0
    unwritten_since_us: Micros = 0


class LinkTraffic(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The totals and current rates of the traffic in one direction between two nodes, services or `ALL_CLIENTS`.

    Attributes:
        sent: The number of messages, including dropped ones. For servers, each TCP read counts as one message.
        dropped: The number of dropped messages. For servers, each blocked byte or connection counts as one.
        fault: The ID of the last fault that dropped traffic, or 0.
        bytes_per_s: Measured only for servers.
        effects: The number of messages that faults with a probability have affected, by verb, such as "dup".
    """

    source: str
    target: str
    sent: int
    sent_bytes: int
    dropped: int
    in_flight: int
    held: int
    sent_per_s: float
    dropped_per_s: float
    fault: int
    bytes_per_s: float = 0.0
    effects: dict[str, int] = {}


class TypeTraffic(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The totals and current rate of one message type."""

    type: str
    sent: int
    sent_bytes: int
    dropped: int
    sent_per_s: float


class TrafficCounted(msgspec.Struct, frozen=True, array_like=True, tag="traffic"):
    """The router's counters, twice per second.

    Attributes:
        links: The links that have carried a message, or the busiest `LINKS_MAX` of them.
        non_client_messages: The number of messages that are neither from nor to a client.
        node_messages: The number of messages between two different nodes.
        late: The number of responses that arrived after the client's timeout.
        stale_leaders: The nodes that still act as leader although another has succeeded them, with their terms.
        drops_by_fault: The number of messages that each fault has dropped, by fault ID.
        cpu_us: The router's own CPU time.
        effective_faults: For servers, the faults other than partitions that affected data since the previous event.
        state_checks: How many cases each check of the nodes' reported state has examined.
        state_notes: Advice on how the state is reported.
        state_gaps: What each of the other checks of that state has lacked so far, and the unsupported operations.
        answered: How many requests of an application's drivers have succeeded.
    """

    at_us: Micros
    nodes: tuple[NodeTraffic, ...] = ()
    links: tuple[LinkTraffic, ...] = ()
    types: tuple[TypeTraffic, ...] = ()
    messages: int = 0
    non_client_messages: int = msgspec.field(default=0, name="server_messages")
    node_messages: int = 0
    dropped: int = 0
    late: int = 0
    timeouts: int = 0
    stale_leaders: dict[NodeId, int] = {}
    drops_by_fault: dict[int, int] = {}
    cpu_us: Micros = 0
    memory_bytes: int = 0
    effective_faults: tuple[int, ...] = ()
    state_checks: dict[str, int] = {}
    state_notes: tuple[str, ...] = ()
    state_gaps: dict[str, str] = {}
    answered: int = 0

    def count_effects(self, verb: str) -> int:
        """Return the number of messages that faults with this verb have affected (see `LinkTraffic.effects`)."""
        return sum(link.effects.get(verb, 0) for link in self.links)


class MessagesLogged(msgspec.Struct, frozen=True, array_like=True, tag="messages"):
    """New messages and state changes. `skipped` counts the messages above the rate limit, which have no record."""

    at_us: Micros
    records: tuple[MessageRecord, ...]
    skipped: int = 0


# Why a caller got no response: a fault discarded the request or the response, or the connection ended first.
RequestLoss = Literal["", "request", "response", "connection"]


# What a request does to the server's data. Records before 0.10.0 have "".
#     read, write  It only reads, or it changes data if it succeeds.
#     call         It runs code that may write, such as a Lua script or `SELECT fetch_job()`.
#     control      It only begins, marks or ends a transaction, as `BEGIN`, `SAVEPOINT`, `WATCH` and `EXEC` do.
RequestAccess = Literal["", "read", "write", "call", "control"]
# What became of a write or call to a database. Other requests, and records before 0.10.0, have "".
#     open         It has not been answered, or its transaction has not ended.
#     committed    The server has applied it for good.
#     rolled-back  It has failed, or the server has undone or discarded it.
#     abandoned    Its connection ended before the caller had sent a commit.
#     partial      Some of its statements were committed, and others were not.
#     unknown      The server may have committed it, but no response shows that.
RequestFate = Literal["", "open", "committed", "rolled-back", "abandoned", "partial", "unknown"]


class RequestRecord(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A decoded request of an application. A later record with the same `id` replaces it.

    Attributes:
        connection: The same for the requests of one connection, such as those of a transaction.
        source, target: Nodes, or `ALL_CLIENTS`.
        text, shape, result: See `cluster.user_systems.decoding`. A lost response can have a result too.
        ended_us: When the response reached the caller's machine or was lost, or 0.
        subject: Its table, or else its first key or its path without IDs: `account`, `lock:?`. It can be "".
        item: Which one of the subject, if the request says so: `id = 7`, `lock:7`.
        transaction: The `id` of the first request of its transaction, or 0 if it commits by itself. In a
            pipeline, only the response shows it.
        settled_by, settled_us: The `id` of the request that decided its `fate`, such as a `COMMIT`, and when; or 0.
        is_text_whole, is_result_whole: Whether no value in it was cut, masked, binary or left out.
        is_empty: Whether it has found or changed nothing, as with `nil` or `UPDATE 0`.
        point_key, occurrence: The point of its write (see `cluster.user_systems.application.points`), or "" and 0.
        coarse_shape: See `cluster.user_systems.decoding`. It is "" if it equals `shape`.
        script_hash: The start of the hash of the Lua script that it sends, as in the shape of a later `EVALSHA`.
        command: The Redis command, the HTTP method or the first keyword of SQL, in upper case.
        operation: See `cluster.user_systems.decoding`. Most requests have "".
        http_status: The status of an HTTP response, or 0.
    """

    id: int
    connection: int
    source: str
    target: str
    text: str
    shape: str
    sent_us: Micros
    ended_us: Micros = 0
    result: str = ""
    is_error: bool = False
    loss: RequestLoss = ""
    access: RequestAccess = ""
    subject: str = ""
    item: str = ""
    transaction: int = 0
    fate: RequestFate = ""
    settled_by: int = 0
    settled_us: Micros = 0
    is_text_whole: bool = False
    is_result_whole: bool = False
    is_empty: bool = False
    point_key: str = ""
    occurrence: int = 0
    coarse_shape: str = ""
    script_hash: str = ""
    command: str = ""
    operation: str = ""
    http_status: int = 0

    @property
    def may_write(self) -> bool:
        return self.access not in ("read", "control")


class RequestsLogged(msgspec.Struct, frozen=True, array_like=True, tag="requests"):
    """New requests and their outcomes.

    Attributes:
        skipped: How many records a rate or size limit has left out.
        undecoded: How many more connections have carried data that cannot be decoded, such as TLS.
        pushed: How many more connections have received data without a request, such as a published message.
        revised: The IDs of the records whose end an earlier event has reported. They add a fate or a late result.
    """

    at_us: Micros
    records: tuple[RequestRecord, ...]
    skipped: int = 0
    undecoded: int = 0
    pushed: int = 0
    revised: tuple[int, ...] = ()


class StderrLogged(msgspec.Struct, frozen=True, array_like=True, tag="stderr"):
    """New stderr lines. `skipped` counts the lines above the rate limit, which are only in the log files."""

    at_us: Micros
    lines: tuple[StderrLine, ...]
    skipped: int = 0


class StdinWritten(msgspec.Struct, frozen=True, array_like=True, tag="stdin"):
    """Bytes written to a node's stdin. Only recordings contain this event.

    `epoch` is incremented for each process started for this node.
    """

    at_us: Micros
    node: NodeId
    epoch: int
    data: bytes


# With its default options, ext4 saves a file's data before a rename that replaces another file (auto_da_alloc). Its
# journal also saves a directory change before any later change of a file's size. POSIX promises neither.
Ext4Rule = Literal["", "replace", "journal"]


class LostChange(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A file operation, such as "write log", that a node made at `at_us` and never synced.

    Attributes:
        emptied: The path of the file, if the loss has left it empty.
        ext4_rule: What would have prevented the loss on ext4, if anything.
    """

    at_us: Micros
    text: str
    emptied: str = ""
    ext4_rule: Ext4Rule = ""


class CrashObserved(msgspec.Struct, frozen=True, array_like=True, tag="own-crash"):
    """Where a crash, power loss, pause or lost response strikes `node`. `at_us` is that of its `FaultBegan`.

    One fault can have two events.

    Attributes:
        point: Where the process stopped, such as "between writing `log` and syncing it", or "".
        lost: The newest `LOST_CHANGES_MAX` changes that were discarded, oldest first.
        request: The ID of the request at which the fault was aimed, or 0.
    """

    at_us: Micros
    node: NodeId
    point: str = ""
    lost: tuple[LostChange, ...] = ()
    lost_count: int = 0
    request: int = 0


class DriverStopped(msgspec.Struct, frozen=True, array_like=True, tag="driver-stop"):
    """The work has ended, so a driver that was still running was sent `signal`, such as "SIGTERM"."""

    at_us: Micros
    node: NodeId
    signal: str


class MilestoneReached(msgspec.Struct, frozen=True, array_like=True, tag="milestone"):
    """In an explored run, `node` has logged a line that matches the server file's milestone `name`.

    If that triggers a fault, the event is repeated after the `FaultBegan`, `delay_us` later and with the fault's ID.
    """

    at_us: Micros
    node: NodeId
    name: str
    fault: int = 0
    delay_us: Micros = 0

    def describe_moment(self, targets: tuple[NodeId, ...]) -> str:
        """Return when the fault struck its `targets`."""
        delay = f"{self.delay_us // MS} ms" if self.delay_us >= MS else "right"
        return f"{delay} after '{self.name}'" + ("" if targets == (self.node,) else f" on {self.node}")


class PhaseChanged(msgspec.Struct, frozen=True, array_like=True, tag="phase"):
    """The run entered a new phase. For `PHASE_FAILED`, `detail` is the error message.

    `PHASE_FINISHING` is repeated when an unusual wait begins, with its reason as `detail`, and when that wait ends.

    `is_usage_error` is set if the cause of a failure is the user's configuration rather than the environment.
    """

    at_us: Micros
    phase: str
    detail: str = ""
    is_usage_error: bool = False


class MessagesManipulated(msgspec.Struct, frozen=True, array_like=True, tag="manual"):
    """An operator or script manipulated messages with the command `text`."""

    at_us: Micros
    text: str
    by: str


class InterceptionChanged(msgspec.Struct, frozen=True, array_like=True, tag="intercept"):
    """The rules that intercept messages have changed, or the lab has stopped at a message.

    Attributes:
        rules: The text of each active `hold` (withhold messages) and `break` (stop at a message) command. In an
            application, the text of each aimed fault that is waiting for its request.
        stopped_at: The ID of the message at which the lab is stopped, or 0.
        stopped_by: The change of state at which the lab is stopped, such as "n1 reported term = 4", or "".
    """

    at_us: Micros
    rules: tuple[str, ...] = ()
    stopped_at: int = 0
    stopped_by: str = ""


class CitedOperation(msgspec.Struct, frozen=True, array_like=True):
    """The client operation that one row of a witness describes.

    Attributes:
        row: The index of that row in `RunChecked.witness`.
        node: The node to which the client sent the operation.
        request_id, response_id: The IDs of the operation's messages, or 0 if there was no such message.
        invoked_us: In lab time since the lab opened.
        is_culprit: For lin-kv, whether no order of the other operations allows this one.
        description: For other workloads, the relevant part of the operation, such as "T1: append 3 to key 0".
        reason: In a cycle of transactions, why this one precedes the next.
    """

    row: int
    client: str
    node: NodeId
    request_id: int = msgspec.field(name="request")
    response_id: int = msgspec.field(name="response")
    invoked_us: Micros = 0
    is_culprit: bool = False
    description: str = ""
    reason: str = ""


class WarningGroup(msgspec.Struct, frozen=True, array_like=True):
    """The first of `count` similar warnings about a node, or about the lab if `node` is empty."""

    at_us: Micros
    node: NodeId
    text: str
    count: int = 1
    code: str = ""  # for the JSON report; most warnings have none


class ClientOutage(msgspec.Struct, frozen=True):
    """A period, in lab time since the lab opened, in which no "read", "write" or "operation" succeeded."""

    operation: str
    began_us: Micros
    ended_us: Micros
    faults: tuple[str, ...]  # that were active during any part of it

    def describe(self) -> str:
        period = f"from {self.began_us / 1e6:.1f} to {self.ended_us / 1e6:.1f} s"
        return f"no {self.operation} succeeded {period}; active faults: {'; '.join(self.faults) or 'none'}"


class RunChecked(msgspec.Struct, frozen=True, array_like=True, tag="checked"):
    """Additional results of the final checks. The status of each check is in `ClusterView.checks`.

    Attributes:
        vacuous_reason: Why the run proves nothing even if all checks pass, or "".
        witness: If the workload's checker found a violation, the operations that prove it.
        notes: Advice and remarks for the report.
        metrics: Measurements by name, such as "latency_p99_ms". A name ends with its unit if it has one.
        cited: The operations in `witness`, as data.
        warnings: The warnings of the whole run, which the event log may no longer have.
        work: The results of an application's requests.
        hint: The next step for an application whose run is vacuous.
        misses: Why each aimed fault never struck, by its command in canonical form.
    """

    at_us: Micros
    vacuous_reason: str = msgspec.field(default="", name="vacuous")
    witness: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    metrics: dict[str, float] = {}
    cited: tuple[CitedOperation, ...] = ()
    warnings: tuple[WarningGroup, ...] = ()
    outages: tuple[ClientOutage, ...] = ()
    work: Work | None = None
    hint: str = ""
    misses: dict[str, str] = {}


TrafficEvent = (
    TrafficCounted
    | MessagesLogged
    | RequestsLogged
    | StderrLogged
    | StdinWritten
    | CrashObserved
    | MilestoneReached
    | DriverStopped
    | PhaseChanged
    | MessagesManipulated
    | InterceptionChanged
    | RunChecked
    | StateReported
    | StateViolated
)
