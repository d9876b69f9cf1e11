"""The newest entries of a node's log, put together from the messages that carried them.

Law 1: index and term name an entry in all logs (§5.3): what it says is known from whatever message carried it.
Law 2: an entry that no recorded message carried is told as that, and never guessed.
"""

from __future__ import annotations

from typing import Final

from cluster.causes.observations import incomplete
from cluster.causes.rendering import render
from cluster.causes.sentences import entry_in_words
from cluster.causes.story import Story
from cluster.core.effects import FromPeer
from cluster.core.raft.messages import Append, Entry
from cluster.core.types import NodeId
from cluster.telemetry.turns import Turn

SHOWN_MAX: Final = 20  # newest entries
UNKNOWN: Final = "content unknown: written before tracing began, or not yet replicated"


def recorded_log(story: Story, node: NodeId, step: int) -> list[str]:
    """A line for each entry after `step`, with how far it is known to be safe."""
    gap = story.gap_at(node, step)
    if gap is not None:
        return [render(incomplete(gap, step))]
    first, last, commit, durable = (
        int(story.value(node, field, step) or 0) for field in ("first_index", "last_index", "commit", "durable_index")
    )
    log = story.logs.at(node, step)
    entries = {
        (index, entry.term): entry for turn in story.turns_of(node, step) for index, entry in _carried(turn).items()
    }
    lines = []
    for index in range(max(first, last - SHOWN_MAX + 1), last + 1):
        term = log.term_at(index) or 0
        entry = entries.get((index, term))
        lines.append(entry_line(index, term, commit, durable, UNKNOWN if entry is None else entry_in_words(entry)))
    return lines or [f"no entries after index {last}"]


def entry_line(index: int, term: int, commit: int, durable: int, said: str) -> str:
    """`term` 0: nobody has told it."""
    state = "committed" if index <= commit else "on disk" if index <= durable else "in memory"
    return f"{index:>6}  term {term or '?'}  {state:<9}  {said}"


def _carried(turn: Turn) -> dict[int, Entry]:
    """Entries in what a turn took, or else sent."""
    taken = [turn.input.message] if isinstance(turn.input, FromPeer) else []
    appends = [message for message in (*taken, *(sent.message for sent in turn.sent)) if isinstance(message, Append)]
    return {
        append.prev_index + place: entry
        for append in reversed(appends)
        for place, entry in enumerate(append.entries, 1)
    }
