"""The simulated disk: a crash keeps durable writes, and may lose or tear the others."""

from collections.abc import Callable

from cluster.core.raft.messages import Entry, HardState
from cluster.core.raft.ready import Persist
from cluster.sim.machines.disk import SEGMENT_BYTES, Disk
from cluster.sim.rng import SeededRng


class Bench:
    """A disk with its pending completions and the tokens that it reported durable."""

    def __init__(self, seed: int = 1) -> None:
        self.due: list[tuple[int, Callable[[int], None], int]] = []
        self.durable: list[int] = []
        self.disk = Disk("n1", 100, SeededRng(seed, "disk"), lambda *what: self.due.append(what), self.durable.append)

    def tick(self) -> None:
        _, act, argument = self.due.pop(0)
        act(argument)


def entry(index: int, size: int = 10) -> Persist:
    return Persist(index, HardState(1, "n1") if index == 1 else None, None, index, (Entry(1, 1, bytes(size)),))


def test_write_is_durable_only_after_completion() -> None:
    bench = Bench()
    bench.disk.submit(entry(1))
    assert bench.durable == []
    assert not bench.disk.idle
    bench.tick()
    assert bench.durable == [1]
    assert bench.disk.idle
    assert len(bench.disk.recover().entries) == 1


def test_writes_submitted_during_a_write_are_batched() -> None:
    bench = Bench()
    for index in (1, 2, 3):
        bench.disk.submit(entry(index))
    bench.tick()
    bench.tick()
    assert bench.durable == [1, 3]
    assert bench.due == []


def test_crash_keeps_durable_entries_and_any_prefix_of_the_rest() -> None:
    kept = set()
    for seed in range(60):
        bench = Bench(seed)
        bench.disk.submit(entry(1))
        bench.tick()
        for index in (2, 3, 4, 5):
            bench.disk.submit(entry(index, 700))
        bench.tick()  # 2 is durable, 3 to 5 are in flight
        bench.disk.crash()
        recovered = bench.disk.recover()
        assert recovered.hard == HardState(1, "n1")
        assert [len(e.data) for e in recovered.entries] == [10, *[700] * (len(recovered.entries) - 1)]
        kept.add(len(recovered.entries))
        bench.tick()
        assert bench.durable == [1, 2], "a crashed process receives no completion"
    assert kept == {2, 3, 4, 5}


def test_hung_disk_resumes_when_healed_and_loses_pending_writes_in_a_crash() -> None:
    bench = Bench()
    bench.disk.set_fault("hang", 0)
    bench.disk.submit(entry(1))
    assert bench.due == []
    bench.disk.set_fault("ok", 0)
    bench.tick()
    assert bench.durable == [1]
    bench.disk.set_fault("hang", 0)
    bench.disk.submit(entry(2))
    bench.disk.crash()
    assert len(bench.disk.recover().entries) == 1


def test_log_is_recovered_across_segments() -> None:
    bench = Bench()
    count = 3 * SEGMENT_BYTES // 1_000
    for index in range(1, count + 1):
        bench.disk.submit(entry(index, 1_000))
        bench.tick()
    assert len(bench.disk.recover().entries) == count
