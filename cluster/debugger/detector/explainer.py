"""The debugger's plug-in for the failure detector, which handles `why n3 suspected by n1` and `show n1 phi`.

Users can search for two events: `suspected`, when a node begins to suspect that another is down, and `cleared`, when it
stops.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.commands.words import invalid_word
from cluster.core.detect.events import VerdictChanged
from cluster.core.errors import UsageError
from cluster.core.types import NodeId, is_node_id, sorted_by_number
from cluster.debugger.blockers import Cause
from cluster.debugger.claims import Claim
from cluster.debugger.detector.claims import Suspects
from cluster.debugger.detector.conclusions import conclude_suspicion
from cluster.debugger.detector.rendering import format_phi_table
from cluster.debugger.detector.state import describe_snapshot, detector_at
from cluster.debugger.detector.suspicions import (
    describe_suspicion_changes,
    explain_all_observers,
    explain_one_observer,
    explain_phi_reading,
    explain_suspicion_end,
    explain_suspicion_start,
    summarize_suspicions,
)
from cluster.debugger.explainer import Causes, Explainer, StateListing, ViolationQuery
from cluster.debugger.gossip.updates import build_no_state_listing, check_gossip_is_traced
from cluster.debugger.pattern_events import EventType
from cluster.debugger.search.pattern_parser import WordReader, read_targets
from cluster.debugger.search.patterns import Pattern, find_matches, find_matching_turn, resolve_targets
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.event_types.gossip_invariants import DETECTOR_INVARIANTS, SILENT_SUSPECTED
from cluster.telemetry.event_types.violations import EXPECTED_SUSPICION, EXPECTED_TRUST
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from cluster.telemetry.tracing.turns import TraceReport, Turn

SUSPECTED: Final = "suspected"
CLEARED: Final = "cleared"


def _parse_suspicion_pattern(line: WordReader, pattern: Pattern) -> Pattern:
    """Parse the words after the event's name, and return the completed `pattern`.

    The accepted forms are `n3 suspected [by NODES]` and `suspected [of] [n3] [by NODES]`.
    """
    if line.previous == "not":
        if not line.accept(SUSPECTED):
            raise invalid_word(line.take("'suspected'"), "'suspected'", (SUSPECTED,))
        # A search finds the same events as `cleared`, but `why` explains the absence of a suspicion, not its end.
        pattern = replace(pattern, is_negated=True)
    subjects = pattern.at_nodes
    if not subjects and (line.accept("of") or line.next_word not in ("", "by")):
        word = line.take("a node such as n3")
        subjects = tuple(word.key.split(","))
        if not all(map(is_node_id, subjects)):
            raise invalid_word(word, "a node such as n3")
    observers = read_targets(line) if line.accept("by") else ()
    if len(subjects) == 1 and observers == subjects:
        raise UsageError(f"{subjects[0]} does not monitor itself: name another node after 'by'")
    return replace(pattern, subjects=subjects, at_nodes=observers)


def _starts_or_ends_suspicion(turn: Turn, pattern: Pattern) -> bool:
    return any(
        verdict.convicted == (pattern.event == SUSPECTED)
        and verdict.subject in (pattern.subjects or (verdict.subject,))
        for verdict in reports_of(turn, VerdictChanged)
    )


class DetectorExplainer(Explainer):
    """Explains why one node does or does not suspect another."""

    events = (
        EventType(
            SUSPECTED,
            "a node begins to suspect another",
            _starts_or_ends_suspicion,
            aliases=("suspicion", "suspect"),
            parse_arguments=_parse_suspicion_pattern,
            check_trace=check_gossip_is_traced,
        ),
        EventType(
            CLEARED,
            "a node stops suspecting another",
            _starts_or_ends_suspicion,
            aliases=("not",),
            parse_arguments=_parse_suspicion_pattern,
            check_trace=check_gossip_is_traced,
        ),
    )
    listing_names = ("phi",)
    invariants = (*DETECTOR_INVARIANTS, EXPECTED_SUSPICION, EXPECTED_TRUST)

    def describe_events(self, turn: Turn) -> Sequence[Claim]:
        """List the suspicions that began or ended in a turn."""
        return describe_suspicion_changes(turn)

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """Explain the first suspicion that began or ended in a turn. Return None if there is none."""
        verdicts = reports_of(turn, VerdictChanged)
        if not verdicts:
            return None
        explain = explain_suspicion_start if verdicts[0].convicted else explain_suspicion_end
        return Causes(explain(trace, turn, verdicts[0].subject))

    def explain_pattern(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> list[Claim] | None:
        """Answer `why NODE suspected`, `why NODE not suspected` or `why NODE cleared`. Otherwise return None."""
        negated = pattern.is_negated
        if pattern.event not in (SUSPECTED, CLEARED) or not pattern.subjects:
            return None
        if pattern.event == CLEARED and not negated:
            return _explain_last_cleared(trace, pattern, step)
        answer: list[Claim] = []
        for subject in pattern.subjects:
            if not pattern.at_nodes:
                answer += explain_all_observers(trace, subject, nodes, step, negated=negated)
            for observer in resolve_targets(trace, pattern.at_nodes, nodes, step):
                answer += (
                    () if observer == subject else explain_one_observer(trace, observer, subject, step, negated=negated)
                )
        return answer

    def explain_violation(
        self, trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        """Explain a wrong or missing suspicion. Return None if the violation does not name the nodes."""
        if violation.detail.expected and violation.detail.nodes:
            return _explain_missed_expectation(trace, violation, nodes)
        if len(violation.detail.nodes) != 2:
            return None
        observer, subject = violation.detail.nodes
        explain = explain_phi_reading if violation.invariant == SILENT_SUSPECTED else explain_one_observer
        return list(dict.fromkeys(explain(trace, observer, subject, violation.step)))

    def diagnose_node(self, trace: RunTrace, node: NodeId, nodes: Sequence[NodeId], step: int) -> Sequence[Claim]:
        """List the nodes that suspect or have suspected `node`, and the nodes that it suspects."""
        summary = summarize_suspicions(trace, node, nodes, step)
        view = detector_at(trace, node, step)
        subjects = () if view is None else tuple(sorted_by_number(filter(view.suspects, view.subjects)))
        findings: list[Claim] = [summary] if summary.observers or summary.earlier else []
        return [*findings, Suspects(step, node, subjects)] if subjects else findings

    def conclude(self, trace: RunTrace, chain: Sequence[Claim]) -> Cause:
        return conclude_suspicion(trace, chain)

    def build_listing(self, trace: RunTrace, node: NodeId, name: str, step: int) -> StateListing:
        """List φ and the heartbeat statistics of each node that `node` monitors, for `show NODE phi`."""
        check_gossip_is_traced(trace)
        view = detector_at(trace, node, step)
        if view is None:
            return build_no_state_listing(trace, node, step)
        if not view.subjects:
            return StateListing([f"{node} monitors no other node"])
        rows = [
            describe_snapshot(view.step, node, view.subjects[subject]) for subject in sorted_by_number(view.subjects)
        ]
        return StateListing(format_phi_table(rows), [claim for row in rows for claim in row])

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        """Return the detector's whole state at `step`. When the trace is trimmed, this replaces the earlier steps."""
        view = detector_at(trace, node, step)
        return [] if view is None else [DetectorUpdate(view.now_us, (), tuple(view.subjects.values()), True)]


def _explain_missed_expectation(trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]) -> list[Claim]:
    """Explain the target of an `expect` command that was furthest from meeting it."""

    def count_observers(subject: NodeId) -> int:
        return len(summarize_suspicions(trace, subject, nodes, violation.step).observers)

    lacks_suspicion = violation.detail.expected == EXPECTED_SUSPICION
    choose = min if lacks_suspicion else max
    subject = choose(violation.detail.nodes, key=count_observers)
    answer = explain_all_observers(trace, subject, nodes, violation.step, negated=lacks_suspicion, prefers_newest=True)
    return list(dict.fromkeys(answer))


def _explain_last_cleared(trace: RunTrace, pattern: Pattern, step: int) -> list[Claim]:
    """Explain the last `cleared` event that matches `pattern`, at or before `step`."""
    matches = [match for match in find_matches(trace, pattern, 0) if match.step <= step]
    turn = find_matching_turn(trace, pattern, matches[-1]) if matches else None
    if turn is None:
        return []
    # One input can end several suspicions. Explain only the first that the pattern asks about.
    ended = [verdict.subject for verdict in reports_of(turn, VerdictChanged) if not verdict.convicted]
    return explain_suspicion_end(trace, turn, next(subject for subject in ended if subject in pattern.subjects))
