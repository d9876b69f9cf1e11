"""The moving picture of user-supplied nodes, whose messages are known only by type, and whose state is optional."""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import ClassVar, Final

from cluster.core.types import NodeId
from cluster.debugger.picture.focus import RUMOUR, Focus, Label, Weight
from cluster.debugger.raft.log_replay import LogState
from cluster.debugger.traces.participants import is_node
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.debugger.user_systems.states import find_state_change
from cluster.telemetry.event_types.reported_state import ReportedState
from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.telemetry.tracing.observed import Noted, ObservedMessage
from cluster.telemetry.tracing.turns import Turn
from cluster.text.event_phrases import format_election, format_predicate
from cluster.text.plaintext import mask_controls

MESSAGES: Final = "messages"
_LABEL_CHARS_MAX: Final = 7
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+")


class ObservedFocus(Focus, frozen=True):
    """Shows all messages, and emphasizes `message_ids`. For `RUMOUR`, those delivered a broadcast value."""

    rumour_noun: ClassVar[str] = "value"

    protocol: str = MESSAGES
    message_ids: tuple[int, ...] = ()

    def includes_kind(self, kind: str) -> bool:
        return True

    def label(self, message: TracedMessage) -> Label:
        sent = message.sent
        if sent.number in self.message_ids:
            weight = Weight.DATA
        elif self.protocol == RUMOUR or ALL_CLIENTS in (sent.sender, sent.receiver):
            weight = Weight.BACKGROUND
        else:
            is_routine = isinstance(sent.message, ObservedMessage) and sent.message.is_routine
            weight = Weight.HEARTBEAT if is_routine else Weight.VOTE
        text = _abbreviate(sent.kind, 1 if weight is Weight.BACKGROUND else _LABEL_CHARS_MAX)
        return Label(text, sent.kind, weight, long_text=sent.kind)

    def learns_rumour(self, turn: Turn) -> bool:
        return turn.trigger in self.message_ids

    def has_rumour(self, trace: RunTrace, node: NodeId, step: int) -> bool:
        turns = filter(None, map(trace.handling_turn, self.message_ids))
        return any(turn.node == node and turn.step <= step for turn in turns)


@lru_cache(maxsize=256)
def _abbreviate(kind: str, length_max: int) -> str:
    """Return a short type unchanged, and otherwise its initials: `ae` for `append_entries`. The result is ASCII."""
    if len(kind) <= length_max and kind.isascii():
        return kind
    words = _WORD.findall(kind) or ["?"]
    initials = "".join(word if word == "ok" else word[0] for word in words).lower()
    return initials[:_LABEL_CHARS_MAX] if len(words) > 1 else words[0][: min(length_max, 5)]


def read_log(state: ReportedState) -> LogState | None:
    if state.log is None:
        return None
    runs = ((0, 0), *((run.first_index, run.term) for run in state.log.runs))  # older terms are unknown
    return LogState(0, None, runs, state.log.last_index, 0, None)


def read_suspects(state: ReportedState) -> tuple[NodeId, ...]:
    suspects = state.value("suspects")
    return (
        tuple(peer for peer in suspects if isinstance(peer, str) and is_node(peer))
        if isinstance(suspects, list)
        else ()
    )


def list_new_suspects(turn: Turn) -> list[NodeId]:
    change = find_state_change(turn)
    return [peer for peer in read_suspects(change.after) if peer not in read_suspects(change.before)] if change else []


def describe_observed_turn(trace: RunTrace, turn: Turn) -> Iterator[tuple[str, bool]]:
    """Yield what the node did in a turn, and whether that is trouble."""
    if isinstance(turn.input, Noted) and turn.input.kind == "suspicion":
        yield mask_controls(turn.input.text), False
    role = turn.change("role")
    if role is not None and role.before == "leader" != role.after:
        yield format_predicate("step down"), False
    now = trace.value(turn.node, "role", turn.step)
    term = trace.value(turn.node, "term", turn.step)
    if now in ("leader", "candidate") and ((role is not None and role.before != now) or turn.change("term")):
        term = term if isinstance(term, int) else 0
        candidacy = f"starts term {term}" if term else "becomes candidate"
        yield format_election(term) if now == "leader" else candidacy, False
    if (change := find_state_change(turn)) is None:
        return
    vote = change.after.value("voted_for")
    if vote not in (None, turn.node) and change.before.fields and (turn.change("voted_for") or turn.change("term")):
        yield f"votes for {mask_controls(str(vote))}", False
    yield from ((f"suspects {peer}", True) for peer in list_new_suspects(turn))
    cleared = (peer for peer in read_suspects(change.before) if peer not in read_suspects(change.after))
    yield from ((f"clears {peer}", False) for peer in cleared)
    if change.deleted_range is not None:
        first, last = change.deleted_range
        yield f"deletes entry {first}" if first == last else f"deletes entries {first}-{last}", False
