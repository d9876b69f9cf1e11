"""Leaving the dashboard: at once where nothing ends with it, else after a question that says what does.

Law 1: what is left behind is only believed in when the lab has said so: `k` leaves once it is kept, `w` once the verdict is there.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from textual.screen import Screen

from cluster.telemetry.presence import ends_when_seat_leaves
from cluster.telemetry.view import ClusterView
from scenarios.records.outcome import variant_name
from tui.modes.drill.view import NO_DRILL, DrillView
from tui.modes.incidents.view import IncidentView
from tui.shell.quit_dialog import LeaveScreen
from tui.shell.store import Store
from tui.state import DRILL, UiState
from tui.widgets.drawing.spans import count


def lab_ends(view: ClusterView, ui: UiState, seat: str) -> bool:
    """Whether this seat's leaving ends a lab that lives."""
    return (
        ui.lab and ui.mode == "LIVE" and not ui.observer and view.lab is not None and ends_when_seat_leaves(view, seat)
    )


def told(view: ClusterView, incidents: IncidentView, ui: UiState, seat: str, drill: DrillView = NO_DRILL) -> list[str]:
    """A sentence for the lab, one for the runs, or one for a drill; none where nothing ends."""
    sentences = ["The drill will end and will not be scored."] if ui.place in DRILL and drill.goes_on else []
    if lab_ends(view, ui, seat):
        assert view.lab is not None, "it has begun"
        minutes, seconds = divmod((view.heard_us - view.lab.at_us) // 1_000_000, 60)
        faults = count(len(view.faults), "fault") if view.faults else "no faults"
        recording = "recorded" if ui.recording else "not recorded"
        sentences.append(
            f"The lab will stop: {count(len(view.nodes), 'node')}, uptime {minutes}:{seconds:02}, {faults}, {recording}."
        )
    if (running := incidents.running) is not None and not running.leaves:
        sides = (*running.going, *running.waiting)
        which = "Both runs" if len(sides) > 1 else f"The {variant_name(sides[0])} run"
        left_s = sum(running.left_s(side) for side in running.waiting) + max(
            map(running.left_s, running.going), default=0
        )
        early = f" ({left_s:.0f} s remaining)" if left_s >= 1 else ""
        sentences.append(f"{which} of {running.slug} will stop without a verdict{early}.")
    return sentences


class Dashboard(Protocol):
    """What is left (`tui.app`)."""

    store: Store
    lost: str

    def submit(self, text: str) -> None: ...
    def say(self, text: str) -> None: ...
    def exit(self) -> None: ...
    def push_screen(self, screen: Screen[str], callback: Callable[[str | None], None]) -> object: ...


class Leaving:
    """`begin()` for whoever wants to go; `look()` after every change, for whoever waits for something first."""

    def __init__(self, dashboard: Dashboard, *, at_once: bool = False) -> None:
        self._dashboard = dashboard
        self._may_exit: Callable[[], bool] | None = None
        self._asking = False
        self._at_once = at_once

    def begin(self) -> None:
        """Once more while the question is open, or on its way to the screen, is an answer."""
        self._may_exit = None
        store = self._dashboard.store
        at_once = self._at_once or self._asking or self._dashboard.lost
        sentences = [] if at_once else told(store.view, store.incidents, store.ui, store.seat, store.drill)
        if sentences:
            asked = LeaveScreen(sentences, lab=lab_ends(store.view, store.ui, store.seat), runs=self._running())
            self._asking = True
            self._dashboard.push_screen(asked, self._answered)
        else:
            self._dashboard.exit()

    def look(self) -> None:
        if self._may_exit is not None and self._may_exit():
            self._dashboard.exit()

    def _running(self) -> bool:
        return self._dashboard.store.incidents.running is not None

    def _answered(self, answer: str | None) -> None:
        self._asking = False
        match answer:
            case "leave":
                self._dashboard.exit()
            case "keep":
                self._may_exit = lambda: self._dashboard.store.view.kept
                self._dashboard.submit("keep")
            case "wait":
                self._may_exit = lambda: not self._running()
                self._dashboard.say("waiting for the verdict before quitting; press q for other options")
        self.look()
