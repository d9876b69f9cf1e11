"""ReadIndex rounds and their confirmation."""

from cluster.core.raft.read_index import ReadIndexQueue
from cluster.core.raft.ready import ReadReady, ReadRejected


def test_round_confirms_only_reads_that_arrived_before_it() -> None:
    reads = ReadIndexQueue()
    reads.add(1)
    reads.begin_round(seq=5, commit=10)
    reads.add(2)
    assert not reads.wants_broadcast()  # one round at a time: the next is shared by all that arrive meanwhile
    assert reads.confirm(4) == []
    assert reads.confirm(5) == [ReadReady(1, 10)]
    assert reads.wants_broadcast()
    reads.begin_round(seq=6, commit=12)
    assert reads.confirm(9) == [ReadReady(2, 12)]
    assert len(reads) == 0


def test_pause_discards_open_rounds_but_keeps_their_reads() -> None:
    reads = ReadIndexQueue()
    reads.add(1)
    reads.begin_round(5, 10)
    reads.add(2)
    reads.requeue()
    assert reads.confirm(99) == []
    reads.begin_round(6, 11)
    assert reads.confirm(6) == [ReadReady(1, 11), ReadReady(2, 11)]


def test_step_down_rejects_each_pending_read_once() -> None:
    reads = ReadIndexQueue()
    reads.add(1)
    reads.begin_round(5, 10)
    reads.add(2)
    assert reads.reject_all("gone") == [ReadRejected(1, "gone"), ReadRejected(2, "gone")]
    assert reads.reject_all("gone") == []
    assert reads.confirm(5) == []
