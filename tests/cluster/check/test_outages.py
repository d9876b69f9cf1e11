"""Outages and slow periods in a client history. Times are in milliseconds."""

import random
from itertools import pairwise

from cluster.check.outages import OutageMeter
from cluster.core.types import MS
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine


def list_lines(*requests):
    """Each request is (start, end, outcome), and then optionally the function and the error. It has its own process."""
    lines = []
    for process, (start_ms, end_ms, kind, *rest) in enumerate(requests):
        f = rest[0] if rest else "write"
        error = rest[1] if rest[1:] else ""
        lines.append(HistoryLine(process, "invoke", f, "k", (), start_ms * MS, "n1", ""))
        if kind:
            lines.append(HistoryLine(process, kind, f, "k", (), end_ms * MS, "n1", error))
    return sorted(lines, key=lambda line: line.at_us)


def feed(*requests):
    meter = OutageMeter()
    for line in list_lines(*requests):
        meter.feed(line)
    return meter


def measure(*requests):
    service = feed(*requests).measure(is_final=True)
    return to_ms(service.outages), to_ms(service.slow_periods)


def to_ms(periods):
    return [(begin_us // MS, end_us // MS) for begin_us, end_us in periods]


def test_one_late_response_between_fast_writes_is_an_outage():
    assert measure((0, 2, "ok"), (10, 160, "ok"), (170, 172, "ok")) == ([(10, 160)], [])


def test_writes_that_keep_succeeding_late_are_slow():
    writes = [(start, start + 200, "ok") for start in (10, 210, 410)]
    assert measure((0, 2, "ok"), *writes, (620, 622, "ok")) == ([], [(10, 610)])


def test_fast_read_does_not_turn_a_slow_write_into_an_outage():
    assert measure((10, 210, "ok"), (211, 212, "ok", "read"), (213, 413, "ok")) == ([], [(10, 413)])


def test_impatient_client_does_not_turn_slow_writes_into_an_outage():
    patient = [(start, start + 400, "ok") for start in (0, 400, 800)]
    impatient = [(start, start + 150, "info") for start in (0, 200, 400, 600, 800)]
    assert measure(*patient, *impatient, (700, 701, "ok", "read")) == ([], [(0, 1_200)])


def test_write_that_catches_a_batch_does_not_turn_a_slow_disk_into_an_outage():
    first = [(10, 210, "ok"), (211, 214, "ok"), (215, 415, "ok")]
    assert measure((0, 2, "ok"), *first)[0] == []
    assert measure(*first, (416, 419, "ok"), (420, 620, "ok"), (700, 702, "ok"))[0] == []


def test_write_that_overtakes_slow_ones_does_not_end_the_slowness():
    assert measure((0, 202, "ok"), (203, 405, "ok"), (374, 404, "ok")) == ([], [(0, 202), (203, 405)])


def test_failover_on_slow_disks_is_an_outage():
    rejected = [(start, start + 1, "fail") for start in (400, 500, 600, 700)]
    slow = [(start, start + 190, "ok") for start in (0, 200, 810, 1_010)]
    assert measure(*slow, *rejected, (800, 802, "ok", "read"))[0] == [(400, 802)]


def test_gap_of_a_second_is_an_outage_however_slow_the_writes_are():
    assert measure((0, 900, "ok"), (900, 2_000, "ok"), (2_000, 2_900, "ok"))[0][-1] == (900, 2_000)


def test_rest_after_one_rejection_is_no_outage():
    assert measure((0, 2, "ok"), (10, 11, "fail"), (400, 402, "ok")) == ([], [])


def test_cas_that_finds_another_value_is_served():
    refused = [(start, start + 1, "fail", "cas", NOT_SWAPPED) for start in range(0, 500, 50)]
    assert measure(*refused, (500, 501, "ok")) == ([], [])


def test_unfinished_gap_counts_once_it_cannot_be_slowness():
    meter = feed((0, 2, "ok"), (10, 0, ""))
    assert meter.measure(500 * MS).outage_us == 0
    assert meter.measure(500 * MS, is_final=True).outage_us == 490 * MS
    service = meter.measure(1_510 * MS)
    assert (service.outage_us, service.is_down) == (1_500 * MS, True)


def test_outage_ends_where_the_clients_stop():
    for end_ms in (400, 1_400):
        meter = feed(*[(start, start + 1, "fail") for start in range(0, end_ms + 1, 100)])
        service = meter.measure(9_000 * MS)
        assert (to_ms(service.outages), service.is_down) == ([(0, end_ms + 1)], False)


def test_totals_never_decrease_and_periods_never_overlap():
    for seed in range(60):
        rng = random.Random(seed)
        requests = []
        at_ms = 0
        for _ in range(40):
            at_ms += rng.choice((5, 50, 200, 700))
            latency_ms = rng.choice((1, 1, 120, 300, 1_100))
            requests.append(
                (at_ms, at_ms + latency_ms, rng.choice(("ok", "ok", "info")), rng.choice(("read", "write")))
            )
        meter = OutageMeter()
        last = meter.measure()
        for line in list_lines(*requests):
            meter.feed(line)
            service = meter.measure()
            assert service.outage_us >= last.outage_us
            assert service.slow_us >= last.slow_us
            last = service
        final = meter.measure(is_final=True)
        periods = sorted([*final.outages, *final.slow_periods])
        assert all(first.end_us <= second.begin_us for first, second in pairwise(periods))
