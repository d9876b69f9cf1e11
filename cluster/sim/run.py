"""One run from beginning to end, and what came of it.

Law 1: an outcome is a function of the setup; it can be played again from `setup` alone.
"""

from __future__ import annotations

from copy import copy

import msgspec

from cluster.check.violation import Violation
from cluster.sim.exercised import Exercised
from cluster.sim.judge import RunListener, Violated
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.script.results import LineResult

_STEPS_BETWEEN_CHECKS = 20


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """`violation` is the first, at step `at_step`, and `schedule` what was played until then, in the operators' grammar.

    Delivered: `messages` are all but heartbeats and gossip, `client_messages` those of them that go to and from clients.
    """

    setup: Setup
    steps: int
    messages: int
    client_messages: int
    heartbeats: int
    gossip: int
    virtual_us: int
    exercised: Exercised
    trace_hash: str
    schedule: tuple[str, ...]
    violation: Violation | None = None
    at_step: int = 0
    unjudged: str = ""
    refused: tuple[str, ...] = ()  # executions of script lines that were rejected or failed, with the reasons
    lines: tuple[LineResult, ...] = ()  # the result of every script line
    later_violation: Violation | None = None  # a safety violation that ended the script after a missed expectation


def run(setup: Setup, run_listener: RunListener | None = None) -> Outcome:
    """Play one seed. `run_listener` hears what a lab would tell of it, as it happens."""
    course = SteppedRun(setup, run_listener)
    while not course.over:
        course.advance(STEPS_MAX)
    return outcome_of(course)


def run_whole_script(setup: Setup) -> Outcome:
    """Run one seed like `run`, but go on after a missed expectation, as a live lab does, so that every script line has a result.

    Only `lines` and `refused` cover the extra steps. The violation, the counts and the trace hash are those of `run`.
    """
    course = SteppedRun(setup)
    while not course.over:
        course.advance(STEPS_MAX)
    outcome = outcome_of(course)
    script = course.world.drill
    if script is None or not script.has_raised_miss:
        return outcome
    outcome = msgspec.structs.replace(outcome, exercised=copy(outcome.exercised))
    later_violation = None
    try:
        while not script.over:
            course.world.run(_STEPS_BETWEEN_CHECKS)
        script.stop()
    except Violated as found:
        later_violation = found.violation
    return msgspec.structs.replace(
        outcome, refused=script.refused, lines=tuple(script.results.snapshot()), later_violation=later_violation
    )


def outcome_of(course: SteppedRun) -> Outcome:
    """What came of a run that is over."""
    world = course.world
    violation = course.violation
    done = world.judge.done
    done.torn_writes = sum(host.disk.crashes_amid_write for host in world.hosts.values())
    return Outcome(
        setup=world.setup,
        steps=world.steps,
        messages=world.messages,
        client_messages=world.client_messages,
        heartbeats=world.heartbeats,
        gossip=world.gossip,
        virtual_us=world.now,
        exercised=done,
        trace_hash=world.trace.digest(),
        schedule=world.happened() if violation is not None else (),
        violation=violation,
        at_step=world.steps if violation is not None else 0,
        unjudged=world.judge.unjudged,
        refused=world.drill.refused if world.drill is not None else (),
        lines=tuple(world.drill.results.snapshot()) if world.drill is not None else (),
    )
