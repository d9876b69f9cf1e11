"""The `every` and `expect` commands."""

from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from cluster.clock.monotonic import now_us
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CheckStatusChanged, CommandDone, FaultBegan, FaultEnded
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.supervisor.fakes import FakeLab, fake_lab

WITHIN_US = 5_000_000


@pytest.fixture
async def lab(tmp_path: Path, virtual_time: None) -> AsyncIterator[FakeLab]:
    async with fake_lab(tmp_path) as lab:
        yield lab


async def _until(lab: FakeLab, holds: Callable[[ClusterView], bool]) -> None:
    assert await lab.event_hub.wait_until(holds, WITHIN_US)


def _answers(lab: FakeLab, seat: str) -> list[CommandDone]:
    return [event for event in lab.all_of(CommandDone) if event.client_name == seat]


# ---- every ----------------------------------------------------------------------------------------------------------


async def test_every_runs_immediately_and_repeats_until_healed(lab: FakeLab) -> None:
    assert lab.order("every 100ms skew any +5ms for 1s") == "#1 every 100ms skew any +5ms for 1s"
    await _until(lab, lambda view: len(view.faults) >= 4)
    skews = [began for began in lab.all_of(FaultBegan) if began.kind == "skew"]
    assert {began.by for began in skews} == {"#1"}
    assert len({began.targets for began in skews}) > 1, "`any` is resolved again each time"
    assert skews[2].at_us - skews[0].at_us == pytest.approx(200_000, abs=10)
    lab.order("heal")
    count = len(lab.all_of(FaultBegan))
    assert not await lab.event_hub.wait_until(lambda view: bool(view.faults), 300_000)
    assert len(lab.all_of(FaultBegan)) == count


async def test_every_expires_and_undo_ends_the_repetition(
    lab: FakeLab,
) -> None:
    lab.order("every 100ms for 250ms loss all 5%")
    await _until(lab, lambda view: any(past.fault.kind == "every" for past in view.past_faults))
    assert [ended.reason for ended in lab.all_of(FaultEnded)] == ["expired"]
    assert len([began for began in lab.all_of(FaultBegan) if began.kind == "loss"]) == 3
    lab.order("every 1h dup all 5%")
    await _until(lab, lambda view: any(known.fault.kind == "dup" for known in view.faults.values()))
    assert lab.order("undo").startswith("ended #5 every 3600s dup all 5%")


async def test_every_is_suspended_during_a_freeze(lab: FakeLab) -> None:
    lab.order("freeze")
    lab.order("every 100ms loss all 5%")
    assert not await lab.event_hub.wait_until(lambda view: len(view.faults) > 1, 300_000)
    lab.order("thaw")
    await _until(lab, lambda view: len(view.faults) > 1)


async def test_every_rejects_an_unknown_node_but_not_a_vacant_role(
    lab: FakeLab,
) -> None:
    assert "unknown node n9" in lab.refused("every 1s pause n9")
    lab.order("crash n1")
    lab.order("every 100ms pause leader 1s")
    await _until(lab, lambda view: "there is no leader" in view.last_answer)
    lab.leads("n2", 2)
    await _until(lab, lambda view: any(known.fault.text == "pause n2 for 1s" for known in view.faults.values()))


# ---- expect ---------------------------------------------------------------------------------------------------------


async def _expect(lab: FakeLab, text: str, meanwhile: Callable[[], object] = lambda: None) -> CommandDone:
    lab.executor.execute("bob", 9_998, text)
    meanwhile()
    await _until(lab, lambda view: view.last_command == text)
    return _answers(lab, "bob")[-1]


async def test_crashed_leader_does_not_satisfy_expect_leader(lab: FakeLab) -> None:
    lab.ask("crash n1")  # the exit is not reported yet
    done = await _expect(lab, "expect leader within 2s", lambda: (lab.kernel(), lab.leads("n2", 2)))
    assert done.ok
    assert done.answer.endswith("ms n2 is the leader")
    assert not lab.all_of(CheckStatusChanged)


async def test_minority_leader_violates_expect_leader(lab: FakeLab) -> None:
    lab.order("cut n1,n2 | rest")
    done = await _expect(lab, "expect leader within 100ms")
    assert not done.ok
    assert done.answer == "after 100 ms there is no leader (n1 claims leadership but cannot commit)"
    [light] = lab.all_of(CheckStatusChanged)
    assert (light.check_name, light.state, light.checked_count) == ("expectations", "violated", 1)
    assert light.evidence == f"expect leader within 100ms: {done.answer}"


@pytest.mark.parametrize(
    ("before", "text", "ok", "answer"),
    [
        ("undo", "expect leader for 100ms", True, "after 100 ms n1 is the leader"),
        ("crash n1", "expect leader for 5s", False, "after 0 ms there is no leader"),
        ("crash n1", "expect no leader within 1s", True, "after 0 ms there is no leader"),
        ("crash n2", "expect n2,n3 up within 100ms", False, "after 100 ms n2 is down, n3 is up"),
        ("crash n2", "expect n2,n3 not down within 100ms", False, "after 100 ms n2 is down, n3 is up"),
        ("crash n2", "expect n2 down within 1s", True, "after 0 ms n2 is down"),
        ("pause n2", "expect n2 paused for 100ms", True, "after 100 ms n2 is paused"),
        ("undo", "expect followers voter within 1s", True, "after 0 ms the voters are n1, n2, n3, n4, n5"),
        ("undo", "expect n2 leader within 100ms", False, "after 100 ms n1 is the leader"),
        ("undo", "expect writes within 100ms", False, "after 100 ms no write was acknowledged"),
        ("undo", "expect no writes for 100ms", True, "after 100 ms no write was acknowledged"),
    ],
)
async def test_expectation_is_checked_against_the_cluster_state(
    lab: FakeLab, before: str, text: str, ok: bool, answer: str
) -> None:
    lab.ask(before)
    lab.kernel()
    done = await _expect(lab, text)
    assert done.ok == ok
    assert done.answer == answer


async def test_expect_writes_counts_only_newly_acknowledged_writes(lab: FakeLab) -> None:
    def acknowledged(f: str, after_us: int = 1) -> None:
        at_us = now_us() + after_us  # virtual time stands still, and a window excludes its first instant
        lab.lab.checkers.add_history(HistoryBatch((HistoryLine(1, "ok", f, "k", ("1",), at_us, "n1"),), ()), at_us)

    acknowledged("write", after_us=-1)
    assert not (await _expect(lab, "expect writes within 100ms", lambda: acknowledged("read"))).ok
    lab.executor.execute("eve", 9_999, "expect writes within 5s")
    acknowledged("write")
    lab.ask("undo")  # any event triggers the check; a real lab emits four per second
    await _until(lab, lambda view: view.last_command == "expect writes within 5s")
    assert _answers(lab, "eve")[-1].ok


async def test_role_that_matches_no_node_is_a_violation(lab: FakeLab) -> None:
    lab.order("crash all")
    assert (await _expect(lab, "expect leader up for 1s")).outcome is CommandOutcome.MISSED
    assert lab.event_hub.view.checks["expectations"].state == "violated"


async def test_heal_cancels_only_repeated_expectations(lab: FakeLab) -> None:
    lab.order("every 1h expect n2 up for 1h")
    lab.executor.execute("bob", 9_998, "expect n2 up for 1h")
    await _expect(lab, "expect n1 up within 1s")  # the repetition starts meanwhile
    lab.order("heal")
    await _until(lab, lambda view: bool(_answers(lab, "#1")))
    assert [done.outcome for done in _answers(lab, "#1")] == [CommandOutcome.CANCELLED]
    assert [done.text for done in _answers(lab, "bob")] == ["expect n1 up within 1s"]
