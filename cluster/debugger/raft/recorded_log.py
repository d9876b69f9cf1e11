"""Builds the output of `show NODE log` for a recorded run, from the traced messages that carried the entries.

Index and term identify an entry in every log (Raft §5.3), so any message that carried it reveals its content. An entry
that no traced message carried is shown as unknown.
"""

from typing import Final

from cluster.core.effects import FromPeer
from cluster.core.raft.messages import AppendEntries, Entry
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_gap_claim
from cluster.debugger.answers.rendering import render
from cluster.debugger.raft.descriptions import describe_entry
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import Turn

ENTRIES_SHOWN_MAX: Final = 20  # the newest ones
UNKNOWN_CONTENT_TEXT: Final = "content unknown: written before this trace begins, or not yet replicated"


def describe_recorded_log(trace: RunTrace, node: NodeId, step: int) -> list[str]:
    """List the newest entries in a node's log as of trace step `step`. Mark each as committed, on disk or in memory."""
    gap = trace.gap_at(node, step)
    if gap is not None:
        return [render(build_gap_claim(gap, step))]
    first, last, commit, durable = (
        int(trace.value(node, field, step) or 0) for field in ("first_index", "last_index", "commit", "durable_index")
    )
    log = trace.protocol_index(LogReplay).state_at(node, step)
    entries = {
        (index, entry.term): entry
        for turn in trace.turns_of(node, step)
        for index, entry in find_carried_entries(turn).items()
    }
    lines = []
    for index in range(max(first, last - ENTRIES_SHOWN_MAX + 1), last + 1):
        term = log.term_at(index) or 0
        entry = entries.get((index, term))
        lines.append(
            format_entry_line(
                index, term, commit, durable, UNKNOWN_CONTENT_TEXT if entry is None else describe_entry(entry)
            )
        )
    return lines or [f"no entries after index {last}"]


def format_entry_line(index: int, term: int, commit_index: int, durable_index: int, description: str) -> str:
    """Format one log entry as a line. `description` is its content, and term 0 means unknown."""
    if index <= commit_index:
        state = "committed"
    elif index <= durable_index:
        state = "on disk"
    else:
        state = "in memory"
    return f"{index:>6}  term {term or '?'}  {state:<9}  {description}"


def find_carried_entries(turn: Turn) -> dict[int, Entry]:
    """Return the entries, by index, that a node received or sent while it handled one input (`turn`).

    If a received and a sent entry have the same index, return the received one.
    """
    received = [turn.input.message] if isinstance(turn.input, FromPeer) else []
    appends = [
        message for message in (*received, *(sent.message for sent in turn.sent)) if isinstance(message, AppendEntries)
    ]
    return {
        append.prev_index + offset: entry
        for append in reversed(appends)
        for offset, entry in enumerate(append.entries, 1)
    }
