"""Measurement of gaps and outages in a client history."""

from cluster.check.availability import OUTAGE_MIN_US, Availability, GapMeter, Outage
from cluster.core.types import MS
from cluster.telemetry.history.history_line import HistoryLine


def lines(text: str) -> list[HistoryLine]:
    """`at_ms process kind`, one per record."""
    records = (record.split() for record in text.splitlines() if record.strip())
    return [HistoryLine(int(process), kind, "read", "x", (), int(at) * MS, "n1") for at, process, kind in records]


def measure_availability(lines: list[HistoryLine], outage_min_us: int = OUTAGE_MIN_US) -> Availability:
    meter = GapMeter(outage_min_us)
    for line in lines:
        meter.feed(line)
    return meter.snapshot()


def test_healthy_run_has_no_outage() -> None:
    measured = measure_availability(lines("0 1 invoke\n10 1 ok\n5000 1 invoke\n5020 1 ok"))
    assert (measured.longest_gap_us, measured.unavailable_ms, measured.outages) == (20 * MS, 0, ())


def test_gap_runs_from_first_invocation_to_next_ok() -> None:
    measured = measure_availability(lines("0 1 invoke\n10 1 ok\n100 1 invoke\n400 1 fail\n450 1 invoke\n900 1 ok"))
    assert measured.outages == (Outage(100 * MS, 900 * MS),)
    assert measured.unavailable_ms == 800


def test_operation_pending_at_the_last_ok_waits_from_then() -> None:
    measured = measure_availability(lines("0 1 invoke\n5 2 invoke\n10 1 ok\n700 2 ok"))
    assert measured.outages == (Outage(10 * MS, 700 * MS),)


def test_failures_and_timeouts_count_as_unavailable() -> None:
    for refusal in ("fail", "info"):
        text = "0 1 invoke\n" + "".join(f"{at} 1 {refusal}\n{at + 50} 1 invoke\n" for at in range(100, 1_100, 100))
        assert measure_availability(lines(text + "1200 1 ok")).unavailable_ms == 1_200


def test_gap_starts_when_distance_allows_the_first_response() -> None:
    def measure_ms(text: str) -> int:
        meter = GapMeter(predict_distance_us=lambda line: line.process * 200 * MS)
        for line in lines(text):
            meter.feed(line)
        return meter.snapshot().unavailable_ms

    assert measure_ms("0 2 invoke\n10 1 invoke\n215 1 ok\n405 2 ok") == 0
    assert measure_ms("0 2 invoke\n10 1 invoke\n900 1 ok\n905 2 ok") == 690


def test_stopped_workload_is_not_an_outage() -> None:
    measured = measure_availability(lines("0 1 invoke\n600 1 fail\n60000 1 invoke\n60010 1 ok"))
    assert measured.outages == (Outage(0, 600 * MS),)


def test_unfinished_gap_ends_at_the_last_record() -> None:
    measured = measure_availability(lines("0 1 invoke\n10 1 ok\n20 1 invoke\n800 1 info"))
    assert measured.unavailable_ms == 780


def test_short_gaps_are_not_summed_but_the_longest_is_reported() -> None:
    text = "0 1 invoke\n80 1 ok\n90 1 invoke\n180 1 ok"
    measured = measure_availability(lines(text))
    assert (measured.unavailable_ms, measured.longest_gap_us) == (0, 90 * MS)
    assert measure_availability(lines(text), outage_min_us=50 * MS).unavailable_ms == 170


def test_slow_workload_that_always_fails_fast_is_an_outage() -> None:
    text = "".join(f"{at} 1 invoke\n{at + 1} 1 fail\n" for at in range(0, 5_000, 500))
    assert measure_availability(lines(text + "5000 1 invoke\n5001 1 ok")).outages == (Outage(0, 5_001 * MS),)


def test_no_requests_means_no_outage() -> None:
    assert measure_availability([]).unavailable_ms == 0
