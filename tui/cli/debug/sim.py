"""`faultline sim`: run and check a simulated cluster for many seeds, or replay a failing run.

Each seed gives one deterministic run, and a *sweep* runs a range of seeds.

Invariants:
- Progress goes to standard error and the report to standard output.
- Exit code 1 means that a violation was found or reproduced.
- Exit code 3 means that the sweep is inconclusive: a check could not finish, no leader was elected, or no write was
  acknowledged.
- The report is printed in full even if a repro file cannot be written.
"""

from __future__ import annotations

import json
import os
import sys
import time
from pathlib import Path

import click
import msgspec

from cluster.commands.script import ScriptLine
from cluster.commands.tuning import TuningChange
from cluster.core.types import NodeId
from cluster.processes.limits import check_limits
from cluster.runtime import native
from cluster.sim.script_parsing import encode_script, parse_simulated_script
from cluster.sim.setup import FAULTS, STEPS_DEFAULT, display_fault_kind
from cluster.sweep.engines import Engine, process_pool_engine, serial_engine
from cluster.sweep.options import build_template
from cluster.sweep.options import parse_fault_kinds as parse_fault_kinds
from cluster.sweep.report import build_report
from cluster.sweep.repro_files import write_repros
from cluster.sweep.seeds import sweep
from cluster.sweep.totals import SweepTotals
from cluster.text.input_files import read_script
from tui.cli.bug_list import list_bugs_if_requested
from tui.cli.debug.sim_report import format_sweep_report
from tui.cli.debug.sim_repro import replay_repro
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, print_error
from tui.cli.launcher_name import with_launcher_name
from tui.option_types import NumberRange, keep_going_option, list_given_options, set_option

EPILOG = """\b
Examples:
  faultline sim                              100 seeds, all fault types
  faultline sim --seeds 0..1999 --jobs 8     2,000 seeds on eight cores
  faultline sim --break ack_before_fsync     inject a bug and detect it
  faultline sim --gossip --set fanout=1      test gossip with other settings
  faultline sim --script faults.txt          run a script on 100 seeds
  faultline sim --script faults.txt --calm   on a fast network and disks
  faultline sim --repro repro-17.json        replay a saved failure
  faultline sim --faults crash,partition --nodes 3 --json
  faultline sim --engine dask://10.0.0.7:8786
"""
_SEEDS_MAX = 100_000_000
_PROGRESS_INTERVAL_S = 2.0
# Suggest `faultline compile` if the sweep's estimated remaining time exceeds this. The compiled simulator is about
# twice as fast, so it then saves more time than compiling takes.
SUGGEST_COMPILE_REMAINING_S = 240.0


@click.command("sim", epilog=EPILOG)
@click.option("-n", "--nodes", default=5, show_default=True, help="Number of nodes; at most five are voters.")
@click.option(
    "--seeds",
    type=NumberRange("seeds", _SEEDS_MAX),
    default="0..99",
    show_default=True,
    metavar="A..B",
    help="Seeds to run.",
)
@click.option(
    "--steps",
    type=int,
    help="Number of steps to simulate for each seed before all faults are healed. A script always runs to its end.  "
    f"[default: {STEPS_DEFAULT}; with --script, the script's length]",
)
@click.option(
    "--faults",
    metavar="LIST",
    help="Random faults to inject: all, none, or a comma-separated list of "
    f"{', '.join(map(display_fault_kind, FAULTS))}.  [default: all; with --script, none]",
)
@click.option(
    "--script",
    type=click.Path(dir_okay=False),
    default="",
    metavar="FILE",
    help="Run this script on every seed. Use '-' to read standard input.",
)
@click.option(
    "--calm",
    is_flag=True,
    help="Use a fast, low-jitter network and fast disks. By default, each seed has random conditions.",
)
@click.option(
    "--break",
    "--bug",
    "bugs",
    multiple=True,
    metavar="BUG",
    callback=list_bugs_if_requested,
    help="Inject a protocol bug (repeatable). `--break '?'` lists the bugs.",
)
@click.option(
    "--gossip",
    "gossip_checks",
    is_flag=True,
    help="Test gossip convergence: set and delete keys while gossip runs at the same rate as in a live lab. "
    "Enabled automatically when you inject a gossip or failure detector bug.",
)
@set_option
@keep_going_option
@click.option("--jobs", type=click.IntRange(1, 1_024), default=1, show_default=True, help="Number of worker processes.")
@click.option(
    "--engine", default="", metavar="dask://HOST:PORT", help="Run the seeds on this Dask scheduler's workers."
)
@click.option(
    "--stop",
    "stop_after",
    type=click.IntRange(0),
    default=10,
    show_default=True,
    help="Stop after this many failing seeds; 0 means no limit.",
)
@click.option(
    "--out",
    type=click.Path(file_okay=False),
    default=".",
    show_default=True,
    help="Directory for the repro files of failing seeds.",
)
@click.option(
    "--repro",
    type=click.Path(dir_okay=False),
    default="",
    help="Replay a saved failure. If it no longer reproduces, search the --seeds range for the same violation.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the report as JSON.")
@click.pass_context
def command(
    ctx: click.Context,
    nodes: int,
    seeds: tuple[int, int],
    steps: int | None,
    faults: str | None,
    script: str,
    calm: bool,
    bugs: tuple[str, ...],
    gossip_checks: bool,
    tuning: tuple[TuningChange, ...],
    keep_going: bool,
    jobs: int,
    engine: str,
    stop_after: int,
    out: str,
    repro: str,
    as_json: bool,
) -> int:
    """Run a simulated cluster under faults and check its invariants.

    Each seed is one deterministic run. Failing runs are saved as repro files; the first failure of each check is
    minimized.
    """
    if repro:
        if ignored := list_given_options(ctx, allowed=("repro", "seeds", "out", "as_json")):
            print_error(f"{', '.join(ignored)}: ignored, because a repro file contains its own settings", GOOD)
        return replay_repro(repro, range(seeds[0], seeds[1] + 1), Path(out), as_json=as_json)
    template = build_template(
        nodes=nodes,
        steps=steps,
        faults=faults,
        bugs=bugs,
        calm=calm,
        tuning=tuning,
        gossip_checks=gossip_checks,
        has_script=bool(script),
        keep_going=keep_going,
    )
    if engine and jobs > 1:
        print_error("--jobs: ignored, because --engine uses the scheduler's workers", GOOD)
    lines = _load_script(script, template.members) if script else []
    template = msgspec.structs.replace(template, script=encode_script(lines))
    progress = _Progress(seeds[1] - seeds[0] + 1)
    totals = sweep(
        template, *seeds, _create_engine(engine, jobs), stop_after=stop_after, progress=progress.show, script=lines
    )
    progress.end()
    repros, write_error = write_repros(totals, Path(out))
    code, reason = _exit_status(totals, seeds[1] - seeds[0] + 1)
    report = {**build_report(totals, repros), "exit_code": code, "reason": reason}
    # Messages come before the report, whose last line is the verdict.
    if write_error:
        print_error(write_error, ENVIRONMENT)
    if reason:
        print_error(reason, code)
    print(
        json.dumps(report, ensure_ascii=False)
        if as_json
        else with_launcher_name(format_sweep_report(report, has_injected_bug=bool(bugs)))
    )
    return code


def _load_script(path: str, nodes: tuple[NodeId, ...]) -> list[ScriptLine]:
    name, text = read_script(path)
    return parse_simulated_script(text, name, nodes)


def _create_engine(address: str, jobs: int) -> Engine:
    """Return the engine that runs the seeds: Dask if `address` is set, else this process or a process pool."""
    if address:
        from cluster.sweep.dask_engine import cluster_engine

        return cluster_engine(address)
    if jobs == 1:
        return serial_engine
    check_limits(f"--jobs {jobs}", files=16 + 2 * jobs, processes=4 + 2 * jobs)  # two pipes and two threads for each
    return process_pool_engine(jobs)


def _exit_status(totals: SweepTotals, seed_count: int) -> tuple[int, str]:
    """Return the exit code and a message for standard error, which may be empty."""
    if not totals.interrupted:
        verdict = totals.derive_verdict()
        return int(verdict.code), verdict.reason
    progress = f"interrupted after {totals.seed_count:,} of {seed_count:,} seeds"
    return (ENVIRONMENT, f"{totals.error_message}: {progress}") if totals.error_message else (INTERRUPTED, progress)


# ---- progress -------------------------------------------------------------------------------------------------------


class _Progress:
    """Shows a sweep's progress: one updating line on a terminal, and an occasional line on other streams."""

    def __init__(self, seed_count: int) -> None:
        self._seeds = seed_count
        self._shown_s = time.monotonic()
        self._line_shown = False
        self._is_terminal = sys.stderr.isatty()
        self._advised = native.STATE in (native.USED, native.OFF)

    def show(self, totals: SweepTotals) -> None:
        now_s = time.monotonic()
        if now_s - self._shown_s < (0.2 if self._is_terminal else _PROGRESS_INTERVAL_S * 5):
            return
        left_s = totals.wall_s * (self._seeds - totals.seed_count) / max(1, totals.seed_count)
        if not self._advised and totals.wall_s > _PROGRESS_INTERVAL_S and left_s > SUGGEST_COMPILE_REMAINING_S:
            self._advised = True
            self.end()
            print_error(
                f"about {left_s / 60:.0f} minutes remaining; "
                "`faultline compile` takes one minute and halves the time of later sweeps",
                GOOD,
            )
        self._shown_s = now_s
        self._line_shown = self._is_terminal
        rate = totals.messages / max(totals.wall_s, 1e-9)
        line = (
            f"{totals.seed_count}/{self._seeds} seeds, {totals.steps:,} steps, "
            f"{rate:,.0f} messages/s, {totals.violating_seeds} failing"
        )
        sys.stderr.write(f"\r{line}\x1b[K" if self._is_terminal else f"{line}\n")
        sys.stderr.flush()

    def end(self) -> None:
        if self._line_shown:
            self._line_shown = False
            sys.stderr.write(os.linesep)
