"""Looks up who led a Raft cluster at a step of a trace, who the voters were, and how a leader's term ended."""

from typing import NamedTuple

from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.debugger.raft.configurations import current_configuration
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


class TermEnd(NamedTuple):
    """The moment at which a leader stepped down in the turn `step_down` or, if that is None, its process ended."""

    step: int
    at_us: Micros
    step_down: Turn | None


class LeaderTerm(NamedTuple):
    """The term of a leader. `elected` is the first turn in which the trace shows it as the leader."""

    leader: NodeId
    term: int
    elected: Turn
    end: TermEnd | None


def find_newest_term(trace: RunTrace, until_step: int, term_max: int | None = None) -> LeaderTerm | None:
    """Return the highest term that had a leader up to `until_step`. Its `end` is None if it lasted until then."""
    turns = [turn for turn in list_elections(trace) if turn.step <= until_step]
    elections = [(trace.int_value(turn.node, "term", turn.step), turn) for turn in turns]
    if term_max is not None:
        elections = [(term, turn) for term, turn in elections if term <= term_max]
    if not elections:
        return None
    term, elected = max(elections, key=lambda election: (election[0], election[1].step))
    return LeaderTerm(elected.node, term, elected, _find_end(trace, elected, until_step))


def list_elections(trace: RunTrace) -> list[Turn]:
    """Return the turns in which a node became leader, oldest first."""
    turns = [turn for turn in trace.changes_on_all_nodes("role") if _role_after(turn) == "leader"]
    return sorted(turns, key=lambda turn: turn.step)


def _role_after(turn: Turn) -> object:
    role = turn.change("role")
    return None if role is None else role.after


def _find_end(trace: RunTrace, elected: Turn, until_step: int) -> TermEnd | None:
    ends = [
        TermEnd(record.step, record.event.at_us, None)
        for record in trace.events
        if isinstance(record.event, ProcessChanged)
        and (record.event.node, record.event.state) == (elected.node, "down")
        and elected.step <= record.step <= until_step
    ]
    if (turn := find_next_role_change(trace, elected, until_step)) is not None:
        ends.append(TermEnd(turn.step, turn.at_us, None if turn.input_kind == START else turn))
    return min(ends, key=lambda end: end.step, default=None)


def find_next_role_change(trace: RunTrace, after: Turn, until_step: int) -> Turn | None:
    """Return the first turn after another in which its node changed its role."""
    changes = trace.changes_of(after.node, "role", until_step)
    return next((turn for turn in changes if trace.turn_index(turn) > trace.turn_index(after)), None)


def list_candidacies(trace: RunTrace, above_term: int, until_step: int) -> list[Turn]:
    """Return the turns in which a node began a term above `above_term` as its candidate, oldest first."""
    turns = [
        turn
        for turn in trace.changes_on_all_nodes("term")
        if turn.step <= until_step
        and turn.input_kind not in (START, TRACE_STARTED)
        and trace.int_value(turn.node, "term", turn.step) > above_term
        and trace.value(turn.node, "vote", turn.step) == turn.node
    ]
    return sorted(turns, key=lambda turn: turn.step)


def list_voters(trace: RunTrace, node: NodeId, step: int) -> tuple[NodeId, ...]:
    """Return the voters as `node` knows them. During a membership change, these are the new ones."""
    configuration = current_configuration(trace, node, step)
    if configuration is not None:
        return configuration.membership.voter_sets[0]
    nodes = sorted_by_number(trace.nodes)
    return tuple([each for each in nodes if trace.value(each, "role", step) not in ("learner", "observer")])
