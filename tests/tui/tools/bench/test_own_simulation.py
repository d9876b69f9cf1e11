"""The simulation part of `bench own`."""

from __future__ import annotations

import pytest

from cluster.external.sim.native.build import explain_unavailable
from tui.tools.bench.suites.own import measure_simulation


@pytest.mark.exhaustive
@pytest.mark.processes
def test_speed_is_reported_with_its_target():
    report = measure_simulation(lambda _: None, 0)
    keys = ["simulation"] if explain_unavailable() else ["simulation", "native_simulation"]
    assert report.document == {
        key: {"seeds": 4, "simulated_s_per_cpu_s": round(target.measured, 3)}
        for key, target in zip(keys, report.targets, strict=True)
    }
    assert all(target.measured > 0 for target in report.targets)
