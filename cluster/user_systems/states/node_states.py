"""`NodeStates`: passes the nodes' reports to a `StateTracker`, and emits the changes, warnings and violations."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from cluster.check.states.advice import DAMAGE, TORN_LINE, Doubt, ReportAdvice
from cluster.check.states.custom import CONFIRM_US, KEY_REMEDY, CustomInvariant
from cluster.check.states.fields import DOCUMENTED_FIELDS, ProgramState
from cluster.check.states.groups import Reading, Tally
from cluster.check.states.lines import find_update, parse_update
from cluster.check.states.log import InvalidState
from cluster.check.states.members import LINE_FIELDS
from cluster.check.states.raft import RaftChecks
from cluster.check.states.step import Step
from cluster.check.states.tracker import StateTracker
from cluster.check.violation import Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.reported_state import (
    FACTS_MAX,
    FIELD_NAME_CHARS_MAX,
    StateFact,
    StateReported,
    StateViolated,
)
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.text.phrases import shorten
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.states.hosted import HostedNodes
from cluster.user_systems.states.leader import LeaderTracker

_EVENTS_PER_TICK_MAX: Final = 20  # per node, in real time; further changes are checked, but shown together


@dataclass(slots=True)
class _Process:
    epoch: int = 0
    emitted: ProgramState = field(default_factory=ProgramState)  # the state of the last event
    is_running: bool = False
    events_left: int = _EVENTS_PER_TICK_MAX
    hosted: HostedNodes | None = None  # only of a server
    torn_line: Doubt | None = None  # if its last state line was malformed, which is harmless if a crash has cut it

    @property
    def guests(self) -> HostedNodes | None:
        return self.hosted if self.hosted and self.hosted.is_active else None


class NodeStates:
    """The states of one lab's nodes. Servers have their own tracker, and no `leaders`, which their probes find.

    Attributes:
        listeners: Receive each `StateReported` event at once.
        is_active: Whether any node has reported state.
    """

    def __init__(
        self,
        nodes: Sequence[NodeId],
        invariants: Sequence[CustomInvariant],
        leaders: LeaderTracker | None,
        clock: Clock,
        outbox: Outbox,
        create_tracker: Callable[..., StateTracker] | None = None,
    ) -> None:
        self.raft = RaftChecks()
        self.tracker = (create_tracker or partial(StateTracker, nodes))(self._report_role, self._check_raft)
        self.listeners: list[Callable[[StateReported], None]] = []
        self.is_active = False
        self._advice = ReportAdvice(nodes)
        self._invariants = invariants
        self._leaders = leaders
        self._clock = clock
        self._outbox = outbox
        self._processes = {node: _Process() for node in nodes}
        self._watch_errors: dict[str, str] = {}  # of the expressions that have had no value yet
        self._invalid_watches: dict[str, str] = {}
        self._malformed_line = ""
        self._is_shifted = False
        self._doubt: Doubt | None = None  # the first reason why some state lines were not checked
        self._hosted_checks = Tally()  # of the finished tests
        self._last_reporter: NodeId = ""  # in real time

    def start_process(self, node: NodeId, epoch: int) -> None:
        if guests := self._processes[node].guests:
            guests.add_current_test(self._hosted_checks)
        is_only_server = len(self._processes) == 1
        hosted = None if self._leaders else HostedNodes(node, self._hosted_checks, is_only_server=is_only_server)
        self._processes[node] = _Process(epoch, is_running=True, hosted=hosted)
        self.tracker.start_process(node, epoch)

    def end_process(self, node: NodeId) -> None:
        self._emit(node)
        self._processes[node].is_running = False
        self.tracker.end_process(node)

    def summarize(self) -> tuple[dict[str, int], dict[str, str]]:
        """Return the number of cases of each check that ran, and what each other check lacked."""
        flaws = dict.fromkeys(self.tracker.invalid, "a report was invalid")
        if self._is_shifted:
            flaws["commit"] = "the indexes look shifted"
        tally = self._count_hosted_checks()
        tally.add_checks(*self.raft.summarize(flaws, self.tracker.explain_lag))
        counts, gaps = dict(tally.counts), tally.gaps
        for invariant in self._invariants:
            if invariant.checked:
                counts[invariant.name] = invariant.checked
            else:
                gaps[invariant.name] = invariant.describe_gap()
        return counts, gaps

    def _count_hosted_checks(self) -> Tally:
        tally = self._hosted_checks.copy()
        for guests in filter(None, (process.guests for process in self._processes.values())):
            guests.add_current_test(tally)
        return tally

    def finish(self) -> None:
        """Report why the checks may have missed a violation, which only the whole run can show."""
        self._is_shifted = self._advice.find_shift() is not None
        if doubt := self._find_doubt():
            self._outbox.report_problem("", "unchecked state", doubt.describe(), ProblemKind.UNCHECKED_STATE)

    def _find_doubt(self) -> Doubt | None:
        doubts = [self._doubt, self._advice.find_shift(), self._count_hosted_checks().shift]
        doubts += (process.torn_line for process in self._processes.values() if process.is_running)
        if self.tracker.is_real_time:  # a sweep judges the keys of all its seeds together
            notes = (note for invariant in self._invariants for note in invariant.list_key_notes().values())
            doubts += (Doubt(note, KEY_REMEDY) for note in notes if not self.describe_unusable_code())
        return next(filter(None, doubts), None)

    def add_to(self, counts: TrafficCounted) -> TrafficCounted:
        checks, gaps = self.summarize()
        return replace(counts, state_checks=checks, state_gaps=gaps, state_notes=self.list_notes())

    def report_unusable_code(self) -> None:
        if problem := self.describe_unusable_code():
            self._outbox.report_problem("", "unusable code", problem, ProblemKind.UNSUPPORTED)

    def describe_unusable_code(self) -> str:
        """Return why each of the user's expressions and invariants that has not worked failed, or ""."""
        problems = {name: f"never had a value: {error}" for name, error in self._watch_errors.items()}
        problems |= {name: f"had an invalid value: {error}" for name, error in self._invalid_watches.items()}
        watches = [f"--watch {name} {problem}" for name, problem in problems.items()]
        failures = list(filter(None, (*watches, *(each.describe_failure() for each in self._invariants))))
        if failures and self._malformed_line:  # it may be the cause, and this error ends a run without its warnings
            failures.append(self._malformed_line)
        return "; ".join(failures)

    def list_notes(self) -> tuple[str, ...]:
        fields = {name: value for state in self._list_states().values() for name, value in state.fields.items()}
        caveats = (each.describe_caveat() for each in self._invariants)
        notes = (*self._advice.list_notes(fields), *self.tracker.list_notes(), self.raft.note, *caveats)
        return tuple(filter(None, (*notes, *self._count_hosted_checks().notes)))

    # ---- updates ----------------------------------------------------------------------------------------------------

    def read_line(self, node: NodeId, line: str, *, is_real_time: bool = False) -> bool:
        """Apply a line of stderr if it is a state line. Return whether it was a well-formed one."""
        process = self._processes[node]
        if guests := process.guests:
            reading = guests.read_line(line, self._clock.machine_us)
            if reading is None:
                return False
            self._confirm_torn_line(process)
            return self._show_guests(node, guests, [reading], is_real_time=is_real_time)
        text = find_update(line)
        if text is None:
            return False
        self._confirm_torn_line(process)
        try:
            update = parse_update(text)
        except InvalidState as error:
            self._malformed_line = f"ignored a malformed faultline-state line: {error}"
            self._warn(node, TORN_LINE, self._malformed_line)
            if is_real_time:
                self.tracker.begin_line(node, DOCUMENTED_FIELDS, self._clock.machine_us)
            self._forget_all(node)
            return False
        if process.hosted and (readings := process.hosted.observe(line, update, self._clock.machine_us)):
            self.tracker.forget(node, ("log", *self.tracker.read_reported(node).fields), is_invalid=False)
            return self._show_guests(node, process.hosted, readings, is_real_time=is_real_time)
        update = {name: value for name, value in update.items() if name not in LINE_FIELDS}
        if is_real_time:
            self.tracker.begin_line(node, update, self._clock.machine_us)
        for name, reason in self._apply(node, update, is_watched=False).items():
            code = f"state {name if name in DOCUMENTED_FIELDS else 'field'}"
            shown = shorten(name, FIELD_NAME_CHARS_MAX)
            self._warn(node, code, f"ignored {shown!r} in a faultline-state line: {reason}")
        return True

    def _confirm_torn_line(self, process: _Process) -> None:
        """Handle a further state line, which shows that no crash has cut the previous one."""
        self._doubt = self._doubt or process.torn_line

    def _show_guests(self, host: NodeId, guests: HostedNodes, readings: list[Reading], *, is_real_time: bool) -> bool:
        """Report what the lines of hosted nodes have shown. Return whether they were well-formed."""
        fields = guests.summarize()
        if is_real_time:
            self.tracker.begin_line(host, fields, self._clock.machine_us)
        self._apply(host, fields, is_watched=False)
        for reading in readings:
            self._doubt = self._doubt or reading.doubt
            for code, text in reading.warnings.items():
                self._warn(host, code, text)
            for violation in reading.violations:
                self._report(violation)
        return not any(reading.warnings for reading in readings)

    def read_watches(self, node: NodeId, text: str, errors: Mapping[str, str]) -> None:
        """Apply the changed values of `--watch` expressions. Those in `errors` have raised an exception."""
        for name, reason in errors.items():
            if name not in self.tracker.watched:
                self._watch_errors[name] = reason
            elif self.tracker.read_reported(node).has(name):  # until then, the process may still be starting
                self._warn(node, f"watch {name}", f"--watch {name} failed: {reason}")
        self.tracker.forget(node, errors, is_invalid=False)
        try:
            values = parse_update(text)
        except InvalidState as error:
            self._warn(node, "watch", f"ignored the values of --watch: {error}")
            self._forget_all(node)
            return
        for name, reason in self._apply(node, values, is_watched=True).items():
            self._warn(node, f"watch {name}", f"ignored the value of --watch {name}: {reason}")
            self._invalid_watches.setdefault(name, reason)
        for name in self.tracker.watched:
            self._watch_errors.pop(name, None)

    def _apply(self, node: NodeId, update: Mapping[str, Any], *, is_watched: bool) -> dict[str, str]:
        self.is_active = True
        self._advice.observe_update(node, update)
        return self.tracker.update(node, update, is_watched=is_watched)

    def _forget_all(self, node: NodeId) -> None:
        """Handle a malformed update, which may have changed any field."""
        self.tracker.forget(node, (*DOCUMENTED_FIELDS, *self.tracker.read_reported(node).fields), is_invalid=True)

    def _warn(self, node: NodeId, code: str, text: str) -> None:
        self._outbox.report_problem(node, code, f"{node}: {text}", ProblemKind.WARNING)
        if code not in DAMAGE:
            return
        doubt = Doubt(f"a line of {node} {DAMAGE[code].problem}", DAMAGE[code].remedy)
        if code == TORN_LINE:
            self._processes[node].torn_line = doubt
        else:
            self._doubt = self._doubt or doubt

    # ---- real time --------------------------------------------------------------------------------------------------

    def receive_line(self, node: NodeId, line: str) -> bool:
        """Do the same as `read_line`, and emit the change. It is checked when its burst ends."""
        process = self._processes[node]
        before = self.tracker.read_reported(node)
        is_state_line = self.read_line(node, line, is_real_time=True)
        if self.tracker.read_reported(node) is before:
            return is_state_line
        self._last_reporter = node
        if process.events_left > 0:
            process.events_left -= 1
            self._emit(node)
        return is_state_line

    def tick(self) -> None:
        """Emit the changes above the rate limit, end the old bursts, and run the user's invariants."""
        if not self._last_reporter:
            return
        for node, process in self._processes.items():
            process.events_left = _EVENTS_PER_TICK_MAX
            self._emit(node)
        self.tracker.tick(self._clock.machine_us)
        self._check_invariants(self._last_reporter, CONFIRM_US)
        for invariant in self._invariants:  # the final checks would be the first sign of a typo
            if warning := invariant.take_warning():
                kind = ProblemKind.WARNING if invariant.error else ProblemKind.NOTICE  # a missing key may still appear
                self._outbox.report_problem("", invariant.name, warning, kind)

    # ---- virtual time -----------------------------------------------------------------------------------------------

    def end_step(self, node: NodeId, *, had_input: bool, is_settled: bool) -> None:
        """Check what a node has reported in a step. Call this before routing the step's messages."""
        self._emit(node)
        has_news = self.tracker.end_turn(node, self._clock.machine_us, had_input=had_input, is_settled=is_settled)
        if has_news and self.tracker.is_settled:
            self._check_invariants(node, 0)

    # ---- events and checks ------------------------------------------------------------------------------------------

    def _emit(self, node: NodeId) -> None:
        process = self._processes[node]
        state = self.tracker.read_reported(node)
        if state is process.emitted:
            return
        event = state.describe_change(process.emitted, self._clock.machine_us, node, process.epoch)
        process.emitted = state
        if event is not None:
            self._outbox.emit_later(event)
            for listener in self.listeners:
                listener(event)

    def _report_role(self, node: NodeId, named: Collection[str]) -> None:
        fields = self.tracker.read_reported(node).fields
        # The leader is the target of faults, so a watched role would change the run.
        if self._leaders and "role" in named and "role" in fields and "role" not in self.tracker.watched:
            self._leaders.report_role(node, fields["role"], fields.get("term", 0))

    def _check_raft(self, step: Step) -> None:
        if self._processes[step.after.node].guests:
            return
        self._advice.observe_step(step)
        for violation in self.raft.check(step):
            self._report(violation)

    def _list_states(self) -> dict[NodeId, ProgramState]:
        """Return the state of each running node that has one."""
        states: dict[NodeId, ProgramState] = {}
        for node, each in self._processes.items():
            if each.is_running:
                states |= each.guests.list_states() if each.guests else {node: self.tracker.read_reported(node)}
        return {node: state for node, state in states.items() if state.fields or state.log}

    def _check_invariants(self, node: NodeId, confirm_us: Micros) -> None:
        if not self._invariants:
            return
        states = self._list_states()
        for invariant in self._invariants if states else ():
            if violation := invariant.check(states, node, self._clock.machine_us, confirm_us):
                # Reports know only the server that runs a hosted node.
                facts = tuple(
                    each if each.node in self._processes else replace(each, node=node, text=f"{each.node} {each.text}")
                    for each in violation.observations
                )
                self._report(replace(violation, observations=facts))

    def _report(self, violation: Violation) -> None:
        self._outbox.emit(build_violation_event(violation))


def build_violation_event(violation: Violation) -> StateViolated:
    observations = violation.observations
    node = next((each.node for each in observations if each.at_us == violation.at_us), observations[-1].node)
    facts = sorted(observations[:FACTS_MAX], key=lambda each: each.at_us)
    return StateViolated(
        violation.at_us,
        node,
        violation.check_name,
        tuple(StateFact(each.at_us, each.node, each.text) for each in facts),
        violation.evidence,
    )
