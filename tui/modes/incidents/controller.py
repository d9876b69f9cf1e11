"""Handles the keys and commands of the two incident screens: the catalog of incidents, and the run screen.

The run screen shows one run of each variant of the selected incident. Commands go to the run of the selected variant.

Invariants:
- A command is not reported as done until the run responds.
- A key acts on the incident that was selected when it was pressed, even if loading or a run is in progress.
"""

from collections.abc import Callable
from functools import cached_property, partial
from pathlib import Path

from cluster.commands import parse
from cluster.core.errors import UsageError
from scenarios.records.outcome import variant_name
from scenarios.watch.messages import AS_PLANNED, NO_FAULT
from tui.modes.incidents import commands
from tui.modes.incidents.copy_text import format_focused_pane
from tui.modes.incidents.editor_prompt import EDITOR_PROMPT_KIND, EditorPrompt
from tui.modes.incidents.reducer import SelectionChanged, VariantChosen, apply_view_change, reconcile_selection
from tui.modes.incidents.search import SEARCH_PROMPT_KIND, IncidentSearch
from tui.modes.incidents.setting_values import value_cycle
from tui.modes.incidents.state import (
    BROKEN,
    DIFFERENCES_PANE,
    FIXED,
    PANE_BY_VARIANT,
    PICTURE_PANE,
    SETTINGS_PANE,
    VARIANT_BY_PANE,
    VARIANTS,
    IncidentState,
)
from tui.modes.incidents.summary import describe_interrupted_runs, summarize_verdicts
from tui.modes.incidents.view import IncidentView
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Context, Controller, QuitNotice, QuitOption
from tui.shell.input.prompts import CommandLine, PausePrompt
from tui.state import HOME_SCREEN, StatusText, UiState
lazy from tui.modes.incidents.panes import broken, differences, fixed, scrolling
lazy from tui.modes.incidents.runs import IncidentRuns, RunDefaults

SCREENS = ("incidents", "run")
TABLE_PANES = (*VARIANTS, "differences")  # the panes whose table scrolls when the pane is zoomed (maximized)


class IncidentController(Controller):
    """Handles the actions, cursor movement and prompts of the incident screens."""

    def __init__(self, context: Context, runs_dir: Path, defaults: RunDefaults | None) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._runs_dir = runs_dir
        self._defaults = defaults
        self._pause_prompt = PausePrompt(store, "run-pause", self.send_command)
        self._command_line = CommandLine(
            store,
            dashboard,
            "run:",
            label=lambda: f"{variant_name(self._state.variant)}:",
            complete=lambda text: commands.complete_command(self._view, self._state.variant, text),
            preview=lambda text: commands.preview_command(self._view, self._state.variant, text),
            run_command=self.send_command,
        )
        self._search = IncidentSearch(store, self._select_incident)
        self._editor_prompt = EditorPrompt(store, dashboard, self.send_command)
        self.prompts = {
            SEARCH_PROMPT_KIND: self._search.handle_key,
            "run-pause": self._pause_prompt.handle_key,
            "run:": self._command_line.handle_key,
            EDITOR_PROMPT_KIND: self._editor_prompt.handle_key,
        }

    @cached_property
    def runs(self) -> IncidentRuns:
        """The incident loader and runner. It is created on first use, because its import would slow down startup."""
        return IncidentRuns(
            self._runs_dir,
            self.publish,
            lambda text, is_error: self._dashboard.show_toast(text, bad=is_error),
            self._defaults or RunDefaults(),
        )

    @property
    def _view(self) -> IncidentView:
        return self._store.mode_view(IncidentView)

    @property
    def _state(self) -> IncidentState:
        return self._store.ui.mode_state(IncidentState)

    def publish(self, view: IncidentView) -> None:
        """Publish a new view, and update the UI state that depends on it."""
        self._store.set_mode_view(view, apply_view_change(self._store.ui, self._view, view))

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        return reconcile_selection(ui, self._view) if ui.screen in SCREENS else ui

    async def close(self) -> None:
        if "runs" in vars(self):
            await self.runs.close()

    # ---- text for the shell -----------------------------------------------------------------------------------------

    def row_text(self) -> str:
        pane = self._dashboard.focused_pane()
        if pane == "incident_verdict" and (records := self._selected_violation_records()):
            outcome = self._view.runs[self._state.variant].outcome
            assert outcome is not None, "only a finished run has records"
            evidence = outcome.violations.evidence
            violation = evidence[min(self._state.violation_index, len(evidence) - 1)]
            return "\n".join((violation.text, *(f"{where} {record}" for where, record in records)))
        return format_focused_pane(pane, self._view, self._store.ui)

    def title(self) -> str:
        text = summarize_verdicts(self._view)
        return f"{APP_NAME}: {text}" if text else APP_NAME

    def background_title(self) -> str:
        """Return a terminal title that overrides `title` while a run is in progress, or ""."""
        running = self._view.running_view
        if running is None or running.incident is None:
            return ""
        return f"{APP_NAME}: {running.incident.short_name} {'waiting for input' if running.awaits_input else 'running'}"

    def quit_notice(self) -> QuitNotice:
        if self._view.running_view is None:
            return QuitNotice()
        wait = QuitOption(
            name="wait",
            key="w",
            label="Wait, then quit",
            short_label="Wait",
            hint="wait",
            explanation="Press w to wait for the verdict and then quit.",
            begin=lambda: self._dashboard.show_toast(
                "waiting for the verdict before quitting; press q for other options"
            ),
            is_done=lambda: self._view.running_view is None,
        )
        return QuitNotice(describe_interrupted_runs(self._view), wait)

    # ---- navigation -------------------------------------------------------------------------------------------------

    def enter(self) -> None:
        """Switch to this mode and show the catalog, or the run screen if a run is waiting for the user."""
        running = self._view.running_view
        if self._store.ui.screen not in SCREENS:
            self._store.set_ui_fields(status=StatusText())  # the last action belongs to the previous mode
            # This applies only when coming from another mode, so that the user can still leave the run screen.
            if running is not None and running.awaits_input:
                self._store.dispatch(SelectionChanged("slug", running.slug))
                self._load_selected_incident()
                self._show_screen("run")
                return
        self._select_initial_incident()
        self._show_screen("incidents")
        self._dashboard.run_in_background(self._load_catalog(), "list")

    def start_initial_run(self, variant: str, settings: tuple[str, ...], *, without: tuple[str, ...] = ()) -> None:
        """Start one run immediately, for `run --watch`.

        `settings` are given as NAME=VALUE. `without` names the parts to leave out: "faults", "workload" or both.
        """
        self._select_initial_incident()
        slug = self._state.slug

        async def begin() -> None:
            await self._load_catalog()
            for assignment in settings:
                name, _, value = assignment.partition("=")
                self.runs.override_setting(slug, variant, name, value)
            await self.runs.run(slug, (variant,), without=without)

        self._dashboard.run_in_background(begin(), "watch")

    def show_stored_run(self, run_dir: Path) -> None:
        """Show a stored run from its directory."""

        async def open_run() -> None:
            await self.runs.load_catalog()
            await self.runs.show_run_dir_with_counterpart(run_dir)
            self._store.dispatch(SelectionChanged("slug", self._view.slug))
            self._store.dispatch(VariantChosen(next(iter(self._view.runs))))

        self._dashboard.run_in_background(open_run(), "visit")

    def _select_initial_incident(self) -> None:
        """Select an incident before the catalog has loaded, so that the next key already has a target."""
        self.runs.publish_preliminary_catalog()
        catalog = self._view.catalog
        if self._state.slug not in {entry.slug for entry in catalog}:
            self._store.dispatch(SelectionChanged("slug", catalog[0].slug))
        self.runs.select(self._state.slug)

    async def _load_catalog(self) -> None:
        await self.runs.load_catalog()
        await self.runs.load_stored_runs(self._state.slug)

    def handle_escape(self) -> bool:
        """Go from a run to the catalog, or from the catalog to a running lab. Return whether the screen changed."""
        if self._store.ui.zoom:
            return False
        if self._store.ui.screen == "run":
            self.enter()
            return True
        if self._store.ui.screen == "incidents" and self._store.ui.has_lab:
            self._show_screen(HOME_SCREEN)
            return True
        return False

    def _show_screen(self, screen: str) -> None:
        if self._store.ui.screen != screen:
            self._store.dispatch(r.ScreenChosen(screen, 1))

    # ---- selection --------------------------------------------------------------------------------------------------

    def move_selection(self, by: int) -> None:
        """Move the focused pane's cursor among incidents, settings, violations or processes, or scroll its table."""
        ui = self._store.ui
        view = self._view
        if ui.screen == "incidents":
            if self._dashboard.focused_pane() == "incident_details":
                self._store.dispatch(r.Scrolled(by))
            else:
                self._step_through("slug", tuple(entry.slug for entry in view.catalog), by)
                self._load_selected_incident()
        elif self._scroll_table_down(by):
            return
        elif self._dashboard.focused_pane() == "incident_settings":
            self._step_through("setting", tuple(setting.name for setting in view.settings), by)
        elif self._dashboard.focused_pane() == "incident_verdict":
            outcome = view.runs[self._state.variant].outcome if self._state.variant in view.runs else None
            count = len(outcome.violations.evidence) if outcome is not None else 0
            self._store.dispatch(
                SelectionChanged("violation_index", min(max(0, self._state.violation_index + by), max(0, count - 1)))
            )
        else:
            self._step_through("process", view.process_names(self._state.variant), by)

    def scroll_up(self, lines: int) -> None:
        """Scroll the catalog's details pane, or the run screen's zoomed table."""
        if self._store.ui.screen == "run":
            self._scroll_table_down(-lines)
        else:
            self._store.dispatch(r.Scrolled(-lines))

    def jump_to_newest(self) -> None:
        """Handle the end key. In a zoomed table, it jumps to the last row."""
        if not self._scroll_table_down(r.SCROLL_MAX):
            super().jump_to_newest()

    def _scroll_table_down(self, row_count: int) -> bool:
        """Scroll a zoomed table. Return False if the focused pane has no rows to scroll to."""
        ui = self._store.ui
        name = self._dashboard.focused_pane()
        if not ui.zoom or name not in TABLE_PANES or not (sizes := self._dashboard.visible_panes(name)):
            return False
        rows = {BROKEN: broken.rows, FIXED: fixed.rows, "differences": differences.rows}[name]
        # The furthest offset that this key can reach. It is at least 1, to find out whether the pane scrolls at all.
        limit = max(1, ui.scroll, ui.scroll + row_count)
        last = scrolling.find_last_offset(
            lambda at: rows(self._view, at, sizes[0].content_width, sizes[0].content_height), ui, limit
        )
        offset = min(max(0, min(ui.scroll, last) + row_count), last)
        self._store.dispatch(r.Scrolled(offset - ui.scroll))
        return last > 0

    def move_focus(self, by: int) -> None:
        """Move the focus by `by` panes. The run screen has one pane per variant; skip the unselected variant's pane."""
        count = self._dashboard.pane_count()
        index = self._store.ui.pane
        for _ in range(count):
            index = (index - 1 + by) % max(1, count) + 1
            if self._store.ui.screen != "run" or VARIANT_BY_PANE.get(index) in (None, self._state.variant):
                break
        self._focus(index)

    def _focus(self, pane: int) -> None:
        self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=pane))

    def _toggle_evidence(self) -> None:
        evidence = PANE_BY_VARIANT[self._state.variant] if self._view.differences is None else DIFFERENCES_PANE
        self._focus(evidence if self._store.ui.pane == PICTURE_PANE else PICTURE_PANE)

    def _select_incident(self, slug: str) -> None:
        self._store.dispatch(SelectionChanged("slug", slug))
        self._load_selected_incident()

    def _load_selected_incident(self) -> None:
        switched = self._view.slug != self._state.slug
        self.runs.select(self._state.slug)
        if switched:
            # Selections and the last action belong to the previous incident, even where names match.
            self._store.dispatch(SelectionChanged("process", ""))
            self._store.dispatch(SelectionChanged("setting", ""))
            self._store.set_ui_fields(status=StatusText())
        self._dashboard.run_in_background(self.runs.load_stored_runs(self._state.slug), "look")

    def _step_through(self, field: str, choices: tuple[str, ...], offset: int) -> None:
        """Move a selection by `offset` places in `choices`. `field` names the selection in `IncidentState`."""
        current = getattr(self._state, field)
        if choices:
            index = choices.index(current) + offset if current in choices else 0
            self._store.dispatch(SelectionChanged(field, choices[min(max(0, index), len(choices) - 1)]))

    # ---- actions ----------------------------------------------------------------------------------------------------

    def run_action(self, action: Action, key: str = "") -> None:
        self._action_handlers()[action.name]()

    def _action_handlers(self) -> dict[str, Callable[[], None]]:
        return {
            "incidents": self.enter,
            "open": self._open_selected_incident,
            "find-incident": self._search.open,
            "run-broken": partial(self.start_runs, (BROKEN,)),
            "run-fixed": partial(self.start_runs, (FIXED,)),
            "run-both": partial(self.start_runs, VARIANTS),
            "run-first": partial(self.start_runs, VARIANTS),
            "run-manual": partial(self.start_runs, (BROKEN,), manual=True),
            "stop-run": self._stop_runs,
            "side-broken": partial(self._store.dispatch, VariantChosen(BROKEN)),
            "side-fixed": partial(self._store.dispatch, VariantChosen(FIXED)),
            "change-setting": self._cycle_setting,
            "toggle-evidence": self._toggle_evidence,
            "show-settings": partial(self._focus, SETTINGS_PANE),
            "records": self._show_details,
            "inject-fault": partial(self._answer_fault_prompt, AS_PLANNED, "inject fault"),
            "skip-fault": partial(self._answer_fault_prompt, NO_FAULT, "skip fault"),
            "act-pause": lambda: self._pause_prompt.open(self._state.process),
            "act-crash": partial(self._send_process_command, "crash"),
            "act-restart": partial(self._send_process_command, "restart"),
            "act-heal": partial(self._send_process_command, "heal"),
            "write": self._editor_prompt.open,
            "act-command": self._command_line.open,
        }

    def _open_selected_incident(self) -> None:
        """Show the run screen for the incident that is selected in the catalog."""
        self._show_screen("run")
        self._load_selected_incident()

    def _show_details(self) -> None:
        """Show more detail for the focused pane.

        From the pane that compares the two runs, focus the selected variant's pane. From any other pane, open the raw
        records of the selected violation.
        """
        if self._dashboard.focused_pane() == "differences":
            self._focus(PANE_BY_VARIANT[self._state.variant])
        elif records := self._selected_violation_records():
            self._dashboard.open("records", records)
        else:
            self._dashboard.show_toast("no records to show: this run has no violations", bad=True)

    def _selected_violation_records(self) -> list[tuple[str, str]]:
        """Return the raw records behind the selected violation."""
        return self.runs.violation_records(self._state.variant, self._state.violation_index)

    def start_runs(self, variants: tuple[str, ...], *, manual: bool = False) -> None:
        """Show the run screen and start the given variants. A `manual` run asks before each fault."""
        variant = self._state.variant if self._state.variant in variants else variants[0]
        self._show_screen("run")
        if self._store.ui.pane == SETTINGS_PANE:  # the settings are chosen, so show their effect
            self._focus(PICTURE_PANE)
        self._store.dispatch(VariantChosen(variant))
        self._store.set_ui_fields(status=StatusText())  # "for the next run" no longer applies
        self._dashboard.run_in_background(self.runs.run(self._state.slug, variants, manual=manual), "run")

    def _stop_runs(self) -> None:
        view = self._view
        if view.background_view is not None:
            self._dashboard.show_toast(
                f"{view.background_view.slug} is still running: select it and press s to stop it", bad=True
            )
        else:
            self._dashboard.run_in_background(self.runs.stop(), "end")

    def _cycle_setting(self) -> None:
        """Change the selected setting to its next value, in the current run or for the next one."""
        view = self._view
        setting = next((candidate for candidate in view.settings if candidate.name == self._state.setting), None)
        if setting is None:
            self._dashboard.show_toast("this incident has no settings", bad=True)
            return
        if view.accepts_commands(self._state.variant) and not setting.is_live:
            self._dashboard.show_toast(
                f"{setting.name} cannot change during a run: change it after the run ends", bad=True
            )
            return
        values = value_cycle(view, setting, self._state.variant)
        if view.accepts_commands(self._state.variant):
            self.send_command(f"set {setting.name} {values[0]}")
        else:
            self._set_first_valid_value(setting.name, values)

    def _set_first_valid_value(self, setting_name: str, values: tuple[str, ...]) -> None:
        """Set a setting for the next run to the first of `values` that is compatible with the other settings."""
        first_error = ""
        for value in values:
            try:
                self._set_for_next_run(setting_name, value)
            except UsageError as error:
                first_error = first_error or str(error)
            else:
                break
        if first_error:
            self._dashboard.show_toast(first_error, bad=True)

    def _set_for_next_run(self, name: str, value: str) -> None:
        variant = self._state.variant
        self.runs.override_setting(self._state.slug, variant, name, value)
        self._store.set_ui_fields(
            status=StatusText(f"the next {variant_name(variant)} run will use {name}={value}", f"{name}={value}")
        )

    def _answer_fault_prompt(self, answer: str, status_text: str) -> None:
        """Send `answer` (inject or skip the fault) to the waiting run. Show `status_text` in the status line."""
        self.runs.send_command(self._state.slug, self._state.variant, answer)
        self._store.set_ui_fields(
            status=StatusText(f"{status_text} ({variant_name(self._state.variant)})", status_text)
        )

    def _send_process_command(self, verb: str) -> None:
        self.send_command(f"{verb} {self._state.process}")

    def send_command(self, text: str) -> None:
        """Send a command to the selected run. If no run is in progress, `set` applies to the next run."""
        view = self._view
        try:
            words = text.replace("=", " ", 1).split()
            if (
                not view.accepts_commands(self._state.variant)
                and words[:1]
                and words[0].lower() == "set"
                and len(words) == 3
            ):
                self._set_for_next_run(words[1], words[2])
                return
            parse(text, commands.command_dialect(view, self._state.variant))
            self.runs.send_command(self._state.slug, self._state.variant, text)
            self._store.set_ui_fields(status=StatusText(f"{text} ({variant_name(self._state.variant)})", text))
        except UsageError as error:
            self._dashboard.show_toast(str(error), bad=True)
