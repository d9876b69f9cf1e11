"""Which step mattered: a run's known mistake is cured from some step on, and the first from where that comes too late is looked for.

Law 1: the answer is a run that was played, with the mistake and without it, not a guess. There may be other such steps.
Law 2: the search halves: some fifteen runs, each no longer than to the violation and the peace after it.
"""

from __future__ import annotations

import msgspec

from cluster.core.errors import UsageError
from cluster.core.policy import RaftPolicy
from cluster.sim.setup import STEPS_MAX, Setup, policy_of, surroundings_of
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.check_names import display_check


class Blame(msgspec.Struct, frozen=True):
    """Cured before `step` the law holds; cured after it, it is broken all the same. `runs` were played to find that."""

    step: int
    law: str
    runs: int


def can_blame(setup: Setup) -> bool:
    """Check whether the run has injected bugs and all of them can be fixed mid-run."""
    return bool(setup.mistakes) and set(setup.mistakes) <= set(RaftPolicy.__struct_fields__)


def blamed(setup: Setup, law: str, found_at: int) -> Blame:
    """Of a run that breaks `law` at step `found_at`. Raises `UsageError` when there is nothing to cure, or it would not help."""
    if not setup.mistakes:
        raise UsageError("blame needs a run with an injected bug (--break); use 'why violation' or 'compare' instead")
    if not can_blame(setup):
        raise UsageError(
            f"{', '.join(setup.mistakes)}: blame does not support client-side bugs, which cannot be fixed mid-run"
        )
    setup = msgspec.structs.replace(setup, steps=min(setup.steps, found_at))
    if _is_law_broken(setup, law, 0):
        raise UsageError(
            f"the injected bug is not the cause: the violation ({display_check(law)}) also occurs without it"
        )
    holds = 0
    breaks = found_at
    runs = 1
    while breaks - holds > 1:
        middle = (holds + breaks) // 2
        runs += 1
        if _is_law_broken(setup, law, middle):
            breaks = middle
        else:
            holds = middle
    return Blame(breaks, law, runs)


def _is_law_broken(setup: Setup, law: str, after: int) -> bool:
    """Whether the law is broken although the mistake is cured after so many steps."""
    course = SteppedRun(setup)
    course.advance(after)
    world = course.world
    world.policy = policy_of(msgspec.structs.replace(setup, mistakes=()), surroundings_of(setup))
    for host in world.hosts.values():
        if host.replica is not None:
            host.replica.retune(world.policy.raft)
    while not course.over:
        course.advance(STEPS_MAX)
    return course.violation is not None and course.violation.light == law
