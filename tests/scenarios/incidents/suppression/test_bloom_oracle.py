"""Unit tests of the bloom-skips-urls oracle on synthetic records."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import Outcome, compute_verdict
from tests.scenarios.run_dirs import write_ledger, write_lines

OLD, HIGH_VALUE_URL = "https://site.example/00001", "https://site.example/00203"
NEW = [f"https://site.example/{i:05}" for i in range(200, 400)]  # a 1% budget of 2 pages
FIXED = {"expected_n": "12000", "fpr_monitor": "on", "exact_fallback": "high_value", "autoscale": "off"}


def served(url: str, *, hub: bool = False) -> dict[str, Any]:
    return {"kind": "served", "url": url, "caller": "c1", "status": 200, "hub": hub}


def bloom_run(
    root: Path,
    skipped: list[str],
    *,
    log: list[dict[str, Any]] | None = None,
    reported_fresh: tuple[str, ...] = (),
    loaded: int = 5_800,
    offered: list[str] = NEW,
    errors: tuple[float, ...] = (0.001,),
    alarms: tuple[int, ...] = (),
    toggles: dict[str, str] = FIXED,
) -> Path:
    """Build a run with one crawler, in which the URLs in `skipped` are false positives."""
    params = {"slug": "bloom-skips-urls", "variant": "canonical", "toggles": toggles, "seed": 1, "scale": 1.0}
    root.mkdir(parents=True, exist_ok=True)
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    (root / "truth.json").write_bytes(
        msgspec.json.encode({"workload": [{"url": url, "high_value": url == HIGH_VALUE_URL} for url in NEW]})
    )
    fresh = [url for url in offered if url not in skipped or url in reported_fresh]
    response = {"fresh": fresh, "seen": [OLD, *(url for url in skipped if url not in reported_fresh)]}
    invoke = {"index": 1, "time": 10, "type": "invoke", "f": "offer", "value": {"urls": [*offered, OLD]}}
    write_lines(
        root / "history" / "c1.jsonl", [invoke, {"index": 1, "time": 11, "type": "ok", "f": "offer", "value": response}]
    )
    trace = [{"mono_ns": 5, "event": "filter.loaded", "entries": loaded, "offered": loaded, "bits": 1, "error": 0.0}]
    trace += [
        {"mono_ns": 6 + i, "event": "filter.level", "entries": 50 * i, "error": e, "fill": 0.1, "bits": 1}
        for i, e in enumerate(errors)
    ]
    trace += [{"mono_ns": 20, "event": "filter.alarm", "entries": entries, "error": 0.021} for entries in alarms]
    write_lines(root / "trace" / "filter.jsonl", trace)
    write_ledger(root / "ledger" / "site.jsonl", [served(url) for url in fresh] if log is None else log)
    return root


def judged(run_dir: Path) -> Outcome:
    return compute_verdict(load_incident("bloom-skips-urls"), run_dir, 1.0)


def test_fetching_all_pages_passes_and_hubs_may_repeat(tmp_path: Path) -> None:
    log = [served("https://site.example/new/00", hub=True)] * 2 + [served(url) for url in NEW]
    outcome = judged(bloom_run(tmp_path, [], log=log))
    assert (outcome.verdict, outcome.metrics["skipped"]) == ("PASS", 0)


def test_only_skips_beyond_the_budget_are_violations(tmp_path: Path) -> None:
    assert judged(bloom_run(tmp_path / "within", NEW[10:12])).verdict == "PASS"
    outcome = judged(bloom_run(tmp_path / "beyond", NEW[10:15]))
    assert outcome.violations.by_rule == {"skipped_beyond_budget": 3}
    assert outcome.violations.evidence[0].records == ("truth.json", "history/c1.jsonl:2")


def test_one_missed_high_value_page_is_a_violation(tmp_path: Path) -> None:
    outcome = judged(bloom_run(tmp_path, [HIGH_VALUE_URL]))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"high_value_missed": 1})


@pytest.mark.parametrize("again", [NEW[0], OLD], ids=["a new page twice", "an old page at all"])
def test_refetching_a_known_page_is_a_violation(tmp_path: Path, again: str) -> None:
    outcome = judged(bloom_run(tmp_path, [], log=[served(url) for url in [*NEW, again]]))
    assert outcome.violations.by_rule == {"fetched_again": 1}
    assert outcome.violations.evidence[0].records == ("ledger/site.jsonl:201",)


def test_unfetched_page_without_a_false_positive_is_inconclusive(tmp_path: Path) -> None:
    outcome = judged(bloom_run(tmp_path, [], log=[served(url) for url in NEW if url != HIGH_VALUE_URL]))
    assert outcome.verdict == "VACUOUS"  # no false positive: the fetch may still happen, or the filter is not the cause
    assert outcome.violations.by_rule == {}


@pytest.mark.parametrize(
    "changed",
    [
        {"loaded": 5_799},
        {"offered": NEW[:-1]},
        {"reported_fresh": (NEW[10],), "log": [served(url) for url in NEW if url != NEW[10]]},
        {"errors": (0.001, 0.021)},  # the monitor did not fire
        {"errors": (0.001, 0.021), "alarms": (51,)},  # the alarm was late
        {"alarms": (40,)},  # a false alarm
    ],
    ids=["not full", "not all offered", "skipped though fresh", "no alarm", "late alarm", "false alarm"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, changed: dict[str, Any]) -> None:
    assert judged(bloom_run(tmp_path, [NEW[10]], **changed)).verdict == "VACUOUS"


def test_timely_alarm_is_required(tmp_path: Path) -> None:
    assert judged(bloom_run(tmp_path, [], errors=(0.001, 0.021), alarms=(50,))).verdict == "PASS"
