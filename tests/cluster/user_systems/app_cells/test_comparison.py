"""A request that a rate limit may have left unrecorded is no difference between a cell and its baseline."""

import pytest
from msgspec.structs import replace

from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.user_systems.app_cells.comparison import Comparison
from tests.cluster.user_systems.app_cells.test_story import ship
from tests.cluster.user_systems.app_cells.traffic import FILE, Traffic


def finish(traffic, is_limited):
    run = traffic.finish()
    if is_limited:
        return replace(run, items=[*run.items, RequestsLogged(run.ended_us, (), skipped=1)])
    return run


@pytest.mark.parametrize(
    ("limited", "added", "missing"),
    [
        ("neither", ["SADD charged A102", "SADD refunded A102"], ["SADD shipped A102"]),
        ("cell", ["SADD charged A102", "SADD refunded A102"], []),
        ("baseline", ["SADD charged A102"], ["SADD shipped A102"]),
    ],
)
def test_run_above_the_rate_limit_does_not_prove_that_a_request_was_never_sent(limited, added, missing):
    baseline = Traffic()
    for number in range(5):
        ship(baseline, f"A10{number}")
    [cell] = baseline.plan("charged: response lost").cells
    traffic = Traffic(cell.fault)
    ship(traffic, "A100")
    ship(traffic, "A101")
    ship(traffic, "A102", ["charged", "charged", "refunded"])
    baseline_run = finish(baseline, limited == "baseline")
    cell_run = finish(traffic, limited == "cell")

    difference = Comparison(FILE, baseline_run, cell, cell_run, "A102").compare()

    assert [unit.main.text for unit in difference.added] == added
    assert [unit.main.text for unit in difference.missing] == missing
