"""Formats the report of `faultline sim PROGRAM` as text, and builds the commands that it suggests."""

import shlex
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from cluster.check import violation
from cluster.core.types import MS, SECOND
from cluster.failure_story.diagnosis import HANG, UNRECOVERED, VACUOUS, summarize_experiments
from cluster.runtime.standard_streams import TerminalText
from cluster.scripts.verdict import add_script_findings
from cluster.server_file.tokens import mask_arguments
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.verdict import Verdict, decide
from cluster.text.durations import format_duration
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count, pluralize
from cluster.text.plaintext import mask_controls
from cluster.user_systems.sim.plan import list_possible_faults
from cluster.user_systems.sim.run.outcome import DEAD_THREAD_NOTE, Extension, ProgramOutcome
from cluster.user_systems.sim.search.determinism import Divergence
from cluster.user_systems.sim.search.report import INCONCLUSIVE, ProgramReport, Replay, format_faults
from cluster.user_systems.sim.search.stories import build_group_story, group_by_seed
from cluster.user_systems.sim.search.totals import FailureGroup, ProgramTotals
from cluster.user_systems.targets import kind_of
from tui.cli.check_rows import advice_rows, name_rows, output_rows
from tui.cli.debug.sim_coverage import coverage_rows, wrap_items
from tui.cli.exits import GOOD, UNKNOWN
from tui.cli.launcher_name import with_launcher_name
from tui.cli.own.options import remove_options
from tui.cli.report_style import ReportStyle
from tui.cli.script_report import Row, format_rows, list_rows, script_rows, unchecked_rows, verdict_row, warning_rows
from tui.cli.work_report import work_rows

_SEEDS_SHOWN_MAX = 8
_FAULTS_SHOWN_MAX = 8
_WITNESS_LINES_MAX = 12
_CHECKS_WIDTH = 68
_SWEEP_OPTIONS = ("--seeds", "--jobs", "--engine")
_AWAITED = {
    Extension.SLOW_START: "for a slow start",
    Extension.NO_SERVICE: "for a service that never started",
    Extension.SLOW_FAILOVER: "for slow failovers",
    Extension.NO_FAILOVER: "for a failover, but saw none",
}


def format_program_report(report: ProgramReport, argv: Sequence[str], log_dir: str | None) -> str:
    """Format the full report. `argv` is the program's command line, for the suggested commands."""
    totals = report.totals
    kind = kind_of(report.plan.options.servers)
    replay = report.replay
    is_sweep = replay is None or replay.is_swept
    rows = _replay_rows(replay, is_checked=is_sweep or bool(totals.violations)) if replay else []
    if is_sweep and totals.seed_count:
        rows += _summary_rows(totals, has_messages=kind.has_messages, is_adaptive=report.plan.is_adaptive)
        rows += _untried_rows(report) + coverage_rows(report) + _known_rows(report)
    if (kind.servers or totals.seed_count == 1) and not report.coverage:  # overlapping faults must cause outages
        rows += [("unserved", f"seed {totals.outage_seed}: {each.describe()}") for each in totals.worst_outages]
    if totals.state_checks:
        rows += _state_check_rows(totals.state_checks)
    rows += unchecked_rows(report)
    rows += [*script_rows(report.script if totals.seed_count else ()), *warning_rows(report)]
    if report.strict_command:
        rows.append(("", f"to shrink a warning: {report.strict_command}"))
    failures = report.failures
    for failure in failures:
        rows += _failure_rows(failure, totals, is_sweep, has_messages=kind.has_messages)
    if totals.divergence:
        rows += _divergence_rows(totals.divergence)
    rows = name_rows(rows, report.name_servers)
    rows += [("page", path) for path in dict.fromkeys((report.page, *(each.page for each in failures))) if path]
    repro = "" if totals.divergence else next(filter(None, (each.repro for each in failures)), "")
    rows += [*_next_step_rows(report, repro, argv, log_dir), _verdict_row(report)]
    return "\n".join([mask_controls(_describe_system(report)), *format_rows(rows)])


def format_brief_report(report: ProgramReport, argv: Sequence[str], log_dir: str | None) -> str:
    """Format the story of each failure, or what a passing sweep tested. Any other result needs the full report."""
    totals, replay = report.totals, report.replay
    if totals.work and not (totals.operations or replay) and (undecided := _find_undecided(report)):
        return _format_undecided_application(report, undecided, argv, log_dir)
    runs = group_by_seed(totals.violations)
    stories = list(filter(None, (build_group_story(run[0]) for run in runs)))
    has_passed = report.verdict.code == GOOD
    has_only_failed_line = not (has_passed or runs) and report.verdict == decide(add_script_findings([], report.script))
    has_stories = runs and len(stories) == len(runs) and not (totals.divergence or totals.write_error)
    is_untested = report.verdict.kind is Verdict.VACUOUS and not (totals.is_mostly_vacuous or totals.interrupted)
    if not (has_passed or has_only_failed_line or has_stories or is_untested):
        return format_program_report(report, argv, log_dir)
    style = ReportStyle(sys.stdout)
    is_sweep = replay is None or replay.is_swept
    lines = []
    for run, story in zip(runs, stories, strict=True):
        lines += [*style.format_story(story), *style.format_rows(_run_rows(run, totals)), *([""] if runs[1:] else [])]
    rows = _pass_rows(report) if has_passed else []
    if has_only_failed_line:
        rows.append(("UNKNOWN", "A line of the script never succeeded. No check failed."))
    if is_untested:
        rows += [("VACUOUS", "No check failed, but not everything was tested."), *_brief_summary_rows(report)]
    if report.page and all(report.page != each.page for each in totals.violations):
        rows.append(("page", report.page))
    steps = _next_step_rows(report, runs[0][0].repro if runs else "", argv, log_dir)
    rows += [(label, text) for label, text in steps if label != "logs" or log_dir]
    remarks = _replay_rows(replay, is_checked=True) if replay else []
    remarks += coverage_rows(report) + _known_rows(report) if is_sweep else []
    for failure in totals.unknowns:
        remarks += _failure_rows(failure, totals, is_sweep, has_messages=not report.plan.options.servers)
    remarks += unchecked_rows(report, is_brief=True)
    remarks += script_rows(each for each in report.script if has_passed or each.outcomes != [CommandOutcome.DONE])
    # The notes say what a pass has not tested.
    remarks += [(label, text) for label, text in warning_rows(report) if has_passed or label != "note"]
    rows += [(label, report.name_servers(text)) for label, text in remarks]
    if report.strict_command and has_passed:
        rows.append(("", f"to shrink a warning: {report.strict_command}"))
    return TerminalText("\n".join([*lines, *style.format_rows([*rows, _verdict_row(report)])]))


def _find_undecided(report: ProgramReport) -> FailureGroup | None:
    """Return the seeds that have made the sweep vacuous or unknown."""
    totals = report.totals
    kind = report.verdict.kind
    is_explained = (
        totals.is_mostly_vacuous if kind is Verdict.VACUOUS else not (totals.divergence or totals.interrupted)
    )
    groups = (group for group in totals.unknowns if group.smallest.verdict is kind)
    return next(groups, None) if is_explained else None


def _format_undecided_application(
    report: ProgramReport, failure: FailureGroup, argv: Sequence[str], log_dir: str | None
) -> str:
    """The reason and the requests come first. Unlike a failure, the run's faults say little."""
    totals = report.totals
    kind = report.verdict.kind
    notes = failure.smallest.notes
    rows = [(kind.name, failure.finding.evidence), *_hint_rows(failure)]
    rows += [("note", notes[key]) for key in ("exception", DEAD_THREAD_NOTE) if key in notes]
    rows += _brief_summary_rows(report)
    rows += [row for row in warning_rows(report) if row[0] != "note"]
    rows = [(label, report.name_servers(text)) for label, text in rows]
    rows += [(label, path) for label, path in (("repro", failure.repro), ("page", report.page or failure.page)) if path]
    rows += _next_step_rows(report, failure.repro, argv, log_dir)
    share = f"{totals.verdicts[kind].count:,} of {format_count(totals.seed_count, 'seed')}"
    rows.append(verdict_row(report.verdict.code, f"{share} {INCONCLUSIVE[kind]}", len(report.warnings), kind.name))
    return TerminalText("\n".join(ReportStyle(sys.stdout).format_rows(rows)))


def _brief_summary_rows(report: ProgramReport) -> list[Row]:
    rows = _summary_rows(report.totals, has_messages=False, is_adaptive=False)
    return [(label, report.name_servers(text)) for label, text in rows if text != report.totals.trace_hash]


def format_preview(found: Sequence[FailureGroup], totals: ProgramTotals) -> TerminalText:
    """Describe the new failures of one seed for standard error, while the sweep continues."""
    style = ReportStyle(sys.stderr)
    failure = group_by_seed(found)[0][0]
    story = build_group_story(failure)
    rows = [] if story else [("found", _name_servers(failure, failure.finding.evidence))]
    rows += _hint_rows(failure) + _need_rows(failure, totals)
    rows.append(("saved", f"{failure.repro} (seed {failure.first.setup.seed}, not yet shrunk)"))
    return TerminalText("\n".join([*(style.format_story(story) if story else ()), *style.format_rows(rows)]))


def _hint_rows(failure: FailureGroup) -> list[Row]:
    hint = failure.smallest.hint
    return [("hint", _name_servers(failure, hint))] if hint else []


def _need_rows(failure: FailureGroup, totals: ProgramTotals, label: str = "needs") -> list[Row]:
    if not failure.is_classified:
        return []
    if failure.has_untested_needs:
        return [(label, "not tested yet")]
    signature = failure.signature
    needs = signature.describe_needs() if failure.smallest.injected else "no fault"
    if similar := {path for each, path in totals.known.items() if each.kind == failure.kind}:
        if all(each.needs != signature.needs for each in totals.known if each.kind == failure.kind):
            needs += f", unlike the known {pluralize(len(similar), 'failure')} of this check"
    elif any(each.needs == signature.needs for each in totals.known):
        needs += f", like a known failure, but this one fails another check ({display_check(failure.kind[0])})"
    return [(label, needs)]


def _known_rows(report: ProgramReport) -> list[Row]:
    needs = {path: signature.describe_needs() for signature, path in report.totals.known.items()}
    lines = []
    for path, count in report.count_known().items():
        seen = f"in {format_count(count, 'seed')}" if count else "not seen"
        lines.append(f"{path}: {seen}; needs {needs[path]}")
    return [("known", line) for line in lines]


def _name_servers(failure: FailureGroup, text: str) -> str:
    """Use the failure's own names, because `--explore` can give each seed other servers."""
    return substitute_names(kind_of(failure.smallest.setup.options.servers).names, text)


def _describe_system(report: ProgramReport) -> str:
    if report.plan.exploration:
        return f"{report.program.command}, with varied settings"
    kind = kind_of(report.plan.options.servers)
    if kind.is_application and not report.plan.options.workload:
        return report.program.command
    nodes = format_count(len(report.plan.nodes), kind.node_noun)
    return f"{nodes} of {report.program.command}, workload {report.plan.options.workload or 'none'}"


def _pass_rows(report: ProgramReport) -> list[Row]:
    totals = report.totals
    headline = f"No check failed on {_describe_system(report)}"
    if totals.known_seeds:
        headline = f"Only known failures occurred on {_describe_system(report)}"
    if report.replay:
        headline = f"The failure was {_describe_recheck(report.replay, totals)}"
    rows = [("PASS", f"{headline}.")]
    rows += _brief_summary_rows(report)
    rows += _untried_rows(report)
    if totals.worst_outages and (report.plan.options.servers or totals.seed_count == 1) and not report.coverage:
        outage = max(totals.worst_outages, key=lambda each: each.ended_us - each.began_us)
        length = format_duration(outage.ended_us - outage.began_us)
        faults = format_count(len(outage.faults), "fault")
        rows.append(
            ("unserved", f"seed {totals.outage_seed}: no {outage.operation} succeeded for {length}, during {faults}")
        )
    return rows + _state_check_rows([*kind_of(report.plan.options.servers).checks, *totals.state_checks])


def _untried_rows(report: ProgramReport) -> list[Row]:
    """Name the kinds of fault about which a pass says nothing. A script's author has chosen the faults."""
    plan = report.plan
    reported = plan.fault_kinds if plan.exploration else ()  # by its coverage
    kinds = [kind for kind in list_possible_faults(plan) if not report.totals.faults[kind] and kind not in reported]
    if not kinds or plan.script or report.replay or report.verdict.code != GOOD:
        return []
    return [("not tried", f"{', '.join(kinds)} (see --faults)")]


def _describe_work(outcome: ProgramOutcome) -> str:
    if kind_of(outcome.setup.options.servers).is_application and not outcome.started:
        return format_count(outcome.answered, "successful request")
    return format_count(len(outcome.started), "operation")


def _run_rows(run: Sequence[FailureGroup], totals: ProgramTotals) -> list[Row]:
    failure, *others = run
    outcome = failure.smallest
    size = f"{_describe_work(outcome)}, {format_count(len(outcome.injected), 'fault')}"
    count = f"; found in {failure.count:,} seeds" if failure.count > 1 else ""
    rows = [
        *_hint_rows(failure),
        *_need_rows(failure, totals),
        (_label_run(failure), f"seed {outcome.setup.seed}: {size}{count} (see --details)"),
        *_unfinished_rows(failure),
        ("settings", ", ".join(outcome.setup.list_settings()) if outcome.setup.is_explored else ""),
        ("repro", failure.repro),
        ("page", failure.page),
    ]
    for other in others:
        check = display_check(other.finding.check)
        if other.finding.check == "linearizable" and other.repro:  # its evidence says little without the witness
            rows.append(("also", f"{check} fails too: {other.repro}"))
        else:
            rows += [("also", f"{check}: {_name_servers(other, other.finding.evidence)}"), ("", other.repro)]
        if Path(other.page).stem != Path(other.repro).stem:  # `--page` named it
            rows.append(("page", other.page))
    return [(label, text) for label, text in rows if text]


def _label_run(failure: FailureGroup) -> str:
    return "shrunk" if failure.is_minimized and not failure.is_budget_spent else "run"


def _unfinished_rows(failure: FailureGroup) -> list[Row]:
    if failure.is_partly_shrunk:
        return [("", "shrinking was interrupted; this is the smallest run so far")]
    if not failure.is_budget_spent:
        return []
    state = "only partly shrunk" if failure.is_minimized else "not shrunk"
    rerun = f"to shrink it further, rerun with --seeds {failure.smallest.setup.seed}"
    if failure.is_out_of_time:  # one seed ends the search early, and shrinking gets the rest of the hour
        return [("", f"{state}: the time ran out"), ("", f"{rerun} --explore 1h")]
    return [("", f"{state}: the budget ran out"), ("", f"{rerun}, and raise --effort")]


def _next_step_rows(report: ProgramReport, repro: str, argv: Sequence[str], log_dir: str | None) -> list[Row]:
    rows = []
    if report.plan.options.servers:
        rows += _server_command_rows(report, repro, _quote_program(report, argv), log_dir)
    elif repro:
        program = _quote_program(report, argv)
        rows += _command_rows(repro, program)
        of_states = (each.repro for each in report.failures if each.finding.is_of_state and each.repro)
        if report.program.runtime in ("python", "node") and (path := next(of_states, "")):
            rows.append(("debug", f"{with_launcher_name('faultline debug')} {quote_path(path)} --do pdb {program}"))
        elif report.program.runtime == "native":  # with the program, the timeline offers gdb and branches
            rows.append(("debug", f"{with_launcher_name('faultline debug')} {quote_path(repro)} {program}"))
    if repro and report.plan.exploration and report.totals.violations and not report.replay:
        rows.append(("skip", f"to search past a bug, add --known {quote_path(repro)}"))
    return rows


def _replay_rows(replay: Replay, *, is_checked: bool) -> list[Row]:
    different = f"a different run from {replay.file}: {replay.difference}"
    rows = [("replay", different if replay.difference else f"the same run as {replay.file}")]
    if is_checked and not replay.is_reproduced:
        stored = replay.stored
        rows.append(("", f"it does not show the stored failure ({display_check(stored.check)}: {stored.evidence})"))
    return rows


def _summary_rows(totals: ProgramTotals, *, has_messages: bool, is_adaptive: bool) -> Iterator[Row]:
    counts = Counter({verdict.value: seeds.count for verdict, seeds in sorted(totals.verdicts.items())})
    counts.update({Verdict.VIOLATION.value: -totals.known_seeds, "known": totals.known_seeds})
    verdicts = ", ".join(f"{count:,} {name}" for name, count in counts.items() if count)
    times = f"{round(totals.virtual_us / SECOND, 3):,.0f} simulated s in {totals.wall_s:.1f} s"
    yield "seeds", f"{totals.seed_count:,} ({verdicts}); {times}"
    if is_adaptive:
        lengths = dict.fromkeys(f"{each / SECOND:.0f}" for each in (totals.shortest_us, totals.longest_us))
        yield "length", f"{' to '.join(lengths)} s per seed"
        for reason, count in totals.extensions.items():
            yield "", f"{format_count(count, 'seed')} waited {_AWAITED[reason]}"
    if totals.operations or not totals.work:
        yield "operations", f"{totals.operations:,} invoked, {totals.succeeded:,} succeeded"
    if has_messages:
        yield "messages", f"{totals.messages:,} sent, {totals.dropped:,} dropped"
    yield "faults", ", ".join(f"{count:,} {kind}" for kind, count in sorted(totals.faults.items())) or "none"
    if totals.work:
        yield from work_rows(totals.work)
    if totals.leader_changes is not None:
        yield "leader", f"changed in {totals.leader_changes:,} of {format_count(totals.seed_count, 'seed')}"
    yield "trace hash", totals.trace_hash


def _state_check_rows(checks: Sequence[str]) -> list[Row]:
    return list_rows("checks", wrap_items([display_check(check) for check in checks], _CHECKS_WIDTH))


def _failure_rows(failure: FailureGroup, totals: ProgramTotals, is_sweep: bool, *, has_messages: bool) -> list[Row]:
    outcome, finding = failure.smallest, failure.finding
    setup = outcome.setup
    witness_label = "  witness"
    if finding.check == violation.UNKNOWN:
        witness_label = "  stack" if finding.code == HANG else "  cycle"
        rows = [(VACUOUS if finding.code in (VACUOUS, UNRECOVERED) else "unknown", finding.evidence)]
    else:
        condition = " fails without any fault" if failure.fails_without_faults else ""
        rows = [("violation", f"{display_check(finding.check)}{condition}: {finding.evidence}")]
    if finding.output:
        rows += output_rows(finding.output)
        rows += advice_rows(build_group_story(failure))
    if outcome.hint:
        rows.append(("  hint", outcome.hint))
    rows += _need_rows(failure, totals, "  needs")
    if is_sweep:
        seeds = ", ".join(map(str, failure.seeds[:_SEEDS_SHOWN_MAX]))
        more = ", …" if failure.count > _SEEDS_SHOWN_MAX else ""
        rows.append(("  found in", f"{format_count(failure.count, 'seed')}: {seeds}{more}"))
    latency_ms = setup.options.latency_us / MS
    size = [
        _describe_work(outcome),
        format_count(len(outcome.injected), "fault"),
        *([format_count(outcome.messages, "message")] if has_messages else []),
    ]
    settings = [
        *(setup.list_settings() if setup.is_explored else ()),
        f"{setup.options.latency_distribution} latency of {latency_ms:g} ms" if latency_ms else "no latency",
        *(["thread stalls"] if setup.stalls_threads else []),
        f"final reads from {outcome.ended_us / SECOND:.2f} s",
    ]
    rows += [
        (f"  {_label_run(failure)}", f"seed {setup.seed}: {', '.join(size)}"),
        *_unfinished_rows(failure),
        ("  setup", ", ".join(settings)),
        *_capped_rows("  faults", format_faults(outcome), _FAULTS_SHOWN_MAX),
        *_fault_time_rows(outcome),
        *_capped_rows("  crashes", outcome.crash_details, _FAULTS_SHOWN_MAX),
        *_capped_rows(witness_label, finding.witness, _WITNESS_LINES_MAX),
        *_cause_rows(failure),
    ]
    rows = name_rows(rows, partial(_name_servers, failure))
    outdated = " (an earlier version, which could not be replaced)" if failure.is_repro_outdated else ""
    return [*rows, ("  repro", (failure.repro or "not written") + outdated)] if is_sweep else rows


def _fault_time_rows(outcome: ProgramOutcome) -> list[Row]:
    """Relate a script's times to the witness's. Unlike message nodes, servers take seconds to start."""
    if not outcome.injected or not outcome.setup.options.servers:
        return []
    began_s = outcome.began_us / SECOND
    healed_s = began_s + outcome.ended_us / SECOND
    return [("", f"(counted from the workload's start at {began_s:.3f} s; all faults end by {healed_s:.3f} s)")]


def _cause_rows(failure: FailureGroup) -> list[Row]:
    causes = failure.causes
    rows = [(f"  cause {number}", cause.text) for number, cause in enumerate(causes, 1)]
    if failure.diagnosis:
        rows.append(("" if causes else "  cause", summarize_experiments(failure.diagnosis)))
    if any(failure.cause_commands):
        rows.append(("  repeat", failure.cause_commands[0]))
    return rows


def _capped_rows(label: str, lines: Sequence[str], count_max: int) -> list[Row]:
    more = [f"and {len(lines) - count_max} more (see --json)"] if len(lines) > count_max else []
    return list_rows(label, [*lines[:count_max], *more])


def _divergence_rows(divergence: Divergence) -> list[Row]:
    runs = [("run 1", divergence.first), ("run 2", divergence.second)] if divergence.first else []
    return [*runs, ("cause", f"probably {divergence.cause}")]


def add_experiment_commands(report: ProgramReport, argv: Sequence[str]) -> None:
    """Add to each cause the command that repeats its experiment, or "" if there is no repro that `debug` can open."""
    replay = report.replay
    for failure in report.failures:
        repro = replay.file if replay and not replay.is_swept else failure.repro
        if failure.is_repro_outdated:
            repro = ""
        debug = f"{with_launcher_name('faultline debug')} {quote_path(repro)}"
        for number in range(1, len(failure.causes) + 1):
            command = f"{debug} --do 'experiment {number}' {_quote_program(report, argv)}"
            failure.cause_commands.append(command if repro else "")


def format_strict_command(arguments: Sequence[str], seed: int, secrets: Sequence[str]) -> str:
    """Return the `sim` command with these arguments, changed to run one seed with `--strict`."""
    kept = ["--strict", "--seeds", f"{seed}..{seed}", *remove_options(arguments, _SWEEP_OPTIONS)]
    return f"{with_launcher_name('faultline sim')} {shlex.join(mask_arguments(kept, secrets))}"


def _quote_program(report: ProgramReport, argv: Sequence[str]) -> str:
    """Return the arguments that run the program again, with the same checks of its state."""
    separator = ["--"] if any(word.startswith("-") for word in argv) else []
    return shlex.join([*report.program.options, *separator, *argv])


def _command_rows(repro: str, program: str) -> list[Row]:
    return [
        ("explain", f"{with_launcher_name('faultline debug')} {quote_path(repro)} --do 'why violation'"),
        ("recheck", f"{with_launcher_name('faultline sim')} --repro {quote_path(repro)} {program}"),
    ]


def _server_command_rows(report: ProgramReport, repro: str, program: str, log_dir: str | None) -> list[Row]:
    rows = []
    if repro:
        rows.append(("debug", f"{with_launcher_name('faultline debug')} {quote_path(repro)} {program}"))
        rows.append(("recheck", f"{with_launcher_name('faultline sim')} --repro {quote_path(repro)} {program}"))
    if log_dir:
        run = "the replay" if report.replay else "the whole seed"
        rows.append(("logs", f"{quote_path(log_dir)}, from {run}"))
    elif repro or (report.totals.violations and report.replay):
        rows.append(("logs", f"add --log-dir DIR to {'that' if repro else 'this'} command"))
    return rows


def _describe_recheck(replay: Replay, totals: ProgramTotals) -> str:
    return f"not seen in the replay or in {format_count(totals.seed_count, 'seed')}; {replay.change}"


def _verdict_row(report: ProgramReport) -> Row:
    code = report.verdict.code
    reason = report.name_servers(report.verdict.reason.partition("\n")[0])
    if code == GOOD and report.replay:
        reason = f"the failure was {_describe_recheck(report.replay, report.totals)}"
    if code == GOOD:
        known = (
            report.totals.known_seeds and f"only known failures, in {format_count(report.totals.known_seeds, 'seed')}"
        )
        reason = "; ".join(filter(None, (reason, known or "")))
    label = "VACUOUS" if code == UNKNOWN and report.verdict.kind is Verdict.VACUOUS else ""
    return verdict_row(code, reason, len(report.warnings), label)
