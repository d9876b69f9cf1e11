"""Generates simulated runs of the built-in cluster with one to three random faults, and reruns them with fewer.

A run *with places* also has zones, or settings of single nodes, or both.
"""

import random
from dataclasses import dataclass, field
from dataclasses import replace as replace_fields

from msgspec.structs import replace

from cluster.commands.zone_options import parse_zones
from cluster.commands.zones import NO_ZONES
from cluster.core.types import MS, SECOND
from cluster.sim.branches.branch import Branch
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.profiles import PROFILES
from cluster.telemetry.tracing.turns import ExternalEvent

FIRST_FAULT_MS = 1_000  # the failure detectors have left their startup grace period by then
SETTLE_US = 1_500 * MS  # after the last fault, this is enough for several elections
_STEPS_PER_CHECK = 200

ONE_NODE = ("leader", "leader", "leader", "followers.1", "followers.2")
SOME_NODES = (*ONE_NODE, "followers", "leader,followers.1", "followers.1,followers.2", "all")
LINKS = (*SOME_NODES, "leader > followers", "followers > leader", "leader > followers.1", "followers.1 > leader")
SIDES = (
    "leader | rest",
    "leader,followers.1 | rest",
    "leader | followers.1",
    "followers.1 | followers.2",
    "followers.1 | rest",
    "leader > followers",
    "followers > leader",
    "ring",
    "bridge",
)
# Each form is a template and the choices for its blanks. The mild values usually do no harm.
FAULT_FORMS = (
    ("crash {}", SOME_NODES),
    ("crash {}", ONE_NODE),
    ("pause {}", SOME_NODES),
    ("pause {}", ONE_NODE),
    ("isolate {}", ONE_NODE),
    ("partition {}", SIDES),
    ("partition {}", SIDES),
    ("latency {} {}", LINKS, ("5ms", "30ms", "90ms", "200ms", "500ms", "60ms ±40ms")),
    ("loss {} {}", LINKS, ("5%", "30%", "70%", "90%", "100%")),
    ("throttle {} {}", LINKS, ("1kB/s", "4kB/s", "256kB/s")),
    ("{} {} {}", ("dup", "reorder"), LINKS, ("10%", "60%")),
    ("disk {} {}", SOME_NODES, ("slow 20ms", "slow 200ms", "slow 700ms", "hang", "fail")),
    ("skew {} {}", SOME_NODES, ("+50ms", "+400ms", "+5s", "-2s")),
    ("drift {} {}", SOME_NODES, ("0.2", "0.7", "1.05", "3", "8")),
)
DURATIONS_MS = (20, 100, 250, 500, 1_000, 1_000, 2_000, 2_000)
START_GAPS_MS = (0, 30, 150, 400, 900, 2_200)  # from the start of the previous fault, so most faults overlap
EXPECTATIONS = (
    "leader within 600ms",
    "leader for 1s",
    "writes for 2s",
    "writes within 600ms",
    "n2 not suspected for 2s",
)
PRESETS = ("", "three-zones", "two-regions", "three-regions", "three-regions")
# Faults of the zone {0}. The zone {1} is another one.
ZONE_FAULTS = (
    "isolate {0}",
    "isolate {0}",
    "crash {0}",
    "pause {0}",
    "partition {0} | {1}",
    "latency {0} > {1} 200ms",
    "latency {0} 60ms",
    "loss {0} 70%",
    "disk {0} slow 40ms",
    "disk {0} slow 200ms",
)
# These values suit the timeouts of the profile "demo". A duration in braces grows with those of another profile.
OWN_SETTINGS = (
    ("election-timeout {}ms", 30),  # below the heartbeat interval
    ("election-timeout {}ms", 70),
    ("election-timeout {}ms", 900),
    ("heartbeat-interval {}ms", 250),  # within the range of the election timeout
    ("pre_vote off", 0),
    ("check_quorum off", 0),
    ("threshold 1", 0),
    ("threshold 16", 0),
    ("acceptable-pause 1s", 0),
)
# The timeouts of "lan" are about seven times those of "demo". Faults that last four times as long still cause
# elections, and cost half as much to simulate.
_REGIONAL_TIME_FACTOR = 4


@dataclass(frozen=True)
class Shape:
    """The choices for a run's faults and their times. With `rumor_times_ms`, the run also starts a rumor."""

    fault_counts: tuple[int, ...] = (1, 2, 2, 3, 3)
    forms: tuple = FAULT_FORMS
    durations_ms: tuple[int, ...] = DURATIONS_MS
    start_gaps_ms: tuple[int, ...] = START_GAPS_MS
    settle_us: int = SETTLE_US
    rumor_times_ms: tuple[int, ...] = ()

    def stretch(self, factor):
        """Return the shape for a cluster with longer timeouts. Its longest faults stay as they are."""
        longest_ms = max(*self.durations_ms, 2_000 * factor)
        return replace_fields(
            self,
            durations_ms=tuple(min(factor * each, longest_ms) for each in self.durations_ms),
            start_gaps_ms=tuple(factor * each // 2 for each in self.start_gaps_ms),
            settle_us=max(self.settle_us, factor * SETTLE_US),
        )


SHORT = Shape()
# The default detector needs about 1.2 s of silence, so these faults cause suspicions, and overlap while those last.
LONG = Shape(
    fault_counts=(1, 2, 2, 2, 3, 3, 3),
    forms=(
        *FAULT_FORMS,
        ("pause {}", ("n1", "n1", "n2", "n3")),  # by name, so that two faults often meet on one node or pair
        ("{} {}", ("crash", "isolate", "isolate"), ("n1", "n2", "n3")),
        ("loss {} {}", ("n1", "n2", "all"), ("70%", "90%")),
    ),
    durations_ms=(250, 1_000, 2_000, 3_000, 3_000, 4_500, 4_500),
    start_gaps_ms=(0, 150, 400, 900, 1_600, 2_200),
    settle_us=2_500 * MS,
    rumor_times_ms=(500, 1_100, 2_000, 3_000),
)
# One lasting loss has more effects than a screen can list.
LASTING_LOSS = Shape(
    fault_counts=(1,),
    forms=(("loss {} {}", ("n1", "n3", "all"), ("70%", "80%")),),
    durations_ms=(14_000,),
    rumor_times_ms=LONG.rumor_times_ms,
)


@dataclass
class GeneratedRun:
    """A run, simulated and traced up to `end_us`. `faults` has the start of each fault, by its number."""

    branch: Branch
    faults: dict[int, ExternalEvent]
    end_us: int
    findings: dict = field(default_factory=dict)  # for an audit to keep what it has found in the reruns
    _reruns: dict = field(default_factory=dict)
    is_live = False

    @property
    def seed(self):
        return self.branch.setup.seed

    @property
    def settings(self):
        """The commands that change settings and distances, and the names of the zones."""
        setup = self.branch.setup
        lines = tuple(line for line in setup.script if line.split()[2] in ("set", "rtt"))
        return (*lines, " ".join(setup.zones.names)) if setup.zones else lines

    def rerun(self, kept, *, seed=0, from_step=0, by_role=False, new_leader=""):
        """Return the raw records of the run with only the faults whose numbers are in `kept`.

        A `seed` other than 0 gives the run other random numbers from step `from_step` on. The faults strike the same
        nodes as in this run or, if `by_role`, the nodes that have the same roles then. At `from_step`, the leadership
        is transferred to `new_leader`.
        """
        key = (frozenset(kept), seed, from_step if seed or new_leader else 0, by_role, new_leader)
        if key not in self._reruns:
            setup = self.branch.setup
            overrides = [f"before 1 drop fault {number}" for number in self.faults if number not in kept]
            if seed:
                overrides.append(f"before {from_step} reseed {seed}")
            if new_leader:
                overrides.append(f"before {from_step} after 1ms transfer {new_leader}")  # skipped if it is rejected
            script = setup.script if by_role else self._list_lines_with_node_names()
            self._reruns[key] = _record(replace(setup, script=script, overrides=tuple(overrides)), self.end_us)
        return self._reruns[key]

    def _list_lines_with_node_names(self):
        faults = iter(self.faults.values())
        lines = []
        for line in self.branch.setup.script:
            at, time, command = line.split(" ", 2)
            is_fault = not command.startswith(("expect", "set", "rtt", "clients"))
            lines.append(f"{at} {time} {next(faults).event.text}" if is_fault else line)
        return tuple(lines)


def generate_run(seed, shape=SHORT, *, with_places=False):
    """Return the run of a seed. Sample again if a fault is rejected, as `crash leader` is while there is no leader."""
    rng = random.Random(seed)
    while True:
        sample = _sample_setup_with_places if with_places else _sample_setup
        setup, fault_count, end_us = sample(seed, rng, shape)
        branch = Branch("a", setup)
        branch.step_at(end_us)
        faults = {}
        for record in branch.trace.events:
            if isinstance(record.event, FaultBegan):
                faults.setdefault(record.event.id, record)
        if len(faults) == fault_count:
            return GeneratedRun(branch, faults, end_us)


def _sample_setup(seed, rng, shape):
    fault_count = rng.choice(shape.fault_counts)
    lines = []
    at_ms = end_ms = FIRST_FAULT_MS
    for _ in range(fault_count):
        template, *blanks = rng.choice(shape.forms)
        duration_ms = rng.choice(shape.durations_ms)
        lines.append((at_ms, f"{template.format(*map(rng.choice, blanks))} for {duration_ms}ms"))
        end_ms = max(end_ms, at_ms + duration_ms)
        at_ms += rng.choice(shape.start_gaps_ms)
    if shape.rumor_times_ms:  # and no expectation, whose failure would take over every screen
        lines.append((rng.choice(shape.rumor_times_ms), f"rumor from {rng.choice(('n1', 'n2', 'n3'))} deploy"))
    else:
        lines.append((rng.choice(lines)[0] + 10, f"expect {rng.choice(EXPECTATIONS)}"))
    lines.sort(key=lambda line: line[0])
    setup = Setup(
        seed=seed,
        nodes=rng.choice((3, 5)),
        steps=1,
        fault_kinds=(),
        clients=1,
        think_us=100 * MS,
        uniform_environment=True,
        tuning=(("interval", "100ms"),),  # the live rate, at which a fault of a second causes a suspicion
        keep_going=True,
        # The last line keeps the run from ending, and adds a client that writes steadily.
        script=(*(f"at {at_ms}ms {command}" for at_ms, command in lines), "at 60s expect writes within 1s"),
    )
    first_election_us = SECOND // 4  # roughly; a script's times count from it
    return setup, fault_count, first_election_us + end_ms * MS + shape.settle_us


def _sample_setup_with_places(seed, rng, shape):
    preset = rng.choice(PRESETS)
    zones = parse_zones(preset) if preset else NO_ZONES
    election_min_us = PROFILES[zones.default_profile].raft.election_min_us
    timeout_factor = election_min_us / PROFILES["demo"].raft.election_min_us
    if timeout_factor > 1:
        shape = shape.stretch(_REGIONAL_TIME_FACTOR)
    stored_names = [f"zone:{name}" for name in zones.names]
    if zones:
        faults = [form.format(*rng.sample(stored_names, 2)) for form in ZONE_FAULTS]
        shape = replace_fields(shape, forms=(*shape.forms, *[("{}", faults)] * len(shape.forms)))
    setup, fault_count, end_us = _sample_setup(seed, rng, shape)

    changes = []
    for _ in range(rng.choice((0, 0, 1, 2) if zones else (1, 1, 2))):
        template, demo_ms = rng.choice(OWN_SETTINGS)
        target = rng.choice(("n1", "n2", "n3", *stored_names[:1]))
        changes.append(f"set {template.format(round(demo_ms * timeout_factor))} at {target}")
    if zones and rng.random() < 0.2:
        first, second = rng.sample(stored_names, 2)
        changes.append(f"rtt {first} {second} {rng.choice((10, 40, 300))}ms")
    # They come shortly before the first fault, so that the audits see their effects too.
    script = (*(f"at {FIRST_FAULT_MS - 100}ms {change}" for change in changes), *setup.script)
    if zones:
        setup = replace(setup, zones=zones, nodes=len(zones.nodes), clients=len(zones.names))
    later_election_us = election_min_us - PROFILES["demo"].raft.election_min_us + 2 * zones.longest_round_trip_us
    return replace(setup, script=script), fault_count, end_us + later_election_us


def _record(setup, end_us):
    records = []
    run = SteppedRun(setup, turn_recorder=TurnRecorder(records.append))
    while run.world.now < end_us and not run.is_finished:
        run.advance(_STEPS_PER_CHECK)
    return records
