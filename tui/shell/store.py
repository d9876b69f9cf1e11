"""The dashboard's values, what is known (of the lab, of the incidents) and what is chosen, and who is told when one changes.

Law 1: `view` changes only by folding events (or by a recording's seek), `incidents`, `drill` and `debug` only by what runs tell, `ui`
       only by `reduce` and by what commands answered; what is chosen exists (`tui.modes.incidents.reducer`).
Law 2: whoever listens is told once per change, and asks for what it needs; nothing is pushed.
Law 3: an answer belongs to the seat and the request that asked; what other seats do is seen only in the view.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from cluster.commands import BY_NAME, display_command, verb_at
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, Event
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView, FaultView
from tui.modes.debugger.view import NO_RUN, DebugView
from tui.modes.drill.view import NO_DRILL, DrillView
from tui.modes.incidents.reducer import with_existing_batch, with_existing_nodes, with_existing_run_choices
from tui.modes.incidents.view import COMPARISON_PANE, NOTHING_KNOWN, SIDES, IncidentView
from tui.shell.reducer import Action, LineChosen, reduce
from tui.shell.urgent_events import COUNTERS
from tui.state import DRILL, StatusText, UiState

# Commands whose answer has not come: more than this and the supervisor has a different trouble.
UNANSWERED_COMMANDS_MAX = 64


class CommandAnswer(msgspec.Struct, frozen=True):
    """What became of one of this seat's commands. `undoable`: its fault can be undone with one key. `asked`: for its answer."""

    text: str
    ok: bool
    answer: str
    undoable: bool
    asked: bool

    @property
    def line(self) -> str:
        """The command, and what the person at the keyboard would miss without its answer."""
        return f"{self.text}: {self.answer}" if self.answer and (self.asked or not self.ok) else self.text


class Store:
    """`listener()` is called after every change."""

    def __init__(self, view: ClusterView, ui: UiState, seat: str = "", incidents: IncidentView = NOTHING_KNOWN) -> None:
        self.view = view
        self.ui = ui
        self.incidents = incidents
        self.drill = NO_DRILL
        self.debug = NO_RUN
        self.seat = seat
        self._unanswered_commands: dict[int, str] = {}
        self._listeners: list[Callable[[], None]] = []
        self._event_listeners: list[Callable[[tuple[Event, ...]], None]] = []
        self.counting = False  # by the last change nothing but counters moved
        self._adjust_to_lab()
        self.ui = self._with_existing_choices(self.ui)

    def listen(self, listener: Callable[[], None]) -> None:
        self._listeners.append(listener)

    def listen_to_events(self, listener: Callable[[tuple[Event, ...]], None]) -> None:
        """Pass every batch of events to `listener`."""
        self._event_listeners.append(listener)

    def act(self, action: Action) -> None:
        """What the person at the keyboard did to the screen."""
        ui = self._with_existing_choices(reduce(self.ui, action))
        if ui is not self.ui:
            self.ui = ui
            self._notify_listeners()

    def feed(self, batch: tuple[Event, ...]) -> list[CommandAnswer]:
        """Fold a batch; returns the answers to this seat's own commands among it."""
        self.view = fold_all(self.view, batch)
        for listener in self._event_listeners:
            listener(batch)
        answers = [
            self._answer_to_command(event)
            for event in batch
            if isinstance(event, CommandDone) and self._is_own_command(event)
        ]
        for answer in answers:
            self.ui = replace(self.ui, last=StatusText(answer.line, failed=not answer.ok))
        if self.ui.recording and any(_ends_recording(event) for event in batch):
            self.ui = replace(self.ui, recording=False)  # the sign must not outlive the recording
        self._adjust_to_lab()
        self._notify_listeners(counting=all(isinstance(event, COUNTERS) for event in batch))
        return answers

    def jump(self, view: ClusterView) -> None:
        """A recording stands somewhere else: its log ends there, and is followed again."""
        self.view = view
        self.ui = reduce(self.ui, LineChosen(None))
        self._adjust_to_lab()
        self._notify_listeners()

    def learn(self, incidents: IncidentView) -> None:
        """What is known of the incidents and their runs changed."""
        compared = self.incidents.differences is None and incidents.differences is not None
        self.incidents = incidents
        if compared and self.ui.screen == "run" and self.ui.pane <= len(SIDES):
            # What both runs came to is what one waited for; the side to try a cure on is the broken one, whichever ran last.
            self.ui = replace(self.ui, pane=COMPARISON_PANE, side="broken")
        running = incidents.running
        asking = f"{running.card.n:02}" if running is not None and running.card is not None and running.asks else ""
        self.ui = self._with_existing_choices(self.ui if asking == self.ui.asking else replace(self.ui, asking=asking))
        self._notify_listeners()

    def hear(self, drill: DrillView) -> None:
        """What is known at the desk of a drill changed."""
        self.drill = drill
        self.ui = self._with_existing_choices(self.ui)
        self._notify_listeners()

    def watch(self, debug: DebugView) -> None:
        """What is known on the screen of the debugger changed."""
        self.debug = debug
        self._notify_listeners()

    def note(self, **fields: object) -> None:
        """What the session told outside of events: the speed of a recording, a last word."""
        ui = replace(self.ui, **fields)
        if ui != self.ui:
            self.ui = ui
            self._notify_listeners()

    def asked(self, request: int, text: str) -> None:
        """A command was sent; its answer will carry `request`."""
        self.note(newcomer=False)
        self._unanswered_commands[request] = text
        while len(self._unanswered_commands) > UNANSWERED_COMMANDS_MAX:
            del self._unanswered_commands[next(iter(self._unanswered_commands))]

    def _is_own_command(self, event: CommandDone) -> bool:
        return event.request in self._unanswered_commands and (not self.seat or event.seat == self.seat)

    def _answer_to_command(self, event: CommandDone) -> CommandAnswer:
        text = self._unanswered_commands.pop(event.request)
        verb = verb_at(text)
        undoable = verb is not None and verb.lasts and event.ok
        asked = verb is not None and (verb.group == "data" or verb.verb in ("restart", "keep", "every", "expect"))
        asked = asked or event.outcome is CommandOutcome.NEEDLESS
        return CommandAnswer(text, event.ok, event.answer, undoable, asked)

    def _adjust_to_lab(self) -> None:
        """After a change of the lab."""
        ui = with_existing_nodes(self.ui, self.view)
        undo = undo_text(self.view, self.seat)
        self.ui = replace(ui, undo=undo) if undo != ui.undo else ui

    def _with_existing_choices(self, ui: UiState) -> UiState:
        """With what is chosen on the screens of the incidents, or at the desk of a drill, while one is shown."""
        if ui.place in DRILL:
            return with_existing_batch(ui, self.drill)
        return with_existing_run_choices(ui, self.incidents) if ui.place not in ("lab", "time") else ui

    def _notify_listeners(self, *, counting: bool = False) -> None:
        self.counting = counting
        for listener in self._listeners:
            listener()


def newest_own_fault(view: ClusterView, seat: str) -> FaultView | None:
    """The fault that `undo` would end: the newest in force that this seat began."""
    own = [fault for fault in view.faults.values() if not seat or fault.fault.by == seat]
    return max(own, key=lambda fault: fault.fault.id, default=None)


def undo_text(view: ClusterView, seat: str) -> StatusText:
    """Describe the fault that `u` would undo; the short form omits the effect of undoing it."""
    newest = newest_own_fault(view, seat)
    if newest is None:
        return StatusText()
    verb = BY_NAME.get(newest.fault.kind)
    back = verb.undo if verb is not None else ""
    lost = "; in-memory state is lost" if verb is not None and verb.danger == "residue" else ""
    text = display_command(newest.fault.text)
    return StatusText(text + (f" ({back}{lost})" if back else ""), text)


def _ends_recording(event: Event) -> bool:
    return isinstance(event, CommandDone) and event.outcome is CommandOutcome.RECORDING_STOPPED
