"""Rebuilds the root cause menu that earlier versions of faultline offered in the lab drill.

The former menu listed faults on specific nodes, such as `killed_n2`, instead of general causes, such as a crashed
process. It is no longer displayed, but saved drills and drill scripts refer to its entries by id or by text. Do not
change the ids or the texts.
"""

import random
from collections.abc import Iterator
from itertools import combinations, zip_longest
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.text.phrases import join_words
from scenarios.drill.engine.choices import FALSE_ALARM, Choice
from scenarios.drill.lab import causes
from scenarios.drill.lab.faults import NODES, TEMPLATES, LabFault
from scenarios.spec.diagnoses import Diagnosis


class _ReleasedNames(NamedTuple):
    id_prefix: str
    singular_text: str
    plural_text: str


_RELEASED_NAMES = {
    causes.HUNG_PROCESS: _ReleasedNames(
        "stopped",
        "the process of {nodes} is there and stands still",
        "the processes of {nodes} are there and stand still",
    ),
    causes.CRASHED_PROCESS: _ReleasedNames(
        "killed",
        "the process of {nodes} has died, and nobody starts it again",
        "the processes of {nodes} have died, and nobody starts them again",
    ),
    causes.STALLED_DISK: _ReleasedNames(
        "hung", "the disk of {nodes} finishes no write", "the disks of {nodes} finish no write"
    ),
    causes.PARTITION: _ReleasedNames(
        "apart", "{nodes} is cut off from all others", "{nodes} are cut off from {others}"
    ),
    causes.SLOW_LEADER: _ReleasedNames("far", "all links of {nodes} are slow, and it leads", ""),
}


def pick_former_choices(fault: LabFault, count: int, rng: random.Random) -> list[Choice]:
    """Return up to `count` entries of the former menu: the true fault, similar faults, and "false alarm"."""
    correct = replace(_to_choice(fault), id=fault.cause.id, former_ids=(_former_id(fault),))
    same_nodes = [other for other in _list_faults_on(fault.nodes) if other.cause != fault.cause]
    node_sets = [nodes for nodes in combinations(NODES, len(fault.nodes)) if nodes != fault.nodes]
    same_cause = [LabFault(fault.cause, nodes) for nodes in node_sets]
    rng.shuffle(same_nodes)
    rng.shuffle(same_cause)
    wrong = [_to_choice(other) for pair in zip_longest(same_nodes, same_cause) for other in pair if other is not None]
    return [correct, *wrong[: count - 2], FALSE_ALARM]


def build_former_diagnoses(fault: LabFault) -> Iterator[Diagnosis]:
    """Yield a `Diagnosis` for each fault that `pick_former_choices` can offer as a wrong answer."""
    for nodes in combinations(NODES, len(fault.nodes)):
        for other in _list_faults_on(nodes):
            if other != fault and (other.cause == fault.cause or nodes == fault.nodes):
                yield Diagnosis(
                    id=_former_id(other),
                    text=other.description,
                    why_not=other.cause.symptom,
                    formerly=list_former_texts(other),
                )


def list_former_texts(fault: LabFault) -> tuple[str, ...]:
    """Return the texts that the former menu had for a fault; none for a cause that was added later."""
    names = _RELEASED_NAMES.get(fault.cause)
    if names is None:
        return ()
    text = names.singular_text if len(fault.nodes) == 1 else names.plural_text
    return (text.format(nodes=join_words(fault.nodes), others=join_words(fault.healthy_nodes)),)


def _former_id(fault: LabFault) -> str:
    """Return an id such as `killed_n1_n2_n3`."""
    names = _RELEASED_NAMES.get(fault.cause)
    return "_".join((fault.cause.id if names is None else names.id_prefix, *fault.nodes))


def _to_choice(fault: LabFault) -> Choice:
    return Choice(_former_id(fault), fault.description, list_former_texts(fault))


def _list_faults_on(nodes: tuple[NodeId, ...]) -> list[LabFault]:
    """Return one fault on `nodes` per cause, including faults that no drill injects."""
    # A cause without a plural text applies only to a single node.
    return [LabFault(cause, nodes) for cause, template in TEMPLATES.items() if len(nodes) == 1 or template.plural_text]
