"""Defines the inputs of a simulated run, and derives the conditions of the run from its seed.

A `Setup` holds what the user chooses, for example seed 7 with five nodes and only crash faults. Equal setups produce
identical runs.

A `SimEnvironment` holds what the seed then chooses: the latencies, the client load and a subset of the allowed fault
kinds. These vary by seed because a few faults on a fast network find different bugs than all faults on a slow one
("swarm testing", Groce et al. 2012).
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

import msgspec

from cluster.commands import model
from cluster.commands.script import parse_script
from cluster.commands.settings import check_bug_names, with_bugs
from cluster.commands.tuning import Tuning, TuningChange, check_interval_fits_timeout, with_tuning
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.gossip.key_workload import KEY_WORKLOAD_ROUNDS
from cluster.core.gossip.machine import DELTA_HEAD_BYTES_MAX
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import MS, NODES_MAX, SECOND, Micros, NodeId
from cluster.sim.rng import SeededRng
from cluster.telemetry.script.schedule import executed_command

# The fault kinds that a run can generate, with their descriptions.
# A new kind needs an entry here, a generator in `schedule.FAULT_SEQUENCES`, and an implementation in `world.World`.
FAULTS: Mapping[str, str] = MappingProxyType(
    {
        "crash": "kill one, several or all processes, then restart them from disk",
        "cut": "partition the network: two sides, one-way, ring, bridge or an isolated node",
        "pause": "pause processes, then resume them with a backlog of stale messages",
        "slow": "add network latency",
        "loss": "drop messages",
        "dup": "duplicate messages",
        "reorder": "deliver messages out of order",
        "throttle": "limit bandwidth",
        "disk": "slow down, hang or fail disks",
        "skew": "step clocks forward or back",
        "drift": "run clocks fast or slow",
        "transfer": "transfer leadership",
        "group": "add, remove and replace voters and learners, one or several at a time",
    }
)
# Maps the name that users see to the key in `FAULTS`, for the fault kinds where the two differ.
FAULT_ALIASES: Mapping[str, str] = MappingProxyType({"partition": "cut", "latency": "slow", "membership": "group"})
CLOCK_FAULTS = ("skew", "drift")
STEPS_DEFAULT = 20_000
STEPS_MAX = 1_000_000_000
CLIENTS_MAX = 1_000
# The current revision of the rules for running `Setup.script`. A saved run must replay exactly, so it uses the revision
# that it stores, or revision 1 if it stores none.
SCRIPT_REVISION = 2
# The current revision of the rules for the commands that affect gossip: `rumour` spreads a test value, and `tune`
# changes settings. Revision 2 made two changes:
# - The commands `rumour`, `tune` and `undo` take effect in `Setup.schedule`.
# - A `rumour` or `tune` command makes the run gossip as often as a live lab does.
GOSSIP_REVISION = 2
_ELECTION_US_MIN: Micros = 3  # the heartbeat interval is a third of this, and must be positive
_GOSSIP_US: Micros = SECOND
_SLOW_DETECTOR = DetectPolicy(
    std_floor_us=_GOSSIP_US * 3 // 10,
    acceptable_pause_us=_GOSSIP_US * 3 // 2,
    first_estimate_us=_GOSSIP_US,
    timeout_us=_GOSSIP_US * 10,
)
_GOSSIP_SETTINGS = frozenset((*GossipPolicy.__struct_fields__, *DetectPolicy.__struct_fields__))


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that determines one run.

    Attributes:
        nodes: The number of nodes.
        steps: The number of simulation steps during which faults are injected.
        faults: The fault kinds that the seed may generate.
        mistakes: The names of the injected bugs.
        schedule: The faults to inject ("at 1.2 crash leader for 300ms"), or None to generate them from the seed.
        clients: The number of clients, or 0 to derive it from the seed.
        think_us: A client's typical pause between operations, or 0 to derive it from the seed.
        calm: Use a fast, uniform network and fast disks instead of random ones.
        election_us: The range of the election timeout, or None for that of the Raft paper.
        script: The user's commands, which run in addition to the faults of `schedule`. Their times count from the
            election of the first leader.
        overrides: Debugger actions. For example, "before 877 drop m906" drops message 906 before step 877.
        tuning: Initial gossip and failure detector settings, from `--set`.
        gossip_checks: Test gossip too: every node keeps setting and deleting its own gossip keys, and all nodes must
            agree on those keys at the end.
    """

    seed: int
    nodes: int = 5
    steps: int = STEPS_DEFAULT
    faults: tuple[str, ...] = tuple(FAULTS)
    mistakes: tuple[str, ...] = ()
    schedule: tuple[str, ...] | None = None
    clients: int = 0
    think_us: Micros = 0
    calm: bool = False
    election_us: tuple[Micros, Micros] | None = None
    script: tuple[str, ...] = ()
    overrides: tuple[str, ...] = ()
    script_revision: int = SCRIPT_REVISION
    tuning: tuple[TuningChange, ...] = ()
    gossip_checks: bool = False
    gossip_revision: int = GOSSIP_REVISION

    @property
    def members(self) -> tuple[NodeId, ...]:
        return tuple(f"n{number}" for number in range(1, self.nodes + 1))

    @property
    def voters(self) -> tuple[NodeId, ...]:
        return self.members[: min(self.nodes, 5)]


class SimEnvironment(msgspec.Struct, frozen=True, kw_only=True):
    """The network, disk, workload and fault parameters that are derived from a seed."""

    latency_us: Micros  # one way
    jitter_us: Micros  # uniform jitter, added to the latency
    slow_message_share: float  # the fraction of messages with a much longer delay
    in_order: bool  # whether a link delivers in order, like a TCP connection
    disk_write_us: Micros  # the typical duration of a synced write
    batch_window_us: Micros  # how long a node collects client requests into a batch; 0 disables batching
    snapshot_every: int  # entries between two snapshots
    snapshot_trailing: int  # entries that stay in the log after a snapshot
    clients: int
    think_us: Micros
    lease_reads: bool  # whether clients send lease reads; off with clock faults, which can make such reads stale
    faults: tuple[str, ...]
    fault_gap_us: Micros  # the typical time between two faults
    fault_duration_us: Micros  # the typical duration of a fault


def display_fault_kind(kind: str) -> str:
    """Return the name that users see for a key of `FAULTS`."""
    return next((alias for alias, stored in FAULT_ALIASES.items() if stored == kind), kind)


def check_setup(setup: Setup) -> None:
    """Raise `UsageError` if a value of the setup is out of range or unknown."""
    if not 1 <= setup.nodes <= NODES_MAX:
        raise UsageError(f"a simulated cluster must have 1 to {NODES_MAX} nodes, not {setup.nodes}")
    if not 1 <= setup.steps <= STEPS_MAX:
        raise UsageError(f"a run must have 1 to {STEPS_MAX} steps, not {setup.steps}")
    if not (0 <= setup.clients <= CLIENTS_MAX and setup.think_us >= 0):
        actual = f"{setup.clients} clients and {setup.think_us} µs"
        raise UsageError(f"a run must have 0 to {CLIENTS_MAX} clients and a non-negative think time, not {actual}")
    if not 1 <= setup.script_revision <= SCRIPT_REVISION:
        raise UsageError(
            f"unsupported script revision {setup.script_revision} (this faultline supports 1 to {SCRIPT_REVISION})"
        )
    if not 1 <= setup.gossip_revision <= GOSSIP_REVISION:
        raise UsageError(
            f"unsupported gossip revision {setup.gossip_revision} (this faultline supports 1 to {GOSSIP_REVISION})"
        )
    lower, upper = setup.election_us or (_ELECTION_US_MIN, _ELECTION_US_MIN)
    if not _ELECTION_US_MIN <= lower <= upper:
        raise UsageError(f"invalid election timeout range: {lower} to {upper} µs")
    for fault in setup.faults:
        if fault not in FAULTS:
            names = [*map(display_fault_kind, FAULTS)]
            raise UsageError(
                f"unknown fault kind {fault!r}{did_you_mean(fault, names)}; choose from {', '.join(names)}"
            )
    check_bug_names(setup.mistakes)
    check_interval_fits_timeout(Tuning.from_policy(Policy()), Tuning.from_policy(with_tuning(Policy(), setup.tuning)))


def runs_gossip_checks(setup: Setup) -> bool:
    """Return whether the run tests gossip: `Setup.gossip_checks` is set, or an injected bug requires the test."""
    # Bugs in gossip and in the failure detector require it.
    return setup.gossip_checks or not _GOSSIP_SETTINGS.isdisjoint(setup.mistakes)


def uses_live_gossip_rate(setup: Setup) -> bool:
    """Return whether the simulated nodes gossip as often as real ones.

    They do if the run tests, tunes or otherwise depends on gossip. Other runs gossip a tenth as often, to save steps.
    """
    if runs_gossip_checks(setup) or setup.tuning or any(" suspected " in line for line in setup.script):
        return True
    return setup.gossip_revision > 1 and any(map(_has_gossip_command, (setup.script, setup.schedule or ())))


def _has_gossip_command(script: tuple[str, ...]) -> bool:
    commands = (executed_command(command) for _, command in parse_script("\n".join(script)))
    return any(isinstance(command, model.Rumour | model.Tune) for command in commands)


def without_bugs(setup: Setup) -> Setup:
    """Return the same run, with the same faults and workload, but with its injected bugs fixed."""
    return msgspec.structs.replace(setup, mistakes=(), gossip_checks=runs_gossip_checks(setup))


def build_policy(setup: Setup, environment: SimEnvironment) -> Policy:
    """Build the protocol settings of the nodes, including the injected bugs and `Setup.tuning`."""
    raft = RaftPolicy(snapshot_every=environment.snapshot_every, snapshot_trailing=environment.snapshot_trailing)
    if setup.election_us is not None:
        lower, upper = setup.election_us
        # The heartbeat interval is a third of the shortest election timeout.
        raft = msgspec.structs.replace(raft, heartbeat_us=lower // 3, election_min_us=lower, election_max_us=upper)
    if runs_gossip_checks(setup):
        policy = Policy(raft=raft, gossip=_sample_gossip_policy(setup))
    elif uses_live_gossip_rate(setup):
        policy = Policy(raft=raft)
    else:
        policy = Policy(raft=raft, gossip=GossipPolicy(interval_us=_GOSSIP_US), detect=_SLOW_DETECTOR)
    return with_tuning(with_bugs(policy, setup.mistakes), setup.tuning)


def _sample_gossip_policy(setup: Setup) -> GossipPolicy:
    """Build the settings for a run that tests gossip, with random limits that exercise rare code paths."""
    rng = SeededRng(setup.seed, "gossip")
    default = GossipPolicy()
    # Room for every node's heartbeat, but for only a few keys.
    small_mtu_bytes = min(default.mtu_bytes, setup.nodes * DELTA_HEAD_BYTES_MAX)
    # A short tombstone grace period forces peers to refetch a node's state, and a small MTU truncates deltas.
    return GossipPolicy(
        key_workload_rounds=KEY_WORKLOAD_ROUNDS,
        tombstone_grace_us=rng.choice((200 * MS, SECOND, default.tombstone_grace_us)),
        mtu_bytes=rng.choice((small_mtu_bytes, default.mtu_bytes)),
    )


def sample_environment(setup: Setup) -> SimEnvironment:
    """Derive the environment from the seed, then apply the values that the setup sets explicitly."""
    rng = SeededRng(setup.seed, "surroundings")
    latency_us = rng.choice((60, 200, 200, 1_000, 5_000))
    sampled = SimEnvironment(
        latency_us=latency_us,
        jitter_us=latency_us * rng.choice((1, 2, 8)),
        slow_message_share=rng.choice((0.0, 0.0, 0.01, 0.05)),
        in_order=rng.chance(0.5),
        disk_write_us=rng.choice((40, 300, 300, 2_000, 10_000)),
        batch_window_us=rng.choice((0, 0, 500)),
        snapshot_every=rng.choice((40, 150, 10_000)),
        snapshot_trailing=rng.choice((0, 15, 100)),
        clients=rng.between(1, 6),
        think_us=rng.choice((2 * MS, 10 * MS, 30 * MS, 100 * MS, 400 * MS)),
        lease_reads=_are_clocks_unfaulted(setup),
        faults=_sample_fault_kinds(setup),
        fault_gap_us=rng.choice((60 * MS, 250 * MS, 600 * MS, 1_500 * MS)),
        fault_duration_us=rng.choice((80 * MS, 300 * MS, 700 * MS, 1_500 * MS)),
    )
    if setup.calm:
        sampled = msgspec.structs.replace(
            sampled,
            latency_us=200,
            jitter_us=100,
            slow_message_share=0.0,
            in_order=True,
            disk_write_us=100,
            batch_window_us=0,
        )
    return msgspec.structs.replace(
        sampled, clients=setup.clients or sampled.clients, think_us=setup.think_us or sampled.think_us
    )


def _are_clocks_unfaulted(setup: Setup) -> bool:
    """Return whether the run has none of the `CLOCK_FAULTS`."""
    sampled = _sample_fault_kinds(setup) if setup.schedule is None else setup.schedule
    return not any(clock in line for line in (*sampled, *setup.script) for clock in CLOCK_FAULTS)


def _sample_fault_kinds(setup: Setup) -> tuple[str, ...]:
    """Pick a random subset of the allowed fault kinds. It is empty only if no kind is allowed."""
    rng = SeededRng(setup.seed, "mix")
    share = rng.choice((0.3, 0.6, 1.0))
    # Sample for every kind, allowed or not, so that excluding one kind does not change the choice of the others.
    rolls = {fault: rng.random() for fault in FAULTS}
    kept = tuple(fault for fault in setup.faults if rolls[fault] < share)
    return kept or tuple(sorted(setup.faults, key=rolls.__getitem__)[:1])
