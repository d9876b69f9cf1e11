"""Runs clients against a ring store under random partitions, pauses and kills, and counts consistency violations.

`stale`: a read returned an older cell than one acknowledged before the read began. Or it returned the value of a write
that was acknowledged before a second write began, although the second was acknowledged before the read began.

`backwards`: a read returned an older cell than a read that ended before it began, or a value that such a read had seen
replaced.

Cells are compared as replicas compare them. Start and end times are in true time.
"""

import msgspec

from cluster.core.policy import Policy, RingstorePolicy
from cluster.core.ringstore.cells import Cell, supersedes
from cluster.core.ringstore.messages import Read, Reply, Write
from cluster.core.types import MS
from cluster.sim.rng import SeededRng
from tests.cluster.core.ringstore.world import WALL_0, World, members

KEYS = 8
SLOW_DISK_US = (5_000, 30_000)
CLIENTS = 4
CHAOS_MS = 12_000
QUIET_MS = 6_000
# Shorter than many pauses, so a request that a client has retried elsewhere may still wait in a paused node's socket.
WRITE_PATIENCE_MS = 700


class ClientWrite(msgspec.Struct):
    """One write of a client: when it began, its stamp, and when it was first acknowledged."""

    began: int
    stamp: int
    acked: int = 0


class Outcome(msgspec.Struct):
    reads: int = 0
    acknowledged: int = 0
    stale: int = 0
    backwards: int = 0
    apart: int = 0  # keys on which their replicas differ in the end
    lost: int = 0  # keys whose newest acknowledged cell, or a newer one, is on no replica
    invented: int = 0  # cells on disks under a stamp that no client gave
    idle: int = 0  # nodes that are not serving at the end


class Client:
    """Sends one operation at a time through a random node. A write with an unknown outcome keeps its timestamp."""

    def __init__(self, chaos: Chaos, number: int) -> None:
        self.chaos, self.number = chaos, number
        self.rng = SeededRng(chaos.world.seed, "client", number)
        self.last = 0

    def next(self) -> None:
        world = self.chaos.world
        if world.now > self.chaos.ends:
            return
        key = f"k{self.rng.randrange(self.chaos.keys)}"
        if self.rng.chance(0.4):
            stamp = self.stamp()
            value = f"{self.number}.{stamp}"
            self.chaos.made[value] = ClientWrite(world.now, stamp)
            self.write(Write(key, {"v": value}, self.chaos.write_level, stamp), 5)
        else:
            self.read(key)

    def stamp(self) -> int:
        self.last = max(self.last + 1, WALL_0 + self.chaos.world.now)
        return self.last

    def write(self, write: Write, tries: int) -> None:
        def heard(reply: Reply | None) -> None:
            if reply is not None and reply.outcome == "ok":
                self.chaos.acked(write.key, Cell(reply.stamp, write.values["v"]))
            elif tries > 1:
                again = msgspec.structs.replace(write, timestamp=self.stamp()) if self.chaos.restamp else write
                self.chaos.world.at(self.chaos.world.now + 50 * MS, self.write, again, tries - 1)
                return
            self.pause()

        self.chaos.world.ask(self.node(), write, heard, WRITE_PATIENCE_MS)

    def read(self, key: str) -> None:
        acked, seen = self.chaos.newest_acked.get(key), self.chaos.newest_seen.get(key)
        began, replaced = self.chaos.latest_begun.get(key, 0), frozenset(self.chaos.replaced.get(key, ()))

        def heard(reply: Reply | None) -> None:
            if reply is not None and reply.outcome == "ok":
                cell = reply.cells.get("v")
                self.chaos.outcome.backwards += cell is not None and cell.value in replaced
                self.chaos.check_read(key, cell, acked, seen, began)
            self.pause()

        self.chaos.world.ask(self.node(), Read(key, self.chaos.read_level), heard)

    def pause(self) -> None:
        self.chaos.world.at(self.chaos.world.now + self.rng.between(1, 20) * MS, self.next)

    def node(self) -> str:
        return self.rng.choice(tuple(self.chaos.world.processes))


class Chaos:
    """One seeded run. Fewer keys and slower disks increase concurrency, which makes violations more likely.

    `restamp` injects a client bug: a new timestamp for each attempt.
    """

    def __init__(
        self,
        seed: int,
        policy: RingstorePolicy,
        levels: tuple[str, str] = ("QUORUM", "QUORUM"),
        nodes: int = 3,
        keys: int = KEYS,
        *,
        slow_disks: bool = False,
        restamp: bool = False,
    ) -> None:
        self.policy, self.keys, self.restamp = policy, keys, restamp
        self.write_level, self.read_level = levels
        self.world = World(seed, Policy(ringstore=policy), members(nodes))
        if slow_disks:
            self.world.disk_us = SLOW_DISK_US
        self.rng = SeededRng(seed, "chaos")
        self.newest_acked: dict[str, Cell] = {}
        self.newest_seen: dict[str, Cell] = {}
        self.replaced: dict[str, set[str | None]] = {}  # key -> values that a later read found replaced
        self.made: dict[str, ClientWrite] = {}  # value -> its write
        self.latest_begun: dict[str, int] = {}  # of the acknowledged writes of a key
        self.outcome = Outcome()
        self.ends = 0

    def run(self) -> Outcome:
        world = self.world
        world.run_ms(3_000)
        self.ends = world.now + CHAOS_MS * MS
        for number in range(CLIENTS):
            Client(self, number).next()
        while world.now < self.ends:
            world.run_ms(self.rng.between(100, 900))
            self.inject_fault()
        world.cut.clear()
        for process in world.processes.values():
            if process.node is None:
                process.start()
            elif process.paused_at is not None:
                process.resume()
        world.run_ms(QUIET_MS)
        self.look_at_disks()
        return self.outcome

    def inject_fault(self) -> None:
        """Change one process or link at random. Most faults are healed again soon."""
        world = self.world
        process = self.rng.choice(tuple(world.processes.values()))
        if process.node is None:
            process.start()
        elif process.paused_at is not None:
            process.resume()
        else:
            other = self.rng.choice([name for name in world.processes if name != process.name])
            match self.rng.randrange(16):
                case 0 | 1:
                    process.kill()
                case 2 | 3 | 4 | 5 | 6 | 7:
                    process.pause()
                case 8 | 9 | 10 | 11:
                    world.cut.add((process.name, other))
                case 12:  # a power failure
                    for each in world.processes.values():
                        each.kill()
                case _:
                    world.cut.clear()

    def acked(self, key: str, cell: Cell) -> None:
        self.outcome.acknowledged += 1
        self.newest_acked[key] = newer(self.newest_acked.get(key), cell)
        made = self.made[cell.value or ""]
        made.acked = made.acked or self.world.now
        self.latest_begun[key] = max(self.latest_begun.get(key, 0), made.began)

    def check_read(self, key: str, cell: Cell | None, acked: Cell | None, seen: Cell | None, began: int) -> None:
        """Check a read. `began` is the latest start time among the writes acknowledged before it."""
        self.outcome.reads += 1
        overtaken = cell is not None and 0 < self.made[cell.value or ""].acked < began
        self.outcome.stale += overtaken or older(cell, acked)
        self.outcome.backwards += older(cell, seen)
        if cell is not None and seen is not None and supersedes(cell, seen) and cell.value != seen.value:
            self.replaced.setdefault(key, set()).add(seen.value)
        if cell is not None:
            self.newest_seen[key] = newer(self.newest_seen.get(key), cell)

    def look_at_disks(self) -> None:
        stores = [process.node.store for process in self.world.processes.values() if process.node is not None]
        serving = [store for store in stores if store.is_serving]
        self.outcome.idle = len(self.world.processes) - len(serving)
        held: dict[str, list[Cell | None]] = {}
        for key in (f"k{i}" for i in range(self.keys)):
            replicas = serving[0].placement.of(key).natural
            held[key] = [self.world.processes[node].disk.rows.get(key, {}).get("v") for node in replicas]
        self.outcome.apart = sum(
            len({(cell.stamp, cell.value) if cell else None for cell in cells}) > 1 for cells in held.values()
        )
        stamps = {made.stamp for made in self.made.values()}
        self.outcome.invented = sum(
            cell is not None and cell.stamp not in stamps for cells in held.values() for cell in cells
        )
        self.outcome.lost = sum(
            all(older(cell, acked) for cell in held[key]) for key, acked in self.newest_acked.items()
        )


def older(cell: Cell | None, than: Cell | None) -> bool:
    return than is not None and (cell is None or supersedes(than, cell))


def newer(one: Cell | None, other: Cell) -> Cell:
    return other if one is None or supersedes(other, one) else one
