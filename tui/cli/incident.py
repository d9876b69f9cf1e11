"""What the commands about incidents share: their options, where runs are kept, and verdicts as exit codes.

Law 1: a verdict is an exit code: PASS 0, FAIL 1, VACUOUS 3, ERROR 4. Of several runs the worst trouble counts first.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click
import msgspec

from cluster.core.errors import UsageError
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, VIOLATION
from tui.cli.places import runs_home
from tui.cli.typed_commands import as_typed
from tui.modes.incidents.time_scale import scale_here, stretched_times_notice
from tui.option_types import DecimalNumber, corrected_spelling

if TYPE_CHECKING:
    from scenarios.card.model import Card
    from scenarios.records.outcome import Outcome
    from scenarios.verdict.report import Pair

_EXITS = {"PASS": GOOD, "FAIL": VIOLATION, "VACUOUS": UNKNOWN, "ERROR": ENVIRONMENT}
F = TypeVar("F", bound=Callable[..., Any])


def _slug(ctx: click.Context, param: click.Parameter, words: tuple[str, ...]) -> str:
    """`split brain scheduler` is `split-brain-scheduler`, and so is its number in the list."""
    from scenarios.seed_rows import rows

    if not words:
        return ""
    named = {f"{row.n:02}": row.slug for row in rows()}
    text = " ".join(words)
    return named.get(text.zfill(2)) or corrected_spelling(text, named.values())


SLUG_HELP = "SLUG is an incident's name or number, as listed by `faultline incidents`."
SLUG = click.argument("slug", nargs=-1, required=True, metavar="SLUG", callback=_slug)
SLUG_IF_ANY = click.argument("slug", nargs=-1, metavar="[SLUG]", callback=_slug)  # else ""
JSON = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
_KEPT = "Directory for run records. The newest 200 runs (at most 1 GiB) and all runs in use are kept."
RUNS = click.option("--runs", type=click.Path(file_okay=False), default="", help=_KEPT)
_BACKENDS = (
    "Use an external server: redis=redis://USER:PASSWORD@HOST:PORT/0, mqtt=mqtt://…, "
    "kv=etcd://HOST:PORT,HOST:PORT. For TLS: rediss://, mqtts://, "
    "etcds://…?cacert=FILE&cert=FILE&key=FILE. kv=etcd starts the locally installed etcd."
)
_OPTIONS = (
    click.option("--seed", type=click.IntRange(0, 2**32 - 1), help="Workload seed.  [default: random]"),
    click.option(
        "--scale",
        type=DecimalNumber(0.1, 20.0),
        help="Multiply all durations by this factor.  [default: 1, higher on a busy machine]",
    ),
    click.option("--backend", "backends", multiple=True, metavar="NAME=URL", help=_BACKENDS),
    RUNS,
    JSON,
)


class VariantChoice(click.Choice[str]):
    """`broken` or `fixed`. Converts `fixed` to the stored name `canonical`, which is accepted too."""

    def __init__(self) -> None:
        super().__init__(["broken", "fixed"], case_sensitive=False)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if str(value).lower() in ("fixed", "canonical"):
            return "canonical"
        return super().convert(value, param, ctx)


def run_options(command: F) -> F:
    """Of every command that runs an incident."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def runs_dir(wanted: str) -> Path:
    """Where run directories are kept: as asked, or with this user's other state."""
    from cluster.processes.rundir import absolute

    path = absolute(wanted) if wanted else runs_home()
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    return path


def named_backends(texts: Iterable[str], card: Card) -> dict[str, tuple[str, ...]]:
    """`redis=URL`, or several URLs with commas between them, of the backends that the incident has."""
    from scenarios.run.servers import check_urls

    found: dict[str, tuple[str, ...]] = {}
    for text in texts:
        name, equals, urls = text.strip().strip("\"'").partition("=")
        name = name.strip().lower()
        if not equals or not name.isalnum():  # it may have a password in it: it is not repeated
            raise UsageError(f"--backend: expected NAME=URL, where NAME is one of {', '.join(card.backend) or 'none'}")
        found[name] = (*found.get(name, ()), urls)
    return check_urls(card.backend, found, card.slug)


def read_backends(
    texts: Iterable[str], card: Card, runs: Iterable[Mapping[str, str]], scale: float | None
) -> tuple[dict[str, tuple[str, ...]], float]:
    """Those that are named; which of them runs with these toggles use, are asked whether they can be. Also the scale of these runs: as
    asked, or what this machine wants now; an etcd may not be able to play as fast."""
    from scenarios.run.external_servers import probe_external_servers

    checked = named_backends(texts, card)
    if scale is None:
        scale = float(scale_here(card.scenario.core_share))
        if scale > 1:
            progress(f"{card.slug}: {stretched_times_notice(scale)}")
    possible = probe_external_servers(card, checked, runs, scale) if checked else scale
    if possible != scale:
        progress(
            f"{card.slug}: this etcd's minimum lease TTL is too long for --scale {scale:g}; using --scale {possible:g}"
        )
    return checked, possible


def put(document: Any, words: Callable[[], str], *, as_json: bool) -> None:
    """On standard output: one document, or its words."""
    print(msgspec.json.encode(document).decode() if as_json else as_typed(words()), flush=True)


def tell_exits(outcomes: Iterable[Outcome]) -> None:
    """Beside a document, whose reader may look at the verdict alone: who ended though nobody had asked for it."""
    from scenarios.records.outcome import variant_name

    for outcome in outcomes:
        for exit in outcome.unexpected_exits:
            progress(f"{outcome.slug}: {variant_name(outcome.variant)}: {exit.told}")


def exit_code(verdict: str) -> int:
    return _EXITS[verdict]


def worst(outcomes: Iterable[Any]) -> int:
    """Of runs that were only to be compared: ERROR and VACUOUS count, FAIL and PASS are both answers."""
    verdicts = {outcome.verdict for outcome in outcomes}
    return ENVIRONMENT if "ERROR" in verdicts else UNKNOWN if "VACUOUS" in verdicts else GOOD


def exit_of_pair(found: Pair) -> int:
    """Good is: broken FAIL, canonical PASS, under the same faults."""
    return (
        GOOD if found.good else worst((found.broken, found.canonical)) or (VIOLATION if found.same_faults else UNKNOWN)
    )


def progress(text: str) -> None:
    """While it takes its time: on standard error."""
    click.echo(f"faultline: {text}", err=True)
