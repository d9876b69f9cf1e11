"""`Journal`: keeps the lines of one test that can explain a violation, or a lack of progress.

Its times are line numbers. Its memory is bounded, however long the test is.
"""

from collections import deque
from collections.abc import Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from cluster.check.invariants.leader_completeness import LeaderCompleteness
from cluster.check.invariants.monotonic_commit import MonotonicCommit
from cluster.check.invariants.monotonic_term import MonotonicTerm
from cluster.check.states.groups import Group, Reading
from cluster.check.states.members import INSTANCE_FIELD, TEST_FIELD
from cluster.check.states.quorums import ElectionRestriction
from cluster.check.states.runner import Case
from cluster.check.states.step import RaftState, Step
from cluster.check.violation import Violation
from cluster.core.types import SECOND, Micros, NodeId
from cluster.failure_story.model import FailureStory, LineKind, StoryLine
from cluster.failure_story.proofs import describe_states
from cluster.telemetry.display.server_names import substitute_names
from cluster.text.durations import format_duration
from cluster.text.event_phrases import format_election
from cluster.text.plaintext import mask_controls
from cluster.user_systems.logs.liveness.history import History
from cluster.user_systems.logs.liveness.model import LAST_PERIOD_US, Ending, Finding
from cluster.user_systems.logs.liveness.search import find_stall
from cluster.user_systems.logs.liveness.wording import Wording, word_finding, word_unexplained
from cluster.user_systems.logs.mistakes import MistakeFinder
from cluster.user_systems.logs.reading import LogLine
from cluster.user_systems.states.node_states import build_violation_event

_LINES_KEPT_MAX: Final = 100_000
_EVENTS_KEPT_MAX: Final = 1_000
_SHOWN_MAX: Final = 3  # of elections, and of restarts, so that a story fits on a screen
_MARK_RESTARTS: Final = f'If the node restarted there, report "{INSTANCE_FIELD}" (in Go, Instance).'
_MARK_TESTS: Final = f'If a new test began there, name each cluster in "{TEST_FIELD}", or give `go test` the option -v.'
_MARK_CLUSTERS: Final = f'If a new cluster began there, give each a name of its own in "{TEST_FIELD}".'
_LOST_STATE: Final = "A restart lost state, so a persist may be missing."
# A log does not show the responses, and some programs store the candidate before they compare the logs.
_REJECTED_VOTE: Final = "If the node rejected that request, it should not have stored the vote."


class Loss(NamedTuple):
    """A change of persistent state, and the restart after which it was missing."""

    change: StoryLine
    restart: StoryLine


class Journal:
    """Add the lines of `group`'s test in order.

    Attributes:
        lacks_start: Whether the test has no title, and its first state is already past the first election.
    """

    def __init__(self, group: Group, package: str, earlier_us: Micros = 0) -> None:
        """`earlier_us` is how long the same test has already run with other clusters."""
        self._earlier_us = earlier_us
        self.group = group
        self.first_line = self.last_line = group.cluster.start_us
        self.package = package
        self.state_line_count = 0
        self.mistakes = MistakeFinder()
        self.violations: list[Violation] = []
        self.story: FailureStory | None = None
        self.losses = deque[Loss](maxlen=_EVENTS_KEPT_MAX)
        self.lacks_start = False
        self._states: dict[NodeId, RaftState] = {}  # without the changes of a killed instance
        self._kills: dict[NodeId, StoryLine] = {}
        self._restarts: dict[NodeId, StoryLine] = {}
        self._history = History()
        self._elections = deque[StoryLine](maxlen=_EVENTS_KEPT_MAX)
        self._last_commit: StoryLine | None = None
        self._highest_commit = 0
        self._committed_term = 0  # of that entry, or 0 if it is unknown
        self._wrong_vote: tuple[NodeId | None, int] | None = None  # the candidate and the term that the story blames
        self._origins: dict[int, tuple[str, Micros | None]] = {}  # each state line's source and time
        self._start_us: Micros | None = None
        self._last_us: Micros = 0

    @property
    def failure(self) -> Case | None:
        """The failed test or subtest that used these nodes, if any."""
        owner = self.group.cluster.owner
        if owner.failure and not owner.failure.has_nodes:
            return owner.failure
        return next((case for case in owner.list_lineage() if case.failure is case), None)

    @property
    def test(self) -> str:
        return self.group.cluster.test

    @property
    def name(self) -> str:
        """The name of the test, or of its failed subtest if that used the parent's nodes."""
        if self.failure and self.failure.name and not self.group.cluster.label:
            return self.failure.name
        return self.test

    @property
    def elapsed_us(self) -> Micros:
        """The time from the test's first cluster to this one's last state line."""
        return self._earlier_us + self._last_us - (self._start_us or 0)

    @property
    def _end_us(self) -> Micros:
        if self._start_us is None or self.failure is None:
            return self._last_us
        # A stalled cluster prints no state, so only the test's duration shows how long it has waited.
        duration_us = round(self.group.cluster.owner.duration_s * SECOND) - self._earlier_us
        return max(self._last_us, self._start_us + duration_us)

    def add_reading(self, line: LogLine, reading: Reading) -> None:
        number = self.last_line = line.number
        at_us = line.at_us
        self.state_line_count += 1
        if line.stamp_us is not None and not reading.is_killed:
            self.mistakes.observe_stamp(reading.node, number, line.stamp_us)
        self._origins[number] = (reading.source, at_us)
        if len(self._origins) > 2 * _LINES_KEPT_MAX:
            self._origins = dict(list(self._origins.items())[-_LINES_KEPT_MAX:])
        if at_us is not None:
            self._start_us = at_us if self._start_us is None else self._start_us
            self._last_us = max(self._last_us, at_us)
        for step in reading.steps:
            self.lacks_start |= not (self._states or self.test) and step.after.term > 1
            if step.before_restart:
                self._add_restart(step.after)
            if not reading.is_killed:
                self._add_step(step)
                self.mistakes.observe_step(step)
        if reading.is_killed:
            self._kills.setdefault(
                reading.node, StoryLine(number, "state", (reading.node,), f"{reading.node} is killed")
            )
        self.violations += reading.violations
        if self.violations and self.story is None:
            self.story = self._build_story(self.violations[0])
            voter = self._states.get(reading.node)
            if voter and self.story.check == ElectionRestriction.name:
                self._wrong_vote = (voter.vote, voter.term)

    def _add_step(self, step: Step) -> None:
        state = self._states[step.after.node] = step.after
        self._history.add_step(step)
        if state.led_term not in (None, step.before.led_term):
            self._elections.append(_describe(state, format_election(state.term), "role"))
            if (state.node, state.term) == self._wrong_vote:
                self._add_consequence(state)
        if state.commit > self._highest_commit:
            self._highest_commit = state.commit
            self._committed_term = step.log.term(state.commit) if step.log.holds(state.commit) else 0
            self._last_commit = _describe(state, f"commits entry {state.commit}")

    def _add_restart(self, new: RaftState) -> None:
        self._kills.pop(new.node, None)
        restart = self._restarts[new.node] = _describe(new, "restarts", "repair")
        old = self._states.get(new.node, new)
        known = old.known & new.known
        if "log" in known and (lost := old.log.find_deleted(new.log)):
            append_lines = self._history.nodes[new.node].append_lines
            number = append_lines.get(lost[0], old.at_us)
            # A violation can cite any of the lost entries, so this line accounts for all of them.
            later = [index for index in lost if append_lines.get(index, number) != number]
            change, lack = f"appends {_name_entries(lost[: len(lost) - len(later)])}", _name_entries(lost)
            change += f", and later {_name_entries(later)}" if later else ""
        elif (
            old.vote and "voted_for" in known and new.term <= old.term and (new.term, new.vote) != (old.term, old.vote)
        ):
            number, change, lack = old.vote_us, f"votes for {old.vote} in term {old.term}", "that vote"
        elif new.term < old.term:
            number, change, lack = old.vote_us, f"enters term {old.term}", f"that term, in term {new.term}"
        else:
            return
        lines = (_describe(replace(old, at_us=number), change), replace(restart, text=f"{restart.text} without {lack}"))
        self.losses.append(Loss(*lines))

    # ---- stories ----------------------------------------------------------------------------------------------------

    def _build_story(self, violation: Violation) -> FailureStory:
        proof = describe_states(build_violation_event(violation), ())
        first, last = proof.lines[0].at_us, proof.lines[-1].at_us
        cited = {node for line in proof.lines for node in line.nodes}
        losses = sorted(self.losses, key=lambda loss: loss.restart.nodes[0] in cited)[-_SHOWN_MAX:]
        restarts = [line for node, line in self._restarts.items() if node in cited and line.at_us >= first]
        elections = [line for line in self._elections if line.at_us <= last]
        # The last election before the proof says who led at its start.
        elections = elections[-min(_SHOWN_MAX, 1 + sum(line.at_us > first for line in elections)) :]
        votes = self._list_wrong_votes(violation)
        # One line of the log appears once, unless a restart precedes the fact that it shows.
        stated = {line.at_us for line in proof.lines}
        context = {line.at_us: line for line in (*elections, *votes, *restarts, *chain(*losses))}
        lines = [line for line in context.values() if line.at_us not in stated or line.kind == "repair"]
        remark = self._advise_on_reset(violation)
        if any(loss.restart.nodes[0] in cited for loss in losses):
            remark = f"{_LOST_STATE} {remark}".strip()
        if violation.check_name == ElectionRestriction.name and first == last:  # the proof has no election
            remark = _REJECTED_VOTE
        return self._display(replace(proof, lines=(*lines, *proof.lines), remark=remark))

    def _advise_on_reset(self, violation: Violation) -> str:
        """Say how to mark a restart or a new cluster, if the violation may be one that was not marked."""
        if violation.check_name not in (MonotonicTerm.name, MonotonicCommit.name):
            return ""
        advice = []
        if not self.group.cluster.has_instances:
            advice.append(_MARK_RESTARTS)
        state = self._states.get(violation.observations[-1].node)
        if not self.test:
            advice.append(_MARK_TESTS)
        elif state and not state.term:
            advice.append(_MARK_CLUSTERS)
        return " ".join(advice)

    def _lacks_committed_entry(self, state: RaftState) -> bool:
        if state.log.holds(self._highest_commit):
            return self._committed_term not in (0, state.log.term(self._highest_commit))
        return state.log.last_index < self._highest_commit

    def _list_wrong_votes(self, violation: Violation) -> list[StoryLine]:
        """List who voted for a leader that lacks their committed entry. No check does so if lines name no instance."""
        leader = self._states.get(violation.observations[-1].node)
        if violation.check_name != LeaderCompleteness.name or leader is None:
            return []
        lines = []
        for voter in self._states.values():
            is_for_leader = voter is not leader and (voter.term, voter.vote) == (leader.term, leader.node)
            if is_for_leader and not self._lacks_committed_entry(voter):
                text = f"votes for {leader.node} in term {voter.term}, although it has entry {self._highest_commit}"
                lines.append(_describe(replace(voter, at_us=voter.vote_us), text))
        return lines[:_SHOWN_MAX]

    def _add_consequence(self, leader: RaftState) -> None:
        """Add the election that a wrong vote has led to. The checks stop at the vote."""
        assert self.story is not None
        text = format_election(leader.term)
        if self._lacks_committed_entry(leader):
            text += f", without committed entry {self._highest_commit}"
            self.story = replace(self.story, remark="")  # the vote has counted
        addition = self._display(FailureStory("", "", (_describe(leader, text, "role"),)), has_places=False)
        self.story = replace(self.story, lines=(*self.story.lines, *addition.lines))

    def describe(self) -> FailureStory:
        """Return the story that says most about the test."""
        if self.story:
            return self.story
        if self.failure:
            return self.describe_failure()
        return self.describe_loss() if self.losses else self.describe_end()

    def describe_loss(self) -> FailureStory:
        return self._display(FailureStory("", _LOST_STATE, self.losses[0]))

    def find_stall(self) -> Finding | None:
        """Return the lack of progress that can explain the test's failure, unless something else explains it."""
        if self.failure is None or self.failure.is_aborted or self.violations:
            return None
        return find_stall(self._history, self._build_ending())

    def word_failure(self) -> Wording:
        """Explain a failure without a violation, or say that the lines do not. The texts have the nodes' IDs."""
        assert self.failure is not None
        if finding := self.find_stall():
            return word_finding(finding)
        return word_unexplained(self._summarize_end(self._build_ending()), is_aborted=self.failure.is_aborted)

    def describe_failure(self) -> FailureStory:
        wording = self.word_failure()
        lines = self._list_end_lines(self._build_ending())
        finding = self.find_stall()
        if finding and finding.evidence:
            ballot = finding.evidence
            lines = (StoryLine(ballot.line, "state", (ballot.node,), f"{ballot.node} {wording.evidence}"), *lines)
        story = FailureStory("", wording.headline, lines, self.name_nodes(wording.advice))
        return self._display(story, has_places=False)

    def document_stall(self) -> dict[str, Any] | None:
        """Return the `liveness` field of a JSON report."""
        finding = self.find_stall()
        if finding is None:
            return None
        names = self.group.names
        wording = word_finding(finding)
        return {
            "kind": finding.kind.value,
            "nodes": [names[node] for node in finding.nodes],
            "leader": finding.leader and names[finding.leader.node],
            "outdated_leaders": [names[state.node] for state in finding.outdated_leaders],
            "terms_without_winner": [finding.terms[0], finding.terms[-1]] if finding.terms else None,
            "entry": finding.entry or None,
            "duration_us": finding.duration_us,
            "summary": self.name_nodes(wording.headline),
            "advice": self.name_nodes(wording.advice),
        }

    def describe_end(self) -> FailureStory:
        """Say who led and what was committed at the end of the test, and show each node's last state."""
        ending = self._build_ending()
        story = FailureStory("", self._summarize_end(ending), self._list_end_lines(ending))
        return self._display(story, has_places=False)

    def _build_ending(self) -> Ending:
        # A test ends by killing all nodes, which says nothing about its failure.
        kills = {node: line.at_us for node, line in self._kills.items() if self._find_age_us(line.at_us) > SECOND}
        return Ending(self._states, kills, has_times=self._start_us is not None, find_age_us=self._find_age_us)

    def _list_recent_elections(self, ending: Ending) -> list[StoryLine]:
        if not ending.has_times:
            return []
        return [line for line in self._elections if self._find_age_us(line.at_us) < LAST_PERIOD_US]

    def _summarize_end(self, ending: Ending) -> str:
        leader = ending.leaders[-1] if ending.leaders else None
        parts = [f"At its end, {leader.node} led term {leader.term}" if leader else "At its end, no node led"]
        recent = self._list_recent_elections(ending)
        if leader and ending.is_outdated(leader):
            parts[0] = "At its end, no node led the latest term"
        elif len(recent) > 1:
            parts[0] += f", after {len(recent)} successful elections in {self._format_age(recent[0])}"
        elif leader and ending.has_times and self._elections and self._elections[-1].nodes == (leader.node,):
            parts[0] += f", and had for {self._format_age(self._elections[-1])}"
        if self._last_commit:
            age = f", {self._format_age(self._last_commit)} before the end" if ending.has_times else ""
            parts.append(f"The last commit was entry {self._highest_commit}{age}")
        elif any("commit" in state.known for state in self._states.values()):
            parts.append("Nothing was committed")
        return f"{'. '.join(parts)}."

    def _list_end_lines(self, ending: Ending) -> tuple[StoryLine, ...]:
        election_count = min(_SHOWN_MAX, len(self._list_recent_elections(ending)) or 1)
        return (
            *list(self._elections)[-election_count:],
            *filter(None, [self._last_commit]),
            *(self._kills[node] for node in ending.kill_lines),
            *(_describe(state, f"ends as {_summarize(state)}") for state in ending.running),
        )

    def _format_age(self, line: StoryLine) -> str:
        return format_duration(self._find_age_us(line.at_us))

    def _find_age_us(self, number: int) -> Micros:
        if self._start_us is None:
            return 0
        # A forgotten line is at least as old as the oldest that is kept.
        _, at_us = self._origins.get(number) or next(iter(self._origins.values()))
        return self._end_us - (self._start_us if at_us is None else at_us)

    def _display(self, story: FailureStory, *, has_places: bool = True) -> FailureStory:
        """Sort the lines, and add the nodes' names, the line numbers, and the places in the user's code."""
        lines = []
        cited = set()
        for line in sorted(story.lines, key=lambda line: line.at_us):
            source = self._origins.get(line.at_us, ("", None))[0] if has_places else ""
            # Further facts of the same line are about other nodes, and a restart is always reported in one place.
            place = f" ({source})" if source and line.at_us not in cited and line.kind != "repair" else ""
            cited.add(line.at_us)
            lines.append(
                replace(line, time=f"line {line.at_us}", text=self.name_nodes(line.text) + mask_controls(place))
            )
        return replace(story, headline=self.name_nodes(story.headline), lines=tuple(lines))

    def name_nodes(self, text: str) -> str:
        return mask_controls(substitute_names(self.group.names, text))


def _describe(state: RaftState, predicate: str, kind: LineKind = "state") -> StoryLine:
    return StoryLine(state.at_us, kind, (state.node,), f"{state.node} {predicate}")


def _summarize(state: RaftState) -> str:
    parts = [f"{state.role or 'a node'} in term {state.term}"]
    if "log" in state.known:
        log = state.log
        parts.append(f"last entry {log.last_index}" + (f" of term {log.terms[-1]}" if log.terms else ""))
    if "commit" in state.known:
        parts.append(f"commit {state.commit}")
    return ", ".join(parts)


def _name_entries(indexes: Sequence[int]) -> str:
    return f"entry {indexes[0]}" if len(indexes) == 1 else f"entries {indexes[0]}–{indexes[-1]}"
