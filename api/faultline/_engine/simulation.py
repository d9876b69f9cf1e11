"""Implements `faultline.simulate`."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from cluster.check.workloads.consistency import parse_consistency
from cluster.commands.script import ScriptLine
from cluster.core.types import NODES_MAX, SECOND, NodeId
from cluster.sim.repros.shrink import RUNS_MAX
from cluster.sim.sweep.options import build_template
from cluster.sim.sweep.report import SweepReport, build_report
from cluster.sim.sweep.repro_files import write_repros
from cluster.sim.sweep.seeds import sweep
from cluster.sim.sweep.totals import Failure, SweepTotals
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.documents import has_toml_suffix
from cluster.user_systems.programs.options import parse_clients, parse_nodes
from cluster.user_systems.server_spec import count_default_clients
from cluster.user_systems.sim.plan import SweepPlan, build_plan
from cluster.user_systems.sim.repros.repro import Program
from cluster.user_systems.sim.run.state_options import parse_state_options
from cluster.user_systems.sim.search.report import ProgramReport, build_program_report
from cluster.user_systems.sim.search.sweep import open_program, open_servers, sweep_program
from cluster.user_systems.sim.servers.files import add_servers, load_simulated_servers
from cluster.user_systems.sim.setup import parse_commands
from cluster.user_systems.targets import kind_of
from cluster.user_systems.workloads import WORKLOADS
from faultline._engine.options import as_names, choose, convert_options, parse_tuning, reject_options
from faultline._engine.report import convert_latency
from faultline._errors import EnvironmentFailed, UsageError
from faultline._report import Latency
from faultline._simulation import SeedFailure, SimulationReport
from faultline._verdicts import Violation

_BUILT_IN_OPTIONS = ("steps", "bugs", "tuning", "gossip", "zones")


@dataclass(frozen=True, kw_only=True)
class _Options:
    """The arguments of `faultline.simulate`."""

    script: str | None
    nodes: int | None
    steps: int | None
    faults: str | Sequence[str] | None
    bugs: str | Sequence[str]
    tuning: Mapping[str, object] | None
    calm: bool
    gossip: bool
    stop_after: int | bool
    repro_dir: str | None
    program: str | Sequence[str] | None
    workload: str | None
    consistency: str | None
    rate: float | None
    duration: float | None
    ordered: bool
    watch: Mapping[str, str] | None
    invariants: str | Sequence[str] | None
    zones: str | None = None
    runtime: str | None = None
    servers: str | None = None
    params: Mapping[str, str | int | float | bool] | None = None

    @property
    def node_count(self) -> int:
        return 5 if self.nodes is None else self.nodes

    @property
    def fault_list(self) -> str | None:
        return None if self.faults is None else ",".join(as_names(self.faults)) or "none"


def simulate(first: int, last: int, options: Mapping[str, object]) -> SimulationReport:
    parsed = convert_options(options, _Options)
    if parsed.stop_after < 0:
        raise UsageError(f"stop_after must be 0 or more, not {parsed.stop_after}")
    if parsed.servers is not None:
        return _simulate_servers(parsed.servers, range(first, last + 1), parsed)
    if parsed.program is None:
        return _simulate_built_in(first, last, parsed)
    return _simulate_program(as_names(parsed.program), range(first, last + 1), parsed)


def _simulate_built_in(first: int, last: int, options: _Options) -> SimulationReport:
    program_options = ("workload", "consistency", "rate", "duration", "ordered", "watch", "invariants", "runtime")
    reject_options(options, "the built-in cluster", *program_options, "params")
    template, lines = build_template(
        nodes=options.nodes,
        steps=options.steps,
        faults=options.fault_list,
        bugs=as_names(options.bugs),
        calm=options.calm,
        tuning=parse_tuning(options.tuning),
        gossip_checks=options.gossip,
        script=None if options.script is None else ("script", options.script),
        zones=options.zones or "",
    )
    totals = sweep(
        template,
        first,
        last,
        stop_after=options.stop_after,
        shrink_runs=0 if options.repro_dir is None else RUNS_MAX,
        script=lines,
    )
    _require_complete(totals.interrupted, totals.error_message)
    repros, write_error = ({}, "") if options.repro_dir is None else write_repros(totals, Path(options.repro_dir))
    _require_complete(totals.interrupted, totals.error_message)
    report = build_report(totals, repros, last - first + 1)
    return _build_report(report, [_convert_failure(failure, repros) for failure in totals.failures], write_error)


def _simulate_program(argv: Sequence[str], seeds: range, options: _Options) -> SimulationReport:
    reject_options(options, "a program", *_BUILT_IN_OPTIONS, "params")
    if not argv:
        raise UsageError("program= is empty: pass the command that starts a node")
    if has_toml_suffix(argv[0]):
        raise UsageError(f"{argv[0]} is a server file, not a program: pass it as servers=")
    if not 1 <= options.node_count <= NODES_MAX:
        raise UsageError(f"a simulated cluster must have 1 to {NODES_MAX} nodes, not {options.nodes}")
    nodes = parse_nodes(options.node_count, "")
    workload = choose("workload", options.workload or "lin-kv", list(WORKLOADS))
    node_options = UserNodeOptions(command=(), workload=workload, is_ordered=options.ordered)
    plan, lines = _build_plan(options, node_options, nodes, parse_clients("2n", len(nodes)))
    watches = [f"{name}={expression}" for name, expression in (options.watch or {}).items()]
    state_options = parse_state_options(watches, as_names(options.invariants or ()))
    with open_program(argv, state_options, options.runtime or "auto") as program:
        return _sweep(program, plan, lines, seeds, options)


def _simulate_servers(path: str, seeds: range, options: _Options) -> SimulationReport:
    node_only = ("program", "nodes", "ordered", "watch", "runtime")
    reject_options(options, "a server file", *_BUILT_IN_OPTIONS, *node_only)
    file = load_simulated_servers(path, options.workload, options.params)
    node_options = add_servers(UserNodeOptions(command=()), file)
    plan, lines = _build_plan(options, node_options, file.nodes, count_default_clients(file))
    state_options = parse_state_options((), as_names(options.invariants or ()))
    with open_servers(file, options.params or (), state_options) as program:
        return _sweep(program, plan, lines, seeds, options)


def _build_plan(
    options: _Options, node_options: UserNodeOptions, nodes: tuple[NodeId, ...], clients: int
) -> tuple[SweepPlan, list[ScriptLine]]:
    if options.duration is not None and not 0 < options.duration < math.inf:
        raise UsageError(f"duration must be a positive number of seconds, not {options.duration}")
    consistency = parse_consistency(options.consistency) if options.consistency else ()
    lines = []
    if options.script is not None:
        lines = parse_commands(options.script, "script", nodes, node_options.workload, node_options.servers)
    plan = build_plan(
        replace(node_options, consistency=consistency),
        nodes,
        clients,
        rate=options.rate,
        varies_latency=not options.calm,
        duration_us=None if options.duration is None else round(options.duration * SECOND),
        faults=options.fault_list,
        script=lines,
    )
    return plan, lines


def _sweep(
    program: Program, plan: SweepPlan, lines: Sequence[ScriptLine], seeds: range, options: _Options
) -> SimulationReport:
    out = None if options.repro_dir is None else Path(options.repro_dir)
    totals = sweep_program(program, plan, seeds, stop_after=options.stop_after, out=out, script=lines)
    _require_complete(totals.interrupted, totals.error_message)
    report = build_program_report(program.identity, plan, totals, len(seeds))
    failures = [
        SeedFailure(
            group.smallest.setup.seed,
            Violation(display_check(group.finding.check), report.name_servers(group.finding.evidence)),
            Path(group.repro) if group.repro else None,
        )
        for group in totals.violations
    ]
    return _build_report(report, failures, totals.write_error)


def _require_complete(was_interrupted: bool, error_message: str) -> None:
    if was_interrupted:  # a sweep catches interrupts; the seeds so far must not count as a pass
        raise EnvironmentFailed(error_message) if error_message else KeyboardInterrupt


def _build_report(
    report: SweepReport | ProgramReport, failures: Sequence[SeedFailure], write_error: str
) -> SimulationReport:
    if write_error:
        raise EnvironmentFailed(f"cannot save a failing run: {write_error}")
    names = kind_of(report.plan.options.servers).names if isinstance(report, ProgramReport) else {}
    reason = substitute_names(names, report.verdict.reason)
    return SimulationReport(
        verdict=report.verdict.kind.value,
        reason=f"seed {failures[0].seed}: {failures[0].violation}" if failures else reason,
        details=report.document(),
        warnings=tuple(substitute_names(names, warning.text) for warning in report.warnings),
        seeds=report.totals.seed_count,
        failures=tuple(failures),
        trace_hash=report.totals.trace_hash,
        latency=_measure_zones(report.totals) if isinstance(report, SweepReport) else {},
    )


def _measure_zones(totals: SweepTotals) -> dict[str, Latency]:
    latencies = totals.latencies
    return {
        zone: convert_latency(latencies.find_write_median_us(zone), latencies.find_read_median_us(zone))
        for zone in totals.template.zones.names
    }


def _convert_failure(failure: Failure, repros: Mapping[int, str]) -> SeedFailure:
    seed = failure.outcome.setup.seed
    found = failure.violation
    repro = Path(repros[seed]) if seed in repros else None
    return SeedFailure(seed, Violation(display_check(found.check_name), found.evidence), repro)
