"""Describes a run's faults in short phrases, such as "paused w1 for 2.5 s, inside the window".

A fault has a *kind*, such as "pause" or "cut" (a partition), and a target (see `fault_targets`). "The window" is the
vulnerable window.
"""

from collections import Counter
from collections.abc import Sequence

from scenarios.records.outcome import fault_name
from scenarios.spec.fault_types import FAULT_TYPES, FaultTypeInfo
from scenarios.spec.faults import LINK_FAULTS
from scenarios.watch.run_view import ObservedFault, RunView
from scenarios.watch.window import describe_window_position, window_position
from tui.modes.incidents.panes.run_status import effective_target
from tui.modes.incidents.panes.wording.fault_targets import (
    TARGET_NAMES_MAX,
    classify_target,
    describe_target,
)
from tui.widgets.drawing.spans import join_names

TERMINATING_FAULTS = ("kill", "term")  # faults that end the process
SIMULTANEOUS_NS = 100_000_000  # faults that start within this interval count as simultaneous


def _look_up(kind: str) -> FaultTypeInfo:
    # The fault log also has the user's other commands, such as `set`.
    return FAULT_TYPES.get(kind) or FaultTypeInfo(imperative=kind, past=kind)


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
        texts.append(f"{_look_up(kind).past} {targets}{when}")
    return texts


def _sort_by_injection(faults: Sequence[ObservedFault]) -> list[ObservedFault]:
    simultaneous: list[list[ObservedFault]] = []
    for fault in faults:
        if simultaneous and fault.started_ns - simultaneous[-1][0].started_ns <= SIMULTANEOUS_NS:
            simultaneous[-1].append(fault)
        else:
            simultaneous.append([fault])
    # Simultaneous faults keep their order in the incident spec, which lists the main fault first.
    return [fault for group in simultaneous for fault in sorted(group, key=lambda fault: fault.step)]


def _is_within(fault: ObservedFault, other: ObservedFault) -> bool:
    """Return whether `fault` occurs during `other`, and both are network faults of the same kind and target."""
    same = (fault.fault_type, fault.target) == (other.fault_type, other.target) and fault.fault_type in LINK_FAULTS
    return same and other.started_ns <= fault.started_ns and 0 < fault.ended_ns < other.ended_ns


def describe_active_fault(run: RunView, fault: ObservedFault) -> str:
    """Describe an active fault: "w1 is paused", "all links have added latency"."""
    target = classify_target(run, fault)
    singular, plural = _look_up(fault.fault_type).present or (f"has {fault.fault_type}", f"have {fault.fault_type}")
    if target.category == "isolated":
        return f"{join_names(target.names, TARGET_NAMES_MAX)} {plural if len(target.names) > 1 else singular}"
    return f"{describe_target(run, fault)} {plural if target.category in ('all_links', 'between') else singular}"


def format_as_command(run: RunView, fault: ObservedFault, *, compact: bool = False) -> str:
    """Describe a fault as a command: "pause w1", "latency all links". `compact` shortens a list of nodes."""
    target = classify_target(run, fault)
    if target.category == "between":
        affected = " | ".join(target.names)
    elif target.category == "isolated" and compact:
        affected = _compact_names(target.names)
    elif " | " in fault.target:
        affected = describe_target(run, fault)
    else:
        affected = effective_target(run, fault).replace(" > ", ">")
    return f"{short_fault_name(fault.fault_type)} {affected}"


def short_fault_name(kind: str) -> str:
    """Return the display name of a fault kind from the incident spec, abbreviated if it is long."""
    return _look_up(kind).short_name or fault_name(kind)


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


def _format_with_repeat_counts(names: list[str]) -> str:
    """List names, counting repeated ones: "w1 ×2 and w2"."""
    return join_names(
        [f"{name} ×{times}" if times > 1 else name for name, times in Counter(names).items()], TARGET_NAMES_MAX
    )
