"""Builds the story of a failure from its proof, the causes that reruns found, and the context nearest to the proof."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from operator import attrgetter

from msgspec.structs import replace

from cluster.causes.own.diagnosis import Cause, Diagnosis, summarize_experiments
from cluster.causes.own.failure_story.context import Context
from cluster.causes.own.failure_story.model import FailureStory, StoryLine
from cluster.causes.own.failure_story.proofs import DURABILITY, describe_violation
from cluster.causes.own.failure_story.records import StoryRecords
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.freeze import lab_duration_us
from cluster.telemetry.server_names import name_servers
from cluster.text.phrases import format_count, join_words
from cluster.text.plaintext import mask_controls

# With these limits, even the story of a long run fits on a screen. A cause is always shown.
_FAULTS_MAX = 3
_ROLES_MAX = 3
_PROOF_LINES_MAX = 8


def rank_check(check: str) -> int:
    """Order the checks that one run violates. A lost write is the easiest to follow, and a warning says least."""
    return {DURABILITY: 0, "revisions": 2, "availability": 2, "strict": 3}.get(check, 1)


def build_failure_story(
    records: StoryRecords, diagnosis: Diagnosis | None = None, check: str = ""
) -> FailureStory | None:
    """Return the story of a check, or None if it was not violated. The default is the diagnosed or the clearest one."""
    check = check or (diagnosis.check if diagnosis else min(records.violations, key=rank_check, default=""))
    if records.opened is None or check not in records.violations:
        return None
    if diagnosis is None or diagnosis.check != check:
        diagnosis = Diagnosis(check)
    context = Context(records, records.opened)
    story = describe_violation(records, context.view, records.violations[check])
    proof = sorted(story.lines, key=attrgetter("at_us"))
    proof = [line for line in proof if line.is_wrong or line in proof[-_PROOF_LINES_MAX:]]
    lines = _add_causes(_select_context(context, proof, diagnosis.causes), diagnosis.causes)
    # A server can restart and be killed again at the same instant, and then the IDs of the faults give the order.
    lines = sorted([*lines, *proof], key=lambda line: (line.at_us, not line.fault, line.fault))
    remarks = [*story.remark.splitlines(), _describe_omissions(context, story.lines, lines)]
    if (diagnosis.runs or diagnosis.untested) and not diagnosis.causes:
        remarks.append(f"Cause: {summarize_experiments(diagnosis)}.")

    def display(text: str) -> str:
        return mask_controls(name_servers(context.view, " ".join(text.splitlines())))

    times = _format_times([lab_duration_us(context.view, records.opened.at_us, line.at_us) for line in lines])
    shown = [replace(line, time=time, text=display(line.text)) for line, time in zip(lines, times, strict=True)]
    match shown:
        # The final reads wait until one leader remains, so these two are one moment.
        case [*_, StoryLine(kind="role") as role, last] if check == DURABILITY and role.time == last.time:
            shown[-2:] = [replace(last, nodes=last.nodes + role.nodes, text=f"{role.text}, and {last.text}")]
    return FailureStory(check, display(story.headline), tuple(shown), "\n".join(map(display, filter(None, remarks))))


def _select_context(context: Context, proof: Sequence[StoryLine], causes: Sequence[Cause]) -> list[StoryLine]:
    # A lost write is read only at the end of the run, so the events near the proof's first line say the most.
    first_us, last_us = proof[0].at_us, proof[-1].at_us
    nodes = {node for line in proof for node in line.nodes}
    decisive = {cause.number for cause in causes if cause.kind == "fault"}
    lines = [line for line in (*context.faults.values(), *context.others) if line.at_us <= last_us]

    def measure_distance_us(line: StoryLine) -> Micros:
        ended_us = context.ended_us.get(line.fault, last_us) if line.fault else line.at_us
        return max(line.at_us - first_us, first_us - ended_us, 0)

    faults = [line for line in lines if line.kind == "fault" and line.fault not in decisive]
    faults = sorted(faults, key=measure_distance_us)[: max(0, _FAULTS_MAX - len(decisive))]
    faults += [line for number, line in context.faults.items() if number in decisive]
    numbers = {line.fault for line in faults if line.fault}
    effects = [line for line in lines if line.kind != "fault" and line.fault in numbers]
    # Of a fault on several nodes, only the effects on the proof's nodes are worth their lines.
    effects = [line for line in effects if line.nodes[0] in nodes or line.nodes == context.faults[line.fault].nodes]
    began_us = min(line.at_us for line in (*faults, *proof))
    roles = _list_roles(context, proof)
    earlier = [] if numbers & context.leader_faults else [line for line in roles if line.at_us < began_us][-1:]
    roles = sorted([*earlier, *(line for line in roles if line.at_us >= began_us)], key=measure_distance_us)
    return [*faults, *effects, *roles[:_ROLES_MAX]]


def _list_roles(context: Context, proof: Sequence[StoryLine]) -> list[StoryLine]:
    """List the role changes up to the end of the proof, except those that it shows itself."""
    if len(context.view.nodes) == 1:
        return []
    last_us = max(line.at_us for line in proof)
    stated = {(line.at_us, line.nodes) for line in proof if line.kind == "state"}
    roles = (line for line in context.others if line.kind == "role" and line.at_us <= last_us)
    return [line for line in roles if (line.at_us, line.nodes) not in stated]


def _add_causes(lines: list[StoryLine], causes: Sequence[Cause]) -> list[StoryLine]:
    for cause in causes:
        if cause.kind == "fault":
            rerun = "without this, the check passes"
            lines = [
                replace(line, rerun=rerun) if (line.kind, line.fault) == ("fault", cause.number) else line
                for line in lines
            ]
            continue
        event, _, rerun = cause.text.rpartition("; ")
        line = StoryLine(cause.at_us, "cause", (cause.node,), event, message=next(iter(cause.messages), 0))
        losses = [
            each for each in lines if (each.kind, each.nodes) == ("disk", line.nodes) and each.at_us >= line.at_us
        ]
        if cause.kind == "unsynced-write" and losses:  # the cause has the time of the write, and not of its loss
            loss = min(losses, key=attrgetter("at_us"))
            lines.remove(loss)
            change = event[event.find("'") : event.rfind("'") + 1]
            line = replace(loss, text=f"{cause.node} loses the unsynced {change}")
        lines.append(replace(line, rerun=mask_controls(rerun if cause.kind == "thread-switch" else f"if {rerun}")))
    return lines


def _describe_omissions(context: Context, proof: Sequence[StoryLine], shown: Sequence[StoryLine]) -> str:
    lines = (*context.faults.values(), *context.others)
    fault_count = sum(line.kind == "fault" and line.at_us <= shown[-1].at_us for line in lines)
    omitted = {
        "fault": fault_count - sum(line.kind == "fault" for line in shown),
        "role change": sum(line.at_us >= shown[0].at_us and line not in shown for line in _list_roles(context, proof)),
        "witness row": sum(line not in shown for line in proof),
    }
    sentences = [] if fault_count else ["No injected fault precedes this."]
    if counts := [format_count(count, f"other {noun}") for noun, count in omitted.items() if count]:
        sentences.append(f"Not shown: {join_words(counts)}.")
    return " ".join(sentences)


def _format_times(times_us: Sequence[Micros]) -> list[str]:
    """Use the fewest digits that show each gap of a tenth of the story. The lines' order shows the smaller ones."""
    gap_min_us = max(MS, (times_us[-1] - times_us[0]) // 10)
    gaps = [(earlier, later) for earlier, later in pairwise(times_us) if later - earlier >= gap_min_us]
    for digits in (1, 2, 3):
        if all(round(earlier / SECOND, digits) != round(later / SECOND, digits) for earlier, later in gaps):
            break
    return [f"{at_us / SECOND:.{digits}f} s" for at_us in times_us]
