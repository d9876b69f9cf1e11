"""`ProgramTotals`: the running totals of a sweep of a user's program, with its failures grouped by kind."""

from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec

from cluster.check.violation import UNKNOWN
from cluster.commands import display_command
from cluster.core.types import SECOND, Micros, NodeId
from cluster.failure_story.diagnosis import HANG, UNRECOVERED, VACUOUS, Cause, Diagnosis
from cluster.scripts.schedule import executed_command
from cluster.sim.sweep.base import FAILURES_MAX, BaseTotals
from cluster.telemetry.applications.work import Work
from cluster.telemetry.event_types.run_results import ClientOutage
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.sim.run.outcome import Extension, Finding, ProgramOutcome, format_hang
from cluster.user_systems.sim.run.reach import Situation
from cluster.user_systems.sim.run.signature import Signature, sign
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.search.baseline import is_application_failure
from cluster.user_systems.sim.search.determinism import Divergence
from cluster.user_systems.sim.search.needs import Classified
from cluster.user_systems.sim.search.rerun_budget import RerunBudget
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines

_GROUPS_MAX = 20
# Beyond so many groups of one kind, a failure that only needs more than one of them is probably the same bug.
_GROUPS_PER_KIND = 3
_WARNINGS_MAX = 50
_OUTAGES_TESTED_MAX = 3
_SEEDS_WITHOUT_ELECTION_MAX = 3  # at the start of a sweep; a race at startup could explain one or two
_FAILOVER_VERBS = ("isolate", "partition", "pause", "crash", "stop", "power")
VACUOUS_KINDS = ((UNKNOWN, UNRECOVERED), (UNKNOWN, VACUOUS))  # the more specific one first


class FailureGroup(msgspec.Struct):
    """The seeds with one kind of finding and, if the sweep classifies its failures, with one signature.

    Attributes:
        first, smallest: The first run that had the finding, and the simplest one.
        is_classified: Whether those runs have only the kinds of fault that the failure needs.
        has_untested_needs: Whether they may have more kinds, because the budget or the time allowed no reruns.
        repro, saved: The path of the repro file, and the run and the diagnosis that it holds.
        page, cause_commands: The path of the repro's page, and the command that repeats each cause's experiment. The
            CLI adds them.
    """

    kind: tuple[str, str]
    first: ProgramOutcome
    smallest: ProgramOutcome
    seeds: list[int] = []
    count: int = 0
    is_classified: bool = False
    has_untested_needs: bool = False
    is_minimized: bool = False
    is_partly_shrunk: bool = False  # until an interrupt
    is_budget_spent: bool = False  # by shrinking
    is_out_of_time: bool = False  # whether that budget was the time that `--explore` allows
    diagnosis: Diagnosis | None = None
    default_path: Path | None = None  # `repro` is this path, or a numbered variant
    repro: str = ""
    saved: tuple[ProgramOutcome, Diagnosis | None] | None = None
    recorded: Sequence[Event | HistoryLine] = ()  # of the saved run
    write_error: str = ""
    page: str = ""
    cause_commands: list[str] = []

    @property
    def signature(self) -> Signature:
        return sign(self.smallest, self.kind)

    @property
    def is_repro_current(self) -> bool:
        return self.saved == (self.smallest, self.diagnosis)

    @property
    def is_repro_outdated(self) -> bool:
        return bool(self.repro) and not self.is_repro_current

    @property
    def fails_without_faults(self) -> bool:
        """Whether an application fails by itself: without a fault, and not because its drivers were stopped."""
        blames_stop = self.diagnosis is not None and self.diagnosis.blames_stop
        return is_application_failure(self.smallest, self.kind[0]) and not self.smallest.injected and not blames_stop

    @property
    def causes(self) -> tuple[Cause, ...]:
        return self.diagnosis.causes if self.diagnosis else ()

    @property
    def finding(self) -> Finding:
        finding = self.smallest.find(self.kind)
        assert finding is not None
        return finding


class SeedsWith(msgspec.Struct):
    """How many seeds have something in common, such as a warning, and its text in the first of them."""

    first_seed: int
    text: str
    count: int = 0


class ProgramTotals(BaseTotals):
    """The running totals of a sweep. `steps` counts the nodes' turns.

    Attributes:
        groups: The first group of each kind has that kind as its key. The others also have their first seed.
        known, known_counts: The repro of each known failure, and in how many seeds it was seen.
        known_warnings: One for each known failure that some seed has matched, but that its repro does not show.
        known_seeds: The number of seeds that had only known failures. They are not among `violating_seeds`.
        presumed_failures: The number of failures that were counted with an earlier one without a test of their needs.
        stopped_seeds: The number of seeds without a violation that a loop or a limit has stopped.
        hang: The error message for a node that did not become idle. It ends the sweep, because each hang takes seconds.
        state_checks: The checks of the nodes' reported state that examined anything.
        state_gaps: What each check that ran in no seed lacked in the first.
        known_keys: The keys in the invariants' files that any seed reported.
        unknown_keys: The note for each other key that an invariant has tried to read.
        incomplete_invariants: The error of each invariant that was incomplete in the first seed, until it has a result.
        outages: The first vacuous runs that ended while the service was down.
        worst_outages, outage_seed: The outages of the seed in which they lasted longest.
        strict_seed: The first seed that only `--strict` would fail.
        leader_changes: The number of seeds that changed the leader, or None if no probe or state line shows that.
        has_struck_leader: Whether a fault was meant to cause a failover.
        shortest_us, longest_us: The range of the workloads' lengths.
        extensions: How many seeds lasted longer for each reason.
        action_failures: How often each action failed, and why it first did.
        settings: See `Coverage`.
        idle_faults: As in `ProgramOutcome`. A fault that met anything in any seed has no text.
        seeds_without_election: See `lacks_election` of `ProgramOutcome`.
        busy_node, reconnecting_node: As in `ProgramOutcome`.
        is_late: Whether the time for new seeds is over.
        activity, detail: What the sweep is doing, such as "shrinking seed 4", and how far that has come.
    """

    operations: int = 0
    succeeded: int = 0
    work: Work | None = None
    dropped: int = 0
    verdicts: dict[Verdict, SeedsWith] = msgspec.field(default_factory=dict)
    warnings: dict[str, SeedsWith] = msgspec.field(default_factory=dict)
    notes: dict[str, SeedsWith] = msgspec.field(default_factory=dict)
    faults: Counter[str] = msgspec.field(default_factory=Counter)  # by the name that `--faults` uses
    groups: dict[tuple[str, ...], FailureGroup] = msgspec.field(default_factory=dict)
    known: Mapping[Signature, str] = msgspec.field(default_factory=dict)
    known_counts: Counter[str] = msgspec.field(default_factory=Counter)
    known_warnings: list[str] = msgspec.field(default_factory=list)
    known_seeds: int = 0
    rerun_budget: RerunBudget = msgspec.field(default_factory=RerunBudget)
    presumed_failures: int = 0
    divergence: Divergence | None = None
    stopped_seeds: int = 0
    hang: str = ""
    outages: list[ProgramSetup] = msgspec.field(default_factory=list)
    worst_outages: tuple[ClientOutage, ...] = ()
    outage_seed: int | None = None
    strict_seed: int | None = None
    state_checks: tuple[str, ...] = ()
    state_gaps: dict[str, str] = msgspec.field(default_factory=dict)
    known_keys: set[str] = msgspec.field(default_factory=set)
    unknown_keys: dict[str, str] = msgspec.field(default_factory=dict)
    incomplete_invariants: dict[str, str] = msgspec.field(default_factory=dict)
    leader_changes: int | None = None
    has_struck_leader: bool = False
    failovers: int = 0
    shortest_us: Micros = 0
    longest_us: Micros = 0
    extensions: Counter[Extension] = msgspec.field(default_factory=Counter)
    situations: Counter[Situation] = msgspec.field(default_factory=Counter)
    milestones: Counter[str] = msgspec.field(default_factory=Counter)
    triggered: Counter[tuple[str, str]] = msgspec.field(default_factory=Counter)
    action_failures: dict[str, SeedsWith] = msgspec.field(default_factory=dict)
    settings: Counter[str] = msgspec.field(default_factory=Counter)
    risky_points: Counter[str] = msgspec.field(default_factory=Counter)
    idle_faults: dict[str, str] = msgspec.field(default_factory=dict)
    seeds_without_election: int = 0
    busy_node: NodeId = ""
    reconnecting_node: NodeId = ""
    next_seed: int = 0
    is_late: bool = False
    activity: str = ""
    detail: str = ""

    @property
    def failing_seeds(self) -> int:
        return self.violating_seeds + self.stopped_seeds

    @property
    def write_error(self) -> str:
        return next((group.write_error for group in self.groups.values() if group.write_error), "")

    @property
    def is_mostly_vacuous(self) -> bool:
        return Verdict.VACUOUS in self.verdicts and 2 * self.verdicts[Verdict.VACUOUS].count >= self.seed_count

    def should_stop(self, stop_after: int) -> bool:
        if stop_after and self.seeds_without_election == self.seed_count >= _SEEDS_WITHOUT_ELECTION_MAX:
            return True
        return bool(self.hang or self.divergence) or self.is_late or 0 < stop_after <= self.failing_seeds

    @property
    def violations(self) -> list[FailureGroup]:
        """The groups that fail a check. Those of one kind are together, and the one that needs least is first."""
        kinds = [group.kind for group in self.groups.values()]
        groups = (group for group in self.groups.values() if group.kind[0] != UNKNOWN)
        return sorted(groups, key=lambda group: (kinds.index(group.kind), len(group.signature.needs)))

    @property
    def unknowns(self) -> list[FailureGroup]:
        return [group for group in self.groups.values() if group.kind[0] == UNKNOWN]

    def quote_vacuous(self, outcome: ProgramOutcome) -> None:
        """Make this run the report's example of the vacuous seeds."""
        self.verdicts[Verdict.VACUOUS] = SeedsWith(
            outcome.setup.seed, outcome.reason, self.verdicts[Verdict.VACUOUS].count
        )

    def begin(self, activity: str) -> None:
        self.activity = activity
        self.detail = ""

    def describe_slowdown(self, names: Mapping[NodeId, str]) -> str:
        """Return a short phrase about the program that slows the sweep, or ""."""
        node = self.reconnecting_node or self.busy_node
        name = names.get(node, node)
        if self.reconnecting_node:
            return f"{name} reconnects without a pause"
        return f"slowed by a busy loop in {name}" if node else ""

    def follow_turn(self, now_us: Micros, node: NodeId, turn: Turn) -> None:
        self.detail = f"at {now_us / SECOND:.3f} s"
        if turn.busy_thread or turn.is_polling:  # the user must not have to wait for the end of a slow seed
            self.busy_node = self.busy_node or node
        if turn.is_reconnecting:
            self.reconnecting_node = self.reconnecting_node or node

    def add(self, outcome: ProgramOutcome, classes: Mapping[tuple[str, str], Classified] = {}) -> None:
        """Count a seed. `classes` is the result of `classify_failures`, if the sweep tells failures apart."""
        seed = outcome.setup.seed
        known = {kind: each.known_as for kind, each in classes.items() if each.known_as}
        later = (each.run.find(kind) for kind, each in classes.items() if not outcome.find(kind))  # only in a rerun
        findings = tuple(each for each in (*outcome.findings, *later) if each and each.kind not in known)
        self.known_counts.update(set(known.values()))
        self.known_seeds += bool(known) and not findings
        self.seed_count += 1
        self.rerun_budget.seed_cost += outcome.cost
        self.steps += outcome.turns
        self.messages += outcome.messages
        self.virtual_us += outcome.virtual_us
        self.violating_seeds += bool(findings)
        self.operations += len(outcome.started)
        self.succeeded += outcome.succeeded
        self.dropped += outcome.dropped
        self.verdicts.setdefault(outcome.verdict, SeedsWith(seed, outcome.reason)).count += 1
        if _sum_durations(outcome.outages) > _sum_durations(self.worst_outages):
            self.worst_outages, self.outage_seed = outcome.outages, seed
        verbs = (display_command(line.command.verb) for line in outcome.injected)
        self.faults.update("partition" if verb == "isolate" else verb for verb in verbs if verb != "action")
        self.faults.update(outcome.actions)
        self.failovers += outcome.failovers
        self.seeds_without_election += outcome.lacks_election
        self.busy_node = self.busy_node or outcome.busy_node
        self.reconnecting_node = self.reconnecting_node or outcome.reconnecting_node
        self.shortest_us = min(self.shortest_us or outcome.ended_us, outcome.ended_us)
        self.longest_us = max(self.longest_us, outcome.ended_us)
        self.extensions.update(outcome.extensions)
        if outcome.has_changed_leader is not None:
            self.leader_changes = (self.leader_changes or 0) + outcome.has_changed_leader
            self.has_struck_leader |= _strikes_leader(outcome.setup)
        self.state_checks = tuple(dict.fromkeys((*self.state_checks, *outcome.state_checks)))
        gaps = outcome.state_gaps | self.state_gaps
        self.state_gaps = {check: gap for check, gap in gaps.items() if check not in self.state_checks}
        self._merge_invariants(outcome)
        self._merge_coverage(outcome)
        self.merge_script_results(outcome.script_results)
        for seen, remarks in ((self.warnings, outcome.warnings), (self.notes, outcome.notes)):
            for code, text in remarks.items():
                if code in seen or len(seen) < _WARNINGS_MAX:
                    seen.setdefault(code, SeedsWith(seed, text)).count += 1
        if self.strict_seed is None and outcome.fails_if_strict:
            self.strict_seed = seed
        if outcome.verdict is Verdict.UNKNOWN and outcome.undecided is not None:
            findings = (outcome.undecided,)
            self.stopped_seeds += was_stopped(outcome)
        elif vacuous := next(filter(None, map(outcome.find, VACUOUS_KINDS)), None):
            findings = (vacuous,)
            if outcome.downtime_us and len(self.outages) < _OUTAGES_TESTED_MAX:
                self.outages.append(outcome.setup)
        if hang := outcome.find((UNKNOWN, HANG)):
            self.hang = format_hang(seed, hang)
            findings = (*outcome.findings, hang)
        self._group(outcome, findings, classes)

    def _merge_coverage(self, outcome: ProgramOutcome) -> None:
        setup = outcome.setup
        self.next_seed = setup.seed + 1
        if outcome.work:
            self.work = (self.work or Work()).merge(outcome.work)
        self.situations.update(outcome.situations)
        self.milestones.update(outcome.milestones)
        self.triggered.update(outcome.triggered)
        self.risky_points.update(outcome.risky_points)
        self.settings.update(setup.list_settings())
        for command, text in outcome.idle_faults.items():
            if not text or command not in self.idle_faults:
                self.idle_faults[command] = text
        for name, reasons in outcome.action_failures.items():
            self.action_failures.setdefault(name, SeedsWith(setup.seed, reasons[0])).count += len(reasons)

    def _merge_invariants(self, outcome: ProgramOutcome) -> None:
        errors = outcome.incomplete_invariants if self.seed_count == 1 else self.incomplete_invariants
        self.incomplete_invariants = {name: text for name, text in errors.items() if text and name in self.state_gaps}
        for key, text in outcome.key_notes.items():
            self.unknown_keys.setdefault(key, text)
        self.known_keys |= outcome.known_keys
        for key in self.known_keys:
            self.unknown_keys.pop(key, None)

    def _group(
        self, outcome: ProgramOutcome, findings: Sequence[Finding], classes: Mapping[tuple[str, str], Classified]
    ) -> None:
        has_new_kind = False
        for finding in findings:
            kind = finding.kind
            classified = classes.get(kind)
            run = classified.run if classified else outcome
            key = self._choose_key(classified) if classified else kind
            is_untested = classified is not None and not classified.is_tested
            self.presumed_failures += is_untested and key in self.groups
            if key not in self.groups:
                if len(self.groups) >= _GROUPS_MAX:
                    continue
                self.groups[key] = FailureGroup(
                    kind, run, run, is_classified=bool(classified), has_untested_needs=is_untested
                )
                has_new_kind = True
            elif has_new_kind:  # keep the order of the findings, because an earlier one often causes the later ones
                self.groups[key] = self.groups.pop(key)
            group = self.groups[key]
            group.count += 1
            group.seeds += [outcome.setup.seed] * (group.count <= FAILURES_MAX)
            if group.has_untested_needs and classified and classified.is_tested:
                group.first = group.smallest = run
                group.diagnosis = None
                group.has_untested_needs = False
            # The verdict quotes the first vacuous seed.
            if finding.code == VACUOUS or (classified and classified.signature != group.signature):
                continue
            if outcome.setup.is_explored:  # tangled faults are the hardest to shrink
                group.smallest = min(group.smallest, run, key=lambda each: len(each.injected))
            elif run.messages <= group.first.messages:
                group.smallest = min(group.smallest, run, key=lambda each: len(each.started))

    def _choose_key(self, failure: Classified) -> tuple[str, ...]:
        signature = failure.signature
        others = {key: group for key, group in self.groups.items() if group.kind == signature.kind}
        if not others:
            return signature.kind
        tested = {key: group for key, group in others.items() if not group.has_untested_needs}
        if host := _find_host(signature, tested, must_match=failure.is_tested and len(others) < _GROUPS_PER_KIND):
            return host
        for key, group in others.items():
            if not group.has_untested_needs or group.signature.symptom != signature.symptom:
                continue
            # Two untested failures cannot be told apart. A tested one can stand for a run that has all of its needs.
            if not failure.is_tested or signature.covers(group.signature):
                return key
        return (*signature.kind, str(failure.run.setup.seed))

    def merge_groups(self) -> list[FailureGroup]:
        """Remove and return the groups that later seeds or shrinking have made redundant. The first of a kind stays."""
        removed = []
        later = [(key, group) for key, group in self.groups.items() if key != group.kind]
        for key, group in sorted(later, key=lambda item: (len(item[1].signature.needs), item[1].seeds), reverse=True):
            others = {name: each for name, each in self.groups.items() if each.kind == group.kind and name != key}
            must_match = not group.has_untested_needs and len(others) < _GROUPS_PER_KIND
            if host := self.groups.get(_find_host(group.signature, others, must_match=must_match)):
                host.count += group.count
                host.seeds = sorted(host.seeds + group.seeds)[:FAILURES_MAX]
                removed.append(self.groups.pop(key))
        return removed


def _find_host(
    signature: Signature, groups: Mapping[tuple[str, ...], FailureGroup], *, must_match: bool
) -> tuple[str, ...]:
    """Return the key of the group in which a failure belongs, among those of its kind, or () if it needs its own.

    Unless `must_match`, a group with fewer needs will do.
    """
    keys = [key for key, group in groups.items() if group.signature.covers(signature)]
    nearest = max(keys, key=lambda key: len(groups[key].signature.needs), default=())
    is_host = nearest and (groups[nearest].signature == signature or not must_match)
    return nearest if is_host else ()


def _strikes_leader(setup: ProgramSetup) -> bool:
    return any(
        display_command(executed_command(line.command).verb) in _FAILOVER_VERBS and "leader" in line.text.split()
        for line in parse_lines(setup, setup.faults) + parse_lines(setup, setup.script)
    )


def was_stopped(outcome: ProgramOutcome) -> bool:
    return outcome.undecided is not None and bool(outcome.undecided.code)


def _sum_durations(outages: Sequence[ClientOutage]) -> int:
    return sum(each.ended_us - each.began_us for each in outages)
