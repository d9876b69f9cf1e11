"""Unit tests of the lww-lost-update oracle on synthetic records."""

import json
from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

USERS = [{"user": "ann"}, {"user": "bob"}]
FAULTS = [{"do": "skew", "target": "america", "mono_ns": 100}, {"do": "slow", "target": "db1 | db4", "mono_ns": 200}]


def updates(region: str, field: str, at: int = 0) -> list[dict]:
    lines = []
    for index, (round_, user) in enumerate([(1, "ann"), (1, "bob"), (2, "ann"), (2, "bob")], 1):
        details = {
            "user": user,
            "field": field if round_ == 1 else "email",
            "value": f"{region}-{round_}",
            "round": round_,
        }
        line = {"index": index, "time": at + index * 1_000, "f": "set", "value": details}
        lines += [{**line, "type": "invoke"}, {**line, "type": "ok"}]
    return lines


def build_dumps(cells: list[list], nodes: int = 6, from_ns: int = 10**11) -> list[dict]:
    return [{"kind": "held", "node": f"db{i + 1}", "from_ns": from_ns, "cells": cells} for i in range(nodes)]


def columns(email: str) -> list[list]:
    return [
        [user, column, 5, value] for user in ("ann", "bob") for column, value in (("email", email), ("phone", "us-1"))
    ]


def run(root: Path, first_dump: list[dict], second_dump: list[dict], delay_ns: int = 0, faults: list[dict] = FAULTS):
    records = {
        "faults": faults,
        "history_europe": updates("eu", "email"),
        "history_america": updates("us", "phone", delay_ns),
        "ledger_noon": first_dump,
        "ledger_night": second_dump,
    }
    return judged(run_dir(root, "lww-lost-update", "broken", {}, USERS, **records))


def test_run_with_all_acked_writes_stored_passes(tmp_path: Path) -> None:
    assert run(tmp_path, build_dumps(columns("eu-1")), build_dumps(columns("eu-2"))).verdict == "PASS"


def test_field_overwritten_by_a_whole_profile_is_lost(tmp_path: Path) -> None:
    rows = [[user, "profile", 7, json.dumps({"phone": "us-1"})] for user in ("ann", "bob")]
    rows.append(["bob", "profile", 3, json.dumps({"email": "eu-1"})])
    outcome = run(tmp_path, build_dumps(rows), build_dumps(columns("eu-2")))
    assert (outcome.verdict, outcome.metrics["lost_fields"], outcome.metrics["lost_later_writes"]) == ("FAIL", 2, 0)
    assert "ann: email eu-1 was acknowledged but is missing" in str(outcome.violations)


def test_later_email_that_lost_to_an_earlier_one_is_a_violation(tmp_path: Path) -> None:
    outcome = run(tmp_path, build_dumps(columns("eu-1")), build_dumps(columns("us-2")))
    assert (outcome.metrics["lost_fields"], outcome.metrics["lost_later_writes"]) == (0, 2)
    assert "email eu-2 was acknowledged but is now us-2" in str(outcome.violations)


def test_write_acked_after_the_dump_is_not_reported_lost(tmp_path: Path) -> None:
    """One first-round write is acknowledged late; nothing was lost before that."""
    outcome = run(tmp_path, build_dumps([], from_ns=1_500), build_dumps(columns("eu-2")))
    assert outcome.metrics["lost_fields"] == 2
    outcome = run(tmp_path / "earlier", build_dumps([], from_ns=500), build_dumps(columns("eu-2")))
    assert (outcome.verdict, outcome.violations.count) == ("VACUOUS", 0)


@pytest.mark.parametrize(("delay_ns", "nodes"), [(400_000_000, 6), (0, 5)])
def test_sequential_updates_or_a_missing_dump_are_inconclusive(tmp_path: Path, delay_ns: int, nodes: int) -> None:
    assert (
        run(tmp_path, build_dumps(columns("eu-1")), build_dumps(columns("eu-2"), nodes), delay_ns).verdict == "VACUOUS"
    )


@pytest.mark.parametrize("faults", [[], FAULTS[:1], FAULTS[1:], [FAULTS[0], {**FAULTS[1], "mono_ns": 1_500}]])
def test_lost_fields_without_the_faults_are_inconclusive(tmp_path: Path, faults: list[dict]) -> None:
    """Concurrent writes to one object occasionally collide on a fast link too."""
    assert (
        run(tmp_path, build_dumps(columns("nothing")), build_dumps(columns("eu-2")), faults=faults).verdict == "VACUOUS"
    )
