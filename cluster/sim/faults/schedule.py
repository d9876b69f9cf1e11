"""The fault schedule of a simulated run: commands such as `crash leader`, each with its start time.

A schedule is either generated from the seed or read from a repro file, which holds a saved run.

Invariants:
- A generated schedule depends only on the seed, never on the cluster's behaviour. Roles such as `leader` are resolved
  when a fault begins.
- Formatting a schedule and parsing it again gives the same schedule.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

from msgspec.structs import replace

from cluster.commands import Command, model, parse, parse_script
from cluster.commands.quantities import format_exact_duration
from cluster.commands.targets import format_zone
from cluster.commands.tuning import with_tuning
from cluster.core.policy import RaftPolicy
from cluster.core.types import MS, SECOND, Micros
from cluster.sim.environment import SimEnvironment
from cluster.sim.rng import SeededRng
from cluster.sim.setup import Setup, runs_gossip_checks
from cluster.telemetry.profiles import PROFILES

TimedCommand = tuple[Micros, Command]
# A generated fault is one or more commands, each with its delay after the start of the previous one.
FaultSequence = list[tuple[Micros, str]]
# No faults begin before this time, so that the cluster can elect its first leader.
_FIRST_FAULT_US: Micros = 600 * MS
_STRETCH_MAX = 50  # more could make a fault longer than the hour that a command allows


def iter_schedule(setup: Setup, environment: SimEnvironment) -> Iterator[TimedCommand]:
    """Yield the faults in time order. A generated schedule is infinite."""
    if setup.schedule is not None:
        yield from parse_script("\n".join(setup.schedule), "schedule")
    elif environment.fault_kinds:
        yield from _generate_faults(setup, environment)


def format_timed_command(timed: TimedCommand) -> str:
    """Format a timed command as a script line."""
    at_us, command = timed
    return f"at {at_us // SECOND}.{at_us % SECOND:06d} {command.canonical()}"


def _generate_faults(setup: Setup, environment: SimEnvironment) -> Iterator[TimedCommand]:
    rng = SeededRng(setup.seed, "faults")
    sequences = (
        {**FAULT_SEQUENCES, "crash": _generate_crash_or_outage} if runs_gossip_checks(setup) else FAULT_SEQUENCES
    )
    stretch = _measure_stretch(setup)
    now: Micros = round(_FIRST_FAULT_US * stretch)
    while True:
        now += round(rng.long_tailed_us(environment.fault_gap_us) * stretch)
        kind = rng.choice(environment.fault_kinds)
        at_us = now
        generate = sequences.get(kind) or partial(_generate_percentage_fault, kind)
        for wait_us, text in generate(_FaultGenerator(rng, setup, environment.fault_duration_us)):
            at_us += round(wait_us * stretch)
            yield at_us, _stretch_fault(parse(text), stretch)
        now = at_us


def _measure_stretch(setup: Setup) -> float:
    """Return how much longer the run's election timeout is than the one for which the faults' times are written."""
    if not setup.zones and not setup.tuning:
        return 1
    timeout_us = with_tuning(PROFILES[setup.zones.default_profile], setup.tuning).raft.election_min_us
    return min(max(1, timeout_us / RaftPolicy().election_min_us), _STRETCH_MAX)


def _stretch_fault(command: Command, stretch: float) -> Command:
    if stretch == 1 or not isinstance(command, model.Fault):
        return command
    times_us = {}
    for field in ("for_us", "delay_us", "jitter_us", "skew_us"):
        if hasattr(command, field):
            times_us[field] = round(getattr(command, field) * stretch / MS) * MS
    return replace(command, **times_us)


class _FaultGenerator:
    """Generates random parts of fault commands: durations, nodes and links."""

    def __init__(self, rng: SeededRng, setup: Setup, typical_duration_us: Micros) -> None:
        self.rng = rng
        self.nodes = setup.nodes
        self.zones = tuple(map(format_zone, setup.zones.names))
        self.typical_duration_us = typical_duration_us

    def pick_duration_clause(self) -> str:
        return f"for {format_exact_duration(max(MS, self.rng.long_tailed_us(self.typical_duration_us)) // MS * MS)}"

    def pick_node(self) -> str:
        return f"n{1 + self.rng.randrange(self.nodes)}"

    def pick_one_target(self) -> str:
        """Pick one node, with a bias towards the leader, which is involved in most bugs."""
        return self.rng.choice(("leader", "leader", "followers.1", "any", self.pick_node()))

    def pick_several_targets(self) -> str:
        """Pick the target expression for a fault that may affect several nodes."""
        pair = f"{self.pick_node()},{self.pick_node()}"
        return self.rng.choice(("minority", "majority", "all", "followers", pair, *self.zones))

    def pick_links(self) -> str:
        """Pick the link expression for a network fault."""
        return self.rng.choice(
            ("all", "all", self.pick_one_target(), f"{self.pick_node()} > rest", f"leader > {self.pick_node()}")
        )


def _generate_crash(generator: _FaultGenerator) -> FaultSequence:
    targets = generator.rng.choice(
        (
            generator.pick_one_target(),
            generator.pick_one_target(),
            generator.pick_one_target(),
            generator.pick_several_targets(),
            "all",
        )
    )
    return [(0, f"crash {targets} {generator.pick_duration_clause()}")]


def _generate_crash_or_outage(generator: _FaultGenerator) -> FaultSequence:
    """Generate a crash. Sometimes make it so long that every failure detector must suspect the node."""
    if generator.rng.chance(0.2):
        return [(0, f"crash {generator.pick_node()} for {generator.rng.between(5, 8)}s")]
    return _generate_crash(generator)


def _generate_partition(generator: _FaultGenerator) -> FaultSequence:
    rng = generator.rng
    if rng.chance(0.4):
        return _generate_short_lived_leaders(generator)
    shapes = [
        f"isolate {generator.pick_one_target()}",
        f"cut {generator.pick_node()},{generator.pick_node()} | rest",
        "cut leader,followers.1 | rest",
        "cut minority | rest",
        f"cut {generator.pick_one_target()} > rest",
        f"cut rest > {generator.pick_one_target()}",
        "cut bridge" if generator.nodes >= 3 else "isolate n1",
        "cut ring" if generator.nodes >= 4 else "isolate n1",
        *(f"isolate {zone}" for zone in generator.zones),
    ]
    return [(0, f"{rng.choice(shapes)} {generator.pick_duration_clause()}")]


def _generate_short_lived_leaders(generator: _FaultGenerator) -> FaultSequence:
    """Repeatedly partition the leader and up to two followers from the other nodes, then crash the leader.

    This produces the conflicting, uncommitted log entries of Figure 8 in the Raft paper.
    """
    rng = generator.rng
    sequence: FaultSequence = []
    for _ in range(rng.between(2, 6)):
        leader_side = rng.choice(
            ("leader", "leader,followers.1", "leader,followers.2", "leader,followers.1,followers.2")
        )
        term_us = rng.between(20, 250) * MS
        sequence.append(
            (rng.between(150, 500) * MS, f"cut {leader_side} | rest for {format_exact_duration(term_us + 30 * MS)}")
        )
        sequence.append((term_us, f"crash leader for {format_exact_duration(rng.between(200, 1_200) * MS)}"))
    return sequence


def _generate_pause(generator: _FaultGenerator) -> FaultSequence:
    targets = generator.pick_one_target() if generator.rng.chance(0.7) else generator.pick_several_targets()
    return [(0, f"pause {targets} {generator.pick_duration_clause()}")]


def _generate_latency(generator: _FaultGenerator) -> FaultSequence:
    if generator.rng.chance(0.25):
        return _generate_lingering_leader(generator)
    delay_ms = generator.rng.choice((5, 20, 60, 150))
    return [
        (0, f"slow {generator.pick_links()} {delay_ms}ms ±{delay_ms * 4 // 5}ms {generator.pick_duration_clause()}")
    ]


def _generate_lingering_leader(generator: _FaultGenerator) -> FaultSequence:
    """Delay messages to the leader, then block its outgoing ones, so that it remains leader during an election.

    The leader keeps receiving delayed responses to its earlier heartbeats, so it does not step down at once. This
    exposes a read lease that is too long, or that is measured from a response instead of from the heartbeat: such a
    lease is still valid when the next leader writes (Raft dissertation, §6.4.1).
    """
    rng = generator.rng
    delay_ms = rng.choice((100, 150, 200))
    delayed_us = rng.between(100, 400) * MS
    mute_us = rng.between(300, 900) * MS
    duration = format_exact_duration(delayed_us + mute_us)
    return [
        (0, f"slow rest > leader {delay_ms}ms ±{delay_ms // 5}ms for {duration}"),
        (delayed_us, f"cut leader > rest for {format_exact_duration(mute_us)}"),
    ]


def _generate_percentage_fault(verb: str, generator: _FaultGenerator) -> FaultSequence:
    links = generator.pick_links()
    percent = generator.rng.choice((2, 10, 30, 60))
    return [(0, f"{verb} {links} {percent}% {generator.pick_duration_clause()}")]


def _generate_throttle(generator: _FaultGenerator) -> FaultSequence:
    links = generator.pick_links()
    rate_kb = generator.rng.choice((2, 8, 30))
    return [(0, f"throttle {links} {rate_kb}kB/s {generator.pick_duration_clause()}")]


def _generate_disk_fault(generator: _FaultGenerator) -> FaultSequence:
    rng = generator.rng
    targets = generator.pick_one_target() if rng.chance(0.6) else generator.pick_several_targets()
    mode = rng.choice(("hang", "fail", "slow 20ms", "slow 100ms", "slow 300ms"))
    if rng.chance(0.2):
        # A power loss while the disks are busy loses any write that was acknowledged before it was synced.
        victims = rng.choice(("all", "all", "majority", "followers"))
        down = f"crash {victims} for {format_exact_duration(rng.between(50, 500) * MS)}"
        return [
            (0, f"disk {rng.choice(('all', 'majority', 'followers'))} {mode} for 500ms"),
            (rng.between(20, 450) * MS, down),
        ]
    return [(0, f"disk {targets} {mode} {generator.pick_duration_clause()}")]


def _generate_skew(generator: _FaultGenerator) -> FaultSequence:
    sign = generator.rng.choice(("+", "-"))
    target = generator.pick_one_target()
    skew_ms = generator.rng.choice((30, 200, 900, 5_000))
    return [(0, f"skew {target} {sign}{skew_ms}ms {generator.pick_duration_clause()}")]


def _generate_drift(generator: _FaultGenerator) -> FaultSequence:
    target = generator.pick_one_target()
    rate = generator.rng.choice(("0.5", "0.9", "1.1", "1.5", "2"))
    return [(0, f"drift {target} {rate} {generator.pick_duration_clause()}")]


def _generate_transfer(generator: _FaultGenerator) -> FaultSequence:
    return [(0, f"transfer {generator.rng.choice(('followers.1', 'followers.2', generator.pick_node()))}")]


def _generate_membership_changes(generator: _FaultGenerator) -> FaultSequence:
    """Make a few membership changes, then add the initial voters back so that the cluster does not stay small."""
    rng = generator.rng
    sequence = list[tuple[Micros, str]]()
    for _ in range(rng.between(1, 3)):
        node = generator.pick_node()
        other = generator.pick_node()
        texts = (
            f"remove {node}",
            f"remove {node},{other}",
            f"add {node}",
            f"add {node},{other}",
            f"add {node} learner",
            f"replace {node} {other}",
        )
        sequence.append((rng.between(20, 400) * MS, rng.choice(texts)))
    initial_voters = ",".join(f"n{number}" for number in range(1, min(generator.nodes, 5) + 1))
    return [*sequence, (rng.between(100, 1_500) * MS, f"add {initial_voters}")]


# The kinds whose commands do not have the form `loss LINKS 20%`.
FAULT_SEQUENCES: Mapping[str, Callable[[_FaultGenerator], FaultSequence]] = frozendict(
    {
        "crash": _generate_crash,
        "cut": _generate_partition,
        "pause": _generate_pause,
        "slow": _generate_latency,
        "throttle": _generate_throttle,
        "disk": _generate_disk_fault,
        "skew": _generate_skew,
        "drift": _generate_drift,
        "transfer": _generate_transfer,
        "group": _generate_membership_changes,
    }
)
