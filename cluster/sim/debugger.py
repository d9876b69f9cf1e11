"""The debugger for simulated runs: extends `BranchingDebugger` with `blame` and `save`.

`blame` finds the step at which an injected bug causes a violation.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Final

import msgspec

from cluster.causes import debug_commands
from cluster.causes.claims import FaultStarted
from cluster.causes.debugger import NO_PROTOCOL_EVENT_TEXT, CommandResult, NotReached, WriteFile
from cluster.causes.descriptions import format_seconds
from cluster.causes.gossip.claims import KeyChanged
from cluster.causes.reasons import Reason, render_reasons, shorten_chain
from cluster.causes.step_claims import claims_at_step, writes_submitted_at
from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.sim.blame import can_blame, find_culprit_step
from cluster.sim.branch import Branch
from cluster.sim.branching import BranchingDebugger
from cluster.sim.comparison import Comparison, compare_branches, describe_final_state
from cluster.sim.environment import sample_environment
from cluster.sim.node_contents import PART_DESCRIBERS, describe_node_part
from cluster.sim.overrides import Override, StepAction, format_override
from cluster.sim.repro import build_repro
from cluster.sim.repro import encode_repro as repro_written
from cluster.sim.setup import Setup
from cluster.telemetry.check_names import display_check
from cluster.text.escaping import quote_path

BLAME_HINT: Final = "Run 'blame' to find the step where an injected bug takes effect."


class Debugger(BranchingDebugger[Branch]):
    """Debugs one simulated run and its branches. `write(name, data)` must write a file atomically."""

    def __init__(self, setup: Setup, write: WriteFile) -> None:
        super().__init__(Branch("a", setup), write)
        if setup.reenactment is not None:
            self.step = self.run.step_at(setup.reenactment.opens_at_us) or 0

    def run_final_checks(self) -> None:
        """Run a script to its end, so that a missed expectation is reported even if no command reached it."""
        if self.run.setup.script:
            self.run.finish()

    def _show_listing(self, nodes: Sequence[NodeId], part: str) -> CommandResult:
        """Describe one part of each node's state, such as "log" or "store".

        The parts listed in `PART_DESCRIBERS` are not recorded as the run advances. To read one of them, this method
        replays the run up to the current step.
        """
        if part not in PART_DESCRIBERS:
            return super()._show_listing(nodes, part)
        hosts = self.run.world_at(self.step).hosts
        return self._build_result(
            *(line for node in nodes for line in (f"{node} {part}", *describe_node_part(hosts[node], part)))
        )

    def _why_with_hint(self, request: debug_commands.Why) -> CommandResult:
        """Answer `why`. If it explains a violation that `blame` can analyze, append `BLAME_HINT` to the text."""
        answer = self._why(request)
        if request.violation and can_blame(self.run.setup):
            return msgspec.structs.replace(answer, text=(*answer.text, BLAME_HINT))
        return answer

    def _blame(self, request: debug_commands.Blame) -> CommandResult:
        outcome = self.run.outcome()
        violation = outcome.violation
        if violation is None:
            raise NotReached(f"no violation to analyze: all invariants hold for {self.run.steps_available:,} steps")
        blame = find_culprit_step(self.run.setup, violation.check_name, self.run.violation_step)
        self.step = self.run.violation_step
        explanation = self._explain_violation()
        self.step = blame.step
        several = len(self.run.setup.injected_bugs) > 1
        bug_names = " and ".join(self.run.setup.injected_bugs)
        bugs = "the bugs are" if several else "the bug is"
        events = [*claims_at_step(self.run.trace, blame.step), *writes_submitted_at(self.run.trace, blame.step)]
        # The trace's summary of a step leaves out changes to gossip keys, such as the purge of a tombstone.
        events += [claim for claim in explanation if isinstance(claim, KeyChanged) and claim.step == blame.step]
        reasons = render_reasons(shorten_chain(events))
        faults = render_reasons([claim for claim in explanation if isinstance(claim, FaultStarted)])
        causes = "cause" if several else "causes"
        return self._build_result(
            f"step {blame.step}, {format_seconds(self.run.at_us(blame.step))}: {bug_names} {causes} the violation",
            *(f"  {reason.text}" for reason in reasons or [Reason(blame.step, NO_PROTOCOL_EVENT_TEXT)]),
            *([f"The {'bugs were' if several else 'bug was'} exposed by:"] if faults else []),
            *(f"  step {fault.step}: {fault.text}" for fault in faults),
            f"If {bugs} fixed before this step, the invariant holds ({display_check(blame.invariant)}). "
            "If the fix comes later, the violation still occurs.",
            f"Found by bisection in {blame.runs} runs; other steps may also cause the violation.",
            reasons=(*reasons, *faults),
        )

    # ---- branches -----------------------------------------------------------------------------------------------

    def _apply_command(self, request: debug_commands.LabCommand) -> CommandResult:
        command = request.command
        if isinstance(command, model.Skew | model.Drift) and sample_environment(self.run.setup).lease_reads:
            raise UsageError(
                f"{command.verb} cannot start mid-run because this run uses lease reads; put it in a --script file"
            )
        return self._create_branch(request, command.origin_hint if isinstance(command, model.Rumour) else "")

    def _fork(self, name: str, action: StepAction) -> Branch:
        override = format_override(Override(self.step + 1, action))
        kept = [line for line in self.run.setup.overrides if int(line.split()[1]) <= self.step + 1]
        setup = msgspec.structs.replace(self.run.setup, overrides=(*kept, override))
        branch = Branch(name, setup, self.run.name, self.step)
        branch.advance_to(self.step + 1)
        return branch

    def _compare_with(self, base: Branch) -> Comparison:
        # After the branches diverge, they assign the same random numbers to different messages.
        note = (
            "Note: the branches share one random number sequence, so once they diverge, message latencies also differ."
        )
        return compare_branches(base, self.run, describe_final_state, note)

    def _save(self, request: debug_commands.Save) -> CommandResult:
        outcome = self.run.outcome()
        self._write(request.file, repro_written(build_repro(outcome)))
        command = f"faultline sim --repro {quote_path(request.file)}"
        return self._build_result(f"{request.file}: saved; '{command}' replays this branch{self._violation_suffix()}")

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        **BranchingDebugger.handlers,
        debug_commands.LabCommand: _apply_command,
        debug_commands.Save: _save,
        debug_commands.Why: _why_with_hint,
        debug_commands.Blame: _blame,
    }
