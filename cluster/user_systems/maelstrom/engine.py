"""The core of the router for message nodes.

For example, when n1 prints a JSON message for n2, `Engine` parses the line, applies the network faults, and queues the
line for n2's stdin. It also runs commands from the supervisor.

`Engine` does no I/O. Its caller repeats these steps:
1. Update the clock, and pass the nodes' output to `receive`.
2. Call `advance` for the work that is due at an exact time, and `tick` for the periodic checks.
3. Write the buffers of `network.inboxes` to the nodes, and send the reports in `outbox` to the supervisor.

The `finish` command ends a run with the final reads. When they are complete, `Engine` sets
`unconfirmed_finish_request`. The caller then sends the final traffic counters (see `count_traffic`) to the supervisor,
and calls `confirm_finish`, which responds to the command.
"""

from collections.abc import Callable, Sequence

import msgspec
from msgspec.structs import replace

from cluster.check.states.custom import CustomInvariant
from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.commands.verbs import user_nodes
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId, Rng, Role, sorted_by_number
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, TrafficCounted
from cluster.text.phrases import shorten
from cluster.text.stderr_errors import LastError
from cluster.user_systems.clients.generator import FinalReads, Generator
from cluster.user_systems.clients.operator_requests import build_operation, build_response
from cluster.user_systems.clients.requests import SETUP_CLIENT, Clients
from cluster.user_systems.maelstrom.hangs import HangDetector
from cluster.user_systems.maelstrom.initialization import Initializer, PipeState
from cluster.user_systems.maelstrom.interception import Interceptor
from cluster.user_systems.maelstrom.network import Network
from cluster.user_systems.maelstrom.ordering import check_ordered_command
from cluster.user_systems.maelstrom.services import create_services, is_rejection
from cluster.user_systems.maelstrom.statistics import TrafficSampler
from cluster.user_systems.protocol.control import ProblemKind, Response, RouterSpec, RunCommand
from cluster.user_systems.protocol.errors import ErrorCode, error_body
from cluster.user_systems.protocol.message import (
    LINE_BYTES_MAX,
    TYPE_CHARS_MAX,
    InvalidMessage,
    Message,
    PdbOpened,
    build_line,
    decode_body,
    parse_line,
    quote_value,
)
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.states.leader import LeaderTracker
from cluster.user_systems.states.node_states import NodeStates
from cluster.user_systems.workloads import WORKLOADS


class Engine:
    """Routes the messages of one lab.

    Attributes:
        paused: The nodes that a fault has paused. The caller maintains it.
        unconfirmed_finish_request: The request id of the `finish` command while it waits for `confirm_finish`, or None.
    """

    def __init__(
        self,
        spec: RouterSpec,
        clock: Clock,
        outbox: Outbox,
        create_rng: Callable[[str], Rng],
        create_generator: Callable[..., Generator] = Generator,
        invariants: Sequence[CustomInvariant] = (),
    ) -> None:
        """`create_rng` returns an independent random stream for each name.

        `create_generator` receives the arguments of `Generator`.
        """
        options = spec.options
        self._nodes = frozenset(spec.nodes)
        self._latency_us = options.latency_us
        self._clock = clock
        self._rng = create_rng("commands")
        self.outbox = outbox
        self._services = create_services(create_rng("services"))
        self.network = Network(
            spec.nodes,
            self._services,
            clock,
            create_rng("network"),
            self._deliver_locally,
            options.latency_us,
            options.latency_distribution,
            options.is_ordered,
        )
        self._destinations = self._nodes | self._services.keys()
        self._workload = WORKLOADS[options.workload](options, spec.nodes, create_rng("workload"))
        self._clients = Clients(self._workload, self.network, clock, self.outbox)
        self._generator = create_generator(
            self._workload, self._clients, spec.nodes, spec.clients, clock, create_rng("rate")
        )
        self._initializer = Initializer(
            spec.nodes,
            self._workload.setup_request(),
            options.init_timeout_us,
            self.network,
            clock,
            self.outbox,
            self._clients.ready,
        )
        self._interceptor = Interceptor(self.network, clock, self.outbox)
        self._leaders = LeaderTracker(len(spec.nodes), options.leader_type, options.leader_field, clock, self.outbox)
        self.states = NodeStates(spec.nodes, invariants, self._leaders, clock, self.outbox)
        self.states.listeners.append(self._interceptor.observe_state)
        self._hangs = HangDetector(spec.nodes, self._clients, clock, self.outbox)
        self._sampler = TrafficSampler(self.network)
        self._finish_request: int | None = None
        self._final_reads: FinalReads | None = None
        self.unconfirmed_finish_request: int | None = None
        self.paused: set[NodeId] = set()

    # ---- processes --------------------------------------------------------------------------------------------------

    def connect(self, node: NodeId, epoch: int, pid: int) -> None:
        """Attach a node's new process, and start its `init` handshake. `epoch` counts the node's starts."""
        self.network.set_connected(node, True)
        self.states.start_process(node, epoch)
        self._hangs.errors[node] = LastError()
        self._initializer.begin_handshake(node, epoch, pid)

    @property
    def has_sent_init(self) -> bool:
        return self._initializer.has_sent_init

    def is_candidate(self, node: NodeId) -> bool:
        """Return whether a node itself reports that it is a candidate."""
        return self._leaders.find_reported_role(node) == Role.CANDIDATE

    def disconnect(self, node: NodeId) -> None:
        """Handle the end of a node's stdout. Its process may still be running."""
        self.network.set_connected(node, False)
        self._clients.ready.discard(node)
        self._leaders.end_claim(node)
        self._hangs.stdout_closed_us[node] = self._clock.lab_us

    def forget_process(self, node: NodeId) -> None:
        """Cancel the handshake and the hang detection of a process that has exited."""
        self._initializer.cancel_handshake(node)
        self.states.end_process(node)
        self._hangs.stdout_closed_us.pop(node, None)

    def receive_stderr(self, node: NodeId, line: str) -> None:
        self._hangs.errors[node].feed(line)

    def receive(self, node: NodeId, lines: list[bytes | None]) -> None:
        """Route the lines that a node wrote. None stands for a line that was too long."""
        network = self.network
        handshake = self._initializer.handshakes.get(node)
        if lines:
            self._clients.silent_since_us.pop(node, None)
            network.end_deferral(node)
        for line in lines:
            if line is None:
                text = f"discarded a line of more than {LINE_BYTES_MAX >> 20} MiB on stdout; send smaller messages"
                self._reject_line(node, "length", text)
                continue
            if handshake is not None:
                handshake.last_output = line
            try:
                message = parse_line(network.next_id(), node, line)
            except InvalidMessage as error:
                if line.strip():
                    kind = ProblemKind.FATAL if isinstance(error, PdbOpened) else ProblemKind.VIOLATION
                    self._reject_line(node, "syntax", str(error), kind)
                else:
                    self._warn(node, "blank line", "ignored a blank line on stdout, which Maelstrom rejects")
                continue
            if message.flaw or message.src != node:
                self._check_envelope(message)
            if message.dest in self._destinations:
                if self.states.is_active or message.type in self._leaders.leader_message_types:
                    self._observe(message)
                network.send(message)
            elif handshake is not None and message.dest == SETUP_CLIENT:
                network.send_immediately(message)  # a `hold` rule must not make the handshake time out
            elif self._clients.exists(message.dest):
                self._observe(message)
                network.send(message)
            else:
                self._reject_destination(message)

    def _observe(self, message: Message) -> None:
        if self.states.is_active and message.dest not in self._services:  # a node may recover its state from a service
            is_response = message.header.in_reply_to is not None
            now_us = self._clock.machine_us
            self.states.tracker.record_message(
                message.sender, message.dest, message.type, now_us, is_response=is_response
            )
        if message.dest in self._nodes and message.type in self._leaders.leader_message_types:
            self._leaders.observe(message)

    def _check_envelope(self, message: Message) -> None:
        if message.flaw:
            self._warn(message.sender, "envelope", f"{message.flaw}, which Maelstrom rejects")
        if message.src not in self._destinations and not self._clients.exists(message.src):
            self._reject_line(message.sender, "src", f"unknown src {quote_value(message.src)}; use the node's ID")

    def _warn(self, node: str, code: str, text: str) -> None:
        self.outbox.report_problem(node, code, f"{node}: {text}", ProblemKind.WARNING)

    def _reject_line(self, node: NodeId, code: str, text: str, kind: ProblemKind = ProblemKind.VIOLATION) -> None:
        self.outbox.report_problem(node, code, f"{node}: {text}", kind)
        if (handshake := self._initializer.handshakes.get(node)) is not None:
            handshake.first_error = handshake.first_error or text

    def _reject_destination(self, message: Message) -> None:
        node = message.sender
        dest = shorten(message.dest, TYPE_CHARS_MAX)
        ordered = sorted_by_number(self._nodes)
        known = f"{ordered[0]}-{ordered[-1]}" if len(ordered) > 3 else ", ".join(ordered)
        self.outbox.report_problem(node, "dest", f"{node}: unknown dest {dest or '(empty)'} (nodes: {known})")
        if message.header.msg_id is not None and message.header.in_reply_to is None:
            body = error_body(ErrorCode.NODE_NOT_FOUND, f"unknown dest {dest}")
            line = build_line(message.dest, node, {**body, "in_reply_to": message.header.msg_id})
            self.network.send(parse_line(self.network.next_id(), ALL_CLIENTS, line))

    def _deliver_locally(self, message: Message) -> None:
        """Deliver a message to a receiver inside the router: a client or a built-in service."""
        try:
            if message.dest in self._services:
                self._serve(message)
            elif message.dest == SETUP_CLIENT:
                self._initializer.receive(message)
            else:
                self._clients.receive(message)
        except InvalidMessage as error:
            self._warn(message.sender, f"to {message.dest}", f"{error} (m{message.id})")

    def _serve(self, request: Message) -> None:
        """Pass a request to a built-in service, such as a key-value store, and respond to the request's `src`."""
        body = self._services[request.dest].handle(request.src, decode_body(request))
        if is_rejection(body):
            self._warn(request.sender, f"to {request.dest}", f"{request.dest} rejected m{request.id}: {body['text']}")
        if request.src in self._nodes or self._clients.exists(request.src):  # a client, if a node forwarded the request
            line = build_line(request.dest, request.src, {**body, "in_reply_to": request.header.msg_id})
            self.network.send(parse_line(self.network.next_id(), request.dest, line))

    # ---- time -------------------------------------------------------------------------------------------------------

    def set_rate(self, rate: float) -> None:
        """Set the workload's rate in operations per second."""
        self._generator.set_rate(rate)

    def set_frozen(self, is_frozen: bool) -> None:
        self.network.is_frozen = is_frozen
        if not is_frozen:
            self._interceptor.resume()

    @property
    def next_due_us(self) -> Micros | None:
        """The time on the lab's clock at which `advance` next has work, or None."""
        if self.network.is_frozen:
            return None
        source = self._final_reads or self._generator
        return min((due for due in (self.network.next_due_us, source.next_due_us) if due is not None), default=None)

    def advance(self) -> None:
        """Deliver the messages and start the operations that are due."""
        self.network.advance()
        if not self.network.is_frozen:
            (self._final_reads or self._generator).advance()

    def tick(self, inspect_pipes: Callable[[NodeId], PipeState]) -> None:
        """Handle timeouts, and report recent messages for the UI's timeline. Call this about every 50 ms.

        `inspect_pipes` returns the state of a node's pipes, which is used to diagnose an unresponsive node.
        """
        self._clients.time_out_overdue()
        self._initializer.time_out_overdue(self.paused, inspect_pipes)
        self._leaders.expire_claims()
        self.states.tick()
        is_intercepting = self.network.is_frozen or bool(self.network.held)
        self._hangs.check(self._nodes if is_intercepting else self.paused, inspect_pipes)
        self._report_congestion()
        self.outbox.flush_problems()
        for event in self.network.log.take_changes():
            self.outbox.emit(event)
        if self._finish_request is not None and self._final_reads is None and self._generator.is_idle:
            self._clients.abandon_timed_out()  # a write must not be acknowledged after the final reads
            if self._workload.reads_every_node and self.network.reads_cause_messages:
                self._start_final_reads(self._end_single_round).skip_to_last_round()
            else:
                self._start_final_reads(self._end_final_reads)

    def _report_congestion(self) -> None:
        for node, inbox in self.network.throttled.items():
            text = f"{node} throttled: {inbox.queued} messages queued for {inbox.name}"
            self.outbox.report_problem(node, "flood", text, ProblemKind.WARNING)
        while self.network.overflowed:
            inbox = self.network.inboxes[self.network.overflowed.pop()]
            text = (
                f"dropping messages for {inbox.name}: {inbox.queued} messages are queued, and the node is not reading "
                "its stdin"
            )
            self.outbox.report_problem(inbox.name, "overflow", text, ProblemKind.WARNING)

    def answers_read(self, message: Message) -> bool:
        return self._clients.is_reading(message.dest)

    def count_traffic(self) -> TrafficCounted:
        """Return the traffic counters. The caller adds the values that are measured on pipes and processes."""
        counts = self._sampler.sample(self._clock.machine_us)
        nodes = tuple(
            replace(
                each,
                pending=self._clients.count_pending(each.node),
                round_trip_us=self.network.log.round_trip_us.get(each.node, 0),
                unsolicited=self._clients.unsolicited.get(each.node, 0),
            )
            for each in counts.nodes
        )
        return replace(
            self.states.add_to(counts),
            nodes=nodes,
            late=self._clients.late,
            timeouts=self._clients.timeouts,
            stale_leaders=self._leaders.stale_leaders,
        )

    # ---- commands ---------------------------------------------------------------------------------------------------

    def execute(self, request: RunCommand) -> None:
        """Run a command. Its `Response` reaches the outbox now, or when the command completes."""
        try:
            self._execute(request.request_id, parse(request.text, USER_NODE_LAB))
        except UsageError as error:
            self.outbox.send(Response(request.request_id, False, str(error)))

    def _execute(self, request_id: int, command: BaseCommand) -> None:
        match command:
            case user_nodes.Finish():
                self._generator.set_rate(0)
                self._interceptor.clear()
                self.network.end_delays()
                self._finish_request = request_id
            case model.Put() | model.Get():
                self._run_operation(request_id, command)
            case user_nodes.Step():
                message, text = self._interceptor.step(self.paused)
                self.outbox.send(Response(request_id, True, text, message.dest))
            case user_nodes.Send():
                self.outbox.send(Response(request_id, True, self._send_manually(command)))
            case _:
                assert isinstance(command, user_nodes.Interception), "the supervisor runs all other commands"
                check_ordered_command(command, self.network)
                self.outbox.send(Response(request_id, True, self._interceptor.execute(command)))

    def _start_final_reads(self, on_done: Callable[[bool], None]) -> FinalReads:
        nodes = sorted_by_number(self._nodes)
        self._final_reads = FinalReads(self._workload, self._clients, nodes, self._latency_us, self._clock, on_done)
        return self._final_reads

    def _end_single_round(self, has_converged: bool) -> None:
        """Read again if seq-kv may have made a few reads stale.

        seq-kv does so at random, so Maelstrom passes such nodes in other runs. If most reads are stale, it rarely does.
        """
        assert self._final_reads is not None
        if has_converged or not self.network.inboxes["seq-kv"].last_input or self._final_reads.are_most_reads_stale():
            self._end_final_reads(has_converged)
        else:
            self._start_final_reads(self._end_repeated_rounds)

    def _end_repeated_rounds(self, has_converged: bool) -> None:
        if has_converged:
            text = (
                "a final read was stale until it was repeated, which Maelstrom rejects; write to seq-kv before reading"
            )
            self.outbox.report_problem("", "stale", text, ProblemKind.WARNING)
        self._end_final_reads(has_converged)

    def _end_final_reads(self, _has_converged: bool) -> None:
        self._clients.abandon_timed_out()
        self.states.finish()
        self.unconfirmed_finish_request = self._finish_request
        self._finish_request = None
        self._final_reads = None

    def confirm_finish(self) -> None:
        """Respond to the `finish` command if the final reads are complete. Call this after sending the counters."""
        if self.unconfirmed_finish_request is not None:
            self.states.report_unusable_code()
            self.outbox.flush_problems(force=True)
            self.outbox.send(Response(self.unconfirmed_finish_request))
            self.unconfirmed_finish_request = None

    def _send_manually(self, command: user_nodes.Send) -> str:
        """Send the message of an operator's `send` command to its target nodes, and describe what was sent."""
        sender = self._clients.create_manual_client()
        sent = []
        for number, node in enumerate(command.target, 1):
            body = {"msg_id": number, **msgspec.json.decode(command.body)}
            message = parse_line(self.network.next_id(), sender, build_line(sender, node, body))
            message.is_manual = True
            self.network.send(message)
            sent.append(f"m{message.id} to {node}")
        return f"{sender} sent {', '.join(sent)}"

    def _run_operation(self, request_id: int, command: model.Put | model.Get) -> None:
        nodes = sorted_by_number(self._clients.ready - self.paused)
        if not nodes:
            raise UsageError("no node is running")
        node = self._leaders.leader if self._leaders.leader in nodes else nodes[self._rng.randrange(len(nodes))]
        assert node is not None
        self._clients.invoke(
            self._clients.create(node),
            build_operation(command),
            lambda outcome, result: self.outbox.send(build_response(request_id, command, node, outcome, result)),
        )
