"""`Wires`: decides when a packet arrives, from the latency and the faults of its link."""

from collections.abc import Sequence
from typing import Final

from cluster.commands.targets import CLIENT
from cluster.core.types import MS, Micros
from cluster.faults.plan import RETRANSMIT_US
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MESSAGE_DROPPED, MessageRecord, MessagesLogged
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.latency import sample_latency
from cluster.user_systems.proxy.links import Link, LinkTable
from cluster.user_systems.sim.run.operations import KeyedRng
from cluster.user_systems.sim.servers.loop import VirtualLoop
from cluster.user_systems.sim.setup import HOP_US

OBSERVER: Final = "observer"  # the machine of the probes
SEGMENT_BYTES: Final = 1_448  # the TCP data in an Ethernet frame

# A real receiver can wake up after any segment. Each piece costs a turn, so most segments arrive together.
_SPLIT_CHANCE: Final = 0.25
_RECENT_SPLIT_US: Final[Micros] = 10 * MS  # a program fails on half a message at once, or after one sync
_RETRANSMITS_MAX: Final = 5  # so that a connection recovers within seconds, even after a loss of 100%
_PACKETS_MAX: Final = 100_000  # the debugger needs seconds to load this many
_NEARBY: Final = (CLIENT, OBSERVER)  # as with message nodes, the base latency applies only between nodes


class PacketLog:
    """Records the sizes and fates of packets among `nodes` and their clients, but never their content."""

    def __init__(self, nodes: Sequence[str]) -> None:
        self._names = {CLIENT: traffic.ALL_CLIENTS} | {node: node for node in nodes}
        self._records: list[MessageRecord] = []
        self._count = self._taken_count = 0

    def add(
        self,
        link: Link,
        kind: str,
        size_bytes: int,
        sent_us: Micros,
        now_us: Micros,
        loss: str = "",
        write_bytes: int = 0,
    ) -> None:
        """Record a packet that arrives now, or is lost for the reason `loss`. Only a piece has `write_bytes`."""
        source, target = self._names.get(link.counters.source), self._names.get(link.counters.target)
        if not source or not target or source == target:
            return
        self._count += 1
        if self._count <= _PACKETS_MAX:
            state = MESSAGE_DROPPED if loss else MESSAGE_DELIVERED
            whole = f',"piece_of":{write_bytes}' if write_bytes else ""
            body = f'{{"bytes":{size_bytes}{whole}}}'
            fault = link.fault.fault_id if loss else 0
            self._records.append(
                MessageRecord(
                    self._count, sent_us, source, source, target, kind, body, size_bytes, state, now_us, loss, fault
                )
            )

    def take(self, now_us: Micros) -> MessagesLogged:
        records, self._records = tuple(self._records), []
        skipped, self._taken_count = self._count - self._taken_count - len(records), self._count
        return MessagesLogged(now_us, records, skipped)


class Wires:
    """The links between the machines.

    Attributes:
        powered_off: The machines that neither receive nor reject packets.
        log: Set only if the run has a listener.
    """

    def __init__(self, loop: VirtualLoop, seed: int, options: UserNodeOptions, log: PacketLog | None = None) -> None:
        self.loop = loop
        self.links = LinkTable(seed)
        self.powered_off: set[str] = set()
        self.log = log
        self._options = options
        self._rng = KeyedRng(seed, "network")
        self._step_us: Micros = 0
        self._sent_this_step: dict[Link, int] = {}
        self._servers = options.servers.nodes if options.servers else ()
        self._last_splits: dict[str, tuple[Micros, int, int]] = {}  # by receiver: when, and how much of how much

    def is_blocked(self, link: Link) -> bool:
        return (link.fault.cut and not link.fault.reject) or link.counters.target in self.powered_off

    def record(self, link: Link, kind: str, data: bytes, sent_us: Micros, loss: str = "", write_bytes: int = 0) -> None:
        """Log a packet that arrives now, unless its link is blocked or it has another reason for a `loss`."""
        if self.log is not None:
            if loss or self.is_blocked(link):
                loss = "partition" if link.fault.cut else loss or "down"
            self.log.add(link, kind, len(data), sent_us, self.loop.clock.lab_us, loss, write_bytes)

    def delay_datagram(self, link: Link, data: bytes) -> list[Micros]:
        """Return the delay of each copy that arrives. If none does, log the loss."""
        base_us = self._sample_base_delay(link)
        copies_us = link.copy_datagram(len(data), self._rng)
        delays_us = link.throttle_datagram(copies_us, len(data), self._step_us)
        if not delays_us:
            self.record(link, "udp", data, self._step_us, "throttle" if copies_us else "loss")
        return [base_us + delay_us for delay_us in delays_us]

    def choose_piece(self, link: Link, sent_us: Micros, left_bytes: int, write_bytes: int) -> int:
        """Return how many of a write's last `left_bytes`, which must exceed one segment, arrive together now."""
        source, target = link.counters.source, link.counters.target
        # Loopback segments hold 64 KiB. Adapters, probes and setup steps are not under test, and may rely on that.
        if source == target or source not in self._servers or target not in self._servers:
            return left_bytes
        self._rng.restart("split", source, target, sent_us, left_bytes)
        if self._rng.random() >= _SPLIT_CHANCE:
            return left_bytes
        size_bytes = SEGMENT_BYTES * (1 + self._rng.randrange((left_bytes - 1) // SEGMENT_BYTES))
        self._last_splits[target] = (self.loop.clock.lab_us, write_bytes - left_bytes + size_bytes, write_bytes)
        return size_bytes

    def describe_recent_split(self, machine: str) -> str:
        """Return a suffix for an error that a short read may have caused, or ""."""
        at_us, arrived_bytes, write_bytes = self._last_splits.get(machine, (0, 0, 0))
        if not write_bytes or self.loop.clock.lab_us - at_us > _RECENT_SPLIT_US:
            return ""
        return f"; TCP had just split a peer's {write_bytes:,}-byte write after {arrived_bytes:,} bytes"

    def delay_segment(self, link: Link, size_bytes: int) -> Micros:
        if OBSERVER in (link.counters.source, link.counters.target):
            return 0  # so that a server accepts a probe and responds in one turn
        delay_us = self._sample_base_delay(link)
        if not link.has_faults:
            return delay_us
        delay_us += link.delay_segment(size_bytes, self._rng)
        for attempt in range(_RETRANSMITS_MAX):
            if not link.decide_loss(self._rng):
                break
            delay_us += RETRANSMIT_US << attempt  # the timeout doubles with each loss
        if link.throttle is not None:
            delay_us += link.throttle.transmit(size_bytes, link.fault.bytes_per_s, self._step_us)
        return delay_us

    def _sample_base_delay(self, link: Link) -> Micros:
        """Also restart the random stream, so that a packet's fate does not depend on earlier packets."""
        if self._step_us != self.loop.clock.lab_us:
            self._step_us = self.loop.clock.lab_us
            self._sent_this_step.clear()
        count = self._sent_this_step[link] = self._sent_this_step.get(link, 0) + 1
        self._rng.restart(link.fault.source, link.fault.target, self._step_us, count)
        source, target = link.counters.source, link.counters.target
        if source == target or source in _NEARBY or target in _NEARBY:
            return HOP_US
        return HOP_US + sample_latency(self._options.latency_distribution, self._options.latency_us, self._rng)
