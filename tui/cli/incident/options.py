"""Defines the options, output and exit codes that the incident commands share.

For example, in `faultline run stale-lock-holder --scale 2 --backend redis=URL`:
- `stale-lock-holder` is the *slug*, the incident's name.
- 2 is the *time scale*, which multiplies all of the incident's durations.
- `redis` is a *backend*, a server that the incident uses.

A run's verdict determines the exit code: PASS 0, FAIL 1, VACUOUS 3, ERROR 4.
"""

import sys
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
import msgspec
from click.shell_completion import CompletionItem

from cluster.core.errors import UsageError
from scenarios.run.time_scale import measure_scale, scale_notice
from tui.cli.completers import complete, list_incidents
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, VIOLATION
from tui.cli.launcher_name import with_launcher_name
from tui.cli.user_paths import runs_home
from tui.option_types import DecimalNumber
lazy from cluster.processes.rundir import absolute_path
lazy from scenarios.catalog import resolve_incident
lazy from scenarios.records.outcome import variant_name
lazy from scenarios.run.backend_overrides import parse_backend_overrides
lazy from scenarios.run.external_servers import probe_external_servers

if TYPE_CHECKING:
    from scenarios.records.outcome import Outcome
    from scenarios.spec.model import IncidentSpec
    from scenarios.verdict.expectations import PairResult

_EXIT_CODE_BY_VERDICT = {"PASS": GOOD, "FAIL": VIOLATION, "VACUOUS": UNKNOWN, "ERROR": ENVIRONMENT}


def _resolve_slug(ctx: click.Context, param: click.Parameter, words: tuple[str, ...]) -> str:
    """Resolve an incident's number, path or name, such as `split brain scheduler`, to its slug."""
    if not words or ctx.resilient_parsing:
        return ""
    return resolve_incident(" ".join(words))


def complete_incident(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
    """Complete the slug of a built-in or configured incident, or else a directory."""
    return complete(list_incidents)(ctx, param, incomplete) or [CompletionItem(incomplete, type="dir")]


SLUG_HELP = "SLUG is an incident's name or number, as listed by `faultline incidents`, or the path of its directory."
SLUG_ARGUMENT = click.argument(
    "slug", nargs=-1, required=True, metavar="SLUG", callback=_resolve_slug, shell_complete=complete_incident
)
JSON_OPTION: Callable[[Callable[..., Any]], Callable[..., Any]] = click.option(
    "--json", "as_json", is_flag=True, help="Print the result as JSON."
)
_RUNS_HELP = (
    "Directory for run records. It keeps the newest 200 runs that passed, up to 1 GiB, and as many that did not."
)
RUNS_OPTION = click.option("--runs", type=click.Path(file_okay=False), default="", help=_RUNS_HELP)
_BACKENDS_HELP = (
    "Use an external server, such as redis=redis://USER:PASSWORD@HOST:PORT/0, mqtt=mqtt://… or "
    "kv=etcd://HOST:PORT,HOST:PORT. For TLS, use rediss://, mqtts:// or "
    "etcds://…?cacert=FILE&cert=FILE&key=FILE. To start an installed server, use kv=etcd, "
    "redis=redis-server or mqtt=mosquitto."
)
_RUN_OPTIONS = (
    click.option(
        "--seed", type=click.IntRange(0, 2**32 - 1), help="Seed for random choices, to repeat them.  [default: random]"
    ),
    click.option(
        "--scale",
        type=DecimalNumber(0.1, 20.0),
        help="Multiply all durations by this factor.  [default: 1, higher on a busy machine or after a stall]",
    ),
    click.option("--backend", "backends", multiple=True, metavar="NAME=URL", help=_BACKENDS_HELP),
    RUNS_OPTION,
    JSON_OPTION,
)


class VariantChoice(click.Choice[str]):
    """A variant: `broken` or `fixed`. Converts `fixed` to its internal name `canonical`, which users may also type."""

    def __init__(self) -> None:
        super().__init__(["broken", "fixed"], case_sensitive=False)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if str(value).lower() in ("fixed", "canonical"):
            return "canonical"
        return super().convert(value, param, ctx)


def run_options[F: Callable[..., Any]](command: F) -> F:
    """Add the options shared by all commands that run an incident."""
    for option in reversed(_RUN_OPTIONS):
        command = option(command)
    return command


def ensure_runs_dir(requested: str) -> Path:
    """Create and return the directory for run records: `requested`, or the default in the user's state directory."""
    path = absolute_path(requested) if requested else runs_home()
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    return path


def parse_backends(option_values: Iterable[str], spec: IncidentSpec) -> dict[str, tuple[str, ...]]:
    """Parse `--backend NAME=URL[,URL…]` values and validate them against the incident's backends."""
    urls_by_name: dict[str, tuple[str, ...]] = {}
    for text in option_values:
        name, equals, urls = text.strip().strip("\"'").partition("=")
        name = name.strip().lower()
        if not equals or not name.isalnum():  # do not echo the value: it may contain a password
            raise UsageError(f"--backend: expected NAME=URL, where NAME is one of {', '.join(spec.backends) or 'none'}")
        urls_by_name[name] = (*urls_by_name.get(name, ()), urls)
    return parse_backend_overrides(spec.backends, urls_by_name, spec.slug)


def probe_backends(
    option_values: Iterable[str], spec: IncidentSpec, settings_per_run: Iterable[Mapping[str, str]], scale: float | None
) -> tuple[dict[str, tuple[str, ...]], float]:
    """Parse the `--backend` values and probe those servers. Return the URLs by backend, and the time scale to use.

    Args:
        settings_per_run: The incident's settings in each planned run. They determine which servers are needed.
        scale: The requested time scale, or None to choose one that suits this machine's load.
    """
    checked = parse_backends(option_values, spec)
    if scale is None:
        scale = float(measure_scale(spec.scenario.core_share))
        if scale > 1:
            print_progress(f"{spec.slug}: {scale_notice(scale)}")
    # The probe increases the scale if the incident's leases would be shorter than an external etcd's minimum TTL.
    usable = probe_external_servers(spec, checked, settings_per_run, scale) if checked else scale
    if usable != scale:
        print_progress(
            f"{spec.slug}: etcd's minimum lease TTL is too long for --scale {scale:g}; using --scale {usable:g}"
        )
    return checked, usable


def print_result(document: Any, format_text: Callable[[], str], *, as_json: bool) -> None:
    """Print a result to standard output: `document` as JSON, or the text that `format_text` returns."""
    print(msgspec.json.encode(document).decode() if as_json else with_launcher_name(format_text()), flush=True)


def report_unexpected_exits(outcomes: Iterable[Outcome]) -> None:
    """Report unexpected process exits on standard error, in case the JSON consumer reads only the verdict."""
    for outcome in outcomes:
        for exit in outcome.unexpected_exits:
            print_progress(f"{outcome.slug}: {variant_name(outcome.variant)}: {exit.description}")


def exit_code(verdict: str) -> int:
    """Return the exit code for the verdict of one run."""
    return _EXIT_CODE_BY_VERDICT[verdict]


def comparison_exit_code(outcomes: Iterable[Any]) -> int:
    """Return the exit code for a comparison of runs, in which both PASS and FAIL are valid results.

    The code is 4 if any run ended in ERROR, else 3 if any was VACUOUS, else 0.
    """
    verdicts = {outcome.verdict for outcome in outcomes}
    if "ERROR" in verdicts:
        return ENVIRONMENT
    return UNKNOWN if "VACUOUS" in verdicts else GOOD


def pair_exit_code(pair: PairResult) -> int:
    """Return the exit code of `faultline pair`: 0 if the broken variant fails and the fixed variant passes."""
    if pair.as_expected:
        return GOOD
    return comparison_exit_code((pair.broken, pair.fixed)) or (VIOLATION if pair.same_faults else UNKNOWN)


def print_progress(text: str) -> None:
    print(f"faultline: {text}", file=sys.stderr)
