"""`faultline bench KIND`: run a benchmark and print its results with a description of the machine.

Benchmarks are the modules of `tui.tools.bench.suites`, discovered and imported on demand. A missed performance target
is not an error: the exit code shows only whether the benchmark could run.
"""

import importlib
import json
import pkgutil
import signal
import sys
from types import ModuleType
from typing import Any

import click

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from tui.cli.exits import GOOD
lazy import tui.tools.bench.suites
lazy from tui.tools.bench.machine import describe_machine, format_machine


def list_benchmarks() -> list[str]:
    return sorted(module.name for module in pkgutil.iter_modules(tui.tools.bench.suites.__path__))


def _import_benchmark(suite: str) -> ModuleType:
    return importlib.import_module(f"tui.tools.bench.suites.{suite}")


class BenchmarkGroup(click.Group):
    """A group with one subcommand per benchmark module, built from the module's `PARAMETERS` and docstring."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list_benchmarks()

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in list_benchmarks():
            raise UsageError(
                f"unknown benchmark {cmd_name!r}{did_you_mean(cmd_name, list_benchmarks())} "
                "(see faultline bench --help)"
            )
        suite = _import_benchmark(cmd_name)
        as_json = click.Option(["--json", "as_json"], is_flag=True, help="Print the report as JSON.")

        def run(as_json: bool, **parameters: Any) -> int:
            return _run_benchmark(cmd_name, suite, as_json, parameters)

        summary = (suite.__doc__ or "").partition("\n")[0]  # click would cut it off at the end of the row
        params = [*suite.PARAMETERS, as_json]
        return click.Command(cmd_name, callback=run, params=params, help=suite.__doc__, short_help=summary)


@click.command("bench", cls=BenchmarkGroup)
def command() -> None:
    """Run benchmarks on this machine."""


def _run_benchmark(name: str, suite: ModuleType, as_json: bool, parameters: dict[str, Any]) -> int:
    # Treat SIGTERM like Ctrl-C, so that child processes are shut down cleanly.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    host = describe_machine()
    report = suite.measure(_print_progress, **parameters)
    targets = [target.build_document() for target in report.targets]
    if as_json:
        print(json.dumps({"bench": name, "machine": host, **report.document, "targets": targets}, ensure_ascii=False))
        return GOOD
    print(f"{name} on {format_machine(host)}\n")
    print("\n".join(report.lines))
    if report.targets:
        print("Targets")
        print("\n".join(target.format_line() for target in report.targets))
    return GOOD


def _print_progress(line: str) -> None:
    print(f"bench: {line}", file=sys.stderr, flush=True)
