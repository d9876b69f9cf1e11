"""The `status` command, and the names under which actions are reported."""

from __future__ import annotations

from scenarios.catalog import load_incident
from scenarios.drill.actions import parse_action, parse_drill_script
from scenarios.drill.factory import plan_drill
from scenarios.drill.text_prompt import TextPrompt
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession

CARD = load_incident("stale-lock-holder").spec
PLAN = plan_drill(CARD, 7, 2)
ALERT = AlertFired("DuplicateCharges", 0.0, 10, "")


def test_status_reports_the_page_and_is_not_recorded() -> None:
    shift = FakeSession(CARD, PLAN)
    status = parse_action("status", CARD, PLAN.choices)
    assert shift.perform(status).endswith("no alerts")
    shift.journal.page(ALERT)
    assert shift.perform(status).endswith("DuplicateCharges, not acknowledged")
    shift.perform(parse_action("ack", CARD, PLAN.choices))
    assert shift.perform(status).endswith("DuplicateCharges, acknowledged")
    assert [done.action.verb for done in shift.actions] == ["take"]


async def test_script_reports_standard_commands_and_stores_released_verbs() -> None:
    reported: list[str] = []
    script = parse_drill_script("acknowledge\nmitigate fencing on\nstatus\nresolve", "script", CARD, PLAN.choices)
    shift = FakeSession(CARD, PLAN, script, listener=reported.append)
    shift.journal.page(ALERT)
    await shift._run_script()
    assert [text.split()[0] for text in reported if text != shift.status] == ["PAGE", "ack", "mitigate", "resolve"]
    assert shift.status in reported
    assert [done.action.verb for done in shift.actions] == ["take", "set", "over"]


def test_text_prompt_prints_the_status_and_asks_for_a_summary_on_resolve() -> None:
    shift = FakeSession(CARD, PLAN)
    shift.journal.page(ALERT)
    assert (
        TextPrompt(shift, CARD, PLAN).execute("status\n")
        == TextPrompt(shift, CARD, PLAN).execute("\n")
        == [f"  {shift.status}"]
    )
    assert "note TEXT" in TextPrompt(shift, CARD, PLAN).execute("resolve\n")[0]
    assert (
        TextPrompt(shift, CARD, PLAN).execute("note w1 was paused\n")
        == TextPrompt(shift, CARD, PLAN).execute("resolve\n")
        == []
    )
