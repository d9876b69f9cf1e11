"""`faultline sim`: run and check a simulated cluster for many seeds, or replay a failing run.

Each seed gives one deterministic run, and a *sweep* runs a range of seeds. `sim_program` does the same for a user's
program.

Invariants:
- Progress goes to standard error and the report to standard output.
- Exit code 1 means that a violation was found or reproduced.
- Exit code 3 means that the sweep is inconclusive: a check could not finish, no leader was elected, or no write was
  acknowledged.
- The report is printed in full even if a repro file cannot be written.
"""

import json
from copy import copy
from pathlib import Path
from typing import Any

import click

from cluster.commands.dialect import LabKind
from cluster.commands.tuning import TuningChange
from cluster.commands.verbs import list_random_kinds
from cluster.core.errors import UsageError
from cluster.runtime.garbage_collection import imports_without_gc
from cluster.runtime.platform.system import usable_core_count
from cluster.sim.setup import FAULTS, STEPS_DEFAULT, display_fault_kind
from cluster.sim.sweep.options import build_template
from cluster.sim.sweep.options import parse_fault_kinds as parse_fault_kinds
from cluster.text.documents import has_toml_suffix
from cluster.text.input_files import read_script
from cluster.text.phrases import join_words
from tui.cli.bug_list import break_option
from tui.cli.completers import complete, list_faults
from tui.cli.debug.engine_option import create_engine
from tui.cli.debug.sweep_progress import Progress, interrupt_on_termination
from tui.cli.exits import ENVIRONMENT, GOOD, print_error
from tui.cli.launcher_name import with_launcher_name
from tui.cli.own import own
from tui.cli.own.examples import SERVER_NAMES
from tui.cli.own.options import SERVER_OPTIONS, ProgramCommand, invariant_option, watch_option
from tui.option_types import (
    Duration,
    NumberRange,
    given_or_none,
    keep_going_option,
    list_given_options,
    reject_options,
    set_option,
    zones_option,
)
lazy from tui.cli.debug.sim_repro import replay_repro  # a sweep starts faster without it

EPILOG = """\b
Examples:
  faultline sim                              100 seeds, all fault types
  faultline sim --seeds 0..1999 --jobs 8     2,000 seeds on eight cores
  faultline sim --break ack_before_fsync     inject a bug and detect it
  faultline sim --gossip --set fanout=1      test gossip with other settings
  faultline sim --zones three-regions        nodes and clients far apart
  faultline sim --script faults.txt          run a script on 100 seeds
  faultline sim --script faults.txt --calm   on a fast network and disks
  faultline sim --repro repro-17.json        replay a saved failure
  faultline sim --faults crash,partition --nodes 3 --json
  faultline sim --engine dask://10.0.0.7:8786

\b
With PROGRAM, simulate your own nodes instead:
  faultline sim ./target/debug/node -w g-counter -n 3
  faultline sim ./node.py -w broadcast --seeds 0..199 -- --verbose
  faultline sim ./raft.py --watch role=raft.state --watch term=raft.term
  faultline sim --repro repro-node-lost-17.json ./node.py

\b
With a server file, or the name of a shipped one, simulate real servers:
  faultline sim etcd --faults crash,power
  faultline sim etcd --explore 10m
  faultline sim --repro repro-db-acked-3.json db.toml --log-dir logs

Exit codes: 0 passed, 1 violation, 2 usage error, 3 inconclusive or vacuous, 4 environment failure.
"""
# The options of `faultline own` that apply to a simulated program: parameter name -> a help text, if it differs.
_PROGRAM_OPTIONS = {
    "workload": "",
    "page": "Write the HTML page of the first failure, or else of the first seed, to this file.",
    "node_count": "The same as --nodes.",
    "rate": "Operations per second.  [default: 5 to 40, chosen by each seed]",
    "latency": "Mean latency of messages. The default unit is ms.  "
    "[default: 0 to 100ms, or to 10ms for servers, chosen by each seed]",
    "latency_dist": "Latency distribution.  [default: constant with --latency; otherwise chosen by each seed]",
    "for_us": "Virtual time before the final reads and checks.  "
    "[default: 20s, longer for slow servers, or until 3s after the script ends]",
    **dict.fromkeys(("clients", "topology", "availability", "consistency", "key_count"), ""),
    **dict.fromkeys(("max_txn_length", "max_writes_per_key", "leader", "ordered", "strict", "param"), ""),
    "init_timeout": "Virtual time for a node or server to become ready.  "
    "[default: 10s; for servers, as in FILE.toml, or 30s]",
}
_SEARCH_OPTIONS = ("explore", "known", "effort", "no_shrink", "details", "pdb", "runtime", "watches", "invariants")
_BUILT_IN_OPTIONS = ("steps", "bugs", "gossip_checks", "tuning", "zones", "keep_going")
_OPTION_GROUPS = {
    "Common options": "--nodes --seeds --explore --faults --script --calm --jobs --runtime --details --json",
    "Failures": "--repro --known --out --page --stop --effort --no-shrink --pdb",
    "Real servers": "--param --log-dir",
    "Built-in cluster": "--break --steps --gossip --set --zones --keep-going",
    "Workload of a PROGRAM": "--workload --for --rate --clients --topology --key-count --max-txn-length "
    "--max-writes-per-key",
    "Checks of a PROGRAM": "--watch --invariant --consistency --availability --leader --strict --init-timeout",
    "Network of a PROGRAM": "--latency --latency-dist --ordered --node-count",
}
_SEEDS_MAX = 100_000_000


class _SimCommand(ProgramCommand):
    """Adds the workload options of `faultline own`, and explains how to pass options to a program."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        for option in own.command.params:
            if isinstance(option, click.Option) and option.name in _PROGRAM_OPTIONS:
                self.params.append(shared := copy(option))
                shared.help = _PROGRAM_OPTIONS[option.name] or option.help
                shared.show_default = option.show_default and not _PROGRAM_OPTIONS[option.name]

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        has_program = bool(args) and not args[0].startswith("-")
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if not has_program:
                raise
            advice = "Use --faults." if error.option_name == "--nemesis" else own.OWN_OPTIONS_ADVICE
            if error.option_name != "--nemesis" and (args[0] in SERVER_NAMES or has_toml_suffix(args[0])):
                raise
            raise UsageError(f"{error.format_message()} {advice}") from error


def _describe_random_kinds(lab: LabKind, accepts: str, omitted: str = "") -> str:
    defaults = list_random_kinds(lab, only_defaults=True)
    others = [kind for kind in list_random_kinds(lab) if kind not in (*defaults, omitted)]
    return f"{join_words(defaults)} by default, and also {accepts} {', '.join(others)}"


@click.command("sim", cls=_SimCommand, groups=_OPTION_GROUPS, epilog=EPILOG)
@click.argument(
    "program",
    nargs=-1,
    type=click.UNPROCESSED,
    metavar="[PROGRAM... [-- ARGS] | SERVER | FILE.toml]",
    shell_complete=complete(lambda _: SERVER_NAMES, files=True),
)
@click.option("-n", "--nodes", default=5, show_default=True, help="Number of nodes; at most five are voters.")
@click.option(
    "--seeds",
    type=NumberRange("seeds", _SEEDS_MAX),
    default="0..99",
    metavar="A..B",
    help="Seeds to run.  [default: 0..99; servers: 0..19]",
)
@click.option(
    "--explore",
    type=Duration(),
    metavar="DURATION",
    help="With PROGRAM or servers: Search for this much real time, on all cores. Each seed has its own mix of "
    "overlapping faults, actions, load and settings. Shrinking the failures then adds at most half that time, or 1m if "
    "that is more.",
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
    shell_complete=complete(list_faults, is_list=True),
    help="Random faults to inject: all, none, or a comma-separated list of "
    f"{', '.join(map(display_fault_kind, FAULTS))}. "
    f"A PROGRAM gets {_describe_random_kinds(LabKind.MESSAGE_NODES, 'accepts', omitted='power')} "
    "and power (a crash that loses unsynced data; not part of all). "
    f"Servers get {_describe_random_kinds(LabKind.SERVERS, 'accept')} "
    "(each part of all) and the names of their actions.  "
    "[default: all for the built-in cluster; with --script, none]",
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
@break_option
@click.option(
    "--gossip",
    "gossip_checks",
    is_flag=True,
    help="Test gossip convergence: set and delete keys while gossip runs at the same rate as in a live lab. "
    "Enabled automatically when you inject a gossip or failure detector bug.",
)
@set_option
@zones_option
@keep_going_option
@click.option(
    "--jobs",
    type=click.IntRange(1, 1_024),
    default=1,
    help="Number of worker processes.  [default: 1; all cores to shrink a failure of a PROGRAM or servers]",
)
@click.option(
    "--engine", default="", metavar="dask://HOST:PORT", help="Run the seeds on this Dask scheduler's workers."
)
@click.option(
    "--stop",
    "stop_after",
    type=click.IntRange(0),
    default=10,
    help="Stop after this many failing seeds; 0 means no limit.  [default: 10; servers: 1; --explore: 0]",
)
@click.option(
    "--effort",
    type=click.IntRange(1, 100),
    default=1,
    show_default=True,
    help="With PROGRAM or servers: Multiply the budgets for shrinking and explaining each failure.",
)
@click.option(
    "--no-shrink",
    is_flag=True,
    help="With PROGRAM or servers: Save each failure without shrinking it or searching for its causes.",
)
@watch_option
@invariant_option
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
@click.option(
    "--known",
    type=click.Path(exists=True),
    multiple=True,
    metavar="REPRO",
    help="With PROGRAM or servers: Only count the failure of this repro file, or of each one in this directory, and "
    "report all others. Repeatable.",
)
@click.option(
    "--runtime",
    type=click.Choice(("auto", "native", "shim"), case_sensitive=False),
    default="auto",
    help="With PROGRAM: How to simulate it. By default, Python, Node.js and Go source code use a shim, and other "
    "programs the native runtime, which needs x86-64 Linux.",
)
@click.option(
    "--log-dir",
    type=click.Path(file_okay=False),
    default="",
    help="Write the logs of servers and setup steps to this directory. Needs --repro or a single seed.",
)
@click.option("--pdb", is_flag=True, help="With PROGRAM: Stop at breakpoint(), in the first seed that reaches one.")
@click.option("--details", is_flag=True, help="With PROGRAM or servers: Print the full report, with each witness.")
@click.option("--json", "as_json", is_flag=True, help="Print the report as JSON.")
@click.pass_context
def command(
    ctx: click.Context,
    /,
    program: tuple[str, ...],
    seeds: tuple[int, int],
    steps: int | None,
    faults: str | None,
    script: str,
    calm: bool,
    bugs: tuple[str, ...],
    gossip_checks: bool,
    tuning: tuple[TuningChange, ...],
    zones: str,
    keep_going: bool,
    jobs: int,
    engine: str,
    stop_after: int,
    out: str,
    repro: str,
    as_json: bool,
    **_program_options: object,
) -> int:
    """Search for bugs in a simulation of Raft, or of your system.

    Without an argument, simulate the built-in Raft cluster under faults, and check its invariants. PROGRAM is your own
    node, SERVER is a shipped server file such as etcd, and FILE.toml describes your own servers or application.

    Each seed is one deterministic run. Failing runs are saved as repro files; the first failure of each check is
    minimized. For a PROGRAM, experiments then find the messages and faults that cause it.
    """
    ctx.with_resource(interrupt_on_termination())
    if engine and jobs > 1 and (program or not repro):
        print_error("--jobs: ignored, because --engine uses the scheduler's workers", GOOD)
    if program:
        with imports_without_gc():
            from tui.cli.debug.sim_program import simulate_program  # noqa: PLC0415

        reject_options(ctx, _BUILT_IN_OPTIONS, "applies only to the built-in cluster, not to a program")
        if ctx.params["explore"] and ctx.get_parameter_source("jobs") is click.core.ParameterSource.DEFAULT:
            jobs = min(usable_core_count(), seeds[1] - seeds[0] + 1)
        return simulate_program(ctx, create_engine(engine, jobs))
    reject_options(ctx, SERVER_OPTIONS, "applies only to a server file, as in `faultline sim etcd`")
    reject_options(
        ctx,
        (*_PROGRAM_OPTIONS, *_SEARCH_OPTIONS),
        "applies only to a program, as in `faultline sim ./node.py -w echo`",
    )
    if repro:
        if ignored := list_given_options(ctx, allowed=("repro", "seeds", "out", "as_json")):
            print_error(f"{', '.join(ignored)}: ignored, because a repro file contains its own settings", GOOD)
        return replay_repro(repro, range(seeds[0], seeds[1] + 1), Path(out), as_json=as_json)
    with imports_without_gc():  # a program starts faster without the built-in simulator
        from cluster.sim.sweep.report import build_report  # noqa: PLC0415
        from cluster.sim.sweep.repro_files import write_repros  # noqa: PLC0415
        from cluster.sim.sweep.seeds import sweep  # noqa: PLC0415
        from tui.cli.debug.sim_report import format_sweep_report  # noqa: PLC0415

    template, lines = build_template(
        nodes=given_or_none(ctx, "nodes"),
        steps=steps,
        faults=faults,
        bugs=bugs,
        calm=calm,
        tuning=tuning,
        gossip_checks=gossip_checks,
        script=read_script(script) if script else None,
        zones=zones,
        keep_going=keep_going,
    )
    progress = Progress(seeds[1] - seeds[0] + 1)
    totals = sweep(
        template, *seeds, create_engine(engine, jobs), stop_after=stop_after, progress=progress.show, script=lines
    )
    progress.end()
    repros, write_error = write_repros(totals, Path(out))
    report = build_report(totals, repros, seeds[1] - seeds[0] + 1)
    # Messages come before the report, whose last line is the verdict.
    if write_error:
        print_error(write_error, ENVIRONMENT)
    if report.verdict.reason:
        print_error(report.verdict.reason, report.verdict.code)
    print(
        json.dumps(report.document(), ensure_ascii=False)
        if as_json
        else with_launcher_name(format_sweep_report(report, injected_bugs=template.injected_bugs))
    )
    return int(report.verdict.code)
