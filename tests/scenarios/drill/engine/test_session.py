"""Drills with real processes: the records trigger the page, the fix works, and the score reflects it."""

from pathlib import Path

import pytest

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.plan import plan_incident_drill
from tests.scenarios.faultline_runs import faultline

pytestmark = [pytest.mark.processes, pytest.mark.slow, pytest.mark.timeout(600)]

SLUG = "stale-lock-holder"
# A seed with only two baseline batches, which take as long as the others.
SEED = next(
    seed
    for seed in range(100)
    if plan_incident_drill(load_incident(SLUG).spec, load_specs(), seed, 2).batches[2].affected
)
OPTIONS = ("--seed", str(SEED), "--scale", "0.5", "--json")


@pytest.fixture(autouse=True)
def _own_state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep saved drills out of the user's state directory."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


def test_right_setting_resolves_the_incident(tmp_path: Path) -> None:
    script = tmp_path / "cure.txt"
    script.write_text(
        "at 6 ack\nat 6 severity 1\nat 6 update Investigating\nat 7 status\nat 8 pin trace/w1 lock lost\n"
        "at 8 pin history/w1 request sent\nat 10 diagnose expired_lock\nat 10 detail w1\n"
        "at 12 mitigate fencing on\nat 65 resolve\n"
    )
    code, found = faultline("drill", SLUG, "--script", str(script), "--runs", str(tmp_path / "runs"), *OPTIONS)
    score, log = found["score"], found["log"]
    assert code == 0, found
    assert score["total"] >= 85
    assert score["harm"]["share"] <= 0.1
    assert [alert["name"] for alert in log["alerts"][:1]] == [load_incident(SLUG).spec.drill.alert_rules[0].name]
    verbs = " ".join(done["deed"]["verb"] for done in log["deeds"])
    assert verbs == "take severity update pin pin diagnose detail set over"
    batches = {(batch["number"], batch["struck"]) for batch in log["batches"]}  # an overloaded batch runs twice
    assert sorted(batches)[:3] == [(1, False), (2, False), (3, True)]
    _, kept = faultline("drills")
    assert [drill["score"] for drill in kept["drills"]] == [score]


def test_ineffective_setting_does_not_resolve_it(tmp_path: Path) -> None:
    script = tmp_path / "longer.txt"
    script.write_text("at 5 take\nat 6 diagnose a holder paused\nat 7 set ttl_ms 2000\n")
    code, found = faultline(
        "drill", SLUG, "--script", str(script), "--batches", "6", "--runs", str(tmp_path / "runs"), *OPTIONS
    )
    assert code == 1, found
    assert (found["score"]["recovered"], found["score"]["right"], found["score"]["harm"]["share"]) == (False, True, 1.0)


def test_waiting_for_all_replicas_avoids_violations_but_serves_few(tmp_path: Path) -> None:
    """The incident's oracle finds no violation."""
    script = tmp_path / "stop.txt"
    script.write_text("batch 1 set read_level ALL\nbatch 1 set write_level ALL\n")
    code, found = faultline(
        "drill",
        "one-quorum-stale",
        "--level",
        "3",
        "--seed",
        "2",
        "--batches",
        "4",
        "--script",
        str(script),
        "--runs",
        str(tmp_path / "runs"),
        "--json",
    )
    struck = [batch for batch in found["log"]["batches"] if batch["struck"]]
    assert [(batch["verdict"], batch["violations"]) for batch in struck] == [("PASS", 0)] * 2
    assert all(batch["served"] < 0.9 for batch in struck)
    assert (code, found["score"]["recovered"]) == (1, False)
