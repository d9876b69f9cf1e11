"""Lists the notes of a clip: faults, timeouts, votes, suspicions and the other events that its picture is about."""

from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from cluster.commands.verbs import display_command
from cluster.core.detect.events import VerdictChanged
from cluster.core.raft.ready import RoleChanged, SnapshotInstalled, SnapshotTaken, VoteDecided
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.descriptions import describe_external_event
from cluster.debugger.picture.clip import Clip
from cluster.debugger.picture.focus import RAFT, RUMOUR, Focus, Weight, name_rejection
from cluster.debugger.picture.observed import MESSAGES, describe_observed_turn
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.supervisor_events import ENDED_WITH_LAB
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded, PlacesChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import (
    GOSSIP,
    PRE_VOTE,
    PRE_VOTE_RESPONSE,
    START,
    TRACE_STARTED,
    VOTE_RESPONSE,
)
from cluster.telemetry.tracing.turns import Turn
from cluster.text.event_phrases import RECOVERIES, format_election, format_predicate

_RECEIVERS_NAMED_MAX: Final = 2  # a note with more would not fit the summary at 80 columns
_COMMITS_MAX: Final = 3  # a clip with more commits than this is not about them
# A node can stay down or paused after one of these faults ends, so the note comes from its process's change of state.
PROCESS_FAULTS: Final = ("crash", "pause")
_RESPONSE_NAMES: Final = {PRE_VOTE_RESPONSE: "pre-vote reply", VOTE_RESPONSE: "vote reply"}


class Note(NamedTuple):
    """An event in words. `is_trouble` marks a fault, a loss, a suspicion or a violation."""

    step: int
    at_us: Micros
    text: str
    is_trouble: bool = False
    is_violation: bool = False


def list_notes(clip: Clip, after_step: int) -> list[Note]:
    """Return a clip's notes after a step, in the order of their steps."""
    footage = clip.footage._replace(first_step=after_step)
    turns = [turn for turn in footage.list_turns() if turn.input_kind not in (START, TRACE_STARTED)]
    notes = [note for turn in turns for note in _describe_turn(footage.trace, turn, clip.focus)]
    notes += [note for note in _describe_events(footage.trace) if after_step < note.step <= footage.last_step]
    if clip.focus.protocol in (RAFT, MESSAGES) and clip.is_slow_motion:
        commits = [
            Note(turn.step, turn.at_us, f"{turn.node} commits entry {change.after}")
            for turn in turns
            if (change := turn.change("commit")) and footage.trace.value(turn.node, "role", turn.step) == "leader"
        ]
        notes += commits if len(commits) <= _COMMITS_MAX else []
    if clip.focus.shows_details:
        notes += _describe_details(clip, turns)
        notes.sort(key=attrgetter("is_trouble"))  # a violation follows the reply or commit that caused it
    notes += [note for note in _describe_lost_votes(clip) if after_step < note.step <= footage.last_step]
    notes = [note._replace(text=footage.trace.protocols.name_servers(note.text)) for note in notes]
    return sorted(notes, key=attrgetter("step"))


def times_out(turn: Turn) -> bool:
    """Return whether the node's election timer expired in a turn."""
    if turn.sender or not turn.change("election_due_us") or turn.input_kind in (START, TRACE_STARTED):
        return False
    # A node that repeats a pre-vote reports no change of role. In an older recording, a repeated election has none.
    is_campaign = any(report.role in ("precandidate", "candidate") for report in reports_of(turn, RoleChanged))
    return is_campaign or bool(turn.change("term")) or any(sent.kind == PRE_VOTE for sent in turn.sent)


def _describe_turn(trace: RunTrace, turn: Turn, focus: Focus) -> Iterator[Note]:
    if focus.protocol == MESSAGES:
        for text, is_trouble in describe_observed_turn(trace, turn):
            yield Note(turn.step, turn.at_us, f"{turn.node} {text}", is_trouble)
    elif focus.protocol == RAFT:
        for text in _describe_raft_turn(turn) if turn.input_kind != GOSSIP or turn.changed else ():
            yield Note(turn.step, turn.at_us, f"{turn.node} {text}")
    elif focus.protocol == RUMOUR:
        if focus.learns_rumour(turn):
            action = f"gets it from {turn.sender}" if turn.sender else "starts the rumor"
            yield Note(turn.step, turn.at_us, f"{turn.node} {action}")
    else:
        for verdict in reports_of(turn, VerdictChanged):
            if verdict.subject == focus.peer:
                action = "suspects" if verdict.convicted else "clears"
                yield Note(turn.step, turn.at_us, f"{turn.node} {action} {focus.peer}", verdict.convicted)


def _describe_raft_turn(turn: Turn) -> Iterator[str]:
    if times_out(turn):
        yield "times out"
        if (term := turn.change("term")) is not None and not any(reports_of(turn, RoleChanged)):
            yield f"starts term {term.after}"
    if (role := turn.change("role")) is not None and role.before == "leader":
        yield format_predicate("step down")
    for report in reports_of(turn, RoleChanged):
        if report.role in ("candidate", "leader"):
            yield format_election(report.term) if report.role == "leader" else f"starts term {report.term}"
    for vote in reports_of(turn, VoteDecided):
        if not vote.granted:
            yield f"rejects {vote.candidate} ({name_rejection(turn) or 'unknown'})"
        elif not vote.is_pre_vote:
            yield f"votes for {vote.candidate}"
    if turn.truncated_range is not None:
        first, last = turn.truncated_range
        yield f"deletes entry {first}" if first == last else f"deletes entries {first}-{last}"


def _describe_details(clip: Clip, turns: Sequence[Turn]) -> Iterator[Note]:
    """Yield the snapshots and the replies to the client."""
    replies = {exchange.request.token: exchange for exchange in clip.exchanges}
    for turn in turns:
        for taken in reports_of(turn, SnapshotTaken):
            yield Note(turn.step, turn.at_us, f"{turn.node} snapshots up to #{taken.index}")
        for _ in reports_of(turn, SnapshotInstalled):
            yield Note(turn.step, turn.at_us, f"{turn.node} installs the snapshot")
        for exchange in filter(None, (replies.get(reply.token) for reply in turn.replies or ())):
            label = exchange.label_reply()
            yield Note(turn.step, turn.at_us, f"{turn.node} replies {label.text}", label.is_rejection)


def _describe_events(trace: RunTrace) -> Iterator[Note]:
    faults: dict[int, FaultBegan] = {}
    for record in trace.events:
        event = record.event
        if isinstance(event, FaultBegan):
            faults[event.id] = event
            if not (event.changed_us and event.kind in PROCESS_FAULTS):
                yield Note(record.step, event.at_us, display_command(event.text), is_trouble=True)
        elif isinstance(event, PlacesChanged):
            yield Note(record.step, event.at_us, describe_external_event(record))
        elif isinstance(event, CheckStatusChanged):
            text = f"{display_check(event.check_name)} violated"
            yield Note(record.step, event.at_us, text, is_trouble=True, is_violation=True)
        elif isinstance(event, FaultEnded) and event.reason != ENDED_WITH_LAB:
            fault = faults.get(event.id)
            if fault is None or fault.kind not in PROCESS_FAULTS:
                yield Note(record.step, event.at_us, f"end of {display_command(fault.text) if fault else 'a fault'}")
        elif isinstance(event, ProcessChanged) and event.state == "up" and record.previous_state in RECOVERIES:
            yield Note(record.step, event.at_us, f"{event.node} {format_predicate(RECOVERIES[record.previous_state])}")


def _describe_lost_votes(clip: Clip) -> Iterator[Note]:
    """Yield one note for the lost copies of each vote request or response."""
    receivers: dict[tuple[int, NodeId, str], list[NodeId]] = {}
    last_losses = {}
    for flight in (*clip.flights, *clip.omitted):
        if flight.lost is not None and flight.label.weight is Weight.VOTE:
            key = (flight.sent.step, flight.sent.sender, _RESPONSE_NAMES.get(flight.sent.kind, flight.label.meaning))
            receivers.setdefault(key, []).append(flight.sent.receiver)
            last_losses[key] = flight.lost
    for key, lost in last_losses.items():
        _, sender, name = key
        whom = (
            ",".join(receivers[key]) if len(receivers[key]) <= _RECEIVERS_NAMED_MAX else f"{len(receivers[key])} nodes"
        )
        yield Note(lost.step, lost.at_us, f"{sender}'s {name} to {whom} is lost", is_trouble=True)
