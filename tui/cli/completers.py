"""Completes the values of options and arguments in a shell. Each catalog is imported only when Tab needs it."""

import glob
from collections.abc import Callable, Iterable

import click
from click.shell_completion import CompletionItem

from cluster.core.errors import FaultlineError
lazy from cluster.commands.dialect import LabKind
lazy from cluster.commands.settings import bug_settings
lazy from cluster.commands.verbs import list_random_kinds
lazy from cluster.server_file.loading import is_server_file
lazy from cluster.sim.setup import FAULTS, display_fault_kind
lazy from scenarios.catalog import builtin_summaries, find_entry, load_pack_specs, resolve_incident
lazy from scenarios.drill.servers.loading.causes_file import read_causes_file
lazy from scenarios.drill.servers.loading.files import find_files
lazy from scenarios.drill.servers.loading.systems import SYSTEMS
lazy from scenarios.spec.causes import RANDOM_CAUSE, cause_names
lazy from scenarios.talks.loading import SHIPPED_TALKS
lazy from tui.cli.drill.choice import is_server_system
lazy from tui.shell.config import list_theme_names


def complete(
    *sources: Callable[[click.Context], Iterable[str]], files: bool = False, is_list: bool = False
) -> Callable[[click.Context, click.Parameter, str], list[CompletionItem]]:
    """Return a `shell_complete` function for the names from `sources`. With `is_list`, commas separate the names."""

    def offer(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        earlier = incomplete.split(",")[:-1] if is_list else []
        try:
            values = [",".join([*earlier, name]) for source in sources for name in source(ctx) if name not in earlier]
        except FaultlineError:  # such as a misspelled incident, which the command itself will report
            values = []
        matches = [value for value in values if value.startswith(incomplete)]
        if files and not matches:
            return [CompletionItem(incomplete, type="file")]
        if files and incomplete:  # bash cannot mix its own file names with ours, and `etcd` must not hide `echo.py`
            matches += sorted(glob.glob(f"{glob.escape(incomplete)}*"))
        return [CompletionItem(value) for value in dict.fromkeys(matches)]

    return offer


def list_incidents(ctx: click.Context) -> Iterable[str]:
    return [*(row.slug for row in builtin_summaries()), *(spec.slug for spec in load_pack_specs())]


def list_talks(ctx: click.Context) -> Iterable[str]:
    return SHIPPED_TALKS


def list_systems(ctx: click.Context) -> Iterable[str]:
    return SYSTEMS


def list_causes(ctx: click.Context) -> Iterable[str]:
    slug = ctx.params["slug"] or " ".join(ctx.args)  # click stops before the arguments if an option lacks its value
    if ctx.params["servers"] or is_server_system(slug):
        _, causes_path = find_files(ctx.params["servers"] or slug)
        return [*read_causes_file(causes_path, seed=0).cause, RANDOM_CAUSE]
    spec = find_entry(resolve_incident(slug)).spec if slug else None
    return [*(cause_names(spec) if spec else ()), RANDOM_CAUSE]


def list_faults(ctx: click.Context) -> Iterable[str]:
    program = (ctx.params["program"] or ctx.args) if ctx.command.name == "sim" else ()
    if not program:
        return map(display_fault_kind, FAULTS)
    return list_random_kinds(LabKind.SERVERS if is_server_file(program[0]) else LabKind.MESSAGE_NODES)


def list_bugs(ctx: click.Context) -> Iterable[str]:
    return sorted(bug_settings())


def list_themes(ctx: click.Context) -> Iterable[str]:
    return sorted(list_theme_names())


THEME_OPTION = click.option(
    "--theme",
    default="",
    shell_complete=complete(list_themes),
    help="Color theme: paper, deuteranopia, tritanopia or any Textual theme.",
)
