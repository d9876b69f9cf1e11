"""The incident commands: listing, descriptions and usage errors."""

import json
import re
from pathlib import Path

import pytest

from scenarios.catalog import load_incident
from scenarios.original_reports import load_incident_summaries
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, USAGE, VIOLATION
from tui.cli.incident.options import ensure_runs_dir

TWICE = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]


def sealed(root: Path, *, late: bool = True) -> Path:
    run_dir = stale_lock_run(root, TWICE, late=late)
    write_verdict(run_dir, compute_verdict(load_incident("stale-lock-holder"), run_dir, 1.0))
    return run_dir


def test_the_list_has_the_last_verdicts(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    sealed(tmp_path / "20260101-000000.000-stale-lock-holder-broken")
    sealed(tmp_path / "20250101-000000.000-stale-lock-holder-broken", late=False)
    assert run(["incidents", "--json", "--runs", str(tmp_path)]) == GOOD
    (found,) = [entry for entry in json.loads(capsys.readouterr().out) if entry["slug"] == "stale-lock-holder"]
    assert found["n"] == 2
    assert found["mechanism"] == "selection"
    assert found["last"] == {"broken": "FAIL", "canonical": None}
    assert run(["incidents", "--runs", str(tmp_path)]) == GOOD
    assert "broken FAIL  fixed –" in capsys.readouterr().out


def test_failed_run_does_not_hide_the_last_verdict(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    sealed(tmp_path / "20250101-000000.000-stale-lock-holder-broken")
    spoilt = stale_lock_run(tmp_path / "20260101-000000.000-stale-lock-holder-broken", TWICE)
    write_verdict(
        spoilt, compute_verdict(load_incident("stale-lock-holder"), spoilt, 1.0, "kv1 is not ready after 30 s")
    )
    only = tmp_path / "20260101-000000.001-stale-lock-holder-canonical"
    only.mkdir()
    (only / "verdict.json").write_text("{")  # not even a verdict
    assert run(["incidents", "--runs", str(tmp_path)]) == GOOD
    out = capsys.readouterr().out
    assert "broken FAIL, then ERROR fixed ERROR" in " ".join(out.split())
    assert re.search(r"^     ! .*broken run.*: kv1 is not ready after 30 s$", out, re.MULTILINE)
    assert run(["incidents", "--json", "--runs", str(tmp_path)]) == GOOD
    (found,) = [entry for entry in json.loads(capsys.readouterr().out) if entry["slug"] == "stale-lock-holder"]
    assert found["last"] == {"broken": "FAIL", "canonical": "ERROR"}
    assert found["error"]["broken"] == "kv1 is not ready after 30 s"
    assert "verdict.json" in found["error"]["canonical"]


def test_newer_verdict_clears_the_error_note(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    spoilt = stale_lock_run(tmp_path / "20250101-000000.000-stale-lock-holder-broken", TWICE)
    write_verdict(
        spoilt, compute_verdict(load_incident("stale-lock-holder"), spoilt, 1.0, "kv1 is not ready after 30 s")
    )
    sealed(tmp_path / "20260101-000000.000-stale-lock-holder-broken", late=False)
    assert run(["incidents", "--json", "--runs", str(tmp_path)]) == GOOD
    (found,) = [entry for entry in json.loads(capsys.readouterr().out) if entry["slug"] == "stale-lock-holder"]
    assert (found["last"]["broken"], found["error"]["broken"]) == ("VACUOUS", None)


def test_list_includes_every_reported_incident(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["incidents", "--json", "--runs", str(tmp_path)]) == GOOD
    found = json.loads(capsys.readouterr().out)
    assert [entry["n"] for entry in found] == list(range(1, 25))
    assert {entry["slug"]: entry["last"] for entry in found} == {
        row.slug: {"broken": None, "canonical": None} for row in load_incident_summaries()
    }


def test_unimplemented_incident_can_be_shown_but_not_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("scenarios.catalog.files._SCENARIOS_DIR", tmp_path)  # nothing is built
    row = load_incident_summaries()[-1]
    assert run(["show", row.slug]) == GOOD
    out = " ".join(capsys.readouterr().out.split())  # wrapped to the terminal width
    assert "not implemented" in out
    for text in (row.report.title, row.report.failure, *row.report.patterns, *row.report.fixes):
        assert text in out
    assert run(["show", row.slug, "--json"]) == GOOD
    assert json.loads(capsys.readouterr().out)["built"] is False
    assert run(["run", row.slug]) == USAGE
    assert f"{row.slug} is not implemented yet" in capsys.readouterr().err


def test_show_has_the_report_word_for_word(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["show", "stale-lock-holder"]) == GOOD
    out = " ".join(capsys.readouterr().out.split())
    card = load_incident("stale-lock-holder").spec
    for text in (
        card.report.system,
        card.report.failure,
        *card.report.patterns,
        *card.report.fixes,
        *card.report.references,
    ):
        assert text in out
    assert "(live: " in out
    assert run(["show", "stale-lock-holder", "--json"]) == GOOD
    assert json.loads(capsys.readouterr().out)["scenario"]["slug"] == "stale-lock-holder"


@pytest.mark.parametrize("number", ["2", "02"])
def test_incident_can_be_selected_by_number(number: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["show", number, "--json"]) == GOOD
    assert json.loads(capsys.readouterr().out)["scenario"]["slug"] == "stale-lock-holder"


def test_show_lists_a_multi_process_fault_once_and_notes_no_faults(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["show", "gossip-storm"]) == GOOD
    out = " ".join(capsys.readouterr().out.split())
    assert out.count("kill n") == 1
    assert "kill n1 to n50 in turn for 20 ms, at hits 1 to 50 of trace:restart@rollout" in out
    assert run(["show", "cms-collateral"]) == GOOD
    assert "Faults none: " in " ".join(capsys.readouterr().out.split())


def test_verdicts_are_exit_codes(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    failed = sealed(tmp_path / "failed")
    assert run(["verify", str(failed), "--json"]) == VIOLATION
    assert json.loads(capsys.readouterr().out)["violations"]["count"] == 2
    assert run(["verify", str(sealed(tmp_path / "vacuous", late=False))]) == UNKNOWN
    (failed / "ledger" / "payd.jsonl").unlink()
    assert run(["verify", str(failed)]) == ENVIRONMENT
    assert "! ledger/payd.jsonl: file is missing" in capsys.readouterr().out


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["run", "hll"], "unknown incident 'hll' (did you mean 'hll-bad-merge'?)"),
        (["run", "25"], "unknown incident '25' (run `faultline incidents` for a list)"),
        (["run", "stale-lock"], "unknown incident 'stale-lock' (did you mean 'stale-lock-holder'?)"),
        (["run", "stale-lock-holder", "--set", "lock=zookeeper"], "lock=zookeeper: expected one of redis, "),
        (["run", "stale-lock-holder", "--set", "ttl_ms=1"], "ttl_ms=1: expected one of 500, 1000, 2000"),
        (
            ["run", "one-quorum-stale", "--set", "write_cl=QUORUM"],
            "'write_cl' (did you mean 'write_level'?); settings: write_level, ",
        ),
        (
            ["run", "one-quorum-stale", "--set", "write_level=EACH_QUORUM"],
            "write_level=EACH_QUORUM is not supported: with a single",
        ),
        (
            ["run", "local-quorum-divergence", "--set", "write_level=ONE"],
            "write_level=ONE: expected one of LOCAL_QUORUM, EACH_QUORUM, QUORUM",
        ),
        (["run", "seed-bootstrap", "--set", "seeds=two"], "seeds=two: expected one of one, each_rack, registry"),
        (
            ["run", "gc-false-positive", "--set", "factor=9"],
            "'factor' (did you mean 'detector'?); settings: detector, ",
        ),
        (["run", "lww-lost-update", "--set", "clock=gps"], "clock=gps: expected one of wall, ntp, hlc"),
        (["run", "stale-lock-holder", "--variant", "cured"], "'cured' is not one of"),
        (
            ["run", "stale-lock-holder", "--backend", "redis=ADDRESS"],
            "--backend redis: expected a URL such as redis://HOST:6379 (did you mean",
        ),
        (
            ["pair", "stale-lock-holder", "--backend", "etcd=redis://ADDRESS"],
            "has no backend 'etcd'; backends: redis, kv, redlock",
        ),
        (
            ["run", "stale-lock-holder", "--backend", "redis"],
            "--backend: expected NAME=URL, where NAME is one of redis, kv, redlock",
        ),
        (
            ["run", "stale-lock-holder", "--backend", "redis=redis://ADDRESS/0,redis://ADDRESS/1"],
            "--backend redis: expected one URL, not 2",
        ),
        (["matrix", "stale-lock-holder", "--scale", "0"], "0"),
        (["run", "stale-lock-holder", "--watch", "--set", "ttl_ms=1"], "ttl_ms=1: expected one of"),
        (["run", "stale-lock-holder", "--watch", "--json"], "--json cannot be combined with --watch"),
        (["replay", "/"], "/ is not a run directory: params.json: file is missing"),
        (["verify", "/nowhere"], "/nowhere is not the directory of a finished run"),
    ],
)
def test_invalid_arguments_are_a_one_line_error(
    arguments: list[str], reason: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], refused_port: int
) -> None:
    arguments = [argument.replace("ADDRESS", f"127.0.0.1:{refused_port}") for argument in arguments]
    runs = [] if arguments[0] in ("verify", "replay") else ["--runs", str(tmp_path)]
    assert run([*arguments, *runs]) == USAGE
    out, err = capsys.readouterr()
    assert out == ""
    assert len(err.splitlines()) == 1
    assert reason in err
    assert not list(tmp_path.iterdir())


def test_a_user_without_a_home_has_runs_beside_the_labs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As in a container with no HOME and no passwd entry."""

    def homeless(*_: object) -> Path:
        raise RuntimeError("could not determine the home directory")

    monkeypatch.setattr("platformdirs.user_state_path", homeless)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.setattr("cluster.processes.rundir.SOCKET_PATH_BYTES_MAX", 1_000)
    assert ensure_runs_dir("") == tmp_path / "faultline-runs"
