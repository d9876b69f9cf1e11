"""A drill that lost its terminal can be resumed from one other terminal for a few minutes."""

import asyncio
import errno
import os
import time
from pathlib import Path
from unittest import mock

import pytest
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.catalog import load_incident
from scenarios.drill.launch.checkpoints import checkpointing, claim_checkpoint
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import Rubric
from scenarios.drill.model.team import Role
from scenarios.drill.report.history import load_all
from scenarios.drill.report.results import read_results
from scenarios.drill.saved.resumable import (
    DAY_S,
    RESUMABLE_S,
    ClaimedCheckpoint,
    drill_state,
    find_expired,
    list_resumable,
)
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession
from tui.cli import run
from tui.cli.drill import join as drill_join
from tui.cli.user_paths import drills_home

CARD = load_incident("stale-lock-holder").spec
PLAN = plan_drill(CARD, 7, 2)
QUIET = sum(not batch.affected for batch in PLAN.batches)


def interactive_session(backends: dict[str, tuple[str, ...]] | None = None) -> FakeSession:
    session = FakeSession(CARD, PLAN, scale=0.001, backends=backends)
    session.interactive = True
    return session


@pytest.fixture(autouse=True)
def _other_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the test's checkpoints appear to belong to another process that has exited."""
    gone = next(pid for pid in range(99_999, 1, -1) if not Path(f"/proc/{pid}").exists())
    monkeypatch.setattr(os, "getpid", lambda: gone)


def lost(folder: Path, shift: FakeSession) -> None:
    """Checkpoint a drill that was fixed after its baseline batches and one affected batch."""
    shift.journal.batches = [
        BatchResult(k + 1, k >= QUIET, 20.0 * k, 20.0 * k + 15, "PASS", 0, {}, "/nowhere") for k in range(QUIET + 1)
    ]
    shift.journal.alerts = [AlertFired("PaidMoreThanOnce", 85.0, 10, "")]
    shift.journal.actions = [ActionRecord(99.0, DrillAction("set", "fencing=on"), "at once")]
    shift.monitor.baselines = {"SlowAnswers": 0.2}
    with pytest.raises(asyncio.CancelledError), checkpointing(folder, shift, CARD, blind=True):
        raise asyncio.CancelledError


def test_directory_of_results_does_not_reveal_a_resumable_drill(tmp_path: Path) -> None:
    lost(tmp_path, interactive_session())
    with pytest.raises(UsageError, match="no saved drills"):
        read_results([str(tmp_path)])


@pytest.mark.parametrize("version", [1, 2])
def test_drill_of_earlier_rules_resumes_under_the_current_ones(version: int, tmp_path: Path) -> None:
    lost(tmp_path, interactive_session())
    claimed = claim_checkpoint(tmp_path, 7)
    assert claimed is not None
    session = interactive_session()
    session.restore(replace(claimed, log=replace(claimed.log, rules_version=version, rubric=Rubric())))
    assert (session.log().rules_version, session.log().rubric) == (3, claimed.log.rubric)


def test_resumed_team_drill_keeps_its_team(tmp_path: Path) -> None:
    earlier = interactive_session()
    commander = earlier.team.add("Ann", Role.COMMANDER)
    lost(tmp_path, earlier)
    claimed = claim_checkpoint(tmp_path, 7)
    assert claimed is not None
    session = interactive_session()
    session.restore(claimed)
    assert session.team.members == (commander,)


def test_only_one_terminal_can_resume(tmp_path: Path) -> None:
    lost(tmp_path, interactive_session())
    assert (drill_state(tmp_path, 7), drill_state(tmp_path, 8), load_all(tmp_path)) == ("resumable", "ended", ([], []))
    assert claim_checkpoint(tmp_path, 8) is None
    (path, _), *others = list_resumable(tmp_path)
    before = claim_checkpoint(tmp_path, None)
    assert before is not None
    assert (before.blind, before.resume_state.alert_baselines, others) == (True, {"SlowAnswers": 0.2}, [])
    before.file.rename(path)  # as seen by another terminal that has just listed it
    path.unlink()
    assert claim_checkpoint(tmp_path, None) is None


async def test_resume_reruns_the_lost_batch_with_the_same_settings(tmp_path: Path) -> None:
    lost(tmp_path, interactive_session())
    before = claim_checkpoint(tmp_path, 7)
    assert before is not None
    shift = interactive_session()
    shift.restore(before)
    assert shift.settings["fencing"] == "on"
    assert 99 <= shift.journal.now_s() < 100
    shift.listeners.append(lambda text: shift.perform(DrillAction("over")) if text.endswith(": clean") else None)
    with checkpointing(tmp_path, shift, CARD, blind=True, resumed=before):
        log = await shift.run()
    assert shift.driver.ran[0] == QUIET + 2
    assert [batch.number for batch in log.batches] == [*range(1, QUIET + 3)]
    assert drill_state(tmp_path, 7) == "ended"


def test_resolve_is_remembered_after_resuming(tmp_path: Path) -> None:
    earlier = interactive_session()
    lost(tmp_path, earlier)
    before = claim_checkpoint(tmp_path, 7)
    assert before is not None
    for at_s, said in ((0.0, False), (100.0, True)):
        log = replace(before.log, actions=(*before.log.actions, ActionRecord(at_s, DrillAction("over"))))
        shift = interactive_session()
        shift.restore(ClaimedCheckpoint(before.file, log, before.resume_state, before.blind))
        assert shift.has_accepted_resolve is said


def test_unresumed_drill_is_scored_as_far_as_it_went(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lost(tmp_path, interactive_session())
    later_s = time.time() + RESUMABLE_S
    monkeypatch.setattr(time, "time", lambda: later_s)
    (drill,), wrong = load_all(tmp_path)
    assert (drill.ended, len(drill.log.batches), wrong) == (False, QUIET + 1, [])
    assert (claim_checkpoint(tmp_path, None), drill_state(tmp_path, 7)) == (None, "ended")
    found = [find_expired(tmp_path, seed) for seed in (None, 7, 8)]
    assert [one is not None for one in found] == [True, True, False]


def test_resuming_too_late_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lost(tmp_path, interactive_session())
    assert find_expired(tmp_path, None) is None, "it can still be resumed"
    later_s = time.time() + RESUMABLE_S
    monkeypatch.setattr(time, "time", lambda: later_s)
    monkeypatch.setattr(drill_join, "drills_home", lambda: tmp_path)
    monkeypatch.setattr(drill_join, "list_invitations", list)
    monkeypatch.setattr(drill_join, "list_running_drills", list)
    with pytest.raises(UsageError, match=r"can no longer be resumed.*10 minutes"):
        drill_join.find_drill_for_trainee(None, interactive=True)
    later_s += DAY_S
    with pytest.raises(UsageError, match="no instructor is waiting"):
        drill_join.find_drill_for_trainee(None, interactive=True)


def test_external_server_addresses_are_not_stored(tmp_path: Path) -> None:
    lost(tmp_path, interactive_session(backends={"redis": ("redis://me:secret@127.0.0.1:1/0",)}))
    (path,) = tmp_path.iterdir()
    assert "secret" not in path.read_text()
    assert list_resumable(tmp_path) == []
    assert len(load_all(tmp_path)[0]) == 1


def test_drill_without_a_finished_batch_is_not_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(asyncio.CancelledError), checkpointing(tmp_path, interactive_session(), CARD, blind=True):
        raise asyncio.CancelledError
    (_, drill), *_ = list_resumable(tmp_path)
    before = claim_checkpoint(tmp_path, None)
    assert before is not None
    shift = interactive_session()
    shift.restore(before)
    assert (shift.batches, shift.current_batch) == ([], None)
    monkeypatch.setattr(time, "time", lambda: drill.resumable_until_s)
    assert load_all(tmp_path) == ([], [])


@pytest.mark.parametrize("is_state_disk_full", [False, True])
def test_drill_stopped_by_a_full_disk_is_listed_with_that_cause(is_state_disk_full, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    full = OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    session = FakeSession(CARD, PLAN)
    session.journal.batches = [BatchResult(1, False, 0.0, 15.0, "PASS", 0, {}, "/nowhere")]

    def run_until_the_disk_is_full():
        with checkpointing(drills_home(), session, CARD, blind=False):
            if is_state_disk_full:
                monkeypatch.setattr(Path, "write_bytes", mock.Mock(side_effect=full))
            raise ExceptionGroup("tasks", [EnvironmentFailed(f"cannot write version.json: {full.strerror}")])

    with pytest.raises(ExceptionGroup):
        run_until_the_disk_is_full()
    assert run(["drills"]) == 0
    listing = " ".join(capsys.readouterr().out.split())
    assert full.strerror in listing
    assert "terminal" not in listing
