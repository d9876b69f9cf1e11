"""Monitors that compare the contents of log entries, which the built-in nodes do not report."""

from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.check.invariants.log_matching import LogMatching
from cluster.check.invariants.monitor import Handler, Monitor, forget_oldest
from cluster.check.invariants.state_machine_safety import DIGESTS_KEPT_MAX, StateMachineSafety
from cluster.check.states.log import format_value, have_conflict
from cluster.check.states.step import Step
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.reported_state import SHOWN_ENTRY_CHARS_MAX


class _Copy(msgspec.Struct, frozen=True):
    """One node's copy of an entry."""

    node: NodeId
    at_us: Micros
    index: int
    term: int
    entry: Any
    is_stub: bool

    @classmethod
    def read(cls, step: Step, index: int) -> _Copy:
        log = step.log
        return cls(step.after.node, step.after.at_us, index, log.term(index), log.entry(index), log.is_stub(index))

    def observe(self, verb: str) -> Observation:
        text = format_value(self.entry, SHOWN_ENTRY_CHARS_MAX)
        contents = f" of term {text}" if isinstance(self.entry, int) else f": {text}"
        return Observation(self.node, self.at_us, f"{verb} entry {self.index}{contents}")


class EntryMatching(LogMatching):
    """Log matching, of the commands too: entries with the same index and term are the same entry (Raft §5.3)."""

    def __init__(self) -> None:
        super().__init__()
        self._first_copies: dict[tuple[int, int], _Copy] = {}  # by index and term
        self._compared = 0

    def handlers(self) -> Mapping[type, Handler]:
        return {**super().handlers(), Step: self._on_step}

    def _on_step(self, step: Step) -> Violation | None:
        log = step.after.log
        self.checked = self._compared  # the base class counts every log, even if it is the only one
        for index in step.added:
            term = log.term(index)
            if not term or log.is_stub(index):  # no leader has written it
                continue
            copy = _Copy.read(step, index)
            first = self._first_copies.setdefault((index, term), copy)
            self.checked = self._compared = self._compared + (first is not copy)
            if have_conflict(first.entry, copy.entry):
                evidence = f"entry {index} of term {term} differs between {first.node} and {copy.node}"
                if first.node == copy.node:
                    evidence = f"{copy.node} rewrites entry {index} of term {term}"
                return self._violated(copy.at_us, evidence, first.observe("has"), copy.observe("has"))
        forget_oldest(self._first_copies, DIGESTS_KEPT_MAX)
        return None


class CommittedEntries(Monitor):
    """State-machine safety: all nodes commit the same entry at an index (Raft §5.4.3)."""

    name = StateMachineSafety.name

    def __init__(self) -> None:
        super().__init__()
        self._first_copies: dict[int, _Copy] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {Step: self._on_step}

    def _on_step(self, step: Step) -> Violation | None:
        for index in step.committed:
            copy = _Copy.read(step, index)
            first = self._first_copies.setdefault(index, copy)
            self.checked += first is not copy
            if first.term != copy.term or (first.entry != copy.entry and not first.is_stub and not copy.is_stub):
                evidence = f"{copy.node} commits a different entry at index {index} than {first.node} did"
                return self._violated(copy.at_us, evidence, first.observe("commits"), copy.observe("commits"))
        forget_oldest(self._first_copies, DIGESTS_KEPT_MAX)
        return None
