"""Sends the clients' requests to the nodes, validates the responses, and records both for the checker.

A read has no effect, so an unsuccessful one is recorded as `fail` instead of `info`.

The history identifies a client by a *process number*, which is unrelated to operating system processes. Each number has
at most one unfinished operation, so a client takes a new number after a timeout or an `info` outcome.

As in Maelstrom, the first response to a request counts, and no response is a violation by itself: a later or unmatched
one is ignored, and a malformed one leaves the outcome unknown. Each causes a warning.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, Protocol

import msgspec

from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.history.history_line import INVALID_RESPONSE, NOT_SUPPORTED, NOT_SWAPPED, HistoryLine, Revisions
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.errors import ErrorCode, describe_code, is_definite
from cluster.user_systems.protocol.message import (
    Body,
    InvalidMessage,
    Message,
    build_line,
    canonical_json,
    decode_body,
    parse_line,
    quote_value,
)
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.workloads.base import Client, Operation, Workload

# How long a timed-out write keeps waiting for a late response before it is recorded as `info`. Without this wait, most
# writes to slow nodes would have an unknown outcome. An unlimited wait would stall the checker, which reads the history
# during the run.
LATE_RESPONSE_WINDOW_US: Final[Micros] = 5 * SECOND
SETUP_CLIENT: Final = "c0"

_CLIENT_NAME = re.compile(r"c(0|[1-9][0-9]{0,8})\Z")
# History lines are saved in the run's recording file, whose format limits the size of a record.
_VALUE_BYTES_MAX = 3 * 1024 * 1024

# Receives the outcome ("ok", "fail" or "info"), and the value or the error.
OnDone = Callable[[str, Any], None]


class Transport(Protocol):
    """Carries requests to the nodes. `has_duplicated` is true once it has delivered any message twice."""

    has_duplicated: bool

    def next_id(self) -> int: ...

    def send(self, message: Message) -> None: ...


@dataclass(slots=True)
class _Request:
    """An operation that a client has sent to `node`, and whose response is outstanding."""

    client: Client
    node: NodeId
    process: int
    operation: Operation
    is_final: bool  # whether it is one of the reads that check the nodes' state at the end of a run
    is_recorded: bool  # whether it appears in the history
    sent_us: Micros
    on_done: OnDone | None  # None after the timeout
    sent_machine_us: Micros = 0
    request_id: int = 0  # the message IDs; 0 until there is such a message
    response_id: int = 0
    revisions: Revisions | None = None


class Clients:
    """All clients of a run. The name `c0` is reserved for the requests that initialize a node.

    Set `allows_extra_fields` if the responses need not be valid in Maelstrom, which rejects any undefined field.

    Attributes:
        ready: The nodes that accept requests. A request to any other node fails without being sent.
        route: Maps a client's assigned node to the node that gets its next request. If it returns None, the request
            fails with "no leader".
        describe_error: Returns the history's text for an error response, given its `code` and `text` fields.
        unsolicited: For each node, the number of its responses that matched no request.
        silent_since_us: For each node that has produced no output since a request, when the earliest such request
            was sent. The caller removes the entry when the node produces output.
        last_reads: The last successful read of each operation type, with its client.
        written_us, unwritten_since_us: The fields of `NodeTraffic` with these names, for each node.
    """

    def __init__(
        self, workload: Workload, network: Transport, clock: Clock, outbox: Outbox, *, allows_extra_fields: bool = False
    ) -> None:
        self._allows_extra_fields = allows_extra_fields
        self._workload = workload
        self._network = network
        self._clock = clock
        self._outbox = outbox
        self._last_msg_ids = [0]  # by process
        self._pending: dict[str, _Request] = {}  # by client name
        self._unanswered: set[str] = set()  # the clients whose last request got no response
        self._ignored: set[str] = set()
        self._recorded_us: Micros = 0
        self.ready: set[NodeId] = set()
        self.route: Callable[[NodeId], NodeId | None] = lambda node: node
        self.describe_error: Callable[[int, object], str] = lambda code, _text: describe_code(code)
        self.unsolicited: dict[str, int] = {}
        self.silent_since_us: dict[NodeId, Micros] = {}
        self.written_us: dict[NodeId, Micros] = {}
        self.unwritten_since_us: dict[NodeId, Micros] = {}
        self.last_reads: dict[str, tuple[Client, Operation]] = {}
        self.late = 0
        self.timeouts = 0

    def create(self, node: NodeId) -> Client:
        return Client(node, self._next_process_number())

    def create_manual_client(self) -> str:
        """Create a client for an operator's `send` command, and return its name. Its responses are not checked."""
        name = f"c{self._next_process_number()}"
        self._ignored.add(name)
        return name

    def _next_process_number(self) -> int:
        self._last_msg_ids.append(0)
        return len(self._last_msg_ids) - 1

    def exists(self, client_name: str) -> bool:
        if client_name in self._pending:
            return True
        return _CLIENT_NAME.match(client_name) is not None and int(client_name[1:]) < len(self._last_msg_ids)

    def count_pending(self, node: NodeId) -> int:
        return sum(request.node == node for request in self._pending.values())

    def is_pending(self, client_name: str) -> bool:
        """Return whether the client still waits for a response, which may be a late one."""
        return client_name in self._pending

    def is_reading(self, client_name: str) -> bool:
        return client_name in self._pending and self._pending[client_name].operation.is_read

    def redirect(self, client_name: str, node: NodeId) -> None:
        """Attribute a pending request to the node to which its transport has sent it instead."""
        if client_name in self._pending:
            self._pending[client_name].node = node

    def invoke(
        self,
        client: Client,
        operation: Operation,
        on_done: OnDone,
        *,
        is_final: bool = False,
        is_recorded: bool = True,
        node: NodeId | None = None,
    ) -> None:
        """Start an operation on `node`, or else on the node that `route` selects.

        `on_done` is called once, when the operation completes or times out. That may be before this method returns.
        """
        node = node or self.route(client.node)
        request = _Request(
            client, node or client.node, client.process, operation, is_final, is_recorded, self._clock.lab_us, on_done
        )
        if operation.request is not None and node in self.ready:
            request.request_id = self._network.next_id()
        self._record_history_line(request, "invoke", operation.value)
        if operation.request is None:
            self._complete(request, "ok", operation.value)
        elif node is None:
            self._complete(request, "fail", error="no leader")
        elif node not in self.ready:
            self._complete(request, "fail", error="node is down")
        else:
            name = f"c{client.process}"
            self._last_msg_ids[client.process] += 1
            self._pending[name] = request
            self.silent_since_us.setdefault(node, request.sent_us)
            request.sent_machine_us = self._clock.machine_us
            if not operation.is_read and operation.f != "cas":  # a working node refuses many a `cas`
                self.unwritten_since_us.setdefault(node, request.sent_machine_us)
            line = build_line(name, node, {**operation.request, "msg_id": self._last_msg_ids[client.process]})
            self._network.send(parse_line(request.request_id, name, line))

    # ---- responses --------------------------------------------------------------------------------------------------

    def receive(self, message: Message, revisions: Revisions | None = None) -> None:
        name = message.dest
        if name in self._ignored:
            return
        number = message.header.in_reply_to
        last = self._last_msg_ids[int(name[1:])]
        if type(number) is int and number == last:
            if (request := self._pending.pop(name, None)) is not None:
                # A late response affects only the history, because `on_done` was called at the timeout.
                self.late += request.on_done is None and request.is_recorded
                request.revisions = revisions
                self._handle_response(request, message)
                return
            if name in self._unanswered:
                self._unanswered.remove(name)
                self.late += 1
                return
        self.unsolicited[message.sender] = self.unsolicited.get(message.sender, 0) + 1
        if number is None:
            self._warn(message, "no request", f'ignored {message.type or "a message"} for {name}: no "in_reply_to"')
        elif type(number) is not int or not 1 <= number <= last:
            self._warn(message, "no request", f"ignored a response to unknown request {quote_value(number)} of {name}")
        elif not self._network.has_duplicated:  # otherwise the network may have repeated the request
            self._warn(message, "duplicate", f"ignored a duplicate response to {name} request {number}")

    def _warn(self, response: Message, code: str, text: str) -> None:
        """Report a warning. For a malformed response, `code` is the operation's name."""
        text = f"{response.sender}: {text}" + (f" (m{response.id})" if response.id else "")
        self._outbox.report_problem(response.sender, code, text, ProblemKind.WARNING)

    def _handle_response(self, request: _Request, message: Message) -> None:
        operation = request.operation
        assert operation.request is not None, "only sent operations are pending"
        request.response_id = message.id
        try:
            body = decode_response(message, operation.request["type"])
            if body["type"] == "error":
                self._handle_error(request, message, body.get("code"), body.get("text"))
                return
            if len(message.line) > _VALUE_BYTES_MAX:
                raise InvalidMessage(
                    f"{body['type']} has {len(message.line)} bytes, which exceeds the limit of {_VALUE_BYTES_MAX} for "
                    "a client response"
                )
            value = self._workload.complete(request.client, operation, body)
        except InvalidMessage as error:
            self._warn(message, operation.f, str(error))
            self._complete(request, "fail" if operation.is_read else "info", error=INVALID_RESPONSE)
            return
        if not operation.is_read:
            self.written_us[request.node] = request.sent_machine_us
            self.unwritten_since_us.pop(request.node, None)
        flaw = "" if self._allows_extra_fields else describe_extra_field(body)
        if flaw:
            self._warn(message, operation.f, flaw)
        self._complete(request, "ok", value, flaw or ("late response" if request.on_done is None else ""))

    def _handle_error(self, request: _Request, message: Message, code: Any, text: object) -> None:
        operation = request.operation
        if code is None:
            code = ErrorCode.TIMEOUT.value  # Maelstrom's Go library omits a code of 0
        elif type(code) is not int:
            raise InvalidMessage(f'"code" in error must be an integer, got {quote_value(code)}')
        if self._workload.excuse_error(request.client, operation, code):
            self._complete(request, "fail", error=NOT_SUPPORTED)
        elif operation.key and operation.is_read and code == ErrorCode.KEY_DOES_NOT_EXIST:
            self._complete(request, "ok", (None,))  # a result, so that a lost key is detected
        elif operation.f == "cas" and code in (ErrorCode.KEY_DOES_NOT_EXIST, ErrorCode.PRECONDITION_FAILED):
            self._complete(request, "fail", error=NOT_SWAPPED)
        else:
            if code == ErrorCode.NOT_SUPPORTED:
                self._warn(message, "unsupported", describe_unsupported(operation.f))
            outcome = "fail" if operation.is_read or is_definite(code) else "info"
            self._complete(request, outcome, error=self.describe_error(code, text))

    # ---- timeouts ---------------------------------------------------------------------------------------------------

    def time_out_overdue(self) -> None:
        """Time out the requests that have waited too long."""
        timed_out_before_us = self._clock.lab_us - self._workload.timeout_us
        for name, request in list(self._pending.items()):
            if request.on_done is not None and request.sent_us <= timed_out_before_us:
                self._time_out(name, request, request.on_done)
            elif request.sent_us <= timed_out_before_us - LATE_RESPONSE_WINDOW_US:
                self._stop_waiting(name)

    def _time_out(self, name: str, request: _Request, on_done: OnDone) -> None:
        self.timeouts += request.is_recorded
        self.unwritten_since_us.setdefault(request.node, request.sent_machine_us)
        request.on_done = None
        request.client.process = self._next_process_number()
        if request.operation.is_read:
            self._stop_waiting(name)
        on_done("fail" if request.operation.is_read else "info", "timeout")

    def _stop_waiting(self, name: str) -> None:
        request = self._pending.pop(name)
        (self._unanswered if request.is_recorded else self._ignored).add(name)
        self._complete(request, "fail" if request.operation.is_read else "info", error="timeout")

    def abandon_timed_out(self) -> None:
        """Stop waiting for late responses."""
        for name in [name for name, request in self._pending.items() if request.on_done is None]:
            self._stop_waiting(name)

    # ---- history ----------------------------------------------------------------------------------------------------

    def _complete(self, request: _Request, outcome: str, value: Any = None, error: str = "") -> None:
        self._record_history_line(request, outcome, value if outcome == "ok" else request.operation.value, error)
        if outcome == "fail":
            self._workload.handle_failure(request.operation)
        elif outcome == "ok" and request.operation.is_read:
            self.last_reads[request.operation.f] = (request.client, request.operation)
        if request.on_done is not None:
            if outcome == "info":
                request.client.process = self._next_process_number()
            request.on_done(outcome, value if outcome == "ok" else error)

    def _record_history_line(self, request: _Request, kind: str, value: Any, error: str = "") -> None:
        if not request.is_recorded:
            return
        operation = request.operation
        if operation.key:
            texts = tuple(None if part is None else canonical_json(part) for part in value)
        else:
            texts = (msgspec.json.encode(value).decode(),)
        # Readers of the history order it by time, so no two lines may have the same one.
        self._recorded_us = max(self._clock.machine_us, self._recorded_us + 1)
        line = HistoryLine(
            process=request.process,
            kind=kind,
            f=operation.f,
            key=operation.key,
            value=texts,
            at_us=self._recorded_us,
            node=request.node,
            error=error,
            is_json=not operation.key,
            is_final=request.is_final,
            message_id=request.request_id if kind == "invoke" else request.response_id,
            is_read=operation.is_read,
            revisions=request.revisions,
        )
        is_measured = kind == "ok" and operation.request is not None and not request.is_final
        self._outbox.record_history(line, self._clock.lab_us - request.sent_us if is_measured else None)


def decode_response(message: Message, request_type: str) -> Body:
    """Return the body of a success or error response. Raise `InvalidMessage` for anything else."""
    body = decode_body(message)
    if body["type"] not in ("error", f"{request_type}_ok"):
        raise InvalidMessage(f"expected {request_type}_ok or error, got {quote_value(body['type'])}")
    return body


def describe_extra_field(response: Body) -> str:
    """Describe a field that Maelstrom would reject in a response whose result has been removed, or return ""."""
    for name, value in response.items():
        if name not in ("type", "in_reply_to") and not (name == "msg_id" and type(value) is int):
            field = f"{quote_value(name)}: {quote_value(value)}"
            return f"{response['type']} has the field {field}, so Maelstrom would discard it"
    return ""


def describe_unsupported(request_type: str) -> str:
    return f"does not support {request_type} (error 10); check --workload"
