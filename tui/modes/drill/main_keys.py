"""The first page of the help on the console, in its dialogs and in the debrief."""

from tui.modes.drill.state import CONSOLE_SCREEN, DrillState
from tui.shell.mode import MainKey
from tui.state import UiState

_QUIT = MainKey("quit", "Quit.")
# In the order in which a trainee needs them.
_CONSOLE = (
    MainKey("acknowledge", "Acknowledge the page."),
    MainKey("severity", "Set the severity."),
    MainKey("status-update", "Post a status update."),
    MainKey("next-pane", "Go to the next pane."),
    MainKey("down", "Select a row in that pane.", "↑ ↓"),
    MainKey("follow", "Show the log lines for the selected row."),
    MainKey("search", "Search all logs."),
    MainKey("pin-line", "Pin the selected log line as evidence."),
    MainKey("diagnose", "Diagnose: choose the root cause."),
    MainKey("mitigate", "Mitigate: change a setting of the service."),
    MainKey("resolve", "Resolve the incident."),
    MainKey("open-shell", "Open a shell on the servers."),
    MainKey("hint", "Get a hint, which costs points."),
    _QUIT,
)
_DIALOG = (
    MainKey("down", "Select a row.", "↑ ↓"),
    MainKey("previous-value", "Select another value for the setting."),
    MainKey("submit-dialog", "Confirm."),
    MainKey("apply-and-stay", "Apply the value, and keep the dialog open."),
    MainKey("write-summary", "Write a summary for the post-mortem."),
    MainKey("write-detail", "Answer the follow-up question."),
    MainKey("unpin", "Remove the selected pin."),
    MainKey("close-dialog", "Close the dialog."),
    _QUIT,
)
_DEBRIEF = (
    MainKey("next-pane", "Show the details: timeline, score and root cause."),
    MainKey("down", "Scroll.", "↑ ↓"),
    MainKey("post-mortem", "Write a draft post-mortem to the current directory."),
    MainKey("repeat-drill", "Repeat this incident with a new seed."),
    MainKey("copy-pane", "Copy this pane."),
    _QUIT,
)


def choose_main_keys(ui: UiState) -> tuple[MainKey, ...]:
    if ui.mode_state(DrillState).dialog:
        return _DIALOG
    return _CONSOLE if ui.screen == CONSOLE_SCREEN else _DEBRIEF
