"""Reads a talk's values from the trace, and substitutes them for placeholders such as `{leader}`."""

import re
from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Final, NamedTuple

from cluster.commands.words import did_you_mean
from cluster.core.detect.events import SubjectSnapshot, VerdictChanged
from cluster.core.errors import UsageError
from cluster.core.gossip.ready import RumourReceived
from cluster.core.types import MS, SECOND, NodeId, sorted_by_number
from cluster.debugger.answers.violations import list_violations
from cluster.debugger.detector.state import is_suspected, silence_limit_us
from cluster.debugger.picture.clip import Footage
from cluster.debugger.picture.contents import list_exchanges
from cluster.debugger.picture.episodes import find_newest_rumour
from cluster.debugger.picture.focus import RUMOUR, Focus, name_rejection
from cluster.debugger.picture.node_states import read_detector, read_vote_responses
from cluster.debugger.picture.notes import times_out
from cluster.debugger.raft.configurations import current_configuration
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.search.patterns import resolve_targets
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.tracing.gossip_trace import GossipUpdate
from cluster.telemetry.tracing.input_kinds import GOSSIP, REQUEST, START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_duration
from cluster.text.phrases import join_words

PLACEHOLDER: Final = re.compile(r"\{\{|\}\}|\{([^{}]*)\}")  # a doubled brace stands for itself


class Duration(int):
    """A number of microseconds that prints as `420 ms` or `0.6 ms`."""

    def __str__(self) -> str:
        return f"{round(self / MS, 1):g} ms" if self < 10 * MS else format_duration(self)


Value = int | str
Lookup = Callable[[str], Value | None]  # None: the run has no such value, such as a leader during an election


class Observation:
    """The values at the end of a take's footage. `peer` is the node whose suspicion the step is about."""

    def __init__(self, footage: Footage, peer: NodeId) -> None:
        self._footage = footage
        self._trace = footage.trace
        self._step = footage.last_step
        self.peer = peer

    @cached_property
    def _running(self) -> list[NodeId]:
        return [node for node in self._footage.nodes if self._trace.process_state(node, self._step) == "up"]

    def __call__(self, name: str) -> Value | None:
        return VALUES[name].read(self)

    def elapsed(self) -> Duration:
        return Duration(self._footage.time_of_step(self._step) - self._footage.time_of_step(self._footage.first_step))

    def last_node(self) -> NodeId | None:
        return next((turn.node for turn in self._trace.turns_at(self._step)), None)

    def in_role(self, role: str) -> NodeId | None:
        return next(iter(resolve_targets(self._trace, (role,), self._running, self._step)), None)

    def highest(self, field: str) -> int | None:
        return max((self._trace.int_value(node, field, self._step) for node in self._running), default=None)

    def list_voters(self) -> list[NodeId]:
        leader = self.in_role("leader")
        if leader is None:
            return []
        responses = read_vote_responses(self._trace, leader, self._step)
        return sorted_by_number([leader, *(voter for voter, granted in responses if granted)])

    def first_to_time_out(self) -> NodeId | None:
        return next((turn.node for turn in self._footage.list_turns() if times_out(turn)), None)

    def count_copies(self) -> int:
        leader = self.in_role("leader")
        if leader is None:
            return 0
        index, term = (self._trace.int_value(leader, field, self._step) for field in ("last_index", "last_term"))
        logs = self._trace.protocol_index(LogReplay)
        return sum(logs.state_at(node, self._step).has_synced(index, term) for node in self._running)

    def count_leaders(self) -> int:
        return sum(self._trace.value(node, "role", self._step) == "leader" for node in self._running)

    def format_logs(self) -> str:
        """Return the terms in the log of every node, running or not: `1 2 / 1 / -`."""
        logs = (self._trace.protocol_index(LogReplay).state_at(node, self._step) for node in self._footage.nodes)
        terms = ([str(log.term_at(index) or "?") for index in range(1, log.last_index + 1)] for log in logs)
        return " / ".join(" ".join(each) or "-" for each in terms)

    def format_terms(self) -> str:
        """Return the current term of every node, running or not: `1 / 1 / 2`."""
        return " / ".join(str(self._trace.int_value(node, "term", self._step)) for node in self._footage.nodes)

    def leader_term(self) -> int | None:
        leader = self.in_role("leader")
        return None if leader is None else self._trace.int_value(leader, "term", self._step)

    def format_configuration(self) -> str | None:
        """Return the leader's voters, and in joint consensus the old and the new ones: `n1 n2 n3 + n1 n2 n4`."""
        leader = self.in_role("leader")
        known = None if leader is None else current_configuration(self._trace, leader, self._step)
        return None if known is None else " + ".join(map(" ".join, reversed(known.membership.voter_sets)))

    def count_compacted(self) -> int | None:
        leader = self.in_role("leader")
        return None if leader is None else self._trace.int_value(leader, "first_index", self._step) - 1

    def list_rejections(self) -> list[Turn]:
        return list(filter(name_rejection, self._footage.list_turns()))

    def format_rejecters(self) -> str | None:
        return join_words(sorted_by_number({turn.node for turn in self.list_rejections()})) or None

    def format_reasons(self) -> str | None:
        return join_words(sorted(set(map(name_rejection, self.list_rejections())))) or None

    def last_reply(self) -> str | None:
        """Return the reply that a node has sent to the latest request, or `none`."""
        if self._trace.last_turn_until(self._step).replies is None:
            raise UsageError("{reply} needs a talk with `simulated = true`")
        exchanges = list_exchanges(self._trace, self._step)
        return exchanges[-1].describe_reply() if exchanges else None

    def count_lost(self) -> int:
        return sum(self._footage.first_step < lost.step <= self._step for lost in self._trace.losses)

    def gossip_rate(self) -> int:
        sent = sum(sent.kind == GOSSIP for turn in self._footage.list_turns() for sent in turn.sent)
        return round(sent * SECOND / max(1, self.elapsed()))

    def count_reached(self) -> int:
        focus = Focus(RUMOUR, rumour=find_newest_rumour(self._trace, self._step))
        has_rumour: dict[NodeId, bool] = {}
        for turn in reversed(self._trace.turns_within(0, self._step)):
            if turn.input_kind == START:
                has_rumour.setdefault(turn.node, False)
            elif turn.node not in has_rumour and focus.learns_rumour(turn):
                has_rumour[turn.node] = True
                if not turn.sender:
                    break  # the rumor's origin
        for node in self._running:
            if node not in has_rumour and self._trace.find_gap(node, self._footage.first_step, self._step):
                has_rumour[node] = bool(focus.has_rumour(self._trace, node, self._step))
        return sum(has_rumour.get(node, False) for node in self._running)

    def list_detectors(self) -> list[SubjectSnapshot]:
        at_us = self._footage.time_of_step(self._step)
        return list(filter(None, (read_detector(self._trace, n, self.peer, self._step, at_us) for n in self._running)))

    def mean_limit(self) -> Duration | None:
        limits_us = list(map(silence_limit_us, self.list_detectors()))
        return Duration(sum(limits_us) // len(limits_us)) if limits_us else None

    def first_suspected_silence(self) -> Duration | None:
        verdicts = (verdict for turn in self._footage.list_turns() for verdict in reports_of(turn, VerdictChanged))
        return next((Duration(v.silence_us) for v in verdicts if v.convicted and v.subject == self.peer), None)

    def list_failed_checks(self) -> list[str]:
        return [
            display_check(check.check_name)
            for step, check in list_violations(self._trace)
            if self._footage.first_step < step <= self._step
        ]


class ValueType(NamedTuple):
    """A value. `example` stands in for it while a talk's file is checked.

    A value that is slow to read has `changes_in`, which selects the turns that can change it. A text that is not
    a node or a check has `form`, a regular expression that matches whatever the text can be.
    """

    example: Value
    read: Callable[[Observation], Value | None]
    changes_in: Callable[[Turn], object] | None = None
    form: str = ""

    def may_change_at(self, trace: RunTrace, step: int) -> bool:
        if self.changes_in is None or trace.events_at(step):
            return True
        return any(_reveals_state(trace, turn) or self.changes_in(turn) for turn in trace.turns_at(step))


def _reveals_state(trace: RunTrace, turn: Turn) -> bool:
    if turn.input_kind in (START, TRACE_STARTED):
        return True
    # After a gap, the gossip state stays unknown until the node's next full report.
    is_full_report = any(update.is_complete for update in reports_of(turn, GossipUpdate))
    return is_full_report and trace.find_gap(turn.node, 0, turn.step) is not None


def _involves_client(turn: Turn) -> bool:
    return turn.input_kind == REQUEST or bool(turn.replies)


VALUES: Final = {
    "elapsed": ValueType(Duration(SECOND), Observation.elapsed),
    "node": ValueType("n1", Observation.last_node),
    "lost": ValueType(1, Observation.count_lost),
    "violations": ValueType(1, lambda run: len(run.list_failed_checks())),
    "check": ValueType("name", lambda run: next(iter(run.list_failed_checks()), None)),
    "leader": ValueType("n1", lambda run: run.in_role("leader")),
    "follower": ValueType("n2", lambda run: run.in_role("followers")),
    "first": ValueType("n1", Observation.first_to_time_out, times_out),
    "term": ValueType(1, lambda run: run.highest("term")),
    "leader_term": ValueType(1, Observation.leader_term),
    "terms": ValueType("1 / 1 / 2", Observation.format_terms, form=r"\d+( / \d+)*"),
    "commit": ValueType(1, lambda run: run.highest("commit")),
    "votes": ValueType(1, lambda run: len(run.list_voters())),
    "voters": ValueType("n1, n2 and n3", lambda run: join_words(run.list_voters()) or None),
    "copies": ValueType(1, Observation.count_copies),
    "leaders": ValueType(1, Observation.count_leaders),
    "logs": ValueType("1 2 / 1 / 1", Observation.format_logs, form=r"(-|[\d?]+( [\d?]+)*)( / (-|[\d?]+( [\d?]+)*))*"),
    "config": ValueType("n1 n2 n3", Observation.format_configuration, form=r"n\d+( n\d+)*( \+( n\d+)+)?"),
    "snapshot": ValueType(1, Observation.count_compacted),
    "rejecters": ValueType("n1 and n2", Observation.format_rejecters, name_rejection),
    "reason": ValueType(
        "log", Observation.format_reasons, name_rejection, r"((log|voted|late|term|sticky)(, | and |$))+"
    ),
    "reply": ValueType("x=1", Observation.last_reply, _involves_client, r"done|failed|unknown|none|.+=.*"),
    "reached": ValueType(1, Observation.count_reached, lambda turn: reports_of(turn, RumourReceived)),
    "gossip_rate": ValueType(1, Observation.gossip_rate),
    "suspecting": ValueType(1, lambda run: sum(map(is_suspected, run.list_detectors()))),
    "silence": ValueType(
        Duration(SECOND), Observation.first_suspected_silence, lambda turn: reports_of(turn, VerdictChanged)
    ),
    "limit": ValueType(Duration(SECOND), Observation.mean_limit),
}


def look_up(placeholder: str, steps: Mapping[str, Lookup]) -> Value | None:
    """Return the value `NAME` or `ID.NAME`. In `steps`, the current step has the ID "" once it has run."""
    step_id, _, name = placeholder.strip().lower().rpartition(".")
    if name not in VALUES:
        choices = f"choose from {', '.join(VALUES)}, or write {{{{ and }}}} for literal braces"
        raise UsageError(f"unknown value {name[:40]!r}{did_you_mean(name, VALUES)}; {choices}")
    if not step_id and step_id not in steps:
        raise UsageError(
            f"{{{name}}} is not known before the step runs; give an earlier step an id, and use {{ID.{name}}}"
        )
    if step_id not in steps:
        raise UsageError(f"no earlier step in this part has the id {step_id[:40]!r}{did_you_mean(step_id, steps)}")
    return steps[step_id](name)


def fill(text: str, steps: Mapping[str, Lookup]) -> str:
    """Replace the placeholders in `text`. Raise `UsageError` if one has no value."""

    def replace(match: re.Match[str]) -> str:
        value = match[0][0] if match[1] is None else look_up(match[1], steps)
        if value is None:
            raise UsageError(f"the run has no value for {match[0]}")
        return str(value)

    return PLACEHOLDER.sub(replace, text)
