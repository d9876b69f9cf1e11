"""Checks whether runs had the verdicts that their incident predicts.

- `faultline pair` runs an incident twice with one seed: once per variant. The broken run must fail, and the fixed run
  must pass.
- `faultline meta` reruns the incident with the settings of each metamorphic case.

A field's `name=` is its key in JSON output.
"""

from pathlib import Path
from typing import Any

import msgspec

from cluster.text.phrases import format_count
from scenarios.faults.log import comparable_log
from scenarios.metamorphic import MetamorphicCase
from scenarios.records import Records
from scenarios.records.outcome import Outcome
from scenarios.spec.model import IncidentSpec


class PairResult(msgspec.Struct, frozen=True):
    """The runs of both variants with one seed.

    Attributes:
        as_expected: Whether the broken run failed, the fixed run passed, and both had the same faults. The broken run
            must also have at least the spec's `min_violations`.
        reason: Why the result is not as expected, if the verdicts alone do not show it.
    """

    slug: str
    seed: int
    as_expected: bool = msgspec.field(name="good")
    same_faults: bool
    broken: Outcome
    fixed: Outcome = msgspec.field(name="canonical")
    reason: str = msgspec.field(default="", name="why")


class CaseResult(msgspec.Struct, frozen=True):
    """One metamorphic case and its run.

    Attributes:
        min_violations: The expected minimum number of violations.
        as_expected: Whether the run met both expectations.
    """

    name: str
    reason: str = msgspec.field(name="why")
    expect: str
    min_violations: int = msgspec.field(name="min_v")
    as_expected: bool = msgspec.field(name="good")
    outcome: Outcome


def compare_pair(spec: IncidentSpec, broken: Outcome, fixed: Outcome) -> PairResult:
    """Compare the runs of both variants. Runs with different faults prove nothing, whatever their verdicts."""
    same = _read_comparable_faults(broken) == _read_comparable_faults(fixed)
    failed = broken.verdict == "FAIL" and broken.violations.count >= spec.verdict.min_violations
    as_expected = same and failed and fixed.verdict == "PASS"
    reason = ""
    if not same and "ERROR" not in (broken.verdict, fixed.verdict):
        reason = "the two runs had different faults and cannot be compared: see faults.jsonl in each run directory"
    elif (broken.verdict, fixed.verdict) == ("FAIL", "PASS") and not failed:
        expected = spec.verdict.min_violations
        found = format_count(broken.violations.count, "violation")
        reason = f"the broken run had {found}; expected at least {expected}"
    return PairResult(broken.slug, broken.seed, as_expected, same, broken, fixed, reason)


def _read_comparable_faults(outcome: Outcome) -> list[dict[str, Any]]:
    """Return a run's fault log without the fields that vary between runs, or [] if the run never started."""
    return comparable_log(Records(Path(outcome.run_dir)), outcome.scale) if outcome.run_dir else []


def check_case(case: MetamorphicCase, outcome: Outcome) -> CaseResult:
    """Compare a run with the expectation of its metamorphic case."""
    as_expected = outcome.verdict == case.expect and outcome.violations.count >= case.min_violations
    return CaseResult(case.name, case.why, case.expect, case.min_violations, as_expected, outcome)
