"""Unit tests of the hll-bad-merge oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.verdict.verdicts import Outcome
from tests.scenarios.run_dirs import write_ending
from tests.scenarios.synthetic_runs import judged, run_dir

pytestmark = pytest.mark.exhaustive

Lines = list[dict[str, Any]]
SHARDS = [{"shard": f"s{number}", "first": 6_000 * number, "users": 6_000} for number in range(10)]


def published(users: int) -> Lines:
    return [{"kind": "published", "users": users, "parts": 60_000, "shards": 10}]


MERGER_STARTED: Lines = [{"mono_ns": 1, "process": "merger", "event": "started"}]
MERGE_REJECTED: Lines = [{"kind": "refused", "why": "", "shards": 10}]


def run(
    root: Path,
    ledger: Lines | None,
    *,
    variant: str = "canonical",
    shared: int = 0,
    shards: int = 10,
    done: bool = True,
) -> Outcome:
    """Build a run in which `shared` users per shard overlap with the next. No ledger means that no merge started."""
    history = Lines()
    for number, shard in enumerate(SHARDS[:shards]):
        users = [*range(shard["first"], shard["first"] + 6_000)]
        users += [(user + 6_000) % 60_000 for user in users[:shared]]
        line = {"index": number, "time": number, "f": "count"}
        history.append({**line, "type": "invoke", "value": {"shard": shard["shard"], "users": users}})
        history.append({**line, "type": "ok", "value": {"shard": shard["shard"], "counted": len(users)}})
    records = {"supervisor": MERGER_STARTED, "ledger_merger": ledger} if ledger is not None else {}
    run_dir(root, "hll-bad-merge", variant, {}, SHARDS, history_users=history, **records)
    write_ending(root, done=done)
    return judged(root)


@pytest.mark.parametrize(("variant", "within", "beyond"), [("canonical", 1_460, 1_470), ("broken", 2_060, 2_070)])
def test_tolerance_is_three_standard_errors_of_the_smallest_sketch(
    tmp_path: Path, variant: str, within: int, beyond: int
) -> None:
    for error, verdict in ((0, "PASS"), (within, "PASS"), (-within, "PASS"), (beyond, "FAIL"), (-beyond, "FAIL")):
        assert run(tmp_path / str(error), published(60_000 + error), variant=variant).verdict == verdict, error


def test_low_total_is_reported_with_its_record(tmp_path: Path) -> None:
    outcome = run(tmp_path, published(35_739), variant="broken")
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"wrong_total": 1})
    assert outcome.metrics["percent_off"] == -40.4
    assert outcome.metrics["users_miscounted"] == 24_261
    assert outcome.violations.evidence[0].records[0] == "ledger/merger.jsonl:1"


def test_user_seen_by_two_shards_counts_once(tmp_path: Path) -> None:
    assert run(tmp_path / "one", published(60_000), shared=3_000).verdict == "PASS"
    assert run(tmp_path / "two", published(90_000), shared=3_000).verdict == "FAIL"


def test_merge_may_be_rejected_only_for_incompatible_sketches(tmp_path: Path) -> None:
    assert run(tmp_path / "cause", MERGE_REJECTED, variant="broken").verdict == "PASS"
    assert run(tmp_path / "none", MERGE_REJECTED).verdict == "VACUOUS"


@pytest.mark.parametrize(
    ("ledger", "shards", "done"),
    [
        (published(60_000), 9, True),
        (published(60_000), 10, False),
        ([], 10, True),
        (published(60_000) * 2, 10, True),
        (None, 5, False),
    ],
    ids=[
        "a shard without users",
        "unfinished",
        "nothing was published",
        "published twice",
        "timed out before the merge",
    ],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, ledger: Lines | None, shards: int, done: bool) -> None:
    assert run(tmp_path, ledger, shards=shards, done=done).verdict == "VACUOUS"
