"""The event lines that a drill announces to the trainee, instructors and observers."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from cluster.core.errors import EnvironmentFailed
from scenarios.drill.launch.factory import create_session, load_drill_spec, plan_drill
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.trainee.observations import BatchObservation

SPEC = load_drill_spec("hll-bad-merge", 7)
PLAN = plan_drill(SPEC, 7, 2)


def test_batch_is_announced_in_the_incidents_unit(tmp_path: Path) -> None:
    events: list[str] = []
    session = create_session(SPEC, PLAN, (), tmp_path, 1.0, {}, events.append)
    for verdict, violations, impact in (("PASS", 0, 12), ("FAIL", 1, 24_783)):
        batch = BatchResult(5, True, 0, 1, verdict, violations, {}, "", truth=GroundTruth(impact=impact))
        session._journal.add_batch(batch, BatchObservation())
    assert events == ["0:00 to 0:01: clean", "0:00 to 0:01: 24,783 users miscounted in the published totals"]
    assert session.progress == events[-1]


@pytest.mark.parametrize("blind", [True, False])
def test_pack_error_names_the_incident_only_if_the_trainee_knows_it(blind: bool, tmp_path: Path) -> None:
    events: list[str] = []
    session = create_session(SPEC, PLAN, (), tmp_path, 1.0, {}, events.append, blind=blind)
    report = cast(Any, session._driver)._report_pack_error
    outcome = SimpleNamespace(error="packs/shop/orders.py:5: ZeroDivisionError")
    with pytest.raises(EnvironmentFailed) as raised:
        report(outcome)
    session.perform(DrillAction(Verb.NOTE, "started"))
    report(outcome)
    for message in (str(raised.value), events[-1]):
        assert (SPEC.slug in message, "shop" in message) == (not blind, not blind)
