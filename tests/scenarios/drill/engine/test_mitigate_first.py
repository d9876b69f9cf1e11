"""Rollbacks, restarts between batches and stakeholder questions, in sessions that start no processes."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident
from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.launch.selection import SEEDED_SLUGS
from scenarios.drill.model.action_records import ActionOutcome
from scenarios.drill.model.actions import parse_action, parse_drill_script
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.questions import Topic
from scenarios.drill.model.releases import Decoy, planned_settings
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.report.debrief.releases import describe_release, list_release_events
from scenarios.records.outcome import AlertFired
from scenarios.spec.causes import cause_names
from tests.marks import exhaustive_except
from tests.scenarios.drill.fakes import FakeSession

SPEC = load_incident("stale-lock-holder").spec


def session_at_onset(slug, cause="", **plan_fields):
    """Return a session whose batches up to the incident's first have run, 20 s apart, and its text prompt."""
    spec = load_drill_spec(slug, 3, cause)
    plan = replace(plan_drill(spec, 3, 3), **plan_fields)
    session = FakeSession(spec, plan)
    for batch in plan.batches:
        settings = planned_settings(spec, plan.decoys, batch.number, is_affected=batch.affected)
        began_s = 20.0 * (batch.number - 1)
        session.journal.current_batch = batch
        result = BatchResult(batch.number, batch.affected, began_s, began_s + 5, "PASS", 0, settings, "")
        session.journal.add_batch(result, session.driver.observe())
        if batch.affected:
            return session, TextPrompt(session, spec, plan)
    raise AssertionError("no batch is affected")


def test_releases_show_both_values_at_distinct_times_before_their_batch():
    session, prompt = session_at_onset("lww-lost-update")
    releases = session.releases.values()
    assert len({int(change.at_s) for change in releases}) == len(releases) > 2
    assert all(session.batches[-2].ended_s < change.at_s < session.batches[-1].began_s for change in releases)
    before = session.batches[0].settings["clock"]
    assert any(line.endswith(f"clock: {before} → wall") for line in prompt.execute("changes"))


@pytest.mark.parametrize("slug", exhaustive_except(SEEDED_SLUGS, SEEDED_SLUGS[:5]))
def test_every_release_can_be_rolled_back(slug):
    for cause in ("", *cause_names(load_incident(slug).spec)):
        for release in session_at_onset(slug, cause)[0].releases:
            session, prompt = session_at_onset(slug, cause)
            name = session.releases[release].text.partition("=")[0]
            prompt.execute(f"rollback {release}")
            assert session.settings[name] == session.batches[0].settings[name]
            assert session.actions[0].description.startswith(f"rollback {release}: {name}=")


def test_unlisted_trigger_is_revealed_only_after_the_drill():
    fields = {"unlisted_settings": ("key",), "decoys": (Decoy(2, "store=same_txn", "separate"),)}
    session, prompt = session_at_onset("double-refund", "key_per_attempt", **fields)
    assert [change.text for change in session.releases.values()] == ["store=same_txn"]
    assert session.visible_settings["key"] == ""
    prompt.execute("mitigate key order")
    assert session.visible_settings["key"] == "order"
    assert "per_attempt" not in "".join(prompt.execute("changes"))

    log = DrillLog(session._plan, tuple(session.batches), (), (), 0, rules_version=3)
    decoy, trigger = (describe_release(log, release) for release in list_release_events(log))
    assert decoy.endswith("(not the cause: the service also fails with store=separate)")
    assert trigger.endswith("key=per_attempt (not listed in CHANGES) took effect (started the incident)")


def test_repeated_rollback_goes_further_back_until_no_release_is_left():
    session, prompt = session_at_onset("hll-bad-merge")
    releases = [*session.releases]
    with pytest.raises(UsageError, match=f"unknown release rel-1; choose from {releases[0]}"):
        prompt.execute("rollback 1")
    for _ in releases:
        prompt.execute("rollback latest")
    assert [record.release for record in session.actions] == releases[::-1]
    assert session.settings == session.batches[0].settings
    with pytest.raises(UsageError, match="already rolled back"):
        prompt.execute(f"rollback {releases[0]}")
    with pytest.raises(UsageError, match="no release to roll back"):
        prompt.execute("rollback latest")


@pytest.mark.parametrize(("cause", "first"), [("", "idempotency: off → on"), ("refund_retried", "idempotency=on")])
def test_own_change_shows_its_old_value_unless_that_reveals_the_cause(cause, first):
    session, prompt = session_at_onset("double-refund", cause)
    session.journal.batches[:] = session.batches[:1]  # before any release
    session.journal.current_batch = None
    prompt.execute("mitigate idempotency on")
    prompt.execute("mitigate idempotency off")
    assert [change.summary.partition(" (")[0] for change in session.changes] == [first, "idempotency: on → off"]


def test_only_a_script_can_name_a_diagnosis_that_the_menu_omits():
    menu = plan_drill(SPEC, 3, 1).choices
    omitted = next(each for each in SPEC.drill.diagnoses if each.id not in [choice.id for choice in menu])
    for line in (f"diagnose {omitted.id}", f"diagnose {omitted.text}"):
        assert parse_action(line, SPEC, menu, scripted=True).root_cause_id == omitted.id
        with pytest.raises(UsageError, match="matches no root cause"):
            parse_action(line, SPEC, menu)


def test_restart_between_batches_is_accepted():
    session, prompt = session_at_onset("stale-lock-holder")
    prompt.execute("restart payd")
    (record,) = session.actions
    assert record.outcome == ActionOutcome.DEFERRED
    assert "starts as a new process" in record.result


async def run_script(text, level=2):
    plan = plan_drill(SPEC, 7, level, batches=10)
    session = FakeSession(SPEC, plan, parse_drill_script(text, "script", SPEC, plan.choices))
    session.journal.page(AlertFired("Alert", 0, 1, ""))
    return await session.run()


async def test_stakeholder_asks_two_questions_and_accepts_only_answers_that_fit():
    log = await run_script("batch 1 answer yes\nbatch 9 answer 12\nbatch 9 answer batch 3\nbatch 9 answer yes")
    assert [question.topic for question in log.questions] == [Topic.SINCE, Topic.ONGOING]
    assert [record.action.argument for record in log.actions] == ["batch 3", "yes"]
    too_early, wrong_form = log.skipped_script_lines
    assert "no stakeholder has asked" in too_early
    assert "'12' does not fit. Since when" in wrong_form


@pytest.mark.parametrize(("level", "is_asked"), [(1, False), (2, True)])
async def test_script_without_an_answer_gets_the_rules_and_questions_of_a_person(level, is_asked):
    log = await run_script("batch 9 ack", level)
    assert (log.rules_version, bool(log.questions)) == (3, is_asked)


@pytest.mark.parametrize("line", ["answer maybe", "answer 1:99", "answer", "rollback", "rollback clock"])
def test_malformed_answer_or_rollback_is_rejected(line):
    with pytest.raises(UsageError, match=f"{line.split()[0]}: expected"):
        parse_action(line, SPEC, ())
