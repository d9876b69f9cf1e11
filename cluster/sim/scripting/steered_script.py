"""`SteeredScriptRun`: runs the commands of a live run at their own times, and gives the faults their live numbers."""

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.commands import parse
from cluster.commands.dialect import zoned_dialect
from cluster.scripts.schedule import Execution
from cluster.sim.reenactment_plan import Reenactment
from cluster.sim.scripting.script_run import ScriptRun

if TYPE_CHECKING:
    from cluster.sim.world import World


class SteeredScriptRun(ScriptRun):
    def __init__(self, world: World, plan: Reenactment) -> None:
        super().__init__(world, world.setup.script)
        self._plan = plan
        self._length_us = plan.end_us

    def begin(self) -> None:
        world = self._world
        self._began_us = 0
        self._schedule_next_line()
        world.call_later(max(0, self._plan.steered_until_us - world.now), lambda _: world.end_steering(), None)

    def _execute(self, execution: Execution) -> None:
        world = self._world
        origin = self._plan.origins[execution.line_index]
        world.active_faults.skip_ids_before(origin.fault_id)
        # A branch may have another leader. An operator who typed `pause leader` would then have paused that one.
        if not world.is_steered and world.leader() not in (None, origin.leader):
            line = replace(execution.line, command=parse(origin.requested_text, zoned_dialect(world.zones)))
            execution = execution._replace(line=line)
        super()._execute(execution)
