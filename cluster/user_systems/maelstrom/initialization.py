"""Initializes each new process of a user's Maelstrom-protocol node, and reports when the node is ready.

In the *handshake*, the process receives `init`, which holds its node ID, and then the workload's *setup request*, if
there is one, such as the broadcast topology. It must respond to both. The requests come from a reserved client, the
*setup client*.

Many nodes handle each message in its own thread, and would handle a peer's message before they know their ID if it came
right behind `init`. The network therefore defers such messages until the node's first output.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.events import NodeReady
from cluster.user_systems.clients.requests import (
    SETUP_CLIENT,
    decode_response,
    describe_extra_field,
    describe_unsupported,
)
from cluster.user_systems.maelstrom.network import Network
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.errors import ErrorCode, describe_code
from cluster.user_systems.protocol.message import (
    Body,
    InvalidMessage,
    Message,
    build_line,
    parse_line,
    quote,
    quote_value,
)
from cluster.user_systems.protocol.outbox import Clock, Outbox

_STDERR_CHARS_MAX = 200
_DEFERRAL_US: Micros = SECOND  # a node that has read `init` and stays silent for longer may be waiting for a peer


@dataclass(slots=True)
class _Handshake:
    """The pending `init` or setup request of one node process."""

    epoch: int  # increases with each process that is started for the node
    pid: int
    request_type: str = ""  # empty until `init` is sent
    msg_id: int = 0
    sent_us: Micros = 0
    has_acknowledged_init: bool = False
    last_output: bytes = b""
    first_error: str = ""  # the error for the first malformed line, which is often a faulty response to this request

    @property
    def is_waiting_for_peers(self) -> bool:
        return self.has_acknowledged_init and self.request_type == "init"


@dataclass(frozen=True, slots=True)
class PipeState:
    """The state of a node's stdin and stdout, which helps to explain why the node has not responded.

    Attributes:
        unread_lines: The number of input lines that the node has not read.
        partial_output: Output that the node has not ended with a newline.
        is_closed: Whether the node has closed its stdout.
        last_stderr: The last line on stderr that is not blank.
    """

    unread_lines: int = 0
    unread_age_us: Micros = 0
    partial_output: bytes = b""
    is_closed: bool = False
    last_stderr: str = ""


class Initializer:
    """Tracks the handshakes, and adds each node that completes one to `ready_nodes`.

    `init` is the first line that every process reads. A failed handshake aborts a run that is still starting. If a
    restarted node fails its handshake later, the run continues, and the failure is reported as a protocol violation.
    """

    def __init__(
        self,
        nodes: Sequence[NodeId],
        setup_request: Body | None,
        timeout_us: Micros,
        network: Network,
        clock: Clock,
        outbox: Outbox,
        ready_nodes: set[NodeId],
    ) -> None:
        self._nodes = nodes
        self._setup_request = setup_request
        self._timeout_us = timeout_us
        self._network = network
        self._clock = clock
        self._outbox = outbox
        self._ready = ready_nodes
        self.has_sent_init = False
        self._has_started = False
        self.handshakes: dict[NodeId, _Handshake] = {}

    def begin_handshake(self, node: NodeId, epoch: int, pid: int) -> None:
        """Start the handshake with a new process.

        At the start of a run, `init` is sent only when all nodes have started, so that no node receives a peer's
        message before its own `init`.
        """
        self.handshakes[node] = _Handshake(epoch, pid)
        if self.has_sent_init or len(self.handshakes) == len(self._nodes):
            self.has_sent_init = True
            for name in [name for name, handshake in self.handshakes.items() if not handshake.request_type]:
                self._send(name, {"type": "init", "node_id": name, "node_ids": list(self._nodes)})

    def cancel_handshake(self, node: NodeId) -> None:
        """Cancel the handshake of a process that has exited."""
        self.handshakes.pop(node, None)

    def _send(self, node: NodeId, request: Body) -> None:
        handshake = self.handshakes[node]
        handshake.request_type = request["type"]
        handshake.msg_id += 1  # `init` is request 1 on every node, as in Maelstrom
        handshake.sent_us = self._clock.lab_us
        handshake.last_output = b""
        handshake.first_error = ""
        line = build_line(SETUP_CLIENT, node, {**request, "msg_id": handshake.msg_id})
        self._network.send_immediately(parse_line(self._network.next_id(), SETUP_CLIENT, line))

    def receive(self, message: Message) -> None:
        """Handle a message for the setup client. Raise `InvalidMessage` if it responds to no pending request."""
        node = message.sender
        handshake = self.handshakes.get(node)
        number = message.header.in_reply_to
        is_old_response = type(number) is int and (handshake is None or number != handshake.msg_id)
        if is_old_response and self._network.has_duplicated:
            return  # the network may have repeated the request
        if handshake is None:
            raise InvalidMessage(
                f"ignored {message.type or 'a message'} for {SETUP_CLIENT}, which has no request pending"
            )
        request_type = handshake.request_type
        if type(number) is not int or number != handshake.msg_id:
            expected = f'"in_reply_to": {handshake.msg_id}'
            text = f"the response to {request_type} must contain {expected}, got {quote_value(number)}"
            handshake.first_error = handshake.first_error or text
            raise InvalidMessage(f"ignored {message.type or 'a message'}: {text}")
        try:
            body = decode_response(message, request_type)
        except InvalidMessage as error:
            self._fail(node, f"{node}: {error}")
            return
        if body["type"] == "error":
            code = body["code"] if type(body.get("code")) is int else ErrorCode.TIMEOUT.value
            if request_type == "init" or code != ErrorCode.NOT_SUPPORTED:
                detail = f": {quote_value(body['text'])}" if "text" in body else ""
                self._fail(node, f"{node} rejected {request_type} with {describe_code(code)}{detail}")
                return
            self._report_incompatible(node, describe_unsupported(request_type))
        elif request_type != "init" and (flaw := describe_extra_field(body)):  # Maelstrom accepts any `init_ok`
            self._report_incompatible(node, flaw)
        if request_type == "init" and self._setup_request is not None:
            handshake.has_acknowledged_init = True
            self._send_setup_requests(self._setup_request)
            return
        del self.handshakes[node]
        self._ready.add(node)
        self._has_started |= len(self._ready) == len(self._nodes)
        self._outbox.emit(NodeReady(node, self._clock.machine_us, handshake.epoch, handshake.pid, 0, 0))

    def _send_setup_requests(self, request: Body) -> None:
        """Send the setup request. At the start of a run, wait for every `init_ok`, because nodes may then gossip."""
        waiting = [node for node, handshake in self.handshakes.items() if handshake.is_waiting_for_peers]
        if self._has_started or len(waiting) == len(self._nodes):
            for node in waiting:
                self._send(node, request)

    def _report_incompatible(self, node: NodeId, text: str) -> None:
        self._outbox.report_problem(node, "setup", f"{node}: {text}", ProblemKind.UNSUPPORTED)

    def time_out_overdue(self, paused: set[NodeId], inspect_pipes: Callable[[NodeId], PipeState]) -> None:
        """Fail the handshakes that have timed out. For the nodes in `paused`, restart the timeout instead."""
        for node, handshake in list(self.handshakes.items()):
            is_slow = self.has_sent_init and self._clock.lab_us - handshake.sent_us >= _DEFERRAL_US
            if is_slow and not inspect_pipes(node).unread_lines:
                self._network.end_deferral(node)
            if node in paused or handshake.is_waiting_for_peers:
                handshake.sent_us = self._clock.lab_us
            elif handshake.request_type and self._clock.lab_us - handshake.sent_us >= self._timeout_us:
                self._fail(node, self._explain_timeout(node, handshake, inspect_pipes(node)))

    def _explain_timeout(self, node: NodeId, handshake: _Handshake, pipes: PipeState) -> str:
        request = handshake.request_type
        duration = f"{self._timeout_us / SECOND:g} s"
        if handshake.first_error:
            return f"{node} sent no {request}_ok within {duration}: {handshake.first_error}"
        if pipes.is_closed:
            return f"{node} closed its stdout without responding to {request}"
        if pipes.partial_output:
            return f"{node} wrote {quote(pipes.partial_output)} without a newline; end every message with a newline"
        if pipes.unread_lines and not handshake.last_output:
            advice = "check that it reads from stdin, or increase --init-timeout (Python: ready_timeout) if it is slow"
            return f"{node} did not read {request} within {duration}; {advice}"
        if handshake.last_output:
            return f"{node} sent no {request}_ok within {duration}; its last output was {quote(handshake.last_output)}"
        advice = "flush stdout" if request == "init" else "check --workload"
        if pipes.last_stderr:
            advice = f'its stderr ends with "{pipes.last_stderr[:_STDERR_CHARS_MAX]}"; if that is unrelated, {advice}'
        return f"{node} read {request} but sent nothing for {duration}; {advice}"

    def _fail(self, node: NodeId, text: str) -> None:
        del self.handshakes[node]
        self._outbox.report_problem(
            node, "init", text, ProblemKind.VIOLATION if self._has_started else ProblemKind.FATAL
        )
