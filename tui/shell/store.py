"""`Store`: holds the data that the dashboard displays, and notifies listeners when it changes.

The store holds three kinds of immutable value:
- The *cluster view*: the state of the cluster.
- The *UI state*: what the user has selected.
- A *mode view* for each mode that has data of its own.

A change can make the UI state invalid, for example when the selected node leaves the cluster. Functions called
*reconcilers* correct it before the listeners are notified, so painting never has to repair a selection.
"""

from collections.abc import Callable
from typing import cast

import msgspec
from msgspec.structs import replace

from cluster.commands import parse
from cluster.commands.model import Rumour, SetAtNodes, SetRoundTrip
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, Event
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView
from tui.shell.input.verbs import find_verb
from tui.shell.painting.urgent_events import COUNTER_EVENTS
from tui.shell.reducer import Change, reduce
from tui.state import ModeView, StatusText, UiState

# The number of pending commands that are tracked. Beyond it, the oldest is forgotten.
UNANSWERED_COMMANDS_MAX = 64
# A lab reports four times a second, even while frozen. A busy machine can delay that by a second or two.
SILENCE_MIN_S = 3
# A command's response is shown even on success if the command's group or its verb is listed here.
_INFORMATIVE_GROUPS = ("data", "messages")
_INFORMATIVE_VERBS = ("restart", "keep", "every", "expect", "remove", "replace")

# The fields of `UiState` that leaving a screen resets.
_PLACE_FIELDS = ("screen", "pane", "zoom", "scroll", "follow", "filter")

# Given the UI state before and after a change, returns the state to keep.
Reconciler = Callable[[UiState, UiState], UiState]


class CommandResponse(msgspec.Struct, frozen=True):
    """The response to a command that this client sent.

    Attributes:
        command: The command as it was sent.
        message: The text of the response.
        undoable: Whether the command started a fault that the undo key can end.
        informative: Whether `message` is worth showing even on success, such as the value that a read returned.
        message_includes_command: Whether a successful `message` repeats the command, and so can be shown alone.
    """

    command: str
    ok: bool
    message: str
    undoable: bool
    informative: bool
    message_includes_command: bool = False

    @property
    def line(self) -> str:
        """The text for the status row: the command, its response, or both."""
        if self.ok and self.message_includes_command:
            return self.message
        return f"{self.command}: {self.message}" if self.message and (self.informative or not self.ok) else self.command

    @property
    def status(self) -> StatusText:
        """The status row's message. Its short form omits the response, which a toast has shown in full."""
        short = self.command if self.ok else f"{self.command}: rejected"
        return StatusText(self.line, short if short != self.line else "", failed=not self.ok)


class Store:
    """Holds the dashboard's state and notifies listeners of every change.

    `view` is the cluster view. Several clients can share a lab, and `client_name` identifies this one's commands.
    """

    def __init__(self, view: ClusterView, ui: UiState, client_name: str = "") -> None:
        self.view = view
        self.ui = ui
        self.client_name = client_name
        self.only_counters_changed = False  # whether the last change affected only counters
        self._mode_views: dict[type[ModeView], ModeView] = {}
        self._pending_commands: dict[int, str] = {}
        self._silent_s = 0
        self._reconcilers: list[Reconciler] = []
        self._listeners: list[Callable[[], None]] = []
        self._event_listeners: list[Callable[[tuple[Event, ...]], None]] = []

    def mode_view[V: ModeView](self, view_type: type[V]) -> V:
        """Return a mode's view, which is empty until the mode publishes one."""
        if view_type not in self._mode_views:
            self._mode_views[view_type] = view_type()
        return cast("V", self._mode_views[view_type])

    def add_reconciler(self, reconciler: Reconciler) -> None:
        """Apply `reconciler` to the UI state now and after every change."""
        self._reconcilers.append(reconciler)
        self.ui = reconciler(self.ui, self.ui)

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` once after each change. It reads the new state from the store."""
        self._listeners.append(listener)

    def listen_to_events(self, listener: Callable[[tuple[Event, ...]], None]) -> None:
        """Pass every batch of events to `listener`."""
        self._event_listeners.append(listener)

    def dispatch(self, change: Change) -> None:
        """Apply a change from user input to the UI state."""
        ui = self._reconcile(reduce(self.ui, change))
        if ui is not self.ui:
            self.ui = ui
            self._notify_listeners()

    def apply_events(self, batch: tuple[Event, ...]) -> list[CommandResponse]:
        """Apply a batch of events to the cluster view. Return the batch's responses to this client's commands."""
        self.view = fold_all(self.view, batch)
        for listener in self._event_listeners:
            listener(batch)
        responses = [
            self._build_response(event)
            for event in batch
            if isinstance(event, CommandDone) and self._is_own_command(event)
        ]
        for answer in responses:
            self.ui = replace(self.ui, status=answer.status)
        self._silent_s = 0
        if self.ui.silent_s or (responses and self.ui.pending):
            self.ui = replace(self.ui, silent_s=0, pending=tuple(self._pending_commands.values()))
        self.ui = self._reconcile(self.ui)
        self._notify_listeners(only_counters_changed=all(isinstance(event, COUNTER_EVENTS) for event in batch))
        return responses

    def replace_cluster_view(self, view: ClusterView) -> None:
        """Replace the cluster view after missed events or a seek in a recording. Scroll the event log to its end."""
        self.view = view
        self._silent_s = 0
        self._pending_commands.clear()  # their responses may be among the missed events
        self.ui = replace(self.ui, follow=True, silent_s=0, pending=())
        self.ui = self._reconcile(self.ui)
        self._notify_listeners()

    def set_mode_view(self, view: ModeView, ui: UiState | None = None) -> None:
        """Replace a mode's view and, optionally, the UI state in the same change."""
        self._mode_views[type(view)] = view
        self.ui = self._reconcile(ui or self.ui)
        self._notify_listeners()

    def set_ui_fields(self, **fields: object) -> None:
        """Set fields of the UI state directly, such as the replay speed or the status text."""
        ui = replace(self.ui, **fields)
        if ui != self.ui:
            self.ui = ui
            self._notify_listeners()

    def return_to(self, place: UiState) -> None:
        """Show the screen of `place`, with its focus, zoom, scroll position and filter."""
        self.set_ui_fields(**{name: getattr(place, name) for name in _PLACE_FIELDS})

    def track_command(self, request: int, text: str) -> None:
        """Record a sent command under its request ID, so that its response can be matched to it."""
        self.set_ui_fields(is_new_user=False)
        self._pending_commands[request] = self.ui.hide_secrets(text)
        while len(self._pending_commands) > UNANSWERED_COMMANDS_MAX:
            del self._pending_commands[next(iter(self._pending_commands))]
        if self.ui.silent_s:
            self.set_ui_fields(pending=tuple(self._pending_commands.values()))

    def count_second(self) -> None:
        """Update the lab's silence and the pending commands. Call it once a second while a lab runs.

        Counting calls, instead of reading a clock, keeps a stall of this process from being blamed on the lab.
        """
        self._silent_s += 1
        is_silent = self._silent_s >= SILENCE_MIN_S and not self.view.closed
        pending = () if self.view.closed else tuple(self._pending_commands.values())
        self.set_ui_fields(silent_s=self._silent_s if is_silent else 0, pending=pending)

    def _is_own_command(self, event: CommandDone) -> bool:
        # Without a client name, responses are matched by request ID alone.
        return event.request in self._pending_commands and (
            not self.client_name or event.client_name == self.client_name
        )

    def _build_response(self, event: CommandDone) -> CommandResponse:
        text = self._pending_commands.pop(event.request)
        verb = find_verb(text, self.view.dialect)
        undoable = verb is not None and verb.lasts and event.ok and not (verb.can_be_aimed and not event.fault)
        asked = verb is not None and (verb.group in _INFORMATIVE_GROUPS or verb.verb in _INFORMATIVE_VERBS)
        asked = asked or event.outcome is CommandOutcome.NEEDLESS
        if event.ok and verb is not None and verb.verb == "rumour":
            rumour = parse(text, self.view.dialect)
            asked = isinstance(rumour, Rumour) and bool(rumour.origin_hint)
        message_includes_command = verb is not None and verb.group == "messages"
        # Its response has the old value, and may warn of a short timeout.
        if event.ok and verb is not None and verb.verb in ("set", "rtt"):
            asked = message_includes_command = isinstance(parse(text, self.view.dialect), SetAtNodes | SetRoundTrip)
        text = name_servers(self.view, text)  # keys send node IDs
        answer = self.ui.adapt_commands(event.answer)
        return CommandResponse(text, event.ok, answer, undoable, asked, message_includes_command)

    def _reconcile(self, ui: UiState) -> UiState:
        for reconciler in self._reconcilers:
            ui = reconciler(self.ui, ui)
        return ui

    def _notify_listeners(self, *, only_counters_changed: bool = False) -> None:
        self.only_counters_changed = only_counters_changed
        for listener in self._listeners:
            listener()
