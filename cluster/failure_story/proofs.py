"""Describes a violation: its headline, and the operations or states that prove it. The texts still have node IDs."""

from collections.abc import Sequence
from itertools import groupby, takewhile
from typing import Final

from msgspec.structs import replace

from cluster.core.types import MS
from cluster.failure_story.applications.recovery import describe_dead_kind, describe_stuck_worker
from cluster.failure_story.missed_writes import list_missed_writes
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.failure_story.processes import describe_process
from cluster.failure_story.records import Operation, StoryRecords
from cluster.telemetry.display.check_names import NO_CRASHES, display_check
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.run_results import CitedOperation
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.history.history_line import LOST_AFTER_US, NOT_SWAPPED, SINGLE_WRITER_KEY_PREFIX, HistoryLine
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration
from cluster.text.phrases import join_words, pluralize

DURABILITY: Final = "acked"
_LINEARIZABILITY = "linearizable"
_COMMIT_QUORUM = "commit quorum"
_LOST = "An acknowledged write was lost."
_STALE = "A read was stale: it missed an acknowledged write."
_CLOCK_ERROR_US = 50 * MS  # the checker measures a freeze with its own clock
_UNCITED_WRITES_MAX = 3  # a counter's witness is only a read, but a shrunk run has few enough writes to show all

_Cited = list[tuple[CitedOperation, Operation]]


def describe_violation(records: StoryRecords, view: ClusterView, status: CheckStatusChanged) -> FailureStory:
    """Return a story with only the proof. If the records lack one, its only line is the checker's report."""
    check = status.check_name
    if view.lab and check in view.lab.checks:
        # Any fault of the run, on any server, can have done what the check finds at its end.
        text = f"the check {check} fails"
        line = StoryLine(status.at_us, "check", tuple(view.nodes), text, is_wrong=True, requested_us=view.lab.at_us + 1)
        # A bare ID or number says nothing without the check's name.
        is_sentence = " " in status.evidence.partition("(")[0].strip()
        return FailureStory(check, status.evidence if is_sentence else f"{check}: {status.evidence}", (line,))
    if status.detail and status.detail.stalled:
        return describe_dead_kind(records, view, status, status.detail.stalled)
    if status.detail and status.detail.stuck_since_us:
        return describe_stuck_worker(records, view, status, status.detail.nodes[0], status.detail.stuck_since_us)
    operations = records.list_operations()
    if (proof := records.state_violations.get(check)) and proof.facts:
        return describe_states(proof, operations)
    if check == DURABILITY and (story := _describe_missed_write(status, operations)):
        return story
    history_checks = {_LINEARIZABILITY, view.lab.workload if view.lab else ""} & records.violations.keys()
    if check in history_checks and (cited := _find_cited(records, view, operations)):
        if check == _LINEARIZABILITY:
            return _describe_register(cited, operations)
        return _describe_anomaly(status, cited, operations)
    # A run has one witness, which goes to the revisions only if the values are right.
    if check == "revisions" and not history_checks and (cited := _find_cited(records, view, operations)):
        lines = tuple(_describe_revision(each, is_wrong=each is cited[-1][1]) for _, each in cited)
        return FailureStory(check, f"{display_check(check)}: {status.evidence}", lines)
    writes = [each for each in operations if each.result.kind == "ok" and each.result.is_write]
    last_write = list(map(_describe_operation, writes[-1:]))
    if story := describe_process(status, last_write):
        return story
    nodes = status.detail.nodes if status.detail else ()
    line = StoryLine(status.at_us, "check", nodes, status.evidence, is_wrong=True)
    if check == NO_CRASHES and nodes:  # an older recording has no details of the exit
        return FailureStory(check, f"{nodes[0]} crashed.", (replace(line, kind="exit"),))
    if check == "recovery":
        is_unwritable = status.detail and status.detail.operation == "write"
        headline = "The service never accepted a write again." if is_unwritable else "The service did not recover."
        return FailureStory(check, headline, (*last_write, line))
    return FailureStory(check, f"The {display_check(check)} check failed.", (line,))


def _describe_result(result: HistoryLine, action: str = "", *, is_wrong: bool = False) -> StoryLine:
    """Describe the end of an operation. `action` replaces its name and values."""
    value = " → ".join("no value" if each is None else each for each in result.value)
    key = result.key if result.key.startswith(SINGLE_WRITER_KEY_PREFIX) else f"key {result.key}"
    if not action and not result.is_json and len(result.value) == 2:
        action = f"the write {key} = {result.value[1]} (a cas from {result.value[0] or 'no value'})"
    action = action or (f"{result.f} {value}" if result.is_json else f"the {result.f} {key} = {value}")
    if result.kind == "info":
        text = f"is sent {action}, with an unknown outcome"
    elif result.kind == "fail":
        text = f"rejects {action}"
    elif result.is_write:
        text = f"acknowledges {action}"
    else:
        text = f"answers {action}" if result.is_json else f"returns {value} for {key}"
    line = StoryLine(result.at_us, "operation", (result.node,), f"{result.node} {text}")
    return replace(line, message=result.message_id, is_wrong=is_wrong, is_final=result.is_final)


def _describe_operation(operation: Operation, action: str = "", *, is_wrong: bool = False) -> StoryLine:
    request, result = operation
    # An operation that timed out can take effect at any time after its request.
    shown = replace(request, kind="info") if result.kind == "info" else result
    return replace(_describe_result(shown, action, is_wrong=is_wrong), requested_us=request.at_us)


def _describe_revision(operation: Operation, *, is_wrong: bool) -> StoryLine:
    result = operation.result
    line = _describe_operation(operation, f"a {result.f}" if result.is_json else "", is_wrong=is_wrong)
    if result.revisions is None:
        return line
    _, current, modified = result.revisions
    written = f" (written at {modified})" if modified not in (0, current) else ""
    return replace(line, text=f"{line.text}, at revision {current}{written}")


def describe_states(proof: StateViolated, operations: Sequence[Operation]) -> FailureStory:
    lines = []
    for (at_us, text, is_culprit), facts in groupby(proof.facts, lambda f: (f.at_us, f.text, f.node == proof.node)):
        nodes = tuple(fact.node for fact in facts)
        is_wrong = at_us >= proof.at_us and is_culprit
        lines.append(StoryLine(at_us, "state", nodes, f"{', '.join(nodes)}: {text}", is_wrong=is_wrong))
    story = FailureStory(proof.check_name, f"{display_check(proof.check_name)}: {proof.evidence}", tuple(lines))
    if proof.check_name != _COMMIT_QUORUM:
        return story
    # Log entries are opaque, so only the timing links a wrong commit to the write that it may put at risk.
    for request, result in operations:
        if result.kind == "ok" and result.is_write and request.at_us <= proof.at_us <= result.at_us:
            line = _describe_result(result)
            return replace(story, lines=(*lines, replace(line, text=f"{line.text}, pending at that commit")))
    unanswered = [each for each in operations if each.result.kind == "info" and each.request.is_write]
    lines += [_describe_operation(each) for each in unanswered if each.request.at_us <= proof.at_us][-1:]
    remark = "No client was told that a write pending at that commit had succeeded."
    return replace(story, lines=tuple(lines), remark=remark if operations else "")


def _describe_missed_write(status: CheckStatusChanged, operations: Sequence[Operation]) -> FailureStory | None:
    missed, count = list_missed_writes(each.result for each in operations)
    if not missed:
        return None
    write, misses, hits = missed[count - 1]
    wrong = _describe_result(misses[0], is_wrong=True)
    if not hits and all(read.value == (None,) for read in misses):
        nodes = tuple(sorted({read.node for read in misses}))
        text = f"{join_words(nodes)} {pluralize(len(nodes), 'has', 'have')} no value for {write.key}"
        wrong = replace(wrong, nodes=nodes, text=text)
    writes = [_describe_operation(each) for each in operations if each.result in (missed[0].write, write)]
    if count > 1:
        first, last = writes
        series = f"the first of {count:,} {'missed' if hits else 'lost'}"
        series += " in a row" if len(missed) > count else ""
        writes = [replace(first, text=f"{first.text}, {series}"), replace(last, text=f"{last.text}, the last of them")]
    total = f"reads missed {len(missed):,} acknowledged writes" if hits else status.evidence
    lines = (*writes, wrong, *map(_describe_result, hits[:1]))
    remark = f"In total, {total}." if len(missed) > count else ""
    return FailureStory(DURABILITY, _STALE if hits else _LOST, lines, remark, since_us=writes[-1].requested_us)


def _find_cited(records: StoryRecords, view: ClusterView, operations: Sequence[Operation]) -> _Cited:
    """Return the operations of the witness's first anomaly, or [] if the history lacks any of them."""
    found: _Cited = []
    opened_us = view.lab.at_us if view.lab else 0
    for cited in records.result.cited:
        if found and cited.row != found[-1][0].row + 1:
            break
        # In real time, requests to servers all have the ID 0, so the time decides.
        errors = {
            abs(lab_duration_us(view, opened_us, each.request.at_us) - cited.invoked_us): each
            for each in operations
            if each.request.message_id == cited.request_id and f"c{each.request.process}" == cited.client
        }
        if not errors or (not cited.request_id and min(errors) > _CLOCK_ERROR_US):
            return []
        found.append((cited, errors[min(errors)]))
    return found


def _describe_register(cited: _Cited, operations: Sequence[Operation]) -> FailureStory:
    culprit = next((operation for each, operation in cited if each.is_culprit), cited[-1][1])
    history = [each for each in operations if each.request.key == culprit.request.key]
    wrong = _describe_operation(culprit, is_wrong=True)
    # A refused cas is also the culprit if its effect was observed, but that is seen during the cas.
    is_after_the_others = all(each is culprit or each.result.at_us <= culprit.request.at_us for _, each in cited)
    if culprit.result.error == NOT_SWAPPED and is_after_the_others:
        return _describe_refusal(cited[0][1], culprit)
    if write := _find_missed_write(culprit, history):
        headline, hits = _classify_miss(write, culprit, history)
        shown = (_describe_operation(write), wrong, *map(_describe_result, hits))
        return FailureStory(_LINEARIZABILITY, headline, shown, _describe_staleness(culprit, history))
    lines = [_describe_operation(operation) for _, operation in cited if operation is not culprit]
    lines.append(replace(wrong, text=f"{wrong.text}, which no order of the operations allows"))
    return FailureStory(_LINEARIZABILITY, f"Key {culprit.request.key} is not linearizable.", tuple(lines))


def _describe_refusal(evidence: Operation, cas: Operation) -> FailureStory:
    wrong = _describe_operation(cas, is_wrong=True)
    lines = (_describe_operation(evidence), replace(wrong, text=f"{wrong.text}, claiming that the value differs"))
    headline = f"A cas was refused, although key {cas.request.key} had the expected value."
    remark = "No other value was written in between, and no other operation on that key was in progress."
    return FailureStory(_LINEARIZABILITY, headline, lines, remark)


def _find_missed_write(culprit: Operation, history: Sequence[Operation]) -> Operation | None:
    """Return the last write that was acknowledged before a read or cas began, if the value that it saw is older."""
    request, result = culprit
    writes = [each for each in history if each.request.is_write and each.result.kind != "fail" and each is not culprit]
    earlier = [each for each in writes if each.result.kind == "ok" and each.result.at_us < request.at_us]
    if not earlier or result.kind != "ok" or request.f == "write":
        return None
    seen = result.value[:1]
    sources = [each.result for each in writes if each.request.value[-1:] == seen and each.request.at_us <= result.at_us]
    is_older = all(each.kind == "ok" and each.at_us < earlier[-1].request.at_us for each in sources)
    return earlier[-1] if is_older and (sources or seen == (None,)) else None


def _describe_staleness(culprit: Operation, history: Sequence[Operation]) -> str:
    """Say how old a value is, if it misses more than the one write shown. The cause may then be as old."""
    request, result = culprit
    writes = [each.result for each in history if each.result.kind == "ok" and each.request.is_write]
    writes = [each for each in writes if each.at_us < request.at_us]
    newer = list(takewhile(lambda each: each.value[-1:] != result.value[:1], reversed(writes)))
    if not 1 < len(newer) < len(writes):
        return ""
    age = format_duration(result.at_us - newer[-1].at_us)
    return f"{len(newer):,} writes were acknowledged after that value, the first {age} before it was read."


def _classify_miss(write: Operation, culprit: Operation, history: Sequence[Operation]) -> tuple[str, list[HistoryLine]]:
    """Return the headline, and for a stale read, a read which shows that the write survived."""
    value = write.request.value[-1:]
    others = [each for each in history if each.request.is_write and each.result.kind != "fail" and each is not write]
    reads = [result for request, result in history if result.kind == "ok" and not request.is_write]
    reads = [read for read in reads if read.is_final or read.at_us >= culprit.result.at_us]
    hits = [read for read in reads if read.value == value]
    if hits and culprit.request.f == "read" and all(each.request.value[-1:] != value for each in others):
        return _STALE, hits[:1]
    is_last = all(each.result.kind == "ok" and each.result.at_us < write.request.at_us for each in others)
    late_reads = [read for read in reads if read.is_final and read.at_us >= write.result.at_us + LOST_AFTER_US]
    if is_last and not hits and any(read.node == write.result.node for read in late_reads):
        return _LOST, []
    # A later write, or the end of the run, hides which of the two it was.
    return f"A {culprit.request.f} missed an acknowledged write.", []


def _describe_anomaly(status: CheckStatusChanged, cited: _Cited, operations: Sequence[Operation]) -> FailureStory:
    last_us = max(operation.result.at_us for _, operation in cited)
    lines = [
        _describe_operation(operation, each.description, is_wrong=operation.result.at_us == last_us)
        for each, operation in cited
    ]
    writes = [each for each in operations if each.request.is_write and each.result.kind != "fail"]
    if len(writes) <= _UNCITED_WRITES_MAX and not any(operation.request.is_write for _, operation in cited):
        lines += (_describe_operation(each) for each in writes if each.request.at_us < last_us)
    headline = f"{display_check(status.check_name)}: {status.evidence}"
    return FailureStory(
        status.check_name, headline, tuple(lines), "\n".join(each.reason for each, _ in cited if each.reason)
    )
