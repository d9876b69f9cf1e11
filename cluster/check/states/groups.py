"""`GroupReader`: checks one stream of lines in which several nodes report, such as the output of a test process.

A *group* is the nodes of one test. Each state line is a step of the node that its `faultline_id` names.

A line can also name the node's *instance*. A new instance is a restart. The lines of the replaced one are ignored,
because a test cannot stop its threads. A program that names instances prints each change under the node's lock, and
so before its response. Its fields are therefore prompt.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from cluster.check.invariants.monitor import forget_oldest
from cluster.check.states.advice import ReportAdvice
from cluster.check.states.fields import DOCUMENTED_FIELDS, read_name
from cluster.check.states.lines import find_update, parse_update, strip_colors
from cluster.check.states.log import InvalidState
from cluster.check.states.raft import RaftChecks
from cluster.check.states.server_tracker import ServerStateTracker
from cluster.check.states.step import Step
from cluster.check.violation import Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.reported_state import FIELD_NAME_CHARS_MAX, ID_FIELD
from cluster.telemetry.server_names import substitute_names

TEST_FIELD: Final = "faultline_test"
INSTANCE_FIELD: Final = "faultline_instance"
_KILLED_FIELD: Final = "faultline_killed"
_SOURCE_FIELD: Final = "faultline_source"
LINE_FIELDS: Final = (TEST_FIELD, INSTANCE_FIELD, _KILLED_FIELD, _SOURCE_FIELD)  # they are not part of a node's state

_NODES_MAX: Final = 50
_REPLACED_MAX: Final = 10_000  # an instance's threads end long before this many others have started
_NAME_CHARS_MAX: Final = 80
_NOTES_MAX: Final = 8
# `go test -v` announces each test. Without -v, only its end shows, and 6.5840's tester prints "... Passed".
_TEST_START: Final = re.compile(r"=== RUN +([^\s/]+)\s*$")
_TEST_END: Final = re.compile(r"=== RUN |--- (?:PASS|FAIL|SKIP): |\.\.\. Passed --")
_PROCESS_END: Final = re.compile(r"(?:ok|FAIL) *\t")


@dataclass(slots=True)
class Reading:
    """What a state line has changed. `node` is "" if it was ignored, and `warnings` has texts by their code."""

    node: NodeId = ""
    source: str = ""
    is_killed: bool = False
    steps: list[Step] = field(default_factory=list)
    violations: list[Violation] = field(default_factory=list)
    warnings: dict[str, str] = field(default_factory=dict)


class _GroupTracker(ServerStateTracker):
    def __init__(self, on_change: Callable[[Step], None]) -> None:
        super().__init__({}, {}, lambda *_: None, on_change)

    def _learn_promptness(self, *_: Any, **__: Any) -> None:
        """Learn nothing, because the messages of these nodes are unknown."""

    def explain_lag(self, name: str) -> str:
        return super().explain_lag(name) if self._prompt else f"no {INSTANCE_FIELD} field"


class Group:
    """The nodes of one test, as n1, n2 and so on. `names` has their names for display, and `epochs` their starts."""

    def __init__(self, test: str, *, is_whole_cluster: bool) -> None:
        self.test = test
        self.names: dict[NodeId, str] = {}
        self.epochs: dict[NodeId, int] = {}
        self.instances: dict[str, str] = {}  # by ID
        self.tracker = _GroupTracker(self._check)
        self.raft = RaftChecks()
        self._is_whole_cluster = is_whole_cluster
        self._nodes: dict[str, NodeId] = {}  # by ID
        self.advice = ReportAdvice(())
        self._reading = Reading()

    def apply(self, own_id: str, update: dict[str, Any], at_us: Micros) -> Reading:
        instance = str(update.get(INSTANCE_FIELD, ""))
        node = self._nodes.get(own_id) or self._add_node(own_id)
        if node not in self.epochs or instance not in ("", self.instances.get(own_id)):
            self.epochs[node] = self.epochs.get(node, 0) + 1
            self.instances[own_id] = instance
            self.tracker.start_process(node, self.epochs[node])
            if instance and self._is_whole_cluster:
                self.tracker.assume_prompt()
        source = str(update.get(_SOURCE_FIELD, ""))[:_NAME_CHARS_MAX]
        reading = self._reading = Reading(node, source, update.get(_KILLED_FIELD) is True)
        fields = {name: value for name, value in update.items() if name not in LINE_FIELDS}
        self.advice.observe_update(node, fields)
        for name, reason in self.tracker.update(node, fields).items():
            code = f"state {name if name in DOCUMENTED_FIELDS else 'field'}"
            reading.warnings[code] = f"ignored {name[:FIELD_NAME_CHARS_MAX]!r} in a faultline-state line: {reason}"
        self.tracker.end_turn(node, at_us, had_input=False, is_settled=True)
        return reading

    def _add_node(self, own_id: str) -> NodeId:
        if len(self._nodes) >= _NODES_MAX:
            raise InvalidState(f'a test has more than {_NODES_MAX} IDs; mark each new test with "{TEST_FIELD}"')
        node = self._nodes[own_id] = f"n{len(self._nodes) + 1}"
        self.names[node] = f"S{own_id}" if own_id.isdigit() else own_id  # a bare number would read as a term or index
        self.tracker.add_server(node)
        return node

    def _check(self, step: Step) -> None:
        self.advice.observe_step(step)
        self._reading.steps.append(step)
        self._reading.violations += self.raft.check(step)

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

    def add(self, group: Group) -> None:
        tracker = group.tracker
        flaws = dict.fromkeys(tracker.invalid, "a report was invalid")
        if shift := group.advice.describe_shift():
            flaws["commit"] = "the indexes look shifted"
        self.add_checks(*group.raft.summarize(flaws, tracker.explain_lag))
        fields = {name: each for node in group.names for name, each in tracker.read_reported(node).fields.items()}
        notes = filter(None, (shift, *group.advice.list_notes(fields), *tracker.list_notes(), group.raft.note))
        named = (substitute_names(group.names, note) for note in notes)
        self.notes = list(dict.fromkeys((*self.notes, *named)))[:_NOTES_MAX]

    def add_checks(self, counts: Mapping[str, int], gaps: Mapping[str, str]) -> None:
        self.counts.update(counts)
        self.gaps = {name: lack for name, lack in {**gaps, **self.gaps}.items() if name not in self.counts}


class GroupReader:
    """`group` is the current test. Unless the stream `is_whole_cluster`, no check counts votes or copies."""

    def __init__(self, *, is_whole_cluster: bool = True) -> None:
        self._is_whole_cluster = is_whole_cluster
        self.group = Group("", is_whole_cluster=is_whole_cluster)
        self._replaced: dict[tuple[str, str], None] = {}  # IDs and instances
        self._is_test_over = False

    def read_line(self, line: str, at_us: Micros) -> Reading | None:
        """Return None unless `line` is a state line. Times must not decrease."""
        text = find_update(line)
        if text is None:
            self._read_output(strip_colors(line))
            return None
        try:
            return self._read_update(parse_update(text), at_us)
        except InvalidState as error:
            self.group.forget_states()  # the line may have changed any field of any node
            self._read_output(line)  # a run that was killed in the middle of a line can precede the next
            return Reading(warnings={"state line": f"ignored a malformed faultline-state line: {error}"})

    def _read_output(self, line: str) -> None:
        if start := _TEST_START.search(line):
            self._begin_test(start[1])
        elif _TEST_END.search(line):
            self._is_test_over = True
        elif _PROCESS_END.match(line):  # the next process may reuse the names of instances
            self._is_test_over = True
            self.group.instances.clear()
            self._replaced.clear()

    def _read_update(self, update: dict[str, Any], at_us: Micros) -> Reading:
        if TEST_FIELD in update:
            # A line of its own always begins a test. A node's line can also repeat the name of the current one.
            if ID_FIELD not in update or str(update[TEST_FIELD])[:_NAME_CHARS_MAX] != self.group.test:
                self._begin_test(str(update[TEST_FIELD]))
            if ID_FIELD not in update:
                return Reading()
        own_id = read_name(update.get(ID_FIELD))[:_NAME_CHARS_MAX]
        if not own_id:
            return Reading(warnings={"state id": f'ignored a faultline-state line without "{ID_FIELD}"'})
        instance = str(update.get(INSTANCE_FIELD, ""))
        if (own_id, instance) in self._replaced:
            return Reading()
        current = self.group.instances.get(own_id)
        if instance and instance != current and update.get(_KILLED_FIELD) is True:
            return Reading()  # it belongs to a test that was cut from the log
        # The nodes of a finished test still report, until it has killed them.
        if self._is_test_over and (instance != current if instance else not update.get("term")):
            self._begin_test("")
        elif current and instance not in ("", current):
            self._replace(own_id, current)
        return self.group.apply(own_id, update, at_us)

    def _begin_test(self, name: str) -> None:
        for own_id, instance in self.group.instances.items():
            if instance:
                self._replace(own_id, instance)
        self.group = Group(name[:_NAME_CHARS_MAX], is_whole_cluster=self._is_whole_cluster)
        self._is_test_over = False

    def _replace(self, own_id: str, instance: str) -> None:
        self._replaced[own_id, instance] = None
        forget_oldest(self._replaced, _REPLACED_MAX)
