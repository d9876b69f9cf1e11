"""Round-trip times measured from the node's own messages."""

from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, Entry
from cluster.core.types import SECOND
from cluster.lab.node.round_trips import RttEstimator


def beat(seq: int) -> AppendEntries:
    return AppendEntries(1, 0, 0, (), 0, seq)


def answer(seq: int) -> AppendEntriesResponse:
    return AppendEntriesResponse(1, True, 0, 0, 0, seq)


def test_heartbeat_and_response_give_a_sample() -> None:
    trips = RttEstimator()
    trips.record_sent("n2", beat(1), 1_000)
    trips.record_sent("n2", beat(2), 1_200)
    trips.record_received("n2", answer(1), 1_800)
    assert trips.smoothed_rtt_us == {"n2": 800}
    trips.record_received("n2", answer(2), 9_000)
    assert trips.smoothed_rtt_us == {"n2": 800}, "one sample at a time"


def test_samples_are_smoothed() -> None:
    trips = RttEstimator()
    for seq, took in ((1, 800), (2, 1_600)):
        trips.record_sent("n2", beat(seq), seq * 10_000)
        trips.record_received("n2", answer(seq), seq * 10_000 + took)
    assert trips.smoothed_rtt_us == {"n2": 900}


def test_appends_are_not_sampled_because_they_include_disk_time() -> None:
    trips = RttEstimator()
    trips.record_sent("n2", AppendEntries(1, 0, 0, (Entry(1, 1, b""),), 0, 1), 0)
    trips.record_received("n2", answer(1), 500)
    assert trips.smoothed_rtt_us == {}


def test_lost_response_gives_no_sample_and_blocks_nothing() -> None:
    trips = RttEstimator()
    trips.record_sent("n2", beat(1), 0)
    trips.record_received("n2", answer(2), 900)
    assert trips.smoothed_rtt_us == {}
    trips.record_sent("n2", beat(3), 1_000)
    trips.record_sent("n2", beat(4), 1_000 + 6 * SECOND)
    trips.record_received("n2", answer(4), 1_700 + 6 * SECOND)
    assert trips.smoothed_rtt_us == {"n2": 700}
