"""The first page of the help in a demo."""

from tui.shell.mode import MainKey

MAIN_KEYS = (
    MainKey("next-step", "Go to the next stage. A clicker, → and enter work too."),
    MainKey("previous-step", "Show the previous stage."),
    MainKey("choose-fix", "Choose one of the possible fixes, when they are shown."),
    MainKey("run-fix", "Run the chosen fix."),
    MainKey("freeze-runs", "Freeze or resume the run."),
    MainKey("run-back", "Show the run one step earlier or later.", ", ."),
    MainKey("next-incident", "Go to the next or previous incident.", "N P"),
    MainKey("restart-incident", "Start this incident again."),
    MainKey("recorded", "Replay a recording instead of the live run."),
    MainKey("agenda", "List the demo's incidents."),
    MainKey("quit-demo", "Quit. Press it twice."),
)
