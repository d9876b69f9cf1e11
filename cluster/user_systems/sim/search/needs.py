"""Tells the failures of one check apart, by running a seed again without one kind of fault after another.

A kind is dropped for good if the failure stays:

    compact, crash, power    fails      the seed itself
    compact, crash           fails      each power loss is now a plain crash
    crash                    fails
    no fault                 passes     so it needs only crashes

A rerun that fails proves that a kind is not needed, but one that passes may only have missed a race. A signature can
therefore have too many needs, and never too few. A failure is known only if a run with exactly the known needs shows
it.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple, TypeGuard

from msgspec.structs import asdict, replace

from cluster.check.violation import UNKNOWN
from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.script import ScriptLine
from cluster.failure_story.diagnosis import HANG
from cluster.scripts.expectation import CHECK_NAME
from cluster.scripts.schedule import executed_command
from cluster.user_systems.checking.checkers import NO_CRASHES, RECOVERY
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.run.signature import Signature, list_needs, sign
from cluster.user_systems.sim.search import edits
from cluster.user_systems.sim.search.candidates import TOO_LONG, Candidate, CandidateRunner
from cluster.user_systems.sim.search.driver_stops import StopTest
from cluster.user_systems.sim.search.rerun_budget import RerunBudget
from cluster.user_systems.sim.search.shrink import limit_turns, shrink
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines
from cluster.user_systems.targets import kind_of


class Classified(NamedTuple):
    """A failure's signature, a run of its seed that has only those needs, and the repro that makes it known, or "".

    Unless `is_tested`, the signature has kinds of fault that no rerun has tried to drop.
    """

    signature: Signature
    run: ProgramOutcome
    known_as: str
    is_tested: bool = True


def classify_failures(
    runner: CandidateRunner,
    outcome: ProgramOutcome,
    known: Mapping[Signature, str],
    budget: RerunBudget | None = None,
    reported: Collection[Signature] = (),
) -> dict[tuple[str, str], Classified]:
    """Classify each violation of a seed, by its kind. `runner` must be new.

    One bug often fails several checks, which then share their reruns. `reported` has the tested signatures so
    far, which decide how much of the `budget` a failure may spend.

    A check reports only one failure, and a failure can end a run. So any further kind that a rerun shows is included.
    """
    classes: dict[tuple[str, str], Classified] = {}
    while True:
        # Without a line of its script, even a correct system may fail.
        reruns = (rerun for candidate, rerun in runner.known if candidate.setup.script == outcome.setup.script)
        runs = filter(_is_usable, (outcome, *reruns))
        failures = ((run, finding) for run in runs for finding in run.findings if finding.kind not in classes)
        # An `expect` holds only for the script as it was written.
        failure = next(((run, finding.kind) for run, finding in failures if finding.check != CHECK_NAME), None)
        if failure is None:
            return {kind: _adopt(each, classes.values()) for kind, each in classes.items()}
        run, kind = failure
        if budget is None or any(each.covers(sign(run, kind)) for each in known):
            classes[kind] = _classify(runner, run, kind, known)
        else:
            classes[kind] = _classify_within_budget(runner, run, kind, budget, reported)


def _classify(
    runner: CandidateRunner, run: ProgramOutcome, kind: tuple[str, str], known: Mapping[Signature, str]
) -> Classified:
    run = _Reduction(runner, run, kind).reduce(known)
    signature = sign(run, kind)
    if signature not in known and any(each.covers(signature) for each in known):
        # It looks like a known failure, but needs more. If the reruns were only unlucky, finer edits will show it.
        shrunk = shrink(runner.launcher, run, kind, lambda _: None).best
        run = _Reduction(runner, shrunk, kind).reduce(known)
        signature = sign(run, kind)
    return Classified(signature, run, known.get(signature, ""), is_tested=not runner.is_late)


def _classify_within_budget(
    runner: CandidateRunner,
    run: ProgramOutcome,
    kind: tuple[str, str],
    budget: RerunBudget,
    reported: Collection[Signature],
) -> Classified:
    signature = sign(run, kind)
    suspects = [each for each in reported if each.covers(signature)]
    earlier_cost = runner.cost
    if budget.allows_test(len(signature.needs) * run.cost, is_repeat=bool(suspects)):
        classified = _classify(runner, run, kind, known={})
        budget.test_cost += runner.cost - earlier_cost
        return classified
    if suspects and budget.allows_probe():
        run = _Reduction(runner, run, kind).probe(suspects)
        budget.probe_cost += runner.cost - earlier_cost
    return Classified(sign(run, kind), run, known_as="", is_tested=False)


def _adopt(failure: Classified, others: Iterable[Classified]) -> Classified:
    """Any wrong value can fail these checks too, so they count as their seed's known failure with the same needs."""
    if failure.known_as or failure.signature.kind[0] not in ("linearizable", "revisions"):
        return failure
    causes = (each for each in others if each.known_as and each.signature.kind[0] not in (NO_CRASHES, RECOVERY))
    known_as = next((each.known_as for each in causes if each.signature.needs == failure.signature.needs), "")
    return failure._replace(known_as=known_as)


def reduce_to_needs(runner: CandidateRunner, failing: ProgramOutcome, kind: tuple[str, str]) -> ProgramOutcome:
    """Return a run of the same seed that has only the kinds of fault that its failure needs."""
    return _Reduction(runner, failing, kind).reduce(())


def drop_unneeded_kinds(runner: CandidateRunner, shrunk: ProgramOutcome, kind: tuple[str, str]) -> ProgramOutcome:
    """Test the needs of a shrunk run again. It has fewer races to miss, and shrinking never tries a plain crash."""
    return reduce_to_needs(runner, shrunk, kind) if "power" in list_needs(shrunk.injected) else shrunk


def _is_usable(run: ProgramOutcome | None) -> TypeGuard[ProgramOutcome]:
    """Each rerun of a hang would take seconds, and no replay would stop where a long rerun was stopped."""
    return run is not None and not run.find((UNKNOWN, HANG)) and not run.find((UNKNOWN, TOO_LONG))


class _Reduction:
    def __init__(self, runner: CandidateRunner, outcome: ProgramOutcome, kind: tuple[str, str]) -> None:
        self._runner = runner
        self._stops = StopTest(runner.launcher)
        self._run = outcome
        self._signature = sign(outcome, kind)
        self._turns_max = limit_turns(outcome)

    def reduce(self, known: Collection[Signature]) -> ProgramOutcome:
        suspects = [each for each in known if each.covers(self._signature)]
        # If the seed has met both a known bug and another, dropping the known needs first leaves the other.
        first = {name for each in suspects for name in each.needs}
        self._drop_each(first)
        for suspect in suspects:  # this usually saves a rerun for each other kind
            if suspect.covers(self._signature) and self._try(suspect.needs):
                return self._run
        self._drop_each(set(self._signature.needs) - first)
        return self._run

    def probe(self, suspects: Collection[Signature]) -> ProgramOutcome:
        """Rerun once without the needs of the suspects. Return that run if it still fails, or else the original."""
        dropped = {name for each in suspects for name in each.needs}
        self._try(set(self._signature.needs) - dropped)
        return self._run

    def _drop_each(self, names: Collection[str]) -> None:
        # A failure that a plain crash can cause is the worse one, so it must not count as one of a power loss.
        for name in sorted(names, key=lambda name: (name != "power", name)):
            needs = self._signature.needs
            if name in needs and not (name == "crash" and "power" in needs and "power" in names):
                self._try([each for each in needs if each != name])

    def _try(self, needs: Collection[str]) -> bool:
        """Continue with the run that has only these kinds of fault, if it fails in the same way."""
        if set(self._signature.needs) <= set(needs):
            return True
        if self._runner.is_late:
            return False
        kind, before = self._signature.kind, self._run.setup
        setup = _keep_only(before, needs)
        # A server file's own check may demand what a scripted action does, and would then fail for another reason.
        is_custom = kind[0] in kind_of(setup.options.servers).checks
        if is_custom and _count_scripted_actions(setup) < _count_scripted_actions(before):
            return False
        [run] = self._runner.run_each(iter([Candidate(setup, None, self._turns_max)]))
        if not _is_usable(run) or not run.find(kind):
            return False
        if not (signature := sign(run, kind)).covers(self._signature):
            return False
        if is_custom and not self._stops.keeps_cause(self._run, kind, run):
            return False
        self._run, self._signature = run, signature
        return True


def _count_scripted_actions(setup: ProgramSetup) -> int:
    return sum(isinstance(executed_command(line.command), model.Action) for line in parse_lines(setup, setup.script))


def _keep_only(setup: ProgramSetup, needs: Collection[str]) -> ProgramSetup:
    """Drop the other kinds of fault, also from the script. Without "power", each power loss becomes a crash."""

    def edit(lines: Sequence[ScriptLine]) -> list[ScriptLine]:
        if "power" not in needs:
            lines = [replace(line, command=_keep_power_on(line.command)) for line in lines]
        return [line for line in lines if set(list_needs([line])) <= set(needs)]

    if "power" not in needs:
        triggers = (replace(each, verb="crash") if each.verb == "power" else each for each in setup.triggers)
        setup = replace(setup, triggers=tuple(triggers))
    script = tuple(line.text for line in edit(parse_lines(setup, setup.script)))
    return edits.with_faults(replace(setup, script=script), edit(edits.list_faults(setup)))


def _keep_power_on(command: BaseCommand) -> BaseCommand:
    if isinstance(command, model.Repeat):
        return replace(command, command=_keep_power_on(command.command))
    return model.Crash(**asdict(command)) if isinstance(command, model.Power) else command
