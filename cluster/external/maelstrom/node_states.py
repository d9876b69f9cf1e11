"""`NodeStates`: collects the state that the nodes report, emits its changes, and checks it.

In a simulation, the lines of a step are checked together. Real time has no steps, so a *burst* takes their place: lines
that arrive close together, and do not repeat a field.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from cluster.check.states.custom import CONFIRM_US, CustomInvariant
from cluster.check.states.fields import DOCUMENTED_FIELDS, ProgramState, find_near_misses, find_update, parse_update
from cluster.check.states.log import InvalidState
from cluster.check.states.raft import RaftChecks, is_vote
from cluster.check.violation import Violation
from cluster.core.types import MS, Micros, NodeId, Role
from cluster.external.maelstrom.control import ProblemKind
from cluster.external.maelstrom.leader import LeaderTracker
from cluster.external.maelstrom.outbox import Clock, Outbox
from cluster.telemetry.reported_state import FACTS_MAX, FIELD_NAME_CHARS_MAX, StateFact, StateReported, StateViolated

_EVENTS_PER_TICK_MAX: Final = 20  # per node, in real time; further changes are checked, but shown together
_BURST_GAP_US: Final[Micros] = 5 * MS
_BURST_WAIT_US: Final[Micros] = 30 * MS  # for the rest of the last burst


@dataclass(slots=True)
class _Process:
    """`state` is the newest state, and `emitted` that of the last event. `unchecked` names the fields since a check.

    `reported_us` is the time of the last line of an unfinished burst, or 0.
    """

    epoch: int = 0
    state: ProgramState = field(default_factory=ProgramState)
    emitted: ProgramState = field(default_factory=ProgramState)
    unchecked: set[str] = field(default_factory=set)
    reported_us: Micros = 0
    is_running: bool = False
    is_settled: bool = True
    events_left: int = _EVENTS_PER_TICK_MAX


class NodeStates:
    """The states of one lab's nodes.

    Attributes:
        listeners: Receive each `StateReported` event at once.
        is_active: Whether any node has reported state.
    """

    def __init__(
        self,
        nodes: Sequence[NodeId],
        invariants: Sequence[CustomInvariant],
        leaders: LeaderTracker,
        clock: Clock,
        outbox: Outbox,
    ) -> None:
        self.raft = RaftChecks(nodes)
        self.listeners: list[Callable[[StateReported], None]] = []
        self.is_active = False
        self._nodes = nodes
        self._invariants = invariants
        self._leaders = leaders
        self._clock = clock
        self._outbox = outbox
        self._processes = {node: _Process() for node in nodes}
        self._watched: set[str] = set()
        self._watch_errors: dict[str, str] = {}  # of the expressions that have had no value yet
        self._invalid_watches: dict[str, str] = {}
        self._late_fields: set[str] = set()
        self._last_reporter: NodeId = ""  # in real time

    def start_process(self, node: NodeId, epoch: int) -> None:
        self._processes[node] = _Process(epoch, is_running=True)
        self.raft.start_process(node, epoch)

    def end_process(self, node: NodeId) -> None:
        self._emit(node)
        self._processes[node].is_running = False
        self._processes[node].reported_us = 0  # the process may have been killed in the middle of a burst
        self.raft.nodes[node].is_current = False

    def count_checked(self) -> dict[str, int]:
        return self.raft.count_checked() | {each.name: each.checked for each in self._invariants if each.checked}

    def describe_unusable_code(self) -> str:
        """Return why each of the user's expressions and invariants that has not worked failed, or ""."""
        problems = {name: f"never had a value: {error}" for name, error in self._watch_errors.items()}
        problems |= {name: f"had an invalid value: {error}" for name, error in self._invalid_watches.items()}
        watches = [f"--watch {name} {problem}" for name, problem in problems.items()]
        return "; ".join(filter(None, (*watches, *(each.describe_failure() for each in self._invariants))))

    def list_notes(self) -> tuple[str, ...]:
        """Return why checks that the user may expect did not run."""
        near_misses = {}
        for process in self._processes.values():
            near_misses.update(find_near_misses(process.state.fields))
        notes = []
        if near_misses:
            renames = ", ".join(f"{name} to {meaning}" for name, meaning in near_misses.items())
            notes.append(f"Raft's checks ignore some of the fields; to have them checked, rename {renames}")
        if late := " and ".join(sorted(self._late_fields)):
            notes.append(f"some quorum checks did not run, because {late} changed in a step without a message")
        return tuple(notes)

    def record_message(self, sender: NodeId, receiver: NodeId, message_type: str) -> None:
        """Record a message between two nodes."""
        if self._processes[sender].reported_us and is_vote(message_type):
            self._end_burst(sender)
        self.raft.record_message(sender, receiver, message_type)

    # ---- updates ----------------------------------------------------------------------------------------------------

    def read_line(self, node: NodeId, line: str) -> bool:
        """Apply a line of stderr if it is a state line. Return whether it was a well-formed one."""
        text = find_update(line)
        if text is None:
            return False
        try:
            update = parse_update(text)
        except InvalidState as error:
            self._end_burst(node)
            self._warn(node, "state line", f"ignored a malformed faultline-state line: {error}")
            self._processes[node].state = ProgramState()  # the line may have changed any field
            return False
        process = self._processes[node]
        is_late = self._clock.machine_us - process.reported_us > _BURST_GAP_US
        if process.reported_us and (is_late or not process.unchecked.isdisjoint(update)):
            self._end_burst(node)
        for name, reason in self._apply(node, update).items():
            code = f"state {name if name in DOCUMENTED_FIELDS else 'field'}"
            self._warn(node, code, f"ignored {name!r} in a faultline-state line: {reason}")
        return True

    def read_watches(self, node: NodeId, text: str, errors: Mapping[str, str]) -> None:
        """Apply the changed values of `--watch` expressions. Those in `errors` have raised an exception."""
        process = self._processes[node]
        for name, reason in errors.items():
            if name not in self._watched:
                self._watch_errors[name] = reason
            elif process.state.has(name):  # until then, the process may still be starting
                self._warn(node, f"watch {name}", f"--watch {name} failed: {reason}")
            process.state = process.state.without(name)
        try:
            values = parse_update(text)
        except InvalidState as error:
            self._warn(node, "watch", f"ignored the values of --watch: {error}")
            process.state = ProgramState()
            return
        for name, reason in self._apply(node, values).items():
            self._warn(node, f"watch {name}", f"ignored the value of --watch {name}: {reason}")
            self._invalid_watches.setdefault(name, reason)
        for name in filter(process.state.has, values):
            self._watched.add(name)
            self.raft.prompt_fields.add(name)
            self._watch_errors.pop(name, None)

    def _apply(self, node: NodeId, update: Mapping[str, Any]) -> dict[str, str]:
        """Apply the valid fields of an update, and return the error of each other one."""
        self.is_active = True
        process = self._processes[node]
        errors = {}
        for name, value in update.items():
            try:
                process.state = process.state.updated(name, value, self._nodes)
                process.unchecked.add(name)
            except InvalidState as error:
                process.state = process.state.without(name)
                self.raft.invalid_fields.update({name}.intersection(DOCUMENTED_FIELDS))
                errors[name[:FIELD_NAME_CHARS_MAX]] = str(error)
        return errors

    def _warn(self, node: NodeId, code: str, text: str) -> None:
        self._outbox.report_problem(node, code, f"{node}: {text}", ProblemKind.WARNING)

    # ---- real time --------------------------------------------------------------------------------------------------

    def receive_line(self, node: NodeId, line: str) -> bool:
        """Do the same as `read_line`, and emit the change. It is checked when its burst ends."""
        process = self._processes[node]
        before = process.state
        is_state_line = self.read_line(node, line)
        if process.state is before:
            return is_state_line
        self._last_reporter = node
        if process.events_left > 0:
            process.events_left -= 1
            self._emit(node)
        process.reported_us = self._clock.machine_us
        return is_state_line

    def _end_burst(self, node: NodeId) -> None:
        process = self._processes[node]
        if at_us := process.reported_us:
            process.reported_us = 0
            self._check_raft(node, at_us)

    def tick(self) -> None:
        """Emit the changes above the rate limit, end the old bursts, and run the user's invariants."""
        if not self._last_reporter:
            return
        for node, process in self._processes.items():
            process.events_left = _EVENTS_PER_TICK_MAX
            self._emit(node)
            if self._clock.machine_us - process.reported_us >= _BURST_WAIT_US:
                self._end_burst(node)
        self._check_invariants(self._last_reporter, CONFIRM_US)
        for invariant in self._invariants:  # the final checks would be the first sign of a typo
            if warning := invariant.take_warning():
                self._outbox.report_problem("", invariant.name, warning, ProblemKind.WARNING)

    # ---- virtual time -----------------------------------------------------------------------------------------------

    def end_step(self, node: NodeId, *, had_input: bool, is_settled: bool) -> None:
        """Check what a node has reported in a step. Call this before routing the step's messages."""
        process = self._processes[node]
        checked = self.raft.nodes[node]
        checked.is_current = is_settled and not checked.is_recovering
        was_settled = process.is_settled
        process.is_settled = is_settled
        self._emit(node)
        if not is_settled or (process.state is checked.state and was_settled):
            return
        if was_settled and not checked.is_recovering:
            self._classify_reports(node, had_input)
        self._check_raft(node, self._clock.machine_us)
        if all(each.is_settled or not each.is_running for each in self._processes.values()):
            self._check_invariants(node, 0)

    def _classify_reports(self, node: NodeId, had_input: bool) -> None:
        """Learn which fields are reported promptly. Only a message can make a follower vote or append an entry."""
        before = self.raft.nodes[node].state
        after = self._processes[node].state
        vote = after.fields.get("voted_for")
        has_grown = after.log and before.log and after.log.last_index > before.log.last_index
        caused_by_input = {
            "voted_for": vote not in (None, node, before.fields.get("voted_for")),
            "log": has_grown and after.fields.get("role") != Role.LEADER,
        }
        for name, has_changed in caused_by_input.items():
            if has_changed and name not in self._watched:
                (self.raft.prompt_fields if had_input else self._late_fields).add(name)
        self.raft.prompt_fields -= self._late_fields

    # ---- events and checks ------------------------------------------------------------------------------------------

    def _emit(self, node: NodeId) -> None:
        process = self._processes[node]
        if process.state is process.emitted:
            return
        event = process.state.describe_change(process.emitted, self._clock.machine_us, node, process.epoch)
        process.emitted = process.state
        if event is not None:
            self._outbox.emit_later(event)
            for listener in self.listeners:
                listener(event)

    def _check_raft(self, node: NodeId, at_us: Micros) -> None:
        process = self._processes[node]
        violations = self.raft.check(node, process.state, process.unchecked, at_us)
        # The leader is the target of faults, so a watched role would change the run.
        if "role" in process.unchecked and "role" in process.state.fields and "role" not in self._watched:
            self._leaders.report_role(node, process.state.fields["role"], self.raft.nodes[node].term)
        process.unchecked = set()
        for violation in violations:
            self._report(violation)

    def _check_invariants(self, node: NodeId, confirm_us: Micros) -> None:
        if not self._invariants:
            return
        running = ((name, each.state) for name, each in self._processes.items() if each.is_running)
        states = {name: state for name, state in running if state.fields or state.log}
        for invariant in self._invariants if states else ():
            if violation := invariant.check(states, node, self._clock.machine_us, confirm_us):
                self._report(violation)

    def _report(self, violation: Violation) -> None:
        observations = violation.observations
        node = next((each.node for each in observations if each.at_us == violation.at_us), observations[-1].node)
        facts = sorted(observations[:FACTS_MAX], key=lambda each: each.at_us)
        self._outbox.emit(
            StateViolated(
                violation.at_us,
                node,
                violation.check_name,
                tuple(StateFact(each.at_us, each.node, each.text) for each in facts),
                violation.evidence,
            )
        )
