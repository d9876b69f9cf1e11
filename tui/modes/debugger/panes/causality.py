"""Finds the causes and effects of the selected row in the debugger's sequence diagram.

A *causal chain* is a list of `Reason` records: the selected event, then what led to it. For example: n1 became leader,
because it received votes, because it started an election.
"""

from collections.abc import Iterator
from functools import lru_cache
from itertools import islice

from msgspec.structs import replace

from cluster.core.raft.ready import Persisted
from cluster.debugger.answers.conclusions import conclude
from cluster.debugger.answers.reasons import Reason, in_time_order, render_reasons
from cluster.debugger.answers.why import direct_cause, explain_message, explain_turn, find_causing_turn
from cluster.debugger.claims import InvariantViolated, Omitted
from cluster.debugger.debug_commands import command_name
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, LOCAL_EVENT, LOSS, DiagramRow
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.claims import EntryCited
from cluster.telemetry.tracing.input_kinds import PRE_VOTE_RESPONSE, VOTE_RESPONSE
from cluster.telemetry.tracing.turns import Turn
from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import Branch, DebugView
from tui.state import UiState

_EFFECT_SEARCH_ROWS_MAX = 40  # rows after a fold or a fault to search for effects
# How many of a node's later turns are searched for the completion of its disk write.
_WRITE_SEARCH_TURNS_MAX = 400

UNTRACED_SERVERS = "Causes inside a server are not traced. Press ↑ for the earlier events."


def causal_chain(view: DebugView, ui: UiState) -> tuple[Reason, ...]:
    """Return the causal chain of the selected message or event, starting with the event itself."""
    row = selection.selected_row(view, ui)
    return () if row is None else _chain_of_row(view.branch, row, selection.selected_message(view, ui))


def why_entries(view: DebugView, ui: UiState) -> tuple[Reason, ...]:
    """Return the reasons that the WHY pane lists: a command's output if one is shown, or else the causal chain."""
    reasons = view.reasons or (causal_chain(view, ui) if not view.command else ())
    if _lists_evidence(view):  # within a step, the lines of a witness or a stack trace keep their order
        return tuple(sorted(map(_name_omitted, reasons), key=lambda reason: reason.step))
    if _lists_requests(view):
        return reasons
    return in_time_order(reasons) if why_conclusion(view, ui) else reasons


def _lists_requests(view: DebugView) -> bool:
    """Such output has a heading, and is in time order already."""
    return bool(view.reasons) and isinstance(view.reasons[0].claim, EntryCited) and command_name(view.command) != "find"


def _name_omitted(reason: Reason) -> Reason:
    """Replace "… 3 more" with the first of those events, because sorting separates it from its list."""
    if not isinstance(reason.claim, Omitted):
        return reason
    (first,) = render_reasons(reason.claim.claims[:1])
    others = len(reason.claim.claims) - 1
    return replace(first, text=f"{first.text} (and {others:,} similar)") if others else first


def _lists_evidence(view: DebugView) -> bool:
    first = view.reasons[0].claim if view.reasons else None
    return view.branch.trace.protocols.has_user_nodes and isinstance(first, InvariantViolated)


def why_conclusion(view: DebugView, ui: UiState) -> str:
    """Return the sentence that the WHY pane shows above its entries, or ""."""
    if not view.command:
        return _conclude_chain(view.branch.trace, causal_chain(view, ui))
    if _lists_evidence(view):
        return view.branch.trace.protocols.name_servers(view.reasons[0].text)
    if _lists_requests(view):
        return view.output_lines[0]
    if view.branch.trace.protocols.has_user_nodes:  # only some answers have a conclusion
        return _conclude_chain(view.branch.trace, view.reasons) if command_name(view.command) == "why" else ""
    is_answer = view.reasons and view.reasons[0].claim is not None  # search results have no claims
    return view.output_lines[0] if is_answer else ""


@lru_cache(maxsize=8)
def _conclude_chain(trace: RunTrace, chain: tuple[Reason, ...]) -> str:
    return conclude(trace, [reason.claim for reason in chain if reason.claim is not None]).text


def _chain_of_row(branch: Branch, row: DiagramRow, message_id: int) -> tuple[Reason, ...]:
    """Return the causal chain of one message in `row`, or of the row's main event if `message_id` is 0."""
    if row.kind in (EXTERNAL_EVENT, FOLD):
        return ()  # a fault has no cause inside the cluster
    turn = selection.main_turn(row, message_id)
    if row.kind == LOSS or turn is None:
        return _chain_of_message(branch.trace, message_id, row.step, "")  # the step is part of the cache key
    return _chain_of_message(branch.trace, message_id, turn.step, turn.node)


@lru_cache(maxsize=8)
def _chain_of_message(trace: RunTrace, message_id: int, step: int, receiver: str) -> tuple[Reason, ...]:
    """Return the causal chain of a message's delivery, or of its sending if it was not delivered."""
    # Without a message ID, use the node's first turn in the step.
    turns = (turn for turn in trace.turns_at(step) if turn.node == receiver and message_id in (0, turn.trigger))
    turn = next(turns, None)
    return render_reasons(explain_turn(trace, turn) if turn is not None else explain_message(trace, message_id))


def find_cause_inside_fold(view: DebugView, ui: UiState) -> Reason | None:
    """Return the `Reason` for a message that is collapsed in the selected fold and caused a later row, or None."""
    fold = selection.selected_row(view, ui)
    fold_index = selection.selected_index(view, ui)
    assert fold is not None, "a fold is selected"
    folded_messages = {number for one in fold.folded_rows for number in one.messages}
    # Use the nearest row whose chain includes messages of the fold, and take the latest of those messages.
    for row in selection.visible_rows(view, ui)[fold_index + 1 : fold_index + 1 + _EFFECT_SEARCH_ROWS_MAX]:
        turn = selection.main_turn(row, 0)
        if turn is not None:
            message = turn.trigger
        else:
            message = row.messages[0] if row.messages else 0
        chain = _chain_of_row(view.branch, row, message)
        found = [one for one in chain[1:] if one.message_id in folded_messages]
        if found:
            return max(found, key=lambda one: one.step)
    return None


def find_direct_cause(view: DebugView, ui: UiState) -> Reason | None:
    """Return the `Reason` that directly triggered the selection, or None."""
    row = selection.selected_row(view, ui)
    turn = (
        None
        if row is None or row.kind in (EXTERNAL_EVENT, FOLD, LOSS)
        else selection.main_turn(row, selection.selected_message(view, ui))
    )
    if turn is not None:
        # Do not use the chain here. The direct cause of a vote is the vote request, but the chain may list other votes
        # first.
        claim = direct_cause(view.branch.trace, turn)
        return None if claim is None else render_reasons([claim])[0]
    selected_step = selection.selected_step(view, ui)
    message = selection.selected_message(view, ui)
    return next(
        (
            reason
            for reason in causal_chain(view, ui)[1:]
            if reason.step < selected_step and reason.message_id != message
        ),
        None,
    )


def cause_row_indexes(view: DebugView, ui: UiState) -> frozenset[int]:
    """Return the indexes of the rows that contain the causes of the selection."""
    branch = view.branch
    opened = selection.debugger_state(ui).expanded_folds
    chain = causal_chain(view, ui)
    # The chain of a vote may omit the vote request, so look it up separately.
    indexes = [
        selection.row_index_of_message(branch, opened, _request_for_vote(branch.trace, reason.message_id))
        for reason in chain
    ]
    for reason in chain[1:]:
        index = selection.row_index_of_message(branch, opened, reason.message_id)
        indexes.append(selection.row_index_of_step(branch, opened, reason.step) if index is None else index)
    return frozenset([index for index in indexes if index is not None]) - {selection.selected_index(view, ui)}


def _request_for_vote(trace: RunTrace, message_id: int) -> int:
    """Return the ID of the request that a vote responds to, or 0 if the message is not a vote."""
    turn = trace.handling_turn(message_id) if message_id else None
    if turn is None or turn.input_kind not in (VOTE_RESPONSE, PRE_VOTE_RESPONSE):
        return 0
    voter = find_causing_turn(trace, turn)
    return 0 if voter is None else voter.trigger


def effect_row_indexes(view: DebugView, ui: UiState) -> frozenset[int]:
    """Return the indexes of the rows that contain the direct effects of the selected row.

    The effects of a fault are the elections and leader step-downs that it caused. The effects of any other event are
    the messages that the node sent in response.
    """
    row = selection.selected_row(view, ui)
    if row is not None and row.kind == EXTERNAL_EVENT:
        return _effects_of_fault(
            view.branch, selection.debugger_state(ui).expanded_folds, selection.selected_index(view, ui)
        )
    turn = None if row is None or row.kind == FOLD else selection.main_turn(row, selection.selected_message(view, ui))
    if turn is None:
        return frozenset()
    indexes = [
        selection.row_index_of_message(view.branch, selection.debugger_state(ui).expanded_folds, number)
        for number in messages_sent_by(view.branch.trace, turn)
    ]
    return frozenset([index for index in indexes if index is not None])


@lru_cache(maxsize=8)
def _effects_of_fault(branch: Branch, expanded_folds: selection.ExpandedFolds, row_index: int) -> frozenset[int]:
    """Return the indexes of the rows whose state change was caused by the fault in row `row_index`."""
    rows = selection.expand_folds(branch, expanded_folds)
    later = enumerate(rows[row_index + 1 : row_index + 1 + _EFFECT_SEARCH_ROWS_MAX], row_index + 1)
    steps = range(rows[row_index].step, rows[row_index].last_step + 1)
    return frozenset(
        [
            at
            for at, row in later
            if row.kind == LOCAL_EVENT and any(why.step in steps for why in _chain_of_row(branch, row, 0)[1:])
        ]
    )


def messages_sent_by(trace: RunTrace, turn: Turn) -> Iterator[int]:
    """Yield the IDs of the messages that `turn` sent, immediately or once its disk write completed."""
    yield from [sent.number for sent in turn.sent]
    for explainer in trace.protocols.explainers:
        yield from explainer.find_caused_messages(trace, turn)
    if turn.writes:
        later = islice(
            (later_turn for later_turn in trace.turns_after(turn.step) if later_turn.node == turn.node),
            _WRITE_SEARCH_TURNS_MAX,
        )
        for later_turn in later:
            if isinstance(later_turn.input, Persisted) and later_turn.input.token >= turn.writes[-1]:
                yield from [sent.number for sent in later_turn.sent]
                return
