"""The shell's `app` command in a drill on a team's own application, where it takes the name of a program."""

from collections.abc import Mapping, Sequence

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.server_file.errors import quote
from cluster.text.columns import align_columns
from cluster.text.escaping import escape_line
from scenarios.drill.servers.own.deployments import ProgramDeployment
from scenarios.drill.servers.shell.release_commands import (
    asks_for_help,
    build_usage_error,
    format_differences,
    has_version,
    list_releases,
    run_release_command,
)

_USAGES = (
    ("app releases [NAME]", "list the releases of one program, or of all"),
    ("app diff [NAME] [VERSION]", "show what the releases have changed"),
    ("app rollback NAME [VERSION]", "return to the previous release, or to VERSION"),
    ("app rollback NAME VERSION^", "return to the release before VERSION"),
    ("app deploy NAME VERSION", "switch to any release"),
    ("app status [NAME]", "show the running releases, or NAME's variables"),
    ("app set NAME VARIABLE VALUE", "restart NAME with this; it outlasts a rollback"),
    ("app reset NAME VARIABLE", "return a variable to the release's value"),
    ("app get NAME VARIABLE", "print a variable, or with `release`, the version"),
)
_VERBS = ("rollback", "deploy", "set", "reset", "unset", "get", "diff", "releases", "status")
_SYNONYMS = {"settings": "status", "config": "status", "env": "status"}

Deployments = Mapping[str, ProgramDeployment]


def run_app_command(deployments: Deployments, words: Sequence[str]) -> str:
    """Return the command's output. Raise `UsageError` if it is invalid, and then change nothing."""
    if asks_for_help(words):
        return "\n".join(align_columns(_USAGES))
    if not deployments:
        raise UsageError("no program has releases, because the file has only drivers and presets")
    verb, *arguments = _order_words(deployments, words)
    if verb in ("start", "stop", "restart", "log", "logs"):
        raise UsageError(f"that is a command of its own: {'logs' if verb == 'log' else verb} NAME")
    if verb not in _VERBS:
        raise build_usage_error([verb], _USAGES)
    if not arguments and verb in ("status", "releases", "diff"):
        return _describe_all(deployments, verb)
    deployment, arguments = _select(deployments, verb, arguments)
    if verb == "status":
        return _format_variables(deployment)
    if verb == "set" and all("=" in word for word in arguments):
        arguments = [part for word in arguments for part in word.split("=", 1)]
    output = run_release_command(deployment, [verb, *arguments], _USAGES)
    return output if verb in ("get", "diff", "releases") else f"{deployment.name}: {output}"


def _order_words(deployments: Deployments, words: Sequence[str]) -> list[str]:
    """Put the verb first, also for `app web rollback` and `app web`."""
    first, *rest = words or ["status"]
    verb = first.lower()
    if verb in deployments and verb not in _VERBS:
        verb, *rest = rest or ["status"]
        rest.insert(0, first)
    return [_SYNONYMS.get(verb.lower(), verb.lower()), *rest]


def _select(deployments: Deployments, verb: str, arguments: list[str]) -> tuple[ProgramDeployment, list[str]]:
    """Return the program and the other arguments. Its name can be left out where no other program is possible."""
    name = arguments[0].lower() if arguments else ""
    if name in deployments:
        return deployments[name], arguments[1:]
    owners = [each for each in deployments.values() if has_version(each, name)]
    if len(owners) == 1:
        return owners[0], arguments
    choices = ", ".join(deployments)
    if name and (len(deployments) > 1 or verb not in ("rollback", "deploy", "diff")):
        typed = quote(arguments[0].partition("=")[0])  # a value may be a secret
        advice = did_you_mean(name, deployments)
        raise UsageError(f"after `app {verb}`, expected a program, not {typed}{advice}; choose from {choices}")
    if len(deployments) > 1:
        raise UsageError(f"name the program, as in `app {verb} NAME`; choose from {choices}")
    return next(iter(deployments.values())), arguments


def _describe_all(deployments: Deployments, verb: str) -> str:
    if verb == "diff":
        return "\n".join(map(format_differences, deployments.values()))
    if verb == "releases":
        rows = [(name, *row) for name, deployment in deployments.items() for row in list_releases(deployment)]
        return "\n".join(align_columns([("NAME", "VERSION", "STATE", "NOTES"), *rows]))
    running = [(name, each.running.version, escape_line(each.running.notes)) for name, each in deployments.items()]
    hint = "`app help` shows how to list, compare and roll back releases."
    return "\n".join((*align_columns([("NAME", "RELEASE", "NOTES"), *running]), "", hint))


def _format_variables(deployment: ProgramDeployment) -> str:
    rows = [("VARIABLE", "FROM", "VALUE")]
    for name, value in deployment.settings.items():
        rows.append((escape_line(name), deployment.sources[name], deployment.format_value(name, value)))
    table = align_columns(rows) if deployment.settings else ["Its table in the server file sets no variable."]
    return "\n".join((f"{deployment.name} runs {deployment.running.version}", *table))
