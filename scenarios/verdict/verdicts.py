"""Computes, stores and verifies the verdict of an incident run, and finds earlier runs by their verdicts.

After a run, the oracle searches the run's record files for violations, such as an order that was charged twice. The
first of these cases that applies gives the verdict:
1. ERROR: the run could not be completed, or its records are damaged.
2. VACUOUS (inconclusive): the run did not exercise the failure.
3. FAIL: there are more violations than the incident allows.
4. VACUOUS: some work did not finish, a network fault met no traffic, or a fix is enabled but the records do not
   show it taking effect.
5. PASS.

The module `stalls` makes one exception to the second case, for wrong data in a run during which the host stalled.

The verdict is stored in `verdict.json`, together with the SHA-256 of every record file. Later, `verify` can detect a
modified file and recompute the verdict from the files.
"""

import hashlib
from bisect import bisect
from collections import Counter
from pathlib import Path

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.runtime.retention import in_use
from cluster.text.input_files import read_file, read_json
from cluster.text.input_limits import RUN_FILE_BYTES_MAX
from scenarios.catalog import Incident, UnknownIncident, load_incident
from scenarios.packs.code import OracleFailed
from scenarios.record_writer import write_atomically
from scenarios.records import OracleResult, Records, RecordsDamaged
from scenarios.records.coverage_labels import labels_to_keys
from scenarios.records.outcome import (
    EVIDENCE_MAX,
    AlertFired,
    FaultWarning,
    Outcome,
    UnexpectedExit,
    Verdict,
    ViolationSummary,
)
from scenarios.records.version import check_version
from scenarios.verdict.metrics import find_fired_alerts
from scenarios.verdict.stalls import with_stall

VERDICT_FILE = "verdict.json"


class VerdictFile(msgspec.Struct, frozen=True):
    outcome: Outcome
    files: dict[str, str]  # path below the run directory -> SHA-256


def compute_verdict(
    incident: Incident, run_dir: Path, duration_s: float, run_error: str = "", exits: tuple[UnexpectedExit, ...] = ()
) -> Outcome:
    """Compute the verdict from the files in `run_dir`.

    The caller adds only what no file shows: `run_error` is the reason why the run could not be completed, or "", and
    `exits` lists the processes that exited unexpectedly.
    """
    records = Records(run_dir)
    params = records.params()
    oracle_result = OracleResult((), {}, {})
    error_message = run_error
    manual_actions = tuple[str, ...]()
    alerts = tuple[AlertFired, ...]()
    warnings = tuple[FaultWarning, ...]()
    idle_faults = tuple[str, ...]()
    try:
        manual_actions = records.manual_action_log()
        for ledger in records.ledger_names():
            records.ledger(ledger)
        if not run_error:  # a partial run proves nothing
            warnings = tuple(map(FaultWarning, records.fault_warnings()))
            idle_faults = records.idle_network_faults()
            oracle_result = incident.oracle.judge(records, params)
            alerts = find_fired_alerts(incident.spec.drill.alert_rules, records)
    except (RecordsDamaged, OracleFailed) as damage:
        error_message = error_message or str(damage)
    except (KeyError, TypeError, ValueError, AttributeError) as error:  # a field is missing or has an unexpected type
        error_message = error_message or f"the oracle cannot read the records: {type(error).__name__}: {error}"
    coverage = labels_to_keys(params.slug, {**oracle_result.coverage, **oracle_result.fixed, **oracle_result.finished})
    status = _choose_verdict(oracle_result, incident.spec.verdict.max_violations, error_message)
    if status == "PASS" and idle_faults:
        status = "VACUOUS"
        coverage |= {f"the fault `{fault}` met traffic": False for fault in idle_faults}
    outcome = Outcome(
        slug=params.slug,
        variant=params.variant,
        settings=params.settings,
        seed=params.seed,
        scale=params.scale,
        verdict=status,
        violations=_summarize_violations(oracle_result),
        coverage=coverage,
        metrics=oracle_result.metrics,
        duration_s=duration_s,
        run_dir=str(run_dir),
        error=error_message,
        manual_action_log=manual_actions,
        unexpected_exits=exits,
        alerts=alerts,
        warnings=warnings,
    )
    try:
        return with_stall(incident.spec, outcome, records)
    except (RecordsDamaged, TypeError) as damage:
        return msgspec.structs.replace(outcome, verdict="ERROR", error=error_message or str(damage))


def _choose_verdict(oracle_result: OracleResult, max_violations: int, error: str) -> Verdict:
    """Choose the verdict by the rules in the module docstring."""
    if error:
        return "ERROR"
    if not oracle_result.coverage or not all(oracle_result.coverage.values()):
        return "VACUOUS"
    if len(oracle_result.violations) > max_violations:
        return "FAIL"
    return "PASS" if all(oracle_result.fixed.values()) and all(oracle_result.finished.values()) else "VACUOUS"


def _summarize_violations(oracle_result: OracleResult) -> ViolationSummary:
    by_rule = dict(Counter(evidence.rule for evidence in oracle_result.violations))
    shown = tuple(oracle_result.violations[:EVIDENCE_MAX])
    return ViolationSummary(len(oracle_result.violations), by_rule, shown)


def write_verdict(run_dir: Path, outcome: Outcome) -> None:
    """Write `verdict.json` atomically, with the hashes of the run's record files."""
    write_atomically(
        run_dir / VERDICT_FILE,
        msgspec.json.format(msgspec.json.encode(VerdictFile(outcome, hash_record_files(run_dir))), indent=1) + b"\n",
    )


def hash_record_files(run_dir: Path) -> dict[str, str]:
    """Return the SHA-256 of each record file, by relative path."""
    # Ledgers are included, although their records are hash-chained, because a chain cannot reveal truncation.
    files = sorted(path for path in run_dir.rglob("*.json*") if path.is_file() and not path.name.endswith(VERDICT_FILE))
    return {
        path.relative_to(run_dir).as_posix(): hashlib.sha256(read_file(path, RUN_FILE_BYTES_MAX)).hexdigest()
        for path in files
    }


def read_verdict(run_dir: Path) -> VerdictFile:
    """Read a run's `verdict.json`. Raise `UsageError` if it is missing or unreadable."""
    check_version(run_dir)
    return _read_verdict_file(run_dir)


def _read_verdict_file(run_dir: Path) -> VerdictFile:
    try:
        return read_json(run_dir / VERDICT_FILE, VerdictFile, RUN_FILE_BYTES_MAX)
    except FileNotFoundError, NotADirectoryError:
        raise UsageError(f"{run_dir} is not the directory of a finished run: it has no {VERDICT_FILE}") from None


def verify(run_dir: Path, slug: str = "") -> Outcome:
    """Recompute a finished run's verdict. If a file or the verdict has changed, return an ERROR that says which.

    Raise `UsageError` if the run's incident is unknown, or if `slug` is given and names a different incident.
    """
    with in_use(run_dir):
        return _verify_run_dir(run_dir, slug)


def _verify_run_dir(run_dir: Path, slug: str) -> Outcome:
    damaged = ""
    try:
        check_version(run_dir)
    except NewerFormat:
        raise
    except UsageError as error:  # a damaged version file counts as a damaged record
        damaged = str(error)
    verdict_file = _read_verdict_file(run_dir)
    original = verdict_file.outcome
    if slug and slug != original.slug:
        raise UsageError(f"{run_dir} is a run of {original.slug!r}, but --incident names {slug!r}")
    # Modified records are not passed to the oracle, because its result would say nothing about the original run.
    if changed := damaged or _first_file_change(verdict_file.files, hash_record_files(run_dir)):
        return Outcome(
            slug=original.slug,
            variant=original.variant,
            settings=original.settings,
            seed=original.seed,
            scale=original.scale,
            verdict="ERROR",
            violations=ViolationSummary(0, {}, ()),
            coverage={},
            metrics={},
            duration_s=original.duration_s,
            run_dir=str(run_dir),
            error=damaged or _first_record_error(run_dir) or changed,
            manual_action_log=original.manual_action_log,
            unexpected_exits=original.unexpected_exits,
        )
    try:
        incident = load_incident(original.slug)
    except UnknownIncident:
        raise UsageError(
            f"{run_dir} is a run of the unknown incident {original.slug!r}: pass the incident's directory with "
            "--incident DIR"
        ) from None
    recomputed = compute_verdict(incident, run_dir, original.duration_s, original.error, original.unexpected_exits)
    if recomputed.verdict != "ERROR" and (recomputed.verdict, recomputed.violations.count) != (
        original.verdict,
        original.violations.count,
    ):
        stored, computed = (
            f"{outcome.verdict} (violations: {outcome.violations.count})" for outcome in (original, recomputed)
        )
        mismatch = f"the stored verdict in {VERDICT_FILE} is {stored}, but the recomputed verdict is {computed}"
        return msgspec.structs.replace(recomputed, verdict="ERROR", error=mismatch)
    return recomputed


def _first_record_error(run_dir: Path) -> str:
    """Return the first error in the run's parameters or ledgers, or "" if none."""
    records = Records(run_dir)
    try:
        records.params()
        for ledger in records.ledger_names():
            records.ledger(ledger)
    except RecordsDamaged as damage:
        return str(damage)
    return ""


def _first_file_change(stored_hashes: dict[str, str], current_hashes: dict[str, str]) -> str:
    """Describe the first file that is missing, added or modified. Return "" if all hashes match."""
    for file in sorted({*stored_hashes, *current_hashes}):
        if file not in current_hashes:
            return f"{file}: file is missing"
        if file not in stored_hashes:
            return f"{file}: file was added after the verdict was computed"
        if stored_hashes[file] != current_hashes[file]:
            return f"{file}: file was modified after the verdict was computed"
    return ""


def raw_line(run_dir: Path, location: str) -> str:
    """Return the raw record at a location such as `ledger/payd.jsonl:12`, or the reason why it is unavailable."""
    file, _, number = location.partition(":")
    try:
        # The file name comes from verdict.json and is untrusted.
        if "\0" in file or not (run_dir / file).resolve().is_relative_to(run_dir.resolve()):
            return "the file is outside the run directory"
        lines = read_file(run_dir / file, RUN_FILE_BYTES_MAX).decode(errors="replace").splitlines()
    except OSError as error:
        return f"cannot read the file: {error.strerror}"
    if not number:
        return "\n".join(lines)
    return lines[int(number) - 1] if number.isdigit() and 0 < int(number) <= len(lines) else "no such line"


class LatestVerdict(msgspec.Struct, frozen=True):
    """The latest verdict of an incident's broken or fixed variant.

    Attributes:
        verdict: The verdict of the newest run that did not end in ERROR. It is ERROR if every run did.
        run_dir: The directory of the run that has this verdict.
        error: The error message of the very latest run, if that run ended in ERROR; otherwise empty.
    """

    verdict: str
    run_dir: Path
    error: str = ""


def last_runs(runs_dir: Path, slug: str) -> dict[str, LatestVerdict]:
    """Return the latest verdict of each variant, among the runs that override no settings."""
    found = {variant: _find_latest_verdict(runs_dir, slug, variant) for variant in ("broken", "canonical")}
    return {variant: last for variant, last in found.items() if last is not None}


def estimate_duration_s(runs_dir: Path, slug: str, variant: str, scale: float) -> float:
    """Estimate the duration of a variant's workload from its last run. Return 0 if there is none."""
    last = _find_latest_verdict(runs_dir, slug, variant)
    if last is None or last.verdict == "ERROR":
        return 0.0
    try:
        records = Records(last.run_dir)
        began_ns, ended_ns = records.workload_span_ns() or (0, 0)
        return (ended_ns - began_ns) / 1e9 / records.params().scale * scale
    except RecordsDamaged:
        return 0.0


def last_good_pair(runs_dir: Path, slug: str) -> tuple[Path, Path] | None:
    """Return the newest (broken, fixed) runs that share a seed and time scale and have the expected verdicts."""
    passed: dict[tuple[int, float], Path] = {}
    at_least = load_incident(slug).spec.verdict.min_violations
    for run_dir in sorted(runs_dir.glob(f"*-{slug}-canonical")):
        if (outcome := _read_outcome(run_dir)) is not None and outcome.verdict == "PASS":
            passed[outcome.seed, outcome.scale] = run_dir
    for run_dir in sorted(runs_dir.glob(f"*-{slug}-broken"), reverse=True):
        outcome = _read_outcome(run_dir)
        if outcome is None or outcome.verdict != "FAIL" or outcome.violations.count < at_least:
            continue
        if (outcome.seed, outcome.scale) in passed:
            return run_dir, passed[outcome.seed, outcome.scale]
    return None


def find_counterpart(run_dir: Path) -> Path | None:
    """Return a finished run of the other variant with the same seed and time scale, or None."""
    outcome = _read_outcome(run_dir)
    if outcome is None:
        return None
    was_broken = outcome.variant == "broken"
    others = sorted(run_dir.parent.glob(f"*-{outcome.slug}-{'canonical' if was_broken else 'broken'}"))
    index = bisect(others, run_dir)
    later = others[index:]
    earlier = others[:index][::-1]
    # `faultline pair` runs the broken variant and then the fixed one. For a broken run, the search therefore starts
    # with the runs that followed it. For a fixed run, it starts with the runs that preceded it.
    for other in (*later, *earlier) if was_broken else (*earlier, *later):
        found = _read_outcome(other)
        if found is not None and (found.seed, found.scale) == (outcome.seed, outcome.scale):
            return other
    return None


def _read_outcome(run_dir: Path) -> Outcome | None:
    try:
        return read_verdict(run_dir).outcome
    except UsageError:
        return None


def _find_latest_verdict(runs_dir: Path, slug: str, variant: str) -> LatestVerdict | None:
    newest: LatestVerdict | None = None
    for run_dir in sorted(runs_dir.glob(f"*-{slug}-{variant}"), reverse=True):
        if not (run_dir / VERDICT_FILE).is_file():
            continue
        verdict, error_message = _read_verdict_and_error(run_dir)
        if verdict != "ERROR":
            return LatestVerdict(verdict, run_dir, newest.error if newest is not None else "")
        newest = newest or LatestVerdict(verdict, run_dir, error_message)
    return newest


def _read_verdict_and_error(run_dir: Path) -> tuple[str, str]:
    """Return a run's verdict and its error reason. An unreadable verdict counts as ERROR."""
    try:
        outcome = read_verdict(run_dir).outcome
    except UsageError as error:
        return "ERROR", str(error)
    return outcome.verdict, outcome.error
