"""The audit's own definition of outages and slow time gives the right periods for small histories."""

import pytest

from cluster.core.types import MS
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from tests.audits.what_if.outages import find_outages_and_slow_time

END_MS = 5_000
# The writes as (start, end, error), and then the outages and the slow time, all in milliseconds.
HISTORIES = {
    "failures": ([(0, 150, "timed out"), (200, 201, "")], [(0, 201)], []),
    "short gap": ([(0, 60, "timed out"), (90, 91, "")], [], []),
    "redirect, then a pause": ([(0, 1, "not leader"), (400, 401, "")], [], []),
    "cas that found another value": ([(0, 1, NOT_SWAPPED), (100, 101, NOT_SWAPPED), (200, 201, "")], [], []),
    "one late write": ([(0, 1, ""), (50, 350, ""), (400, 401, "")], [(50, 350)], []),
    "every write is late": ([(0, 300, ""), (350, 650, "")], [], [(0, 650)]),
    "too late for slowness": ([(0, 1_000, ""), (1_050, 1_950, "")], [(0, 1_000)], [(1_000, 1_950)]),
    "late write beside quick ones": ([(0, 130, ""), (60, 61, ""), (100, 101, "")], [], [(0, 130)]),
    "idle workload": ([(0, 150, "timed out"), (2_200, 2_201, "")], [(0, 150)], []),
    "no response": ([(4_000, 9_000, "")], [(4_000, END_MS)], []),
}


def build_history(writes):
    lines = []
    for process, (start_ms, end_ms, error) in enumerate(writes):
        lines.append(HistoryLine(process, "invoke", "write", "k", (), start_ms * MS, "n1"))
        if end_ms <= END_MS:
            lines.append(HistoryLine(process, "fail" if error else "ok", "write", "k", (), end_ms * MS, "n1", error))
    return sorted(lines, key=lambda line: line.at_us)


def to_ms(periods):
    return [(start_us // MS, end_us // MS) for start_us, end_us in periods]


@pytest.mark.parametrize("name", HISTORIES)
def test_history_has_these_outages_and_slow_periods(name):
    writes, outages, slow = HISTORIES[name]
    found_outages, found_slow = find_outages_and_slow_time(build_history(writes), END_MS * MS)
    assert (to_ms(found_outages), to_ms(found_slow)) == (outages, slow)
