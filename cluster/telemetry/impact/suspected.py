"""Maintains `ClusterView.suspicion_history`: who was suspected when, and whether rightly.

`ClusterView.verdicts` cannot serve a time axis, because one partition of 50 nodes overflows it. The history only counts
the observers of each subject, and merges the changes that come in quick succession.

Invariants:
- The period that has not ended is exact. Only the observers that are running count in it.
- A period ends in `periods`, or before `forgotten_us`. Nobody was suspected at any other time.
"""

from collections import Counter

from msgspec.structs import replace

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry import events
from cluster.telemetry.impact.builder import with_unexplained_suspicion
from cluster.telemetry.impact.model import Accuracy, SuspectedPeriod, SuspicionHistory
from cluster.telemetry.queries.ground_truth import find_present_truth
from cluster.telemetry.view import ClusterView, SuspicionCause

PERIODS_MAX = 600  # of each accuracy; minutes of constant flapping, or about 200 separate faults
_MERGED_US: Micros = 500 * MS  # as long as an interval of the request rate
_SAME_COMMAND_US: Micros = MS  # the supervisor signals the nodes of one command within this time
_ACCURACIES = {SuspicionCause.PAUSED: Accuracy.PAUSED, SuspicionCause.FALSE: Accuracy.FALSE}
_TRUTH_EVENTS = frozenset({events.ProcessChanged, events.FaultPlanChanged, events.NodeForgotten})


def with_suspicion_history(event: events.Event, before: ClusterView, view: ClusterView) -> ClusterView:
    """Apply an event to the history. `view` has the event's other results."""
    if type(event) is events.SuspicionChanged and event.node in view.nodes and event.subject in view.nodes:
        view = with_unexplained_suspicion(view, event)
        return replace(view, suspicion_history=_with_verdict(view, event))
    if type(event) in _TRUTH_EVENTS and view is not before and view.suspicion_history.current:
        return replace(view, suspicion_history=_with_new_truth(view, event.at_us))
    return view


def _with_verdict(view: ClusterView, event: events.SuspicionChanged) -> SuspicionHistory:
    history = view.suspicion_history
    if view.nodes[event.node].process == "down":  # the report arrived after its sender's crash
        return history
    subjects = dict(history.current.get(event.node, {}))
    changes = []
    if event.subject in subjects:
        changes.append((subjects.pop(event.subject), -1))
    if (cause := view.verdicts[-1].cause) is not None:
        accuracy = _reassess(view, event.node, event.subject, _ACCURACIES.get(cause, Accuracy.RIGHT))
        subjects[event.subject] = accuracy
        changes.append((accuracy, 1))
    history = replace(history, current={**history.current, event.node: subjects})
    if not _is_running(view, event.node):  # the report arrived after its sender was paused
        return history
    for accuracy, change in changes:
        counts = dict(_get_current_counts(history, accuracy))
        counts[event.subject] = counts.get(event.subject, 0) + change
        if counts[event.subject] <= 0:
            del counts[event.subject]
        history = _with_counts(history, accuracy, counts, event.at_us)
    return history


def _with_new_truth(view: ClusterView, at_us: Micros) -> SuspicionHistory:
    """Count all suspicions again, because a process or a link has changed."""
    current: dict[NodeId, dict[NodeId, Accuracy]] = {}
    counts = {accuracy: Counter[NodeId]() for accuracy in Accuracy}
    for observer, subjects in view.suspicion_history.current.items():
        if observer not in view.nodes or view.nodes[observer].process == "down":  # a crash ends its suspicions
            continue
        for subject in sorted(subjects.keys() & view.nodes.keys()):
            accuracy = _reassess(view, observer, subject, subjects[subject])
            current.setdefault(observer, {})[subject] = accuracy
            if _is_running(view, observer):
                counts[accuracy][subject] += 1
    history = replace(view.suspicion_history, current=current)
    for accuracy in Accuracy:
        history = _without_transient_period(history, accuracy, at_us)
        history = _with_counts(history, accuracy, dict(counts[accuracy]), at_us)
    return history


def _without_transient_period(history: SuspicionHistory, accuracy: Accuracy, at_us: Micros) -> SuspicionHistory:
    """Drop a period that lasted only while one command struck its nodes in turn."""
    periods = history.periods.get(accuracy, ())
    if not periods or periods[-1].ended_us or at_us - periods[-1].began_us > _SAME_COMMAND_US:
        return history
    return replace(history, periods={**history.periods, accuracy: periods[:-1]})


def _is_running(view: ClusterView, node: NodeId) -> bool:
    return view.nodes[node].process not in ("paused", "down")


def _reassess(view: ClusterView, observer: NodeId, subject: NodeId, accuracy: Accuracy) -> Accuracy:
    """Return a suspicion's accuracy now. It does not become false while the heartbeat after a repair is under way."""
    truth = find_present_truth(view, observer, subject)
    return _ACCURACIES.get(truth.cause, Accuracy.RIGHT) if truth.outages else accuracy


def _get_current_counts(history: SuspicionHistory, accuracy: Accuracy) -> dict[NodeId, int]:
    periods = history.periods.get(accuracy, ())
    return periods[-1].observer_counts if periods and not periods[-1].ended_us else {}


def _with_counts(
    history: SuspicionHistory, accuracy: Accuracy, counts: dict[NodeId, int], at_us: Micros
) -> SuspicionHistory:
    """End the current period of an accuracy, and begin one with `counts` unless they are empty."""
    if counts == _get_current_counts(history, accuracy):
        return history
    periods = list(history.periods.get(accuracy, ()))
    if periods:  # the reports of different nodes can arrive out of order
        at_us = max(at_us, periods[-1].began_us, periods[-1].ended_us)
    if periods and not periods[-1].ended_us:
        ended = replace(periods.pop(), ended_us=at_us)
        if periods and at_us - periods[-1].began_us < _MERGED_US:
            ended = _merge(periods.pop(), ended)
        periods.append(ended)
    if counts:
        periods.append(SuspectedPeriod(at_us, 0, counts))
    if len(periods) > PERIODS_MAX:
        history = replace(history, forgotten_us={**history.forgotten_us, accuracy: periods.pop(0).ended_us})
    return replace(history, periods={**history.periods, accuracy: tuple(periods)})


def _merge(first: SuspectedPeriod, second: SuspectedPeriod) -> SuspectedPeriod:
    counts = dict(first.observer_counts)
    for subject, number in second.observer_counts.items():
        if number > counts.get(subject, 0):
            counts[subject] = number
    return SuspectedPeriod(first.began_us, second.ended_us, counts)
