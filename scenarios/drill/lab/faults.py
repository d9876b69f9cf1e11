"""Defines the faults of the lab drill, and picks one from a seed.

A `Cause` is a type of failure, such as a stalled disk. A fault is a cause on particular nodes, such as a stalled disk
on n2. With `--cause regions`, the cluster spans three regions, and the fault affects one of them.

Invariant: only faults that a trainee can notice and tell apart are included. A slow disk, lossy link or skewed clock on
one node is excluded, because Raft masks such a fault.
"""

import random
from collections.abc import Iterator
from itertools import combinations

import msgspec

from cluster.commands.zone_options import parse_zones
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.text.phrases import join_words
from scenarios.drill.lab import causes
from scenarios.drill.model.plan import LAB
from scenarios.spec.drill import ActionItem

NODES: tuple[NodeId, ...] = ("n1", "n2", "n3", "n4", "n5")
REGIONS = "regions"  # the value of `--cause`
_THREE_REGIONS = parse_zones("three-regions", NODES)
# The longest allowed fault duration, which exceeds any drill.
_FAULT_DURATION = "60min"


class FaultTemplate(msgspec.Struct, frozen=True):
    """How to inject and describe one `Cause`. A `LabFault` fills in the node names.

    Attributes:
        event_template: The clause that describes the start of the fault, for the post-mortem.
        action_items: The recommendations for the post-mortem.
        singular_text: The root cause text for one node.
        plural_text: The root cause text for several nodes; empty if the fault affects only one.
        command_template: The lab command that injects the fault.
        fixing_actions: What fixes the fault, for the debrief.
        node_counts: The numbers of nodes that the fault can affect.
        injection_count: How many times the command is repeated, for a fault that builds up gradually.
        majority_lesson: Replaces `lesson` if the fault affects a majority of the nodes.
    """

    event_template: str
    action_items: tuple[ActionItem, ...]
    singular_text: str
    plural_text: str
    command_template: str
    lesson: str
    fixing_actions: tuple[str, ...]
    node_counts: tuple[int, ...] = (1, 3)
    injection_count: int = 1
    majority_lesson: str = ""


TEMPLATES = {
    causes.HUNG_PROCESS: FaultTemplate(
        event_template="{nodes} hung without exiting",
        action_items=(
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
        majority_lesson="""With three of five nodes hung, the other two have no majority and cannot commit. A hung
process keeps its connections open, so callers wait instead of getting an error, and only a timeout detects it.""",
        fixing_actions=(
            "Find out why the process hung: a debugger, a frozen container or memory exhaustion",
            "Kill and restart the process if it does not recover",
        ),
    ),
    causes.CRASHED_PROCESS: FaultTemplate(
        event_template="{nodes} crashed and stayed down",
        action_items=(
            ActionItem(text="Find out why the process crashed", kind="prevent"),
            ActionItem(text="Run each node under a supervisor that restarts it", kind="mitigate"),
            ActionItem(text="Alert on process exits, without waiting for peers to suspect the node", kind="detect"),
        ),
        singular_text="Crashed process on {nodes}",
        plural_text="Crashed processes on {nodes}",
        command_template=f"crash {{list}} for {_FAULT_DURATION}",
        lesson="""The cluster stays available while a majority is up, but each lost node reduces the number of further
failures that it can tolerate. Alert on every node that is down.""",
        majority_lesson="""Five nodes tolerate two failures. With three down, the other two have no majority, so they
cannot elect a leader, commit a write or replace a voter. Only bringing a node back ends the outage.""",
        fixing_actions=(
            "Find out why the process crashed and was not restarted",
            "Run the process under a supervisor that restarts it",
        ),
    ),
    causes.STALLED_DISK: FaultTemplate(
        event_template="disk writes on {nodes} stopped completing",
        action_items=(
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
        majority_lesson="""Raft counts only persisted state. With three of five disks stalled, no write reaches a
majority, although every node responds to pings. Monitor the age of the oldest pending write.""",
        fixing_actions=("Replace the disk or the machine", "Alert on the age of the oldest pending write"),
    ),
    causes.PARTITION: FaultTemplate(
        event_template="a network partition separated {nodes} from {others}",
        action_items=(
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
    causes.SLOW_LEADER: FaultTemplate(
        event_template="latency rose on all links of the leader, {nodes}",
        action_items=(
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
REGIONAL_TEMPLATES = {
    causes.SLOW_REGION: FaultTemplate(
        event_template="latency rose on the links that leave the region {zone}",
        action_items=(
            ActionItem(text="Find out why the region's links were slow", kind="prevent"),
            ActionItem(text="Move the leader out of a region whose peer RTT is high", kind="mitigate"),
            ActionItem(text="Alert on each region's latency, and on the RTT between regions", kind="detect"),
        ),
        singular_text="High latency on the links that leave {zone} ({nodes})",
        plural_text="High latency on the links that leave {zone} ({nodes})",
        command_template=f"slow {{list}} > {{rest}} 80ms for {_FAULT_DURATION}",
        injection_count=5,  # a sudden delay would make the failure detectors suspect the region
        lesson="""Every commit needs a second region, so a leader behind slow links slows down the clients of all
regions. Moving the leader helps the other regions at once. Only a repair helps the clients behind those links.""",
        fixing_actions=("First transfer leadership to another region", "Then repair the links"),
    ),
    causes.LOST_REGION: FaultTemplate(
        event_template="the region {zone} lost its links to the other regions",
        action_items=(
            ActionItem(text="Find the network device or change that cut off the region", kind="prevent"),
            ActionItem(text="Send a region's users to another region when it is cut off", kind="mitigate"),
            ActionItem(text="Alert on each region's success rate, and not only on the total", kind="detect"),
        ),
        singular_text="Network outage that cuts off {zone} ({nodes})",
        plural_text="Network outage that cuts off {zone} ({nodes})",
        command_template=f"cut {{list}} | {{rest}} for {_FAULT_DURATION}",
        lesson="""The other two regions have a majority, so they elect a leader and keep writing, often more slowly.
The clients of the lost region get nothing, which the cluster's total success rate can hide.""",
        fixing_actions=("Repair the network", "Meanwhile, send the region's users to another region"),
    ),
}


class LabFault(msgspec.Struct, frozen=True):
    """A cause on specific nodes. In a cluster with `zones`, they are the nodes of one region."""

    cause: causes.Cause
    nodes: tuple[NodeId, ...]
    zones: Zones = NO_ZONES

    @property
    def zone(self) -> str:
        return self.zones.zone_of(self.nodes[0])

    @property
    def details(self) -> tuple[str, ...]:
        """The right answers to the question of where the fault is."""
        nodes = " ".join(self.nodes)
        return (nodes, self.zone) if self.zone else (nodes,)

    @property
    def menu(self) -> tuple[causes.Cause, ...]:
        """The root causes from which the trainee can choose."""
        return causes.REGIONAL_CAUSES if self.zones else causes.CAUSES

    @property
    def template(self) -> FaultTemplate:
        return (TEMPLATES | REGIONAL_TEMPLATES)[self.cause]

    @property
    def loses_quorum(self) -> bool:
        """Whether the fault affects a majority of the nodes."""
        return len(self.nodes) > len(NODES) // 2

    @property
    def lesson(self) -> str:
        return self.template.majority_lesson if self.loses_quorum else self.template.lesson

    @property
    def event(self) -> str:
        """The start of the fault as a clause, such as "n2 hung without exiting"."""
        return self._fill(self.template.event_template)

    @property
    def description(self) -> str:
        template = self.template
        return self._fill(template.singular_text if len(self.nodes) == 1 else template.plural_text)

    def _fill(self, text: str) -> str:
        return text.format(nodes=join_words(self.nodes), others=join_words(self.healthy_nodes), zone=self.zone)

    @property
    def command(self) -> str:
        """The lab command that injects the fault."""
        return self.template.command_template.format(list=",".join(self.nodes), rest=",".join(self.healthy_nodes))

    @property
    def healthy_nodes(self) -> tuple[NodeId, ...]:
        return tuple(node for node in NODES if node not in self.nodes)


def all_faults() -> Iterator[LabFault]:
    """Yield every fault that a drill without regions can have."""
    for cause, template in TEMPLATES.items():
        for count in template.node_counts:
            yield from (LabFault(cause, nodes) for nodes in combinations(NODES, count))


def pick_fault(seed: int, cause_option: str = "") -> LabFault:
    """Pick a fault from the seed. The cause is sampled before the nodes, so that all causes are equally likely.

    Raise `UsageError` unless `cause_option` is "" or `REGIONS`.
    """
    rng = random.Random(f"{seed}/{LAB}")
    if cause_option == REGIONS:
        cause = rng.choice(list(REGIONAL_TEMPLATES))
        return LabFault(cause, rng.choice(_THREE_REGIONS.zones).nodes, _THREE_REGIONS)
    if cause_option:
        raise UsageError(f"--lab takes only --cause {REGIONS}, for a slow or lost region; the seed selects the rest")
    cause = rng.choice(list(TEMPLATES))
    count = rng.choice(TEMPLATES[cause].node_counts)
    return rng.choice([fault for fault in all_faults() if fault.cause == cause and len(fault.nodes) == count])
