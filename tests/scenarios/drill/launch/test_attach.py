"""Instructors and observers attached to a drill."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, cast

import pytest

from scenarios.catalog import load_incident
from scenarios.drill.launch.attach import (
    DrillClient,
    Role,
    RunningDrill,
    attach_to_drill,
    list_running_drills,
    serve_drill,
)
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.log import DrillLog
from scenarios.drill.report.debrief.timeline import build_timeline
from scenarios.watch.messages import CommandResponse
from tests.scenarios.drill.fakes import FakeSession

pytestmark = pytest.mark.exhaustive

CARD = load_incident("stale-lock-holder").spec
PLAN = plan_drill(CARD, 7, 2)
THIS = RunningDrill(os.getpid(), PLAN.seed)


@pytest.fixture
def shift() -> FakeSession:
    return FakeSession(CARD, PLAN)


@asynccontextmanager
async def seated(role: Role) -> AsyncIterator[DrillClient]:
    role = await attach_to_drill(THIS, role)
    try:
        yield role
    finally:
        if not role.is_closed:
            role.abort()
            while await role.messages.get() is not None:
                pass


async def heard(role: DrillClient, *, until: str) -> list[str]:
    """Return the lines received up to the one that starts with `until`."""
    found: list[str] = []
    async with asyncio.timeout(5):
        while told := await role.messages.get():
            found.append(told.text)
            if told.text.startswith(until):
                return found
    raise AssertionError(f"the connection was closed after {found}")


async def asked(role: DrillClient, text: str, answer: str) -> None:
    role.send_command(text)
    await heard(role, until=answer)


async def test_only_the_instructor_sees_the_root_cause(shift: FakeSession) -> None:
    async with serve_drill(shift, CARD, PLAN):
        shift.add_remark("hint", "begin")
        async with seated("instructor") as instructor, seated("observer") as observer:
            told = {
                "instructor": "\n".join(await heard(instructor, until="HINT")),
                "observer": "\n".join(await heard(observer, until="HINT")),
            }
    assert PLAN.root_cause in told["instructor"]
    assert CARD.scenario.title in told["instructor"]
    assert not any(
        secret in told["observer"]
        for secret in (PLAN.root_cause, CARD.slug, CARD.scenario.title, CARD.drill.key_evidence)
    )


async def test_instructor_can_hint_take_notes_and_hold_the_drill(shift: FakeSession) -> None:
    async with serve_drill(shift, CARD, PLAN), seated("instructor") as role:
        await asked(role, "hint  who is silent?", "hint sent")
        await asked(role, "note slow start", "note saved")
        await asked(role, "Wait", "the next request batch is on hold")
        assert shift.is_paused
        await asked(role, "go", "drill resumed")
        assert not shift.is_paused
        await asked(role, "hint", "hint: missing TEXT")
        await asked(role, "set fire", "unknown command 'set'")
    assert [(remark.kind, remark.text) for remark in shift.remarks] == [
        ("hint", "who is silent?"),
        ("note", "slow start"),
    ]
    log = DrillLog(PLAN, (), (), (), 0, 1.0, tuple(shift.remarks))
    assert [text for _, text in build_timeline(log)] == [
        "instructor hint: who is silent?",
        "instructor note: slow start",
    ]


async def test_instructor_injects_a_fault_and_sees_the_result(shift: FakeSession) -> None:
    lines: list[str] = []

    class Session:
        def submit(self, line: str) -> int:
            lines.append(line)
            return len(lines)

    async with serve_drill(shift, CARD, PLAN), seated("instructor") as role:
        await asked(role, "inject pause payd 3s", "queued for the next request batch")
        shift.driver._session = cast(Any, Session())
        assert not lines
        shift.driver._enter_phase("running", 1)
        assert lines == ["pause payd 3s"]
        shift.driver._handle_run_update(CommandResponse(1, True, "pause payd"), is_baseline=False)
        await heard(role, until="injected: pause payd")
        await asked(role, "inject crash nobody", "injecting: crash nobody")
        shift.driver._handle_run_update(CommandResponse(2, False, "nobody has not started"), is_baseline=False)
        await heard(role, until="failed: nobody has not started")
        shift.driver._session = None
    assert lines == ["pause payd 3s", "crash nobody"]
    assert [(remark.kind, remark.text) for remark in shift.remarks] == [("inject", "pause payd 3s")]
    assert DrillLog(PLAN, (), (), (), 0, 1.0, tuple(shift.remarks)).has_injected_fault


async def test_detaching_instructor_releases_the_hold(shift: FakeSession) -> None:
    async with serve_drill(shift, CARD, PLAN), seated("observer") as observer:
        async with seated("instructor") as instructor:
            await asked(instructor, "wait", "the next request batch is on hold")
            assert shift.is_paused
        await asked(observer, "go", "observers cannot send commands")  # by then, the drill has noticed
        assert not shift.is_paused


@pytest.mark.parametrize("line", ["hint it is the lock", "wait"])
async def test_observer_cannot_send_commands(shift: FakeSession, line: str) -> None:
    async with serve_drill(shift, CARD, PLAN), seated("observer") as role:
        await asked(role, line, "observers cannot send commands")
    assert not shift.remarks
    assert not shift.is_paused


@pytest.mark.parametrize("role", ["instructor", "observer"])
async def test_all_clients_are_notified_at_the_end_and_nothing_is_left(shift: FakeSession, role: Role) -> None:
    async with serve_drill(shift, CARD, PLAN) as seats, seated(role) as role:
        assert THIS in list_running_drills()
        await heard(role, until="service objective")
        seats.end("it is over")
        await heard(role, until="it is over")
        assert await role.messages.get() is None
    assert THIS not in list_running_drills()


async def test_observer_is_notified_when_the_trainee_quits(shift: FakeSession) -> None:
    async with serve_drill(shift, CARD, PLAN):
        role = await attach_to_drill(THIS, "observer")
        await heard(role, until="service objective")
    await heard(role, until="the trainee left")
    assert await role.messages.get() is None
