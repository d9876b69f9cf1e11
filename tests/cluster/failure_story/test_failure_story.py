"""The story of a failure says only what the records show."""

import pytest
from msgspec.structs import replace

from cluster.core.policy import Policy
from cluster.core.types import MS
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.diagnosis import Cause, Diagnosis
from cluster.failure_story.layout import format_story
from cluster.failure_story.records import StoryRecords
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.telemetry import events
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MessageRecord, MessagesLogged
from cluster.telemetry.event_types.reported_state import StateFact, StateReported, StateViolated
from cluster.telemetry.event_types.run_results import CitedOperation, RunChecked
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.migrations import add_crashes

NODES = ("n1", "n2", "n3")
OPENED = build_opened_event(run="sim", seed=0, nodes=NODES, voters=NODES, policy=Policy())


def tell(check, *items, diagnosis=None, evidence="wrong"):
    opened = replace(OPENED, at_us=0, kind=traffic.KIND_USER_NODES, workload="lin-kv")
    violated = events.CheckStatusChanged(99_000 * MS, check, "violated", evidence, 1)
    records = StoryRecords([opened, *sorted(items, key=lambda item: item.at_us), violated])
    return [line.strip() for line in format_story(build_failure_story(records, diagnosis, check))]


def operation(at_ms, node, f, value, key="slot/1", kind="ok"):
    request = HistoryLine(at_ms, "invoke", f, key, () if f == "read" else (value,), at_ms * MS, node, message_id=at_ms)
    return request, replace(request, kind=kind, value=(value,), at_us=request.at_us + 1)


def fault(number, at_ms, until_ms, text):
    verb, target = text.split()[:2]
    began = events.FaultBegan(at_ms * MS, number, verb.replace("power", "crash"), text, text, (target,), 0, "script")
    return began, events.FaultEnded(until_ms * MS, number, "healed", "")


def process(at_ms, state):
    return events.ProcessChanged(at_ms * MS, "n1", state, 0, 1, "")


def role(at_ms, node, name):
    return events.RoleReported(node, at_ms * MS, name, 0, None, "")


LOST = (*operation(5800, "n1", "write", "1"), *operation(15700, "n2", "read", None))
FAILOVER = (
    role(100, "n1", "leader"),
    *fault(1, 900, 5400, "pause n1 for 45s"),
    process(900, "paused"),
    role(3700, "n2", "leader"),
    process(5400, "up"),
    role(15680, "n1", "follower"),
)
DIAGNOSIS = Diagnosis("acked", (Cause("fault", 1, 900 * MS, "", "", condition="without this"),), runs=2)
NOT_ESTABLISHED = "The causes are not yet established: no rerun has tested these events."


def test_lost_write_of_a_stale_leader():
    stale = traffic.TrafficCounted(6000 * MS, stale_leaders={"n1": 0})
    assert tell("acked", *FAILOVER, *LOST, stale, diagnosis=DIAGNOSIS) == [
        "VIOLATION  An acknowledged write was lost.",
        "0.9 s  n1, the leader, is paused for 4.5 s ← without this, the check passes",
        "3.7 s  n2 becomes leader",
        "5.4 s  n1 resumes, and still acts as the leader",
        "5.8 s  n1 acknowledges the write slot/1 = 1",
        "15.7 s  n1 steps down, and n2 has no value for slot/1",
    ]


def test_cause_needs_a_rerun_of_that_check_and_a_stale_leader_needs_a_report():
    lines = tell("acked", *FAILOVER, *LOST, diagnosis=replace(DIAGNOSIS, check="linearizable"))
    assert (lines[1], lines[3]) == ("0.9 s  n1, the leader, is paused for 4.5 s", "5.4 s  n1 resumes")


def test_write_that_another_read_returns_is_not_lost():
    lines = tell("acked", *LOST, *operation(16000, "n3", "read", "1"))
    assert lines[0] == "VIOLATION  A read was stale: it missed an acknowledged write."
    assert lines[-3:] == ["16.0 s  n3 returns 1 for slot/1", "No injected fault precedes this.", NOT_ESTABLISHED]


@pytest.mark.parametrize(
    ("value", "first_outcome", "headline"),
    [
        ("1", "ok", "A read missed an acknowledged write."),
        ("1", "fail", "Key 0 is not linearizable."),
        ("7", "ok", "Key 0 is not linearizable."),
    ],
)
def test_read_missed_a_write_only_if_its_value_is_older(value, first_outcome, headline):
    writes = (*operation(1, "n1", "write", "1", "0", first_outcome), *operation(2, "n1", "write", "2", "0"))
    result = RunChecked(9 * MS, witness=("",), cited=(CitedOperation(0, "c3", "n2", 3, 0, 0, True),))
    assert tell("linearizable", *writes, *operation(3, "n2", "read", value, "0"), result)[0].endswith(headline)


@pytest.mark.parametrize(
    ("read_ms", "node", "value", "later", "word"),
    [
        (4000, "n1", None, (), "was lost"),
        (500, "n1", None, (), "read missed"),
        (4000, "n1", "1", (), "was stale"),
        (4000, "n2", None, (), "read missed"),
        (4000, "n1", "2", operation(4, "n1", "write", "2", "0"), "read missed"),
    ],
)
def test_final_reads_decide_whether_a_register_lost_its_write(read_ms, node, value, later, word):
    miss = (*operation(1, "n1", "write", "1", "0"), *operation(3, "n2", "read", None, "0"))
    final = [replace(line, is_final=True) for line in operation(read_ms, node, "read", value, "0")]
    result = RunChecked(9 * MS, witness=("",), cited=(CitedOperation(0, "c3", "n2", 3, 0, 0, True),))
    assert word in tell("linearizable", *miss, *later, *final, result)[0]


def lose(at_ms, *changes, node="n1", point=""):
    lost = tuple(traffic.LostChange(made_ms * MS, text) for made_ms, text in changes)
    return traffic.CrashObserved(at_ms * MS, node, point, lost, len(lost))


POINT = "between writing `a` and syncing it"
OLD_LINES = (f"stopped {POINT}", "lost: write pid, from 0.1000 s", "lost: write a, from 5.8000 s")
OLD_LOG = traffic.StderrLogged(6000 * MS, tuple(traffic.StderrLine(6000 * MS, "n1", f"[disk] {x}") for x in OLD_LINES))


@pytest.mark.parametrize(
    "events",
    [[lose(6000, (100, "write pid"), (5800, "write a"), point=POINT)], add_crashes([OLD_LOG])],
    ids=["fields", "released text"],
)
def test_power_loss_names_its_point_and_the_change_of_the_write(events):
    assert tell("acked", *LOST, *fault(1, 6000, 7000, "power n1 for 1s"), *events)[2:4] == [
        "6.0 s  n1 loses power between writing `a` and syncing it",
        "6.0 s  n1 loses the unsynced 'write a', and 1 other change",
    ]


def test_change_is_lost_before_a_restart_at_the_same_instant():
    cause = Cause("unsynced-write", 1, 5800 * MS, "n1", "reworded", event="write it's", condition="if kept")
    began, ended = fault(1, 6000, 6000, "power n1")
    items = (began, process(6000, "down"), lose(6000, (5800, "write b")), ended, process(6000, "starting"))
    assert tell("acked", *LOST, *items, diagnosis=Diagnosis("acked", (cause,), runs=1))[2:5] == [
        "6.0 s  n1 loses power",
        "6.0 s  n1 loses the unsynced 'write it's' ← if kept, the check passes",
        "6.0 s  n1 restarts",
    ]


@pytest.mark.parametrize("destroyer", ["wipe n1", "power n1"])
def test_fault_that_destroyed_data_displaces_nearer_ones(destroyer):
    near = [event for n in range(1, 6) for event in fault(n, 5700 + n, 5900, ("isolate n1", "pause n1")[n % 2])]
    lines = tell("acked", *LOST, *near, *fault(6, 12000, 12000, destroyer), lose(12000, (5800, "write a")))
    assert any(line.startswith("12.0 s  n1 ") for line in lines)
    assert lines[-2:] == ["Not shown: 2 pauses and 1 partition that could also be the cause.", NOT_ESTABLISHED]


def test_series_of_lost_writes_points_to_a_partition_at_its_start_and_a_crash_at_its_end():
    items = [*fault(1, 900, 1100, "isolate n1"), *fault(5, 10500, 10600, "crash n1")]
    items += [event for n in (2, 3, 4) for event in fault(n, 1000 * n, 1000 * n + 1, "crash n1")]
    for number, (at_ms, final) in enumerate(((1000, None), (10000, None), (11000, "3"), (12000, None)), 1):
        items += operation(at_ms, "n1", "write", str(number), f"slot/{number}")
        items += operation(20000 + number, "n1", "read", final, f"slot/{number}")
    lines = tell("acked", *items)
    assert lines[1:3] == [
        "0.9 s  n1 is isolated for 200 ms",
        "1.0 s  n1 acknowledges the write slot/1 = 1, the first of 2 lost in a row",
    ]
    assert lines[4:6] == ["10.0 s  n1 acknowledges the write slot/2 = 2, the last of them", "10.5 s  n1 is killed"]


@pytest.mark.parametrize("diagnosis", [None, Diagnosis("acked", runs=1)])
def test_fault_after_the_violation_is_neither_shown_nor_counted(diagnosis):
    later = (*fault(1, 15800, 15900, "wipe n2"), *operation(16000, "n3", "read", "1"))
    lines = tell("acked", *LOST, *later, diagnosis=diagnosis)
    assert "No injected fault precedes this." in lines
    assert not any("wipe" in line or "Not shown" in line for line in lines)


def test_allowed_exit_is_a_suspect():
    exit = events.UnexpectedExit(6000 * MS, "n1", 0, "exited with 3", "", 3, (), True)
    lines = tell("acked", *LOST, process(6000, "down"), exit, process(7000, "starting"))
    assert lines[2:4] == ["6.0 s  n1 exited with 3", "7.0 s  n1 restarts"]


def state(at_ms, node, epoch, role, term):
    return StateReported(at_ms * MS, node, epoch, {"role": f'"{role}"', "term": str(term)})


def test_crash_of_an_accused_node_is_shown_beside_nearer_faults():
    facts = (StateFact(1000 * MS, "n1", "term 2"), StateFact(9000 * MS, "n1", "term 1"))
    items = [state(1000, "n1", 1, "follower", 2), *fault(4, 4000, 5000, "crash n1"), process(4000, "down")]
    items += [process(5000, "starting"), state(5100, "n1", 2, "follower", 2), state(7000, "n1", 2, "candidate", 3)]
    items += [event for n in (1, 2, 3) for event in fault(n, 900 + n, 1100, "isolate n1")]
    lines = tell("term", *items, StateViolated(9000 * MS, "n1", "term", facts))
    assert lines[-7:-2] == [
        "4.0 s  n1 is killed",
        "5.0 s  n1 restarts",
        "5.1 s  n1: first state after the restart: follower, term 2",
        "7.0 s  n1 becomes a candidate in term 3",
        "9.0 s  n1: term 1",
    ]


def test_each_restart_has_its_own_first_state():
    facts = (StateFact(1000 * MS, "n1", "term 5"), StateFact(9000 * MS, "n1", "term 1"))
    items = [state(1000, "n1", 1, "follower", 5), StateViolated(9000 * MS, "n1", "term", facts)]
    for epoch, at_ms in ((2, 3000), (3, 6000)):
        items += [*fault(epoch, at_ms, at_ms + 1, "crash n1"), process(at_ms, "down"), process(at_ms + 1, "starting")]
        items.append(state(at_ms + 2, "n1", epoch, "follower", epoch))
    assert [line for line in tell("term", *items) if "first state" in line] == [
        "3.0 s  n1: first state after the restart: follower, term 2",
        "6.0 s  n1: first state after the restart: follower, term 3",
    ]


@pytest.mark.parametrize(("peer", "ending"), [("n2", ", which separates n1 from n2"), ("n3", "")])
def test_shaped_partition_says_if_it_separates_the_nodes_of_the_proof(peer, ending):
    began, ended = fault(1, 5000, 6000, "cut ring")
    plan = events.FaultPlanChanged(5000 * MS, FaultPlan(links=(LinkFault(peer, "n1", cut=True, fault_id=1),)), (NODES,))
    lines = tell("acked", *LOST, replace(began, targets=NODES), plan, ended)
    assert lines[1] == f"5.0 s  fault: partition ring for 1.0 s{ending}"


def test_state_lines_name_the_leader_and_outrank_a_late_probe():
    states = (state(100, "n2", 1, "leader", 1), state(900, "n2", 1, "follower", 2), state(900, "n1", 1, "primary", 2))
    lines = tell("acked", *LOST, *states, role(1000, "n2", "leader"), *fault(1, 6000, 7000, "crash n1"))
    assert "6.0 s  n1, the leader, is killed" in lines


def test_long_run_shows_the_cause_and_the_faults_nearest_to_the_write():
    faults = [event for n in range(1, 200) for event in fault(n, n * 100 + 10, n * 100 + 30, "isolate n1")]
    lines = tell("acked", *faults, *LOST, diagnosis=DIAGNOSIS)
    assert [line.split()[0] for line in lines if "isolated" in line] == ["0.1", "5.7", "5.8"]
    assert lines[-1] == "Not shown: 88 partitions that could also be the cause; 65 less likely faults."


def test_unknown_check_shows_its_reason_without_control_characters():
    assert tell("new", evidence="a\nb\x1b[2J")[:2] == ["VIOLATION  The new check failed.", "99.0 s  a b?[2J"]


def test_clock_fault_shows_both_jumps_and_a_fault_that_strikes_twice_is_shown_once():
    twice = (*fault(2, 7000, 7100, "crash n1"), *fault(3, 7000, 7200, "crash n1"))
    lines = tell("acked", *LOST, *fault(1, 5700, 5900, "skew n1 +120s for 200ms"), *twice)
    assert "5.7 s  the clock of n1 jumps 120s ahead, and back again after 200 ms" in lines
    assert lines.count("7.0 s  n1 is killed") == 1


def test_pause_during_a_request_outranks_later_faults_on_other_nodes():
    others = [event for number in (2, 3, 4) for event in fault(number, 5000 + number, 6000, "isolate n3")]
    assert "4.0 s  n1 is paused for 1.8 s" in tell("acked", *LOST, *fault(1, 4000, 5800, "pause n1"), *others)


@pytest.mark.parametrize(("skipped", "is_shown"), [(0, False), (1, True)])
def test_partition_is_unlikely_if_it_is_known_to_have_dropped_no_message(skipped, is_shown):
    dropped = MessageRecord(1, 5800 * MS, "n1", "n1", "n2", "copy", "", 0, "dropped", 5800 * MS, "partition", 1)
    faults = (*fault(1, 5000, 6000, "isolate n2"), *fault(2, 5100, 6000, "isolate n3"))
    text = "\n".join(tell("acked", *LOST, *faults, MessagesLogged(6000 * MS, (dropped,), skipped)))
    assert ("n2 is isolated" in text, "n3 is isolated" in text) == (True, is_shown)


def test_value_that_several_writes_have_replaced_has_its_age():
    writes = [line for value in (1, 2, 3) for line in operation(1000 * value, "n1", "write", str(value), "k")]
    cited = CitedOperation(0, "c5000", "n1", 5000, 0, 0, True)
    result = RunChecked(6000 * MS, cited=(cited,))
    lines = tell("linearizable", *writes, *operation(5000, "n1", "read", "1", "k"), result)
    assert "2 writes were acknowledged after that value, the first 3.0 s before it was read." in lines


def test_story_shows_the_rare_milestones_of_the_wrong_server_and_one_action():
    def reach(at_ms, node, name):
        return traffic.MilestoneReached(at_ms * MS, node, name)

    crashes = [event for n in (1, 2, 3) for event in fault(n, 5900 + n, 6000, "crash n1")]
    began, ended = fault(4, 5800, 5850, "action n1")
    action = (replace(began, text="action compact n1"), ended)
    routine = [reach(at_ms, "n2", "saved") for at_ms in range(7000, 8100, 100)]
    rare = (reach(9000, "n2", "received"), reach(9100, "n2", "installed"))
    unrelated = (reach(100, "n2", "early"), reach(9000, "n3", "elsewhere"), reach(16000, "n2", "late"))
    lines = tell("acked", *LOST, *crashes, *action, *routine, *rare, *unrelated)
    assert "5.8 s  action compact n1 runs for 50 ms" in lines
    assert [line for line in lines if ": " in line and " s  " in line] == ["9.0 s  n2: received, then installed"]


def test_exit_during_a_disk_fault_is_shown_with_its_restart():
    exited = replace(process(7000, "down"), reason="exited")
    lines = tell("acked", *LOST, *fault(1, 6500, 8000, "disk n1 full"), exited, process(8000, "starting"))
    assert lines[3:5] == ["7.0 s  n1 exits during the disk fault", "8.0 s  n1 restarts"]
