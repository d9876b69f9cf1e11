"""The verdicts PASS, FAIL, VACUOUS and ERROR on synthetic records, and tamper detection for sealed runs."""

from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.catalog import load_incident
from scenarios.record_writer import LineFile, on_lost_record
from scenarios.records.outcome import Outcome
from scenarios.run.runner import compute_and_store_verdict
from scenarios.verdict.expectations import compare_pair
from scenarios.verdict.run_summary import format_pair, format_run
from scenarios.verdict.verdicts import (
    compute_verdict,
    find_counterpart,
    last_good_pair,
    raw_line,
    verify,
    write_verdict,
)
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run, write_ledger, write_lines

TWICE = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]
CURED = [charged(order, "w2") for order in ORDERS] + [charged(order, "w1", "rejected") for order in ORDERS]


def judged(run_dir: Path, failed: str = "") -> Outcome:
    return compute_verdict(load_incident("stale-lock-holder"), run_dir, 1.0, failed)


def test_double_charges_are_violations_with_evidence(tmp_path: Path) -> None:
    outcome = judged(stale_lock_run(tmp_path, TWICE))
    assert outcome.verdict == "FAIL"
    assert outcome.violations.by_rule == {"duplicate_charge": 2}
    assert outcome.violations.evidence[0].records == ("ledger/payd.jsonl:1", "ledger/payd.jsonl:3")


def test_rejected_late_charges_pass(tmp_path: Path) -> None:
    outcome = judged(stale_lock_run(tmp_path, CURED, fencing="on"))
    assert (outcome.verdict, outcome.violations.count) == ("PASS", 0)


def test_uncharged_order_is_a_violation(tmp_path: Path) -> None:
    outcome = judged(
        stale_lock_run(
            tmp_path, [line for line in CURED if (line["order"], line["kind"]) != (ORDERS[0], "charged")], "on"
        )
    )
    assert outcome.verdict == "FAIL"
    assert outcome.violations.by_rule == {"missed_charge": 1}


def test_uncharged_order_still_in_progress_is_late_not_missed(tmp_path: Path) -> None:
    ledger = [line for line in CURED if (line["order"], line["kind"]) != (ORDERS[0], "charged")]
    run_dir = stale_lock_run(tmp_path, ledger, "on", done=False)
    assert (judged(run_dir).verdict, judged(run_dir).violations.count) == ("VACUOUS", 0)
    write_lines(
        run_dir / "history" / "w2.jsonl", [{"time": 160, "type": "ok", "f": "charge", "value": {"order": ORDERS[0]}}]
    )
    assert judged(run_dir).violations.by_rule == {"missed_charge": 1}  # a client was told that it was charged


def test_timed_out_run_does_not_pass_and_keeps_its_violations(tmp_path: Path) -> None:
    late, twice = (
        stale_lock_run(tmp_path / "late", CURED, "on", done=False),
        stale_lock_run(tmp_path / "twice", TWICE, done=False),
    )
    assert (judged(late).verdict, judged(twice).verdict) == ("VACUOUS", "FAIL")
    assert judged(late).labelled_coverage()["both workers finished all orders"] is False


def test_charge_without_an_order_is_a_violation(tmp_path: Path) -> None:
    outcome = judged(stale_lock_run(tmp_path, [*CURED, charged("order-99", "w2")], "on"))
    assert outcome.violations.by_rule == {"strange_charge": 1}


@pytest.mark.parametrize(
    ("ledger", "fencing", "late"),
    [
        (CURED[:2], "on", True),  # the late charges never arrived, so fencing was not exercised
        (CURED[:2], "off", False),  # w1 sent before its pause
        (TWICE, "off", False),  # even with violations
    ],
)
def test_run_that_missed_the_fault_window_is_vacuous(
    tmp_path: Path, ledger: list[dict[str, object]], fencing: str, late: bool
) -> None:
    assert judged(stale_lock_run(tmp_path, ledger, fencing, late=late)).verdict == "VACUOUS"


def test_ineffective_fix_fails(tmp_path: Path) -> None:
    outcome = judged(stale_lock_run(tmp_path, TWICE, "on"))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"duplicate_charge": 2})
    assert outcome.labelled_coverage()["payd received and rejected every late charge"] is False


def test_malformed_records_give_an_error_with_the_reason(tmp_path: Path) -> None:
    run_dir = stale_lock_run(tmp_path, TWICE)
    history = run_dir / "history" / "w1.jsonl"
    history.write_bytes(history.read_bytes().replace(b'"value":{', b'"value":"x","was":{', 1))
    outcome = judged(run_dir)
    assert outcome.verdict == "ERROR"
    assert "the oracle cannot read the records" in outcome.error


def test_failed_run_is_an_error_regardless_of_its_records(tmp_path: Path) -> None:
    outcome = judged(stale_lock_run(tmp_path, TWICE), failed="w2 ended with 70")
    assert (outcome.verdict, outcome.error) == ("ERROR", "w2 ended with 70")


def sealed(root: Path) -> Path:
    run_dir = stale_lock_run(root, TWICE)
    write_verdict(run_dir, judged(run_dir))
    return run_dir


def test_verify_reproduces_the_verdict(tmp_path: Path) -> None:
    run_dir = sealed(tmp_path)
    assert verify(run_dir) == judged(run_dir)


def _rewrite(name: str, change: Callable[[bytes], bytes]) -> Callable[[Path], object]:
    return lambda run_dir: (run_dir / name).write_bytes(change((run_dir / name).read_bytes()))


@pytest.mark.parametrize(
    ("touch", "said"),
    [
        (
            _rewrite("ledger/payd.jsonl", lambda text: text.replace(b'"w1"', b'"w2"', 1)),
            "ledger/payd.jsonl:4: hash chain mismatch",
        ),
        # Removing the last line or rebuilding the chain leaves a valid chain. The digests detect both.
        (
            _rewrite("ledger/payd.jsonl", lambda text: b"".join(text.splitlines(keepends=True)[:-1])),
            "ledger/payd.jsonl: file was modified",
        ),
        (
            lambda run_dir: write_ledger(run_dir / "ledger" / "payd.jsonl", TWICE[:3]),
            "ledger/payd.jsonl: file was modified",
        ),
        (_rewrite("history/w1.jsonl", lambda text: text + b'{"type":"ok"}\n'), "history/w1.jsonl: file was modified"),
        (
            _rewrite("supervisor.jsonl", lambda text: text.replace(b"100", b"101")),
            "supervisor.jsonl: file was modified",
        ),
        (
            _rewrite("params.json", lambda text: text.replace(b'"seed":1', b'"seed":2')),
            "params.json: file was modified",
        ),
        (
            _rewrite("params.json", lambda text: text.replace(b'"seed"', b'"seeds"')),
            "params.json: Object contains unknown field",
        ),
        (
            _rewrite("verdict.json", lambda text: text.replace(b'"FAIL"', b'"PASS"')),
            "PASS (violations: 2), but the recomputed verdict is FAIL",
        ),
        (lambda run_dir: (run_dir / "ledger" / "payd.jsonl").unlink(), "ledger/payd.jsonl: file is missing"),
        (lambda run_dir: (run_dir / "trace" / "w3.jsonl").write_bytes(b""), "trace/w3.jsonl: file was added"),
    ],
)
def test_verify_detects_tampering(tmp_path: Path, touch: Callable[[Path], object], said: str) -> None:
    run_dir = sealed(tmp_path)
    touch(run_dir)
    outcome = verify(run_dir)
    assert outcome.verdict == "ERROR"
    assert said in outcome.error


def test_tampered_records_are_not_passed_to_the_oracle(tmp_path: Path) -> None:
    """The oracle's errors or violations on modified records would say nothing about the run."""
    run_dir = sealed(tmp_path)
    history = run_dir / "history" / "w1.jsonl"
    history.write_bytes(history.read_bytes().replace(b'"value":{', b'"value":"x","was":{', 1))
    outcome = verify(run_dir)
    assert (outcome.verdict, outcome.violations.count, outcome.coverage) == ("ERROR", 0, {})
    assert outcome.error == "history/w1.jsonl: file was modified after the verdict was computed"


def test_an_unfinished_run_cannot_be_verified(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"it has no verdict\.json"):
        verify(stale_lock_run(tmp_path, TWICE))


def test_unwritable_verdict_is_still_returned_with_a_warning(tmp_path: Path) -> None:
    """As on a full disk: the records are complete, but the verdict file cannot be written."""
    made = stale_lock_run(tmp_path / "run", TWICE)
    (made / "verdict.json").mkdir()
    outcome = compute_and_store_verdict(load_incident("stale-lock-holder"), made, 1.0, "", ())
    assert (outcome.verdict, outcome.violations.count) == ("FAIL", 2)
    assert outcome.write_error == f"cannot write {made}/verdict.json: Is a directory"
    assert f"  ! {outcome.write_error}" in format_run(outcome).splitlines()
    assert not (made / ".verdict.json").exists()


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a disk that is always full is Linux's")
def test_lost_record_is_reported_even_if_the_error_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    heard: list[str] = []
    monkeypatch.setattr("scenarios.record_writer._lost_record_callbacks", [])
    on_lost_record(heard.append)
    file = LineFile(Path("/dev/full"))
    with pytest.raises(EnvironmentFailed, match=r"^cannot write /dev/full: No space left on device$") as failed:
        file.write({"kind": "charged"})
    file.close()
    assert heard == [str(failed.value)]


def test_good_pair_is_the_newest_fail_and_pass_with_one_seed(tmp_path: Path) -> None:
    def made(time: str, variant: str, seed: int, ledger: list[dict[str, object]], count: int = 10) -> Path:
        run_dir = stale_lock_run(
            tmp_path / f"20260101-{time}.000-stale-lock-holder-{variant}", ledger, "on" if ledger is CURED else "off"
        )
        outcome = judged(run_dir)
        told = replace(outcome.violations, count=count) if outcome.violations.count else outcome.violations
        write_verdict(run_dir, replace(outcome, seed=seed, violations=told))
        return run_dir

    assert last_good_pair(tmp_path, "stale-lock-holder") is None
    good = made("100000", "broken", 1, TWICE), made("100001", "canonical", 1, CURED)
    made("110000", "broken", 2, TWICE)
    made("110001", "canonical", 2, TWICE)  # the fix did not work
    made("120000", "broken", 3, TWICE)  # has no fixed run
    made("123000", "broken", 4, TWICE, count=9)  # too few violations for this incident
    made("123001", "canonical", 4, CURED)
    (tmp_path / "20260101-130000.000-stale-lock-holder-broken").mkdir()  # still running
    assert last_good_pair(tmp_path, "stale-lock-holder") == good


def test_a_run_is_compared_with_the_other_side_of_its_pair(tmp_path: Path) -> None:
    def made(time: str, variant: str, seed: int) -> Path:
        run_dir = stale_lock_run(tmp_path / f"20260101-{time}.000-stale-lock-holder-{variant}", TWICE)
        write_verdict(run_dir, replace(judged(run_dir), variant=variant, seed=seed))
        return run_dir

    first, cured = made("100000", "broken", 1), made("100001", "canonical", 1)
    again, cured_again = made("110000", "broken", 1), made("110001", "canonical", 1)
    alone = made("120000", "broken", 2)
    assert [find_counterpart(run_dir) for run_dir in (first, cured, again, cured_again, alone)] == [
        cured,
        first,
        cured_again,
        again,
        None,
    ]
    assert find_counterpart(tmp_path) is None


def test_a_pair_with_too_few_violations_says_so(tmp_path: Path) -> None:
    """Both verdicts are the expected ones."""
    card = load_incident("stale-lock-holder").spec
    broken = judged(stale_lock_run(tmp_path / "broken", TWICE))
    canonical = judged(stale_lock_run(tmp_path / "canonical", CURED, "on"))
    found = compare_pair(card, broken, canonical)
    assert (found.as_expected, found.same_faults) == (False, True)
    assert format_pair(found).endswith("✗ the broken run had 2 violations; expected at least 10")
    enough = compare_pair(card, replace(broken, violations=replace(broken.violations, count=10)), canonical)
    assert (enough.as_expected, enough.reason) == (True, "")


@pytest.mark.parametrize("name", ["../outside.txt", "link.txt", "{outside}", "a\0b"])
def test_raw_line_does_not_read_outside_the_run_directory(name, tmp_path):
    outside = tmp_path / "outside.txt"
    outside.write_text("private\n")
    run_dir = tmp_path / "run"
    run_dir.mkdir()
    (run_dir / "link.txt").symlink_to(outside)
    (run_dir / "inside.txt").write_text("record\n")
    assert raw_line(run_dir, "inside.txt:1") == "record"
    assert "private" not in raw_line(run_dir, f"{name.format(outside=outside)}:1")
