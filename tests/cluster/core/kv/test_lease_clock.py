"""The leader's lease clock: monotonic across leaders, and proposing timestamps only when an expiry is due."""

from cluster.core.kv.lease_clock import PROPOSAL_RETRY_US, LeaseClock
from cluster.core.kv.ops import Grant, Stamped, decode_command
from cluster.core.types import SECOND, Micros


class TimedStore:
    def __init__(self, time_us: Micros, due_us: Micros | None = None) -> None:
        self.time_us, self._due_us = time_us, due_us

    def due_us(self) -> Micros | None:
        return self._due_us


def test_clock_resumes_from_the_last_applied_time() -> None:
    clock = LeaseClock()
    assert clock.read(100 * SECOND, TimedStore(7 * SECOND)) == 7 * SECOND
    assert clock.read(101 * SECOND, TimedStore(7 * SECOND)) == 8 * SECOND
    # An entry from an earlier term is applied late, and has a later timestamp.
    assert clock.read(102 * SECOND, TimedStore(50 * SECOND)) == 50 * SECOND
    assert clock.read(103 * SECOND, TimedStore(50 * SECOND)) == 51 * SECOND


def test_forward_clock_step_does_not_expire_leases() -> None:
    clock, due_in_5s = LeaseClock(), TimedStore(0, due_us=5 * SECOND)
    assert clock.next_expiry_entry(100 * SECOND, due_in_5s) is None
    assert clock.next_expiry_entry(3_700 * SECOND, due_in_5s) is None
    for second in range(1, 5):
        assert clock.next_expiry_entry((3_700 + second) * SECOND, due_in_5s) is None
    assert clock.next_expiry_entry(3_705 * SECOND, due_in_5s) is not None


def test_time_without_a_leader_does_not_count() -> None:
    clock = LeaseClock()
    clock.read(100 * SECOND, TimedStore(7 * SECOND))
    clock.restart()
    assert clock.read(900 * SECOND, TimedStore(8 * SECOND)) == 8 * SECOND


def test_time_dependent_writes_are_stamped() -> None:
    assert decode_command(LeaseClock().encode_with_timestamp(Grant(SECOND), 5, TimedStore(9))) == Stamped(
        9, Grant(SECOND)
    )


def test_timestamp_is_proposed_once_when_an_expiry_is_due() -> None:
    clock = LeaseClock()
    assert clock.next_expiry_entry(0, TimedStore(0)) is None
    waiting = TimedStore(0, due_us=SECOND)
    assert clock.next_expiry_entry(SECOND - 1, waiting) is None
    entry = clock.next_expiry_entry(SECOND, waiting)
    assert entry is not None
    told = decode_command(entry)
    assert isinstance(told, Stamped)
    assert told.at_us >= SECOND
    assert clock.next_expiry_entry(SECOND + 1, waiting) is None  # under way
    assert clock.next_expiry_entry(SECOND + PROPOSAL_RETRY_US, waiting) is not None  # it must have been refused
