"""Adds up the outcomes of a sweep, and derives its verdict.

A sweep that exercised nothing, or could not be checked, does not pass.
"""

from collections import Counter

import msgspec

from cluster.check.violation import Violation
from cluster.check.zone_meter import RunLatencies
from cluster.reports.skips import RunWarning, Skips
from cluster.scripts.results import list_line_notes
from cluster.scripts.verdict import add_script_findings
from cluster.sim.counters import RunCounters, name_fault_counter
from cluster.sim.run import Outcome
from cluster.sim.run_policy import describe_implied_settings
from cluster.sim.setup import FAULTS, Setup, display_fault_kind
from cluster.sim.sweep.base import BaseTotals
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.verdict import Finding, FindingKind, RunVerdict, decide
from cluster.text.phrases import format_count


class Failure(msgspec.Struct, frozen=True):
    """A failing run as it was found (`outcome`) and after shrinking (`minimized`)."""

    outcome: Outcome
    minimized: Outcome

    @property
    def violation(self) -> Violation:
        assert self.outcome.violation is not None
        return self.outcome.violation


class SweepTotals(BaseTotals):
    """The running totals of a sweep of the built-in cluster."""

    heartbeats: int = 0
    gossip_messages: int = 0
    unchecked_seeds: int = 0  # seeds whose client history could not be fully checked
    counters: RunCounters = msgspec.field(default_factory=RunCounters)
    failures: list[Failure] = msgspec.field(default_factory=list)
    rejected_lines: Counter[str] = msgspec.field(default_factory=Counter)  # rejected script line -> number of seeds
    gossip_checks: Counter[str] = msgspec.field(default_factory=Counter)  # invariant -> seeds that exercised it
    skips: Skips = msgspec.field(default_factory=Skips)
    template: Setup = Setup(seed=0, fault_kinds=())  # the setup of every run, apart from the seed
    cases: Counter[str] = msgspec.field(default_factory=Counter)  # by check, including those with none
    gossip_notes: list[str] = msgspec.field(default_factory=list)  # of the first seed that has any
    latencies: RunLatencies = msgspec.field(default_factory=RunLatencies)

    def derive_verdict(self) -> RunVerdict:
        """Combine the violations, the unchecked histories and the script results into a verdict with an exit code."""
        unknown = ""
        if self.unchecked_seeds:
            count = self.unchecked_seeds
            unknown = f"the client history of {format_count(count, 'seed')} could not be fully checked"
        elif self.vacuous:
            unknown = "VACUOUS: no leader was elected or no write was acknowledged, so the run proves nothing"
        elif self._has_chosen_faults and (missing := self._describe_missing_faults()):
            unknown = f"{missing}; run more seeds, steps or nodes, or remove them from --faults"
        findings = [Finding(FindingKind.VIOLATED)] if self.violating_seeds else []
        if unknown:
            findings.append(Finding(FindingKind.UNEXPLAINED if self.unchecked_seeds else FindingKind.UNTESTED, unknown))
        return decide(add_script_findings(findings, self.script_results))

    @property
    def vacuous(self) -> bool:
        """Whether the sweep tested nothing: no leader was elected, or no write was acknowledged.

        If the sweep has a script, a successful read is accepted in place of an acknowledged write.
        """
        counters = self.counters
        return not (counters.leader_changes and (counters.acked or (self.script_results and counters.reads)))

    @property
    def _has_chosen_faults(self) -> bool:
        return len(self.template.fault_kinds) < len(FAULTS)

    def _describe_missing_faults(self) -> str:
        kinds = self.template.fault_kinds
        # No counter has only the membership changes.
        missing = [kind for kind in kinds if kind != "group" and not getattr(self.counters, name_fault_counter(kind))]
        names = ", ".join(map(display_fault_kind, missing))
        return f"no random fault of these kinds was injected: {names}" if missing else ""

    def list_notes(self) -> list[str]:
        return describe_implied_settings(self.template) + list_line_notes(self.script_results) + self.gossip_notes

    def list_warnings(self) -> list[RunWarning]:
        """List what the user asked for and the sweep did not test."""
        warnings = self.skips.list_warnings()
        missing = self._describe_missing_faults()
        # Each seed picks only some of the allowed kinds, so a short sweep with all kinds is expected to miss several.
        if missing and (self._has_chosen_faults or not self.counters.faults):
            warnings.append(RunWarning("fault_not_injected", missing))
        outcomes = {outcome for line in self.script_results for outcome in line.outcome_counts}
        if self.violating_seeds and outcomes & {CommandOutcome.NOT_RUN, CommandOutcome.NO_RESPONSE}:
            advice = "" if self.template.keep_going else "; to run the script to its end, add --keep-going"
            warnings.append(RunWarning("script_cut_short", f"a violation ended the run before the script did{advice}"))
        return warnings

    def add(self, outcome: Outcome) -> None:
        self.seed_count += 1
        self.steps += outcome.steps
        self.messages += outcome.messages
        self.heartbeats += outcome.heartbeats
        self.gossip_messages += outcome.gossip
        self.virtual_us += outcome.virtual_us
        self.counters.add(outcome.exercised)
        self.skips.merge(outcome.skips)
        self.latencies.merge(outcome.latencies)
        self.violating_seeds += outcome.violation is not None
        self.unchecked_seeds += bool(outcome.unchecked_reason)
        self.rejected_lines.update(outcome.rejected_lines)
        self.gossip_checks.update(name for name, cases in outcome.gossip_cases.items() if cases)
        if not self.gossip_notes:
            self.gossip_notes = [f"seed {outcome.setup.seed}: {note}" for note in outcome.gossip_notes]
        self.cases.update(outcome.raft_cases | outcome.gossip_cases)
        # A monitor can find a violation in an event that it does not count as a case.
        self.cases.update(each.check_name for each in (outcome.violation, outcome.later_violation) if each)
        self.merge_script_results(outcome.lines)
