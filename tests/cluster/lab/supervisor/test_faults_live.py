"""Faults injected into real processes, including overlapping faults and external signals."""

import os
import signal

import pytest

from cluster.core.policy import Policy
from cluster.faults.fault_table import MEMORY_LOST
from cluster.telemetry.events import (
    AckedWritesVerified,
    FaultEnded,
    FaultPlanChanged,
    NodeWarning,
    OpsCounted,
    ProcessChanged,
)
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.node.lab import poll_until
from tests.cluster.lab.supervisor.labs import STABLE_LEADER, Labs, children_of, parent_of, standing, state_of
from tests.marks import slow_except

pytestmark = pytest.mark.processes


def _process(view: ClusterView, node: str) -> str:
    return view.nodes[node].process


@pytest.mark.exhaustive
async def test_overlapping_pauses_end_with_the_longest(labs: Labs) -> None:
    lab = await labs.open()
    long = await lab.fault("pause n1,n2 1h")
    await lab.until(lambda view: _process(view, "n1") == _process(view, "n2") == "paused")
    since = len(lab.heard)
    short = await lab.fault("pause n1 300ms")
    await lab.until(lambda view: short.id not in view.faults)
    assert lab.view.faults.keys() == {long.id}
    assert state_of(lab.view.nodes["n1"].pid) == "T"  # the longer one still holds it
    healed = await lab.order(f"heal {long.id}")
    await lab.until(lambda view: _process(view, "n1") == _process(view, "n2") == "up")
    (resumed,) = [event for event in lab.heard[since:] if isinstance(event, ProcessChanged) and event.node == "n1"]
    assert resumed.at_us >= healed.at_us
    assert [ended.reason for ended in lab.all_of(FaultEnded)] == ["expired", "healed"]


@pytest.mark.exhaustive
async def test_crash_ends_the_pause_and_undo_restarts_the_node(labs: Labs) -> None:
    lab = await labs.open()
    pause = await lab.fault("pause n1,n2 60s")
    await lab.until(lambda view: _process(view, "n1") == _process(view, "n2") == "paused")
    before = lab.view.nodes["n1"]
    crash = await lab.fault("crash n1")
    view = await lab.until(lambda view: _process(view, "n1") == "down")
    assert view.nodes["n1"].reason == f"SIGKILL (crash #{crash.id})"
    assert view.faults[pause.id].fault.targets == ("n2",)
    answer = await lab.order("undo")
    assert MEMORY_LOST in answer.answer
    view = await lab.until(lambda view: _process(view, "n1") == "up")
    assert view.nodes["n1"].epoch == before.epoch + 1
    assert view.nodes["n1"].pid != before.pid
    assert _process(view, "n2") == "paused"


@pytest.mark.exhaustive
async def test_externally_killed_node_is_reported_and_can_be_restarted(labs: Labs) -> None:
    lab = await labs.open()
    victim = find_running_leader(lab.view)
    assert victim is not None
    os.kill(lab.view.nodes[victim].pid, signal.SIGKILL)
    view = await lab.until(lambda view: _process(view, victim) == "down")
    assert view.nodes[victim].reason == "SIGKILL from outside"
    assert not view.faults  # an external kill is not an injected fault
    await lab.until(lambda view: find_running_leader(view) not in (None, victim))
    await lab.order(f"restart {victim}")
    await lab.until(standing)


@pytest.mark.exhaustive
async def test_externally_stopped_node_is_reported_and_shutdown_is_clean(labs: Labs) -> None:
    lab = await labs.open()
    os.kill(lab.view.nodes["n1"].pid, signal.SIGSTOP)
    view = await lab.until(lambda view: _process(view, "n1") == "paused")
    assert view.nodes["n1"].reason == "SIGSTOP from outside"
    await lab.session.close()
    await lab.over()
    assert lab.view.clean


async def test_pause_is_reapplied_after_an_external_sigcont(labs: Labs) -> None:
    lab = await labs.open()
    await lab.fault("pause n1 60s")
    view = await lab.until(lambda view: _process(view, "n1") == "paused")
    os.kill(view.nodes["n1"].pid, signal.SIGCONT)
    await lab.until(
        lambda _: (
            len([event for event in lab.all_of(ProcessChanged) if event.node == "n1" and event.state == "paused"]) == 2
        )
    )
    assert [e.reason for e in lab.all_of(ProcessChanged) if e.node == "n1"][-2] == "SIGCONT from outside"
    assert state_of(view.nodes["n1"].pid) == "T"


@pytest.mark.exhaustive
async def test_externally_killed_client_is_reported(labs: Labs) -> None:
    lab = await labs.open()
    # Clients start after the voters.
    await lab.until(lambda _: any(counted.invoked for counted in lab.all_of(OpsCounted)))
    zygote = parent_of(lab.node_pids[0])
    client = next(pid for pid in children_of(zygote) if pid not in lab.node_pids)
    os.kill(client, signal.SIGKILL)
    await lab.until(lambda _: any("workload client c" in told.message for told in lab.all_of(NodeWarning)))
    await lab.order("put a b")  # served by another client
    await lab.order("heal")
    view = await lab.until(lambda view: view.checks["acked"].state == "unknown")
    assert view.closed == ""


@pytest.mark.exhaustive
async def test_node_restarted_during_a_partition_stays_isolated(labs: Labs) -> None:
    lab = await labs.open()
    await lab.order("crash n3")
    await lab.until(lambda view: _process(view, "n3") == "down")
    await lab.order("isolate n3")
    assert lab.view.sides == (("n1", "n2"), ("n3",))
    await lab.order("restart n3")
    await lab.until(lambda view: _process(view, "n3") == "up")
    # The node asks its peers for the leader, and its messages are dropped.
    view = await lab.until(lambda view: (state := view.nodes["n3"].state) and dict(state.dropped).get("n1", 0) > 0)
    assert [known.fault.kind for known in view.faults.values()] == ["isolate"]
    await lab.order("heal")
    view = await lab.until(lambda view: (state := view.nodes["n3"].state) and state.leader == find_running_leader(view))
    assert view.sides == (("n1", "n2", "n3"),)


@pytest.mark.exhaustive
async def test_deposed_leader_loses_no_acknowledged_write(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=3, workload_rate=100))
    await lab.until(lambda view: view.ops and view.ops.ok > 20)
    old = await lab.leader()
    cut = await lab.fault(f"cut {old} | rest")
    await lab.until(lambda view: find_running_leader(view) not in (None, old))
    await lab.until(lambda view, ok=lab.view.ops.ok if lab.view.ops else 0: view.ops and view.ops.ok > ok + 20)
    await lab.order(f"heal {cut.id}")
    await lab.until(lambda view: view.acked)
    counted = lab.all_of(AckedWritesVerified)[-1]
    assert counted.lost == 0
    assert counted.acked > 0
    assert lab.view.checks["acked"].state == "ok"
    assert lab.view.checks["linearizable"].state == "ok"
    assert lab.view.checks["linearizable"].checked_count > 20
    # Followers may truncate their logs too: each node applies the partition at a slightly different time.
    assert not [check for check in lab.view.checks.values() if check.state == "violated"]


@pytest.mark.exhaustive
async def test_freeze_stops_all_processes_and_fault_timers(labs: Labs) -> None:
    lab = await labs.open()
    await lab.order("pace 1/10")  # so that the pause cannot expire before the freeze
    pause = await lab.fault("pause n1 1s")
    await lab.until(lambda view: _process(view, "n1") == "paused")
    await lab.order("freeze")
    await lab.order("pace 1")
    due_us = lab.view.faults[pause.id].fault.until_us
    await lab.until(lambda view: view.freeze_duration_us > 1_200_000)  # the supervisor keeps running
    await poll_until(lambda: {state_of(pid) for pid in lab.node_pids} == {"T"})
    assert [node for node in lab.view.nodes if _process(lab.view, node) == "paused"] == ["n1"]
    assert pause.id in lab.view.faults
    assert (await lab.ask("freeze")).ok is False
    await lab.order("thaw")
    await lab.until(lambda view: all(node.process == "up" for node in view.nodes.values()))
    assert lab.view.nodes["n1"].since_us > due_us + 1_000_000  # the freeze postponed the end of the pause
    assert not lab.view.frozen


@pytest.mark.exhaustive
async def test_wipe_requires_a_down_node_and_empties_its_disk(labs: Labs) -> None:
    lab = await labs.open()
    refused = await lab.ask("wipe n2")
    assert not refused.ok
    assert "use 'crash' before 'wipe'" in refused.answer
    await lab.order("crash n2")
    await lab.until(lambda view: _process(view, "n2") == "down")
    disk = lab.session.run_dir / "nodes" / "n2"
    assert list(disk.iterdir())
    await lab.order("wipe n2")
    assert list(disk.iterdir()) == []
    assert lab.view.past_faults[-1].fault.kind == "wipe"
    await lab.order("restart n2")
    await lab.until(standing)


@pytest.mark.exhaustive
async def test_reset_gives_a_clean_cluster(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=5))
    await lab.order("put colour blue")
    await lab.order("crash n1")
    await lab.order("cut n2 | n3 n4 n5")
    await lab.order("freeze")
    await lab.order("reset")
    view = await lab.until(standing)
    assert not view.faults
    assert not view.frozen
    assert (await lab.order("get colour")).answer.startswith("colour does not exist")
    assert {light.state for light in view.checks.values()} == {"ok"}


@pytest.mark.exhaustive
async def test_reset_elects_a_leader_although_the_election_timers_are_off(labs: Labs) -> None:
    # With an explicit policy, no node campaigns at startup. That leaves the cluster as a split vote does.
    lab = await labs.open(LabSpec(nodes=3, policy=Policy()))
    await lab.order("set election_timers off")
    assert (await lab.ask("reset")).answer.startswith("cluster reset in")


@pytest.mark.exhaustive
async def test_put_get_and_workload_rate_commands(labs: Labs) -> None:
    lab = await labs.open()
    assert (await lab.order("put a key with spaces")).answer.startswith("written by")
    assert (await lab.order("get a")).answer.startswith("a = key with spaces")
    await lab.order("workload off")
    await lab.until(lambda view: view.ops and view.ops.rate == 0)
    await lab.order("workload 200")
    await lab.until(lambda view: view.ops and view.ops.rate == 200 and view.ops.ok > 100)


@pytest.mark.exhaustive
async def test_transfer_moves_leadership(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=3, seed=7, policy=STABLE_LEADER))
    target = next(node for node in lab.view.nodes if node != find_running_leader(lab.view))
    await lab.order(f"transfer {target}")
    await lab.until(lambda view: find_running_leader(view) == target)
    assert (await lab.ask(f"transfer {target}")).answer == f"{target} is already the leader"


@pytest.mark.smoke
async def test_rumour_reaches_every_node(labs: Labs) -> None:
    lab = await labs.open()
    await lab.order("rumour from n2 the tea is ready")
    await lab.until(
        lambda view: any(
            (told.text, told.origin, len(told.learned)) == ("the tea is ready", "n2", 3) for told in view.rumours
        )
    )


def _peers(view: ClusterView, node: str) -> dict[str, int]:
    """Return the generation of each peer that the node last reported."""
    state = view.nodes[node].state
    return {peer.node: peer.generation for peer in state.peer_statuses} if state else {}


@pytest.mark.exhaustive
@pytest.mark.parametrize("comeback", slow_except(["add n3", "reset"], ["reset"]))
async def test_forgotten_node_stays_away_until_it_is_added_or_the_lab_is_reset(labs: Labs, comeback: str) -> None:
    lab = await labs.open()
    await lab.order("crash n3")
    assert "run 'remove n3' first" in (await lab.ask("forget n3")).answer
    assert "run 'forget n3'" in (await lab.ask("remove n3")).answer
    await lab.order("forget n3")
    await lab.order("crash n2 for 100ms")
    await lab.until(lambda view: view.nodes["n2"].epoch == 2 and _peers(view, "n2") == {"n1": 1})
    assert (list(lab.view.nodes), lab.view.faults) == (["n1", "n2"], {})
    await lab.until(lambda view: find_running_leader(view) is not None)
    await lab.order(comeback)
    await lab.until(lambda view: _peers(view, "n1").get("n3") == _peers(view, "n2").get("n3") == 2)
    assert not [check for check in lab.view.checks.values() if check.state == "violated"]


@pytest.mark.exhaustive
async def test_observer_receives_events_but_cannot_run_commands(labs: Labs) -> None:
    lab = await labs.open()
    observer = await labs.attach(lab, "guest", observer=True)
    await lab.until(lambda view: set(view.clients) == {"tester", "guest"})
    await lab.order("pause n1 30s")
    await observer.until(lambda view: _process(view, "n1") == "paused")
    from cluster.net.wire import CONTROL
    from cluster.telemetry.control import SubmitCommand

    observer.session._connection.send(CONTROL, SubmitCommand(1, "heal"))  # bypasses the client-side check
    await lab.until(lambda view: view.last_answer == "observers cannot run commands")
    assert lab.view.faults


async def test_undo_is_per_operator_and_the_lab_runs_while_one_is_attached(labs: Labs) -> None:
    lab = await labs.open()
    second = await labs.attach(lab, "second")
    mine = await lab.fault("loss n1>n2 10%")
    theirs = await second.fault("loss n2>n1 10%")
    await lab.until(lambda view: theirs.id in view.faults)
    await lab.order("undo")
    assert lab.view.faults.keys() == {theirs.id}
    assert mine.by == "tester"
    await lab.session.close()
    await second.order("undo")
    assert not second.view.faults
    assert second.view.closed == ""


@pytest.mark.exhaustive
async def test_link_and_node_faults_are_in_the_plan_until_healed(labs: Labs) -> None:
    lab = await labs.open()
    for line in (
        "slow n1>n2 20ms ±5ms",
        "dup all 5%",
        "reorder n3 10%",
        "throttle n1 64kB/s",
        "skew n2 +500ms",
        "disk n3 slow 5ms",
    ):
        await lab.order(line)
    link = next(link for link in lab.view.plan.links if (link.source, link.target) == ("n1", "n2"))
    assert (link.delay_us, link.jitter_us, link.bytes_per_s) == (20_000, 5_000, 64_000)
    assert {fault.node: fault.skew_us for fault in lab.view.plan.nodes}["n2"] == 500_000
    await lab.until(lambda view: (state := view.nodes["n2"].state) and state.skew_us == 500_000)
    await lab.order("heal")
    last = lab.all_of(FaultPlanChanged)[-1]
    assert last.plan.links == ()
    assert last.plan.nodes == ()
    await lab.until(lambda view: (state := view.nodes["n2"].state) and state.skew_us == 0)


@pytest.mark.exhaustive
async def test_gossip_survives_a_clock_jump_of_an_hour_and_back(labs: Labs) -> None:
    lab = await labs.open()

    def rounds(view: ClusterView) -> int:
        return state.gossip_rounds if (state := view.nodes["n2"].state) else 0

    def trusted(view: ClusterView) -> bool:
        states = [node.state for node in view.nodes.values()]
        return all(state is not None and all(belief.alive for belief in state.peer_statuses) for state in states)

    def skew_us(view: ClusterView) -> int | None:
        return state.skew_us if (state := view.nodes["n2"].state) else None

    # The jump counts as silence only if no heartbeat is waiting for n2 just then, so a suspicion is not certain.
    await lab.fault("skew n2 +1h")
    await lab.until(lambda view: skew_us(view) == 3_600_000_000 and trusted(view))
    await lab.order("heal")
    await lab.until(lambda view: skew_us(view) == 0)
    # A round takes 100 ms. If the timers were still set an hour ahead, there would be no more rounds.
    before = rounds(lab.view)
    await lab.until(lambda view: rounds(view) >= before + 30)
    await lab.until(trusted)


@pytest.mark.exhaustive
async def test_invalid_commands_are_rejected_with_a_reason(labs: Labs) -> None:
    lab = await labs.open()
    for line, reason in {
        "restart n1": "n1 is not down",
        "undo": "nothing to undo",
        "heal 99": "#99 is not active",
        "crash n9": "unknown node n9",
        "thaw": "not frozen",
        "transfer n1,n2": "takes one node",
    }.items():
        done = await lab.ask(line)
        assert not done.ok
        assert reason in done.answer
