"""The `status` command, and how actions, alerts and their repeats are reported."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.engine.console import ALREADY_ACKNOWLEDGED
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.actions import parse_action, parse_drill_script
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import REPEAT_LABEL
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.report.history import score_and_save
from scenarios.drill.scoring.scorer import score_drill
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession
from tui.cli.drill.report import format_drill_report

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
    await shift._player.perform_timed(lambda: shift.scale)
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


def test_text_prompt_answers_a_repeated_acknowledgment() -> None:
    session = FakeSession(CARD, PLAN)
    session.journal.page(ALERT)
    prompt = TextPrompt(session, CARD, PLAN)
    prompt.execute("ack")
    assert prompt.execute("ack") == [f"  {ALREADY_ACKNOWLEDGED}"]


async def test_script_that_acknowledges_twice_continues_and_keeps_its_score(monkeypatch: pytest.MonkeyPatch) -> None:
    reported: list[str] = []
    script = parse_drill_script("take\ntake\nset fencing on", "script", CARD, PLAN.choices)
    session = FakeSession(CARD, PLAN, script, listener=reported.append)
    monkeypatch.setattr(session.journal, "now_s", lambda: 1.0)
    session.journal.page(ALERT)
    await session._player.perform_timed(lambda: session.scale)
    assert ALREADY_ACKNOWLEDGED in reported
    assert [record.action.verb for record in session.actions] == ["take", "set"]

    for number, violations in enumerate((10, 0, 0), 3):
        verdict = "FAIL" if violations else "PASS"
        session.batches.append(BatchResult(number, True, number - 3.0, number - 2.0, verdict, violations, {}, ""))
    log = session.log()
    score = score_drill(log)
    score_with_both = score_drill(replace(log, actions=(log.actions[0], *log.actions)))
    assert score.total > 0
    assert (score.total, score.times) == (score_with_both.total, score_with_both.times)


def test_alert_pages_again_only_after_a_clean_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    reported: list[str] = []
    journal = FakeSession(CARD, PLAN, listener=reported.append).journal

    def fire(alert: AlertFired, at_s: float) -> str:
        monkeypatch.setattr(journal, "now_s", lambda: at_s)
        journal.page(alert)
        return reported[-1].partition("  ")[0]

    assert fire(ALERT, 1.0) == "PAGE"
    journal.add_batch(BatchResult(3, True, 0.0, 2.0, "FAIL", 10, {}, ""), BatchObservation())
    assert fire(ALERT, 3.0) == REPEAT_LABEL
    assert fire(replace(ALERT, name="HighLatency"), 4.0) == "PAGE"
    journal.add_batch(BatchResult(5, True, 5.0, 6.0, "PASS", 0, {}, ""), BatchObservation())
    assert fire(ALERT, 7.0) == "PAGE"
    assert fire(ALERT, 8.0) == REPEAT_LABEL


@pytest.mark.parametrize(("is_paged", "reason"), [(True, "the drill ended first"), (False, "no alert fired")])
async def test_script_lines_that_did_not_run_are_reported(is_paged, reason):
    text = "batch 1 rollback latest\nbatch 1 mitigate fencing on\nbatch 99 ack\nat 900 resolve"
    session = FakeSession(CARD, PLAN, parse_drill_script(text, "script", CARD, PLAN.choices))
    if is_paged:
        session.journal.paged.set()
    log = await session.run()
    rejected, *never_ran = log.skipped_script_lines
    assert rejected.startswith("batch 1 rollback latest: ")
    assert never_ran == ["batch 99 ack: the drill ended first", f"at 900 resolve: {reason}"]
    report = format_drill_report(score_and_save(log, CARD, None, blind=False))
    assert never_ran[1] in report
