"""Derives the conditions of a simulated run from its seed: the latencies, the client load and the fault kinds.

The conditions vary by seed because a few faults on a fast network find different bugs than all faults on a slow one
("swarm testing", Groce et al. 2012).
"""

import msgspec

from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import MS, Micros
from cluster.sim.rng import SeededRng
from cluster.sim.setup import FAULTS, Setup, StagedSetup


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
    think_us: Micros  # a client's typical pause between two operations
    lease_reads: bool  # whether clients send lease reads; off with clock faults, which can make such reads stale
    fault_kinds: tuple[str, ...]  # a subset of the kinds that the `Setup` (the options of the run) allows
    fault_gap_us: Micros  # the typical time between two faults
    fault_duration_us: Micros  # the typical duration of a fault
    steady_disks: bool = False  # whether every write takes exactly `disk_write_us`


def sample_environment(setup: Setup) -> SimEnvironment:
    """Derive the environment from the seed, then override the values that `setup` specifies."""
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
        fault_kinds=_sample_fault_kinds(setup),
        fault_gap_us=rng.choice((60 * MS, 250 * MS, 600 * MS, 1_500 * MS)),
        fault_duration_us=rng.choice((80 * MS, 300 * MS, 700 * MS, 1_500 * MS)),
    )
    if setup.uniform_environment:
        sampled = msgspec.structs.replace(
            sampled,
            latency_us=200,
            jitter_us=100,
            slow_message_share=0.0,
            in_order=True,
            disk_write_us=100,
            batch_window_us=0,
        )
    if isinstance(setup, StagedSetup):
        return msgspec.structs.replace(sampled, jitter_us=0, steady_disks=True, clients=0)
    clients = setup.clients or max(sampled.clients, len(setup.zones.clients_in))
    return msgspec.structs.replace(sampled, clients=clients, think_us=setup.think_us or sampled.think_us)


def _are_clocks_unfaulted(setup: Setup) -> bool:
    sampled = _sample_fault_kinds(setup) if setup.schedule is None else setup.schedule
    return not any(map(mentions_clock_fault, (*sampled, *setup.script)))


def mentions_clock_fault(line: str) -> bool:
    """Return whether a line turns off lease reads. Saved runs depend on this test of the text, inexact as it is."""
    return any(clock in line for clock in CLOCK_FAULTS)


def _sample_fault_kinds(setup: Setup) -> tuple[str, ...]:
    """Pick a random subset of the allowed fault kinds. It is empty only if no kind is allowed."""
    rng = SeededRng(setup.seed, "mix")
    share = rng.choice((0.3, 0.6, 1.0))
    # Sample for every kind, allowed or not, so that excluding one kind does not change the choice of the others.
    rolls = {fault: rng.random() for fault in FAULTS}
    kept = tuple(fault for fault in setup.fault_kinds if rolls[fault] < share)
    return kept or tuple(sorted(setup.fault_kinds, key=rolls.__getitem__)[:1])
