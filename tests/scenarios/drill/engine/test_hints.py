"""Hints are given one at a time, after the page, until none are left."""

import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.actions import DrillAction
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession

CARD = load_incident("stale-lock-holder").spec


def test_each_hint_is_given_once_in_order() -> None:
    told: list[str] = []
    shift = FakeSession(CARD, plan_drill(CARD, 7, 2), listener=told.append)
    with pytest.raises(UsageError, match="not been paged"):
        shift.perform(DrillAction("hint"))
    shift.journal.page(AlertFired("PaidMoreThanOnce", 0.0, 10, ""))
    for _ in CARD.drill.hints:
        shift.perform(DrillAction("hint"))
    assert [text for text in told if text.startswith("hint")] == [f"hint: {text}" for text in CARD.drill.hints]
    with pytest.raises(UsageError, match="you have used all the hints"):
        shift.perform(DrillAction("hint"))
