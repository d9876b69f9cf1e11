"""The first page of the help in the catalog and on the run screen, by screen name."""

from tui.shell.mode import MainKey

_RUNS = (
    MainKey("run-both", "Run the incident twice: without its fix, and with it."),
    MainKey("run-broken", "Run only the broken variant."),
    MainKey("run-fixed", "Run only the fixed variant."),
    MainKey("run-manual", "Run it, and choose each fault yourself."),
)
_STOP = MainKey("stop-run", "Stop the run.")
_EXITS = (MainKey("back", "Close what is open, or go back."), MainKey("quit", "Quit."))
MAIN_KEYS = {
    "incidents": (
        MainKey("down", "Select an incident.", "↑ ↓"),
        MainKey("open", "Open the selected incident."),
        *_RUNS,
        _STOP,
        MainKey("find-incident", "Find an incident by its name, title or fix."),
        MainKey("next-pane", "Read about the selected incident."),
        MainKey("menu", "Open the menu of drills, talks and real servers."),
        *_EXITS,
    ),
    "run": (
        MainKey("inject-fault", "Inject the incident's original fault."),
        MainKey("skip-fault", "Skip this fault, and continue."),
        *_RUNS,
        MainKey("toggle-evidence", "Switch between the picture and the evidence."),
        MainKey("side-broken", "Select the broken or the fixed run."),
        MainKey("show-settings", "Show the settings."),
        MainKey("change-setting", "Change the selected setting."),
        MainKey("down", "Select a process, a setting or a row.", "↑ ↓"),
        MainKey("act-pause", "Pause the selected process."),
        MainKey("act-crash", "Crash the selected process."),
        MainKey("act-restart", "Restart the selected process."),
        _STOP,
        *_EXITS,
    ),
}
