"""Resolving a drill reports whether the fix held. Resolving too early has no effect."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.engine.console import RERUN_NOTICE
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.model.batch_result import BatchResult
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.drill.scoring.test_scoring import log

CARD = load_incident("stale-lock-holder").spec
PLAN = replace(plan_drill(CARD, 7, 2), decoys=())
UNTOUCHED = CARD.variant_settings("broken")


def paged(verdicts: str) -> FakeSession:
    """Return a paged session with affected batches and no actions."""
    shift = FakeSession(CARD, PLAN)
    shift.journal.batches = [replace(batch, settings=UNTOUCHED) for batch in log(verdicts).batches]
    shift.journal.page(AlertFired("PaidMoreThanOnce", 0.0, 10, ""))
    return shift


@pytest.mark.parametrize(
    ("verdicts", "counts", "told"),
    [
        ("..✖✖", False, "rejected: the service has not recovered yet; wait until it shows no impact"),
        ("..✖✓", True, "pending: the service must stay healthy a little longer"),
        ("..✖✓✓", True, "incident resolved"),
    ],
)
def test_outcome_of_resolve(verdicts: str, counts: bool, told: str) -> None:
    shift = paged(verdicts)
    shift.perform(DrillAction("over"))
    assert (shift.has_accepted_resolve, shift.actions[-1].result) == (counts, told)


def test_pending_extra_batch_is_announced() -> None:
    """The extra batch runs when the first affected batch does not show the impact of doing nothing."""
    shift = paged("..✖✓✓")
    shift.journal.is_batch_running = True
    for changed, told in (
        (False, "pending: waiting for the current requests to confirm recovery"),
        (True, f"pending: waiting for the current requests to confirm recovery; {RERUN_NOTICE}"),
    ):
        if changed:
            shift.batches[2] = replace(shift.batches[2], settings=UNTOUCHED | {"fencing": "on"})
        shift.perform(DrillAction("over"))
        assert (shift.needs_unmitigated_rerun, shift.actions[-1].result) == (changed, told)


@pytest.mark.parametrize(("declared", "played"), [(False, 2), (True, 1)])
async def test_last_batch_is_not_rerun_needlessly(declared: bool, played: int) -> None:
    shift = FakeSession(CARD, PLAN)
    shift.driver.result = lambda batch: BatchResult(batch.number, batch.affected, 200.0, 220.0, "ERROR", 0, {}, "")
    shift.journal.batches = [*log("..✖✓✓").batches]
    shift.console.has_accepted_resolve = declared
    await shift._run_batch(PLAN.batches[-1])
    assert len(shift.driver.ran) == played
