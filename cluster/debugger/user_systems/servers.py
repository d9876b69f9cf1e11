"""Describes what servers log and what their clients do, and finds the steps of a witness among those notes.

A server's traffic is not decoded, so nothing here links an operation or a log line to a packet.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.claim_builders import build_turn_claim
from cluster.debugger.claims import Claim, ProofItem
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.exchanges import Period
from cluster.failure_story.missed_writes import list_missed_writes
from cluster.telemetry.event_types.messages import BODY_CHARS_MAX
from cluster.telemetry.event_types.run_results import CitedOperation, RunChecked
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, StderrLine
from cluster.telemetry.events import SuspicionChanged
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.tracing.observed import Noted
from cluster.telemetry.tracing.turns import Turn
from cluster.text.plaintext import mask_controls

ServerEvent = StderrLine | SuspicionChanged | HistoryLine
_OUTCOMES: Final = {"invoke": "invoked", "fail": "failed", "info": "outcome unknown"}
_START_ERROR_US: Final[Micros] = MS  # a migrated witness has rounded times


def build_note(event: ServerEvent) -> tuple[str, Noted]:
    """Return the participant in whose column an event belongs, and its note."""
    if isinstance(event, StderrLine):
        return event.node, Noted("log", event.text)
    if isinstance(event, SuspicionChanged):
        state = "failed" if event.state == "failed" else "suspected" if event.is_suspected else "cleared"
        return event.node, Noted("suspicion", f"reports {event.subject} as {state}")
    value = " → ".join(each or "nothing" for each in event.value)[:BODY_CHARS_MAX]
    subject = " = ".join(filter(None, (event.key and f"key {event.key}", value)))
    outcome = _OUTCOMES.get(event.kind, event.kind) + (f" ({event.error})" if event.error else "")
    return ALL_CLIENTS, Noted("history", f"c{event.process} {event.f} {subject} on {event.node}: {outcome}", event)


def select_notes(turns: Iterable[Turn], kind: str) -> list[tuple[Turn, Noted]]:
    return [(turn, turn.input) for turn in turns if isinstance(turn.input, Noted) and turn.input.kind == kind]


def cite_log(trace: RunTrace, node: NodeId, step: int, count: int) -> list[Claim]:
    """Cite the last lines that a server logged up to a step."""
    return [build_turn_claim(trace, turn) for turn, _ in select_notes(trace.turns_of(node, step), "log")[-count:]]


def _list_history(trace: RunTrace) -> list[tuple[Turn, HistoryLine]]:
    return [(turn, note.operation) for turn, note in select_notes(trace.turns, "history") if note.operation]


def locate_witness(trace: RunTrace, result: RunChecked, step: int) -> tuple[list[Claim], Period]:
    """Put each row at the step at which its operation ended, or else at `step`. Also return the period of the rows."""
    history = _list_history(trace)
    steps_by_row = {each.row: _find_steps(history, each) for each in result.cited}
    claims: list[Claim] = []
    for row, text in enumerate(result.witness):
        claims.append(ProofItem(max(steps_by_row.get(row, ()), default=step), "", mask_controls(text.strip())))
    located = [each for steps in steps_by_row.values() for each in steps]
    return claims, Period(min(located, default=0), max(located, default=step))


def _find_steps(history: Sequence[tuple[Turn, HistoryLine]], cited: CitedOperation) -> list[int]:
    """Return the steps at which an operation began and ended, as far as the trace has them."""
    own = [(turn, line) for turn, line in history if f"c{line.process}" == cited.client]
    errors_us = {i: abs(turn.at_us - cited.invoked_us) for i, (turn, line) in enumerate(own) if line.kind == "invoke"}
    nearest = min(errors_us, key=errors_us.__getitem__, default=None)
    if nearest is None or errors_us[nearest] >= _START_ERROR_US:
        return []
    return [turn.step for turn, _ in own[nearest : nearest + 2]]


def locate_outage(trace: RunTrace, step: int) -> tuple[list[Claim], Period]:
    """Cite the last acknowledged write, and each server's last failed read. Also return their period."""
    history = _list_history(trace)
    writes = [turn for turn, line in history if line.kind == "ok" and line.is_write]
    reads = {line.node: turn for turn, line in history if line.kind == "fail" and line.is_final}
    turns = [*writes[-1:], *reads.values()]
    return [build_turn_claim(trace, turn) for turn in turns], Period(turns[0].step if turns else 0, step)


def locate_lost_write(trace: RunTrace, step: int) -> tuple[list[Claim], Period]:
    """Cite the writes of the story, and the reads that missed the last. Also return their period."""
    turns_by_line = {line: turn for turn, line in _list_history(trace)}
    missed, count = list_missed_writes(turns_by_line)
    if not missed:
        return [ProofItem(step, "", "incomplete: the recorded history lacks the write")], Period(0, step)
    write, misses, _ = missed[count - 1]
    turns = [turns_by_line[line] for line in dict.fromkeys((missed[0].write, write, *misses))]
    return [build_turn_claim(trace, turn) for turn in turns], Period(turns[0].step, turns[-1].step)
