"""Compares a re-enactment with its live run, and tells the user what matches and where it first differs."""

from collections.abc import Sequence
from itertools import zip_longest
from typing import Final, NamedTuple

from cluster.commands import model
from cluster.core.types import SECOND, Micros, Role
from cluster.sim.reenactment.live_commands import LiveCommand
from cluster.sim.reenactment.live_run import FOREVER_US, LiveRun
from cluster.sim.reenactment.window import Window, list_active_faults
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry import events as e
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count

CLIENTS_DIFFER: Final = "Client operations and log indexes differ from the live ones."
_STEPS_BETWEEN_CHECKS: Final = 100
# Unsteered gossip moves the last heartbeat before a silence by up to a round, and the detector's limit a little.
_SAME_SUSPICION_ROUNDS: Final = 2


class Difference(NamedTuple):
    """The first election that differs. One side is None if it had no election then."""

    at_us: Micros
    live: e.RoleReported | None
    simulated: e.RoleReported | None


class Trial:
    """One attempt at a re-enactment. It is simulated up to its first difference, or to the end of the live run."""

    def __init__(self, run: LiveRun, window: Window, setup: Setup) -> None:
        assert setup.reenactment is not None
        self.setup = setup
        self.plan = setup.reenactment
        self.window = window
        self.live_elections = [each for each in run.elections if window.warm_us < each.at_us <= window.known_us]
        self.elections: list[e.RoleReported] = []
        self.suspicions: list[e.SuspicionChanged] = []
        self.difference: Difference | None = None
        # An election that is later than this took another attempt, so it is not the same election.
        self._tolerance_us = self.plan.start.policy.raft.election_max_us
        simulation = SteppedRun(setup, self._note_event)
        world = simulation.world
        while self.difference is None:
            simulation.advance(_STEPS_BETWEEN_CHECKS)
            if simulation.is_finished or world.now > window.known_us + self._tolerance_us:
                self.difference = self._find_difference(FOREVER_US)
                break
            self.difference = self._find_difference(world.now)
        self.steps = world.steps
        self.violated_checks = [violation.check_name for _, violation in simulation.violations]
        self.rejected_lines = world.script_run.rejected_lines if world.script_run else ()

    @property
    def matches_until_us(self) -> Micros:
        return FOREVER_US if self.difference is None else self.difference.at_us

    def _note_event(self, event: e.Event | HistoryLine) -> None:
        start = self.plan.start
        if isinstance(event, e.RoleReported) and event.role == Role.LEADER.value:
            if (event.term, event.node) != (start.term, start.leader):
                self.elections.append(event)
        elif isinstance(event, e.SuspicionChanged) and event.is_suspected:
            self.suspicions.append(event)

    def _find_difference(self, now_us: Micros) -> Difference | None:
        for live, simulated in zip_longest(self.live_elections, self.elections):
            live_us = FOREVER_US if live is None else live.at_us
            simulated_us = now_us if simulated is None else simulated.at_us
            if live_us + self._tolerance_us < simulated_us:
                return Difference(live_us, live, None)
            if simulated is None or (live is None and simulated_us > self.window.known_us):
                return None
            if live is None or simulated_us + self._tolerance_us < live_us:
                return Difference(simulated_us, None, simulated)
            if (live.term, live.node) != (simulated.term, simulated.node):
                return Difference(live_us, live, simulated)
        return None


def describe_fidelity(run: LiveRun, commands: Sequence[LiveCommand], trial: Trial) -> tuple[str, ...]:
    """Return the sentences for the user, the most important first."""
    if trial.difference is None:
        sentences = [_describe_match(trial), *_describe_suspicions(run, trial)]
    else:
        sentences = _describe_difference(trial.difference)
        sentences += _describe_stall(run, commands, trial.difference.at_us)
    sentences += _describe_violations(run, trial)
    sentences += [f"The simulator could not repeat this command: {line}." for line in trial.rejected_lines[:1]]
    sentences += _describe_window(run, commands, trial)
    sentences.append(CLIENTS_DIFFER)
    return tuple(sentences)


def format_time(at_us: Micros) -> str:
    return f"{at_us / SECOND:.1f} s"


def _describe_match(trial: Trial) -> str:
    start = trial.plan.start
    elections = trial.live_elections
    if not elections:
        return f"This simulation matches the live run: no election after {start.leader}'s, in term {start.term}."
    if len(elections) == 1:
        return f"This simulation matches the live run: {elections[0].node} wins term {elections[0].term} in both."
    return f"This simulation matches the live terms and leaders, in {len(elections)} of {len(elections)} elections."


def _describe_difference(difference: Difference) -> list[str]:
    live = "nobody was elected then"
    if difference.live is not None:
        live = f"{difference.live.node} won term {difference.live.term}"
    simulated = "nobody is elected then"
    if difference.simulated is not None:
        simulated = f"{difference.simulated.node} wins term {difference.simulated.term}"
    return [
        f"This simulation differs from the live run from {format_time(difference.at_us)} on.",
        f"Live, {live}. Here, {simulated}.",
    ]


def _describe_stall(run: LiveRun, commands: Sequence[LiveCommand], at_us: Micros) -> list[str]:
    """Name the longest stall of a process that no fault explains, within a second of a difference."""
    pauses = [each for each in commands if isinstance(each.command, model.Pause)]
    stalls = []
    for gap in run.find(e.ClockGap, at_us - SECOND, at_us + SECOND):
        active = list_active_faults(pauses, gap.at_us - gap.gap_us // 2)
        if not any(gap.node in pause.command.stopped_nodes() for pause in active):
            stalls.append((gap.gap_us, gap.node))
    if not stalls:
        return []
    gap_us, node = max(stalls)
    return [f"At about that time, the machine stalled {node} for {format_duration(gap_us)}, which is not simulated."]


def _describe_suspicions(run: LiveRun, trial: Trial) -> list[str]:
    window = trial.window
    tolerance_us = _SAME_SUSPICION_ROUNDS * trial.plan.start.policy.gossip.interval_us
    live = [each for each in run.find(e.SuspicionChanged, window.warm_us, window.known_us) if each.is_suspected]
    unmatched = list(trial.suspicions)
    for suspicion in live:
        for simulated in unmatched:
            is_same_pair = (simulated.node, simulated.subject) == (suspicion.node, suspicion.subject)
            if is_same_pair and abs(simulated.at_us - suspicion.at_us) <= tolerance_us:
                unmatched.remove(simulated)
                break
    matched = len(trial.suspicions) - len(unmatched)
    extra = sum(window.warm_us < each.at_us <= window.known_us for each in unmatched)
    if not live:
        return [f"It has {format_count(extra, 'suspicion')}, and the live run had none."] if extra else []
    sentence = (
        f"It repeats {matched} of {format_count(len(live), 'live suspicion')} within {format_duration(tolerance_us)}"
    )
    return [f"{sentence}, and adds {extra}." if extra else f"{sentence}."]


def _describe_violations(run: LiveRun, trial: Trial) -> list[str]:
    statuses = run.find(e.CheckStatusChanged)
    live = dict.fromkeys(status.check_name for status in statuses if status.state == "violated")
    sentences = []
    for name in live:
        if name not in trial.violated_checks:
            outcome = "does not" if trial.difference is None else "may not"
            sentences.append(f"The live run violated '{display_check(name)}', and that {outcome} recur here.")
    only_simulated = [display_check(name) for name in trial.violated_checks if name not in live]
    sentences += [f"The simulation violates '{name}', which the live run did not report." for name in only_simulated]
    return sentences


def _describe_window(run: LiveRun, commands: Sequence[LiveCommand], trial: Trial) -> list[str]:
    window = trial.window
    sentences = []
    if window.is_late:
        sentences.append(
            f"It starts at {format_time(window.start_us)}, by electing {trial.plan.start.leader}, "
            "who was already the live leader."
        )
    if earlier := list_active_faults(commands, window.warm_us):
        numbers = ", ".join(f"#{fault.fault_id}" for fault in earlier)
        sentences.append(f"Older faults ({numbers}) begin again there, without their earlier effects.")
    if list_active_faults(commands, window.end_us):
        sentences.append(f"It stops at {format_time(window.end_us)}, and heals the faults that were still active.")
    if window.known_us == run.end_us and list_active_faults(commands, run.end_us):
        sentences.append(f"The live run is known up to {format_time(run.end_us)}; the rest is one possible future.")
    return sentences
