"""`faultline matrix`: each row lists the rules that a run violated, or why it has no verdict."""

import json
import re
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed
from scenarios.catalog import Incident
from scenarios.drill.scoring.effects import read_local
from scenarios.records.outcome import Outcome, ViolationSummary
from scenarios.run.runner import RunOptions
from scenarios.spec.settings import resolve_settings
from scenarios.verdict.verdicts import compute_verdict
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, GOOD
from tui.cli.user_paths import effects_home

pytestmark = pytest.mark.exhaustive

TWICE = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]
CURED = [charged(order, "w2") for order in ORDERS] + [charged(order, "w1", "rejected") for order in ORDERS]
# order-1 twice, order-2 never, and two orders that were never placed
WORSE = [charged("order-1", caller) for caller in ("w2", "w1")] + [charged(f"order-{i}", "w2") for i in (8, 9)]


@pytest.fixture(autouse=True)
def judged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Fake each run with handwritten records, checked by the real oracle."""

    def instead(incident: Incident, asked: RunOptions, _runs: Path) -> Outcome:
        records = tmp_path / ("-".join((asked.variant, *asked.settings)))
        if asked.settings == ("lock=raft",):
            return compute_verdict(
                incident, stale_lock_run(records, TWICE), 1.0, "kv1 was ended by SIGKILL, and no fault asked for it"
            )
        if asked.settings == ("watchdog=on",):
            return compute_verdict(incident, stale_lock_run(records, TWICE, late=False), 1.0)
        return compute_verdict(incident, stale_lock_run(records, WORSE if asked.settings else TWICE), 1.0)

    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    for place in ("options", "run_in_series"):
        monkeypatch.setattr(f"tui.cli.incident.{place}.measure_scale", lambda _: 1)


def test_a_row_names_the_rules_the_most_violated_first(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["matrix", "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path)]) == ENVIRONMENT
    rows = re.sub(r"\n {30,}", " ", capsys.readouterr().out)  # join wrapped lines
    lines = {" ".join(line.split()[:1]): line for line in rows.splitlines()}
    assert lines["broken"].split(maxsplit=3) == ["broken", "FAIL", "2", "2 × duplicate charge"]
    assert lines["fencing=on"].endswith("2 × unexpected charge, 1 × duplicate charge, 1 × missed charge")
    assert lines["lock=raft"].endswith("kv1 was ended by SIGKILL, and no fault asked for it")
    assert "VACUOUS" in lines["watchdog=on"]
    assert "not met: " in lines["watchdog=on"]


def test_json_report_names_the_violated_rules(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run(["matrix", "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path), "--json"])
    rules = {row["changed"]: row["rules"] for row in json.loads(capsys.readouterr().out)["rows"]}
    assert rules["broken"] == {"duplicate_charge": 2}
    assert list(rules["fencing=on"]) == ["strange_charge", "duplicate_charge", "missed_charge"]


def test_json_report_has_the_displayed_table(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """QUORUM writes pass with any read level."""

    def instead(incident: Incident, asked: RunOptions, _runs: Path) -> Outcome:
        toggles = resolve_settings(incident.spec, asked.variant, asked.settings)
        stale = 0 if toggles["write_level"] == "QUORUM" else 7
        return Outcome(
            slug="",
            variant=asked.variant,
            seed=asked.seed,
            scale=1.0,
            settings=toggles,
            verdict="FAIL" if stale else "PASS",
            violations=ViolationSummary(stale, {}, ()),
            coverage={},
            metrics={"saved": 90, "opened": 80},
            duration_s=1.0,
            run_dir="",
        )

    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    assert run(["matrix", "one-quorum-stale", "--seed", "7", "--runs", str(tmp_path)]) == GOOD
    words = " ".join(capsys.readouterr().out.split())
    assert "ONE FAIL (7) FAIL (7) FAIL (7) * 90 saved" in words
    assert "QUORUM PASS PASS * PASS * 90 saved" in words
    assert run(["matrix", "one-quorum-stale", "--seed", "7", "--runs", str(tmp_path), "--json"]) == GOOD
    table = json.loads(capsys.readouterr().out)["table"]
    assert (table["rows"], table["columns"], len(table["cells"])) == ("write_level", "read_level", 9)
    assert table["says"] in words
    assert table["cells"][4] == {
        "row": "QUORUM",
        "column": "QUORUM",
        "changed": "write_level=QUORUM",
        "starred": True,
        "verdict": "PASS",
        "violations": 0,
        "figures": {"saved": 90, "opened": 80},
    }


@pytest.mark.parametrize(("command", "told"), [("matrix", "fencing=on "), ("pair", "✗ broken FAIL, fixed ERROR")])
def test_earlier_verdicts_survive_a_later_environment_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], command: str, told: str
) -> None:
    runs: list[RunOptions] = []

    def instead(incident: Incident, asked: RunOptions, _runs: Path) -> Outcome:
        runs.append(asked)
        if len(runs) > 1:
            raise EnvironmentFailed(f"cannot make {tmp_path}/it: No space left on device")
        return compute_verdict(incident, stale_lock_run(tmp_path / "first", TWICE), 1.0)

    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    assert run([command, "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path)]) == ENVIRONMENT
    said = capsys.readouterr().out
    assert ("broken FAIL 2 " if command == "matrix" else "2 violations") in " ".join(said.split())
    assert told in said
    assert "No space left on device" in " ".join(said.split())


@pytest.mark.parametrize(("options", "scales"), [([], [1, 4, 8, 1]), (["--scale", "1"], [1, 1, 1])])
def test_machine_load_is_not_attributed_to_a_setting(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, options: list[str], scales: list[float]
) -> None:
    """The second run starts with a larger scale, and is retried when it ends before its workload finishes."""
    asked_for: list[float] = []

    def instead(incident: Incident, asked: RunOptions, _runs: Path) -> Outcome:
        asked_for.append(asked.scale)
        return compute_verdict(
            incident, stale_lock_run(tmp_path / str(len(asked_for)), CURED, "on", done=asked.scale != 4), 1.0
        )

    busy = iter([1, 4])
    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    monkeypatch.setattr("tui.cli.incident.run_in_series.measure_scale", lambda _: next(busy, 1))
    run(["matrix", "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path / "runs"), *options])
    assert asked_for[: len(scales)] == scales


def test_results_are_printed_when_they_cannot_be_saved(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (effects_home() / "stale-lock-holder.json").mkdir(parents=True)
    assert (
        run(["matrix", "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path / "runs"), "--save"]) == ENVIRONMENT
    )
    printed = capsys.readouterr()
    assert printed.out.endswith("Minimal fix: none found.\n")
    assert printed.err.endswith("stale-lock-holder.json: Is a directory\n")


def test_save_stores_the_effects_for_debriefs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """No fix exists here: every setting causes its own violations."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    run(["matrix", "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path / "runs"), "--save"])
    said = capsys.readouterr().out
    assert "Minimal fix: none found. Saved to " in said
    assert Path(said.rpartition("Saved to ")[2].strip().removesuffix(".")).is_file()
    found = read_local(effects_home(), "stale-lock-holder")
    assert found is not None
    assert (found.unmitigated.violations, found.minimal_fix) == (2, ())
    assert {one.changes for one in found.single_change_runs} >= {("fencing=on",), ("ttl_ms=2000",)}


@pytest.mark.parametrize(("failure", "verdict"), [("", "VACUOUS"), ("w1 crashed", "ERROR")])
def test_effects_are_not_saved_without_a_conclusive_broken_run(tmp_path, monkeypatch, capsys, failure, verdict):
    def instead(incident, asked, _runs):
        records = tmp_path / "-".join((asked.variant, *asked.settings))
        if asked.settings:
            return compute_verdict(incident, stale_lock_run(records, TWICE), 1.0)
        return compute_verdict(incident, stale_lock_run(records, TWICE, late=False), 1.0, failure)

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    run(["matrix", "stale-lock-holder", "--seed", "7", "--runs", str(tmp_path / "runs"), "--save"])
    assert f"not saving the results, because each is compared with the broken run: {verdict}" in capsys.readouterr().err
    assert read_local(effects_home(), "stale-lock-holder") is None
