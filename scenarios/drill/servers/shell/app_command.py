"""The shell's `app` command, with which the responder and a cause's scripts operate the application."""

from collections.abc import Sequence

from cluster.core.errors import UsageError
from cluster.server_file.errors import quote
from cluster.text.columns import align_columns
from cluster.text.escaping import escape_line
from scenarios.drill.servers.orders.application import Application
from scenarios.drill.servers.orders.deployment import SETTINGS, Deployment, match_setting, parse_settings

_USAGES = (
    ("app [status]", "show the release, the pool and the settings"),
    ("app releases", "list the releases"),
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
    deployment = application.deployment
    arguments = " ".join(words).replace("=", " ").lower().split()
    if {"help", "-h", "--help"} & {*arguments}:
        return "\n".join(align_columns(_USAGES))
    match arguments:
        case [] | ["status" | "settings" | "config"]:
            return _format_status(application)
        case ["releases"]:
            return _format_releases(deployment)
        case ["log" | "logs", *_]:
            raise UsageError("to read the log, run `logs app`")
        case ["rollback"]:
            return _roll_back(deployment)
        case ["rollback" | "deploy", version]:
            return _deploy(deployment, version)
        case ["restart" | "stop" | "start" as verb]:
            if verb != "start":
                application.stop()
            if verb != "stop":
                application.start()
            return f"app is {'up' if application.is_up else 'down'}"
    return _run_settings_command(deployment, arguments)


def _run_settings_command(deployment: Deployment, arguments: Sequence[str]) -> str:
    match arguments:
        case ["get", "release"]:
            return deployment.running.version
        case ["get", written]:
            name = match_setting(written)
            return SETTINGS[name].format(deployment.settings[name])
        case ["set", *pairs] if pairs and len(pairs) % 2 == 0:
            return deployment.override(parse_settings(dict(zip(pairs[::2], pairs[1::2], strict=True))))
        case ["set", *_]:
            raise UsageError("expected names and values, as in `app set timeout 500ms`")
        case ["reset" | "unset", *names] if names:
            return deployment.reset([match_setting(name) for name in names])
    for usage, _ in _USAGES:
        if arguments[0] in usage.replace("|", " ").split():
            raise UsageError(f"usage: {usage}")
    raise UsageError(f"unknown command {quote(' '.join(arguments))}; `app help` lists them")


def _roll_back(deployment: Deployment) -> str:
    index = deployment.releases.index(deployment.running)
    if not index:
        raise UsageError(f"{deployment.running.version} is the oldest release")
    return deployment.deploy(deployment.releases[index - 1])


def _deploy(deployment: Deployment, version: str) -> str:
    for release in deployment.releases:
        if release.version.lower() == version:
            if release == deployment.running:
                return f"{release.version} is already running"
            return deployment.deploy(release)
    versions = ", ".join(release.version for release in deployment.releases)
    raise UsageError(f"unknown release {quote(version)}; choose from {versions}")


def _format_releases(deployment: Deployment) -> str:
    rows = [("VERSION", "STATE", "NOTES")]
    for release in reversed(deployment.releases):
        state = "running" if release == deployment.running else "-"
        rows.append((release.version, state, escape_line(release.notes)))
    return "\n".join(align_columns(rows))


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
