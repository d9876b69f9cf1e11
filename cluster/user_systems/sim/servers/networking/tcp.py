"""`Endpoint`: one end of a simulated TCP connection, with the segments that it has sent.

A partition or a machine without power holds a segment, as retransmissions would. It arrives when the fault ends, unless
its sender has given up. The runtime keeps the receive buffers, and limits each sender to their size.

Invariant: the peer receives a prefix of the sent bytes, in order. After an incomplete one, it never sees a clean end,
except under the `truncate` fault.
"""

import errno
from collections import deque
from collections.abc import Callable
from itertools import takewhile
from typing import Final, Protocol

import msgspec
from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.faults.plan import LinkFault
from cluster.user_systems.application.requests import WITHHOLDING_MAX_US, RequestReader
from cluster.user_systems.proxy.links import Link
from cluster.user_systems.sim.servers.networking.wires import SEGMENT_BYTES, Wires
from cluster.user_systems.sim.setup import HOP_US

WINDOW_BYTES: Final = 1 << 20  # as in runtime/state.h

# A segment that is due later is waiting for a retransmission or for bandwidth, or the network may as well lose it.
_ON_THE_WIRE_US: Final[Micros] = 50 * MS
# What Linux's defaults for tcp_syn_retries and tcp_retries2 amount to
_CONNECT_TIMEOUT_US: Final[Micros] = 127 * SECOND
_RETRANSMIT_TIMEOUT_US: Final[Micros] = 925 * SECOND


class BacklogFull(Exception):
    """A listener has no room for a connection. Linux then ignores the handshake, and the caller repeats it."""


class Receiver(Protocol):
    def __call__(self, kind: bytes, *numbers: int, data: bytes | None = None) -> None:
        """Pass a packet to a socket. `deliver_packet` in runtime/network.c has the kinds."""


class Timeouts(msgspec.Struct, frozen=True):
    """A socket's keepalive options and its TCP_USER_TIMEOUT. `idle_us` and `user_us` are 0 if they are off."""

    idle_us: Micros = 0
    interval_us: Micros = 0
    probes_max: int = 0
    user_us: Micros = 0


class _Segment(msgspec.Struct, frozen=True, gc=False):
    sent_us: Micros
    due_us: Micros
    kind: bytes
    numbers: tuple[int, ...]
    data: bytes | None
    write_bytes: int = 0  # the size of the whole write, if `data` is a piece of it


class Endpoint:
    """Sends on the first of `links`, and receives on the second.

    Attributes:
        receiver: The socket, or None once it is closed or has failed.
        timeouts: The owner sets them.
        reader: Set at the calling end of an application's connection, before its first write.
    """

    def __init__(self, wires: Wires, links: tuple[Link, Link], receiver: Receiver) -> None:
        self._wires = wires
        self._clock = wires.loop.clock
        self._link, self._return_link = self._shared_links = links
        self.machine = self._link.counters.source
        self.remote = self._link.fault.target  # for a caller, a port such as "n1.http"
        self.reader: RequestReader | None = None
        self.receiver: Receiver | None = receiver
        self.timeouts = Timeouts()
        self._peer: Endpoint | None = None
        self._accept: Callable[[], Endpoint | None] | None = None  # until it is connected
        self._on_refusal: Callable[[Micros], None] | None = None
        self._segments: deque[_Segment] = deque()
        self._is_held = False
        self._late: list[_Segment] = []  # a response that `reader` holds, and what has arrived after it
        self._unsent: list[bytes] = []  # the writes that `reader` withholds
        self._has_ended = False
        self.window_bytes = WINDOW_BYTES
        self._heard_us = self._clock.lab_us
        self._lost_probes = 0
        self._is_selected: dict[int, bool] = {}  # by fault ID, shared with the peer
        self._remaining_bytes: dict[LinkFault, int] = {}

    @property
    def is_finished(self) -> bool:
        """Whether neither end has anything left to do."""
        return self._is_gone and (self._peer is None or self._peer._is_gone)

    @property
    def _is_gone(self) -> bool:
        return self.receiver is None and not self._segments

    # ---- the socket's calls -----------------------------------------------------------------------------------------

    def connect(self, accept: Callable[[], Endpoint | None], on_refusal: Callable[[Micros], None]) -> None:
        """Start the handshake. When it arrives, `accept` returns the other end, or None if nothing listens."""
        self._accept = accept
        self._on_refusal = on_refusal
        self._link.counters.connections += 1
        for link in self._shared_links:
            if link.fault.cut:
                link.count_blocked(stalled=int(not link.fault.reject), rejected=int(link.fault.reject))
                break
        self._send(b"connect")

    def write(self, data: bytes) -> None:
        for fault in self._link.selective_faults:
            if fault.fault_id not in self._is_selected and self._select(fault) and self._peer is not None:
                self._peer.apply_faults()
                self.apply_faults()
        if self.receiver is None:
            return
        if self.reader and not self.reader.read_sent(data, self._clock.lab_us):
            self._reset_both_ends()
            return
        self._unsent.append(data)
        if not (self.reader and self.reader.is_withholding):
            self._send_unsent()
        elif len(self._unsent) == 1:
            self._wires.loop.schedule(self._clock.lab_us + WITHHOLDING_MAX_US, self._stop_withholding, self._unsent)

    def _stop_withholding(self, writes: list[bytes]) -> None:
        assert self.reader is not None
        if writes is not self._unsent or self.receiver is None:  # they have been sent, or never will be
            return
        if self.reader.stop_withholding(self._clock.lab_us):
            self._send_unsent()
        else:
            self._reset_both_ends()

    def _send_unsent(self) -> None:
        writes, self._unsent = self._unsent, []
        for data in writes:
            if self.receiver is not None:  # an earlier one can have been truncated
                self._send_data(data)

    def _send_data(self, data: bytes) -> None:
        self._link.count_read(len(data))
        self.window_bytes -= len(data)
        for fault in self._link.truncations:
            remaining = self._remaining_bytes.get(fault, fault.bytes_max or 0)
            self._remaining_bytes[fault] = remaining - len(data)
            if len(data) >= remaining and self._select(fault):
                self._wires.links.effective_faults.add(fault.fault_id)
                self._send(b"data", data=data[:remaining])
                self.end()
                self._fail(errno.ECONNRESET)
                return
        self._send(b"data", data=data)

    def widen_window(self, size_bytes: int) -> None:
        self._send(b"window", size_bytes)

    def end(self) -> None:
        """Close the sending half."""
        self._send_unsent()
        if self.receiver is not None and not self._has_ended:
            self._has_ended = True
            self._send(b"end")

    def close(self) -> None:
        """Close the socket. The data that it has sent still arrives."""
        if self._peer is None:
            self._segments.clear()
        else:
            self.end()
        self._detach()

    def abort(self) -> None:
        """Close the socket with a reset, which is never retransmitted."""
        if self.receiver is not None:
            self._vanish()
            if self._peer is not None and not self._wires.is_blocked(self._link):
                self._send(b"reset")

    def lose_power(self) -> None:
        self._vanish()
        last_us = self._clock.lab_us + _ON_THE_WIRE_US
        self._segments = deque(takewhile(lambda segment: segment.due_us <= last_us, self._segments))

    def _vanish(self) -> None:
        """Forget the connection without telling the peer. What is already on the wire still arrives."""
        self._detach()
        if self._peer is None or self._wires.is_blocked(self._link):
            self._segments.clear()
            self._is_held = False

    def _detach(self) -> None:
        if self.reader and self.receiver:
            self.reader.close(self._clock.lab_us)
            if self._accept is not None:
                self.reader.fail_to_connect(self._clock.lab_us)
        self.receiver = None

    # ---- segments ---------------------------------------------------------------------------------------------------

    def _send(self, kind: bytes, *numbers: int, data: bytes | None = None) -> None:
        due_us = self._clock.lab_us + self._wires.delay_segment(self._link, len(data or b""))
        self._segments.append(_Segment(self._clock.lab_us, due_us, kind, numbers, data))
        if self._wires.log and data and self._wires.is_blocked(self._link):  # logged again if a retransmission arrives
            self._wires.record(self._link, "tcp", data, self._clock.lab_us)
        if len(self._segments) == 1:
            self._wires.loop.schedule(due_us, self._deliver)

    def _deliver(self) -> None:
        segments = self._segments
        self._is_held = bool(segments) and self._is_blocked(needs_response=self._peer is None)
        while segments and not self._is_held:
            if segments[0].due_us > self._clock.lab_us:
                self._wires.loop.schedule(segments[0].due_us, self._deliver)
                return
            segment = segments.popleft()
            if self._peer is None:
                self._finish_handshake(segment)
            else:
                if segment.data and len(segment.data) > SEGMENT_BYTES:
                    segment = self._split(segment, segment.data)
                if self._wires.log and segment.data:
                    loss = "" if self._peer.receiver else "closed"
                    self._wires.record(self._link, "tcp", segment.data, segment.sent_us, loss, segment.write_bytes)
                self._peer._receive(segment)

    def _split(self, segment: _Segment, data: bytes) -> _Segment:
        """Return the part of a write that arrives now, and put any rest back, for the receiver's next turn."""
        write_bytes = segment.write_bytes or len(data)
        size_bytes = self._wires.choose_piece(self._link, segment.sent_us, len(data), write_bytes)
        if size_bytes == len(data):
            return segment
        segment = replace(segment, write_bytes=write_bytes)
        self._segments.appendleft(replace(segment, due_us=self._clock.lab_us + HOP_US, data=data[size_bytes:]))
        return replace(segment, data=data[:size_bytes])

    def _is_blocked(self, *, needs_response: bool) -> bool:
        return self._wires.is_blocked(self._link) or (needs_response and self._wires.is_blocked(self._return_link))

    def _finish_handshake(self, segment: _Segment) -> None:
        assert self._accept is not None
        assert self._on_refusal is not None
        try:
            peer = self._peer = None if self._find_rejecting_link() else self._accept()
        except BacklogFull:
            # Linux retries every second at first. Its later backoff is left out, as it is after a partition.
            self._segments.appendleft(replace(segment, due_us=self._clock.lab_us + SECOND))
            return
        if peer is None:
            self._on_refusal(self._clock.lab_us)
            self._fail(errno.ECONNREFUSED)
            return
        peer._peer = self
        peer._is_selected = self._is_selected
        peer._send(b"connected")

    def _receive(self, segment: _Segment) -> None:
        self._heard_us = self._clock.lab_us
        self._lost_probes = 0
        self._accept = None
        if segment.kind == b"window":
            self.window_bytes += segment.numbers[0]
        elif self._late:
            self._late.append(segment)
            return
        reader = self.reader if segment.data or segment.kind == b"end" else None
        if reader is None:
            self._pass_on(segment)
        elif not reader.read_received(segment.data or b"", self._clock.lab_us):
            self._reset_both_ends()
        elif reader.is_holding:
            self._late.append(segment)
        else:
            self._pass_on(segment)
            if reader.must_reset:
                self._reset_both_ends()

    def release_response(self) -> None:
        """Deliver the response that a `delay-response` has held."""
        assert self.reader is not None
        response, *later = self._late
        self._late = []
        self.reader.release(self._clock.lab_us)
        self._pass_on(response)
        for segment in later:
            self._receive(segment)

    def _reset_both_ends(self) -> None:
        self._send(b"reset")
        self._fail(errno.ECONNRESET)

    def _pass_on(self, segment: _Segment) -> None:
        if segment.kind == b"reset":
            self._fail(errno.ECONNRESET)
        elif self.receiver is not None:
            self.receiver(segment.kind, *segment.numbers, data=segment.data)
        elif segment.kind == b"data" or not self._has_ended:
            self._send(b"reset")

    def _fail(self, error: int) -> None:
        receiver = self.receiver
        if self.reader and receiver:
            self.reader.fail(self._clock.lab_us)
        self._vanish()
        if receiver is not None:
            receiver(b"error", error)

    # ---- faults and timeouts ----------------------------------------------------------------------------------------

    def _select(self, fault: LinkFault) -> bool:
        if fault.fault_id not in self._is_selected:
            self._is_selected[fault.fault_id] = self._wires.links.select_connection(fault)
        return self._is_selected[fault.fault_id]

    def _find_rejecting_link(self) -> Link | None:
        if self._link.fault.reject:
            return self._link
        return self._return_link if self._return_link.fault.reject else None

    def apply_faults(self) -> None:
        selected = {fault_id for fault_id, is_selected in self._is_selected.items() if is_selected}
        links = self._wires.links
        self._link, self._return_link = (links.include_selected(link, selected) for link in self._shared_links)
        if self._peer is not None and (link := self._find_rejecting_link()):
            link.count_blocked(rejected=1)
            self._segments.clear()
            self._fail(errno.ECONNRESET)
        if self._is_held:
            self._wires.loop.call_soon(self._deliver)

    def check_timeouts(self) -> None:
        timeouts = self.timeouts
        now_us = self._clock.lab_us
        if self._is_held and self._segments:
            default_us = _CONNECT_TIMEOUT_US if self._peer is None else _RETRANSMIT_TIMEOUT_US
            if now_us - self._segments[0].due_us >= (timeouts.user_us or default_us):
                self._fail(errno.ETIMEDOUT)
        elif self._accept is not None and now_us - self._heard_us >= _CONNECT_TIMEOUT_US:  # the response is held
            self._fail(errno.ETIMEDOUT)
        elif self._accept is not None or self.window_bytes <= 0:
            # The kernel keeps repeating its handshake, or probing the window, and so finds that the peer is gone.
            if self._peer is not None and self._peer._is_gone and not self._is_blocked(needs_response=True):
                self._fail(errno.ECONNRESET if self._accept is None else errno.ECONNREFUSED)
        elif (
            timeouts.idle_us and now_us - self._heard_us >= timeouts.idle_us + self._lost_probes * timeouts.interval_us
        ):
            self._send_keepalive()

    def _send_keepalive(self) -> None:
        if self._peer is None or self._segments:
            return
        if self.timeouts.user_us:
            is_overdue = self._lost_probes > 0 and self._clock.lab_us - self._heard_us >= self.timeouts.user_us
        else:
            is_overdue = self._lost_probes >= self.timeouts.probes_max
        if is_overdue:
            self._fail(errno.ETIMEDOUT)
        elif self._is_blocked(needs_response=True):
            self._lost_probes += 1
        elif self._peer._is_gone:
            self._fail(errno.ECONNRESET)
        else:
            self._heard_us = self._clock.lab_us
            self._lost_probes = 0
