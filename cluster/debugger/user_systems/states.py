"""Looks up and describes the state that a user-supplied node had reported at a step of the trace.

Single fields are also available from `RunTrace.value`, under the names that `StateChanged.changes` gives them.
"""

from bisect import bisect_right
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from cluster.commands.state_conditions import FieldValue
from cluster.core.types import Micros, NodeId
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.claims import StateEffects
from cluster.telemetry.event_types.reported_state import ReportedState, to_raft_role
from cluster.telemetry.tracing.observed import StateChanged, read_field
from cluster.telemetry.tracing.turns import Turn
from cluster.text.plaintext import mask_controls

_ENTRIES_SHOWN_MAX: Final = 20


class StateTurns:
    """Indexes the turns that changed a node's reported state."""

    def __init__(self) -> None:
        self.by_node: dict[NodeId, list[Turn]] = {}

    def add(self, turn: Turn) -> None:
        if find_state_change(turn) is not None:
            self.by_node.setdefault(turn.node, []).append(turn)


def find_state_change(turn: Turn) -> StateChanged | None:
    return next((report for report in turn.reports if isinstance(report, StateChanged)), None)


def state_at(trace: RunTrace, node: NodeId, step: int) -> ReportedState:
    """Return a node's reported fields and log as of the end of `step`. They are empty if it has reported nothing."""
    turns = trace.protocol_index(StateTurns).by_node.get(node, [])
    position = bisect_right(turns, step, key=attrgetter("step"))
    change = find_state_change(turns[position - 1]) if position else None
    return ReportedState() if change is None else change.after


def find_state_turn(trace: RunTrace, node: NodeId, at_us: Micros, until_step: int, delay_max_us: Micros) -> Turn | None:
    """Return the turn that shows what a node reported at `at_us`. In real time, reports can be shown in batches."""
    turns = trace.protocol_index(StateTurns).by_node.get(node, [])
    nearby = (turn for turn in turns if turn.step <= until_step and 0 <= turn.at_us - at_us <= delay_max_us)
    return min(nearby, key=lambda turn: (turn.at_us, -turn.step), default=None)


def list_fields(state: ReportedState) -> tuple[tuple[str, FieldValue], ...]:
    """Return the names and values of a state's fields for display, with the log as `last_index`."""
    fields = tuple((mask_controls(name), read_field(state, name)) for name in state.fields)
    return fields if state.log is None else (*fields, ("last_index", state.log.last_index))


def build_state_effects(change: StateChanged) -> StateEffects:
    before, after = change.before, change.after
    fields = tuple(
        (mask_controls(name), _spell_out_field(before, name), _spell_out_field(after, name))
        for name in after.fields | before.fields
        if before.fields.get(name) != after.fields.get(name)
    )
    effects = StateEffects(fields, earlier_message_count=change.earlier_message_count)
    log = change.changed_log
    if log is None:
        return effects
    if before.log is None:
        return replace(effects, restored=log.last_index)
    appended = (log.changed_index, log.last_index) if 0 < log.changed_index <= log.last_index else None
    compacted = (before.log.first_index, log.first_index - 1) if log.first_index > before.log.first_index else None
    return replace(effects, deleted=change.deleted_range, appended=appended, compacted=compacted)


def _spell_out_field(state: ReportedState, name: str) -> FieldValue:
    """Return a field's value for a sentence. A role such as `primary` keeps its name, but `l` becomes `leader`."""
    value = read_field(state, name)
    if name == "role" and isinstance(value, str) and len(value) == 1:
        return to_raft_role(value)
    return value


def list_log(trace: RunTrace, node: NodeId, step: int) -> list[str]:
    """List the newest entries of a node's log, for `show NODE log`. A report has the text of only a few entries."""
    log = state_at(trace, node, step).log
    if log is None:
        return ["  unknown: the node has not reported a log"]
    texts: dict[int, str] = {}
    for turn in trace.protocol_index(StateTurns).by_node[node]:
        change = find_state_change(turn)
        if turn.step <= step and change is not None and (edit := change.changed_log) and edit.changed_index:
            texts = {index: text for index, text in texts.items() if index < edit.changed_index and change.before.log}
            texts = dict(list(texts.items())[-_ENTRIES_SHOWN_MAX:]) | dict(enumerate(edit.entries, edit.changed_index))
    commit = trace.int_value(node, "commit", step)
    lines = []
    for index in range(max(log.first_index, log.last_index - _ENTRIES_SHOWN_MAX + 1), log.last_index + 1):
        term = next((run.term for run in reversed(log.runs) if run.first_index <= index), "?")
        text = "" if texts.get(index) == str(term) else mask_controls(texts.get(index, ""))
        lines.append(f"{index:>6}  term {term}  {'committed' if index <= commit else '':<9}  {text}".rstrip())
    return lines or [f"  no entries after index {log.last_index}"]
