"""A simulated ring store cluster in virtual time, whose links, disks, clocks and faults are determined by one seed.

Effects are performed in order, as in a real node. A disk completes its writes in order after a delay, and a kill loses
the unfinished ones. A paused process handles no input; on resume it learns of the pause before any queued message.
"""

from collections.abc import Callable, Mapping
from heapq import heappop, heappush
from typing import Any

from cluster.core.effects import FromGossip, SendGossip
from cluster.core.policy import Policy
from cluster.core.raft.ready import ProcessResumed
from cluster.core.ringstore.cells import merge_rows
from cluster.core.ringstore.effects import (
    Hint,
    MessageReceived,
    Persist,
    Persisted,
    RequestReceived,
    SeedsUnreachable,
    Send,
    SendReply,
    Tick,
    Trace,
)
from cluster.core.ringstore.messages import Reply, Request
from cluster.core.ringstore.ring import MemberStatus, RingEntry, even_tokens
from cluster.core.ringstore_node import RingStoreNode
from cluster.core.types import MS, SECOND, NodeId
from cluster.sim.rng import SeededRng

# The wall clock's reading when virtual time is 0.
WALL_0 = 1_700_000_000 * SECOND


def members(nodes: int = 3, dcs: int = 1, tokens: int = 1) -> dict[NodeId, RingEntry]:
    """`n1`, `n2`, … dealt to `dc1`, `dc2`, … in turn, each in a rack of its own."""
    names = [f"n{i}" for i in range(1, nodes + 1)]
    dealt = even_tokens(names, tokens)
    return {
        name: RingEntry(1, MemberStatus.NORMAL, f"dc{i % dcs + 1}", f"r{i}", dealt[name])
        for i, name in enumerate(names)
    }


class Disk:
    """The durable state of a node, which survives a kill."""

    def __init__(self) -> None:
        self.rows: dict[str, Any] = {}
        self.hints: dict[int, Hint] = {}
        self.lives = 0
        self.ring: dict[NodeId, RingEntry] = {}

    def write(self, work: Persist) -> None:
        if work.wipe:
            self.rows, self.hints = {}, {}
        self.ring.update(work.ring)
        for key, cells in work.rows:
            self.rows[key] = merge_rows((self.rows.get(key, {}), cells))
        for number, hint in work.hints:
            self.hints[number] = hint
        for number in work.deleted_hints:
            self.hints.pop(number, None)
        for key, column, stamp in work.purged_tombstones:
            cell = self.rows.get(key, {}).get(column)
            if cell is not None and cell.value is None and cell.stamp == stamp:
                self.rows[key] = {name: kept for name, kept in self.rows[key].items() if name != column}


class Process:
    """One node's machine, its disk and its clock."""

    def __init__(self, world: World, name: NodeId) -> None:
        self.world, self.name, self.disk = world, name, Disk()
        self.node: RingStoreNode | None = None
        self.paused_at: int | None = None
        self.mail: list[tuple[int, Any]] = []
        self.skew_us = 0
        self.free_at = 0  # when the disk has finished what it was given
        self.timer = 0

    def start(self) -> None:
        world = self.world
        world.traces.append((world.now, self.name, "started", {}))
        self.disk.lives += 1
        rng = SeededRng(world.seed, self.name, self.disk.lives)
        rows, hints = list(self.disk.rows.items()), dict(self.disk.hints)
        ring = {**world.ring, **self.disk.ring}
        seeds = world.seeds if self.disk.lives > 1 else None
        self.node = RingStoreNode(self.name, ring, world.policy, rng, self.disk.lives, rows, hints, seeds)
        self.free_at = world.now
        self.take(Tick())

    def kill(self) -> None:
        self.world.traces.append((self.world.now, self.name, "killed", {}))
        self.node, self.paused_at, self.mail = None, None, []

    def pause(self) -> None:
        self.paused_at = self.world.now

    def resume(self) -> None:
        """Resume the process: handle connections first, then one datagram, the timers, and the other datagrams."""
        assert self.paused_at is not None
        gap, self.paused_at, mail = self.world.now - self.paused_at, None, self.mail
        self.mail = []
        if gap > self.world.policy.freeze_gap_us:
            self.take(ProcessResumed(gap))
        datagrams = [input for _, input in mail if isinstance(input, FromGossip)]
        for life, input in mail:
            if not isinstance(input, FromGossip):
                self.post(life, input)
        for input in (*datagrams[:1], Tick(), *datagrams[1:]):
            self.take(input)

    def post(self, life: int, input: Any) -> None:
        """Deliver an input to the given incarnation of the process (0: the running one)."""
        if self.node is None or (life and life != self.disk.lives):
            return
        if self.paused_at is not None:
            self.mail.append((life, input))
        else:
            self.take(input)

    def take(self, input: Any) -> None:
        assert self.node is not None
        world = self.world
        for effect in self.node.handle(input, world.now, WALL_0 + world.now + self.skew_us):
            self.perform(effect)
        self.arm()

    def perform(self, effect: Any) -> None:
        world = self.world
        match effect:
            case Send(to, message):
                world.carry(self.name, to, MessageReceived(self.name, message), in_order=True)
            case SendGossip(to, message):
                world.carry(self.name, to, FromGossip(self.name, message), in_order=False)
            case Persist():
                self.free_at = max(self.free_at, world.now) + world.rng.between(*world.disk_us)
                world.at(self.free_at, self.finished, self.disk.lives, effect)
            case SendReply(token, reply):
                world.at(world.now + world.latency(), world.answered, token, reply)
            case Trace(event, fields):
                world.traces.append((world.now, self.name, event, fields))
            case SeedsUnreachable():
                self.kill()
            case _:
                world.traces.append((world.now, self.name, "verdict", {"of": effect.subject, "dead": effect.convicted}))

    def finished(self, life: int, work: Persist) -> None:
        if life == self.disk.lives and self.node is not None:
            self.disk.write(work)
            self.post(life, Persisted(work.write_id))

    def arm(self) -> None:
        if self.node is None:
            return  # it has given up
        self.timer += 1
        self.world.at(max(self.world.now, self.node.deadline()), self.fired, self.timer)

    def fired(self, timer: int) -> None:
        if timer == self.timer and self.node is not None and self.paused_at is None:
            self.take(Tick())


class World:
    """The cluster. Only `run_ms` and `call` advance time; other methods act immediately."""

    def __init__(self, seed: int, policy: Policy, ring: Mapping[NodeId, RingEntry] | None = None) -> None:
        self.seed, self.policy, self.ring = seed, policy, dict(ring or members())
        self.now = 0
        self.rng = SeededRng(seed, "world")
        self.disk_us = (300, 1_000)  # how long a transaction takes
        self.cut: set[tuple[NodeId, NodeId]] = set()
        self.traces: list[tuple[int, NodeId, str, dict[str, Any]]] = []
        self._heap: list[tuple[int, int, Callable[..., None], tuple[Any, ...]]] = []
        self._order = self._token = 0
        self._last: dict[tuple[NodeId, NodeId], int] = {}
        self._waiting: dict[int, Callable[[Reply | None], None]] = {}
        self.seeds: tuple[NodeId, ...] | None = None  # the peers that a node must reach when it restarts
        self.processes = {name: Process(self, name) for name in self.ring}
        for process in self.processes.values():
            process.start()

    def at(self, when: int, then: Callable[..., None], *arguments: Any) -> None:
        self._order += 1
        heappush(self._heap, (when, self._order, then, arguments))

    def run_ms(self, ms: int) -> None:
        end = self.now + ms * MS
        while self._heap and self._heap[0][0] <= end:
            self.now, _, then, arguments = heappop(self._heap)
            then(*arguments)
        self.now = end

    def latency(self) -> int:
        return self.rng.between(150, 500)

    def carry(self, source: NodeId, target: NodeId, input: Any, *, in_order: bool) -> None:
        if (source, target) in self.cut:
            return
        when = self.now + self.latency()
        if in_order:
            when = self._last[source, target] = max(when, self._last.get((source, target), 0))
        self.at(when, self._arrive, source, target, self.processes[target].disk.lives if in_order else 0, input)

    def _arrive(self, source: NodeId, target: NodeId, life: int, input: Any) -> None:
        if (source, target) not in self.cut:
            self.processes[target].post(life, input)

    # ---- clients ------------------------------------------------------------------------------------------------

    def ask(
        self, node: NodeId, request: Request, then: Callable[[Reply | None], None], patience_ms: int = 2_000
    ) -> None:
        """Send a request. `then` receives None on a timeout or a lost connection."""
        self._token += 1
        self._waiting[self._token] = then
        self.at(
            self.now + self.latency(),
            self.processes[node].post,
            self.processes[node].disk.lives,
            RequestReceived(self._token, request),
        )
        self.at(self.now + patience_ms * MS, self.answered, self._token, None)

    def answered(self, token: int, reply: Reply | None) -> None:
        then = self._waiting.pop(token, None)
        if then is not None:
            then(reply)

    def call(self, node: NodeId, request: Request, patience_ms: int = 2_000) -> Reply | None:
        """Send a request, and advance time until it completes."""
        heard: list[Reply | None] = []
        self.ask(node, request, heard.append, patience_ms)
        while not heard:
            self.run_ms(1)
        return heard[0]

    def traced(self, event: str) -> list[dict[str, Any]]:
        return [fields for _, _, name, fields in self.traces if name == event]
