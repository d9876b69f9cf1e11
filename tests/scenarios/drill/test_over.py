"""Whoever says that it is over is told what came of that; said too early, it counts for nothing."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from scenarios.catalog import load
from scenarios.drill.console import COMPARISON
from scenarios.drill.deeds import Deed
from scenarios.drill.kinds import planned
from scenarios.drill.scoring import Played
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.drill.test_scoring import log

CARD = load("stale-lock-holder").card
PLAN = replace(planned(CARD, 7, 2), releases=())
UNTOUCHED = CARD.toggles("broken")


def paged(verdicts: str) -> FakeSession:
    """Whose struck batches nobody has touched."""
    shift = FakeSession(CARD, PLAN)
    shift.journal.batches = [replace(batch, toggles=UNTOUCHED) for batch in log(verdicts).batches]
    shift.journal.page(AlertFired("PaidMoreThanOnce", 0.0, 10, ""))
    return shift


@pytest.mark.parametrize(
    ("verdicts", "counts", "told"),
    [
        ("..✖✖", False, "rejected: the service has not recovered yet"),
        ("..✖✓", True, "pending: the next batch must also be clean"),
        ("..✖✓✓", True, "incident resolved"),
    ],
)
def test_what_comes_of_saying_that_it_is_over(verdicts: str, counts: bool, told: str) -> None:
    shift = paged(verdicts)
    shift.do(Deed("over"))
    assert (shift.declared_over, shift.deeds[-1].effect) == (counts, told)


def test_a_batch_that_is_still_to_come_is_told_beforehand() -> None:
    """It is played when the first struck one does not show what doing nothing brings."""
    shift = paged("..✖✓✓")
    shift.journal.running = True
    for changed, told in (
        (False, "pending: the running batch must also be clean"),
        (True, f"pending: the running batch must also be clean; {COMPARISON}"),
    ):
        if changed:
            shift.batches[2] = replace(shift.batches[2], toggles=UNTOUCHED | {"fencing": "on"})
        shift.do(Deed("over"))
        assert (shift.needs_comparison, shift.deeds[-1].effect) == (changed, told)


@pytest.mark.parametrize(("declared", "played"), [(False, 2), (True, 1)])
async def test_the_last_batch_is_not_played_again_for_nothing(declared: bool, played: int) -> None:
    shift = FakeSession(CARD, PLAN)
    shift.driver.result = lambda batch: Played(batch.number, batch.struck, 200.0, 220.0, "ERROR", 0, {}, "")
    shift.journal.batches = [*log("..✖✓✓").batches]
    shift.console.resolve_requested = declared
    await shift._run_batch(PLAN.batches[-1])
    assert len(shift.driver.ran) == played
