"""The faults of the lab drill, and the plan, candidate root causes and incident spec generated for each.

In the lab drill, the trainee diagnoses an undisclosed node or network fault in a five-node Raft cluster.

Invariants:
- Only faults that a trainee can notice and tell apart are included. A slow disk, lossy link or skewed clock on one
  node is excluded, because Raft masks such a fault.
- The same seed and level give the same drill.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from itertools import combinations, zip_longest
from zlib import crc32

import msgspec

from cluster.core.types import NodeId
from scenarios.drill.lab.alerts import join_nodes
from scenarios.drill.lab.former_wordings import former_wordings
from scenarios.drill.plan import FALSE_ALARM, LEVELS, Batch, Choice, Plan
from scenarios.spec.diagnoses import Diagnosis
from scenarios.spec.drill import DrillSpec
from scenarios.spec.model import IncidentSpec, OriginalReport, ScenarioInfo, SettingSpec, VerdictRule
from scenarios.spec.processes import ProcessSpec

LAB = "lab"  # used in place of an incident slug
NODES: tuple[NodeId, ...] = ("n1", "n2", "n3", "n4", "n5")
NO = "no"  # the resting value of the settings that stand for one-off operations
WHERE_TO_LOOK = "Compare the nodes: pauses in logging, replication lag, disk latency, peer RTT and suspected status."
# The longest allowed fault duration, which exceeds any drill.
_FAULT_DURATION = "60min"


class FaultKind(msgspec.Struct, frozen=True):
    """A type of fault.

    Attributes:
        singular_text: The root cause text for one node.
        plural_text: The root cause text for several nodes; empty if the fault affects only one.
        command: The template of the lab command that injects it.
        symptom: The symptom by which a trainee can recognize it.
        action_items: The follow-up actions for the post-mortem.
        node_counts: The numbers of nodes that it can affect.
        steps: How many times the command is repeated, for a fault that builds up gradually.
    """

    singular_text: str
    plural_text: str
    command: str
    symptom: str
    lesson: str
    action_items: tuple[str, ...]
    node_counts: tuple[int, ...] = (1, 3)
    steps: int = 1


# The kinds of fault. Saved drills and drill scripts contain these values in their root cause ids.
HUNG_PROCESS = "stopped"
CRASHED_PROCESS = "killed"
STALLED_DISK = "hung"
PARTITION = "apart"
SLOW_LEADER = "far"

KINDS = {
    HUNG_PROCESS: FaultKind(
        singular_text="Hung process on {nodes}",
        plural_text="Hung processes on {nodes}",
        command=f"pause {{list}} {_FAULT_DURATION}",
        symptom="a hung process is listed as up but logs nothing",
        lesson="""A hung process is not down: its port and connections stay open, so callers wait instead of getting an
error. The process stops responding, and callers can detect the failure only with a timeout.""",
        action_items=(
            "Find out why the process hung: a debugger, a frozen container or memory exhaustion",
            "Kill and restart the process if it does not recover",
        ),
    ),
    CRASHED_PROCESS: FaultKind(
        singular_text="Crashed process on {nodes}",
        plural_text="Crashed processes on {nodes}",
        command=f"crash {{list}} for {_FAULT_DURATION}",
        symptom="a crashed process is listed as down",
        lesson="""The cluster stays available while a majority is up, but each lost node reduces the number of further
failures that it can tolerate. Alert on every node that is down.""",
        action_items=(
            "Find out why the process crashed and was not restarted",
            "Run the process under a supervisor that restarts it",
        ),
    ),
    STALLED_DISK: FaultKind(
        singular_text="Stalled disk on {nodes}",
        plural_text="Stalled disks on {nodes}",
        command=f"disk {{list}} hang for {_FAULT_DURATION}",
        symptom="a node with a stalled disk still sends heartbeats and is not suspected, but its replication lag grows",
        lesson="""A node that responds to pings is not necessarily healthy. Raft counts only persisted state, so a node
with a stalled disk cannot acknowledge entries or vote, and falls behind. Monitor the age of the oldest pending
write.""",
        action_items=("Replace the disk or the machine", "Alert on the age of the oldest pending write"),
    ),
    PARTITION: FaultKind(
        singular_text="Network partition isolating {nodes}",
        plural_text="Network partition separating {nodes} from {others}",
        command=f"cut {{list}} | {{rest}} for {_FAULT_DURATION}",
        symptom="a partitioned node keeps running and logging, and each side of the partition suspects the other",
        lesson="""Both sides of a partition see the same symptom: the other side is unreachable. The quorum decides
which side continues: only a majority of all voters can commit.""",
        action_items=(
            "Repair the network",
            "Spread the voters across failure domains so that a majority survives any single partition",
        ),
        node_counts=(1, 2),
    ),
    SLOW_LEADER: FaultKind(
        singular_text="High latency on all links of the leader, {nodes}",
        plural_text="",
        command=f"slow {{list}} 30ms for {_FAULT_DURATION}",
        steps=5,  # a sudden delay would trigger an election, which removes the symptom
        symptom="a leader with slow links raises client latency, and its peer RTT is high",
        lesson="""A slow leader can be worse than a dead one: its heartbeats arrive in time to prevent an election, yet
every write waits for it. Transfer leadership to a healthy node.""",
        action_items=("First transfer leadership to another node", "Then repair the links"),
        node_counts=(1,),
    ),
}


class LabFault(msgspec.Struct, frozen=True):
    """A fault on specific nodes. `kind` is a key of `KINDS`."""

    kind: str
    nodes: tuple[NodeId, ...]

    @property
    def id(self) -> str:
        """The stable id of this root cause, such as `killed_n1_n2_n3`."""
        return "_".join((self.kind, *self.nodes))

    @property
    def choice(self) -> Choice:
        return Choice(self.id, self.description, former_wordings(self.kind, self.nodes, self._others))

    @property
    def description(self) -> str:
        kind = KINDS[self.kind]
        return (kind.singular_text if len(self.nodes) == 1 else kind.plural_text).format(
            nodes=join_nodes(self.nodes), others=join_nodes(self._others)
        )

    @property
    def command(self) -> str:
        """The lab command that injects the fault."""
        return KINDS[self.kind].command.format(list=",".join(self.nodes), rest=",".join(self._others))

    @property
    def steps(self) -> int:
        return KINDS[self.kind].steps

    @property
    def _others(self) -> tuple[NodeId, ...]:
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
    """Plan a lab drill. `batches` limits the number of batches; 0 uses the level's default."""
    fault = pick_fault(seed)
    difficulty = LEVELS[level]
    rng = random.Random(f"{seed}/{LAB}/{level}")
    baseline_batches = rng.randint(2, 3)
    count = max(batches or difficulty.max_batches, baseline_batches + 1)
    choices = [fault.choice, *_wrong_choices(fault, rng)[: difficulty.choice_count - 2], FALSE_ALARM]
    rng.shuffle(choices)
    batch_list = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > baseline_batches) for k in range(1, count + 1))
    return Plan(
        LAB,
        seed,
        level,
        batch_list,
        tuple(choice.text for choice in choices),
        fault.description,
        (),
        tuple(choices),
        fault.id,
    )


def _wrong_choices(fault: LabFault, rng: random.Random) -> list[Choice]:
    """Return wrong root causes, alternating between another fault on the same nodes and the same fault elsewhere."""
    same_nodes = [other.choice for other in _plausible_faults(fault.nodes) if other.kind != fault.kind]
    node_sets = [nodes for nodes in combinations(NODES, len(fault.nodes)) if nodes != fault.nodes]
    other_nodes = [LabFault(fault.kind, nodes).choice for nodes in node_sets]
    rng.shuffle(same_nodes)
    rng.shuffle(other_nodes)
    return [choice for pair in zip_longest(same_nodes, other_nodes) for choice in pair if choice is not None]


def _plausible_faults(nodes: tuple[NodeId, ...]) -> list[LabFault]:
    """Return the faults on `nodes` that can be offered as root causes, including ones that are never injected."""
    return [LabFault(name, nodes) for name, kind in KINDS.items() if len(nodes) == 1 or kind.plural_text]


def build_spec(seed: int) -> IncidentSpec:
    """Build an incident spec for the seed's fault, so that scoring and the debrief treat it like any incident."""
    fault = pick_fault(seed)
    kind = KINDS[fault.kind]
    return IncidentSpec(
        scenario=ScenarioInfo(LAB, 0, fault.description, "Lab cluster", "agreement", 600.0, ""),
        report=OriginalReport(
            "", "", "A five-node cluster serves low-latency writes for four clients", "", "", (), (), ()
        ),
        processes=tuple(ProcessSpec(node, "cluster.node") for node in NODES),
        settings=_operator_settings(),
        verdict=VerdictRule("each second in which an alert is firing", 1),
        drill=DrillSpec(
            alert_descriptions=(),
            diagnoses=tuple(_diagnoses(fault)),
            fixing_actions=kind.action_items,
            key_evidence=kind.symptom,
            hints=(
                WHERE_TO_LOOK,
                f"{kind.symptom[:1].upper()}{kind.symptom[1:]}.",
                f"Look at {join_nodes(fault.nodes)}.",
            ),
            evidence_logs=tuple(f"trace/{node}" for node in fault.nodes),
            lesson=kind.lesson,
            reference="",
            target_detect_s=20.0,
            target_recover_s=25.0,
        ).completed(),
    )


def _diagnoses(fault: LabFault) -> Iterator[Diagnosis]:
    """Yield every candidate root cause. A wrong one is ruled out by the symptom that it would have caused."""
    for count in range(1, len(NODES) // 2 + 2):
        for nodes in combinations(NODES, count):
            for candidate in _plausible_faults(nodes):
                why_not = "" if candidate == fault else KINDS[candidate.kind].symptom
                yield Diagnosis(
                    id=candidate.id,
                    text=candidate.description,
                    right=candidate == fault,
                    why_not=why_not,
                    formerly=candidate.choice.formerly,
                )


def _operator_settings() -> tuple[SettingSpec, ...]:
    """Return the operator's actions as settings. Each is a one-off operation, and its value stays "no"."""
    return (
        _operator_setting(
            "repair", ("yes",), "send a crew to repair the fault you diagnosed; no effect if the diagnosis is wrong"
        ),
        _operator_setting("transfer", NODES, "transfer leadership to this node"),
        _operator_setting("replace", NODES, "replace this voter with a new node"),
    )


def _operator_setting(name: str, values: tuple[str, ...], help: str) -> SettingSpec:
    return SettingSpec(name, (NO, *values), NO, NO, help, is_live=True)
