"""Describes a run's faults in short phrases, such as "paused w1 for 2.5 s, inside the window".

"The window" is the *vulnerable window*: the interval in which a fault triggers the incident's bug.

A fault has a *kind*, such as "pause" or "cut" (a partition), and a *target*. The target is one of:
- A process, such as `w1`.
- A *role*, which selects processes by function or location, such as `kv.leader` or the rack `db.r3`.
- For a *link fault*, the network links between groups of nodes, such as `n1 n2 | n3`. Each group is a *side*.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from typing import Literal, NamedTuple

from scenarios.records.outcome import fault_name
from scenarios.spec.faults import LINK_FAULTS, RESPONSE_FAULTS
from scenarios.watch.run_view import ObservedFault, RunView
from scenarios.watch.window import describe_window_position, window_position
from tui.modes.incidents.panes.run_status import effective_target
from tui.widgets.drawing.spans import join_names

# Maps a fault kind to the verb that describes it in the past tense.
PAST_TENSE = {
    "pause": "paused",
    "kill": "killed",
    "term": "terminated",
    "restart": "restarted",
    "delay": "delayed",
    "skew": "skewed the clock of",
    "cut": "partitioned",
    "slow": "added latency to",
    "loss": "dropped messages on",
    "reset": "reset connections on",
    "drop_response": "dropped",
    "hold_response": "delayed",
}
# Present-tense forms for an active fault: singular and plural.
PRESENT_TENSE = {
    "pause": ("is paused", "are paused"),
    "kill": ("is down", "are down"),
    "term": ("is down", "are down"),
    "delay": ("delays requests", "delay requests"),
    "skew": ("has a skewed clock", "have skewed clocks"),
    "cut": ("is partitioned", "are partitioned"),
    "slow": ("has added latency", "have added latency"),
    "loss": ("drops messages", "drop messages"),
    "reset": ("has its connections reset", "have their connections reset"),
}
TERMINATING_FAULTS = ("kill", "term")  # faults that end the process
SHORT_FAULT_NAMES = {"drop_response": "drop", "hold_response": "hold"}
# The maximum number of target names that a description lists.
TARGET_NAMES_MAX = 3
LEADER_SUFFIX = ".leader"  # ends a role such as "kv.leader"
SIMULTANEOUS_NS = 100_000_000  # faults that start within this interval count as simultaneous
RACK_NAME = re.compile(r"\w+\.r(\d+)")  # a role such as "db.r3"
_NUMBERED_NAME = re.compile(r"(\D+)(\d+)")


class FaultTarget(NamedTuple):
    """The target of a fault, classified by how it is described.

    The field `kind` is the class of the target, not the fault's kind. It determines what `names` holds:
    - "process": the process or role.
    - "isolated": the nodes on the smaller side of a partition.
    - "between": the abbreviated node list of each of the two sides whose links are affected in both directions.
    - "one_way": the sender and the receiver on a link that is affected in one direction.
    - "responses": the caller and the callee of RPCs whose responses are affected.
    - "all_links": empty.
    """

    kind: Literal["isolated", "all_links", "responses", "between", "one_way", "process"]
    names: tuple[str, ...] = ()


def describe_faults(run: RunView, *, with_position: bool = True, with_duration: bool = True) -> list[str]:
    """Describe the run's faults in injection order. Similar faults share one phrase, which lists their targets.

    `with_position` adds "inside the window" to each fault that was injected in the vulnerable window. `with_duration`
    adds how long each fault lasts.
    """
    groups: dict[tuple[str, bool, str], list[ObservedFault]] = {}
    for fault in _sort_by_injection(run.faults):
        # Omit a link fault that occurs during a longer fault of the same kind on the same target.
        if any(_is_within(fault, other) for other in run.faults):
            continue
        placement = window_position(run, fault)
        inside = placement is not None and placement.relation == "inside"
        groups.setdefault(
            (fault.fault_type, inside, f"{fault.duration_ms / 1_000:g} s" if fault.duration_ms else ""), []
        ).append(fault)
    texts = []
    for (kind, inside, duration), faults in groups.items():
        when = f", {describe_window_position(run, faults[0])}" if inside and with_position else ""
        if duration and with_duration:
            when = f"{when}, restarted after {duration}" if kind in TERMINATING_FAULTS else f" for {duration}{when}"
        targets = _format_with_repeat_counts([describe_target(run, fault) for fault in faults])
        texts.append(f"{PAST_TENSE.get(kind, kind)} {targets}{when}")
    return texts


def _sort_by_injection(faults: Sequence[ObservedFault]) -> list[ObservedFault]:
    """Order faults by injection time."""
    simultaneous: list[list[ObservedFault]] = []
    for fault in faults:
        if simultaneous and fault.started_ns - simultaneous[-1][0].started_ns <= SIMULTANEOUS_NS:
            simultaneous[-1].append(fault)
        else:
            simultaneous.append([fault])
    # Simultaneous faults keep their order in the incident spec, which lists the main fault first.
    return [fault for group in simultaneous for fault in sorted(group, key=lambda fault: fault.step)]


def _is_within(fault: ObservedFault, other: ObservedFault) -> bool:
    """Return whether `fault` is a link fault that occurs during `other`, which has the same kind and target."""
    same = (fault.fault_type, fault.target) == (other.fault_type, other.target) and fault.fault_type in LINK_FAULTS
    return same and other.started_ns <= fault.started_ns and 0 < fault.ended_ns < other.ended_ns


def describe_active_fault(run: RunView, fault: ObservedFault) -> str:
    """Describe an active fault: "w1 is paused", "all links have added latency"."""
    target = classify_target(run, fault)
    singular, plural = PRESENT_TENSE.get(fault.fault_type, (f"has {fault.fault_type}", f"have {fault.fault_type}"))
    if target.kind == "isolated":
        return f"{join_names(target.names, TARGET_NAMES_MAX)} {plural if len(target.names) > 1 else singular}"
    return f"{describe_target(run, fault)} {plural if target.kind in ('all_links', 'between') else singular}"


def format_as_command(run: RunView, fault: ObservedFault, *, compact: bool = False) -> str:
    """Describe a fault as a command: "pause w1", "latency all links". `compact` shortens a list of nodes."""
    target = classify_target(run, fault)
    if target.kind == "between":
        affected = " | ".join(target.names)
    elif target.kind == "isolated" and compact:
        affected = _compact_names(target.names)
    elif " | " in fault.target:
        affected = describe_target(run, fault)
    else:
        affected = effective_target(run, fault).replace(" > ", ">")
    return f"{short_fault_name(fault.fault_type)} {affected}"


def short_fault_name(kind: str) -> str:
    """Return the display name of a fault kind from the incident spec, abbreviated if it is long."""
    return SHORT_FAULT_NAMES.get(kind, fault_name(kind))


def _compact_names(names: Sequence[str]) -> str:
    """Join names with commas. If there are too many, list the first ones and count the rest: "n1,n2 +3"."""
    if len(names) <= TARGET_NAMES_MAX:
        return ",".join(names)
    return f"{','.join(names[: TARGET_NAMES_MAX - 1])} +{len(names) - TARGET_NAMES_MAX + 1}"


def join_texts_that_fit(texts: Sequence[str], max_width: int) -> str:
    """Join as many texts as fit in `max_width` cells, followed by "and N more" for the rest."""
    for kept in range(len(texts), 0, -1):
        more = f"; and {len(texts) - kept} more" if kept < len(texts) else ""
        if len(text := "; ".join(texts[:kept]) + more) <= max_width:
            return text
    return texts[0] if texts else ""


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


def _format_with_repeat_counts(names: list[str]) -> str:
    """List names, counting repeated ones: "w1 ×2 and w2"."""
    return join_names(
        [f"{name} ×{times}" if times > 1 else name for name, times in Counter(names).items()], TARGET_NAMES_MAX
    )
