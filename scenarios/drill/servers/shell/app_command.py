"""The shell's `app` command, with which the responder and a cause's scripts operate faultline's own application."""

from collections.abc import Sequence

from cluster.core.errors import UsageError
from cluster.text.columns import align_columns
from scenarios.drill.servers.orders.application import Application
from scenarios.drill.servers.orders.deployment import SETTINGS
from scenarios.drill.servers.shell.release_commands import asks_for_help, run_release_command

_USAGES = (
    ("app [status]", "show the release, the pool and the settings"),
    ("app releases", "list the releases"),
    ("app diff [VERSION]", "show what the releases have changed"),
    ("app rollback [VERSION]", "return to the previous release, or to an earlier one"),
    ("app deploy VERSION", "switch to any release"),
    ("app set NAME VALUE...", "change settings at once; they outlast a rollback"),
    ("app reset NAME...", "return settings to the release's values"),
    ("app get NAME", "print a setting, or with `release`, the version"),
    ("app restart|stop|start", "a restart or a stop fails the requests in progress"),
    ("logs app", "show the requests and their attempts"),
)


def run_app_command(application: Application, words: Sequence[str]) -> str:
    """Return the command's output. Raise `UsageError` if it is invalid, and then change nothing."""
    arguments = " ".join(words).replace("=", " ").lower().split()
    if asks_for_help(arguments):
        return "\n".join(align_columns(_USAGES))
    match arguments:
        case [] | ["status" | "settings" | "config"]:
            return _format_status(application)
        case ["log" | "logs", *_]:
            raise UsageError("to read the log, run `logs app`")
        case ["set", *pairs] if not pairs or len(pairs) % 2:
            raise UsageError("expected names and values, as in `app set timeout 500ms`")
        case ["restart" | "stop" | "start" as verb]:
            if verb != "start":
                application.stop()
            if verb != "stop":
                application.start()
            return f"app is {'up' if application.is_up else 'down'}"
    return run_release_command(application.deployment, arguments, _USAGES)


def _format_status(application: Application) -> str:
    deployment = application.deployment
    rows = [("SETTING", "VALUE", "FROM", "MEANING")]
    for name, setting in SETTINGS.items():
        rows.append((name, setting.format(deployment.settings[name]), deployment.sources[name], setting.meaning))
    return "\n".join(
        (
            f"app {deployment.running.version} is {'up' if application.is_up else 'down'}",
            f"last second: {application.load.describe()}",
            "",
            *align_columns(rows),
            "",
            "`app help` shows how to roll back, change a setting or restart.",
        )
    )
