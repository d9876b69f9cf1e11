"""Unit tests of the ot-divergence oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.records.outcome import Outcome
from tests.scenarios.synthetic_runs import judged, run_dir

WORKLOAD = [
    {"by": "draft", "do": "insert", "word": "one"},
    {"by": "draft", "do": "insert", "word": "two"},
    {"by": "alice", "do": "insert", "word": "A"},
    {"by": "bob", "do": "delete", "word": "two"},
    {"by": "bob", "do": "insert", "word": "b"},
    {"by": "carol", "do": "insert", "word": "c"},
]
EXPECTED_TEXT = "A one b "


def typed(*words: tuple[str, str], acked: bool = True, at: int = 1_000) -> list[dict[str, Any]]:
    lines = []
    for index, (do, word) in enumerate(words, 1):
        line = {"index": index, "time": at + index, "f": "type", "value": {"do": do, "word": word, "unseen_ms": 0}}
        lines += [{**line, "type": "invoke"}, *([{**line, "type": "ok"}] if acked else [])]
    return lines


def save(text: str) -> dict[str, Any]:
    return {"index": 99, "time": 9_000, "f": "save", "type": "invoke", "value": {"text": text}}


def server_ledger(server: str = EXPECTED_TEXT, saved: str = EXPECTED_TEXT, kind: str = "saved") -> list[dict[str, Any]]:
    edits = [{"kind": "edit", "by": by, "number": 1} for by in ("alice", "bob")]
    return [
        *edits,
        {"kind": "settled", "text": server},
        *({"kind": kind, "by": by, "text": saved} for by in ("bob", "alice")),
    ]


def run(
    root: Path,
    alice: str = EXPECTED_TEXT,
    bob: str = EXPECTED_TEXT,
    docs: list[dict[str, Any]] | None = None,
    **changed: Any,
) -> Outcome:
    """Build a passing run, with the records in `changed` replaced."""
    records = {
        "faults": [{"do": "slow", "target": "alice | docs", "mono_ns": 500}],
        "phases": [{"phase": "ending", "mono_ns": 9_999, "done": True}],
        "history_alice": [*typed(("insert", "A")), save(alice)],
        "history_bob": [*typed(("delete", "two"), ("insert", "b")), save(bob)],
        "trace_alice": [{"event": "text.heard", "by": "bob", "keys": 20, "pending": 3, "mono_ns": 2_000}],
        "ledger_docs": server_ledger() if docs is None else docs,
    }
    return judged(run_dir(root, "ot-divergence", "canonical", {}, WORKLOAD, **{**records, **changed}))


def test_identical_complete_texts_pass(tmp_path: Path) -> None:
    outcome = run(tmp_path)
    assert (outcome.verdict, outcome.metrics["texts"]) == ("PASS", 1), outcome


def test_diverged_texts_are_reported_at_the_first_difference(tmp_path: Path) -> None:
    outcome = run(tmp_path, alice="A oneb ", bob="A on b e ")
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"diverged": 2})
    assert [evidence.text for evidence in outcome.violations.evidence] == [
        "at character 4, bob has 'A on b e ' but the server has 'A one b '",
        "at character 5, alice has 'A oneb ' but the server has 'A one b '",
    ]


def test_text_that_is_a_prefix_of_another_is_diverged(tmp_path: Path) -> None:
    assert "at character 8, alice has 'A one b more '" in str(run(tmp_path, alice="A one b more ").violations.evidence)


@pytest.mark.parametrize(
    ("saved", "rule"),
    [
        ("A on e b ", "lost_word"),
        ("A one ", "lost_word"),
        ("A one two b ", "undeleted_word"),
        ("A one b A ", "word_twice"),
    ],
)
def test_wrong_words_in_the_saved_text_are_violations(tmp_path: Path, saved: str, rule: str) -> None:
    assert run(tmp_path, docs=server_ledger(saved=saved)).violations.by_rule == {rule: 1}


@pytest.mark.parametrize(
    "changed",
    [
        {"faults": []},
        {"faults": [{"do": "slow", "target": "alice | docs", "mono_ns": 1_500}]},
        {"trace_alice": []},
        {"trace_alice": [{"event": "text.heard", "by": "bob", "keys": 20, "pending": 0, "mono_ns": 2_000}]},
        {"history_alice": [save(EXPECTED_TEXT)]},
        {"history_alice": [*typed(("insert", "A"), acked=False), save(EXPECTED_TEXT)]},
        {"history_alice": typed(("insert", "A"))},
        {"phases": [{"phase": "ending", "mono_ns": 9_999, "done": False}]},
        {"docs": []},
        {"docs": [*server_ledger(), *server_ledger()]},
        {"docs": server_ledger()[:-1]},
    ],
    ids=[
        "never slow",
        "slow too late",
        "no remote edit",
        "no pending edit",
        "not typed",
        "not confirmed",
        "not saved",
        "not done",
        "empty ledger",
        "duplicated ledger",
        "a save is missing",
    ],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, changed: dict[str, Any]) -> None:
    assert run(tmp_path, **changed).verdict == "VACUOUS"


def test_differences_before_all_editors_finish_are_not_violations(tmp_path: Path) -> None:
    phases = [{"phase": "ending", "mono_ns": 9_999, "done": False}]
    assert run(tmp_path, alice="A one ", phases=phases).violations.count == 0
