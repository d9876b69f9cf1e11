"""The state and the actions of the dialog that `why slow` opens."""

from collections.abc import Callable
from typing import NamedTuple

from cluster.core.errors import FaultlineError
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.slowness.answer import SlowWrite
from tui.modes.debugger.run import DebugRun
from tui.modes.lab.slowness_exits import Exits
from tui.shell.dashboard import Dashboard

TASK_NAME = "explain a slow write"


class Navigation(NamedTuple):
    """`go_to` takes a branch, a step and a message, and `ask` a `what if` command. `leave` closes a re-enactment."""

    go_to: Callable[[str, int, int], None]
    ask: Callable[[str], None]
    leave: Callable[[], object]


class SlownessDialog:
    """Explains the median write around one step of a simulated run.

    Attributes:
        answer: None until the first one is known.
        index: The selected row, among the answer's parts and then its suggestions.
        error: Why the last request has no answer.
    """

    def __init__(self, dashboard: Dashboard, run: DebugRun, step: int, navigation: Navigation, exits: Exits) -> None:
        self._dashboard = dashboard
        self._run = run
        self._step = step
        self.navigation = navigation
        self.exits = exits
        self.answer: SlowWrite | None = None
        self.index = 0
        self.error = ""

    def open(self, zone: str) -> None:
        self._dashboard.open("slowness", self)
        self._load(zone)

    def _load(self, zone: str) -> None:
        self._dashboard.run_in_background(self._await_answer(zone), TASK_NAME)

    async def _await_answer(self, zone: str) -> None:
        def explain(debugger: Debugger) -> SlowWrite:
            debugger.step = self._step
            return debugger.explain_slowness(zone)

        try:
            self.answer = await self._run.call(explain)
        except FaultlineError as error:
            self.error = str(error)
        else:
            delays_us = [sum(part.fault_delays_us.values()) for part in self.answer.parts]
            self.index = delays_us.index(max(delays_us))
        self._dashboard.request_frame()

    @property
    def served_zones(self) -> list[str]:
        return [] if self.answer is None else [each.zone for each in self.answer.zones if each.acknowledged]

    @property
    def suggestion_index(self) -> int | None:
        """The position of the selection among the suggestions, or None if a part is selected."""
        if self.answer is None or self.index < len(self.answer.parts):
            return None
        return self.index - len(self.answer.parts)

    def move_selection(self, by: int) -> None:
        if self.answer is not None:
            self.index = (self.index + by) % (len(self.answer.parts) + len(self.answer.suggestions))

    def switch_zone(self, by: int) -> None:
        zones = self.served_zones
        if self.answer is not None and len(zones) > 1:
            self._load(zones[(zones.index(self.answer.zone) + by) % len(zones)])

    def confirm(self) -> None:
        """Go to the selected part, or ask the selected question. Call this after the dialog has closed."""
        assert self.answer is not None, "there is a selection"
        if self.suggestion_index is None:
            part = self.answer.parts[self.index]
            self.navigation.go_to(self.answer.branch, part.step, part.message_id)
        else:
            self.navigation.ask(self.answer.suggestions[self.suggestion_index].command)
