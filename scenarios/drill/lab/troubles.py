"""What can be wrong with a cluster of five, where, and how it is told: a drill's cause, its answers and its lesson.

Law 1: only what somebody on call can notice and tell apart from all else here is drawn. So there are no slow disks, lossy links or wrong
clocks of one node: Raft hides them.
Law 2: the same seed and level make the same drill.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from itertools import combinations, zip_longest
from zlib import crc32

import msgspec

from cluster.core.types import NodeId
from scenarios.card.diagnoses import Diagnosis
from scenarios.card.model import Card, Drill, Head, Rule, SeedRow, Toggle
from scenarios.card.processes import Proc
from scenarios.drill.lab.alarms import listed
from scenarios.drill.lab.former_wordings import former_wordings
from scenarios.drill.plan import FALSE_ALARM, LEVELS, Batch, Choice, Plan

LAB = "lab"  # in the place of an incident's name
NODES: tuple[NodeId, ...] = ("n1", "n2", "n3", "n4", "n5")
NO = "no"
WHERE_TO_LOOK = "Compare the nodes: log gaps, replication lag, disk latency, peer RTT, and which nodes are suspected."
# As long as a fault may last, and longer than any drill.
_FOR = "60min"


class Kind(msgspec.Struct, frozen=True):
    """`one` and `many` say what is wrong; `command` makes it so. `shows`: how somebody on call can tell. `counts`: of so many nodes.

    `steps`: how often the command is given, one after another: it grows.
    """

    one: str
    many: str
    command: str
    shows: str
    lesson: str
    actions: tuple[str, ...]
    counts: tuple[int, ...] = (1, 3)
    steps: int = 1


KINDS = {
    "stopped": Kind(
        one="Hung process on {nodes}",
        many="Hung processes on {nodes}",
        command=f"pause {{list}} {_FOR}",
        shows="a hung process is listed as up but logs nothing",
        lesson="""A hung process is not down: its port and connections stay open, so callers wait instead of getting an error. The only
symptom is silence, and only a timeout ends the wait.""",
        actions=(
            "Find out why the process hung: a debugger, a frozen container or memory exhaustion",
            "Kill and restart the process if it does not recover",
        ),
    ),
    "killed": Kind(
        one="Crashed process on {nodes}",
        many="Crashed processes on {nodes}",
        command=f"crash {{list}} for {_FOR}",
        shows="a crashed process is listed as down",
        lesson="""The cluster stays available while a majority is up, but each lost node reduces the number of further failures that it
can tolerate. Alert on every node that is down.""",
        actions=(
            "Find out why the process crashed and was not restarted",
            "Run the process under a supervisor that restarts it",
        ),
    ),
    "hung": Kind(
        one="Stalled disk on {nodes}",
        many="Stalled disks on {nodes}",
        command=f"disk {{list}} hang for {_FOR}",
        shows="a node with a stalled disk still sends heartbeats and is not suspected, but its replication lag grows",
        lesson="""A node that responds to pings is not necessarily healthy. Raft counts only persisted state, so a node with a stalled disk
cannot acknowledge entries or vote, and falls behind. Monitor the age of the oldest pending write.""",
        actions=("Replace the disk or the machine", "Alert on the age of the oldest pending write"),
    ),
    "apart": Kind(
        one="Network partition isolating {nodes}",
        many="Network partition separating {nodes} from {others}",
        command=f"cut {{list}} | {{rest}} for {_FOR}",
        shows="a partitioned node keeps running and logging, and each side of the partition suspects the other",
        lesson="""Both sides of a partition see the same symptom: the other side is unreachable. The quorum decides which side continues:
only a majority of all voters can commit.""",
        actions=(
            "Repair the network",
            "Spread the voters across failure domains so that a majority survives any single partition",
        ),
        counts=(1, 2),
    ),
    "far": Kind(
        one="High latency on all links of the leader, {nodes}",
        many="",
        command=f"slow {{list}} 30ms for {_FOR}",
        steps=5,  # all at once a late heartbeat costs it its place, and nothing is wrong any more
        shows="a leader with slow links raises client latency, and its peer RTT is high",
        lesson="""A slow leader can be worse than a dead one: its heartbeats arrive in time to prevent an election, yet every write waits
for it. Transfer leadership to a healthy node.""",
        actions=("First transfer leadership to another node", "Then repair the links"),
        counts=(1,),
    ),
}


class Trouble(msgspec.Struct, frozen=True):
    """`kind`: of `KINDS`."""

    kind: str
    nodes: tuple[NodeId, ...]

    @property
    def id(self) -> str:
        """Return the stable id of this answer, such as `killed_n1_n2_n3`."""
        return "_".join((self.kind, *self.nodes))

    @property
    def choice(self) -> Choice:
        return Choice(self.id, self.says, former_wordings(self.kind, self.nodes, self._others))

    @property
    def says(self) -> str:
        kind = KINDS[self.kind]
        return (kind.one if len(self.nodes) == 1 else kind.many).format(
            nodes=listed(self.nodes), others=listed(self._others)
        )

    @property
    def command(self) -> str:
        """In the operators' grammar."""
        return KINDS[self.kind].command.format(list=",".join(self.nodes), rest=",".join(self._others))

    @property
    def steps(self) -> int:
        return KINDS[self.kind].steps

    @property
    def _others(self) -> tuple[NodeId, ...]:
        return tuple(node for node in NODES if node not in self.nodes)


def troubles() -> Iterator[Trouble]:
    """All there are."""
    for name, kind in KINDS.items():
        for count in kind.counts:
            yield from (Trouble(name, nodes) for nodes in combinations(NODES, count))


def trouble_of_seed(seed: int) -> Trouble:
    """First what, then where: so no kind is rarer for having fewer places."""
    dice = random.Random(f"{seed}/{LAB}")
    kind = dice.choice(list(KINDS))
    count = dice.choice(KINDS[kind].counts)
    return dice.choice([trouble for trouble in troubles() if trouble.kind == kind and len(trouble.nodes) == count])


def planned(seed: int, level: int, batches: int = 0) -> Plan:
    """`batches`: how many at most; 0: as the level has it."""
    trouble = trouble_of_seed(seed)
    rules = LEVELS[level]
    dice = random.Random(f"{seed}/{LAB}/{level}")
    quiet = dice.randint(2, 3)
    count = max(batches or rules.batches, quiet + 1)
    choices = [trouble.choice, *_wrong(trouble, dice)[: rules.answers - 2], FALSE_ALARM]
    dice.shuffle(choices)
    made = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > quiet) for k in range(1, count + 1))
    return Plan(
        LAB, seed, level, made, tuple(choice.text for choice in choices), trouble.says, (), tuple(choices), trouble.id
    )


def _wrong(trouble: Trouble, dice: random.Random) -> list[Choice]:
    """In turn another thing in the same place, and the same thing in another place."""
    here = [other.choice for other in _plausible_troubles(trouble.nodes) if other.kind != trouble.kind]
    places = [nodes for nodes in combinations(NODES, len(trouble.nodes)) if nodes != trouble.nodes]
    there = [Trouble(trouble.kind, nodes).choice for nodes in places]
    dice.shuffle(here)
    dice.shuffle(there)
    return [answer for pair in zip_longest(here, there) for answer in pair if answer is not None]


def _plausible_troubles(nodes: tuple[NodeId, ...]) -> list[Trouble]:
    """What somebody might think of there, whether or not it is ever drawn."""
    return [Trouble(name, nodes) for name, kind in KINDS.items() if len(nodes) == 1 or kind.many]


def card(seed: int) -> Card:
    """The trouble as an incident's card would have it: what can be done, what was to be seen, and what to keep of it."""
    trouble = trouble_of_seed(seed)
    kind = KINDS[trouble.kind]
    return Card(
        scenario=Head(LAB, 0, trouble.says, "Lab cluster", "agreement", 600.0, ""),
        seed=SeedRow(
            "", "", "A five-node cluster stores writes from four clients with low latency", "", "", (), (), ()
        ),
        proc=tuple(Proc(node, "cluster.node") for node in NODES),
        toggle=_operator_settings(),
        verdict=Rule("a second during which an alert was firing", 1),
        drill=Drill(
            alerts=(),
            diagnosis=tuple(_diagnoses(trouble)),
            right_actions=kind.actions,
            telltale=kind.shows,
            hints=(WHERE_TO_LOOK, f"{kind.shows[:1].upper()}{kind.shows[1:]}.", f"Look at {listed(trouble.nodes)}."),
            shown_by=tuple(f"trace/{node}" for node in trouble.nodes),
            lesson=kind.lesson,
            reference="",
            par_detect_s=20.0,
            par_recover_s=25.0,
        ).completed(),
    )


def _diagnoses(trouble: Trouble) -> Iterator[Diagnosis]:
    """Yield every possible answer; the wrong ones with the symptoms that they would have caused."""
    for count in range(1, len(NODES) // 2 + 2):
        for nodes in combinations(NODES, count):
            for one in _plausible_troubles(nodes):
                why_not = "" if one == trouble else KINDS[one.kind].shows
                yield Diagnosis(
                    id=one.id, text=one.says, right=one == trouble, why_not=why_not, formerly=one.choice.formerly
                )


def _operator_settings() -> tuple[Toggle, ...]:
    """What an operator of such a cluster can do. Each is done once, and stands at "no" again."""
    return (
        _operator_setting(
            "repair", ("yes",), "send a crew to repair the fault you diagnosed; no effect if the diagnosis is wrong"
        ),
        _operator_setting("transfer", NODES, "transfer leadership to this node"),
        _operator_setting("replace", NODES, "replace this voter with a new node"),
    )


def _operator_setting(name: str, values: tuple[str, ...], help: str) -> Toggle:
    return Toggle(name, (NO, *values), NO, NO, help, hot=True)
