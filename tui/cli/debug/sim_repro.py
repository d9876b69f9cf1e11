"""`faultline sim --repro`: replay a failing run that `sim` saved as a repro file.

If the simulator has changed since, the replay may differ from the saved run and miss its violation. The command then
reports the saved violation, and searches other seeds for a run that fails the same check.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import msgspec

from cluster.commands import display_command
from cluster.reports.base_report import Report
from cluster.sim.repros.failure_files import FailureFiles
from cluster.sim.repros.repro import SIMULATOR_REVISION, Repro, build_repro, encode_repro, is_same_run, try_replay
from cluster.sim.repros.repro_search import search_for_violation
from cluster.sim.repros.shrink import ShrinkInterrupted, shrink
from cluster.sim.run import Outcome
from cluster.sim.setup import display_fault_kind
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.verdict import ExitCode, RunVerdict, Verdict
from cluster.text.escaping import quote_path
from cluster.text.plaintext import mask_controls
from tui.cli.debug.repro_files import describe_divergence, has_usable_recording, load_repro
from tui.cli.exits import ENVIRONMENT, GOOD, print_error
from tui.cli.launcher_name import with_launcher_name
from tui.cli.script_report import format_rows, script_rows, verdict_row, warning_rows


class _Violation(msgspec.Struct, frozen=True):
    """A violation in a report.

    Attributes:
        monitor: The name of the check that failed, or "" if there was no violation.
        evidence: The description of the violation.
        witness: The records that prove the violation, as lines of text.
        at_step: The simulation step of the violation.
    """

    monitor: str = ""
    evidence: str = ""
    witness: tuple[str, ...] = ()
    at_step: int = 0


class _SearchResult(msgspec.Struct, frozen=True):
    """The result of searching for a stored violation.

    `seed` and `violation` are None if it was not found. `repro` is the path of the newly saved file.
    """

    runs: int
    seed: int | None = None
    violation: _Violation | None = None
    repro: str = ""


class _ReplayReport(Report, kw_only=True):
    repro: Repro
    outcome: Outcome | None
    search: _SearchResult | None

    def document(self) -> dict[str, object]:
        return {
            "seed": self.repro.setup.seed,
            "mistakes": self.repro.setup.injected_bugs,
            **msgspec.structs.asdict(_violation_from_outcome(self.outcome)),
            "same": is_same_run(self.repro, self.outcome),
            "trace_hash": "" if self.outcome is None else self.outcome.trace_hash,
            "simulator_revision": SIMULATOR_REVISION,
            "edited": self.repro.edited,
            "stored": {
                **msgspec.structs.asdict(_violation_from_repro(self.repro)),
                "simulator_revision": self.repro.simulator_revision or None,
            },
            "search": msgspec.to_builtins(self.search),
            "script": [line.document() for line in self.script],
            "warnings": msgspec.to_builtins(self.warnings),
        }


def replay_repro(path: str, seeds: range, out: Path, *, as_json: bool) -> int:
    """Replay a repro, print the report and return the exit code.

    If other seeds must be searched, try those in `seeds`, and save the new repro in the directory `out`.
    """
    report = _replay(path, seeds, out)
    if as_json:
        print(json.dumps(report.document(), ensure_ascii=False))
    else:
        verdict = verdict_row(report.verdict.code, report.verdict.reason)
        rows = format_rows([*script_rows(report.script), *warning_rows(report), verdict])
        print(with_launcher_name("\n".join([*map(mask_controls, _format_report(report, path)), *rows])))
    return int(report.verdict.code)


def _replay(path: str, seeds: range, out: Path) -> _ReplayReport:
    repro = load_repro(path)
    outcome = try_replay(repro)
    same = is_same_run(repro, outcome)
    replayed = _violation_from_outcome(outcome)
    search = abort_code = None
    if not same:
        print_error(f"{path}: {describe_divergence(repro)}", GOOD)
    if not same and repro.monitor and not repro.edited and replayed.monitor != repro.monitor:
        print_error(
            f"searching seeds {seeds[0]}..{seeds[-1]} for the stored violation ({display_check(repro.monitor)})", GOOD
        )
        search, abort_code = _search_and_save(repro, seeds, out / f"{Path(path).stem}-found.json")

    found = replayed if search is None or search.violation is None else search.violation
    if found.monitor:
        verdict = RunVerdict(Verdict.VIOLATION, display_check(found.monitor), abort_code)
    elif same:
        verdict = RunVerdict(Verdict.PASS)
    else:
        verdict = RunVerdict(Verdict.UNKNOWN, "the replay differs from the stored run")
    report = _ReplayReport(verdict=verdict, unchecked={}, repro=repro, outcome=outcome, search=search)
    if outcome:
        report.script = list(outcome.lines)
        report.warnings = outcome.skips.list_warnings()
    return report


def _violation_from_outcome(outcome: Outcome | None) -> _Violation:
    if outcome is None or outcome.violation is None:
        return _Violation()
    return _Violation(
        outcome.violation.check_name, outcome.violation.evidence, outcome.violation.witness, outcome.at_step
    )


def _violation_from_repro(repro: Repro) -> _Violation:
    return _Violation(repro.monitor, repro.evidence, repro.witness, repro.at_step)


def _search_and_save(repro: Repro, seeds: range, file: Path) -> tuple[_SearchResult, ExitCode | None]:
    result = search_for_violation(repro, seeds)
    if result.violating_run is None:
        return _SearchResult(result.run_count), None
    abort_code = None
    try:
        smallest = shrink(result.violating_run)
    except ShrinkInterrupted as interrupt:
        smallest, abort_code = interrupt.best, ExitCode.INTERRUPTED
    try:
        saved = str(FailureFiles().save(file, encode_repro(build_repro(smallest))))
    except OSError as error:
        print_error(f"{file}: {error.strerror}", ENVIRONMENT)  # the violation is still reported
        saved = ""
    return _SearchResult(result.run_count, smallest.setup.seed, _violation_from_outcome(smallest), saved), abort_code


def _format_report(report: _ReplayReport, path: str) -> Iterator[str]:
    repro, outcome = report.repro, report.outcome
    yield from _format_setup(repro)
    replayed = _violation_from_outcome(outcome)
    if is_same_run(repro, outcome):
        yield from _format_violation("result", replayed)
        return
    yield from _format_violation("stored result", _violation_from_repro(repro))
    if outcome is None:
        yield "this run: stopped, because a saved debugger command refers to a step or message that does not exist"
    elif replayed.monitor or repro.edited or not repro.monitor:
        yield from _format_violation("this run", replayed)
    else:
        yield "this run: diverged from the stored run and did not reach the violation"
    if report.search is not None:
        yield from _format_search_result(report.search)
    if has_usable_recording(repro):
        yield f"stored recording: faultline debug {quote_path(path)}"


def _format_setup(repro: Repro) -> Iterator[str]:
    setup = repro.setup
    yield f"seed {setup.seed}, {setup.nodes} nodes"
    if setup.injected_bugs:
        yield f"injected bugs: {', '.join(setup.injected_bugs)}"
    if setup.tuning:
        yield f"settings: {', '.join(f'{field}={value}' for field, value in setup.tuning)}"
    if setup.keep_going:
        yield "options: --keep-going"
    if setup.schedule is None and setup.fault_kinds:
        yield f"faults: random ({', '.join(map(display_fault_kind, setup.fault_kinds))})"
    elif not setup.schedule and not setup.script:
        yield "faults: none"
    for label, lines in (("faults", setup.schedule), ("script", setup.script), ("debugger changes", setup.overrides)):
        if lines:
            yield f"{label}:"
            yield from (f"  {display_command(line)}" for line in lines)


def _format_violation(label: str, violation: _Violation) -> Iterator[str]:
    if not violation.monitor:
        yield f"{label}: no violation"
        return
    yield f"{label}: violation of '{display_check(violation.monitor)}' at step {violation.at_step}"
    yield from (f"  {line}" for line in (violation.evidence, *violation.witness))


def _format_search_result(search: _SearchResult) -> Iterator[str]:
    if search.violation is None:
        yield f"search: not found in {search.runs} runs. The bug may still be present; use --seeds to try more seeds."
        return
    yield from _format_violation(f"found again with seed {search.seed}", search.violation)
    if search.repro:
        yield f"new repro: {search.repro}"
