"""Picks the fault of a lab drill from a seed, and builds the drill's plan and incident spec around that fault.

In the lab drill, the trainee diagnoses an undisclosed fault in a five-node Raft cluster. Terms:
- A *kind* (`FaultKind`) is a type of failure, such as a stalled disk.
- A *fault* (`LabFault`) is a kind on particular nodes, such as a stalled disk on n2.
- A *choice* is one of the root causes from which the trainee picks. It names a type of failure, not one fault.
- A *former choice* names one particular fault. Earlier versions of faultline offered these, and they are still built
  because saved drills and drill scripts refer to them.
- A *diagnosis* is the incident spec's entry for a choice, which says whether it is right, and if not, why.

Invariants:
- Only faults that a trainee can notice and tell apart are included. A slow disk, lossy link or skewed clock on one node
  is excluded, because Raft masks such a fault.
- The same seed and level give the same drill.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from itertools import combinations, zip_longest
from typing import Literal
from zlib import crc32

import msgspec
from msgspec.structs import replace

from cluster.core.types import NodeId
from scenarios.drill.lab import causes
from scenarios.drill.lab.alerts import join_nodes
from scenarios.drill.lab.former_wordings import former_wordings
from scenarios.drill.lab.observer import CLIENTS, NODE_SERVICE
from scenarios.drill.plan import DETAIL_LEVEL_MIN, FALSE_ALARM, LEVELS, Batch, Choice, Plan, shuffle_choices
from scenarios.spec.diagnoses import Diagnosis
from scenarios.spec.drill import ActionItem, Component, DetailQuestion, DrillSpec, ImpactUnit, ServiceOverview
from scenarios.spec.model import IncidentSpec, OriginalReport, ScenarioInfo, SettingSpec, VerdictRule
from scenarios.spec.processes import ProcessSpec

LAB = "lab"  # used in place of an incident slug
NODES: tuple[NodeId, ...] = ("n1", "n2", "n3", "n4", "n5")
# The trainee runs a one-off operation by changing a setting: for example, `replace=n2` replaces the node n2. Such a
# setting stores nothing, and always shows `IDLE_VALUE`.
IDLE_VALUE = "no"
INVESTIGATION_HINT = (
    "Compare the nodes: gaps in logging, replication lag, disk latency, peer RTT and suspicion by peers."
)
# The longest allowed fault duration, which exceeds any drill.
_FAULT_DURATION = "60min"


class FaultKind(msgspec.Struct, frozen=True):
    """A type of fault.

    Attributes:
        event_template: The clause that describes its start, for the post-mortem.
        follow_ups: The action items for the post-mortem.
        singular_text: The root cause text for one node.
        plural_text: The root cause text for several nodes; empty if the fault affects only one.
        command_template: The lab command that injects it.
        fixing_actions: What fixes it, for the debrief.
        node_counts: The numbers of nodes that it can affect.
        injection_count: How many times the command is repeated, for a fault that builds up gradually.
    """

    cause: causes.Cause
    event_template: str
    follow_ups: tuple[ActionItem, ...]
    singular_text: str
    plural_text: str
    command_template: str
    lesson: str
    fixing_actions: tuple[str, ...]
    node_counts: tuple[int, ...] = (1, 3)
    injection_count: int = 1


# The keys of `KINDS`. The values differ from the names because saved drills and drill scripts contain them.
HUNG_PROCESS = "stopped"
CRASHED_PROCESS = "killed"
STALLED_DISK = "hung"
PARTITION = "apart"
SLOW_LEADER = "far"

KINDS = {
    HUNG_PROCESS: FaultKind(
        cause=causes.HUNG_PROCESS,
        event_template="{nodes} hung without exiting",
        follow_ups=(
            ActionItem(
                text="Find out why the process hung: a debugger, a frozen container or memory exhaustion",
                kind="prevent",
            ),
            ActionItem(text="Add a liveness probe that restarts a process that stops responding", kind="mitigate"),
            ActionItem(text="Alert when a running node stops logging", kind="detect"),
        ),
        singular_text="Hung process on {nodes}",
        plural_text="Hung processes on {nodes}",
        command_template=f"pause {{list}} {_FAULT_DURATION}",
        lesson="""A hung process is not down: its port and connections stay open, so callers wait instead of getting an
error. The process stops responding, and callers can detect the failure only with a timeout.""",
        fixing_actions=(
            "Find out why the process hung: a debugger, a frozen container or memory exhaustion",
            "Kill and restart the process if it does not recover",
        ),
    ),
    CRASHED_PROCESS: FaultKind(
        cause=causes.CRASHED_PROCESS,
        event_template="{nodes} crashed and stayed down",
        follow_ups=(
            ActionItem(text="Find out why the process crashed", kind="prevent"),
            ActionItem(text="Run each node under a supervisor that restarts it", kind="mitigate"),
            ActionItem(text="Alert on process exits, without waiting for peers to suspect the node", kind="detect"),
        ),
        singular_text="Crashed process on {nodes}",
        plural_text="Crashed processes on {nodes}",
        command_template=f"crash {{list}} for {_FAULT_DURATION}",
        lesson="""The cluster stays available while a majority is up, but each lost node reduces the number of further
failures that it can tolerate. Alert on every node that is down.""",
        fixing_actions=(
            "Find out why the process crashed and was not restarted",
            "Run the process under a supervisor that restarts it",
        ),
    ),
    STALLED_DISK: FaultKind(
        cause=causes.STALLED_DISK,
        event_template="disk writes on {nodes} stopped completing",
        follow_ups=(
            ActionItem(text="Find out why the disk stalled, and check other disks of the same model", kind="prevent"),
            ActionItem(text="Alert on the age of the oldest pending write", kind="detect"),
            ActionItem(text="Write a runbook for replacing a voter", kind="mitigate"),
        ),
        singular_text="Stalled disk on {nodes}",
        plural_text="Stalled disks on {nodes}",
        command_template=f"disk {{list}} hang for {_FAULT_DURATION}",
        lesson="""A node that responds to pings is not necessarily healthy. Raft counts only persisted state, so a node
with a stalled disk cannot acknowledge entries or vote, and falls behind. Monitor the age of the oldest pending
write.""",
        fixing_actions=("Replace the disk or the machine", "Alert on the age of the oldest pending write"),
    ),
    PARTITION: FaultKind(
        cause=causes.PARTITION,
        event_template="a network partition separated {nodes} from {others}",
        follow_ups=(
            ActionItem(text="Find the network device or change that caused the partition", kind="prevent"),
            ActionItem(
                text="Spread the voters across failure domains so that a majority survives any single partition",
                kind="mitigate",
            ),
            ActionItem(text="Probe connectivity between every pair of nodes", kind="detect"),
        ),
        singular_text="Network partition isolating {nodes}",
        plural_text="Network partition separating {nodes} from {others}",
        command_template=f"cut {{list}} | {{rest}} for {_FAULT_DURATION}",
        lesson="""Both sides of a partition see the same symptom: the other side is unreachable. The quorum decides
which side continues: only a majority of all voters can commit.""",
        fixing_actions=(
            "Repair the network",
            "Spread the voters across failure domains so that a majority survives any single partition",
        ),
        node_counts=(1, 2),
    ),
    SLOW_LEADER: FaultKind(
        cause=causes.SLOW_LEADER,
        event_template="latency rose on all links of the leader, {nodes}",
        follow_ups=(
            ActionItem(text="Find out why the links were slow", kind="prevent"),
            ActionItem(text="Transfer leadership automatically when the leader has a high peer RTT", kind="mitigate"),
            ActionItem(text="Alert on the peer RTT of the leader", kind="detect"),
        ),
        singular_text="High latency on all links of the leader, {nodes}",
        plural_text="",
        command_template=f"slow {{list}} 30ms for {_FAULT_DURATION}",
        injection_count=5,  # a sudden delay would trigger an election, which removes the symptom
        lesson="""A slow leader can be worse than a dead one: its heartbeats arrive in time to prevent an election, yet
every write waits for it. Transfer leadership to a healthy node.""",
        fixing_actions=("First transfer leadership to another node", "Then repair the links"),
        node_counts=(1,),
    ),
}


class LabFault(msgspec.Struct, frozen=True):
    """A fault on specific nodes. `kind` is a key of `KINDS`."""

    kind: str
    nodes: tuple[NodeId, ...]

    @property
    def id(self) -> str:
        """The id of this fault, such as `killed_n1_n2_n3`, by which drill scripts may select it."""
        return "_".join((self.kind, *self.nodes))

    @property
    def cause(self) -> causes.Cause:
        return KINDS[self.kind].cause

    @property
    def loses_quorum(self) -> bool:
        """Whether the fault affects a majority of the nodes."""
        return len(self.nodes) > len(NODES) // 2

    @property
    def event(self) -> str:
        """The start of the fault as a clause, such as "n2 hung without exiting"."""
        return KINDS[self.kind].event_template.format(
            nodes=join_nodes(self.nodes), others=join_nodes(self._healthy_nodes)
        )

    @property
    def former_choice(self) -> Choice:
        """The choice that earlier versions of faultline offered for this fault."""
        return Choice(self.id, self.description, former_wordings(self.kind, self.nodes, self._healthy_nodes))

    @property
    def description(self) -> str:
        kind = KINDS[self.kind]
        return (kind.singular_text if len(self.nodes) == 1 else kind.plural_text).format(
            nodes=join_nodes(self.nodes), others=join_nodes(self._healthy_nodes)
        )

    @property
    def command(self) -> str:
        """The lab command that injects the fault."""
        return KINDS[self.kind].command_template.format(list=",".join(self.nodes), rest=",".join(self._healthy_nodes))

    @property
    def injection_count(self) -> int:
        return KINDS[self.kind].injection_count

    @property
    def _healthy_nodes(self) -> tuple[NodeId, ...]:
        return tuple(node for node in NODES if node not in self.nodes)


def all_faults() -> Iterator[LabFault]:
    """Yield every fault that a drill can have."""
    for name, kind in KINDS.items():
        for count in kind.node_counts:
            yield from (LabFault(name, nodes) for nodes in combinations(NODES, count))


def pick_fault(seed: int) -> LabFault:
    """Pick a fault from the seed. The kind is sampled before the nodes, so that all kinds are equally likely."""
    rng = random.Random(f"{seed}/{LAB}")
    kind = rng.choice(list(KINDS))
    count = rng.choice(KINDS[kind].node_counts)
    return rng.choice([fault for fault in all_faults() if fault.kind == kind and len(fault.nodes) == count])


def plan_lab_drill(seed: int, level: int, batches: int = 0) -> Plan:
    """Plan a lab drill at the difficulty `level`.

    `batches` limits the number of batches, the periods of workload into which a drill is divided. 0 uses the level's
    default.
    """
    fault = pick_fault(seed)
    difficulty = LEVELS[level]
    rng = random.Random(f"{seed}/{LAB}/{level}")
    baseline_batches = rng.randint(2, 3)
    count = max(batches or difficulty.max_batches, baseline_batches + 1)
    former = [fault.former_choice, *_former_wrong_choices(fault, rng)[: difficulty.choice_count - 2], FALSE_ALARM]
    former[0] = replace(former[0], id=fault.cause.id, former_ids=(fault.id,))
    choices, former_choices = shuffle_choices(_build_choices(fault, seed, level), former, rng)
    batch_list = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > baseline_batches) for k in range(1, count + 1))
    return Plan(
        LAB,
        seed,
        level,
        batch_list,
        tuple(choice.text for choice in choices),
        fault.description,
        (),
        choices,
        fault.cause.id,
        former_choices,
    )


def _build_choices(fault: LabFault, seed: int, level: int) -> list[Choice]:
    """Return the root causes to offer, the true one first. At level 1, all of them name the affected nodes."""
    wrong = [cause for cause in causes.CAUSES if cause != fault.cause]
    suffix = ""
    if level < DETAIL_LEVEL_MIN:
        suffix = f" ({join_nodes(fault.nodes)})"
        wrong = [cause for cause in wrong if len(fault.nodes) == 1 or cause != causes.SLOW_LEADER]
    sampled = random.Random(f"{seed}/{LAB}/{level}/choices").sample(wrong, LEVELS[level].choice_count - 1)
    return [Choice(cause.id, cause.text + suffix) for cause in (fault.cause, *sampled)]


def _former_wrong_choices(fault: LabFault, rng: random.Random) -> list[Choice]:
    """Return the wrong former choices: other kinds of fault on the same nodes, and the same kind on other nodes."""
    same_nodes = [other.former_choice for other in _plausible_faults(fault.nodes) if other.kind != fault.kind]
    node_sets = [nodes for nodes in combinations(NODES, len(fault.nodes)) if nodes != fault.nodes]
    other_nodes = [LabFault(fault.kind, nodes).former_choice for nodes in node_sets]
    rng.shuffle(same_nodes)
    rng.shuffle(other_nodes)
    return [choice for pair in zip_longest(same_nodes, other_nodes) for choice in pair if choice is not None]


def _plausible_faults(nodes: tuple[NodeId, ...]) -> list[LabFault]:
    """Return the faults on `nodes` that can serve as former choices, including some that no drill injects."""
    # A kind qualifies if it has a root cause text for this number of nodes.
    return [LabFault(name, nodes) for name, kind in KINDS.items() if len(nodes) == 1 or kind.plural_text]


def describe_cluster(nodes: tuple[NodeId, ...]) -> ServiceOverview:
    """Return the service overview of a lab cluster with these nodes."""
    return ServiceOverview(
        name="Key-value store",
        summary="The nodes replicate every write with Raft. A write commits once a majority has stored it on disk.",
        components=(
            Component(name=CLIENTS, processes=(), role="send reads and writes to the leader", calls=(NODE_SERVICE,)),
            Component(name=NODE_SERVICE, processes=nodes, role="a leader and its followers, which exchange heartbeats"),
        ),
    )


def build_spec(seed: int) -> IncidentSpec:
    """Build an incident spec for the seed's fault, so that scoring and the debrief treat it like any incident."""
    fault = pick_fault(seed)
    kind = KINDS[fault.kind]
    symptom = fault.cause.symptom
    return IncidentSpec(
        scenario=ScenarioInfo(LAB, 0, fault.description, "Lab cluster", "agreement", 600.0, ""),
        report=OriginalReport(
            "", "", "A five-node cluster serves low-latency writes for four clients", "", "", (), (), ()
        ),
        processes=tuple(ProcessSpec(node, "cluster.node") for node in NODES),
        settings=_build_operator_settings(),
        verdict=VerdictRule("each second in which an alert is firing", 1),
        drill=DrillSpec(
            alert_descriptions=(),
            diagnoses=tuple(_build_diagnoses(fault)),
            fixing_actions=kind.fixing_actions,
            key_evidence=symptom,
            hints=(
                INVESTIGATION_HINT,
                f"{symptom[:1].upper()}{symptom[1:]}.",
                f"Look at {join_nodes(fault.nodes)}.",
            ),
            evidence_logs=tuple(f"trace/{node}" for node in fault.nodes),
            lesson=kind.lesson,
            reference="",
            target_detect_s=20.0,
            target_recover_s=25.0,
            service=describe_cluster(NODES),
            trigger=f"During normal operation, {fault.event}.",
            severity=_rate_severity(fault),
            impact=ImpactUnit(one="second of degraded service", many="seconds of degraded service"),
            detail=DetailQuestion(question="Which nodes are faulty, or isolated from the majority?"),
            action_items=kind.follow_ups,
        ).completed(),
    )


def _rate_severity(fault: LabFault) -> Literal[1, 2, 3]:
    """Return 1 for an outage, 2 for slow requests, and 3 for lost redundancy."""
    if fault.loses_quorum:
        return 1
    return 2 if fault.kind == SLOW_LEADER else 3


def _build_diagnoses(fault: LabFault) -> Iterator[Diagnosis]:
    """Yield the spec's diagnosis for every possible choice, followed by those for the former choices."""
    yield Diagnosis(id=fault.cause.id, text=fault.description, right=True, formerly=fault.former_choice.formerly)
    for cause in causes.CAUSES:
        if cause != fault.cause:
            # A wrong diagnosis is explained by the symptom that the trainee would have seen if it were true.
            yield Diagnosis(id=cause.id, text=cause.text, why_not=cause.symptom)
    for nodes in combinations(NODES, len(fault.nodes)):
        for other in _plausible_faults(nodes):
            if other != fault and (other.kind == fault.kind or nodes == fault.nodes):
                formerly = other.former_choice.formerly
                yield Diagnosis(id=other.id, text=other.description, why_not=other.cause.symptom, formerly=formerly)


def _build_operator_settings() -> tuple[SettingSpec, ...]:
    """Return the settings that represent the trainee's one-off operations."""
    return (
        _build_operator_setting(
            "repair", ("yes",), "send a crew to repair the fault you diagnosed; no effect if the diagnosis is wrong"
        ),
        _build_operator_setting("transfer", NODES, "transfer leadership to this node"),
        _build_operator_setting("replace", NODES, "replace this voter with a new node"),
    )


def _build_operator_setting(name: str, values: tuple[str, ...], help: str) -> SettingSpec:
    return SettingSpec(name, (IDLE_VALUE, *values), IDLE_VALUE, IDLE_VALUE, help, is_live=True)
