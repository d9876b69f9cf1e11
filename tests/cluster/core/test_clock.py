"""The node clock under skew and drift, and pause detection."""

from hypothesis import given
from hypothesis import strategies as st

from cluster.core.clock import NodeClock, PauseDetector
from cluster.core.types import MS, SECOND

T0 = 1_000 * SECOND


def test_clock_without_faults_matches_true_time() -> None:
    clock = NodeClock(T0)
    assert clock.now(T0 + 5) == T0 + 5
    assert clock.offset_us(T0 + 5) == 0


def test_skew_steps_the_clock_forward() -> None:
    clock = NodeClock(T0)
    clock.set_fault(500 * MS, 1.0, T0)
    assert clock.offset_us(T0) == 500 * MS


def test_removing_skew_keeps_timers_running() -> None:
    clock = NodeClock(T0)
    clock.set_fault(3_600 * SECOND, 1.0, T0)
    ahead = clock.now(T0)
    clock.set_fault(0, 1.0, T0 + SECOND)
    assert clock.offset_us(T0 + SECOND) == 0, "the clock is right again"
    assert clock.now(T0 + SECOND) == ahead + SECOND, "and no time has been taken back"
    assert clock.now(T0 + 2 * SECOND) == ahead + 2 * SECOND


def test_a_deadline_from_before_a_step_back_is_kept() -> None:
    clock = NodeClock(T0)
    deadline = clock.now(T0) + 100 * MS
    clock.set_fault(-3_600 * SECOND, 1.0, T0 + 40 * MS)
    assert clock.offset_us(T0 + 40 * MS) == -3_600 * SECOND
    assert clock.until(deadline, T0 + 40 * MS) == 60 * MS + 1
    assert clock.until(deadline, T0 + 100 * MS) == 0


def test_forward_step_advances_protocol_time() -> None:
    clock = NodeClock(T0)
    deadline = clock.now(T0) + 100 * MS
    clock.set_fault(200 * MS, 1.0, T0)
    assert clock.until(deadline, T0) == 0


def test_drift_accumulates_and_the_offset_remains() -> None:
    clock = NodeClock(T0)
    clock.set_fault(0, 1.5, T0)
    assert clock.now(T0 + 2 * SECOND) == T0 + 3 * SECOND
    assert clock.until(T0 + 6 * SECOND, T0 + 2 * SECOND) == 2 * SECOND + 1
    clock.set_fault(0, 1.0, T0 + 2 * SECOND)
    assert clock.offset_us(T0 + 9 * SECOND) == 1 * SECOND


def test_extreme_drift_is_clamped() -> None:
    clock = NodeClock(T0)
    clock.set_fault(0, -3.0, T0)
    assert clock.now(T0 + SECOND) >= T0
    assert clock.until(T0 + SECOND, T0) > 0


@given(
    st.lists(
        st.tuples(
            st.integers(0, SECOND), st.integers(-2 * SECOND, 2 * SECOND), st.sampled_from([0.5, 0.98, 1.0, 1.02, 3.0])
        ),
        max_size=20,
    )
)
def test_protocol_time_never_decreases_or_stops(steps: list[tuple[int, int, float]]) -> None:
    clock, true, last = NodeClock(T0), T0, T0
    for wait, skew, drift in steps:
        true += wait
        assert clock.now(true) >= last
        clock.set_fault(skew, drift, true)
        last = clock.now(true)
        deadline = last + 77 * MS
        # After any steps, a timer waits only for its duration at the current rate.
        assert clock.until(deadline, true) <= 77 * MS / drift + 2
        assert clock.now(true + clock.until(deadline, true)) >= deadline


def test_long_gap_is_a_pause_but_scheduling_delay_is_not() -> None:
    watch = PauseDetector(100 * MS, T0)
    assert watch.tick(T0 + watch.interval_us + 60 * MS) == 0
    last = T0 + watch.interval_us + 60 * MS
    assert watch.gap_us(last + 2 * SECOND) == 2 * SECOND
    assert watch.tick(last + 2 * SECOND) == 2 * SECOND
    assert watch.tick(last + 2 * SECOND + 1) == 0
