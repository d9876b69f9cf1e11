"""The oracle of incident 21 over records written by hand."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.scenarios.hand_made import judged, run_dir

USERS = [{"user": "ann"}, {"user": "bob"}]
FAULTS = [{"do": "skew", "target": "america", "mono_ns": 100}, {"do": "slow", "target": "db1 | db4", "mono_ns": 200}]


def changes(region: str, field: str, at: int = 0) -> list[dict]:
    lines = []
    for index, (round_, user) in enumerate([(1, "ann"), (1, "bob"), (2, "ann"), (2, "bob")], 1):
        what = {
            "user": user,
            "field": field if round_ == 1 else "email",
            "value": f"{region}-{round_}",
            "round": round_,
        }
        line = {"index": index, "time": at + index * 1_000, "f": "set", "value": what}
        lines += [{**line, "type": "invoke"}, {**line, "type": "ok"}]
    return lines


def disks(cells: list[list], nodes: int = 6, from_ns: int = 10**11) -> list[dict]:
    return [{"kind": "held", "node": f"db{i + 1}", "from_ns": from_ns, "cells": cells} for i in range(nodes)]


def columns(email: str) -> list[list]:
    return [
        [user, column, 5, value] for user in ("ann", "bob") for column, value in (("email", email), ("phone", "us-1"))
    ]


def run(root: Path, noon: list[dict], night: list[dict], late: int = 0, faults: list[dict] = FAULTS):
    records = {
        "faults": faults,
        "history_europe": changes("eu", "email"),
        "history_america": changes("us", "phone", late),
        "ledger_noon": noon,
        "ledger_night": night,
    }
    return judged(run_dir(root, "lww-lost-update", "broken", {}, USERS, **records))


def test_all_that_was_confirmed_is_there(tmp_path: Path) -> None:
    assert run(tmp_path, disks(columns("eu-1")), disks(columns("eu-2"))).verdict == "PASS"


def test_a_field_that_the_whole_profile_took_away_is_lost(tmp_path: Path) -> None:
    rows = [[user, "profile", 7, json.dumps({"phone": "us-1"})] for user in ("ann", "bob")]
    rows.append(["bob", "profile", 3, json.dumps({"email": "eu-1"})])
    outcome = run(tmp_path, disks(rows), disks(columns("eu-2")))
    assert (outcome.verdict, outcome.metrics["lost_fields"], outcome.metrics["lost_later_writes"]) == ("FAIL", 2, 0)
    assert "ann: email eu-1 was acknowledged but is missing" in str(outcome.violations)


def test_a_later_address_that_lost_to_the_one_it_followed(tmp_path: Path) -> None:
    outcome = run(tmp_path, disks(columns("eu-1")), disks(columns("us-2")))
    assert (outcome.metrics["lost_fields"], outcome.metrics["lost_later_writes"]) == (0, 2)
    assert "email eu-2 was acknowledged but is now us-2" in str(outcome.violations)


def test_what_was_confirmed_after_the_disks_were_read_is_late_and_not_lost(tmp_path: Path) -> None:
    """Of the first round one is; until then nothing was."""
    outcome = run(tmp_path, disks([], from_ns=1_500), disks(columns("eu-2")))
    assert outcome.metrics["lost_fields"] == 2
    outcome = run(tmp_path / "earlier", disks([], from_ns=500), disks(columns("eu-2")))
    assert (outcome.verdict, outcome.violations.count) == ("VACUOUS", 0)


@pytest.mark.parametrize(("late", "nodes"), [(400_000_000, 6), (0, 5)])
def test_changes_at_other_moments_or_an_unread_disk_prove_nothing(tmp_path: Path, late: int, nodes: int) -> None:
    assert run(tmp_path, disks(columns("eu-1")), disks(columns("eu-2"), nodes), late).verdict == "VACUOUS"


@pytest.mark.parametrize("faults", [[], FAULTS[:1], FAULTS[1:], [FAULTS[0], {**FAULTS[1], "mono_ns": 1_500}]])
def test_fields_that_are_lost_without_the_faults_prove_nothing(tmp_path: Path, faults: list[dict]) -> None:
    """Two writes of one object collide on a quick link as well, now and then."""
    assert run(tmp_path, disks(columns("nothing")), disks(columns("eu-2")), faults=faults).verdict == "VACUOUS"
