"""The simulation part of `bench own`."""

from __future__ import annotations

import pytest

from tui.tools.bench.suites.own import measure_simulation


@pytest.mark.exhaustive
@pytest.mark.processes
def test_speed_is_reported_with_its_target():
    report = measure_simulation(lambda _: None, 0)
    (target,) = report.targets
    assert report.document == {"simulation": {"seeds": 4, "simulated_s_per_cpu_s": round(target.measured, 3)}}
    assert target.measured > 0
