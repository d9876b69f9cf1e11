"""A proxy process that injects faults into the network traffic to one process.

For example, to partition a worker from Redis, the incident's runner has the worker connect to a proxy instead, and
later sends the proxy a rule to stop forwarding. The worker is the caller, Redis is the target, and the path between
them is a link. A rule (`LinkRule`) covers one direction of a link, and can also delay, drop or reset its traffic.

A proxy usually has one caller. If the target is a member of a cluster, all other members share its proxy, and each of
those callers has its own rules.

Process arguments:
    src, dst: The names of the caller and the target.
    listen: The proxy's own address: a port on 127.0.0.1, or a Unix socket path.
    target: The target's address: a port on 127.0.0.1, HOST:PORT, or a Unix socket path.
    calls: True if the traffic consists of RPC frames (`scenarios.kit.rpc`), and false if it is a raw byte stream.
    delay_ms, jitter_ms: The latency of the healthy link.
    callers: For a shared proxy, the PID file of each caller, by name. The PIDs identify which caller has connected.

Invariants:
- A partition is a black hole: nothing is forwarded and neither end gets an error. Only a reset closes connections.
- Buffers are bounded: the proxy stops reading from a sender while the buffer is full.
- New rules are acknowledged only after they have taken effect.
"""

import asyncio
import socket
from pathlib import Path

from cluster.core.errors import ProtocolError
from cluster.faults.plan import LinkFault, compose_links
from cluster.lab.workload.run_clock import now_us
from cluster.net.framing import HEADER_BYTES, FrameSplitter
from cluster.runtime.platform.socket_owners import TcpAddress
from cluster.user_systems.proxy.delay_queue import DelayQueue
from cluster.user_systems.proxy.front_end import HOST, Address, FrontEnd, Refusal
from cluster.user_systems.proxy.relay import Relay, RelayEnd
from scenarios.kit.process import Process
from scenarios.kit.proxy_callers import identify_caller
from scenarios.kit.proxy_responses import InFlightCalls, ResponseFaults
from scenarios.kit.rpc import REQUEST_CODEC, RESPONSE_CODEC
from scenarios.process_messages import LinkUsed, ResponseIntercepted, RulesApplied, SetLinkRules
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.link_targets import DirectedLink
from scenarios.spec.links import PROXY_STARTED_EVENT

CONNECTIONS_MAX = 256


async def main(process: Process) -> None:
    proxy = Proxy(process)
    process.on_link_rules = proxy.replace_rules
    proxy.open()
    process.trace(PROXY_STARTED_EVENT, src=process.args["src"], dst=process.args["dst"])
    try:
        await process.serve_forever()
    finally:
        proxy.front_end.close()  # stop accepting connections that could no longer be served


class Proxy:
    """The listener, fault rules and open connections of a proxy. A direction without a rule is healthy."""

    def __init__(self, process: Process) -> None:
        args = process.args
        self.process = process
        self.relays_rpc_frames: bool = args["calls"]
        self.target = _parse_address(args["target"])
        self.front_end = FrontEnd[_Connection](process.tasks, CONNECTIONS_MAX, self._trace_refusal)
        self.response_faults = ResponseFaults()
        self._rules: dict[DirectedLink, LinkRule] = {}
        self._version = 0
        self._unused_links: set[DirectedLink] = set()  # those with a rule, and no traffic since `_version` began

    def open(self) -> None:
        address = _parse_address(str(self.process.args["listen"]))
        if isinstance(address, str):
            Path(address).unlink(missing_ok=True)  # left by a previous process of this proxy
        self.front_end.listen(address, self._admit)

    async def _admit(self, accepted: socket.socket, source: TcpAddress) -> _Connection | None:
        caller = self.process.args["src"]
        if pid_files := self.process.args.get("callers"):
            # Use a thread: the lookup can take milliseconds, and would block all other links.
            caller = await asyncio.to_thread(identify_caller, source[1], pid_files, accepted.getsockname()[1])
        # An unidentified caller has already disconnected, or is not a member of the group.
        return _Connection(self, caller) if caller else None

    def _trace_refusal(self, reason: Refusal) -> None:
        if reason is Refusal.CONNECTION_LIMIT:
            self.process.trace("proxy.full")

    # ---- rules --------------------------------------------------------------------------------------------------

    def replace_rules(self, update: SetLinkRules) -> None:
        """Replace the fault rules, apply them to open connections, and acknowledge the new version to the runner."""
        resets_before = {connection: self._reset_count(connection.caller) for connection in self.front_end.connections}
        self._rules = {(rule.impairment.source, rule.impairment.target): rule for rule in update.rules}
        self._version = update.version
        self._unused_links = set(self._rules)
        self.response_faults.set_faults(fault for rule in update.rules for fault in rule.response_faults)
        for connection, resets in resets_before.items():
            # The runner requests a reset by increasing the count in a rule.
            if self._reset_count(connection.caller) > resets:
                connection.report_traffic(connection.caller_end, connection.target_end)
                connection.reset()
            else:
                connection.apply_rules()
        self.process.send_to_runner(RulesApplied(self.process.name, update.version))

    def report_traffic(self, link: DirectedLink) -> None:
        if link in self._unused_links:
            self._unused_links.remove(link)
            self.process.send_to_runner(LinkUsed(self._version, *link))

    def _rules_both_ways(self, caller: str) -> tuple[LinkRule, LinkRule]:
        """Return the rules from the caller to the target, and from the target to the caller."""
        callee = self.process.args["dst"]
        forward, backward = (
            self._rules.get(pair) or LinkRule(LinkFault(*pair)) for pair in ((caller, callee), (callee, caller))
        )
        return forward, backward

    def _reset_count(self, caller: str) -> int:
        """Return how many resets the runner has requested so far for the caller's link."""
        return sum(rule.resets for rule in self._rules_both_ways(caller))

    def should_reject(self, caller: str) -> bool:
        return any(rule.rejects_connections for rule in self._rules_both_ways(caller))

    def link_faults(self, caller: str) -> tuple[LinkFault, LinkFault]:
        """Return the faults from the caller to the target and back, each with the healthy link's latency added."""
        forward, backward = (
            compose_links(self._base_latency(rule.impairment), rule.impairment)
            for rule in self._rules_both_ways(caller)
        )
        return forward, backward

    def _base_latency(self, direction: LinkFault) -> LinkFault:
        args = self.process.args
        delay_us, jitter_us = (round(args[name] * 1_000) for name in ("delay_ms", "jitter_ms"))
        return LinkFault(direction.source, direction.target, delay_us=delay_us, jitter_us=jitter_us)


def _parse_address(text: str) -> Address:
    if "/" in text:
        return text
    host, _, port = text.rpartition(":")
    return host or HOST, int(port)


class _Connection(Relay):
    """One caller's connection through the proxy. It applies the rules, and can drop or delay single RPC responses."""

    def __init__(self, proxy: Proxy, caller: str) -> None:
        forward, backward = (DelayQueue(proxy.process.rng, lossy=proxy.relays_rpc_frames) for _ in range(2))
        super().__init__(forward, backward, now_us)
        self.proxy = proxy
        self.caller = caller
        self._in_flight_calls = InFlightCalls(proxy.response_faults)
        self._frames = {self.caller_end: FrameSplitter(), self.target_end: FrameSplitter()}
        self._is_dialing = False
        callee = proxy.process.args["dst"]
        self._link_from = {self.caller_end: (caller, callee), self.target_end: (callee, caller)}

    def report_traffic(self, *senders: RelayEnd) -> None:
        for sender in senders:
            self.proxy.report_traffic(self._link_from[sender])

    def on_connected(self, end: RelayEnd) -> None:
        self.report_traffic(self.caller_end, self.target_end)  # the handshake
        if end is self.caller_end and self.proxy.should_reject(self.caller):
            self.reset()
        else:
            self.apply_rules()

    def apply_rules(self) -> None:
        """Apply the current faults to both directions, and connect to the target once neither is partitioned."""
        forward, backward = self.proxy.link_faults(self.caller)
        self.caller_end.to_opposite.set_fault(forward)
        self.target_end.to_opposite.set_fault(backward)
        self.report_traffic(*(end for end in self._link_from if end.to_opposite.waiting_bytes))
        # A connection handshake needs both directions.
        if not (forward.cut or backward.cut or self._is_dialing):
            self._is_dialing = True
            self.proxy.front_end.dial(self.target_end, self.proxy.target, lambda _error: self.reset())
        self.pump()

    def on_data(self, end: RelayEnd, data: bytes) -> None:
        self.report_traffic(end)
        if not self.proxy.relays_rpc_frames:
            super().on_data(end, data)
            return
        try:
            for body in self._frames[end].feed(data):
                self._forward_frame(end, body)
        except ProtocolError:  # a malformed frame resets the connection
            self.proxy.process.trace("proxy.garbage")
            self.reset()
        else:
            self.pump()

    def _forward_frame(self, end: RelayEnd, body: bytes) -> None:
        hold_ms, should_forward = self._inspect_frame(end, body)
        frame = len(body).to_bytes(HEADER_BYTES, "big") + body
        if hold_ms:
            asyncio.get_running_loop().call_later(hold_ms / 1_000, self._send_held_frame, end, frame)
        elif should_forward:
            end.to_opposite.put(frame, now_us())

    def _send_held_frame(self, end: RelayEnd, frame: bytes) -> None:
        end.to_opposite.put(frame, now_us())
        self.pump()

    def _inspect_frame(self, end: RelayEnd, body: bytes) -> tuple[float, bool]:
        """Return `(delay in ms, whether to forward)` for an RPC frame that arrived on the socket `end`.

        Raise `ProtocolError` if the frame is malformed.
        """
        if end is self.caller_end:
            # Requests always pass. Only their responses are delayed or dropped here.
            self._in_flight_calls.track(REQUEST_CODEC.decode_body(body))
            return 0.0, True
        claim = self._in_flight_calls.pop_claim(RESPONSE_CODEC.decode_body(body))
        if claim is None:
            return 0.0, True
        process = self.proxy.process
        # "proxy.ate" is the stored event name for a dropped response.
        process.trace("proxy.held" if claim.fault.hold_ms else "proxy.ate", field=claim.fault.field, value=claim.value)
        process.send_to_runner(ResponseIntercepted(process.name, claim.fault.fault_index, claim.value))
        return claim.fault.hold_ms or 0.0, claim.fault.hold_ms is not None

    def on_closed(self) -> None:
        self.proxy.front_end.connections.discard(self)
