"""`decide` gives the verdict of the finding that takes precedence, in whatever order the checkers report them."""

from itertools import permutations

import pytest

from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, RunVerdict, Verdict, decide

PRECEDENCE = [
    (FindingKind.VIOLATED, Verdict.VIOLATION, 1),
    (FindingKind.ERROR, Verdict.ERROR, 4),
    (FindingKind.UNEXPLAINED, Verdict.UNKNOWN, 3),
    (FindingKind.UNTESTED, Verdict.VACUOUS, 3),
    (FindingKind.REMARK, Verdict.PASS, 0),
]


@pytest.mark.parametrize("rank", range(len(PRECEDENCE)))
def test_finding_takes_precedence_over_the_weaker_kinds(rank):
    kind, expected, code = PRECEDENCE[rank]
    findings = [Finding(each, each.name) for each, _, _ in PRECEDENCE[rank:]]
    for order in permutations(findings):
        verdict = decide(order)
        assert (verdict.kind, verdict.reason, verdict.code) == (expected, kind.name, code)


def test_run_without_findings_passes():
    assert decide([]) == RunVerdict(Verdict.PASS)


def test_first_finding_of_a_kind_gives_the_reason():
    assert decide([Finding(FindingKind.UNTESTED, "first"), Finding(FindingKind.UNTESTED, "second")]).reason == "first"


def test_interruption_keeps_a_violation_but_sets_the_exit_code():
    interruption = Finding(FindingKind.UNEXPLAINED, "interrupted", ExitCode.INTERRUPTED)
    verdict = decide([Finding(FindingKind.VIOLATED, "lost write"), interruption])
    assert (verdict.kind, verdict.reason, verdict.code) == (Verdict.VIOLATION, "lost write", 130)
