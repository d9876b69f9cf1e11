"""Team membership, the actions of each role, and the instructor's commands."""

from types import SimpleNamespace
from typing import Any, cast

import msgspec
import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident
from scenarios.drill.engine.console import ALREADY_ACKNOWLEDGED
from scenarios.drill.engine.member_limits import MEMBER_ACTIONS_MAX
from scenarios.drill.launch.attach import attach_to_drill, serve_drill
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.launch.instructor import COMMANDS_MAX, Instructor
from scenarios.drill.model.actions import TEXT_CHARS_MAX, DrillAction, Verb, parse_action
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.team import MEMBERS_MAX, NAME_CHARS_MAX, RESPONDERS_MAX, Member, NotPermitted, Role, Team
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.records.outcome import AlertFired
from scenarios.watch.messages import CommandResponse
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.drill.launch.test_attach import PLAN as ATTACH_PLAN
from tests.scenarios.drill.launch.test_attach import THIS, heard

SPEC = load_incident("stale-lock-holder").spec
PLAN = plan_drill(SPEC, ATTACH_PLAN.seed, 2)
ANN = Member("Ann", Role.COMMANDER)
BOB = Member("Bob", Role.RESPONDER)
IDA = Member("Ida", Role.INSTRUCTOR)
OTTO = Member("Otto", Role.OBSERVER)


def create_team_session(events: list[str] | None = None) -> FakeSession:
    session = FakeSession(SPEC, PLAN, listener=([] if events is None else events).append)
    session.team = Team([ANN, BOB, IDA, OTTO])
    session.journal.page(AlertFired(name="DuplicateCharges", at_s=0.0, value=1.0, message="duplicate charges: 1"))
    return session


def ignore(result: str) -> None:
    pass


@pytest.mark.parametrize(
    "name", ["", "  ", "--", "x" * (NAME_CHARS_MAX + 1), "a\x1b[2J", "a\u202eb", "A\u200bn", "\udc80a"]
)
def test_invalid_name_is_rejected(name: str) -> None:
    with pytest.raises(UsageError):
        Team().add(name, Role.RESPONDER)


@pytest.mark.parametrize("name", ["zoë li", " Zoe\u0308\t Li ", "\uff3aoë Li"])
def test_names_are_unique_whatever_their_case_spacing_or_normal_form(name: str) -> None:
    team = Team([Member("Zoë Li", Role.RESPONDER)])
    assert team.find(name) == team.members[0]
    with pytest.raises(UsageError, match="already in use"):
        team.add(name, Role.OBSERVER)


def test_team_size_is_bounded() -> None:
    team = Team([ANN])
    with pytest.raises(UsageError, match="Ann"):
        team.add("Bob", Role.COMMANDER)
    for number in range(1, RESPONDERS_MAX):
        team.add(f"r{number}", Role.RESPONDER)
    with pytest.raises(UsageError, match=str(RESPONDERS_MAX)):
        team.add("Bob", Role.RESPONDER)
    for number in range(RESPONDERS_MAX, MEMBERS_MAX):
        team.add(f"o{number}", Role.OBSERVER)
    with pytest.raises(UsageError, match=str(MEMBERS_MAX)):
        team.add("Otto", Role.OBSERVER)


@pytest.mark.parametrize(
    ("member", "forbidden"),
    [
        (ANN, {Verb.SHELL}),
        (BOB, {Verb.SEVERITY, Verb.UPDATE, Verb.ANSWER, Verb.RESOLVE, Verb.SHELL}),
        (IDA, set(Verb) - {Verb.STATUS}),
        (OTTO, set(Verb) - {Verb.STATUS}),
        (Member("Bob", Role.COMMANDER), set(Verb)),
        (Member("Eve", Role.RESPONDER), set(Verb)),
    ],
    ids=["commander", "responder", "instructor", "observer", "wrong-role", "stranger"],
)
def test_engine_rejects_every_action_outside_a_role(member: Member, forbidden: set[Verb]) -> None:
    rejected = set()
    for verb in Verb:
        session = create_team_session()
        settings = session.settings
        try:
            session.perform_as(member, DrillAction(verb, "fencing=on"))
        except NotPermitted:
            rejected.add(verb)
            assert (session.actions, session.settings) == ([], settings)
        except UsageError:  # permitted, but the argument does not suit this verb
            pass
    assert rejected == forbidden


def test_actor_is_announced_and_saved() -> None:
    events: list[str] = []
    session = create_team_session(events)
    session.perform_as(BOB, parse_action("ack", SPEC, PLAN.choices))
    session.perform_as(ANN, parse_action("sev2", SPEC, PLAN.choices))
    Instructor(session, IDA).execute("hint look at w1", ignore)
    assert events[1:] == ["[Bob] ack", "[Ann] severity 2", "HINT  [Ida] look at w1"]
    log = msgspec.json.decode(msgspec.json.encode(session.log()), type=DrillLog)
    assert [record.actor for record in (*log.actions, *log.remarks)] == ["Bob", "Ann", "Ida"]
    assert log.members == (ANN, BOB, IDA, OTTO)


def test_solo_drill_saves_no_team_fields() -> None:
    session = FakeSession(SPEC, PLAN)
    session.perform(DrillAction(Verb.NOTE, "summary"))
    Instructor(session).execute("note slow start", ignore)
    Instructor(session).execute("pause", ignore)
    saved = msgspec.to_builtins(session.log())
    assert "team" not in saved
    assert "actor" not in saved["deeds"][0] | saved["remarks"][0] | saved["pauses"][0]


def test_one_responder_cannot_grow_the_log_without_bound() -> None:
    session = create_team_session()
    with pytest.raises(UsageError, match=str(TEXT_CHARS_MAX)):
        session.perform_as(BOB, DrillAction(Verb.NOTE, "x" * (TEXT_CHARS_MAX + 1)))
    for _ in range(MEMBER_ACTIONS_MAX):
        session.perform_as(BOB, DrillAction(Verb.NOTE, "summary"))
    with pytest.raises(UsageError, match=str(MEMBER_ACTIONS_MAX)):
        session.perform_as(BOB, DrillAction(Verb.NOTE, "summary"))
    session.perform_as(ANN, DrillAction(Verb.NOTE, "summary"))


def create_session_at_action_limit() -> FakeSession:
    """Return a team session in which the commander has used all actions, and the fix is in place."""
    session = create_team_session()
    session.interactive = True
    session.perform_as(BOB, DrillAction(Verb.MITIGATE, "fencing=on"))
    for _ in range(MEMBER_ACTIONS_MAX):
        session.perform_as(ANN, DrillAction(Verb.NOTE, "summary"))
    return session


def complete_affected_batch(session: FakeSession, violations: int) -> None:
    now_s = session.now_s
    verdict = "FAIL" if violations else "PASS"
    result = BatchResult(len(session.batches) + 1, True, now_s, now_s, verdict, violations, {}, "/nowhere")
    session.journal.add_batch(result, BatchObservation())


async def test_commander_at_the_action_limit_can_resolve() -> None:
    session = create_session_at_action_limit()
    complete_affected_batch(session, 0)
    complete_affected_batch(session, 0)
    assert session.perform_as(ANN, DrillAction(Verb.RESOLVE)).startswith("incident resolved")
    log = await session.run()
    assert len(log.batches) == 2
    assert (log.actions[-1].action.verb, log.actions[-1].actor) == (Verb.RESOLVE, "Ann")


def test_only_one_accepted_resolve_is_recorded_beyond_the_action_limit() -> None:
    session = create_session_at_action_limit()
    complete_affected_batch(session, 10)
    with pytest.raises(UsageError, match="has not recovered"):
        session.perform_as(ANN, DrillAction(Verb.RESOLVE))
    complete_affected_batch(session, 0)
    with pytest.raises(UsageError, match=str(MEMBER_ACTIONS_MAX)):
        session.perform_as(ANN, DrillAction(Verb.UPDATE, "recovering"))
    assert session.perform_as(ANN, DrillAction(Verb.RESOLVE)).startswith("pending")
    with pytest.raises(UsageError, match="already accepted"):
        session.perform_as(ANN, DrillAction(Verb.RESOLVE))
    assert sum(record.actor == "Ann" for record in session.actions) == MEMBER_ACTIONS_MAX + 1


def test_repeated_acknowledgment_names_the_first_and_is_not_recorded() -> None:
    events: list[str] = []
    session = create_team_session(events)
    session.perform_as(BOB, DrillAction(Verb.ACKNOWLEDGE))
    announced = [*events]
    for member in (ANN, ANN, BOB):
        assert session.perform_as(member, DrillAction(Verb.ACKNOWLEDGE)) == f"{ALREADY_ACKNOWLEDGED} by Bob"
    assert [record.actor for record in session.log().actions] == ["Bob"]
    assert events == announced


@pytest.mark.parametrize("line", ["pin trace/w1 lock", "at 1 pin trace/w1 lock", "unpin\u00a0trace/w1\u00a0lock"])
def test_member_cannot_search_all_batches_by_pinning_a_phrase(line: str) -> None:
    session = create_team_session()
    session.console.perform = lambda *arguments: pytest.fail("performed")  # type: ignore[method-assign]
    with pytest.raises(UsageError):
        session.perform_as(BOB, parse_action(line, SPEC, PLAN.choices))


async def test_responder_cannot_change_the_service_after_the_drill_ends() -> None:
    session = create_team_session()
    await session.run()
    with pytest.raises(UsageError, match="ended"):
        session.perform_as(BOB, DrillAction(Verb.MITIGATE, "fencing=on"))


@pytest.mark.parametrize("member", [ANN, BOB, OTTO, Member("Bob", Role.INSTRUCTOR)])
def test_only_an_instructor_gets_the_instructor_commands(member: Member) -> None:
    with pytest.raises(NotPermitted):
        Instructor(create_team_session(), member)


@pytest.mark.parametrize("line", ["keep", "freeze", "reset", "pause", "every 1s crash n1", "set fencing on", "add n6"])
def test_named_instructor_can_inject_only_faults(line: str) -> None:
    instructor = Instructor(create_team_session(), IDA)
    with pytest.raises(NotPermitted):
        instructor.execute(f"inject {line}", ignore)
    assert instructor.execute("inject pause payd 3s", ignore).startswith("queued")


def test_injected_fault_names_the_instructor() -> None:
    session = create_team_session()
    Instructor(session, IDA).execute("inject pause payd 3s", ignore)
    session.driver._session = cast(Any, SimpleNamespace(submit=lambda line: 1))
    session.driver._enter_phase("running", 1)
    session.driver._handle_run_update(CommandResponse(1, True, "pause payd"), is_baseline=False)
    assert [(remark.kind, remark.actor) for remark in session.remarks] == [("inject", "Ida")]


def test_named_instructor_can_still_resume_at_the_command_limit() -> None:
    session = create_team_session()
    instructor = Instructor(session, IDA)
    for _ in range(COMMANDS_MAX):
        instructor.execute("pause", ignore)
    with pytest.raises(UsageError, match=str(COMMANDS_MAX)):
        instructor.execute("note late", ignore)
    instructor.execute("resume", ignore)
    assert not session.is_paused


def test_pause_names_the_instructor_while_it_lasts_and_afterwards() -> None:
    session = create_team_session()
    instructor = Instructor(session, IDA)
    for command in ("pause", "resume", "pause"):
        instructor.execute(command, ignore)
    log = msgspec.json.decode(msgspec.json.encode(session.log()), type=DrillLog)
    assert [pause.actor for pause in log.pauses] == ["Ida", "Ida"]


def test_pause_with_a_target_does_not_pause_the_drill() -> None:
    session = create_team_session()
    with pytest.raises(UsageError, match="inject pause payd 3s"):
        Instructor(session).execute("pause payd 3s", ignore)
    assert not session.is_paused


async def test_pause_lasts_until_the_last_instructor_leaves() -> None:
    session = create_team_session()
    instructor = Instructor(session, IDA)
    instructor.execute("pause", ignore)
    async with serve_drill(session, SPEC, PLAN) as server:
        client = await attach_to_drill(THIS, "instructor")
        await heard(client, until="commands")
        server.end("finished")
        while await client.messages.get() is not None:
            pass
    assert session.instructors == {instructor}
    assert session.is_paused
    instructor.leave()
    assert not session.is_paused
    with pytest.raises(NotPermitted):
        instructor.execute("pause", ignore)
