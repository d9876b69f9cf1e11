"""`bench shrink` measures real sweeps, and compares two trees."""

import pytest

from tests.programs import needs
from tui.tools.bench.suites.shrink import Sample, build_report, measure


@needs("perf_event")
@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("bug", "seed", "faults"), [("coarse-epoch", 2, 2), pytest.param("optimistic-ack", 1, 0, marks=pytest.mark.slow)]
)
def test_failing_seed_is_measured(bug, seed, faults):
    report = measure(lambda _: None, [bug], failures=1, first_seed=seed, jobs=1, baseline=None)
    [sample] = report.document["samples"]["current"]
    assert (sample["seed"], sample["repros"], sample["faults"]) == (seed, 1, faults)
    assert sample["cpu_s"] > 0


def test_faults_count_before_operations():
    def sample(cpu_s, operations, faults):
        return Sample("redis", 0, cpu_s, repros=1, explained=1, operations=operations, faults=faults)

    current = [sample(1, 9, 1), sample(2, 6, 2), sample(9, 5, 2)]
    report = build_report({"current": current, "baseline": [sample(8, 5, 2)] * 3})
    assert [target.measured for target in report.targets] == [4, 1]
