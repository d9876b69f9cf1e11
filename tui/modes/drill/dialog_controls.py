"""Handles the keys of the dialogs and text prompts on the console.

In a dialog, the trainee selects or confirms something, such as a root cause, a mitigation or a severity. In a prompt,
the trainee types free text, such as a status update. Submitting either normally executes a drill command.
"""

from scenarios.drill.model.actions import LineId
from scenarios.drill.trainee.overview import SEVERITIES
from tui.modes.drill.console_context import ConsoleContext
from tui.modes.drill.log_controls import LogControls
from tui.modes.drill.panes.dialog import CHOICE_LETTERS
from tui.modes.drill.state import NO_SELECTION, Dialog
from tui.shell import reducer as r
from tui.state import Prompt, hints

# The help text of each prompt.
RESOLVE_SUMMARY_HINT = "Optional: state the root cause. Press enter to resolve or esc to go back."
SUMMARY_HINT = "Summarize the incident in one sentence. Press enter to save or esc to cancel."
UPDATE_HINT = "State the impact and what you are doing about it. Press enter to post or esc to cancel."
DETAIL_HINT = "Type the name shown in LOG or CHANGES. Press enter to save, or esc to answer later."


class DialogControls:
    """Opens dialogs and prompts, and submits what the trainee selects or types in them."""

    def __init__(self, console: ConsoleContext, log_controls: LogControls) -> None:
        self._console = console
        self._store = console.store
        self._dashboard = console.dashboard
        self._log = log_controls

    def open_dialog(self, dialog: Dialog) -> None:
        """Open a dialog, and remember the focused pane so that closing the dialog can restore it."""
        view = self._console.view
        pane = self._store.ui.pane
        if dialog in ("hint", "resolve", "severity") and not self._require_page():
            return
        if dialog == "mitigate" and view.has_shell:
            self._dashboard.show_toast("press ! to repair the servers in the shell")
            return
        # These dialogs ask for a judgement, so they preselect only the trainee's own earlier answer.
        answers = {"diagnose": view.diagnosis_index, "severity": view.severity - 1 if view.severity else None}
        index = answers.get(dialog, 0)
        self._store.dispatch(r.PaneChosen(1, to=1))
        self._console.update_state(dialog=dialog, previous_pane=pane, dialog_index=NO_SELECTION)
        if index is not None:
            self.select_option(index)

    def _require_page(self) -> bool:
        """Return whether an alert has paged the trainee yet, and show a notice if not."""
        if not self._console.view.pages:
            self._dashboard.show_toast("you have not been paged yet")
        return bool(self._console.view.pages)

    def select_option(self, index: int) -> None:
        """Select option number `index` of the open dialog. If the option is a setting, preselect its current value."""
        view = self._console.view
        dialog = self._console.state.dialog
        count = {
            "diagnose": len(view.root_causes),
            "mitigate": len(view.settings),
            "severity": len(SEVERITIES),
            "service": 1 + len(view.service.components),
            "pins": len(view.pins),
        }.get(dialog, 1)
        index = min(max(0, index), max(0, count - 1))
        self._console.update_state(dialog_index=index, dialog_value="")

    def select_root_cause(self, letter: str) -> None:
        """In the diagnose dialog, select the candidate root cause that is labelled `letter`."""
        offered = CHOICE_LETTERS[: len(self._console.view.root_causes)]
        if letter in offered:
            self.select_option(offered.index(letter))
        else:
            self._dashboard.show_toast(f"there is no root cause {letter}; press A to {offered[-1:]}", bad=True)

    def cycle_value(self, offset: int) -> None:
        """In the mitigate dialog, select the setting's next value (1) or its previous one (-1)."""
        settings = self._console.view.settings
        if self._console.state.dialog == "mitigate" and settings:
            setting = settings[self._console.state.dialog_index]
            selected = self._console.state.dialog_value or setting.current
            index = setting.values.index(selected) if selected in setting.values else -(offset > 0)
            value = setting.values[(index + offset) % len(setting.values)]
            self._console.update_state(dialog_value="" if value == setting.current else value)

    def submit_dialog(self, *, keep_open: bool = False) -> None:
        """Submit the dialog's selection, and close the dialog unless `keep_open` is set."""
        view = self._console.view
        state = self._console.state
        match state.dialog:
            case "diagnose" | "severity" if state.dialog_index == NO_SELECTION:
                self._dashboard.show_toast("nothing is selected; select an option with its key or with ↑ ↓")
                return
            case "diagnose" if view.root_causes:
                line = f"diagnose {CHOICE_LETTERS[state.dialog_index]}"
            case "mitigate" if view.settings:
                setting = view.settings[state.dialog_index]
                if state.dialog_value in ("", setting.current):
                    self._dashboard.show_toast(
                        f"{setting.name} is already {setting.current}; select another value with ← →"
                        if setting.current
                        else f"select a value for {setting.name} with ← →"
                    )
                    return
                line = f"mitigate {setting.name} {state.dialog_value}"
            case "severity":
                line = f"severity {state.dialog_index + 1}"
            case "service" | "pins":
                line_id = LineId.parse(self._selected_pin()) if state.dialog == "pins" else None
                self.close_dialog()
                if line_id is not None:
                    self._log.show_line(line_id)
                return
            case "resolve" if not view.summary:
                self._store.dispatch(
                    r.PromptOpened(Prompt("resolve-summary:", "Summary:", "", hints(RESOLVE_SUMMARY_HINT)))
                )
                return
            case _:
                line = state.dialog  # the hint and resolve dialogs are named after their commands
        if not self._console.execute(line):
            return
        if keep_open:
            self._console.update_state(dialog_value="")
        else:
            self.close_dialog()
            if state.dialog == "diagnose" and view.detail_question and not view.detail_answer:
                self.prompt_for_detail()

    def _selected_pin(self) -> str:
        """Return the ID of the selected pin, or "" if there are no pins."""
        targets = list(self._console.view.pins)
        return targets[min(self._console.state.dialog_index, len(targets) - 1)] if targets else ""

    def unpin_selected(self) -> None:
        """In the pins dialog, remove the selected log line from the evidence."""
        if self._console.state.dialog == "pins" and (target := self._selected_pin()):
            self._console.execute(f"unpin {target}")
            self.select_option(self._console.state.dialog_index)

    def close_dialog(self) -> None:
        pane = self._console.state.previous_pane
        self._console.update_state(dialog="")
        self._store.dispatch(r.PaneChosen(1, to=pane))

    def prompt_for_summary(self) -> None:
        """Ask for a one-sentence summary of the incident."""
        summary = self._console.view.summary
        self._store.dispatch(r.PromptOpened(Prompt("summary:", "Summary:", summary, hints(SUMMARY_HINT))))

    def prompt_for_update(self) -> None:
        """Ask for a status update, if the trainee has been paged."""
        if self._require_page():
            self._store.dispatch(r.PromptOpened(Prompt("update:", "Status update:", "", hints(UPDATE_HINT))))

    def prompt_for_answer(self) -> None:
        """Ask for the answer to the stakeholder's oldest open question."""
        if questions := self._console.view.open_questions:
            self._store.dispatch(r.PromptOpened(Prompt("answer:", "Reply:", "", hints(questions[0].prompt))))
        else:
            self._dashboard.show_toast("no stakeholder is waiting for an answer")

    def prompt_for_detail(self) -> None:
        """Ask for the detail of the diagnosis."""
        view = self._console.view
        if not view.detail_question:
            self._dashboard.show_toast("this drill has no detail question")
            return
        preview = hints(view.detail_question, DETAIL_HINT)
        self._store.dispatch(r.PromptOpened(Prompt("detail:", "Detail:", view.detail_answer, preview)))

    def on_text_key(self, command: str, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key in a prompt for free text. Enter submits the text as the argument of `command`."""
        if key != "enter":
            self._store.dispatch(r.PromptKeyTyped(key, character))
            return
        self._store.dispatch(r.PromptClosed())
        if prompt.value.strip():
            self._console.execute(f"{command} {prompt.value.strip()}")

    def on_resolve_summary_key(self, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key in the prompt that asks for a missing summary when the trainee resolves the incident.

        Enter resolves the incident, even if the summary is empty.
        """
        self.on_text_key("note", prompt, key, character)
        if key == "enter" and self._console.execute("resolve"):
            self.close_dialog()
