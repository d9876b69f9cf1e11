"""Builds the `Outline` of a recorded cluster run: its chapters, and the periods with and without a leader.

A viewer can jump from one chapter to the next. Each noteworthy event gets a short description, such as "n1 is killed",
and descriptions that follow each other closely form a chapter: "n1 is killed; n2 becomes leader". A failed correctness
check also starts a chapter.

Select events with `ChapterEventFilter` and pass them to `build_outline`. This is faster than replaying the whole
recording.
"""

from collections.abc import Iterable
from typing import Final

from cluster.core.types import SECOND, Micros
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.leader_terms import was_paused
from cluster.telemetry.replay.chapter_descriptions import describe_event
from cluster.telemetry.replay.outline import Chapter, LeaderSpan, Outline
from cluster.telemetry.view import EMPTY, ClusterView, LeaderTerm
from cluster.text.durations import format_duration

_CHAPTER_EVENTS: Final = frozenset(
    {
        e.LabOpened,
        e.NodeAdded,
        e.NodeForgotten,
        e.ProcessChanged,
        e.UnexpectedExit,
        e.RoleReported,
        e.FaultBegan,
        e.FaultEnded,
        e.FaultPlanChanged,
        e.TuningChanged,
        e.PlacesChanged,
        e.FreezeChanged,
        e.CommandDone,
        e.TelemetryLost,
        e.LabClosed,
    }
)
# An event starts a new chapter if at least this much time has passed since the last noteworthy event.
QUIET_US: Micros = SECOND
# Replaces `QUIET_US` if the event is an operator's action, such as injecting a fault. It is shorter, so that
# consecutive actions get separate chapters while their consequences do not.
OPERATOR_QUIET_US: Micros = SECOND // 2
_OPERATOR_EVENTS = (e.LabOpened, e.FaultBegan, e.FaultEnded, e.TuningChanged, e.PlacesChanged, e.FreezeChanged)
# Seeking to a chapter also replays the effects that follow its start within this time, so that the viewer sees the
# killed node already down, or the partition already in place.
_EFFECT_DELAY_US: Micros = SECOND // 10
_EFFECT_EVENTS = (e.FaultPlanChanged, e.ProcessChanged)
DESCRIPTIONS_MAX = 6  # per chapter; further ones are summarized as "and 3 more"


class ChapterEventFilter:
    """A predicate that selects the events needed for chapters. Call it on every event, in order."""

    def __init__(self) -> None:
        self._check_states: dict[str, str] = {}

    def __call__(self, event: e.Event) -> bool:
        if not isinstance(event, e.CheckStatusChanged):
            return type(event) in _CHAPTER_EVENTS
        # A check's status is selected only if its state has changed.
        before = self._check_states.get(event.check_name, "ok")
        self._check_states[event.check_name] = event.state
        return event.state != before


def build_outline(events: Iterable[tuple[int, e.Event]]) -> Outline:
    """Build the outline from the events that `ChapterEventFilter` selected, each paired with its 0-based index."""
    builder = _OutlineBuilder()
    for event_index, event in events:
        builder.feed(event_index, event)
    return builder.finish()


class _OpenChapter:
    """A chapter that may still grow. Seeking to it replays the first `events_to_replay` events of the recording."""

    def __init__(self, at_us: Micros, events_to_replay: int, *, is_violation: bool) -> None:
        self.at_us = self.last_us = at_us
        self.cause_us: Micros = 0  # time of the first of the latest consecutive operator actions
        self.events_to_replay = events_to_replay
        self.is_violation = is_violation
        self.descriptions: list[str] = []
        self.omitted_descriptions = 0  # descriptions beyond `DESCRIPTIONS_MAX`

    def finish(self, lab_start_us: Micros) -> Chapter:
        """Return the finished chapter, with its time relative to the start of the lab."""
        more = (f"and {self.omitted_descriptions} more",) if self.omitted_descriptions else ()
        return Chapter(self.at_us - lab_start_us, self.events_to_replay, (*self.descriptions, *more), self.is_violation)


class _OutlineBuilder:
    """Builds an outline in one pass over the events."""

    def __init__(self) -> None:
        self._view = EMPTY
        self._open_chapters: list[_OpenChapter] = []
        self._leader_spans: list[LeaderSpan] = []
        self._is_uneventful = True
        # While there is no leader: the event index and time at which the last one was lost, and its term.
        self._lost_leader: tuple[int, Micros, LeaderTerm] | None = None

    def feed(self, event_index: int, event: e.Event) -> None:
        """Process the next event. `event_index` is its index in the recording."""
        before = self._view
        self._view = fold(self._view, event)
        at_us = (
            max(self._view.latest_event_us, event.changed_us)
            if isinstance(event, e.FaultBegan)
            else self._view.latest_event_us
        )
        has_successor = isinstance(event, e.RoleReported) and event.role == "leader"
        self._note_lost_leader(
            at_us,
            has_successor=has_successor and self._lost_leader is not None and at_us - self._lost_leader[1] < QUIET_US,
        )
        description = describe_event(before, self._view, event)
        if isinstance(event, e.RoleReported):
            description = (
                description + self._describe_election_delay(at_us)
                if description
                else self._describe_late_step_down(before)
            )
        if description:
            self._add_description(event_index, at_us, description, event)
        elif (
            len(self._open_chapters) > 1
            and isinstance(event, _EFFECT_EVENTS)
            and at_us - self._open_chapters[-1].at_us <= _EFFECT_DELAY_US
        ):
            self._open_chapters[-1].events_to_replay = event_index + 1
        if not self._view.is_application or any(server.has_role for server in self._view.servers):
            self._update_leader_spans(event_index, at_us)

    def finish(self) -> Outline:
        if not self._view.closed:
            self._note_lost_leader(self._view.latest_event_us + QUIET_US)
        zero_us = self._view.lab.at_us if self._view.lab is not None else 0
        spans = tuple(LeaderSpan(max(0, span.at_us - zero_us), span.term) for span in self._leader_spans)
        return Outline(
            tuple(chapter.finish(zero_us) for chapter in self._open_chapters), spans, is_uneventful=self._is_uneventful
        )

    def _add_description(self, event_index: int, at_us: Micros, description: str, event: e.Event | None = None) -> None:
        """Add a description to the current chapter, or start a new chapter with it."""
        by_operator = isinstance(event, _OPERATOR_EVENTS)
        is_violation = isinstance(event, e.CheckStatusChanged) and event.state == "violated"
        is_first_election = (
            isinstance(event, e.RoleReported) and len(self._open_chapters) == len(self._view.leader_terms) == 1
        )
        if not (is_first_election or isinstance(event, e.LabOpened | e.LabClosed)):
            self._is_uneventful = False
        # A violation starts a chapter without a quiet period, unless the current chapter also started with one. The
        # first election always stays in the first chapter.
        quiet_us = OPERATOR_QUIET_US if by_operator else QUIET_US
        if (
            not self._open_chapters
            or (is_violation and not self._open_chapters[-1].is_violation)
            or (at_us - self._open_chapters[-1].last_us >= quiet_us and not is_first_election)
        ):
            self._open_chapters.append(_OpenChapter(at_us, event_index + 1, is_violation=is_violation))
        chapter = self._open_chapters[-1]
        chapter.last_us = max(chapter.last_us, at_us)
        if not by_operator:
            chapter.cause_us = 0
        elif not chapter.cause_us:
            chapter.cause_us = at_us
        if len(chapter.descriptions) < DESCRIPTIONS_MAX:
            chapter.descriptions.append(description)
        else:
            chapter.omitted_descriptions += 1

    # ---- leadership -------------------------------------------------------------------------------------------------

    def _update_leader_spans(self, event_index: int, at_us: Micros) -> None:
        """Start a new `LeaderSpan`, a period with one leader or none, if the leader changed or was lost."""
        leader_terms = self._view.leader_terms
        has_leader = bool(leader_terms) and not leader_terms[-1].ended_us
        # Term 0 means "no leader" in a span, so the leaders of a system without terms are numbered instead.
        term = (leader_terms[-1].term or self._view.leader_terms_total) if has_leader else 0
        if self._view.closed:
            if self._lost_leader is not None and len(self._leader_spans) > 1:
                self._leader_spans.pop()  # the leader stopped as part of the shutdown
            self._lost_leader = None
            return
        if self._leader_spans and self._leader_spans[-1].term == term:
            return
        self._lost_leader = (event_index, at_us, leader_terms[-1]) if leader_terms and not term else None
        self._leader_spans.append(LeaderSpan(at_us, term))

    def _note_lost_leader(self, now_us: Micros, *, has_successor: bool = False) -> None:
        """Add a description of the most recent loss of a leader, if that loss is noteworthy.

        `has_successor` is true if a new leader has just been elected.
        """
        if self._lost_leader is None or self._view.closed:
            return
        event_index, at_us, leader_term = self._lost_leader
        caused = at_us - self._open_chapters[-1].last_us < QUIET_US
        # The loss is noteworthy if no event shortly before it explains it, or if there has been no leader for
        # `QUIET_US` since.
        if has_successor and not caused:
            description = f"{leader_term.node} loses leadership ({leader_term.reason})"
        elif not has_successor and now_us - at_us >= QUIET_US:
            description = (
                "no leader"
                if caused
                else f"{leader_term.node} loses leadership ({leader_term.reason}), leaving no leader"
            )
        else:
            return
        self._lost_leader = None
        self._add_description(event_index, at_us, description)

    def _describe_election_delay(self, at_us: Micros) -> str:
        """Return the delay before a new leader was elected, such as " after 320 ms without a leader", or ""."""
        if len(self._view.leader_terms) < 2 or not self._open_chapters:
            return ""
        leaderless = bool(self._leader_spans) and not self._leader_spans[-1].term
        # Measure from the loss of the previous leader. If that leader has not stepped down, measure from the operator
        # action that preceded the election, such as a partition.
        since_us = self._leader_spans[-1].at_us if leaderless else self._open_chapters[-1].cause_us
        if not since_us or (not leaderless and at_us - self._open_chapters[-1].last_us >= QUIET_US):
            return ""
        delay = format_duration(lab_us(self._view, at_us) - lab_us(self._view, since_us))
        return f" after {delay}{' without a leader' if leaderless else ''}"

    def _describe_late_step_down(self, before: ClusterView) -> str:
        """Describe an old leader that has just stepped down although its successor was already elected.

        Return "" if there is none, or if that election precedes the current chapter. `before` is the cluster's state
        before the current event.
        """
        if len(self._view.leader_terms) < 2:
            return ""
        old, new = self._view.leader_terms[-2:]
        noticed = old.resigned_us > new.began_us and before.leader_terms[-2:] != self._view.leader_terms[-2:]
        if not noticed or old.node == new.node or new.began_us < self._open_chapters[-1].at_us:
            return ""
        if was_paused(self._view, old.node, new.began_us):
            return f"{old.node} steps down after its pause"
        overlap_us = lab_us(self._view, old.resigned_us) - lab_us(self._view, new.began_us)
        return f"{old.node} and {new.node} both act as leader for {format_duration(overlap_us)}"
