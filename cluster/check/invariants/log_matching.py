"""Log matching (Raft §5.3): two logs that have an entry with the same index and term are identical up to that index.

A *term run* is a range of consecutive entries with the same term. The property implies that a term's run starts at the
same index in every log, and that the entry before the run has the same term in every log. This monitor compares only
those two values. `state_machine_safety` checks that the commands in the entries are equal.
"""

from collections.abc import Mapping
from itertools import pairwise

import msgspec

from cluster.check.invariants.monitor import NODES_KEPT_MAX, TERMS_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import NodeState, TermRun


class _TermStart(msgspec.Struct, frozen=True):
    """The index of a term's first entry and the term of the entry before it (or 0), as `node` first reported."""

    index: int
    previous_term: int
    node: NodeId
    at_us: Micros


class LogMatching(Monitor):
    name = "log matching"
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._term_starts: dict[int, _TermStart] = {}
        self._last_runs_checked: dict[NodeId, tuple[TermRun, ...]] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {NodeState: self._on_node_state}

    def _on_node_state(self, event: NodeState) -> Violation | None:
        runs = event.log
        if not runs or self._last_runs_checked.get(event.node) == runs:
            return None
        self._last_runs_checked[event.node] = runs
        forget_oldest(self._last_runs_checked, NODES_KEPT_MAX)
        self.checked += 1
        first = runs[0]
        # The oldest reported run may start before its reported index, unless that is 1.
        violation = (
            self._check_run_start(event, first, 0) if first.first_index == 1 else self._check_oldest_run(event, first)
        )
        for before, run in pairwise(runs):
            violation = violation or self._check_run_start(event, run, before.term)
        return violation

    def _check_run_start(self, event: NodeState, run: TermRun, previous_term: int) -> Violation | None:
        known = self._term_starts.get(run.term)
        if known is None:
            self._term_starts[run.term] = _TermStart(run.first_index, previous_term, event.node, event.at_us)
            forget_oldest(self._term_starts, TERMS_MAX)
            return None
        if (known.index, known.previous_term) == (run.first_index, previous_term):
            return None
        return self._report_mismatch(event, run, known, f"starts at index {run.first_index} after term {previous_term}")

    def _check_oldest_run(self, event: NodeState, run: TermRun) -> Violation | None:
        known = self._term_starts.get(run.term)
        if known is None or run.first_index >= known.index:
            return None
        return self._report_mismatch(event, run, known, f"starts at index {run.first_index} or before")

    def _report_mismatch(self, event: NodeState, run: TermRun, known: _TermStart, run_description: str) -> Violation:
        return self._violated(
            event.at_us,
            f"the logs of {known.node} and {event.node} both contain term {run.term}, but their earlier entries differ",
            Observation(
                known.node,
                known.at_us,
                f"term {run.term} starts at index {known.index} after term {known.previous_term}",
            ),
            Observation(event.node, event.at_us, f"term {run.term} {run_description}"),
        )
