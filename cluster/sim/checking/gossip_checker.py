"""Checks the gossip and failure detector invariants of a simulated run, with one monitor (checker) per invariant.

The checks always run, even if nothing is recording or displaying the run. Unless they find a violation, they have no
effect on the simulation.
"""

from typing import TYPE_CHECKING

from cluster.check.invariants import GOSSIP_MONITORS, Monitors
from cluster.check.invariants.gossip_convergence import GossipConvergence
from cluster.check.invariants.gossip_sample import GossipSample, build_gossip_sample
from cluster.check.violation import OK
from cluster.core.types import Micros
from cluster.telemetry.events import Event, PeerStatus

if TYPE_CHECKING:
    from cluster.sim.machines.host import Host
    from cluster.sim.world import World


class GossipChecker:
    """Feeds the gossip monitors. Any method that detects a violation reports it to the `RunChecker`."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._convergence = GossipConvergence()
        self._monitors = Monitors((*(kind() for kind in GOSSIP_MONITORS), self._convergence))
        self._next_sample_us: Micros = 0

    @property
    def is_converged(self) -> bool:
        """Whether every node has received the state of all the others. True before `begin_convergence_check`."""
        return self._convergence.is_converged

    def exercised(self) -> dict[str, int]:
        """Return how many cases of each invariant were checked. An invariant with 0 cases is not verified."""
        return {monitor.name: monitor.checked for monitor in self._monitors.monitors}

    def list_notes(self) -> tuple[str, ...]:
        """Return what the monitors could not judge."""
        statuses = self._monitors.statuses().values()
        return tuple(status.evidence for status in statuses if status.state == OK and status.evidence)

    def check_event(self, event: Event | GossipSample) -> None:
        """Feed an event to the monitors.

        The debugger can show a violation only at a step. A violation that is detected between two steps is therefore
        raised in a new step.
        """
        violations = self._monitors.feed(event)
        if not violations:
            return
        if self._world.is_in_step:
            self._world.checker.report_violation(violations[0])
        else:
            self._world.call_later(0, self._world.checker.report_violation, violations[0])

    def check_host(self, host: Host) -> None:
        """Check the state of a running node."""
        self.check_event(self._sample(host))

    def check_hosts_if_due(self) -> None:
        """Check all running nodes, at most once per gossip interval."""
        world = self._world
        if len(world.active_faults):
            self._convergence.restart_measurement()
        if world.now < self._next_sample_us:
            return
        self._next_sample_us = world.now + world.policy.gossip.interval_us
        for host in world.hosts.values():
            if host.replica is not None and not host.paused:
                self.check_host(host)

    def begin_convergence_check(self) -> None:
        """Require every node's current state to reach all the others. All faults must have been healed."""
        self._convergence.begin([self._sample(self._world.hosts[node]) for node in self._world.nodes])

    def _sample(self, host: Host) -> GossipSample:
        replica = host.replica
        assert replica is not None
        gossip = replica.gossip
        # The monitors read neither φ nor the countdown, which are costly to compute.
        beliefs = [
            PeerStatus(
                peer,
                -1,
                replica.detector.alive(peer),
                gossip.generation_of(peer),
                gossip.heartbeat_of(peer),
                gossip.version_of(peer),
                -1,
            )
            for peer in replica.members
            if peer != host.node
        ]
        return build_gossip_sample(
            host.node, self._world.now, host.epoch, gossip.rounds, replica.gossip_status(), beliefs
        )
