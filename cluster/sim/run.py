"""Runs one simulation from start to finish and summarizes it as an `Outcome`.

For example, `run(Setup(seed=7))` simulates five nodes under the faults that seed 7 generates, and stops at the first
violation, if any. The outcome depends only on the setup, so `Outcome.setup` is enough to reproduce it.
"""

from copy import copy

import msgspec

from cluster.check.violation import Violation
from cluster.check.zone_meter import RunLatencies
from cluster.reports.skips import Skips
from cluster.scripts.expectation import CHECK_NAME as EXPECTATIONS
from cluster.scripts.results import LineResult
from cluster.sim.checking.run_checker import RunListener, ViolationFound
from cluster.sim.counters import RunCounters
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.stepped_run import SteppedRun

_STEPS_BETWEEN_CHECKS = 20


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a run.

    Attributes:
        messages: The number of delivered messages, without heartbeats and gossip.
        client_messages: How many of `messages` were client requests and responses.
        heartbeats: The number of delivered Raft heartbeats and their responses.
        gossip: The number of delivered gossip messages.
        virtual_us: The simulated time at the end of the run.
        exercised: The counts of faults, protocol events and client operations.
        trace_hash: A hash of all node inputs. Equal hashes mean identical runs.
        schedule: The faults applied before the violation, in script syntax. Empty if there is no violation.
        violation: The first violation, detected at step `at_step`.
        unchecked_reason: The reason why part of the client history could not be checked, or "".
        gossip_cases: For each gossip and failure detector invariant, the number of times that it was checked.
        raft_cases: Whether each Raft invariant, and linearizability, had a case.
        gossip_notes: What the gossip and failure detector checks could not judge.
        latencies: The latencies of each zone's clients. It is empty without zones.
    """

    setup: Setup
    steps: int
    messages: int
    client_messages: int
    heartbeats: int
    gossip: int
    virtual_us: int
    exercised: RunCounters
    trace_hash: str
    schedule: tuple[str, ...]
    violation: Violation | None = None
    at_step: int = 0
    unchecked_reason: str = ""
    rejected_lines: tuple[str, ...] = ()  # the script commands that were rejected or failed, with the reasons
    lines: tuple[LineResult, ...] = ()  # the result of every script line
    later_violation: Violation | None = None  # set only by `run_whole_script`, or with `Setup.keep_going`
    gossip_cases: dict[str, int] = {}
    skips: Skips = msgspec.field(default_factory=Skips)
    raft_cases: dict[str, bool] = {}
    gossip_notes: tuple[str, ...] = ()
    latencies: RunLatencies = msgspec.field(default_factory=RunLatencies)


def run(setup: Setup, run_listener: RunListener | None = None) -> Outcome:
    """Run one seed. `run_listener` receives the events that a live lab would emit, as they occur."""
    simulation = SteppedRun(setup, run_listener)
    while not simulation.is_finished:
        simulation.advance(STEPS_MAX)
    return build_outcome(simulation)


def run_whole_script(setup: Setup) -> Outcome:
    """Run one seed like `run`, but finish the script even if one of its `expect` assertions fails.

    The rest of the script affects only `lines`, `rejected_lines`, `skips`, `latencies` and `later_violation`, which
    holds any safety violation found after the failed assertion. All other fields are the same as from `run`.
    """
    simulation = SteppedRun(setup)
    while not simulation.is_finished:
        simulation.advance(STEPS_MAX)
    outcome = build_outcome(simulation)
    script = simulation.world.script_run
    if script is None or setup.keep_going or not script.expectations.has_raised_miss:
        return outcome
    outcome = msgspec.structs.replace(outcome, exercised=copy(outcome.exercised))
    later_violation = None
    try:
        while not script.is_finished:
            simulation.world.run(_STEPS_BETWEEN_CHECKS)
        script.stop()
    except ViolationFound as found:
        later_violation = found.violation
    return msgspec.structs.replace(
        outcome,
        rejected_lines=script.rejected_lines,
        lines=tuple(script.results.snapshot()),
        later_violation=later_violation,
    )


def build_outcome(simulation: SteppedRun) -> Outcome:
    world = simulation.world
    violation = simulation.violation
    counters = world.checker.counters
    counters.torn_writes = sum(host.disk.crashes_during_write for host in world.hosts.values())
    later = (found for _, found in simulation.violations[1:] if found.check_name != EXPECTATIONS)
    return Outcome(
        setup=world.setup,
        steps=world.steps,
        messages=world.message_count,
        client_messages=world.client_message_count,
        heartbeats=world.heartbeat_count,
        gossip=world.gossip_count,
        virtual_us=world.now,
        exercised=counters,
        trace_hash=world.trace_hasher.digest(),
        schedule=world.schedule_run.applied_lines() if violation is not None else (),
        violation=violation,
        at_step=simulation.violations[0][0] if violation is not None else 0,
        unchecked_reason=world.checker.unchecked_reason,
        rejected_lines=world.script_run.rejected_lines if world.script_run is not None else (),
        lines=tuple(world.script_run.results.snapshot()) if world.script_run is not None else (),
        gossip_cases=world.gossip_checker.exercised(),
        later_violation=next(later, None),
        skips=world.checker.skips,
        raft_cases=world.checker.find_cases(),
        gossip_notes=world.gossip_checker.list_notes(),
        latencies=world.checker.latencies,
    )
