"""`PastDrill`: presents a saved result to the debrief screen."""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.report.results import spec_for_reports
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.impact_units import ImpactMeter
from tui.modes.drill.debrief import build_debrief
from tui.modes.drill.run import build_batch_view, save_post_mortem
from tui.modes.drill.view import DrillView


class PastDrill:
    """Implements the `Drill` protocol for a drill that has ended."""

    def __init__(self, drill: SavedDrill, history: Sequence[SavedDrill] = ()) -> None:
        self._drill = drill
        self._spec = spec_for_reports(drill)
        log = drill.log
        meter = ImpactMeter.for_drill(log, self._spec.drill)
        self.on_change: Callable[[DrillView], None] = lambda view: None
        self.view = DrillView(
            level=log.plan.level,
            now_s=log.duration_s,
            batches=tuple(replace(build_batch_view(batch), impact=meter.count([batch])) for batch in log.batches),
            impact_unit=meter.plural,
            debrief=build_debrief(drill, self._spec, drill.effects, history=history),
            can_repeat=False,
        )

    async def run(self) -> None:
        self.on_change(self.view)

    def write_post_mortem(self) -> str:
        return save_post_mortem(self._drill, self._spec)

    # ---- used only by the on-call console, which a past drill never shows -------------------------------------------

    async def load_batch(self, batch: int) -> None: ...
    async def search(self, phrase: str) -> None: ...
    async def open_shell(self) -> None: ...
    def end_early(self) -> None: ...

    def execute(self, line: str) -> str:
        raise UsageError("the drill has ended")

    def list_completions(self, text: str) -> tuple[str, ...]:
        return ()

    def explain_command(self, text: str) -> tuple[str, ...]:
        return ()
