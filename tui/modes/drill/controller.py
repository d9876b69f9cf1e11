"""The drill controller: handles keys on the on-call console, in its dialogs and in the debrief.

In a drill, a trainee is paged and must diagnose and mitigate an incident. The drill runs the service's workload
repeatedly, and each run is a batch. The console shows one batch's log at a time. The debrief is the final review.

Invariants:
- Every action is submitted as a text command, so keys, the `:` prompt and scripts share one grammar.
- The screen shows the effect of an action only after the drill has reported it.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.actions import LineId, Verb, command_name
from scenarios.drill.overview import SEVERITIES
from scenarios.drill.queries import split_command
from tui.modes.drill.copy_text import selected_text
from tui.modes.drill.panes import alerts, changes, log, metrics, mitigations, processes, root_cause, score, timeline
from tui.modes.drill.panes.dialog import LETTERS
from tui.modes.drill.panes.rendering import is_log_filtered, is_searching_all_batches, selected_name_index
from tui.modes.drill.reducer import clear_stale_selection, sync_with_drill
from tui.modes.drill.state import Dialog, DrillState
from tui.modes.drill.view import (
    ALERTS_PANE,
    CHANGES_PANE,
    LOG_PANE,
    METRICS_PANE,
    PROCESSES_PANE,
    BatchState,
    DrillView,
)
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Context, Controller, QuitNotice
from tui.shell.prompts import CommandLine
from tui.state import Prompt, UiState, hints

SEARCH_HINT = "Search all batches, for example for an order ID or for WARN. Press enter to apply or esc to cancel."
RESOLVE_SUMMARY_HINT = "State the root cause and evidence. Press enter to resolve or esc to go back."
SUMMARY_HINT = "Summarize the incident in one sentence. Press enter to save or esc to cancel."
UPDATE_HINT = "State the impact and what you are doing about it. Press enter to post or esc to cancel."
DETAIL_HINT = "Type the name that the logs or changes show. Press enter to save, or esc to answer later."
# The toast after an action. "{}" stands for its argument.
_CONFIRMATIONS: dict[str, str] = {
    Verb.DIAGNOSE: "diagnosis submitted",
    Verb.DETAIL: "detail saved",
    Verb.UPDATE: "status update posted",
    Verb.PIN: "pinned {}",
    Verb.UNPIN: "unpinned {}",
}
# The pane that a typed query focuses, or the key action that it stands for.
_QUERY_PANES = {"alerts": ALERTS_PANE, "metrics": METRICS_PANE, "changes": CHANGES_PANE, "ps": PROCESSES_PANE}
_QUERY_ACTIONS = {"settings": "mitigate", "causes": "diagnose", "service": "service", "pins": "list-pins"}
# The key action that asks for the argument of a command that was typed without one.
_BARE_COMMAND_ACTIONS: dict[str, str] = {
    Verb.SEVERITY: "severity",
    Verb.UPDATE: "status-update",
    Verb.DETAIL: "write-detail",
    Verb.UNPIN: "list-pins",
}
ALL_LINES = 1_000_000_000  # more than any pane has
# Text panes, which scroll instead of having a selected row.
SCROLLING_PANES = {
    "alerts": alerts.rows,
    "debrief_timeline": timeline.rows,
    "score": score.rows,
    "root_cause": root_cause.rows,
    "mitigations": mitigations.rows,
}


class Drill(Protocol):
    """The drill that the controller drives. `tui.modes.drill.run.DrillRun` implements and documents the methods."""

    view: DrillView
    on_change: Callable[[DrillView], None]  # called after every change of `view`

    async def run(self) -> None: ...
    async def load_batch(self, batch: int) -> None: ...
    async def search(self, phrase: str) -> None: ...
    def execute(self, line: str) -> str: ...
    def complete(self, text: str) -> tuple[str, ...]: ...
    def explain(self, text: str) -> tuple[str, ...]: ...
    def write_post_mortem(self) -> str: ...


class DrillController(Controller):
    """Translates keys and commands into changes of the selection and actions in the drill."""

    def __init__(self, context: Context, drill: Drill) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._drill = drill
        drill.on_change = self._on_view_changed
        self._requested_batch = 0  # number of the older batch whose log was last requested
        self._requested_search = ("", 0)  # the last search text, and how many batches had completed
        store.listen(self._request_search)
        self._command_line = CommandLine(
            store,
            dashboard,
            "drill:",
            label=lambda: ":",
            complete=drill.complete,
            preview=lambda text: hints(*drill.explain(text)),
            run_command=self._execute_typed_line,
        )
        self.prompts = {
            "drill:": self._command_line.handle_key,
            "summary:": partial(self._on_text_key, "note"),
            "update:": partial(self._on_text_key, "update"),
            "detail:": partial(self._on_text_key, "detail"),
            "resolve-summary:": self._on_resolve_summary_key,
        }
        self._handlers: dict[str, Callable[[], None]] = {
            "acknowledge": self._acknowledge,
            "diagnose": partial(self._open_dialog, "diagnose"),
            "mitigate": partial(self._open_dialog, "mitigate"),
            "hint": partial(self._open_dialog, "hint"),
            "resolve": partial(self._open_dialog, "resolve"),
            "severity": partial(self._open_dialog, "severity"),
            "service": partial(self._open_dialog, "service"),
            "list-pins": partial(self._open_dialog, "pins"),
            "status-update": self._prompt_for_update,
            "write-detail": self._prompt_for_detail,
            "unpin": self._unpin_selected,
            "search": self._search,
            "pin-line": self._pin,
            "restart-process": self._restart,
            "follow": self._follow,
            "first-line": lambda: self.move(-ALL_LINES),
            "previous-batch": partial(self._show_other_batch, -1),
            "next-batch": partial(self._show_other_batch, 1),
            "drill-command": self._command_line.open,
            "submit-dialog": self._submit_dialog,
            "apply-and-stay": lambda: self._submit_dialog(stay=True) if self._state.dialog == "mitigate" else None,
            "previous-value": partial(self._cycle_value, -1),
            "next-value": partial(self._cycle_value, 1),
            "write-summary": lambda: store.dispatch(
                r.PromptOpened(Prompt("summary:", "Summary:", self._view.summary, hints(SUMMARY_HINT)))
            ),
            "close-dialog": self._close_dialog,
            "post-mortem": self._write_post_mortem,
            "repeat-drill": self.enter,
        }

    @property
    def _state(self) -> DrillState:
        return self._store.ui.of(DrillState)

    @property
    def _view(self) -> DrillView:
        return self._store.get(DrillView)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        return sync_with_drill(clear_stale_selection(before, ui), self._view)

    def row_text(self) -> str:
        return selected_text(self._view, self._store.ui)

    def title(self) -> str:
        """Return the terminal title. It must not reveal the incident, which the trainee has to identify."""
        return f"{APP_NAME} drill"

    def quit_notice(self) -> QuitNotice:
        return QuitNotice("The drill will end and will not be scored." if self._view.in_progress else "")

    def _on_view_changed(self, view: DrillView) -> None:
        """Publish a new view, ring the bell for an unacknowledged page, and load the selected batch's log if needed."""
        if len(view.pages) > len(self._view.pages) and view.acknowledged_s is None:
            self._dashboard.bell()
        self._store.publish(view)
        batch = view.shown_batch(self._state.batch) if self._state.batch else None
        if (
            batch is not None
            and batch.state != BatchState.RUNNING
            and not batch.observation.lines
            and self._requested_batch != batch.number
        ):
            self._requested_batch = batch.number
            self._dashboard.run_in_background(self._drill.load_batch(batch.number), "read")

    def _request_search(self) -> None:
        """Search the completed batches in the background if the search text has changed or a batch has completed."""
        ui = self._store.ui
        wanted = ui.filter if is_searching_all_batches(ui) else "", len(self._view.completed_batches)
        is_new = wanted != self._requested_search
        self._requested_search = wanted
        if is_new and wanted[0]:
            self._dashboard.run_in_background(self._drill.search(ui.filter), "search")

    def enter(self) -> None:
        """Start a drill."""
        self._dashboard.run_in_background(self._drill.run(), "drill")

    def do(self, action: Action, key: str = "") -> None:
        if action.name == "select-severity":
            if self._state.dialog == "severity" and key:
                self._select_option(int(key) - 1)
        elif action.name != "select-root-cause":
            self._handlers[action.name]()
        elif self._state.dialog == "diagnose" and key:
            self._select_option(LETTERS.index(key[-1].upper()))

    def _update_state(self, **fields: object) -> None:
        self._store.dispatch(r.StateChanged(replace(self._state, **fields)))

    def _execute_line(self, line: str) -> bool:
        """Submit a command and show its result. Return whether it was accepted."""
        try:
            effect = self._drill.execute(line)
        except UsageError as error:
            self._dashboard.show_toast(str(error), bad=True)
            return False
        verb, argument = split_command(line)
        if verb == Verb.HINT:
            self._dashboard.show_toast(f"hint shown in the ALERTS pane (−{self._view.hint_cost} points)")
        elif verb in _CONFIRMATIONS:
            self._dashboard.show_toast(_CONFIRMATIONS[verb].format(argument))
        elif effect:
            self._dashboard.show_toast(f"{' '.join(filter(None, (command_name(verb), argument)))}: {effect}")
        return True

    def _acknowledge(self) -> None:
        self._execute_line("ack")

    # ---- panes ------------------------------------------------------------------------------------------------------

    def move(self, by: int) -> None:
        """Move the selection in the open dialog or the focused pane, or scroll a text pane."""
        store = self._store
        state = self._state
        if state.dialog:
            self._select_option(state.dialog_index + by)
        elif self._dashboard.focused_pane() in SCROLLING_PANES:
            self._scroll(by)
        elif self._dashboard.focused_pane() == "log":
            entries = log.entries(self._view, store.ui)
            index = max(0, log.selected_index(entries, store.ui) + by)
            if not is_searching_all_batches(store.ui):
                self._keep_current_batch()
            self._update_state(selected_line="" if index >= len(entries) - 1 else entries[index].reference)
        elif names := self._row_names():
            selected = (
                changes.selected_index(self._view, store.ui)
                if self._dashboard.focused_pane() == "changes"
                else selected_name_index(store.ui, names)
            )
            self._update_state(selected_name=names[min(max(0, selected + by), len(names) - 1)])

    def _scroll(self, by: int) -> None:
        """Scroll the focused pane, stopping at the end so that scrolling back takes effect at once."""
        view = self._view
        ui = self._store.ui
        name = self._dashboard.focused_pane()
        for row_pane in self._dashboard.row_panes(name):
            lines = SCROLLING_PANES[name](view, replace(ui, scroll=0), row_pane.cells, ALL_LINES)
            self._store.dispatch(r.Scrolled(min(by, max(0, len(lines) - row_pane.lines_free) - ui.scroll)))

    def jump_to_newest(self) -> None:
        """Select the last row. In the log of the newest batch, also resume following new lines."""
        self.move(ALL_LINES)
        newest = self._view.batches[-1:]
        if self._dashboard.focused_pane() == "log" and newest and self._state.batch == newest[0].number:
            self._update_state(batch=0)

    def _row_names(self) -> list[str]:
        """Return the names of the selectable rows in the focused pane."""
        view = self._view
        ui = self._store.ui
        match self._dashboard.focused_pane():
            case "batch_metrics":
                return [metric.name for metric in metrics.sorted_metrics(view)]
            case "processes":
                return [process.name for process in processes.processes(view, ui)]
            case "changes":
                return changes.names(view)
        return []

    def _keep_current_batch(self) -> None:
        """Keep showing the current batch when the next one starts, until the user presses escape."""
        batch = self._view.shown_batch(self._state.batch)
        if batch is not None:
            self._update_state(batch=batch.number)

    def back(self) -> bool:
        """Handle escape: clear the log filter, else return to the newest batch. Return whether the key was used."""
        if self._store.ui.zoom:
            return False
        if is_log_filtered(self._store.ui) and self._dashboard.focused_pane() != "processes":
            self._store.dispatch(r.FilterChanged(""))
            self._update_state(process_filter="", selected_line="")
            return True
        if self._state.batch:
            self._update_state(batch=0, selected_line="")
            return True
        return False

    def _show_other_batch(self, by: int) -> None:
        """Show the previous or next batch, and load its log. A search is narrowed to that batch."""
        numbers = [*dict.fromkeys(batch.number for batch in self._view.batches)]
        shown = self._view.shown_batch(self._state.batch)
        if shown is None:
            return
        index = min(max(0, numbers.index(shown.number) + by), len(numbers) - 1)
        newest = index == len(numbers) - 1
        self._update_state(
            batch=0 if newest and by > 0 else numbers[index], selected_line="", searches_all_batches=False
        )
        if not newest:
            self._dashboard.run_in_background(self._drill.load_batch(numbers[index]), "read")

    def _show_log(self, text: str = "", process: str = "", *, all_batches: bool = False) -> None:
        self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=LOG_PANE))
        self._update_state(process_filter=process, selected_line="", searches_all_batches=all_batches)
        self._store.dispatch(r.FilterChanged(text))

    def _show_line(self, line_id: LineId, text: str = "") -> None:
        """Select a line in its batch's log, filtered by `text`."""
        self._show_log(text)
        self._show_batch(line_id.batch)
        self._update_state(selected_line=str(line_id))

    def _show_batch(self, number: int) -> None:
        self._update_state(batch=number)
        batch = self._view.shown_batch(number)
        if batch is not None and not batch.observation.lines:
            self._dashboard.run_in_background(self._drill.load_batch(number), "read")

    def _follow(self) -> None:
        """Filter the log by the selected metric or process, or by an ID in the selected log line."""
        ui = self._store.ui
        names = self._row_names()
        match self._dashboard.focused_pane():
            case "batch_metrics" if names:
                self._follow_event(names[selected_name_index(ui, names)])
            case "processes" if names:
                self._keep_current_batch()
                self._show_log(process=names[selected_name_index(ui, names)])
            case "log":
                self._follow_id()
            case _:
                self._keep_current_batch()
                self._show_log()

    def _follow_event(self, name: str) -> None:
        """Show an event's log lines. If the displayed batch has none, switch to the newest batch that has."""
        view = self._view
        self._show_log(name)
        candidates = (view.shown_batch(self._state.batch), *reversed(view.batches))
        with_event = (batch for batch in candidates if batch is not None and name in batch.observation.counts)
        if (batch := next(with_event, None)) is not None:
            self._show_batch(batch.number)

    def _follow_id(self) -> None:
        """Filter the selected line's batch by an ID in that line, and keep the line selected."""
        entry = log.selected_entry(self._view, self._store.ui)
        if entry is None:
            self._dashboard.show_toast("no log line selected", bad=True)
        elif name := log.followable_id(self._view, self._store.ui):
            self._show_line(LineId(entry.batch, entry.line.file, entry.line.number), name)
        else:
            self._dashboard.show_toast("no other process logged an ID from this line")

    def _search(self) -> None:
        text = self._store.ui.filter
        self._show_log(text, all_batches=True)
        self._store.dispatch(r.PromptOpened(Prompt("/", "/", text, hints(SEARCH_HINT))))

    def _pin(self) -> None:
        """Pin or unpin the selected log line. If the log is not focused, only focus it."""
        entry = log.selected_entry(self._view, self._store.ui)
        if self._store.ui.pane != LOG_PANE:
            self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=LOG_PANE))
            self._dashboard.show_toast("select a log line with ↑ ↓, then press e to pin it")
        elif entry is None:
            self._dashboard.show_toast("no log line selected", bad=True)
        else:
            # Stop following new lines, so that pressing the key again acts on the same line.
            if not is_searching_all_batches(self._store.ui):
                self._keep_current_batch()
            self._update_state(selected_line=entry.reference)
            self._execute_line(f"{'unpin' if entry.reference in self._view.pins else 'pin'} {entry.reference}")

    def _restart(self) -> None:
        """Restart the selected process. If the process list is not focused, only focus it."""
        if self._store.ui.pane != PROCESSES_PANE:
            self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=PROCESSES_PANE))
            self._dashboard.show_toast("select a process with ↑ ↓, then press r to restart it")
        elif names := self._row_names():
            self._execute_line(f"restart {names[selected_name_index(self._store.ui, names)]}")

    # ---- dialogs ----------------------------------------------------------------------------------------------------

    def _open_dialog(self, dialog: Dialog) -> None:
        """Open a dialog, and remember the focused pane so that closing the dialog can restore it."""
        view = self._view
        pane = self._store.ui.pane
        if dialog in ("hint", "resolve", "severity") and not self._require_page():
            return
        index = {"diagnose": view.diagnosis_index or 0, "severity": (view.severity or 1) - 1}.get(dialog, 0)
        self._store.dispatch(r.PaneChosen(1, to=1))
        self._update_state(dialog=dialog, previous_pane=pane)
        self._select_option(index)

    def _require_page(self) -> bool:
        """Return whether the trainee has been paged, and show a notice if not."""
        if not self._view.pages:
            self._dashboard.show_toast("you have not been paged yet")
        return bool(self._view.pages)

    def _select_option(self, index: int) -> None:
        """Select a line of the open dialog. For a setting, preselect its current value."""
        view = self._view
        dialog = self._state.dialog
        count = {
            "diagnose": len(view.root_causes),
            "mitigate": len(view.settings),
            "severity": len(SEVERITIES),
            "service": 1 + len(view.service.components),
            "pins": len(view.pins),
        }.get(dialog, 1)
        index = min(max(0, index), max(0, count - 1))
        self._update_state(
            dialog_index=index,
            dialog_value=view.settings[index].current if dialog == "mitigate" and view.settings else "",
        )

    def _cycle_value(self, by: int) -> None:
        settings = self._view.settings
        if self._state.dialog == "mitigate" and settings:
            values = settings[self._state.dialog_index].values
            index = values.index(self._state.dialog_value) if self._state.dialog_value in values else 0
            self._update_state(dialog_value=values[(index + by) % len(values)])

    def _submit_dialog(self, *, stay: bool = False) -> None:
        """Submit the dialog's selection, and close the dialog unless `stay` is set."""
        view = self._view
        state = self._state
        match state.dialog:
            case "diagnose" if view.root_causes:
                line = f"diagnose {LETTERS[state.dialog_index]}"
            case "mitigate" if view.settings:
                setting = view.settings[state.dialog_index]
                if state.dialog_value == setting.current:
                    self._dashboard.show_toast(
                        f"{setting.name} is already {setting.current}; select another value with ← →"
                    )
                    return
                line = f"mitigate {setting.name} {state.dialog_value}"
            case "severity":
                line = f"severity {state.dialog_index + 1}"
            case "service" | "pins":
                line_id = LineId.parse(self._selected_pin()) if state.dialog == "pins" else None
                self._close_dialog()
                if line_id is not None:
                    self._show_line(line_id)
                return
            case "resolve" if not view.summary:
                self._store.dispatch(
                    r.PromptOpened(Prompt("resolve-summary:", "Summary:", "", hints(RESOLVE_SUMMARY_HINT)))
                )
                return
            case _:
                line = state.dialog  # the hint and resolve dialogs are named after their commands
        if self._execute_line(line) and not stay:
            self._close_dialog()
            if state.dialog == "diagnose" and view.detail_question and not view.detail:
                self._prompt_for_detail()

    def _selected_pin(self) -> str:
        """Return the pin that is selected in the list of pins, or "" if there are none."""
        targets = list(self._view.pins)
        return targets[min(self._state.dialog_index, len(targets) - 1)] if targets else ""

    def _unpin_selected(self) -> None:
        if self._state.dialog == "pins" and (target := self._selected_pin()):
            self._execute_line(f"unpin {target}")
            self._select_option(self._state.dialog_index)

    def dismiss_dialog(self) -> bool:
        """Close the dialog, so that an unbound key can act on the console. Return whether a dialog was open."""
        is_open = bool(self._state.dialog)
        if is_open:
            self._close_dialog()
        return is_open

    def _close_dialog(self) -> None:
        pane = self._state.previous_pane
        self._update_state(dialog="")
        self._store.dispatch(r.PaneChosen(1, to=pane))

    def _prompt_for_update(self) -> None:
        if self._require_page():
            self._store.dispatch(r.PromptOpened(Prompt("update:", "Status update:", "", hints(UPDATE_HINT))))

    def _prompt_for_detail(self) -> None:
        view = self._view
        if not view.detail_question:
            self._dashboard.show_toast("this drill asks for no detail")
            return
        preview = hints(view.detail_question, DETAIL_HINT)
        self._store.dispatch(r.PromptOpened(Prompt("detail:", "Detail:", view.detail, preview)))

    def _on_text_key(self, command: str, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key in a prompt for free text. Enter submits the text as the argument of `command`."""
        if key != "enter":
            self._store.dispatch(r.PromptKeyTyped(key, character))
            return
        self._store.dispatch(r.PromptClosed())
        if prompt.value.strip():
            self._execute_line(f"{command} {prompt.value.strip()}")

    def _on_resolve_summary_key(self, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key in the summary prompt that precedes resolving. An empty summary also resolves."""
        self._on_text_key("note", prompt, key, character)
        if key == "enter" and self._execute_line("resolve"):
            self._close_dialog()

    # ---- commands ---------------------------------------------------------------------------------------------------

    def _execute_typed_line(self, line: str) -> None:
        """Run a typed command. Queries open the matching pane or dialog; other commands go to the drill."""
        verb, rest = split_command(line)
        if verb in _QUERY_PANES:
            self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=_QUERY_PANES[verb]))
        elif verb in _QUERY_ACTIONS or (verb in _BARE_COMMAND_ACTIONS and not rest):
            self._handlers[(_QUERY_ACTIONS | _BARE_COMMAND_ACTIONS)[verb]]()
        elif verb == "find":
            self._show_log(rest, all_batches=True)
        elif verb == "log":
            process, _, text = rest.partition(" ")
            self._show_log(text.strip(), process)
        else:
            self._execute_line(line)

    def _write_post_mortem(self) -> None:
        try:
            self._dashboard.show_toast(f"wrote {self._drill.write_post_mortem()}")
        except OSError as error:
            self._dashboard.show_toast(f"cannot write {error.filename}: {error.strerror}", bad=True)
