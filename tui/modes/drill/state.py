"""The UI state of the drill mode."""

from typing import Literal

from scenarios.drill.model.log_lines import LogEntry
from tui.state import ModeState

CONSOLE_SCREEN = "console"  # the on-call console, as `UiState.screen` names it
NO_SELECTION = -1

# The panes of the console, in tab order.
CONSOLE_PANES = ("alerts", "processes", "batch_metrics", "changes", "log")
ALERTS_PANE = 1 + CONSOLE_PANES.index("alerts")
METRICS_PANE = 1 + CONSOLE_PANES.index("batch_metrics")
LOG_PANE = 1 + CONSOLE_PANES.index("log")
CHANGES_PANE = 1 + CONSOLE_PANES.index("changes")
PROCESSES_PANE = 1 + CONSOLE_PANES.index("processes")
DEBRIEF_PANES = ("review", "debrief_timeline", "score", "root_cause", "mitigations")

Dialog = Literal["diagnose", "mitigate", "hint", "resolve", "severity", "service", "pins"]


class DrillState(ModeState, frozen=True):
    """The selection and the open dialog of the on-call console.

    Attributes:
        dialog: The open dialog; "" for none.
        dialog_index: The selected line of the dialog, or `NO_SELECTION`.
        dialog_value: In the mitigate dialog, the new value for the selected setting; "" if none is chosen.
        selected_line_id: The id of the selected log line, as BATCH:FILE:LINE (`4:ledger/payd:12`); "" for the newest
            line.
        selected_line_copy: A copy of that line. It keeps the line on screen after newer search results have pushed it
            out of the list, or after its batch has run again.
        searches_all_batches: Whether the text filter applies to the whole drill instead of the displayed batch.
        selected_item: The key of the selected row in METRICS, CHANGES or the grouped log, or the name of the
            selected process.
        batch: The number of the displayed batch; 0 for the newest.
        shows_lines: Whether the log lists single lines even without a filter, instead of groups of repeated lines.
        process_filter: The process by which the log is filtered.
        previous_pane: The 1-based number of the pane that was focused before the dialog opened.
        shows_whole_review: Whether the debrief's review scrolls, instead of being shortened to fit the screen.
        disabled_actions: The names of the key actions that currently have no effect.
    """

    dialog: Dialog | Literal[""] = ""
    dialog_index: int = 0
    dialog_value: str = ""
    selected_line_id: str = ""
    selected_line_copy: LogEntry | None = None
    searches_all_batches: bool = False
    selected_item: str = ""
    batch: int = 0
    shows_lines: bool = False
    process_filter: str = ""
    previous_pane: int = 1
    shows_whole_review: bool = False
    disabled_actions: tuple[str, ...] = ()
