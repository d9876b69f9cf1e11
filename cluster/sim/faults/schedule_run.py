"""Injects a run's scheduled faults (see `cluster.sim.faults.schedule`) into the simulation, each at its time."""

from typing import TYPE_CHECKING

from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.sim.environment import SimEnvironment
from cluster.sim.faults.commands import SCHEDULE_ISSUER, execute_command, execute_fault_or_leader_command
from cluster.sim.faults.schedule import TimedCommand, format_timed_command, iter_schedule
from cluster.sim.setup import runs_gossip_checks

if TYPE_CHECKING:
    from cluster.sim.world import World


class ScheduleRun:
    """A running fault schedule. It skips a fault that is rejected, such as `crash leader` while there is no leader.

    Attributes:
        was_applied: One byte for each fault so far: 1 if it was applied, 0 if it was skipped.
    """

    def __init__(self, world: World, environment: SimEnvironment) -> None:
        self._world = world
        self._environment = environment
        self._remaining = iter_schedule(world.setup, environment)
        self._is_queued_fault_cancelled = False
        self.was_applied = bytearray()

    def begin(self) -> None:
        self._queue_next_fault()

    def stop(self) -> None:
        """Queue no further faults."""
        self._remaining = iter(())
        # The next fault is already queued. A run without gossip checks still applies it: stored repros depend on that.
        self._is_queued_fault_cancelled = runs_gossip_checks(self._world.setup)

    def applied_lines(self) -> tuple[str, ...]:
        """Return the faults that have been applied so far, as script lines."""
        # Regenerating the schedule saves the memory of storing it.
        schedule = iter_schedule(self._world.setup, self._environment)
        return tuple(
            format_timed_command(timed) for timed, applied in zip(schedule, self.was_applied, strict=False) if applied
        )

    def _queue_next_fault(self) -> None:
        timed = next(self._remaining, None)
        if timed is not None:
            self._world.call_later(max(0, timed[0] - self._world.now), self._apply_fault, timed)

    def _apply_fault(self, timed: TimedCommand) -> None:
        if self._is_queued_fault_cancelled:
            return
        world = self._world
        command = timed[1]
        try:
            if world.setup.gossip_revision > 1 and isinstance(
                command, model.Rumour | model.Forget | model.Tune | model.Undo
            ):
                execute_command(world, command, SCHEDULE_ISSUER)
            else:
                execute_fault_or_leader_command(world, command, SCHEDULE_ISSUER)
        except UsageError:
            self.was_applied.append(0)
        else:
            self.was_applied.append(1)
        self._queue_next_fault()
