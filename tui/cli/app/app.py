"""`faultline app`: try every fault at every request of an application. See `cluster.user_systems.app_cells`."""

import json
import shutil
import sys
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import click

from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.runtime.platform.system import usable_core_count
from cluster.server_file.loading import is_server_file
from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import MASK, mask_passwords, omit_ordinary
from cluster.telemetry.specs import SEED_MAX
from cluster.telemetry.verdict import ExitCode
from cluster.user_systems.app_cells.runs import Runner
from cluster.user_systems.app_cells.simulated import SimulatedRunner
from cluster.user_systems.app_cells.sweep import PAUSE_US, WORK_US, TableOptions, TableSweep, check_file
from cluster.user_systems.server_spec import NO_WORKLOAD, build_server_spec, load_servers
from cluster.user_systems.sim.runtimes.native.build import explain_unavailable
from cluster.user_systems.sim.search.sweep import open_servers
from cluster.user_systems.sim.servers.files import load_simulated_servers
from cluster.user_systems.targets import kind_of
from tui.cli.app.commands import Commands
from tui.cli.app.document import build_document
from tui.cli.app.files import TableFiles
from tui.cli.app.progress import TableProgress
from tui.cli.app.report import format_report
from tui.cli.debug.engine_option import create_engine
from tui.cli.debug.sweep_progress import announce_missing_report, interrupt_on_termination
from tui.cli.exits import GOOD, print_error
from tui.cli.own.lab_spec import parse_param
from tui.cli.report_style import ReportStyle
from tui.option_types import Duration
lazy from cluster.user_systems.app_cells.real_time import RealTimeRunner  # a simulation starts faster without it

EPILOG = """\b
Examples:
  faultline examples lab                       copy all examples into lab/
  faultline app lab/shop.toml                  find a shop's double charge
  faultline app app.toml --only "POST /charges"
  faultline app app.toml --only "worker to db … crash" --real-time

Exit codes: 0 passed, 1 violation, 2 usage error, 3 inconclusive or vacuous, 4 environment failure.
"""
_DURATION_MAX_US: Micros = 1_200 * SECOND  # the work and a pause together must fit in a simulated run of an hour


class _AppCommand(click.Command):
    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta["arguments"] = tuple(args)  # the report suggests a variant of this command
        return super().parse_args(ctx, args)


@click.command("app", cls=_AppCommand, epilog=EPILOG)
@click.argument("path", metavar="FILE.toml", type=click.Path(dir_okay=False))
@click.option(
    "--only",
    multiple=True,
    metavar="PATTERN",
    help="Run only the cells whose name contains this text, as in 'worker to bank: POST /charges: crash'. "
    "Case and spacing do not matter, and … stands for any text. Repeatable.",
)
@click.option("--param", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the server file. Repeatable.")
@click.option(
    "--real-time", is_flag=True, help="Run without the simulator. This is the default where it cannot run, as on a Mac."
)
@click.option(
    "--for",
    "work_us",
    type=Duration(),
    default=WORK_US,
    help="How long the run without faults lasts. Only its requests get rows.  [default: 10s]",
)
@click.option(
    "--pause",
    "pause_us",
    type=Duration(),
    default=PAUSE_US,
    help="Length of each pause and late response. Choose one that outlasts your leases and timeouts.  [default: 35s]",
)
@click.option(
    "--stop",
    "stop_after",
    type=click.IntRange(0),
    default=0,
    help="Stop after this many failing cells.  [default: never]",
)
@click.option("--seed", type=click.IntRange(0, SEED_MAX), default=0, help="Seed of every run.  [default: 0]")
@click.option(
    "--jobs",
    type=click.IntRange(1, 1_024),
    help="Number of cells to run at once.  [default: all cores; 1 in real time]",
)
@click.option(
    "--engine", default="", metavar="dask://HOST:PORT", help="Run the cells on this Dask scheduler's workers."
)
@click.option(
    "--out",
    type=click.Path(file_okay=False),
    default=".",
    show_default=True,
    help="Directory for the repros, pages and logs.",
)
@click.option(
    "--page",
    type=click.Path(dir_okay=False),
    default="",
    help="Write the table's HTML page to this file.  [default: app-NAME.html, or app-NAME.only.html with --only]",
)
@click.option("--details", is_flag=True, help="Print every row, and the story of every failing cell.")
@click.option("--json", "as_json", is_flag=True, help="Print the report as JSON.")
@click.pass_context
@announce_missing_report()
def command(ctx: click.Context, /, path: str, **options: Any) -> int:
    """Try every fault at every request of your application.

    A run without faults shows which requests the programs of FILE.toml send. Each cell of the table is then one run
    with one fault: a request is lost, its response is lost or late, its transaction's connection is reset, or its
    sender crashes or pauses right there.
    """
    ctx.with_resource(interrupt_on_termination())
    table_options = _parse_table_options(options)
    params = dict(map(parse_param, options["param"]))
    if not is_server_file(path):
        raise UsageError(f"{path} is not a server file (FILE.toml); for an example, run `faultline examples lab`")
    file = load_servers(path, NO_WORKLOAD, params)
    check_file(file)
    table_options = table_options._replace(only=[_match_masks(pattern, file) for pattern in table_options.only])
    is_real_time = options["real_time"] or _must_use_real_time()
    jobs = _choose_jobs(options, is_real_time=is_real_time)
    engine = create_engine(options["engine"], jobs)
    with _open_runner(path, params, options["seed"], is_real_time=is_real_time) as runner:
        commands = Commands(ctx.meta["arguments"], path, options["param"], kind_of(runner.file).list_secrets())
        files = TableFiles(runner, commands, Path(options["out"]), options["page"], is_partial=bool(options["only"]))
        files.check_paths()
        progress = TableProgress(jobs)
        sweep = TableSweep(runner, table_options, engine, files.save_failure, progress.update)
        with progress.display.refresh(progress.describe):
            table = sweep.run()
    files.save_exit_log(table)
    page = files.save_table(table) if table.results or options["page"] else ""
    files.print_errors()
    verdict = table.derive_verdict()
    # In a terminal, this line would only repeat the verdict.
    if verdict.code is not ExitCode.PASS and (options["as_json"] or not sys.stdout.isatty()):
        print_error(verdict.reason, verdict.code)
    if options["as_json"]:
        print(json.dumps(build_document(table, page, is_real_time=is_real_time), ensure_ascii=False))
    else:
        height = shutil.get_terminal_size().lines if sys.stdout.isatty() else sys.maxsize
        style = ReportStyle(sys.stdout)
        print(format_report(table, style, commands, page, has_details=options["details"], height=height))
    return int(verdict.code)


def _parse_table_options(options: Mapping[str, Any]) -> TableOptions:
    for flag, name in (("--for", "work_us"), ("--pause", "pause_us")):
        if options[name] > _DURATION_MAX_US:
            raise UsageError(f"{flag} must be at most 20min, not {options[name] / SECOND:g}s")
    if not all(pattern.strip() for pattern in options["only"]):
        raise UsageError("--only: the pattern is empty; give a part of a cell's name, such as 'POST /charges'")
    return TableOptions(options["work_us"], options["pause_us"], options["only"], options["stop_after"])


def _match_masks(pattern: str, file: ServerFile) -> str:
    """Adapt a pattern to the cells' names, which have the secrets masked. A page masks the variables too."""
    kind = kind_of(file)
    if kind.list_variables():
        pattern = pattern.replace(MASK, "…")
    return mask_passwords(pattern, omit_ordinary(kind.list_secrets()))


def _must_use_real_time() -> bool:
    if reason := explain_unavailable():
        print_error(f"running in real time, because the simulator cannot run here: {reason}", GOOD)
    return bool(reason)


def _choose_jobs(options: Mapping[str, Any], *, is_real_time: bool) -> int:
    if options["engine"] and options["jobs"]:
        print_error("--jobs: ignored, because --engine uses the scheduler's workers", GOOD)
    # In real time, one cell's load could cause a timeout in another.
    default = 1 if is_real_time or options["engine"] else usable_core_count()
    return options["jobs"] or default


@contextmanager
def _open_runner(path: str, params: Mapping[str, str], seed: int, *, is_real_time: bool) -> Iterator[Runner]:
    if is_real_time:
        yield RealTimeRunner(build_server_spec(path, workload=NO_WORKLOAD, params=params, seed=seed))
        return
    file = load_simulated_servers(path, NO_WORKLOAD, params)
    with open_servers(file, params) as program, closing(SimulatedRunner(program, file, seed)) as runner:
        yield runner
