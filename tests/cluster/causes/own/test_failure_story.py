"""The story of a failure says only what the records show."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cluster.causes.own.diagnosis import Cause, Diagnosis
from cluster.causes.own.failure_story.builder import build_failure_story
from cluster.causes.own.failure_story.layout import format_story
from cluster.causes.own.failure_story.records import StoryRecords
from cluster.core.policy import Policy
from cluster.core.types import MS
from cluster.supervisor.opened_event import build_opened_event
from cluster.telemetry import events, traffic
from cluster.telemetry.history_line import HistoryLine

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


def fault(number, at_ms, until_ms, text, kind=""):
    began = events.FaultBegan(at_ms * MS, number, kind or text.split()[0], text, text, ("n1",), 0, "script")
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
DIAGNOSIS = Diagnosis("acked", (Cause("fault", 1, 900 * MS, "", ""),), runs=2)


def test_lost_write_of_a_stale_leader():
    stale = traffic.TrafficCounted(6000 * MS, stale_leaders={"n1": 0})
    assert tell("acked", *FAILOVER, *LOST, stale, diagnosis=DIAGNOSIS) == [
        "VIOLATION  An acknowledged write was lost.",
        "0.9 s  n1, the leader, is paused for 4.5 s ← without this, the check passes",
        "3.7 s  n2 becomes the leader",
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
    assert lines[-2:] == ["16.0 s  n3 returns 1 for slot/1", "No injected fault precedes this."]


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
    result = traffic.RunChecked(9 * MS, witness=("",), cited=(traffic.CitedOperation(0, "c3", "n2", 3, 0, 0, True),))
    assert tell("linearizable", *writes, *operation(3, "n2", "read", value, "0"), result)[0].endswith(headline)


@pytest.mark.parametrize(
    ("node", "value", "later", "word"),
    [
        ("n1", None, (), "was lost"),
        ("n1", "1", (), "was stale"),
        ("n2", None, (), "read missed"),
        ("n1", "2", operation(4, "n1", "write", "2", "0"), "read missed"),
    ],
)
def test_final_reads_decide_whether_a_register_lost_its_write(node, value, later, word):
    miss = (*operation(1, "n1", "write", "1", "0"), *operation(3, "n2", "read", None, "0"))
    final = [replace(line, is_final=True) for line in operation(5, node, "read", value, "0")]
    result = traffic.RunChecked(9 * MS, witness=("",), cited=(traffic.CitedOperation(0, "c3", "n2", 3, 0, 0, True),))
    assert word in tell("linearizable", *miss, *later, *final, result)[0]


def test_power_loss_names_its_point_and_the_lost_change():
    texts = ("[disk] stopped between writing `a` and syncing it", "[disk] lost: write a, from 5.7000 s")
    log = traffic.StderrLogged(6000 * MS, tuple(traffic.StderrLine(6000 * MS, "n1", text) for text in texts))
    assert tell("acked", *LOST, *fault(1, 6000, 7000, "power n1 for 1s", "crash"), log)[2:4] == [
        "6.0 s  n1 loses power between writing `a` and syncing it",
        "6.0 s  n1 loses the unsynced 'write a'",
    ]


def test_long_run_shows_the_cause_and_the_faults_nearest_to_the_write():
    faults = [event for n in range(1, 200) for event in fault(n, n * 100 + 10, n * 100 + 30, "isolate n1")]
    lines = tell("acked", *faults, *LOST, diagnosis=DIAGNOSIS)
    assert [line.split()[0] for line in lines if "isolated" in line] == ["0.1", "5.7", "5.8"]
    assert lines[-1] == "Not shown: 153 other faults."


def test_unknown_check_shows_its_reason_without_control_characters():
    assert tell("new", evidence="a\nb\x1b[2J")[:2] == ["VIOLATION  The new check failed.", "99.0 s  a b?[2J"]
