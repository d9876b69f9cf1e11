"""Classifies and names the target of a fault.

A target is one of:
- A process, such as `w1`.
- A *role*, which selects processes by function or location, such as `kv.leader` or the rack `db.r3`.
- The network links between groups of nodes, such as `n1 n2 | n3`.
"""

import re
from collections.abc import Sequence
from typing import Literal, NamedTuple

from scenarios.spec.faults import LINK_FAULTS, RESPONSE_FAULTS
from scenarios.watch.run_view import ObservedFault, RunView
from tui.modes.incidents.panes.run_status import effective_target
from tui.widgets.drawing.spans import join_names

# The maximum number of target names that a description lists.
TARGET_NAMES_MAX = 3
LEADER_SUFFIX = ".leader"  # ends a role such as "kv.leader"
RACK_NAME = re.compile(r"\w+\.r(\d+)")  # a role such as "db.r3"
_NUMBERED_NAME = re.compile(r"(\D+)(\d+)")


class FaultTarget(NamedTuple):
    """The target of a fault, classified by how it is described.

    `category` determines what `names` holds:
    - "process": the process or role.
    - "isolated": the nodes on the smaller side of a partition.
    - "between": the abbreviated node list of each of the two sides whose links are affected in both directions.
    - "one_way": the sender and the receiver on a link that is affected in one direction.
    - "responses": the caller and the callee of RPCs whose responses are affected.
    - "all_links": empty.
    """

    category: Literal["isolated", "all_links", "responses", "between", "one_way", "process"]
    names: tuple[str, ...] = ()


def classify_target(run: RunView, fault: ObservedFault) -> FaultTarget:
    """Classify the target of a fault. If a partition has two sides, the smaller one counts as isolated."""
    target = effective_target(run, fault)
    sides = [side.split() for side in target.split(" | ")]
    if len(sides) == 2 and fault.fault_type == "cut":
        smaller = min(sides, key=len)
        return FaultTarget("isolated", tuple(smaller))
    if len(sides) > 2:
        return FaultTarget("all_links")
    caller, _, callee = target.partition(" > ")
    if fault.fault_type in RESPONSE_FAULTS:
        return FaultTarget("responses", (caller, callee))
    if len(sides) > 1:
        return FaultTarget("between", tuple(map(_abbreviate_side, sides)))
    if fault.fault_type in LINK_FAULTS and callee:
        return FaultTarget("one_way", (caller, callee))
    return FaultTarget("process", (target,))


def describe_target(run: RunView, fault: ObservedFault) -> str:
    """Describe the target: "w1", "the leader of kv", the smaller side of a partition, "all links"."""
    kind, names = classify_target(run, fault)
    match kind:
        case "isolated":
            return join_names(names, TARGET_NAMES_MAX)
        case "all_links":
            return "all links"
        case "responses":
            return f"{fault.hits or 'the'} responses from {names[1]} to {names[0]}"
        case "between":
            return f"links between {names[0]} and {names[1]}"
        case "one_way":
            return f"the link from {names[0]} to {names[1]}"
        case "process":
            return describe_role(names[0])


def _abbreviate_side(names: Sequence[str]) -> str:
    """Abbreviate the node names on one side of a link fault: `db4 db5 db6` becomes "db4–6"."""
    matches = [_NUMBERED_NAME.fullmatch(name) for name in names]
    numbers = [int(match[2]) for match in matches if match is not None]
    is_consecutive = len(numbers) == len(names) > 1 and numbers == list(range(numbers[0], numbers[0] + len(names)))
    if is_consecutive and len({match[1] for match in matches if match is not None}) == 1:
        return f"{names[0]}–{numbers[-1]}"
    return ",".join(names) if len(names) <= TARGET_NAMES_MAX else f"{names[0]} +{len(names) - 1}"


def describe_role(name: str) -> str:
    """Describe a role: `kv.leader` is "the leader of kv", `db.r3` is "rack 3". Process names are unchanged."""
    if rack := RACK_NAME.fullmatch(name):
        return f"rack {rack[1]}"
    return f"the leader of {name.removesuffix(LEADER_SUFFIX)}" if name.endswith(LEADER_SUFFIX) else name
