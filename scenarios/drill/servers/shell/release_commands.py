"""The words of the `app` command that concern releases and settings. They are the same for every application."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.server_file.errors import quote
from cluster.text.columns import align_columns
from cluster.text.escaping import escape_line
from scenarios.drill.servers.releases import OVERRIDE_SOURCE, Deployment, Release

_PARENT_MARK = "^"  # as in Git
_PREFIX_CHARS_MIN = 4  # as in Git; a shorter word could be meant as a name

Usage = tuple[str, str]


def asks_for_help(arguments: Sequence[str]) -> bool:
    return bool({"help", "-h", "--help"} & {*arguments[:2]})


def run_release_command(deployment: Deployment[Any], arguments: Sequence[str], usages: Sequence[Usage]) -> str:
    """Return the command's output. Raise `UsageError` if it is invalid, and then change nothing."""
    match arguments:
        case ["releases"]:
            return "\n".join(align_columns([("VERSION", "STATE", "NOTES"), *list_releases(deployment)]))
        case ["diff"]:
            return format_differences(deployment)
        case ["diff", version]:
            return "\n".join(_format_difference(deployment, _find_release(deployment, version)))
        case ["rollback"]:
            return deployment.deploy(_find_parent(deployment, deployment.running))
        case ["rollback" | "deploy" as verb, version]:
            release = _find_release(deployment, version)
            if release == deployment.running:
                return f"{release.version} is already running"
            if verb == "rollback" and release not in deployment.active_releases:
                running = deployment.running.version
                raise UsageError(f"{release.version} is newer than the running {running}; `app deploy` goes forward")
            return deployment.deploy(release)
    return _run_settings_command(deployment, arguments, usages)


def _run_settings_command(deployment: Deployment[Any], arguments: Sequence[str], usages: Sequence[Usage]) -> str:
    match arguments:
        case ["get", "release"]:
            return deployment.running.version
        case ["get", written]:
            name = deployment.match_setting(written)
            return deployment.format_value(name, deployment.settings[name])
        case ["set", *pairs] if pairs and len(pairs) % 2 == 0:
            return deployment.override(deployment.parse_settings(dict(zip(pairs[::2], pairs[1::2], strict=True))))
        case ["reset" | "unset", *names] if names:
            return deployment.reset([deployment.match_setting(name) for name in names])
    raise build_usage_error(arguments, usages)


def build_usage_error(arguments: Sequence[str], usages: Sequence[Usage]) -> UsageError:
    for usage, _ in usages:
        if arguments[0] in usage.replace("|", " ").split():
            return UsageError(f"usage: {usage}")
    advice = did_you_mean(arguments[0], [verb for usage, _ in usages for verb in usage.split()[1].split("|")])
    return UsageError(f"unknown command {quote(arguments[0])}{advice}; `app help` lists them")


def has_version(deployment: Deployment[Any], version: str) -> bool:
    return _match_release(deployment, version.rstrip(_PARENT_MARK)) is not None


def _match_release(deployment: Deployment[Any], typed: str) -> Release | None:
    """Return the release with this version, or the only one whose hash starts with it."""
    typed = typed.lower()
    by_version = {release.version.lower(): release for release in deployment.releases}
    longer = [release for version, release in by_version.items() if version.startswith(typed) and version.isalnum()]
    is_abbreviation = len(typed) >= _PREFIX_CHARS_MIN and len(longer) == 1
    return by_version.get(typed, longer[0] if is_abbreviation else None)


def _find_release(deployment: Deployment[Any], version: str) -> Release:
    if version.endswith(_PARENT_MARK):
        return _find_parent(deployment, _find_release(deployment, version.removesuffix(_PARENT_MARK)))
    if release := _match_release(deployment, version):
        return release
    versions = ", ".join(release.version for release in deployment.releases)
    raise UsageError(f"unknown release {quote(version)}; choose from {versions}")


def _find_parent(deployment: Deployment[Any], release: Release) -> Release:
    index = deployment.releases.index(release)
    if not index:
        raise UsageError(f"{release.version} is the oldest release")
    return deployment.releases[index - 1]


def list_releases(deployment: Deployment[Any]) -> Iterator[tuple[str, str, str]]:
    """Yield the version, the state and the notes of each release. The newest is first."""
    for release in reversed(deployment.releases):
        state = "running" if release == deployment.running else "-"
        yield release.version, state, escape_line(release.notes)


def format_differences(deployment: Deployment[Any]) -> str:
    """List the changes that are in effect, the newest first."""
    lines = []
    if overrides := _format_settings(deployment.compare_overrides()):
        lines += [f"{deployment.name}, by `{OVERRIDE_SOURCE}`:", *overrides]
    for release in reversed(deployment.active_releases[1:]):
        lines += _format_difference(deployment, release)
    return "\n".join(lines) or f"{deployment.name} runs its oldest release, {deployment.running.version}"


def _format_difference(deployment: Deployment[Any], release: Release) -> list[str]:
    lines = [f"  code: {escape_line(change)}" for change in release.changes]
    lines += _format_settings(deployment.compare_release(release))
    return [escape_line(f"{deployment.name} {release.version}: {release.notes}"), *(lines or ["  no setting changed"])]


def _format_settings(differences: Iterable[tuple[str, str, str]]) -> list[str]:
    lines = []
    for name, old, new in differences:
        lines += [f"  - {name} {old}", f"  + {name} {new}"]
    return lines
