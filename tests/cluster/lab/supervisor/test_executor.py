"""The effect of each command on a lab. Every command gets exactly one result."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import cast

import pytest

from cluster.clock.monotonic import now_us
from cluster.faults.fault_table import ACTIVE_FAULTS_MAX, MEMORY_LOST
from cluster.lab.supervisor import executor
from cluster.lab.supervisor.control_connection import ControlConnection
from cluster.telemetry.control import Hello, OperationResult, RunOperation
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, FaultBegan, FaultEnded, FaultPlanChanged, FreezeChanged
from cluster.telemetry.reducers.freeze import lab_us
from tests.cluster.lab.supervisor.fakes import FakeLab, fake_lab
from tests.cluster.lab.supervisor.test_attach import FakeConnection

pytestmark = pytest.mark.exhaustive


@pytest.fixture
async def lab(tmp_path: Path) -> AsyncIterator[FakeLab]:
    async with fake_lab(tmp_path) as lab:
        yield lab


# ---- targets and rejections ------------------------------------------------------------------------------------------


async def test_roles_are_resolved_when_the_command_runs(lab: FakeLab) -> None:
    assert lab.order("isolate leader") == "#1 isolate n1"
    lab.leads("n4", 2)
    assert lab.order("pause leader,leader+1 3s") == "#2 pause n4,n5 for 3s"
    # A paused node counts as neither leader nor follower.
    assert lab.refused("crash leader") == "there is no leader: name a node, or wait for an election"
    assert lab.order("crash followers.1") == "#3 crash n1"
    began = lab.all_of(FaultBegan)[0]
    assert (began.text, began.requested_text, began.targets, began.by) == (
        "isolate n1",
        "isolate leader",
        ("n1",),
        "ada",
    )


async def test_observer_and_invalid_commands_are_rejected_without_effect(lab: FakeLab) -> None:
    lab.observers.add("eve")
    assert lab.refused("pause n1", "eve") == "observers cannot run commands"
    assert lab.refused("paws n1").startswith("column 1: unknown command 'paws'")
    assert lab.refused("pause n9") == "unknown node n9 (did you mean 'n5'?): the nodes are n1 to n5"
    assert not lab.event_hub.view.faults
    assert lab.children.sent == []


async def test_commands_are_rejected_during_shutdown(lab: FakeLab) -> None:
    lab.lab.begin_shutdown()
    assert lab.refused("pause n1") == "the lab is shutting down"


# ---- pauses and crashes -------------------------------------------------------------------------------------------


async def test_node_is_shown_paused_only_after_the_kernel_reports_it(lab: FakeLab) -> None:
    lab.ask("pause n2")
    assert lab.children.sent == [("n2.1", "SIGSTOP")]
    assert lab.process("n2") == "up"  # the stop is not reported yet
    lab.kernel()
    assert lab.process("n2") == "paused"
    lab.order("heal")
    assert lab.process("n2") == "up"


async def test_crash_ends_the_pause_and_the_restarted_node_is_not_paused(lab: FakeLab) -> None:
    lab.order("pause n2,n3")
    lab.order("crash n2")
    ended, began = lab.all_of(FaultEnded), lab.all_of(FaultBegan)
    assert ended == []  # n3 is still paused
    assert [(fault.id, fault.text) for fault in began] == [(1, "pause n2,n3"), (1, "pause n3"), (2, "crash n2")]
    assert lab.children.sent == [("n2.1", "SIGSTOP"), ("n3.1", "SIGSTOP"), ("n2.1", "SIGKILL")]
    answer = lab.order("undo")
    assert answer == f"ended #2 crash n2 ({MEMORY_LOST})"
    assert lab.states("n2") == ["starting", "up", "paused", "down", "starting", "up"]
    assert lab.children.sent[3:] == []
    assert lab.process("n3") == "paused"


async def test_down_node_cannot_be_paused_or_crashed(lab: FakeLab) -> None:
    lab.order("crash n2")
    assert lab.refused("pause n2") == "n2 is already down"
    assert lab.refused("crash n2") == "n2 is already down"
    assert lab.order("crash n2,n3") == "#2 crash n3"  # only the running nodes
    assert lab.refused("crash n2,n3") == "n2, n3 are already down"


async def test_node_stays_down_until_its_last_crash_ends(lab: FakeLab) -> None:
    lab.order("crash n2,n3")
    lab.order("restart n3")
    lab.order("crash n3")
    lab.order("heal 1")
    assert (lab.process("n2"), lab.process("n3")) == ("up", "down")
    lab.order("heal 2")
    assert lab.process("n3") == "up"


async def test_command_rejected_at_the_fault_limit_changes_nothing(lab: FakeLab) -> None:
    lab.order("pause n2")
    for _ in range(ACTIVE_FAULTS_MAX - 1):
        lab.order("pause n3 1h")
    assert f"active faults (maximum {ACTIVE_FAULTS_MAX})" in lab.refused("crash n2")
    assert len(lab.lab.fault_table) == ACTIVE_FAULTS_MAX
    assert lab.process("n2") == "paused"
    assert lab.all_of(FaultEnded) == []


async def test_restart_applies_only_to_down_nodes(lab: FakeLab) -> None:
    assert lab.refused("restart n1,n2") == "n1, n2 are not down: use 'crash' first, or use 'resume' for a paused node"
    lab.order("crash n1")
    assert lab.order("restart all") == "restarting n1 from disk"
    assert [ended.reason for ended in lab.all_of(FaultEnded)] == ["undone"]


async def test_resume_ends_only_the_pauses_of_its_targets(lab: FakeLab) -> None:
    lab.order("pause n2,n3")
    lab.order("isolate n2")
    lab.order("resume n2")
    assert (lab.process("n2"), lab.process("n3")) == ("up", "paused")
    assert [lease.text for lease in lab.lab.fault_table.active()] == ["pause n3", "isolate n2"]
    assert lab.ask("resume n2").outcome is CommandOutcome.REJECTED
    assert lab.ask("resume").outcome is CommandOutcome.REJECTED
    lab.order("resume all")
    assert lab.process("n3") == "up"
    assert lab.ask("resume all").outcome is CommandOutcome.NEEDLESS


async def test_resume_without_a_target_ends_a_freeze(lab: FakeLab) -> None:
    lab.order("freeze")
    assert "frozen" in lab.refused("resume n2")
    lab.order("resume")
    assert not lab.lab.fault_table.frozen


async def test_standard_verb_is_shown_but_the_released_verb_is_stored(lab: FakeLab) -> None:
    assert lab.order("partition n1 | n2") == "#1 partition n1 | n2"
    assert [(fault.kind, fault.text) for fault in lab.all_of(FaultBegan)] == [("cut", "cut n1 | n2")]


async def test_restart_all_and_heal_succeed_on_a_healthy_cluster(lab: FakeLab) -> None:
    for text in ("restart all", "restart followers,minority", "heal all", "heal"):
        assert lab.ask(text).outcome is CommandOutcome.NEEDLESS
    assert lab.refused("restart leader").startswith("n1 is not down")
    assert lab.refused("heal n2") == "no fault affects n2"
    lab.dies("n3", 4)
    assert lab.order("restart all") == "restarting n3 from disk"


async def test_exited_node_stays_down_until_restarted(lab: FakeLab) -> None:
    lab.dies("n3", 4)
    assert lab.process("n3") == "down"
    assert lab.event_hub.view.nodes["n3"].reason == "exited with 4"
    lab.order("pause n1")
    lab.order("heal")
    assert lab.process("n3") == "down"
    assert lab.order("restart n3") == "restarting n3 from disk"
    assert lab.process("n3") == "up"


async def test_node_started_during_a_freeze_is_frozen(lab: FakeLab) -> None:
    lab.order("crash n2")
    lab.dies("n3", 1)
    lab.order("freeze")
    lab.order("restart n2,n3")
    assert lab.children.stopped == {*lab.lab.launcher.nodes, "c1"}
    assert [lab.process(node) for node in ("n1", "n2", "n3")] == ["up", "starting", "starting"]
    lab.order("thaw")
    assert {lab.process(node) for node in lab.lab.launcher.nodes} == {"up"}


# ---- commands for the whole lab --------------------------------------------------------------------------------------


async def test_freeze_stops_everything_and_thaw_keeps_pauses(lab: FakeLab) -> None:
    lab.order("pause n4")
    assert lab.order("freeze") == "lab frozen; use 'resume' to continue"
    assert lab.children.stopped == {*lab.lab.launcher.nodes, "c1"}
    assert [node for node in lab.lab.launcher.nodes if lab.process(node) == "paused"] == ["n4"], (
        "the others are what they were"
    )
    assert lab.children.sent.count(("c1.1", "SIGSTOP")) == 1
    assert lab.refused("freeze") == "the lab is already frozen: use 'resume' to continue"
    assert lab.refused("put a b") == "the lab is frozen: run 'resume' first"
    lab.order("thaw")
    assert [node for node in lab.lab.launcher.nodes if lab.process(node) == "paused"] == ["n4"]
    assert lab.refused("thaw").startswith("the lab is not frozen")
    assert [event.frozen for event in lab.all_of(FreezeChanged)] == [True, False]
    at_us = now_us()
    assert lab_us(lab.event_hub.view, at_us) == lab.lab.clients.clock.now(at_us)


async def test_undo_ends_only_the_operators_own_faults(lab: FakeLab) -> None:
    lab.order("pause n1", "ada")
    lab.order("pause n2", "bob")
    assert lab.order("undo", "ada") == "ended #1 pause n1"
    assert lab.refused("undo", "ada") == "nothing to undo: you have no active faults or tuning changes"
    assert (lab.process("n1"), lab.process("n2")) == ("up", "paused")
    assert lab.order("heal", "ada") == "ended #2 pause n2"  # heal ends every operator's faults


async def test_heal_without_a_matching_fault(lab: FakeLab) -> None:
    assert lab.order("heal") == "no active faults"
    lab.order("loss n1>n2 20%")
    assert lab.refused("heal n3") == "no fault affects n3"
    assert lab.refused("heal 7") == "fault #7 is not active; active faults: #1"
    assert lab.order("heal n2") == "ended #1 loss n1 > n2 20%"


async def test_heal_summarizes_many_faults_in_one_line(lab: FakeLab) -> None:
    for node in lab.lab.launcher.nodes:
        lab.order(f"skew {node} +1s")
    assert lab.order("heal").endswith("#4 skew n4 +1s and 1 more")
    assert lab.all_of(FaultPlanChanged)[-1].plan.nodes == ()


async def test_wipe_requires_a_down_node(lab: FakeLab, tmp_path: Path) -> None:
    disk = tmp_path / "nodes" / "n2"
    (disk / "0001.wal").write_bytes(b"x")
    assert lab.refused("wipe n2") == "n2 is still running: use 'crash' before 'wipe'"
    lab.order("crash n2")
    assert lab.order("wipe n2") == "wiped n2"
    assert list(disk.iterdir()) == []
    assert lab.all_of(FaultEnded)[-1].residue == "the data on disk is lost"
    assert lab.refused("undo", "bob").startswith("nothing to undo")
    assert lab.order("undo") == f"ended #1 crash n2 ({MEMORY_LOST})"  # the wipe itself is over


async def test_transfer_takes_one_other_voter(lab: FakeLab) -> None:
    assert lab.ask("transfer n1").outcome is CommandOutcome.NEEDLESS
    assert lab.refused("transfer followers") == "'transfer' takes one node, got 4"
    lab.order("freeze")
    assert lab.refused("transfer n2") == "the lab is frozen: run 'resume' first"


async def test_timeout_needs_a_running_follower(lab: FakeLab) -> None:
    assert lab.refused("timeout all") == "n1 is the leader, so it has no election timer"
    lab.order("freeze")
    assert lab.refused("timeout n2") == "the lab is frozen: run 'resume' first"


async def test_added_node_is_available_to_the_next_command(lab: FakeLab) -> None:
    """The membership change itself may still be waiting for a leader."""
    lab.executor.execute("ada", 900, "add n6")
    lab.kernel()
    assert lab.order("crash n6") == "#1 crash n6"
    assert lab.refused("replace n6 n7") == "cannot replace n6: it is not a voter"
    assert "n7" not in lab.lab.launcher.nodes


async def test_rumour_put_and_get_fail_without_a_recipient(lab: FakeLab, monkeypatch: pytest.MonkeyPatch) -> None:
    assert lab.refused("rumour tea") == "no node is running to receive the rumor"
    monkeypatch.setattr(executor, "_OPERATION_TIMEOUT_S", 0.0)
    for request, text in enumerate(("put a b", "get a"), 900):
        lab.executor.execute("ada", request, text)
        assert await _answered(lab, request) == (False, "no workload client is connected")


async def test_early_put_is_served_by_the_first_client_to_connect(lab: FakeLab) -> None:
    lab.executor.execute("ada", 900, "put a b")
    party = FakeConnection()
    client = lab.collector._greet(cast(ControlConnection, party), Hello("client", "c1"))
    await _some_turns()
    (asked,) = [message for message in party.sent if isinstance(message, RunOperation)]
    client.received(OperationResult(asked.request, "ok", "written"))
    assert await _answered(lab, 900) == (True, "written")


async def _answered(lab: FakeLab, request: int) -> tuple[bool, str]:
    await _some_turns()
    (done,) = [event for event in lab.all_of(CommandDone) if event.request == request]
    return done.ok, done.answer


async def _some_turns() -> None:
    """Let background tasks run for a few event loop iterations."""
    for _ in range(10):
        await asyncio.sleep(0)


async def test_workload_command_sets_the_rate(lab: FakeLab) -> None:
    assert lab.order("workload on") == "40 operations per second"
    assert lab.order("workload 7") == "7 operations per second"
    assert lab.lab.clients.rate_per_client == 7
    assert lab.order("workload off") == "clients stopped"
    assert lab.order("workload on") == "7 operations per second"  # the previous rate


async def test_violation_lists_only_the_bugs_with_which_a_process_started(lab: FakeLab) -> None:
    for line in ("set ack_before_fsync on", "set retry_without_session on", "crash n2", "heal", "set pre_vote off"):
        lab.order(line)
    lab.lab.checkers._set_status("acked", "violated", "any text", 1, 1)
    assert lab.event_hub.view.checks["acked"].injected_bugs == ("ack_before_fsync",)


async def test_set_changes_the_policy_for_nodes_started_later(lab: FakeLab) -> None:
    assert (
        lab.order("set ack_before_fsync on") == "ack_before_fsync set to on; applies to each node when it next starts"
    )
    assert lab.lab.launcher.policy.raft.ack_before_fsync
    assert lab.refused("set election_min_us 9s").startswith("election-min (9s) would exceed election-max")
    assert lab.lab.launcher.policy.raft.election_min_us == 150_000


async def test_reset_rejects_concurrent_commands_and_gives_a_clean_cluster(lab: FakeLab, tmp_path: Path) -> None:
    (tmp_path / "nodes" / "n3" / "0001.wal").write_bytes(b"x")
    lab.order("crash n1")
    lab.order("freeze")
    lab.executor.execute("ada", 900, "reset")
    assert lab.refused("pause n2") == "a reset is in progress: wait for it to finish"
    plans = len(lab.all_of(FaultPlanChanged))
    assert await lab.event_hub.wait_until(lambda view: not view.faults, 5_000_000)
    lab.kernel()  # all are killed
    assert await lab.event_hub.wait_until(lambda view: len(lab.all_of(FaultPlanChanged)) > plans, 5_000_000)
    lab.kernel()  # all are restarted
    lab.leads("n5", 1)
    assert await lab.event_hub.wait_until(lambda view: view.last_command == "reset", 5_000_000)
    done = [event for event in lab.all_of(CommandDone) if event.request == 900]
    assert [(event.ok, event.answer.split(" in ")[0]) for event in done] == [(True, "cluster reset")]
    assert {lab.process(node) for node in lab.lab.launcher.nodes} == {"up"}
    assert not lab.event_hub.view.frozen
    assert list((tmp_path / "nodes" / "n3").iterdir()) == []
    assert lab.order("pause n2") == "#2 pause n2"


async def test_expired_fault_is_reported_as_expired(lab: FakeLab) -> None:
    lab.order("pause n1 1ms")
    assert await lab.event_hub.wait_until(lambda view: not view.faults, 5_000_000)
    lab.kernel()
    assert [ended.reason for ended in lab.all_of(FaultEnded)] == ["expired"]
    assert lab.process("n1") == "up"
    assert lab.event_hub.view.now_us <= now_us()


async def test_to_role_leader_freezes_once_at_the_next_election(lab: FakeLab) -> None:
    lab.order("to role leader")
    assert (lab.event_hub.view.freeze_condition, lab.children.stopped) == ("role leader", set())
    lab.leads("n2", 2)
    lab.kernel()
    assert lab.children.stopped == {*lab.lab.launcher.nodes, "c1"}
    assert (lab.event_hub.view.frozen, lab.event_hub.view.freeze_condition) == (True, "")
    lab.order("thaw")
    lab.leads("n3", 3)
    lab.kernel()
    assert lab.children.stopped == set(), "once"


async def test_to_role_leader_resumes_a_frozen_lab_and_thaw_cancels_it(lab: FakeLab) -> None:
    lab.order("freeze")
    lab.order("to role leader")
    assert lab.children.stopped == set()
    lab.order("thaw")
    lab.leads("n2", 2)
    assert not lab.event_hub.view.frozen


async def test_rapid_pace_commands_each_move_one_step(lab: FakeLab) -> None:
    for _ in range(3):  # without waiting for the previous result
        lab.executor.execute("ada", 0, "pace slower")
    assert lab.event_hub.view.plan.pace == 0.1
    assert lab.refused("pace slower") == "already at the slowest pace"
    assert lab.order("pace faster") == "running at 1/4 speed"
    assert lab.order("pace 1") == "running in real time"
    assert lab.refused("pace faster") == "already at the fastest pace (real time)"
