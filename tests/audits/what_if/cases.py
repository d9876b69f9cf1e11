"""Samples one question about each generated run, and asks it in the debugger."""

import dataclasses
import random
from dataclasses import dataclass, field
from functools import cached_property

from msgspec.structs import replace

from cluster.core.policy import RaftPolicy
from cluster.core.types import MS, SECOND
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.reenactment.live_run import USED_EVENTS
from cluster.sim.reenactment.search import reenact
from cluster.sim.setup import Setup
from cluster.telemetry.events import FaultBegan, NodeState
from cluster.telemetry.history.history_line import HistoryLine
from tests.audits.runs import generate_run
from tests.audits.what_if.raw_run import RawRun

# Whether the last gap of a period is an outage can depend on the writes after it.
LOOKAHEAD_US = 2 * SECOND
_NO_CHANGE_SHARE = 0.25
_PRESENT_SETTINGS = (
    "set pre_vote on",
    "set check_quorum on",
    "set heartbeat_us 50ms",
    "set election_max_us 300ms",
    "tune threshold 8",
    "tune detector akka",
)
_OTHER_SETTINGS = (
    ("set pre_vote off",),
    ("set check_quorum off",),
    ("set heartbeat_us 20ms", "set heartbeat_us 100ms", "set heartbeat_us 140ms"),
    ("set election_max_us 160ms", "set election_max_us 600ms", "set election_max_us 2s"),
    ("tune threshold 1", "tune threshold 3", "tune threshold 16"),
    ("tune detector timeout", "tune detector cassandra"),
)
_DURATIONS_MS = (10, 50, 140, 200, 400, 1_000, 2_000, 3_000)


@dataclass
class Case:
    """A question about the fault number `fault` of the real run, whose setup is `setup`.

    Attributes:
        setting: The command that changes a setting, or "" if the question changes the fault.
        duration_ms: The fault's duration after the change, or 0 if it is dropped.
        is_sparse: Whether the run lacks the steady writer, so that the reruns must add clients.
        live_end_us: For a re-enactment, the end of the real run, which plays the live one. Otherwise 0.
    """

    setup: Setup
    fault: int
    setting: str
    duration_ms: int
    changes_nothing: bool
    is_sparse: bool
    live_end_us: int
    _replays: dict = field(default_factory=dict)

    @property
    def is_reenacted(self):
        return self.live_end_us > 0

    @property
    def question(self):
        if self.setting:
            return f"what if {self.setting}"
        if self.duration_ms:
            return f"what if fault {self.fault} lasts {self.duration_ms}ms"
        return f"what if drop fault {self.fault}"

    @cached_property
    def real(self):
        return RawRun(self.setup).advance_to(self.live_end_us or self._find_latest_fault_start_us())

    def _find_latest_fault_start_us(self):
        at_ms, _, _ = split_fault_line(list_fault_lines(self.setup)[-1])
        # A script's times count from the first election, which takes less than this.
        return at_ms * MS + (4 * SECOND if self.setup.zones.default_profile == "lan" else SECOND)

    @property
    def fault_start_us(self):
        return next(event.at_us for event in self.real.find(FaultBegan) if event.id == self.fault)

    @cached_property
    def debugged_setup(self):
        """The setup that the debugger opens. Raise `UsageError` if the real run cannot be re-enacted."""
        if not self.is_reenacted:
            return self.setup
        lines = list_fault_lines(self.setup)
        opened, *others = self.real.events
        events = [replace(opened, profile=self.setup.zones.default_profile)]
        for event in others:
            if isinstance(event, FaultBegan):
                # A live lab records the roles that the operator typed. The simulator records only the nodes.
                events.append(replace(event, requested_text=lines[event.id - 1].split(" ", 2)[2]))
            elif isinstance(event, (*USED_EVENTS, HistoryLine)):
                events.append(event)
        newest = self.real.find(NodeState)[-1]  # it shows how long the run lasted
        return reenact([*events, newest], fault_id=self.fault)

    def without_runs(self):
        """Return a copy without the simulated runs, which are too large to keep for a whole audit."""
        return dataclasses.replace(self, _replays={})

    def ask(self):
        """Return the debugger's answer, or raise `UsageError`."""
        debugger = Debugger(self.debugged_setup, None)
        debugger.run.step_at(self.fault_start_us + MS)
        for record in debugger.run.trace.events:
            if _is_start_of(record, self.fault):
                debugger.step = record.step
                break
        return debugger.execute(self.question).what_if

    def replay(self, overrides, end_us):
        """Return the raw run of a branch of the debugged run."""
        if overrides not in self._replays:
            self._replays[overrides] = RawRun(replace(self.debugged_setup, overrides=overrides, keep_going=True))
        return self._replays[overrides].advance_to(end_us + LOOKAHEAD_US)


def _is_start_of(record, fault):
    return isinstance(record.event, FaultBegan) and record.event.id == fault


def list_fault_lines(setup):
    """Return the script's lines that start a fault, in the order of the faults' numbers."""
    return [line for line in setup.script if line.split()[2] not in ("expect", "set", "rtt")]


def split_fault_line(line):
    """Split `at 1000ms crash leader for 20ms` into (1000, "crash leader", 20)."""
    _, time, rest = line.split(" ", 2)
    command, duration = rest.rsplit(" for ", 1)
    return int(time.removesuffix("ms")), command, int(duration.removesuffix("ms"))


def _choose_change_of_places(rng, zones, changes_nothing):
    node = rng.choice(("n1", "n2", "n3"))
    if changes_nothing:
        return f"set batch_max {RaftPolicy().batch_max} at {node}"
    changes = [f"set {setting} at {node}" for setting in ("pre_vote off", "election-timeout 40ms", "threshold 1")]
    if zones:
        first, second = rng.sample(zones.names, 2)
        changes += [f"rtt zone:{first} zone:{second} {duration}" for duration in ("25ms", "60ms", "200ms")]
    return rng.choice(changes)


def sample_case(seed, *, with_places=False):
    run = generate_run(seed, with_places=with_places)
    rng = random.Random(f"what if {seed}")
    setup = run.branch.setup
    fault = rng.choice(list(run.faults))
    _, _, duration_ms = split_fault_line(list_fault_lines(setup)[fault - 1])
    changes_nothing = rng.random() < _NO_CHANGE_SHARE
    setting = ""
    if rng.random() < 0.5:
        setting = rng.choice(_PRESENT_SETTINGS if changes_nothing else rng.choice(_OTHER_SETTINGS))
        if with_places:
            setting = _choose_change_of_places(rng, setup.zones, changes_nothing)
    elif not changes_nothing:
        other_ms = rng.choice([each for each in _DURATIONS_MS if each != duration_ms])
        duration_ms = rng.choice((0, other_ms, other_ms))
    live_end_us = 0
    if seed % 3 == 2:
        live_end_us = run.end_us
        # A re-enactment repeats no `expect` line. The last line stays, because it adds the steady writer.
        setup = replace(setup, script=(*(line for line in setup.script if " expect " not in line), setup.script[-1]))
    is_sparse = False
    if seed % 6 == 4 and not setup.zones:
        sparse = _remove_steady_writer(setup)
        # With other random numbers, `crash leader` can find no leader.
        is_sparse = len({event.id for event in RawRun(sparse).advance_to(run.end_us).find(FaultBegan)}) == len(
            run.faults
        )
        setup = sparse if is_sparse else setup
    return Case(setup, fault, setting, duration_ms, changes_nothing, is_sparse, live_end_us)


def _remove_steady_writer(setup):
    lines = [line for line in setup.script if " expect writes " not in line]
    return replace(setup, script=(*lines, "at 60s expect leader within 1s"))
