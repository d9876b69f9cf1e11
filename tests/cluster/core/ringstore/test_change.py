"""Reads and writes during a ring change, while coordinators have different views of the ring.

There are six nodes and three replicas. `n4` was removed and is rejoining; `n5` replaced it in the meantime. The test
row belongs to `n2`, `n3` and `n5` before the change, and to `n2`, `n3` and `n4` after it. Partitions determine which
two replicas form the quorum.
"""

from collections.abc import Callable

import pytest

from cluster.core.policy import DetectPolicy, Policy, RingstorePolicy
from cluster.core.ringstore.messages import Read, Reply, Write
from tests.cluster.core.ringstore import injected_bugs
from tests.cluster.core.ringstore.world import World, members

pytestmark = pytest.mark.exhaustive

Plant = Callable[[pytest.MonkeyPatch], None]


class Change:
    """A ring in which `n4` has streamed the test row but still waits for another range from `n1`, so it is not read."""

    def __init__(self, *deaf: str) -> None:
        """Set up the rejoin. The nodes in `deaf` never learn of it."""
        store = RingstorePolicy(removal_on_suspicion=True, repair_every_us=0, hints="off")
        self.lab = lab = World(
            1, Policy(ringstore=store, detect=DetectPolicy(decider="timeout", timeout_us=1_000_000)), members(6)
        )
        lab.run_ms(3_000)
        placement = lab.processes["n1"].node.store.placement
        self.key = next(
            key for key in (f"k{i}" for i in range(1_000)) if placement.of(key).natural == ("n2", "n3", "n4")
        )
        assert self.write("n2", "old").outcome == "ok"
        lab.processes["n4"].kill()
        lab.run_ms(5_000)
        self.deaf(*deaf)
        lab.processes["n4"].start()
        while lab.processes["n4"].node.store.is_serving:  # until it hears that it is out
            lab.run_ms(1)
        lab.processes["n1"].pause()
        lab.run_ms(500)
        assert lab.processes["n4"].disk.rows[self.key]["v"].value == "old"
        assert not lab.traced("joined")

    def joins(self) -> None:
        self.lab.processes["n1"].resume()
        while not self.lab.traced("joined"):
            self.lab.run_ms(1)

    def deaf(self, *nodes: str) -> None:
        """Stop ring updates from reaching the given nodes."""
        for node in nodes:
            self.lab.processes[node].node._sync_ring_from_gossip = lambda *_: None

    def write(self, through: str, value: str, without: tuple[str, ...] = ()) -> Reply:
        return self._ask(through, Write(self.key, {"v": value}, "QUORUM"), without)

    def read(self, through: str, without: tuple[str, ...] = ()) -> str | None:
        """The value; None for a read that failed."""
        reply = self._ask(through, Read(self.key, "QUORUM"), without)
        return reply.cells["v"].value if reply.outcome == "ok" else None

    def _ask(self, through: str, request: Read | Write, without: tuple[str, ...]) -> Reply:
        """Send a request while the coordinator is partitioned from the nodes in `without`."""
        self.lab.cut = {pair for node in without for pair in ((through, node), (node, through))}
        reply = self.lab.call(through, request)
        self.lab.cut = set()
        assert reply is not None
        return reply


@pytest.mark.parametrize("returns", [None, injected_bugs.comes_back_with_its_rows], ids=["empty", "with its rows"])
@pytest.mark.parametrize(
    ("plant", "then"), [(None, "new"), (injected_bugs.answers_before_pending_replicas_know, "old")]
)
def test_reads_stay_monotonic_across_a_ring_change(
    returns: Plant | None, plant: Plant | None, then: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One replica has an unacknowledged write. A read finds it and repairs a majority of the old ring, `n2` and `n5`.

    `n3` and `n4` are a majority of the new ring, and lack the write unless the pending replica was repaired too. It
    makes no difference whether `n4` rejoins empty or with its rows, which are older than the write.
    """
    for each in (returns, plant):
        if each is not None:
            each(monkeypatch)
    change = Change()
    assert change.write("n2", "new", without=("n3", "n4", "n5")).outcome == "unknown"
    assert change.read("n5", without=("n3",)) == "new"
    change.joins()
    change.lab.run_ms(500)
    assert change.read("n3", without=("n2",)) == then


@pytest.mark.parametrize(("plant", "then"), [(None, "new"), (injected_bugs.forgets_whose_place_it_takes, "old")])
def test_displaced_replica_gets_writes_until_all_read_the_rejoined_node(
    plant: Plant | None, then: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if plant is not None:
        plant(monkeypatch)
    change = Change()
    change.deaf("n5", "n6")
    change.joins()
    assert change.write("n4", "new", without=("n2",)).outcome == "ok"
    assert change.read("n6", without=("n3",)) == then


@pytest.mark.parametrize(("plant", "then"), [(None, None), (injected_bugs.answers_for_others, "old")])
def test_former_replica_serves_no_reads(plant: Plant | None, then: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    if plant is not None:
        plant(monkeypatch)
    change = Change("n6")
    change.joins()
    change.lab.run_ms(1_000)
    assert change.write("n3", "new", without=("n2",)).nodes == ("n3", "n4")
    assert change.read("n6", without=("n3",)) == then
    assert change.read("n6") == "new"


@pytest.mark.parametrize(("plant", "outcome"), [(None, "unknown"), (injected_bugs.takes_writes_for_others, "ok")])
def test_former_replica_does_not_acknowledge_writes(
    plant: Plant | None, outcome: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if plant is not None:
        plant(monkeypatch)
    change = Change("n6")
    change.joins()
    change.lab.run_ms(1_000)
    assert change.write("n6", "new", without=("n3", "n4")).outcome == outcome
    assert change.read("n3", without=("n2",)) == "old"
