"""Unit tests of the split-brain-scheduler oracle on synthetic records."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import Outcome, compute_verdict
from tests.scenarios.run_dirs import write_ending, write_ledger, write_lines

S = 1_000_000_000
FIXED = {
    "lock": "raft",
    "detector": "phi",
    "replication": "async",
    "fencing": "on",
    "fence_on_acquire": "on",
    "ttl_ms": "3000",
    "stop": "before_execute",
}
BROKEN = {
    "lock": "redis",
    "detector": "fixed",
    "replication": "async",
    "fencing": "off",
    "fence_on_acquire": "off",
    "ttl_ms": "3000",
    "stop": "before_execute",
}
JOBS = [
    {"job": "tick", "slot": 1, "batches": 1, "recipients": 1},
    {"job": "tick", "slot": 2, "batches": 1, "recipients": 1},
    {"job": "letter", "slot": 2, "batches": 2, "recipients": 10},
]


def mail(
    at_ns: int, caller: str, job: str, slot: int, batch: int = 0, *, token: int = 1, kind: str = "delivered"
) -> dict[str, Any]:
    size = 1 if job == "tick" else 10
    first = batch * size + 1
    line = {
        "mono_ns": at_ns,
        "kind": kind,
        "job": job,
        "slot": slot,
        "batch": batch,
        "first": first,
        "last": first + size - 1,
    }
    return {**line, "token": token, "caller": caller}


BY_S1 = [mail(1 * S, "s1", "tick", 1)]
BY_S3 = [mail(8 * S, "s3", "tick", 2, token=7), *(mail((9 + i) * S, "s3", "letter", 2, i, token=7) for i in range(2))]
LATE = mail(11 * S, "s1", "tick", 2, kind="rejected")
GOOD = [*BY_S1, *BY_S3, LATE]


def build_run(
    root: Path,
    ledger: list[dict[str, Any]] = GOOD,
    *,
    toggles: dict[str, str] = FIXED,
    until_ns: int = 10 * S,
    partitioned: bool = True,
    sent_ns: int = 11 * S,
    done: bool = True,
) -> Path:
    """Build a run in which s1 is paused at 4 s and sends its pending request when it resumes."""
    params = {"slug": "split-brain-scheduler", "variant": "canonical", "toggles": toggles, "seed": 1, "scale": 1.0}
    root.mkdir(parents=True, exist_ok=True)
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    (root / "truth.json").write_bytes(msgspec.json.encode({"workload": JOBS}))
    stops = [("stopped", 4 * S), ("continued", until_ns)]
    write_lines(root / "supervisor.jsonl", [{"mono_ns": at, "event": event, "process": "s1"} for event, at in stops])
    landed = {"mono_ns": 4 * S, "do": "cut", "target": "s1 | s3", "on": "trace:x@s1", "phase": "landed"}
    write_lines(root / "faults.jsonl", [landed] if partitioned else [])
    write_lines(
        root / "history" / "s1.jsonl", [{"index": 1, "time": sent_ns, "type": "invoke", "f": "execute", "value": {}}]
    )
    write_ledger(root / "ledger" / "mailer.jsonl", ledger)
    write_ending(root, done=done)
    return root


def judged(run_dir: Path) -> Outcome:
    return compute_verdict(load_incident("split-brain-scheduler"), run_dir, 1.0)


def test_one_leader_after_the_other_passes(tmp_path: Path) -> None:
    outcome = judged(build_run(tmp_path))
    assert (outcome.verdict, outcome.violations.count) == ("PASS", 0)
    assert (outcome.metrics["mails"], outcome.metrics["rejections"], outcome.metrics["callers"]) == (22, 1, 2)


def test_each_duplicate_email_is_a_violation_citing_both_records(tmp_path: Path) -> None:
    both = [
        *BY_S1,
        *BY_S3,
        mail(8 * S, "s2", "tick", 2, token=7),
        mail(10 * S, "s2", "letter", 2, 1, token=7),
        BY_S3[0],
        LATE,
    ]
    outcome = judged(build_run(tmp_path, both, toggles=BROKEN))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"mailed_twice": 1 + 10 + 1})
    assert outcome.violations.evidence[0].records == ("ledger/mailer.jsonl:2", "ledger/mailer.jsonl:5")


def test_with_wait1_the_late_request_alone_satisfies_coverage(tmp_path: Path) -> None:
    late = [*BY_S1, mail(11 * S, "s1", "tick", 2), *({**line, "mono_ns": line["mono_ns"] + 10 * S} for line in BY_S3)]
    outcome = judged(build_run(tmp_path, late, toggles={**BROKEN, "replication": "wait1"}))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"mailed_twice": 1})


def test_missing_and_unexpected_email_are_violations(tmp_path: Path) -> None:
    outcome = judged(build_run(tmp_path, [*BY_S1, *BY_S3[:2], mail(9 * S, "s3", "tick", 9, token=7), LATE]))
    assert outcome.violations.by_rule == {"never_mailed": 10, "strange_mail": 1}


def test_email_after_the_last_sent_one_violates_only_a_timing_bound(tmp_path: Path) -> None:
    outcome = judged(build_run(tmp_path, [*BY_S1, *BY_S3[:2], LATE]))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"overdue": 10})


def test_unsent_email_in_an_unfinished_run_is_inconclusive(tmp_path: Path) -> None:
    outcome = judged(build_run(tmp_path / "late", [*BY_S1, *BY_S3[:2], LATE], done=False))
    assert (outcome.verdict, outcome.violations.count, outcome.labelled_coverage()["all schedulers finished"]) == (
        "VACUOUS",
        0,
        False,
    )
    assert judged(build_run(tmp_path / "whole", done=False)).verdict == "VACUOUS"
    assert judged(build_run(tmp_path / "twice", [*GOOD, BY_S3[0]], done=False)).violations.by_rule == {
        "mailed_twice": 1
    }


@pytest.mark.parametrize(
    "changed",
    [
        {"until_ns": 6 * S},
        {"partitioned": False},
        {"ledger": [{**line, "caller": "s1"} for line in GOOD]},
        {"sent_ns": 3 * S},
        {"ledger": GOOD[:-1]},
        {"toggles": BROKEN},  # no two leaders alternated
        # Only s1 interleaved, once.
        {
            "toggles": BROKEN,
            "ledger": [*BY_S1, mail(8 * S, "s2", "tick", 2), LATE, mail(12 * S, "s2", "tick", 5)],
        },
    ],
    ids=[
        "short pause",
        "no partition",
        "no other leader",
        "nothing late",
        "nothing rejected",
        "one at a time",
        "a stale holder alone",
    ],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, changed: dict[str, Any]) -> None:
    assert judged(build_run(tmp_path, **changed)).verdict == "VACUOUS"
