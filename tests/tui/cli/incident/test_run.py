"""`faultline run`: the options passed to the runner, and the notices printed before the run."""

from pathlib import Path

import pytest

from scenarios.backends.probe import ProbeResult
from scenarios.catalog import Incident, load_incident
from scenarios.records.outcome import Outcome
from scenarios.run.runner import RunOptions
from scenarios.run.time_scale import capped_scale, scale_for_latency
from scenarios.verdict.verdicts import compute_verdict
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tui.cli import run
from tui.cli.exits import USAGE

TWICE = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]


@pytest.fixture
def asked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[RunOptions]:
    """Record the requested runs without executing them."""
    heard: list[RunOptions] = []
    outcome = compute_verdict(load_incident("stale-lock-holder"), stale_lock_run(tmp_path / "run", TWICE), 1.0)

    def instead(_incident: Incident, asked: RunOptions, _runs: Path) -> Outcome:
        heard.append(asked)
        return outcome

    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    monkeypatch.setattr("tui.cli.incident.options.measure_scale", lambda _: 1)
    return heard


@pytest.mark.parametrize(
    ("slug", "scale"), [("election-storm", 0.5), ("2pc-in-doubt", 60.0), ("stale-lock-holder", 1.0)]
)
def test_exact_uses_the_original_timing(slug: str, scale: float, asked: list[RunOptions], tmp_path: Path) -> None:
    run(["run", slug, "--exact", "--runs", str(tmp_path)])
    run(["run", slug, "--runs", str(tmp_path)])
    assert [each.scale for each in asked] == [scale, 1.0]


def test_exact_conflicts_with_scale(
    asked: list[RunOptions], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["run", "election-storm", "--exact", "--scale", "2", "--runs", str(tmp_path)]) == USAGE
    assert "--exact cannot be combined with --scale" in capsys.readouterr().err
    assert asked == []


def test_unused_backend_is_reported(
    asked: list[RunOptions],
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    refused_port: int,
) -> None:
    monkeypatch.setattr(
        "scenarios.run.external_servers.probe_backends", lambda questions: dict.fromkeys(questions, ProbeResult())
    )
    background_view = ["--backend", f"redis=redis://127.0.0.1:{refused_port}/0", "--runs", str(tmp_path)]
    run(["run", "stale-lock-holder", "--variant", "canonical", *background_view])
    assert "ignoring --backend redis" in capsys.readouterr().err
    run(["run", "stale-lock-holder", *background_view])
    assert "ignoring --backend" not in capsys.readouterr().err
    assert len(asked) == 2


@pytest.mark.parametrize(("late_ms", "scale"), [(0.1, 1), (20.0, 1), (20.1, 2), (70.0, 4), (5_000.0, 16)])
def test_scale_grows_with_the_wake_up_delay(late_ms: float, scale: int) -> None:
    assert scale_for_latency(late_ms) == scale


@pytest.mark.parametrize(
    ("late_ms", "share", "scale"), [(0.1, 1.0, 1), (4.0, 0.3, 1), (30.0, 0.3, 2), (12.0, 0.1, 4), (5_000.0, 0.1, 8)]
)
def test_scale_depends_on_wake_up_delay_and_cpu_share(late_ms: float, share: float, scale: int) -> None:
    assert capped_scale(late_ms, share) == scale


@pytest.mark.parametrize(("share", "scale"), [(1.0, 1), (0.5, 1), (0.3, 2), (0.15, 4), (0.05, 8)])
def test_cpu_heavy_incident_is_scaled_by_its_cpu_shortfall(share: float, scale: int) -> None:
    assert capped_scale(0.1, share, 0.5) == scale


def test_busy_machine_raises_the_scale_unless_it_is_given(
    asked: list[RunOptions], tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tui.cli.incident.options.measure_scale", lambda _: 4)
    run(["run", "2pc-in-doubt", "--runs", str(tmp_path)])
    assert "this machine is busy: running with --scale 4 (longer timeouts)" in capsys.readouterr().err
    run(["run", "2pc-in-doubt", "--scale", "1", "--runs", str(tmp_path)])
    assert "busy" not in capsys.readouterr().err
    assert [each.scale for each in asked] == [4.0, 1.0]
