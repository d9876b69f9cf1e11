"""The delay queue is FIFO regardless of delays, loses nothing during a partition, and is bounded."""

import random

import hypothesis
import hypothesis.strategies as st

from cluster.faults.plan import LinkFault
from cluster.user_systems.proxy.delay_queue import WAITING_BYTES_MAX, DelayQueue

HEALTHY = LinkFault("a", "b")
CUT = LinkFault("a", "b", cut=True)
SLOW = LinkFault("a", "b", delay_us=1_000, jitter_us=900)


def lane(fault: LinkFault = HEALTHY, *, lossy: bool = False) -> DelayQueue:
    made = DelayQueue(random.Random(1), lossy=lossy)
    made.set_fault(fault)
    return made


def test_healthy_link_forwards_immediately() -> None:
    way = lane()
    way.put(b"a", 5)
    assert way.next_due_us == 5
    assert way.take(5) == [b"a"]
    assert way.next_due_us is None


@hypothesis.given(st.lists(st.tuples(st.integers(0, 2_000), st.booleans()), max_size=40), st.integers(0, 1_000))
def test_order_is_kept_under_any_delay_or_partition(steps: list[tuple[int, bool]], seed: int) -> None:
    way, now, got = DelayQueue(random.Random(seed), lossy=False), 0, []
    for number, (pause_us, cut) in enumerate(steps):
        now += pause_us
        way.set_fault(CUT if cut else SLOW)
        way.put(b"%d " % number, now)
        got += way.take(now)
    way.set_fault(HEALTHY)
    got += way.take(now + 2_000)
    assert got == [b"%d " % number for number in range(len(steps))]


def test_delays_stay_within_the_jitter_range() -> None:
    way = lane(SLOW)
    due = []
    for at in range(0, 1_000_000, 10_000):  # far enough apart not to wait for each other
        way.put(b"x", at)
        assert way.next_due_us is not None
        due.append(way.next_due_us - at)
        way.take(at + 2_000)
    assert 100 <= min(due) < 500
    assert 1_500 < max(due) <= 1_900


def test_partition_holds_all_data_and_eof() -> None:
    way = lane()
    way.put(b"a", 0)
    way.set_fault(CUT)
    way.put(b"b", 1)
    way.end()
    assert way.take(10) == []
    assert way.next_due_us is None
    assert not way.finished
    way.set_fault(HEALTHY)
    assert way.take(10) == [b"a", b"b"]
    assert way.finished


def test_eof_is_delivered_last() -> None:
    way = lane(LinkFault("a", "b", delay_us=100))
    way.put(b"a", 0)
    way.end()
    assert not way.finished
    assert way.take(99) == []
    assert way.take(100) == [b"a"]
    assert way.finished


def test_loss_drops_messages_but_never_stream_bytes() -> None:
    losing = LinkFault("a", "b", loss=0.5)
    for lossy, least, most in ((True, 60, 140), (False, 200, 200)):
        way = lane(losing, lossy=lossy)
        for number in range(200):
            way.put(b"%d" % number, 0)
        assert least <= len(way.take(0)) <= most


def test_queue_is_bounded() -> None:
    way = lane(CUT)
    for _ in range(WAITING_BYTES_MAX // 1_024):
        way.put(bytes(1_024), 0)
    assert not way.full
    way.put(b"x", 0)
    assert way.full
    way.set_fault(HEALTHY)
    way.take(0)
    assert not way.full
