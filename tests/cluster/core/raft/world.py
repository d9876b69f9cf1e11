"""A cluster of real Raft state machines on an in-memory network and disks, controlled by the test.

Nothing happens on its own: the test delivers, drops, persists and crashes. A crash keeps exactly the durable state and
loses the writes in flight.
"""

from collections import deque
from collections.abc import Sequence

import msgspec

from cluster.core.policy import RaftPolicy
from cluster.core.raft.machine import Raft
from cluster.core.raft.messages import Entry, EntryKind, HardState, RaftMessage, Snapshot
from cluster.core.raft.ready import (
    Compact,
    Persist,
    Persisted,
    RaftEvent,
    RaftInput,
    ReadReady,
    ReadRejected,
    Ready,
    Received,
    Tick,
)
from cluster.core.types import Micros, NodeId, Rng

Link = tuple[NodeId, NodeId]


class Disk:
    """Term, vote, snapshot and log of one node: `entries` follow `base` (index and term).

    `auto`: a write is durable at once; otherwise when the test says so.
    """

    def __init__(self) -> None:
        self.hard = HardState()
        self.snapshot: Snapshot | None = None
        self.base = (0, 0)
        self.entries: list[Entry] = []
        self.waiting: deque[Persist] = deque()
        self.auto = True

    def finish_one(self) -> int:
        """Make the oldest pending write durable, and return its token."""
        write = self.waiting.popleft()
        if write.snapshot is not None:
            self._store(write.snapshot, write.is_leader_snapshot)
        if write.truncate_from is not None:
            del self.entries[write.truncate_from - 1 - self.base[0] :]
        if write.entries:
            assert write.first_index == self.last_index + 1, "the log has a gap"
            self.entries.extend(write.entries)
        if write.snapshot is not None and not write.is_leader_snapshot:
            self._cut(write.keep_from)
        if write.hard_state is not None:
            assert write.hard_state.term >= self.hard.term, "the durable term fell"
            self.hard = write.hard_state
        return write.token

    @property
    def last_index(self) -> int:
        return self.base[0] + len(self.entries)

    def _store(self, snapshot: Snapshot, installed: bool) -> None:
        assert self.snapshot is None or snapshot.index > self.snapshot.index, "a snapshot takes the node back"
        self.snapshot = snapshot
        if installed:
            self.base, self.entries = (snapshot.index, snapshot.term), []

    def _cut(self, keep_from: int) -> None:
        """Forget what lies before `keep_from`."""
        gone = keep_from - 1 - self.base[0]
        if gone > 0:
            self.base, self.entries = (keep_from - 1, self.entries[gone - 1].term), self.entries[gone:]


class Member:
    """One node: its machine while it is up, its disk always, and what it reported."""

    def __init__(self) -> None:
        self.raft: Raft | None = None
        self.disk = Disk()
        self.events: list[RaftEvent] = []
        self.state = b""  # what the state machine holds: all commands so far
        self.applied: list[tuple[int, Entry]] = []
        self.reads: dict[int, ReadReady | ReadRejected] = {}


class Watcher:
    """Base class for checkers, with hooks that are called on every step of every node."""

    def started(self, world: World, node: NodeId) -> None:
        """Observe `node` starting from the state on its disk."""

    def stepped(self, world: World, node: NodeId, ready: Ready) -> None:
        """Observe the `ready` that a step of `node` returned."""

    def sent(self, source: NodeId, target: NodeId, message: RaftMessage) -> None:
        """Observe a message sent by `source`."""

    def crashed(self, node: NodeId) -> None:
        """Observe a crash of `node`, which keeps only its disk."""


class World:
    """`count` nodes (n1, n2, …), one clock, and a queue per directed link. The first `founders` nodes are voters."""

    def __init__(
        self,
        count: int,
        policy: RaftPolicy,
        rng: dict[NodeId, Rng],
        watchers: Sequence[Watcher] = (),
        founders: int = 0,
    ) -> None:
        self.voters = [f"n{number}" for number in range(1, count + 1)]
        self.founders = self.voters[: founders or count]
        self.policy, self.rng, self.watchers = policy, rng, watchers
        self.now: Micros = 0
        self.members = {node: Member() for node in self.voters}
        self.links: dict[Link, deque[RaftMessage]] = {
            (a, b): deque() for a in self.voters for b in self.voters if a != b
        }
        self.cut: set[Link] = set()
        for node in self.voters:
            self.start(node)

    # ---- nodes -----------------------------------------------------------------------------------------------

    def raft(self, node: NodeId) -> Raft:
        raft = self.members[node].raft
        assert raft is not None, f"{node} is down"
        return raft

    def up(self) -> list[NodeId]:
        return [node for node in self.voters if self.members[node].raft is not None]

    def start(self, node: NodeId) -> None:
        member = self.members[node]
        assert member.raft is None, f"{node} is up"
        disk = member.disk
        member.applied = []
        member.state = disk.snapshot.data if disk.snapshot else b""
        member.raft = Raft(
            node,
            self.founders,
            self.policy,
            self.rng[node],
            hard=disk.hard,
            entries=tuple(disk.entries),
            snapshot=disk.snapshot,
            base=disk.base,
        )
        for watcher in self.watchers:
            watcher.started(self, node)
        self.step(node, Tick())

    def crash(self, node: NodeId) -> None:
        member = self.members[node]
        member.raft = None
        member.disk.waiting.clear()
        for watcher in self.watchers:
            watcher.crashed(node)

    def step(self, node: NodeId, input: RaftInput) -> Ready:
        """Step one machine and perform its `Ready` in the documented order."""
        member = self.members[node]
        ready = self.raft(node).step(input, self.now)
        if ready.persist is not None:
            member.disk.waiting.append(ready.persist)
        for target, message in ready.sends:
            self._send(node, target, message)
        if ready.snapshot_to_restore is not None:
            member.state = ready.snapshot_to_restore.data
        commands = (entry.data for entry in ready.committed if entry.kind == EntryKind.COMMAND)
        member.state += b"".join(data + b" " for data in commands)
        member.applied.extend(enumerate(ready.committed, ready.committed_first))
        member.reads.update({outcome.context: outcome for outcome in ready.reads})
        member.events.extend(ready.events)
        for watcher in self.watchers:
            watcher.stepped(self, node, ready)
        if ready.persist is not None and member.disk.auto:
            self.persist(node)
        return ready

    def persist(self, node: NodeId, count: int = 1) -> None:
        """Make the oldest `count` writes of `node` durable, and notify the node."""
        disk = self.members[node].disk
        for _ in range(min(count, len(disk.waiting))):
            self.step(node, Persisted(disk.finish_one()))

    def compact(self, node: NodeId) -> Ready:
        """Snapshot everything that the node has applied."""
        member = self.members[node]
        index = self.raft(node).applied_index
        return self.step(node, Compact(index, member.state))

    def tick(self, node: NodeId, after_us: Micros = 0) -> None:
        self.now += after_us
        self.step(node, Tick())

    # ---- network ---------------------------------------------------------------------------------------------

    def _send(self, source: NodeId, target: NodeId, message: RaftMessage) -> None:
        for watcher in self.watchers:
            watcher.sent(source, target, message)
        if (source, target) not in self.cut:
            self.links[source, target].append(message)

    def busy_links(self) -> list[Link]:
        return [link for link, queue in self.links.items() if queue]

    def deliver_one(self, link: Link, position: int = 0) -> None:
        """Deliver one message of `link`: the oldest, or the one at `position`."""
        queue = self.links[link]
        message = queue[position]
        del queue[position]
        if link not in self.cut and self.members[link[1]].raft is not None:
            self.step(link[1], Received(link[0], message))

    def deliver(self, only: Link | None = None, limit: int = 100_000) -> None:
        """Deliver messages, including those sent in response, until the network (or one link) is idle."""
        for _ in range(limit):
            busy = [link for link in self.busy_links() if only is None or link == only]
            if not busy:
                return
            for link in busy:
                if self.links[link]:
                    self.deliver_one(link)
        raise AssertionError(f"the network did not become idle within {limit} rounds")

    def run(self, duration_us: Micros) -> None:
        """Run all live nodes on a network without delay, firing every timer and delivering every message."""
        end = self.now + duration_us
        self.deliver()
        while self.up():
            due = min(self.raft(node).deadline() for node in self.up())
            if due > end:
                break
            self.now = max(self.now, due)
            for node in self.up():
                if self.raft(node).deadline() <= self.now:
                    self.step(node, Tick())
            self.deliver()
        self.now = end

    def set_policy(self, **changes: object) -> None:
        """Set the policy for nodes that start later."""
        self.policy = msgspec.structs.replace(self.policy, **changes)
