"""The drill controller: handles keys on the on-call console, in its dialogs and in the debrief.

Invariants:
- Everything that the trainee does to the drill is a command, so keys, the `:` prompt and scripts share one grammar.
- The screen shows the effect of a command only after the drill has reported it.
"""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from scenarios.drill.model.actions import NO_SHELL, Verb
from scenarios.drill.prompt.queries import split_command
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.console_context import ConsoleContext, Drill
from tui.modes.drill.dialog_controls import DialogControls
from tui.modes.drill.log_controls import LogControls
from tui.modes.drill.panes import (
    alerts,
    changes,
    dialog,
    grouped_log,
    log,
    metrics,
    mitigations,
    processes,
    review,
    root_cause,
    score,
    timeline,
)
from tui.modes.drill.panes.rendering import is_log_filtered, is_log_grouped, selected_item_index
from tui.modes.drill.reducer import anchor_selection, clear_stale_selection, sync_with_drill
from tui.modes.drill.state import ALERTS_PANE, CHANGES_PANE, METRICS_PANE, PROCESSES_PANE
from tui.modes.drill.view import DrillView
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Click, Context, Controller, QuitNotice, QuitOption
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.shell.input.prompts import CommandLine
from tui.state import UiState, hints
from tui.widgets.drawing.spans import text_of

# A *query* is a command that only displays something. These map each query to the pane that it focuses, or to the
# action that it triggers.
_QUERY_PANES = {"alerts": ALERTS_PANE, "metrics": METRICS_PANE, "changes": CHANGES_PANE, "ps": PROCESSES_PANE}
_QUERY_ACTIONS = {"settings": "mitigate", "causes": "diagnose", "service": "service", "pins": "list-pins"}
# Maps a command that was typed without its argument to the action that asks for the argument.
_BARE_COMMAND_ACTIONS: dict[str, str] = {
    Verb.SEVERITY: "severity",
    Verb.UPDATE: "status-update",
    Verb.ANSWER: "answer",
    Verb.DETAIL: "write-detail",
    Verb.UNPIN: "list-pins",
    Verb.SHELL: "open-shell",
}
ALL_LINES = 1_000_000_000  # more than any pane has
# Text panes, which scroll instead of having a selected row.
SCROLLING_PANES = {
    "alerts": alerts.rows,
    "review": review.rows,
    "debrief_timeline": timeline.rows,
    "score": score.rows,
    "root_cause": root_cause.rows,
    "mitigations": mitigations.rows,
}
# The panes with selectable items, and the function that finds the item in a clicked row.
_ITEM_FINDERS = {
    "console_dialog": dialog.item_at,
    "log": log.item_at,
    "batch_metrics": metrics.item_at,
    "changes": changes.item_at,
}


class DrillController(Controller):
    """Handles keys and typed commands, by changing the selection or by submitting a command to the drill."""

    def __init__(self, context: Context, drill: Drill) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._drill = drill
        drill.on_change = self._on_view_changed
        self._requested_batch = 0  # number of the older batch whose log was last requested
        self._console = ConsoleContext(context, drill)
        self._log = LogControls(self._console)
        self._dialogs = DialogControls(self._console, self._log)
        store.listen(self._log.request_search)
        self._command_line = CommandLine(
            store,
            dashboard,
            "drill:",
            label=lambda: ":",
            complete=drill.list_completions,
            preview=lambda text: hints(*drill.explain_command(text)),
            run_command=self._execute_typed_line,
            has_menu=False,
        )
        self.prompts = {
            "drill:": self._command_line.handle_key,
            "summary:": partial(self._dialogs.on_text_key, "note"),
            "update:": partial(self._dialogs.on_text_key, "update"),
            "answer:": partial(self._dialogs.on_text_key, "answer"),
            "detail:": partial(self._dialogs.on_text_key, "detail"),
            "resolve-summary:": self._dialogs.on_resolve_summary_key,
        }
        self._handlers: dict[str, Callable[[], None]] = {
            "acknowledge": self._acknowledge,
            "diagnose": partial(self._dialogs.open_dialog, "diagnose"),
            "mitigate": partial(self._dialogs.open_dialog, "mitigate"),
            "hint": partial(self._dialogs.open_dialog, "hint"),
            "resolve": partial(self._dialogs.open_dialog, "resolve"),
            "severity": partial(self._dialogs.open_dialog, "severity"),
            "service": partial(self._dialogs.open_dialog, "service"),
            "list-pins": partial(self._dialogs.open_dialog, "pins"),
            "status-update": self._dialogs.prompt_for_update,
            "answer": self._dialogs.prompt_for_answer,
            "roll-back": self._roll_back,
            "open-shell": self._open_shell,
            "write-detail": self._dialogs.prompt_for_detail,
            "unpin": self._dialogs.unpin_selected,
            "search": self._log.open_search_prompt,
            "pin-line": self._log.toggle_pin,
            "all-lines": self._log.toggle_grouping,
            "restart-process": self._restart,
            "follow": self._filter_log_by_selection,
            "first-line": lambda: self.move_selection(-ALL_LINES),
            "previous-batch": partial(self._log.show_other_batch, -1),
            "next-batch": partial(self._log.show_other_batch, 1),
            "drill-command": self._command_line.open,
            "submit-dialog": self._dialogs.submit_dialog,
            "apply-and-stay": lambda: (
                self._dialogs.submit_dialog(keep_open=True) if self._console.state.dialog == "mitigate" else None
            ),
            "previous-value": partial(self._dialogs.cycle_value, -1),
            "next-value": partial(self._dialogs.cycle_value, 1),
            "write-summary": self._dialogs.prompt_for_summary,
            "close-dialog": self._dialogs.close_dialog,
            "post-mortem": self._write_post_mortem,
            "repeat-drill": self.enter,
        }

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        view = self._console.view
        return anchor_selection(sync_with_drill(clear_stale_selection(before, ui), view), view)

    def row_text(self) -> str:
        return selected_text(self._console.view, self._store.ui)

    def title(self) -> str:
        """Return the terminal title. It must not reveal the incident, which the trainee has to identify."""
        return f"{APP_NAME} drill"

    def quit_notice(self) -> QuitNotice:
        view = self._console.view
        if not view.in_progress:
            return QuitNotice()
        explanation = "View answer also ends the drill, and opens the debrief."
        show_answer = QuitOption(
            "answer", "v", "View answer", "Answer", "view the answer", explanation, self._drill.end_early, lambda: False
        )
        return QuitNotice(
            f"The drill will end early{', and its result will be saved' if view.pages else ''}.", show_answer
        )

    def _on_view_changed(self, view: DrillView) -> None:
        """Show the drill's new state, ring the bell for an unacknowledged page, and load the selected batch's log."""
        if len(view.pages) > len(self._console.view.pages) and view.acknowledged_s is None:
            self._dashboard.bell()
        self._store.set_mode_view(view)
        batch = view.shown_batch(self._console.state.batch) if self._console.state.batch else None
        if (
            batch is not None
            and batch.state != BatchState.RUNNING
            and not batch.observation.lines
            and self._requested_batch != batch.number
        ):
            self._requested_batch = batch.number
            self._dashboard.run_in_background(self._drill.load_batch(batch.number), "read")

    def enter(self) -> None:
        """Start a drill."""
        self._dashboard.run_in_background(self._drill.run(), "drill")

    def run_action(self, action: Action, key: str = "") -> None:
        if action.name == "select-severity":
            if self._console.state.dialog == "severity" and key:
                self._dialogs.select_option(int(key) - 1)
        elif action.name != "select-root-cause":
            self._handlers[action.name]()
        elif self._console.state.dialog == "diagnose" and key:
            self._dialogs.select_root_cause(key[-1].upper())

    def _open_shell(self) -> None:
        if self._console.view.has_shell:
            self._dashboard.lend_terminal(self._drill.open_shell)
        else:
            self._dashboard.show_toast(NO_SHELL, bad=True)

    def _acknowledge(self) -> None:
        self._console.execute("ack")

    def move_selection(self, by: int) -> None:
        """Move the selection in the open dialog or the focused pane, or scroll a text pane."""
        store = self._store
        state = self._console.state
        if state.dialog:
            self._dialogs.select_option(state.dialog_index + by)
        elif self._dashboard.focused_pane() in SCROLLING_PANES:
            self._scroll(by)
        elif self._dashboard.focused_pane() == "log" and not is_log_grouped(store.ui):
            self._log.move(by)
        elif names := self._selectable_row_names():
            selected = (
                changes.selected_index(self._console.view, store.ui)
                if self._dashboard.focused_pane() == "changes"
                else selected_item_index(store.ui, names)
            )
            self._console.update_state(selected_item=names[min(max(0, selected + by), len(names) - 1)])

    def click(self, click: Click) -> None:
        """Select the clicked item, if its pane has the focus."""
        view = self._console.view
        ui = self._store.ui
        if click.pane != self._dashboard.focused_pane() or ui.prompt is not None:
            return
        for pane in self._dashboard.visible_panes(click.pane):
            size = pane.content_width, pane.content_height
            if click.pane == "processes" and (name := processes.name_at(view, ui, *size, click.column, click.line)):
                self._console.update_state(selected_item=name)
            index = _ITEM_FINDERS[click.pane](view, ui, *size, click.line - 1) if click.pane in _ITEM_FINDERS else None
            if index is None:
                continue
            if self._console.state.dialog:
                self._dialogs.select_option(index)
            elif click.pane == "log" and not is_log_grouped(ui):
                self._log.move(index - log.selected_index(log.matching_entries(view, ui), ui))
            else:
                self._console.update_state(selected_item=self._selectable_row_names()[index])

    def _scroll(self, by: int) -> None:
        """Scroll the focused pane, stopping at the end so that scrolling back takes effect at once."""
        view = self._console.view
        ui = self._store.ui
        name = self._dashboard.focused_pane()
        for row_pane in self._dashboard.visible_panes(name):
            lines = SCROLLING_PANES[name](view, replace(ui, scroll=0), row_pane.content_width, ALL_LINES)
            self._store.dispatch(r.Scrolled(min(by, max(0, len(lines) - row_pane.content_height) - ui.scroll)))

    def jump_to_newest(self) -> None:
        """Select the last row. In the log of the newest batch, also resume following new lines."""
        self.move_selection(ALL_LINES)
        newest = self._console.view.batches[-1:]
        if self._dashboard.focused_pane() == "log" and newest and self._console.state.batch == newest[0].number:
            self._console.update_state(batch=0, shows_lines=True, selected_line_id="")

    def _selectable_row_names(self) -> list[str]:
        """Return the names of the selectable rows in the focused pane."""
        view = self._console.view
        ui = self._store.ui
        match self._dashboard.focused_pane():
            case "batch_metrics":
                return [metric.name for metric in metrics.sorted_event_trends(view)]
            case "processes":
                return processes.list_names(view, ui)
            case "changes":
                return changes.change_ids(view)
            case "log" if is_log_grouped(ui):
                return [group.pattern for group in grouped_log.list_groups(view)]
        return []

    def handle_escape(self) -> bool:
        """Clear the log filter, or else return to the grouped log. Return whether the key was used."""
        if self._store.ui.zoom:
            return False
        if is_log_filtered(self._store.ui) and self._dashboard.focused_pane() != "processes":
            self._store.dispatch(r.FilterChanged(""))
            self._console.update_state(process_filter="", selected_line_id="")
            return True
        if self._console.state.batch or self._console.state.shows_lines:
            self._console.update_state(batch=0, shows_lines=False, selected_line_id="")
            return True
        return False

    def _filter_log_by_selection(self) -> None:
        """Filter the log by the selected metric or process, or by an ID in the selected log line."""
        ui = self._store.ui
        names = self._selectable_row_names()
        match self._dashboard.focused_pane():
            case "batch_metrics" if names:
                self._log.filter_by_event(names[selected_item_index(ui, names)])
            case "processes" if names:
                self._log.keep_current_batch()
                self._log.show_log(process=names[selected_item_index(ui, names)])
            case "log" if is_log_grouped(ui):
                self._log.open_group()
            case "log":
                self._log.filter_by_selected_id()
            case _:
                self._log.show_log()

    def _restart(self) -> None:
        """Restart the selected process. If the process list is not focused, only focus it."""
        if self._store.ui.pane != PROCESSES_PANE:
            self._console.focus(PROCESSES_PANE)
            self._dashboard.show_toast("select a process with ↑ ↓, then press r to restart it")
        elif names := self._selectable_row_names():
            self._console.execute(f"restart {names[selected_item_index(self._store.ui, names)]}")

    def _roll_back(self) -> None:
        """Roll back the selected release. If the list of changes is not focused, only focus it."""
        view = self._console.view
        if view.has_shell:
            self._dashboard.show_toast("press ! to undo a change in the shell")
            return
        if self._store.ui.pane == CHANGES_PANE and view.changes:
            change = view.changes[changes.selected_index(view, self._store.ui)]
            if change.author == "release":
                self._console.execute(f"rollback {view.release_ids[change.text]}")
                return
        else:
            self._console.focus(CHANGES_PANE)
        self._dashboard.show_toast("select a release with ↑ ↓, then press b to roll it back")

    def dismiss_dialog(self) -> bool:
        """Close the dialog, so that the console can handle a key instead. Return whether a dialog was open."""
        is_open = bool(self._console.state.dialog)
        if is_open:
            self._dialogs.close_dialog()
        return is_open

    def _execute_typed_line(self, line: str) -> None:
        """Run a typed command. Queries open the matching pane or dialog; other commands go to the drill."""
        verb, rest = split_command(line)
        if verb in _QUERY_PANES:
            self._console.focus(_QUERY_PANES[verb])
        elif verb == "settings" and self._console.view.has_shell:
            advice = "ask the operator" if self._console.view.has_operator else "press ! for a shell"
            self._dashboard.show_toast(f"a server drill has no settings; {advice}", bad=True)
        elif verb in _QUERY_ACTIONS or (verb in _BARE_COMMAND_ACTIONS and not rest):
            self._handlers[(_QUERY_ACTIONS | _BARE_COMMAND_ACTIONS)[verb]]()
        elif verb == "find":
            self._log.show_log(rest, all_batches=True)
        elif verb == "log":
            process, _, text = rest.partition(" ")
            self._log.show_log(text.strip(), process)
        else:
            self._console.execute(line)

    def _write_post_mortem(self) -> None:
        try:
            self._dashboard.show_toast(f"wrote {self._drill.write_post_mortem()}")
        except OSError as error:
            self._dashboard.show_toast(f"cannot write {error.filename}: {error.strerror}", bad=True)


def selected_text(view: DrillView, ui: UiState) -> str:
    """Return the selected log line, or the root cause in the debrief."""
    if view.debrief is not None:
        return text_of(root_cause.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))
    entry = log.selected_entry(view, ui)
    if is_log_grouped(ui) and (group := grouped_log.selected_group(view, ui)) is not None:
        entry = group.latest
    return f"{entry.reference} {entry.line.level} {entry.line.message}" if entry is not None else ""
