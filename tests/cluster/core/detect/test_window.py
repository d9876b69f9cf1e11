"""The arrival window against textbook statistics."""

from statistics import fmean, pstdev

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.core.detect.window import MAX_INTERVAL_FACTOR, ArrivalWindow


def test_the_first_estimate_is_the_interval_plus_minus_a_quarter() -> None:
    window = ArrivalWindow(1_000, 100_000)
    assert (window.mean_us, window.std_us, len(window)) == (100_000, 25_000, 2)


@given(st.lists(st.integers(0, MAX_INTERVAL_FACTOR * 1_000), max_size=60), st.integers(2, 20))
def test_mean_and_deviation_over_the_newest(intervals: list[int], size: int) -> None:
    window = ArrivalWindow(size, 1_000)
    for interval in intervals:
        window.add(interval)
    kept = ([750, 1_250, *intervals])[-size:]
    assert len(window) == len(kept)
    assert window.mean_us == pytest.approx(fmean(kept), abs=1)
    assert window.std_us == pytest.approx(pstdev(kept), abs=2)


@pytest.mark.parametrize("absurd", [-1, MAX_INTERVAL_FACTOR * 1_000 + 1, 10**15])
def test_outlier_interval_is_dropped_and_counted(absurd: int) -> None:
    window = ArrivalWindow(10, 1_000)
    before = (window.mean_us, window.std_us, len(window))
    window.add(absurd)
    assert (window.mean_us, window.std_us, len(window), window.outlier_count) == (*before, 1)


def test_equal_intervals_leave_no_deviation_however_many() -> None:
    window = ArrivalWindow(100, 1_000)
    for _ in range(10_000):
        window.add(999)
    assert (window.mean_us, window.std_us) == (999, 0)


def test_rescaled_window_has_the_statistics_of_its_scaled_intervals() -> None:
    window = ArrivalWindow(10, 1_000)
    for interval in (900, 1_101):
        window.add(interval)
    rescaled = window.rescaled(3, 2_000)
    kept = [2_500, 1_800, 2_202]
    assert (len(rescaled), rescaled.mean_us, rescaled.std_us) == (3, int(fmean(kept)), int(pstdev(kept)))
