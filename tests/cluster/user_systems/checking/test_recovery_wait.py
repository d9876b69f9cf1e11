"""After the last fault, a run waits until its operations work again and it has one leader."""

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.server_file.config import parse_server_file
from cluster.telemetry.event_types.traffic import NodeTraffic, TrafficCounted
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.checking.leader_overlaps import LeaderOverlaps
from cluster.user_systems.checking.recovery import RecoveryCheck
from cluster.user_systems.checking.recovery_wait import Cluster, RecoveryWait
from cluster.user_systems.protocol.control import ProblemKind

OPTIONS = UserNodeOptions(command=(), observes_recovery=True, time_to_recover_us=30 * SECOND)
PAIR = '[server.db]\ncount = 2\ncommand = ["true"]\n'
FAULT_S = 20
END_S = 30
NEVER = 999


class Lab:
    """Each second has a read, a write and a report of the roles. A fault strikes at `FAULT_S`."""

    def __init__(self, *, verb="pause", read_only_s=range(0), two_leaders_s=range(0), options=OPTIONS):
        self.operations = RecoveryCheck()
        self.overlaps = LeaderOverlaps()
        self.faults = FaultHistory()
        self.wait = RecoveryWait(options, self.operations, self.overlaps, self.faults)
        self.read_only_s = read_only_s
        self.two_leaders_s = two_leaders_s
        self.problems = []
        self.now_s = 0
        self.run(FAULT_S)
        self.wait.record_fault(FAULT_S * SECOND)
        self.faults.verbs.add(verb)
        self.operations.healed_us = FAULT_S * SECOND
        self.run(END_S - FAULT_S)
        cluster = Cluster(lambda _: None, lambda: False, lambda: False, self.problems.append)
        for steps in (self.wait.await_operations, self.wait.await_one_leader):
            for step in steps(cluster):
                self.run(step.timeout_us // SECOND, step.until)

    def run(self, length_s, until=lambda: False):
        for _ in range(length_s):
            if until():
                return
            self.now_s += 1
            now_us = self.now_s * SECOND
            write = "fail" if self.now_s in self.read_only_s else "ok"
            for name, kind in (("read", "ok"), ("write", write)):
                self.operations.feed(HistoryLine(1, kind, name, "k", (), now_us, "n1"), is_under_fault=False)
            leaders = ("n1", "n2") if self.now_s in self.two_leaders_s else ("n1",)
            nodes = tuple(NodeTraffic(node, role="leader") for node in leaders)
            self.overlaps.feed(TrafficCounted(now_us, nodes=nodes), now_us)


def test_working_system_does_not_wait():
    lab = Lab(read_only_s=range(21, 28))
    assert (lab.now_s, lab.problems, lab.wait.notes) == (END_S, [], [])


def test_wait_ends_at_the_first_success():
    lab = Lab(read_only_s=range(21, 45))
    assert (lab.now_s, lab.problems) == (45, [])
    assert lab.wait.notes == ["write operations did not work again until 24 s after the last fault"]


@pytest.mark.parametrize(("verb", "kind"), [("pause", ProblemKind.DEAD), ("wipe", ProblemKind.UNRECOVERED)])
def test_type_that_never_works_again_is_dead_unless_a_fault_may_need_an_operator(verb, kind):
    lab = Lab(verb=verb, read_only_s=range(21, NEVER))
    [problem] = lab.problems
    assert (lab.now_s, problem.kind) == (END_S + 30, kind)
    assert problem.text.startswith("no write succeeded after 20.0 s")


def test_older_repro_does_not_wait():
    lab = Lab(read_only_s=range(21, NEVER), options=replace(OPTIONS, observes_recovery=False))
    assert (lab.now_s, lab.problems) == (END_S, [])


@pytest.mark.parametrize(
    ("verb", "two_leaders_s", "kinds"),
    [
        pytest.param("pause", range(22, 50), [], id="handover"),
        pytest.param("pause", range(22, NEVER), [ProblemKind.DEAD], id="for ever"),
        pytest.param("action", range(22, NEVER), [ProblemKind.UNRECOVERED], id="promoted by an action"),
        pytest.param("pause", range(NEVER), [ProblemKind.UNRECOVERED], id="even without a fault"),
    ],
)
def test_two_leaders_fail_only_if_a_transient_fault_has_left_them(verb, two_leaders_s, kinds):
    options = replace(OPTIONS, servers=parse_server_file(PAIR, "pair.toml", ("lin-kv",)))
    lab = Lab(verb=verb, two_leaders_s=two_leaders_s, options=options)
    assert [problem.kind for problem in lab.problems] == kinds
