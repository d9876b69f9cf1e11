"""`bench share`: its report, and a short real run."""

import pytest

from tui.tools.bench.suites.share import Cost, Delivery, MirrorResults, _measure_mirror, build_report


def test_targets_apply_to_the_cost_above_the_unshared_dashboard() -> None:
    results = MirrorResults(Cost(20.0, 60.0), Cost(25.0, 100.0), Cost(29.0, 111.0), Delivery(8.0, 70.0, 1))
    targets = build_report(100, 5, (200, 50), results).targets
    assert [(target.measured, target.is_met) for target in targets] == [(9.0, True), (51.0, False), (1, False)]


@pytest.mark.exhaustive
@pytest.mark.processes
def test_viewers_stay_connected_beside_a_stalled_one() -> None:
    results = _measure_mirror(lambda line: None, viewers=3, nodes=1, size=(120, 36), for_s=0.5)
    assert results.delivery.disconnected == 0
    assert results.watched.memory_mb > 0
