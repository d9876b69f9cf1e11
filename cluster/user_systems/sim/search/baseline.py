"""Runs an application's failing seed without its faults, so that no story blames them for a stack that never works."""

from msgspec.structs import replace

from cluster.commands import model
from cluster.scripts.schedule import executed_command
from cluster.user_systems.checking.checkers import NO_CRASHES
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.run.signature import sign
from cluster.user_systems.sim.search import edits
from cluster.user_systems.sim.search.candidates import Candidate, CandidateRunner
from cluster.user_systems.sim.search.shrink import limit_turns
from cluster.user_systems.sim.setup import parse_lines
from cluster.user_systems.targets import kind_of


def is_application_failure(outcome: ProgramOutcome, check: str) -> bool:
    target = kind_of(outcome.setup.options.servers)
    return target.is_application and check in (*target.checks, NO_CRASHES)


def find_failing_baseline(
    runner: CandidateRunner, outcome: ProgramOutcome, kind: tuple[str, str]
) -> ProgramOutcome | None:
    """Return the run without the faults of `outcome`, if it fails in the same way."""
    if not outcome.injected:
        return None
    commands = (executed_command(line.command) for line in parse_lines(outcome.setup, outcome.setup.script))
    if any(isinstance(command, model.Action | model.Put) for command in commands):
        return None  # a check may demand what they do, and would then fail for another reason
    setup = replace(edits.with_faults(outcome.setup, ()), script=())
    [baseline] = runner.run_each(iter([Candidate(setup, None, limit_turns(outcome))]))
    if baseline is None or baseline.undecided or not baseline.find(kind):
        return None
    return baseline if sign(baseline, kind).covers(sign(outcome, kind)) else None
