"""Reads the faults that an incident's spec injected into a drill, and describes them for the post-mortem.

Manual faults (the instructor's injections and the trainee's restarts) are omitted: the drill's journal lists them.
"""

from collections.abc import Iterator, Sequence

import msgspec

from cluster.text.phrases import format_count, join_words
from scenarios.drill.model.ground_truth import InjectedFault
from scenarios.records import Line, Records, RunParams
from scenarios.spec.faults import LINK_FAULTS, RESPONSE_FAULTS, Fault
from scenarios.spec.link_targets import parse_link_target, selected_links
from scenarios.spec.parts import duration_ms

INTERRUPTING_FAULTS = ("pause", "kill", "term", "restart")  # the values of `Fault.do` that interrupt a process
_SIMULTANEOUS_MS = 100  # faults on several processes that start within this time are described as simultaneous
_JITTER_MS = 200  # a fault that lasted within this much of its planned duration is described by the planned duration
_NAMES_SHOWN_MAX = 8


class FaultPeriod(msgspec.Struct, frozen=True):
    """The time during which one fault was in effect.

    Attributes:
        until_ns: None if the fault lasted until the workload ended.
        processes: The processes that it affected; empty for a network fault.
        hits: The number of affected requests, for a fault that acts on single requests, such as dropping responses.
    """

    fault: Fault
    from_ns: int
    until_ns: int | None
    processes: tuple[str, ...]
    hits: int

    def covers(self, at_ns: int) -> bool:
        return self.from_ns <= at_ns and (self.until_ns is None or at_ns <= self.until_ns)

    @property
    def links(self) -> list[str]:
        """The affected network links, each written `A > B`, or `A | B` if both directions are affected."""
        sides = parse_link_target(self.fault.target)
        if sides is None:
            return []
        pairs = selected_links(sides, lambda name: (name,))
        return sorted({" > ".join(pair) if sides.one_way else " | ".join(sorted(pair)) for pair in pairs})


def read_fault_periods(faults: Sequence[Fault], records: Records) -> list[FaultPeriod]:
    """Return the periods of the spec's `faults` that took effect in a batch, in order of their start."""
    by_step: dict[int, list[Line]] = {}
    for line in records.fault_log():
        if 0 <= line["step"] < len(faults) and line["phase"] != "chosen":
            by_step.setdefault(line["step"], []).append(line)
    ended_ns = records.ended_ns()
    periods = [_build_period(faults[step], lines, ended_ns) for step, lines in by_step.items()]
    return [period for period in periods if period.hits or period.fault.do not in RESPONSE_FAULTS]


def _build_period(fault: Fault, lines: list[Line], ended_ns: int) -> FaultPeriod:
    ends = (line["mono_ns"] for line in lines if line["phase"] == "ended" and line["mono_ns"] < ended_ns)
    processes = () if fault.do in LINK_FAULTS else tuple(lines[0].get("who") or (lines[0]["target"],))
    hits = sum(line["phase"] == "hit" for line in lines)
    return FaultPeriod(fault, lines[0]["mono_ns"], next(ends, None), processes, hits)


def describe_faults(periods: Sequence[FaultPeriod], records: Records, batch_began_ns: int) -> Iterator[InjectedFault]:
    """Yield a description of each fault, with its start time relative to `batch_began_ns`.

    Faults that differ only in their process or start time share one description, which has the earliest start time.
    """
    params = records.params()
    groups: dict[str, list[FaultPeriod]] = {}
    for period in periods:
        groups.setdefault(_describe_period(period, "", params), []).append(period)
    for group in groups.values():
        processes = list(dict.fromkeys(name for period in group for name in period.processes))
        text = _describe_period(group[0], _format_process_names(processes), params)
        spread_ms = (group[-1].from_ns - group[0].from_ns) / 1e6
        if len(group) > 1 and len({period.processes for period in group}) == 1:
            text += f" ({len(group)} times within {_format_ms(spread_ms)})"
        elif spread_ms > _SIMULTANEOUS_MS:
            text += f" (one after another, within {_format_ms(spread_ms)})"
        yield InjectedFault(round(max(0, group[0].from_ns - batch_began_ns) / 1e9, 1), text)


def _format_process_names(names: list[str]) -> str:
    if len(names) > _NAMES_SHOWN_MAX:
        return f"{len(names)} processes ({names[0]} to {names[-1]})"
    return ", ".join(names)


def _describe_period(period: FaultPeriod, processes_text: str, params: RunParams) -> str:
    settings = params.settings
    scale = params.scale
    fault = period.fault
    planned_ms = duration_ms(fault.duration_ms, settings, scale)
    duration = _format_ms(planned_ms)
    lasting = _describe_duration(period, planned_ms)
    link = _describe_link(fault.target)
    responses = format_count(period.hits, "response")
    descriptions = {
        "pause": f"{processes_text} paused{lasting}",
        "kill": f"{processes_text} crashed (SIGKILL), down{lasting}",
        "term": f"{processes_text} shut down (SIGTERM), down{lasting}",
        "restart": f"{processes_text} restarted",
        "delay": f"{processes_text} stalled for {duration} in {format_count(period.hits, 'request')}",
        "skew": (
            f"clock of {processes_text} {_format_ms(abs(fault.skew_ms) * scale)} "
            f"{'ahead' if fault.skew_ms > 0 else 'behind'}"
        ),
        "cut": f"network partition {link}{lasting}",
        "slow": f"{_format_ms(duration_ms(fault.delay_ms, settings, scale))} of added latency {link}{lasting}",
        "loss": f"{fault.percent:g}% packet loss {link}{lasting}",
        "reset": f"connections reset {link}",
        "drop_response": f"{responses} lost for requests {link}",
        "hold_response": f"{responses} delayed by {duration} for requests {link}",
    }
    return descriptions[fault.do]


def _describe_duration(period: FaultPeriod, planned_ms: float) -> str:
    """Describe how long a fault lasted. It ends earlier than planned if the workload completes first."""
    if period.until_ns is None:
        return " until the end of the batch"
    measured_ms = (period.until_ns - period.from_ns) / 1e6
    # Within timer jitter, use the planned duration, so that equal faults get the same description.
    return f" for {_format_ms(planned_ms if abs(measured_ms - planned_ms) <= _JITTER_MS else measured_ms)}"


def _describe_link(target: str) -> str:
    sides = parse_link_target(target)
    if sides is None:
        return ""
    groups = [group[0] if len(group) == 1 else f"{{{', '.join(group)}}}" for group in sides.groups]
    if sides.one_way:
        return f"from {groups[0]} to {groups[1]}"
    return f"between {join_words(groups)}"


def _format_ms(ms: float) -> str:
    return f"{round(ms / 1000, 1):g} s" if ms >= 1000 else f"{ms:.0f} ms"
