"""The times of steps, before and after the oldest ones are discarded."""

from cluster.debugger.traces.step_times import StepTimes


def build_times(*times_us):
    times = StepTimes()
    for at_us in times_us:
        times.add_step(at_us)
    return times


def test_time_never_decreases():
    assert build_times(10).add_step(5) == (2, 10)


def test_step_at_a_time_is_the_last_one_at_or_before_it():
    times = build_times(10, 10, 30)
    assert [times.step_at(at_us) for at_us in (0, 9, 10, 29, 30, 31)] == [0, 0, 2, 2, 3, None]


def test_discarding_keeps_step_numbers_and_the_requested_times():
    times = build_times(10, 20, 30, 40, 50, 60)
    times.discard_before(4, keep=[2, 5])
    times.discard_before(5, keep=[2])
    assert [times.time_of(step) for step in range(7)] == [0, 20, 20, 50, 50, 50, 60]
    assert [times.step_at(at_us) for at_us in (10, 30, 50, 60)] == [1, 4, 5, 6]
    assert times.add_step(70) == (7, 70)
