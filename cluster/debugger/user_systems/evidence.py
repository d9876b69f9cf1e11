"""What a run of user-supplied nodes reports besides its trace: stderr output, the witness, and what was not logged."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import chain
from operator import attrgetter
from typing import Final

from cluster.core.types import Micros, NodeId
from cluster.failure_story.diagnosis import Diagnosis
from cluster.failure_story.model import FailureStory
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.telemetry.tracing.observed import compile_terms

STDERR_LINES_MAX: Final = 20_000  # per node
SIMULATED_RUN: Final = "sim"  # the value of `LabOpened.run` in virtual time
_at_us = attrgetter("at_us")


class StderrIndex:
    """The lines that the nodes wrote to stderr. Their timestamps count from the start of the trace.

    Attributes:
        missing_count: The number of lines that were above the rate limit, or were discarded to bound memory.
    """

    def __init__(self) -> None:
        self._lines: dict[NodeId, list[StderrLine]] = {}
        self.missing_count = 0

    def add(self, line: StderrLine) -> None:
        lines = self._lines.setdefault(line.node, [])
        lines.append(line)
        if len(lines) > STDERR_LINES_MAX:
            self._lines[line.node] = lines[STDERR_LINES_MAX // 2 :]
            self.missing_count += STDERR_LINES_MAX // 2

    def search(self, terms: Sequence[str]) -> list[StderrLine]:
        """Return the lines that contain all terms, in time order."""
        patterns = compile_terms(terms)
        lines = chain.from_iterable(self._lines.values())
        return sorted((line for line in lines if all(each.search(line.text) for each in patterns)), key=_at_us)

    def between(self, node: NodeId, since_us: Micros, until_us: Micros) -> list[StderrLine]:
        lines = self._lines.get(node, [])
        return lines[bisect_left(lines, since_us, key=_at_us) : bisect_right(lines, until_us, key=_at_us)]


@dataclass(slots=True)
class Evidence:
    """The data with which `why` explains a violation, in addition to the trace.

    Attributes:
        workload: The name of the run's workload.
        result: The result of the final checks, which has the witness. None until they have run.
        is_simulated: Whether the run was in virtual time, where a stderr line has the exact time of its turn.
        has_exact_inputs: Whether the input that changed a state is known, as it is for simulated message nodes.
        unlogged_count: The number of messages above the rate limit of the router's log.
        state_violations: The first proof for each violated state check, with times that count from the trace's start.
        story: The story of a log, which is not built from the `records`.
    """

    stderr: StderrIndex = field(default_factory=StderrIndex)
    records: StoryRecords = field(default_factory=StoryRecords)
    workload: str = ""
    result: RunChecked | None = None
    is_simulated: bool = False
    has_exact_inputs: bool = False
    unlogged_count: int = 0
    diagnosis: Diagnosis | None = None
    state_violations: dict[str, StateViolated] = field(default_factory=dict)
    story: FailureStory | None = None
