"""`faultline sim PROGRAM`: sweep the user's own nodes over many seeds, or replay one of their repros."""

import json
import math
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import click
from msgspec.structs import replace

from cluster.commands.script import ScriptLine
from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, SECOND
from cluster.failure_story.diagnosis import HANG
from cluster.reports.skips import RunWarning
from cluster.runtime.platform.system import usable_core_count
from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import mask_passwords, omit_ordinary
from cluster.server_file.tokens import mask_arguments
from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
from cluster.sim.sweep.engines import Engine
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.durations import format_minutes
from cluster.text.input_files import read_input, read_script
from cluster.text.phrases import format_count, join_words
from cluster.user_systems.programs.options import parse_clients, parse_nodes
from cluster.user_systems.sim.driver import record_into
from cluster.user_systems.sim.explore.choices import Exploration
from cluster.user_systems.sim.plan import SweepPlan, build_plan, choose_setup
from cluster.user_systems.sim.repros.repro import (
    Program,
    ProgramRepro,
    check_servers,
    decode_program_repro,
    list_stored_tokens,
)
from cluster.user_systems.sim.run.state_options import parse_state_options
from cluster.user_systems.sim.search.known import load_known_failures
from cluster.user_systems.sim.search.recheck import recheck
from cluster.user_systems.sim.search.report import ProgramReport, build_program_report
from cluster.user_systems.sim.search.sweep import limit_overtime_s, open_program, open_servers, sweep_program
from cluster.user_systems.sim.search.totals import ProgramTotals
from cluster.user_systems.sim.servers.files import SERVER_SEEDS, add_servers
from cluster.user_systems.sim.servers.variants import omit_unlisted_params, read_exploration
from cluster.user_systems.sim.setup import parse_commands
from cluster.user_systems.targets import kind_of
from tui.cli.debug.sim_coverage import describe_coverage
from tui.cli.debug.sim_pages import save_failure_pages, save_rerun_page
from tui.cli.debug.sim_program_report import (
    add_experiment_commands,
    format_brief_report,
    format_preview,
    format_program_report,
    format_strict_command,
)
from tui.cli.debug.sim_servers import load_server_argument, run_with_logs
from tui.cli.debug.sim_single_run import run_with_progress
from tui.cli.debug.sweep_progress import Progress, announce_missing_report
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, VIOLATION, print_error
from tui.cli.own import own
from tui.cli.own.lab_spec import parse_param, parse_shared_options
from tui.option_types import list_given_options
lazy from tui.cli.debug.sim_pdb import stop_at_breakpoints  # a sweep starts faster without the debugger

_REPLAY_OPTIONS = ("program", "repro", "seeds", "out", "as_json", "jobs", "engine", "stop_after", "effort", "pdb")
_STATE_OPTIONS = ("watches", "invariants")
_EXPLORED_SEEDS = 100_000_000  # the time ends first


@announce_missing_report()
def simulate_program(ctx: click.Context, engine: Engine) -> int:
    """Run the command with the options in `ctx`, print the report, and return the exit code."""
    options = ctx.params
    name = options["program"][0]
    if name.endswith(".json"):
        raise UsageError(f"{name} is not a program; to replay a repro, use --repro {name} and then the program")
    if options["known"] and any(word.endswith(".json") and "repro-" in word for word in options["program"]):
        raise UsageError("--known takes one path: repeat it for each repro, or name their directory")
    repro = _load_repro(ctx) if options["repro"] else None
    file = load_server_argument(ctx, (repro.setup.options.workload or "none") if repro else options["workload"])
    state_options = parse_state_options(options["watches"], options["invariants"])
    if options["pdb"]:
        return _debug_breakpoints(ctx, repro)
    runtime = repro.program.runtime_choice if repro and not _is_given(ctx, "runtime") else options["runtime"]
    params = dict(map(parse_param, options["param"]))
    opening = (
        open_servers(file, params, state_options) if file else open_program(options["program"], state_options, runtime)
    )
    if repro:
        with opening as program:
            report = _replay(ctx, program, repro, engine)
    else:
        plan, script = _build_plan(ctx, file)
        seeds = _choose_seeds(ctx, (0, SERVER_SEEDS - 1) if file else options["seeds"])
        if options["log_dir"] and seeds[0] != seeds[1]:
            raise UsageError("--log-dir needs a single run: add --repro FILE, or one seed, as in --seeds 4..4")
        with opening as program:
            if options["log_dir"]:
                run_with_logs(program.launcher, choose_setup(plan, seeds[0]), options["log_dir"])
            report = _sweep(ctx, program, plan, seeds, engine, script)
    secrets = omit_ordinary(program.launcher.kind.list_secrets())
    argv = mask_arguments(options["program"], secrets)  # before it is quoted, or a shell would expand the asterisks
    add_experiment_commands(report, argv)
    code = int(report.verdict.code)
    is_brief = not (options["as_json"] or options["details"])
    # In a terminal, this line would only repeat the verdict above the story.
    if code != GOOD and not (code == VIOLATION and is_brief and sys.stdout.isatty() and sys.stderr.isatty()):
        shows_stack = not options["as_json"] and any(each.finding.code == HANG for each in report.totals.unknowns)
        reason = report.name_servers(report.verdict.reason)
        print_error(reason.partition("\n")[0] if shows_stack else reason, code)
    if options["as_json"]:
        text = json.dumps(report.document() | ({"log_dir": options["log_dir"]} if file else {}), ensure_ascii=False)
    elif is_brief:
        text = format_brief_report(report, argv, options["log_dir"])
    else:
        text = format_program_report(report, argv, options["log_dir"])
    # The report quotes the user's own command line and script, and perhaps an older repro.
    if repro:
        secrets += list_stored_tokens(repro, program)
    print(type(text)(mask_passwords(text, secrets)))  # a `TerminalText` keeps its colors
    return code


def _debug_breakpoints(ctx: click.Context, repro: ProgramRepro | None) -> int:
    options = ctx.params
    if options["as_json"] or options["page"]:
        raise UsageError("--pdb prints no report, so it cannot be used with --json or --page")
    if options["watches"] or options["invariants"]:
        print_error("--watch and --invariant: ignored, because --pdb gives no verdict", GOOD)
    first, last = options["seeds"]
    with open_program(options["program"], runtime_choice=options["runtime"]) as program:
        if repro:
            check_servers(repro, program)
            return stop_at_breakpoints(program.launcher, [repro.setup])
        plan, _ = _build_plan(ctx)
        return stop_at_breakpoints(program.launcher, (choose_setup(plan, seed) for seed in range(first, last + 1)))


def _is_given(ctx: click.Context, name: str) -> bool:
    return ctx.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE


def _choose_seeds(ctx: click.Context, default: tuple[int, int]) -> tuple[int, int]:
    if _is_given(ctx, "seeds"):
        first, last = ctx.params["seeds"]
        return first, last
    return (default[0], default[0] + _EXPLORED_SEEDS - 1) if ctx.params["explore"] else default


def _choose_stop(ctx: click.Context, program: Program) -> int:
    if not _is_given(ctx, "stop_after") and ctx.params["explore"]:
        return 0  # a common failure must not hide the rare ones
    return ctx.params["stop_after"] if program.launcher.kind.is_quick or _is_given(ctx, "stop_after") else 1


def _build_exploration(ctx: click.Context, file: ServerFile | None) -> Exploration:
    """Vary whatever the user has not set. A script is written for one workload and one set of servers."""
    script = ctx.params["script"]
    varies_workload = not (script or _is_given(ctx, "workload"))
    return replace(
        read_exploration(file, varies_workload=varies_workload, varies_servers=not script) if file else Exploration(),
        varies_duration=not (ctx.params["for_us"] or script),
        varies_clients=not _is_given(ctx, "clients"),
    )


def _build_plan(ctx: click.Context, file: ServerFile | None = None) -> tuple[SweepPlan, list[ScriptLine]]:
    options = own.command.make_context("own", []).params | ctx.params
    if options["workload"] == "none" and not file:
        raise UsageError("--workload none applies only to a server file (FILE.toml)")
    node_count = options["node_count"] or options["nodes"]
    if not 1 <= node_count <= NODES_MAX:
        raise UsageError(f"a simulated cluster must have 1 to {NODES_MAX} nodes, not {node_count}")
    nodes = file.nodes if file else parse_nodes(node_count, "")
    node_options = parse_shared_options(options, command=())
    if file:
        node_options = add_servers(node_options, file, options["init_timeout"] or 0)
    own.warn_about_unused_options(options, node_options)
    if _is_given(ctx, "latency_dist") and not _is_given(ctx, "latency"):
        print_error("ignoring --latency-dist: it needs --latency", GOOD)
    exploration = _build_exploration(ctx, file) if options["explore"] else None
    for name in ("rate", "clients"):
        if _is_given(ctx, name) and not (node_options.workload or (exploration and exploration.workloads)):
            print_error(f"ignoring --{name}: there is no workload", GOOD)
    script = []
    if options["script"]:
        name, text = read_script(options["script"])
        script = parse_commands(text, name, nodes, node_options.workload, node_options.servers)
    plan = build_plan(
        node_options,
        nodes,
        parse_clients(options["clients"], kind_of(file).count_client_nodes(node_count)),
        rate=options["rate"] if _is_given(ctx, "rate") else None,
        varies_latency=not (options["calm"] or _is_given(ctx, "latency")),
        duration_us=options["for_us"],
        faults=options["faults"],
        script=script,
        exploration=exploration,
    )
    return plan, script


def _sweep(
    ctx: click.Context,
    program: Program,
    plan: SweepPlan,
    seed_range: tuple[int, int],
    engine: Engine,
    script: Sequence[ScriptLine] = (),
) -> ProgramReport:
    options = ctx.params
    seeds = range(seed_range[0], seed_range[1] + 1)
    began_s = time.monotonic()
    wall_max_s = (options["explore"] or math.inf) / SECOND
    totals = ProgramTotals()
    is_brief = not (options["as_json"] or options["details"])
    previewed: set[str] = set()
    names = program.launcher.kind.names
    known = load_known_failures(options["known"], program)
    if options["known"] and not known:
        print_error("--known: found no repro, so every failure is reported", GOOD)

    def follow(running: ProgramTotals) -> None:
        nonlocal totals
        totals = running
        found = [group for group in totals.groups.values() if group.repro and group.repro not in previewed]
        previewed.update(group.repro for group in found)
        is_report_next = options["no_shrink"] and 1 in (len(seeds), _choose_stop(ctx, program))
        if found and is_brief and not is_report_next:
            progress.preview(format_preview(found, totals))

    def describe_progress() -> str:
        elapsed_s = time.monotonic() - began_s
        count = (
            format_count(totals.seed_count, "seed") if options["explore"] else f"{totals.seed_count}/{len(seeds)} seeds"
        )
        parts = [f"{elapsed_s:.0f} s", totals.activity, totals.detail]
        if options["explore"] and totals.activity.startswith("running"):
            parts = [f"{elapsed_s:.0f}/{wall_max_s:.0f} s", describe_coverage(plan, totals, elapsed_s)]
        # This precedes the parts that a narrow terminal cuts off.
        busy = totals.describe_slowdown(names)
        skipped = f"{totals.known_seeds} known" if totals.known_seeds else ""
        return ", ".join(filter(None, (count, f"{totals.failing_seeds} failing", skipped, busy, *parts)))

    effort = 0 if options["no_shrink"] else options["effort"]
    _announce_time_limit(wall_max_s, effort)
    progress = Progress(len(seeds))
    with progress.refresh(describe_progress):
        totals = sweep_program(
            program,
            plan,
            seeds,
            engine,
            stop_after=_choose_stop(ctx, program),
            wall_max_s=wall_max_s,
            effort=effort,
            jobs=options["jobs"] if _is_given(ctx, "jobs") else usable_core_count(),
            out=Path(options["out"]),
            file_suffix="found" if options["repro"] else "",  # never overwrite the repro that was replayed
            script=script,
            known=known,
            progress=follow,
            notify=progress.notify,
            notify_failure=(lambda _: None) if is_brief else progress.notify,
        )
    if totals.write_error:
        print_error(totals.write_error, ENVIRONMENT)
    report = build_program_report(program.identity, plan, totals, len(seeds))
    report.warnings += [RunWarning("known_not_reproduced", text) for text in totals.known_warnings]
    save_failure_pages(ctx, program, report)
    if options["page"] and not report.page and not totals.groups and not totals.interrupted:
        report.page = save_rerun_page(ctx, program, choose_setup(plan, seeds[0]), options["page"])
    elif options["page"] and not report.page:
        print_error(f"--page: {options['page']} was not written", GOOD)
    if totals.strict_seed is not None and not options["repro"]:
        secrets = omit_ordinary(program.launcher.kind.list_secrets())
        report.strict_command = format_strict_command(ctx.meta["arguments"], totals.strict_seed, secrets)
    maintenance = [name for name, action in program.launcher.kind.actions.items() if action.is_maintenance]
    if (
        report.verdict.code == GOOD
        and maintenance
        and not (plan.exploration or plan.script or options["faults"] or options["repro"])
    ):
        report.notes.append(f"{join_words(maintenance)} did not run; to test maintenance, add --explore 10m")
    is_early = totals.seed_count < len(seeds) and not totals.is_late
    if report.verdict.code in (VIOLATION, UNKNOWN) and totals.divergence is None and is_early:
        report.notes.append("the sweep stopped early; to look for rarer failures in all seeds, use --stop 0")
    return report


def _announce_time_limit(wall_max_s: float, effort: int) -> None:
    if math.isinf(wall_max_s):
        return
    search = format_minutes(math.ceil(wall_max_s))
    overtime = format_minutes(math.ceil(limit_overtime_s(wall_max_s, effort)))
    work = "shrinking the failures" if effort else "testing what the failures need"
    print_error(f"searching for {search} min; {work} can add up to {overtime} min", GOOD)


def _load_repro(ctx: click.Context) -> ProgramRepro:
    path = ctx.params["repro"]
    repro = decode_program_repro(read_input(path, REPRO_BYTES_MAX), path)
    if repro is None:
        raise UsageError(f"{path} is a repro of the built-in cluster; replay it without a program")
    if ignored := list_given_options(
        ctx,
        allowed=(
            *_REPLAY_OPTIONS,
            *_STATE_OPTIONS,
            "runtime",
            "param",
            "log_dir",
            "page",
            "details",
            "no_shrink",
            "explore",
            "known",
        ),
    ):
        print_error(f"{', '.join(ignored)}: ignored, because a repro file contains its own settings", GOOD)
    return repro


def _replay(ctx: click.Context, program: Program, repro: ProgramRepro, engine: Engine) -> ProgramReport:
    options = ctx.params

    def sweep(default_seeds: tuple[int, int], message: str) -> ProgramReport:
        seeds = _choose_seeds(ctx, default_seeds)
        print_error(message.format(f"{seeds[0]}..{seeds[1]}"), GOOD)
        return _sweep(ctx, program, omit_unlisted_params(repro.plan, program.launcher.servers), seeds, engine)

    check_servers(repro, program)
    if missing := program.list_missing_variables(repro):
        print_error(f"the stored run also had {join_words(missing)}; set each one that the nodes read", GOOD)
    recorded: list[Event | HistoryLine] = []
    if options["log_dir"]:
        outcome = run_with_logs(program.launcher, repro.setup, options["log_dir"], record_into(recorded))
    else:
        outcome = run_with_progress(program.launcher, repro.setup, record_into(recorded), "replaying the repro")
    report = recheck(
        program, repro, options["repro"], outcome, recorded, sweep, has_given_seeds=_is_given(ctx, "seeds")
    )
    is_same = report.replay and not report.replay.difference
    page = options["page"]
    if program.launcher.servers and report.totals.violations and not is_same:  # the stored run already has its page
        page = page or f"{options['repro'].removesuffix('.json')}-replay.html"
    if page and not report.page:
        report.page = save_rerun_page(ctx, program, repro.setup, page, repro.diagnosis if is_same else None)
    return report
