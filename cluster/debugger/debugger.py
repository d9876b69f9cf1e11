"""The base debugger, which navigates, searches, explains and exports a run without changing it.

The debugger is always at one step of the run. For example, `to role leader` moves to the next match of the search
pattern `role leader`, and `why` then lists its causes. In commands, `877` is step 877 and `m906` is the message with id
906. A simulated run computes further steps whenever a command needs them.

Subclasses add the commands that change a run, for example by forking a simulated run into alternative branches.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

import msgspec

from cluster.commands.targets import is_client_name
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.debugger import debug_commands
from cluster.debugger.answers.claim_builders import build_external_event_claim, build_node_status_claims
from cluster.debugger.answers.conclusions import conclude
from cluster.debugger.answers.descriptions import describe_turn, format_seconds
from cluster.debugger.answers.reasons import Reason, in_time_order, render_reasons
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.silence import gap_claims, relevant_fault_claims
from cluster.debugger.answers.step_claims import claims_at_step
from cluster.debugger.answers.violations import (
    CitedObservation,
    describe_violation,
    explain_violation,
    list_violations,
)
from cluster.debugger.answers.why import describe_message_outcome, explain_message, explain_step
from cluster.debugger.claims import Claim, FaultStarted, InvariantViolated, Lack, ProofItem
from cluster.debugger.debuggable_run import DebuggableRun, ReportedViolation
from cluster.debugger.exports.chrome import export_chrome
from cluster.debugger.exports.export import Export
from cluster.debugger.exports.export_notes import export_hints
from cluster.debugger.exports.mermaid import export_mermaid
from cluster.debugger.exports.shiviz import export_shiviz
from cluster.debugger.search.pattern_parser import ROLES
from cluster.debugger.search.patterns import ROLE_OR_LEADER_CHANGE, Match, Pattern, event_types, resolve_targets
from cluster.debugger.search.why_pattern import explain_match, explain_newest_match
from cluster.debugger.traces.participants import is_node
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import CheckStatusChanged, PlacesChanged
from cluster.telemetry.tracing.input_kinds import COMMAND, DISK, REQUEST, TIMER

LISTED_MATCHES_MAX: Final = 10  # matches that `find` lists; the rest are only counted
_SEARCH_BATCH_STEPS: Final = 1_000  # a search simulates this many more steps each time it finds nothing
NO_PROTOCOL_EVENT_TEXT: Final = "no protocol event at this step (only client, timer or disk activity)"
QUESTIONS_UNSUPPORTED_TEXT: Final = (
    "'what if' needs a simulated run of the built-in cluster: a seed, a repro, or a recording with --what-if"
)
WHY_SLOW_UNSUPPORTED_TEXT: Final = (
    "'why slow' needs the clients' side, which only a simulation has: open a recording with --what-if, "
    "or press W in a lab's dashboard"
)
# How an error message describes an input that is not a message, as in "m12 is a timer on n1".
_NON_MESSAGE_INPUT_PHRASES: Final = {
    TIMER: "a timer on",
    DISK: "a disk write on",
    REQUEST: "a client request to",
    COMMAND: "a command to",
}
_LACKED: Final = {Lack.LEADER: "a leader", Lack.WRITES: "writes"}
Exporter = Callable[[RunTrace, int, int], Export]  # (trace, first step, last step)
WriteFile = Callable[[str, bytes], None]  # (file name, content)


class NotReached(UsageError):
    """The run does not contain the requested step, message or match."""


class CommandResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one command.

    Attributes:
        step, at_us, branch: The debugger's position after the command.
        text: The output lines.
        reasons: The explanations in `text`, as data.
        matches: The search results in `text`, as data.
        first_ui_line: The index of the first line of `text` that the UI displays. The UI's sequence diagram already
            shows what the earlier lines say.
        conclusion: The conclusion of `why`, `compare` or `what if`, or "". It is also the first line of `text`. The
            other lines of `why` are then in time order, whereas `reasons` always starts with the explained event.
        faults: The numbers of the faults that the conclusion of `why` gives as the cause.
    """

    step: int
    at_us: Micros
    branch: str = msgspec.field(name="future")
    text: tuple[str, ...]
    reasons: tuple[Reason, ...] = ()
    matches: tuple[Match, ...] = msgspec.field(default=(), name="hits")
    first_ui_line: int = msgspec.field(default=0, name="summary_line")
    conclusion: str = ""
    faults: tuple[int, ...] = ()


class ReadOnlyDebugger[RunT: DebuggableRun]:
    """Executes commands on `run`, and tracks the current step.

    The `export` command saves files by calling `write`, which must be atomic.
    """

    def __init__(self, run: RunT, write: WriteFile) -> None:
        self.run = run
        self._write = write
        # The UI layer adds `svg` and `html`, which need its colours.
        self.formats: dict[str, Exporter] = {
            "shiviz": export_shiviz,
            "chrome": export_chrome,
            "mermaid": export_mermaid,
        }
        self.read_only_reason = ""  # replaces the default explanation of why a recording has no branches
        self._step = 0
        self._has_gone_to_violation = False
        self._current_match: Match | None = None  # the match that the user went to, which a bare `why` explains
        self._current_pattern: Pattern | None = None  # the pattern that led to the current step

    @property
    def branches(self) -> Mapping[str, RunT]:
        return {self.run.name: self.run}

    @property
    def step(self) -> int:
        """The current step, which is the last one that has happened."""
        return self._step

    @step.setter
    def step(self, step: int) -> None:
        self._step = step
        # After a move, a bare `why` must no longer explain the match that the user went to earlier.
        self._current_match = self._current_pattern = None

    def execute(self, text: str) -> CommandResult:
        """Execute one command. Raise `UsageError` if it is invalid, or `NotReached` if its target does not exist."""
        try:
            return self._execute(debug_commands.parse_command(text, self.run.trace.protocols))
        except UsageError as error:
            error.args = (self.run.trace.protocols.name_servers(str(error)),)
            raise

    def _execute(self, command: debug_commands.DebuggerCommand) -> CommandResult:
        pattern = (
            command.position.pattern if isinstance(command, debug_commands.GoTo) else getattr(command, "pattern", None)
        )
        if pattern is not None:
            has_clients = self.run.trace.protocols.has_user_nodes
            self._check_nodes(name for name in pattern.nodes if not (has_clients and is_client_name(name)))
            event = event_types(self.run.trace.protocols).get(pattern.event)
            if event is not None and event.check_trace is not None:
                event.check_trace(self.run.trace)
        if self.run.trace.protocols.server_names and isinstance(
            command, debug_commands.Drop | debug_commands.DelayMessage
        ):
            raise UsageError("a server's packets cannot be changed one by one: add a fault, or use 'drop fault 1'")
        handler = self.handlers.get(type(command))
        if handler is None:
            raise UsageError(self.unsupported_reason(command))
        result = handler(self, command)
        if isinstance(command, debug_commands.ExportSteps | debug_commands.Save):  # a file's name or content
            return result
        return msgspec.structs.replace(result, text=tuple(map(self.run.trace.protocols.name_servers, result.text)))

    def run_final_checks(self) -> None:
        """Run the final checks after the last command. Does nothing here: only a live cluster needs them."""

    def unsupported_reason(self, command: debug_commands.DebuggerCommand) -> str:
        """Explain why this run does not support a command."""
        if isinstance(command, debug_commands.ListRequests):
            return "this run has no decoded requests: only the repro or recording of an application has them"
        if isinstance(command, debug_commands.Break):
            return "breakpoints need a live cluster (--live); in this run, 'to PATTERN' goes to the next match"
        if isinstance(command, debug_commands.OpenPdb) and self.run.trace.protocols.server_names:
            return "this reruns the servers, so it needs a repro and the server file: faultline debug REPRO FILE.toml"
        if isinstance(command, debug_commands.OpenPdb):
            return "pdb reruns the program, so it needs a repro and the program: faultline debug REPRO PROGRAM"
        if isinstance(command, debug_commands.WhatIf):
            return QUESTIONS_UNSUPPORTED_TEXT
        if isinstance(command, debug_commands.WhySlow):
            return WHY_SLOW_UNSUPPORTED_TEXT
        if self.read_only_reason:
            return self.read_only_reason
        if isinstance(command, debug_commands.Compare | debug_commands.Branches | debug_commands.Blame):
            return "a recording has no branches: this command needs a simulated run (a seed or a repro file)"
        return "a recording is read-only: use this command with a seed or a repro file"

    # ---- navigation ---------------------------------------------------------------------------------------------

    def _check_nodes(self, names: Iterable[str]) -> None:
        members = self.run.nodes
        for name in names:
            if name not in (*ROLES, *members):
                raise UsageError(f"unknown node {name} (choose from {', '.join(members)})")

    def _build_result(self, *text: str, reasons: Iterable[Reason] = (), matches: Iterable[Match] = ()) -> CommandResult:
        at_us = self.run.at_us(self.step)
        return CommandResult(
            step=self.step, at_us=at_us, branch=self.run.name, text=text, reasons=tuple(reasons), matches=tuple(matches)
        )

    def _go_to_step(self, step: int, description: str = "") -> CommandResult:
        """Move to a step, and output `description` or, by default, what happened at that step."""
        self.step = step
        trace = self.run.trace
        heading = f"step {step}" if trace.is_discarded(step) else f"step {step}, {format_seconds(self.run.at_us(step))}"
        if description:
            return self._build_result(f"{heading}: {description}")
        if trace.is_discarded(step):
            return self._build_result(
                heading, f"  this step was discarded: the trace begins at step {trace.first_step:,}"
            )
        output = (
            claim
            for turn in trace.turns_at(step)
            for explainer in trace.protocols.explainers
            for claim in explainer.list_output(trace, turn)
        )
        reasons = render_reasons([*self._list_claims(step), *output])
        return self._build_result(
            heading, *([f"  {reason.text}" for reason in reasons] or [f"  {NO_PROTOCOL_EVENT_TEXT}"]), reasons=reasons
        )

    def _list_claims(self, step: int) -> list[Claim]:
        return claims_at_step(self.run.trace, step)

    def _go_to_position(self, command: debug_commands.GoTo) -> CommandResult:
        position = command.position
        run = self.run
        if position.pattern is not None:
            return self._go_to_next_match(position.pattern)
        match position.kind:
            case "begin":
                return self._go_to_step(0)
            case "end":
                run.finish()
                return self._go_to_step(run.steps_available, f"end of the run{self._violation_suffix()}")
            case "violation":
                result = self.go_to_violation()
                self._has_gone_to_violation = True
                return result
            case "message":
                return self._go_to_message(position.number)
            case "time":
                step = run.step_at(position.number)
                if step is None:
                    raise NotReached(f"the run ends at {format_seconds(run.at_us(run.steps_available))}")
                return self._go_to_step(step)
        return self._go_to_existing_step(position.number)

    def _go_to_existing_step(self, step: int) -> CommandResult:
        if not self.run.advance_to(step):
            raise NotReached(f"the run ends at step {self.run.steps_available:,}{self._violation_suffix()}")
        return self._go_to_step(step)

    def _go_to_next_match(self, pattern: Pattern) -> CommandResult:
        match = next(filter(self._is_ahead, self._list_stops(pattern)), None)
        if match is None:
            raise NotReached(self._not_found_text(pattern))
        answer = self._go_to_match(match)
        self._current_pattern = pattern
        return answer

    def find_matches(self, pattern: Pattern, *, from_start: bool = False) -> Iterator[Match]:
        """Yield the matches after the current position, or those of the whole run."""
        return self.run.find_matches(pattern, 0 if from_start else self.step)

    def _list_stops(self, pattern: Pattern) -> Iterator[Match]:
        """Yield the matches at which `to` may stop."""
        return self.find_matches(pattern)

    def _is_ahead(self, match: Match) -> bool:
        return match.stop_step > self.step

    def _time_of_match(self, match: Match) -> Micros:
        return self.run.at_us(match.step)

    def _format_match(self, match: Match) -> str:
        return f"step {match.step}, {format_seconds(self._time_of_match(match))}: {match.text}"

    def _go_to_match(self, match: Match) -> CommandResult:
        answer = self._go_to_step(
            match.stop_step, match.text if match.stop_step == match.step else f"before step {match.step}: {match.text}"
        )
        self._current_match = match
        return answer

    def go_to_violation(self) -> CommandResult:
        """Go to the next violation, or to the last one if none follows. Raise `NotReached` if the run has none."""
        self.run.finish()
        if self.run.violation is None:
            raise NotReached(f"no invariant is violated in {self.run.steps_available:,} steps")
        if violations := list_violations(self.run.trace):
            # A program's repro opens at its first violation, which the first `to violation` must not skip.
            is_first = self.run.trace.protocols.has_user_nodes and not self._has_gone_to_violation
            step, violation = next((entry for entry in violations if entry[0] > self.step - is_first), violations[-1])
            result = self._go_to_step(step, describe_violation(violation))
            trace = self.run.trace
            turns = [f"  {describe_turn(trace, turn)}" for turn in trace.turns_at(step) if turn.is_observed]
            return msgspec.structs.replace(result, text=(*result.text, *turns))
        return self._go_to_step(self.run.violation_step, describe_violation(self.run.violation))

    def _go_to_message(self, message_id: int) -> CommandResult:
        message = self.run.find_message(message_id)
        if message is None:
            raise NotReached(self._no_message_text(message_id))
        end = message.received or message.lost
        if end is None:
            raise NotReached(f"m{message_id} is still in flight when the run ends")
        return self._go_to_match(
            Match(end.step, end.step - 1, render(describe_message_outcome(self.run.trace, message_id)), message_id)
        )

    def _move(self, command: debug_commands.MoveBySteps) -> CommandResult:
        if self.step + command.steps < 0:
            raise NotReached(f"cannot run 'back {-command.steps}' at step {self.step}: the run starts at step 0")
        return self._go_to_existing_step(self.step + command.steps)

    def _continue(self, command: debug_commands.Continue) -> CommandResult:
        """Move forward by a duration, or to the end of the run."""
        position = (
            debug_commands.RunPosition("time", self.run.at_us(self.step) + command.duration_us)
            if command.duration_us
            else debug_commands.RunPosition("end")
        )
        return self._go_to_position(debug_commands.GoTo(position))

    def _violation_suffix(self) -> str:
        """Return a suffix that describes the run's violation, or "" if there is none."""
        if self.run.violation is None:
            return ""
        return f"; {describe_violation(self.run.violation)}"

    def _not_found_text(self, pattern: Pattern) -> str:
        since = f" after step {self.step:,}" if self.step else ""
        text = f"no match for '{pattern.text}'{since} (the run ends at step {self.run.steps_available:,})"
        earlier = next(self.find_matches(pattern, from_start=True), None) if self.step else None
        if earlier is not None and earlier.step > self.step:  # `to` stops before a message, where it already is
            return f"{text}, except in the very next step: use 'step'"
        return text if earlier is None else f"{text}; the first match is at step {earlier.step:,}"

    # ---- questions ----------------------------------------------------------------------------------------------

    def _find(self, command: debug_commands.Find) -> CommandResult:
        """List the matches from the current step to the end of the run."""
        matches = list(self.find_matches(command.pattern))
        trace = self.run.trace
        output = [claim for each in trace.protocols.explainers for claim in each.find_output(trace, command.pattern)]
        matches += [Match(claim.step, claim.step, render(claim).strip()) for claim in output if claim.step > self.step]
        matches.sort(key=lambda match: match.step)
        if not matches:
            hint = f"; stderr first matches at step {output[0].step:,}" if output else ""
            return self._build_result(self._not_found_text(command.pattern) + hint)
        lines = [self._format_match(match) for match in matches[:LISTED_MATCHES_MAX]]
        more = [f"and {len(matches) - LISTED_MATCHES_MAX:,} more"] if len(matches) > LISTED_MATCHES_MAX else []
        return self._build_result(*lines, *more, matches=matches[:LISTED_MATCHES_MAX])

    def _why(self, command: debug_commands.Why) -> CommandResult:
        claims = self.explain(command)
        if not claims:
            raise NotReached(self._no_reason_text(command))
        conclusion, faults, setting_steps = conclude(
            self.run.trace, claims, self._list_injected_bugs() if command.violation else ()
        )
        reasons = render_reasons([*claims, *self._cite_faults(faults, claims), *self._cite_settings(setting_steps)])
        width = len(str(max(reason.step for reason in reasons)))
        lines = [conclusion] if conclusion else []
        if isinstance(claims[0], InvariantViolated):
            for explainer in self.run.trace.protocols.explainers:
                lines += explainer.describe_failure(claims[0].invariant)
        lines += [f"{each.step:>{width}}  {each.text}" for each in (in_time_order(reasons) if conclusion else reasons)]
        result = self._build_result(*lines, reasons=reasons)
        return msgspec.structs.replace(result, conclusion=conclusion, faults=tuple(sorted(faults)))

    def _cite_faults(self, faults: frozenset[int], claims: Sequence[Claim]) -> list[Claim]:
        """Return the starts of the faults that a conclusion names, unless its evidence has them."""
        missing = faults - {claim.fault for claim in claims if isinstance(claim, FaultStarted)}
        step = max(claim.step for claim in claims)
        return list(relevant_fault_claims(self.run.trace, (), step, step, missing)) if missing else []

    def _cite_settings(self, steps: frozenset[int]) -> list[Claim]:
        records = [record for step in sorted(steps) for record in self.run.trace.events_at(step)]
        return [build_external_event_claim(record) for record in records if isinstance(record.event, PlacesChanged)]

    def explain(self, command: debug_commands.Why) -> list[Claim]:
        """Return the claims that answer a `why` command, or [] if the run has no such event or message."""
        trace = self.run.trace
        if command.violation:
            return self._explain_violation()
        if command.lacks is not None:
            if not self.step:  # nothing has happened at step 0, so the question is about the whole run
                self.run.finish()
            step = self.step or self.run.steps_available
            explainers = trace.protocols.explainers
            answers = (each.explain_outage(trace, command.lacks, step, self.run.at_us(step)) for each in explainers)
            return list(next(filter(None, answers), ()))
        if command.message_id:
            self.run.find_message(command.message_id)
            return explain_message(trace, command.message_id)
        if command.step is not None:
            if not self.run.advance_to(command.step):
                raise NotReached(f"the run ends at step {self.run.steps_available:,}")
            return self._explain_step(command.step)
        if command.pattern is not None:
            if not self.step:  # nothing has happened at step 0, so the question is about the whole run
                self.run.finish()
            return explain_newest_match(trace, command.pattern, self.run.nodes, self.step or self.run.steps_available)
        if self._current_match is not None and self._current_match.stop_step < self._current_match.step:
            return explain_match(trace, self._current_match)
        pattern = self._current_pattern
        if pattern is not None and pattern.subjects:  # the step may have similar events about other nodes
            nodes = tuple(dict.fromkeys(turn.node for turn in trace.turns_at(self.step)))
            return explain_newest_match(
                trace, msgspec.structs.replace(pattern, at_nodes=nodes), self.run.nodes, self.step
            )
        return self._explain_step(self.step)

    def _explain_step(self, step: int) -> list[Claim]:
        trace = self.run.trace
        # For user-supplied nodes, the answer about a violation includes the turn that caused it.
        if trace.protocols.has_user_nodes and (violation := dict(list_violations(trace)).get(step)) is not None:
            return explain_violation(trace, violation, step, self.run.nodes, self.run.injected_bugs)
        return explain_step(trace, step)

    def _explain_violation(self) -> list[Claim]:
        """Explain a violation, after moving to one if the current step has none."""
        trace = self.run.trace
        for explainer in trace.protocols.explainers:
            if claims := explainer.explain_unknown(trace, self.run.steps_available):
                return list(claims)
        if self.step not in dict(list_violations(trace)):
            self.go_to_violation()
        first = self.run.violation
        assert first is not None, "the current step is that of a violation"
        violation = dict(list_violations(trace)).get(self.step) or CheckStatusChanged(
            self.run.at_us(self.step), first.check_name, "violated", first.evidence, 1
        )
        proof = self._build_proof(first) if violation.check_name == first.check_name else []
        return explain_violation(trace, violation, self.step, self.run.nodes, self._list_injected_bugs(), proof)

    def _list_injected_bugs(self) -> Sequence[str]:
        """List the bugs behind the violation at the current step. In a live lab, `set` can turn them on and off."""
        violation = dict(list_violations(self.run.trace)).get(self.step)
        if violation is None or violation.injected_bugs is None:
            return self.run.injected_bugs
        return violation.injected_bugs

    def _build_proof(self, violation: ReportedViolation) -> list[ProofItem]:
        observations = [
            ProofItem(self._step_of_observation(cited), cited.node, cited.text) for cited in violation.observations
        ]
        # A checker that cites no observations gives its proof as plain lines of text.
        return observations or [ProofItem(self.step, "", line) for line in violation.witness]

    def _step_of_observation(self, cited: CitedObservation) -> int:
        step = self.run.step_at(cited.at_us)
        return self.step if step is None else step

    def _no_reason_text(self, command: debug_commands.Why) -> str:
        """Return the error text for a `why` command that has no answer."""
        if command.message_id:
            return self._no_message_text(command.message_id)
        if command.lacks is not None:
            step = self.step or self.run.steps_available
            return f"the trace shows no time without {_LACKED[command.lacks]} up to step {step}"
        if command.pattern is not None:
            step = self.step or self.run.steps_available
            gaps = gap_claims(self.run.trace, self.run.nodes, 0, step)
            if gaps:
                no_match = f"no match for '{command.pattern.text}' up to step {step}"
                return f"{no_match}, but the trace is incomplete; {render(gaps[0])}"
            no_match = f"no match for '{command.pattern.text}'"
            if command.pattern.event == ROLE_OR_LEADER_CHANGE:
                no_match = f"{command.pattern.text} has no active fault, and no change of role"
            return f"{no_match} up to step {step}{self._suggest_later_step(command.pattern)}"
        return f"step {self.step if command.step is None else command.step}: {NO_PROTOCOL_EVENT_TEXT}"

    def _no_message_text(self, message_id: int) -> str:
        """Return the error text for an id that does not belong to a message."""
        # Timers, disk writes and client requests take their ids from the same sequence as messages.
        turn = self.run.trace.handling_turn(message_id)
        if turn is None or turn.input_kind not in _NON_MESSAGE_INPUT_PHRASES:
            return f"there is no message m{message_id} in {self.run.steps_available:,} steps"
        return f"m{message_id} is {_NON_MESSAGE_INPUT_PHRASES[turn.input_kind]} {turn.node}, not a message"

    def _suggest_later_step(self, pattern: Pattern) -> str:
        """Return the end of the error text for a `why` with no match so far. It suggests a later step, if any."""
        trace = self.run.trace
        for explainer in trace.protocols.explainers:
            suggestion = explainer.suggest_step(trace, pattern, self.run.nodes, self.step, self._extend_trace)
            if suggestion is not None:
                return f". Try 'to {suggestion.step}': {suggestion.description}"
        match = next(self.run.find_matches(pattern, self.step), None)
        return ", or later" if match is None else f". Try 'to {match.step}': {match.text}"

    def _extend_trace(self) -> bool:
        """Simulate a batch of further steps. Return False if the run ends first."""
        return self.run.advance_to(self.run.steps_available + _SEARCH_BATCH_STEPS)

    def _show(self, command: debug_commands.Show) -> CommandResult:
        self._check_nodes(command.nodes)
        members = self.run.nodes
        trace = self.run.trace
        nodes = resolve_targets(trace, command.nodes, members, self.step) if command.nodes else members
        nodes = [node for node in nodes if is_node(node) or command.nodes]  # clients and services have no state
        if command.part in trace.protocols.state_fields:
            return self._build_result(*(self._field_text(node, command.part) for node in nodes))
        if command.part:
            return self._show_listing(nodes, command.part)
        states = [render(claim) for node in nodes for claim in build_node_status_claims(trace, node, self.step)]
        return self._build_result(*(states or ["no leader at this step"]))

    def _show_message(self, command: debug_commands.ShowMessage) -> CommandResult:
        number = command.message_id
        if self.run.find_message(number) is None:
            raise NotReached(self._no_message_text(number))
        trace = self.run.trace
        details = (line for explainer in trace.protocols.explainers for line in explainer.show_message(trace, number))
        return self._build_result(render(describe_message_outcome(trace, number)), *details)

    def _field_text(self, node: NodeId, field: str) -> str:
        trace = self.run.trace
        value = trace.value(node, field, self.step) if trace.gap_at(node, self.step) is None else "unknown"
        return f"{node}  {field} {value}"

    def _show_listing(self, nodes: Sequence[NodeId], name: str) -> CommandResult:
        """Execute a command such as `show n1 log`, where "log" is the name of the listing."""
        trace = self.run.trace
        lines: list[str] = []
        reasons: list[Reason] = []
        for node in nodes:
            listing = trace.protocols.explainer_by_listing[name].build_listing(trace, node, name, self.step)
            lines += [f"{node} {name}", *listing.lines]
            reasons += render_reasons(listing.claims)
        return self._build_result(*lines, reasons=reasons)

    def _build_exported_trace(self) -> RunTrace:
        return self.run.trace

    def _export(self, command: debug_commands.ExportSteps) -> CommandResult:
        self.run.finish()
        trace = self._build_exported_trace()
        steps = self.run.steps_available
        first = command.first_step
        last = min(command.last_step or steps, steps)
        if first > last:
            raise UsageError(f"invalid step range {first} to {last}: the run has {steps:,} steps")
        if command.format not in self.formats:
            raise UsageError(f"unsupported format {command.format!r} (choose from {', '.join(self.formats)})")
        export = self.formats[command.format](trace, first, last)
        first, last = export.steps or (first, last)
        if command.file == "-":
            return self._build_result(*export.document.splitlines())
        self._write(command.file, export.document.encode())
        notes = [f"  {note}" for note in export_hints(command.format, export)]
        if (names := trace.protocols.server_names) and command.format not in ("svg", "html"):
            notes.append(f"  node IDs: {', '.join(f'{node} is {name}' for node, name in names.items())}")
        return self._build_result(f"{command.file}: exported steps {first} to {last}", *notes)

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        debug_commands.GoTo: _go_to_position,
        debug_commands.MoveBySteps: _move,
        debug_commands.Continue: _continue,
        debug_commands.Find: _find,
        debug_commands.Why: _why,
        debug_commands.Show: _show,
        debug_commands.ShowMessage: _show_message,
        debug_commands.ExportSteps: _export,
    }
