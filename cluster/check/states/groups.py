"""`GroupReader`: checks one stream of lines in which several nodes report, such as the output of a test process.

A *group* is the checks of one cluster, which `sorting` finds. Each state line is a step of the node that its
`faultline_id` names, or else its `Reading` says why it was ignored.

A line can also name the node's *instance*. A program that names instances prints each change under the node's lock, and
so before its response. Its fields are therefore prompt.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from cluster.check.states.advice import TORN_LINE, Doubt, ReportAdvice
from cluster.check.states.fields import DOCUMENTED_FIELDS
from cluster.check.states.lines import find_update, parse_update
from cluster.check.states.log import InvalidState
from cluster.check.states.members import (
    INSTANCE_FIELD,
    LINE_FIELDS,
    SOURCE_FIELD,
    TEST_FIELD,
    Cluster,
    Ignored,
    NodeLine,
)
from cluster.check.states.raft import RaftChecks
from cluster.check.states.runner import NAME_CHARS_MAX, RunnerOutput
from cluster.check.states.server_tracker import ServerStateTracker
from cluster.check.states.sorting import ClusterSorter
from cluster.check.states.step import Step
from cluster.check.violation import Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.event_types.reported_state import FIELD_NAME_CHARS_MAX, ID_FIELD
from cluster.text.escaping import strip_colors
from cluster.text.phrases import shorten

_NOTES_MAX: Final = 8


@dataclass(slots=True)
class Reading:
    """What a state line has changed. `node` is "" if it was not checked, and `warnings` has texts by their code."""

    node: NodeId = ""
    source: str = ""
    is_killed: bool = False
    ignored: Ignored | None = None
    doubt: Doubt | None = None
    steps: list[Step] = field(default_factory=list)
    violations: list[Violation] = field(default_factory=list)
    warnings: dict[str, str] = field(default_factory=dict)


class _GroupTracker(ServerStateTracker):
    def __init__(self, on_change: Callable[[Step], None]) -> None:
        super().__init__({}, {}, lambda *_: None, on_change)

    def _learn_promptness(self, *_: Any, **__: Any) -> None:
        """Learn nothing, because the messages of these nodes are unknown."""

    def confirm_leader(self, node: NodeId) -> None:
        """Count a role that was carried into a new term, once the node writes an entry of that term by itself."""
        process = self._processes[node]
        log = process.settled.log
        if not self._prompt or not process.is_role_carried or log is None or log.terms[-1:] != [process.term]:
            return
        # A node that is halfway through stepping down may have received the entry.
        for other in self._cluster.values():
            may_have_sent = other.term > process.term or other.log.last_index >= log.last_index
            if other.node != node and ("log" not in other.known or (other.term >= process.term and may_have_sent)):
                return
        process.is_role_carried = False
        self._publish(process)


class Group:
    """The nodes of one test, as n1, n2 and so on. `names` has their names for display, and `epochs` their starts."""

    def __init__(self, cluster: Cluster, *, is_whole_cluster: bool) -> None:
        self.cluster = cluster
        self.names: dict[NodeId, str] = {}
        self.epochs: dict[NodeId, int] = {}
        self._instances: dict[NodeId, str] = {}
        self.tracker = _GroupTracker(self._check)
        self.raft = RaftChecks()
        self._is_whole_cluster = is_whole_cluster and not cluster.may_be_partial
        self._nodes: dict[str, NodeId] = {}  # by ID
        self.advice = ReportAdvice(())
        self._reading = Reading()

    def apply(self, line: NodeLine, update: dict[str, Any], at_us: Micros) -> Reading:
        node = self._nodes.get(line.own_id) or self._add_node(line.own_id)
        if node not in self.epochs or line.instance not in ("", self._instances[node]):
            self.epochs[node] = self.epochs.get(node, 0) + 1
            self._instances[node] = line.instance
            self.tracker.start_process(node, self.epochs[node])
            if line.instance and self._is_whole_cluster:
                self.tracker.assume_prompt()
        source = str(update.get(SOURCE_FIELD, ""))[:NAME_CHARS_MAX]
        reading = self._reading = Reading(node, source, line.is_killed)
        fields = {name: value for name, value in update.items() if name not in LINE_FIELDS}
        self.advice.observe_update(node, fields)
        for name, reason in self.tracker.update(node, fields).items():
            code = f"state {name if name in DOCUMENTED_FIELDS else 'field'}"
            shown = shorten(name, FIELD_NAME_CHARS_MAX)
            reading.warnings[code] = f"ignored {shown!r} in a faultline-state line: {reason}"
        self.tracker.end_turn(node, at_us, had_input=False, is_settled=True)
        self.tracker.confirm_leader(node)
        return reading

    def _add_node(self, own_id: str) -> NodeId:
        node = self._nodes[own_id] = f"n{len(self._nodes) + 1}"
        self.names[node] = f"S{own_id}" if own_id.isdigit() else own_id  # a bare number would read as a term or index
        self.tracker.add_server(node)
        return node

    def _check(self, step: Step) -> None:
        self.advice.observe_step(step)
        self._reading.steps.append(step)
        self._reading.violations += self.raft.check(step)

    def explain_lag(self, name: str) -> str:
        if not self.cluster.has_instances:
            return f"no {INSTANCE_FIELD} field"
        return self.tracker.explain_lag(name) if self._is_whole_cluster else "the cluster may have other nodes"

    def skip(self, line: NodeLine) -> None:
        """Stop comparing other nodes with the one whose `line` is ignored."""
        if line.test in ("", self.cluster.label) and self.cluster.find_member(line):
            self.tracker.end_process(self._nodes[line.own_id])

    def forget_states(self) -> None:
        for node in self.names:
            self.tracker.forget(node, DOCUMENTED_FIELDS, is_invalid=False)
            self.tracker.end_process(node)


@dataclass
class Tally:
    """The number of cases of each check that ran in any test, what each other check lacked, and the notes."""

    counts: Counter[str] = field(default_factory=Counter)
    gaps: dict[str, str] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    _first_shift: Doubt | None = None
    _has_committed_whole_log: bool = False

    @property
    def shift(self) -> Doubt | None:
        """Why the indexes look shifted. All tests report with the same code, so one of them can rule that out."""
        return None if self._has_committed_whole_log else self._first_shift

    def copy(self) -> Tally:
        return replace(self, counts=self.counts.copy(), gaps=self.gaps.copy(), notes=self.notes.copy())

    def add(self, group: Group) -> None:
        tracker = group.tracker
        flaws = dict.fromkeys(tracker.invalid, "a report was invalid")
        if shift := group.advice.find_shift():
            flaws["commit"] = "the indexes look shifted"
        self._first_shift = self._first_shift or shift
        self._has_committed_whole_log |= group.advice.has_committed_whole_log
        self.add_checks(*group.raft.summarize(flaws, group.explain_lag))
        fields = {name: each for node in group.names for name, each in tracker.read_reported(node).fields.items()}
        notes = filter(
            None, (shift and shift.describe(), *group.advice.list_notes(fields), *tracker.list_notes(), group.raft.note)
        )
        self.add_notes([substitute_names(group.names, note) for note in notes])

    def add_notes(self, notes: list[str]) -> None:
        self.notes = list(dict.fromkeys((*self.notes, *notes)))[:_NOTES_MAX]

    def add_checks(self, counts: Mapping[str, int], gaps: Mapping[str, str]) -> None:
        self.counts.update(counts)
        self.gaps = {name: lack for name, lack in {**gaps, **self.gaps}.items() if name not in self.counts}


class GroupReader:
    """`group` has the last checked line. Unless the stream `is_whole_cluster`, no check counts votes or copies."""

    def __init__(self, *, is_whole_cluster: bool = True) -> None:
        self.runner = RunnerOutput()
        self._is_whole_cluster = is_whole_cluster
        self._sorter = ClusterSorter(self.runner)
        self.group = Group(self._sorter.current, is_whole_cluster=is_whole_cluster)
        self._groups: dict[Cluster, Group] = {}

    @property
    def open_groups(self) -> list[Group]:
        return list(self._groups.values())

    def read_line(self, line: str, at_us: Micros, upcoming: Iterable[str] = ()) -> Reading | None:
        """Return None unless `line` is a state line. Times must not decrease. `upcoming` has any known next lines."""
        text = find_update(line)
        if text is None:
            self.runner.read_line(strip_colors(line), at_us)
            return None
        try:
            update = parse_update(text)
        except InvalidState as error:
            for group in self.open_groups:
                group.forget_states()  # the line may have changed any field of any node
            # A run that was killed in the middle of a line can precede the next.
            self.runner.read_line(strip_colors(line), at_us)
            warning = f"ignored a malformed faultline-state line: {error}"
            return Reading(ignored=Ignored.MALFORMED, warnings={TORN_LINE: warning})
        self._sorter.doubt = None
        reading = self._read_update(update, at_us, upcoming)
        reading.doubt = self._sorter.doubt
        return reading

    def _read_update(self, update: dict[str, Any], at_us: Micros, upcoming: Iterable[str]) -> Reading:
        line = NodeLine.read(update)
        if TEST_FIELD in update and ID_FIELD not in update:
            self._sorter.begin_test(line.test, at_us)
            return Reading()
        if not line.own_id:
            warning = f'ignored a faultline-state line without "{ID_FIELD}"'
            return Reading(ignored=Ignored.NO_ID, warnings={"state id": warning})
        place = self._sorter.place(line, at_us, upcoming)
        if isinstance(place, Ignored):
            for group in self.open_groups:
                group.skip(line)
            return Reading(ignored=place)
        self.group = self._groups.get(place) or self._add_group(place)
        reading = self.group.apply(line, update, at_us)
        if reading.violations and place.is_guessed:  # two correct clusters would show one too
            return Reading(ignored=self._sorter.mark_mixed())
        return reading

    def _add_group(self, cluster: Cluster) -> Group:
        self._groups = {each: group for each, group in self._groups.items() if not each.is_closed}
        group = self._groups[cluster] = Group(cluster, is_whole_cluster=self._is_whole_cluster)
        return group
