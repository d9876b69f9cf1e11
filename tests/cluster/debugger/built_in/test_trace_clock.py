"""Host times convert to trace times, which stop during a freeze."""

import pytest

from cluster.debugger.built_in.trace_clock import TraceClock


@pytest.mark.parametrize(("host_us", "trace_us"), [(1_050, 50), (1_200, 100), (1_350, 150), (1_500, 200), (2_010, 210)])
def test_past_time_is_not_shifted_by_later_freezes(host_us, trace_us):
    clock = TraceClock(1_000)
    for start_us, end_us in ((1_100, 1_300), (1_400, 2_000)):
        clock.freeze(start_us)
        clock.unfreeze(end_us)
    assert clock.to_trace_time(host_us) == trace_us
