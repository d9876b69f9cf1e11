"""Validates the options of `faultline drill`, and rejects those that conflict."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Literal

import click

from cluster.core.errors import UsageError
from tui.cli.drill.choice import is_server_system
from tui.cli.metrics_option import find_metrics_server
lazy from cluster.text.escaping import CONTROL_CHARACTER
lazy from cluster.text.plaintext import UNDECODABLE_BYTE
lazy from scenarios.catalog import find_entry, pack_directory
lazy from scenarios.drill.saved.resumable import ClaimedCheckpoint
lazy from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION

if TYPE_CHECKING:
    from tui.web.settings import ShareSettings

# The role in which a user joins a drill.
JoinRole = Literal["trainee", "instructor", "observer"]
NAME_CHARS_MAX = 60
# The parameters that do not apply to a server drill.
_NOT_WITH_SERVERS = ("any_incident", "lab", "role", "backends", "runs")


def select_servers(slug: str, servers: str | None) -> tuple[str, str | None]:
    """Read `drill redis` as `drill --servers redis`, and reject the options that do not apply to servers."""
    if servers is not None:
        reject_parameters("--servers", lambda parameter: parameter in ("slug", *_NOT_WITH_SERVERS))
    elif is_server_system(slug):
        servers, slug = slug, ""
        reject_parameters(f"a drill on {servers}", lambda parameter: parameter in _NOT_WITH_SERVERS)
    else:
        reject_parameters("a drill without a server file", lambda parameter: parameter in ("param", "saves_causes"))
    return slug, servers


def reject_parameters(option: str, conflicts: Callable[[str], bool]) -> None:
    """Raise `UsageError` if the command line has a parameter that `conflicts` with `option`."""
    context = click.get_current_context()
    for parameter in context.command.params:
        name = parameter.name or ""
        if conflicts(name) and context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE:
            raise UsageError(f"{option} cannot be combined with {'SLUG' if name == 'slug' else parameter.opts[0]}")


def check_rules(ctx: click.Context, param: click.Parameter, version: int | None) -> None:
    if version is not None and version != CURRENT_RULES_VERSION and not ctx.resilient_parsing:
        raise UsageError(f"--rules {version}: every drill is scored by rules {CURRENT_RULES_VERSION}; omit the option")


def normalize_name(name: str) -> str:
    """Collapse the spaces in `--name`. Raise `UsageError` if it is too long or not printable."""
    normalized = " ".join(name.split())
    if len(normalized) > NAME_CHARS_MAX:
        raise UsageError(f"--name: {len(normalized)} characters exceed the limit of {NAME_CHARS_MAX}; shorten it")
    if CONTROL_CHARACTER.search(normalized) or UNDECODABLE_BYTE.search(normalized):
        raise UsageError(f"--name: {normalized!a} contains a control character or is not UTF-8; use plain text")
    return normalized


def check_choice_for_role(role: JoinRole, slug: str, cause: str) -> None:
    """Raise `UsageError` if a user who joins in `role` may not choose the incident or its cause."""
    if slug and role != "instructor" and not (role == "trainee" and pack_directory(slug)):
        raise UsageError("only an instructor can choose the incident: use --join instructor, or omit SLUG")
    if cause and not (slug and role == "instructor"):
        raise UsageError("--cause cannot be combined with --join, except in `--join instructor SLUG`")


def reject_trainee_options(role: JoinRole, *, has_script: bool, has_result: bool) -> None:
    if has_script:
        raise UsageError(f"--script cannot be combined with --join {role}: only a trainee can run a script")
    if has_result:
        raise UsageError(f"--name and --out cannot be combined with --join {role}: only a trainee has a result")
    if find_metrics_server() is not None:
        raise UsageError(f"--metrics cannot be combined with --join {role}: pass it to the trainee's command")


def check_share_options(
    share: ShareSettings | None,
    responders: tuple[str, ...],
    role: JoinRole | None,
    *,
    script: bool,
    lines: bool,
    ascii_only: bool,
) -> None:
    """Raise `UsageError` for options that conflict with `--share` or need it."""
    if share is None:
        if responders:
            raise UsageError("--responders needs --share")
        return
    conflicts = {
        "--script": script,
        "--lines": lines,
        "--ascii": ascii_only,
        f"--join {role}": role not in (None, "trainee"),
    }
    if conflict := next((option for option, is_given in conflicts.items() if is_given), ""):
        raise UsageError(f"--share cannot be combined with {conflict}: in a team drill, everyone uses a browser")
    if responders and role is not None:
        raise UsageError("--responders cannot be combined with --join: a resumed drill keeps its team")


def check_resumed_slug(checkpoint: ClaimedCheckpoint, requested_slug: str) -> str:
    """Return the slug of the incident in a resumed drill.

    Raise `UsageError` if the incident cannot be found, or if `requested_slug` names a different incident.
    """
    slug = checkpoint.log.plan.slug
    if requested_slug not in ("", slug):
        raise UsageError(
            f"the disconnected drill uses a different incident than {requested_slug}; to resume that drill, "
            "run `faultline "
            "drill --join`"
        )
    try:
        find_entry(slug)
    except UsageError:
        raise UsageError(
            f"cannot resume: {slug} is not a built-in or configured incident; pass its directory, as in `faultline "
            "drill PATH --join`"
        ) from None
    return slug
