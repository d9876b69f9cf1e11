"""The commands repeat a run whose verdict a stall can explain. Handwritten records stand in for the runs."""

import json

import pytest
from msgspec.structs import replace

from scenarios.verdict.verdicts import compute_verdict
from tests.scenarios.run_dirs import CHARGED_ONCE, CHARGED_TWICE, stale_lock_run, with_delays
from tui.cli import run
from tui.cli.exits import UNKNOWN, VIOLATION


class Host:
    """Stalls during its first `stalls` runs, which then miss a coverage condition and have `stalled_ledger`."""

    def __init__(self, folder):
        self.folder = folder
        self.stalls = 1
        self.stalled_ledger = CHARGED_ONCE
        self.runs = []

    def run_incident(self, incident, options, _runs_dir):
        self.runs.append(options)
        run_dir = self.folder / str(len(self.runs))
        if len(self.runs) <= self.stalls:
            with_delays(stale_lock_run(run_dir, self.stalled_ledger, late=False), ("w2", 12, 3))
        else:
            stale_lock_run(run_dir, CHARGED_TWICE)
        return replace(compute_verdict(incident, run_dir, 1.0), scale=options.scale, seed=options.seed or 99)

    def faultline(self, command, *options):
        return run([command, "stale-lock-holder", "--runs", str(self.folder / "runs"), *options])


@pytest.fixture
def host(tmp_path, monkeypatch):
    host = Host(tmp_path)
    monkeypatch.setattr("tui.cli.incident.run_in_series.run", host.run_incident)
    for module in ("options", "run_in_series"):
        monkeypatch.setattr(f"tui.cli.incident.{module}.measure_scale", lambda _: 1)
    return host


@pytest.mark.parametrize("command", ["run", "pair", "matrix", "meta"])
def test_stalled_run_is_repeated_with_its_seed_and_reported(host, capsys, command):
    host.faultline(command)
    first, second, *_ = host.runs
    assert second == replace(first, scale=2, seed=first.seed or 99)
    report = " ".join(capsys.readouterr().out.split())
    assert "repeated at scale 2 after VACUOUS at scale 1, where the host stalled for 3.00 s at 2.0 s" in report


def test_run_is_repeated_at_most_twice(host, capsys):
    host.stalls = 9
    assert host.faultline("run", "--json") == UNKNOWN
    report = json.loads(capsys.readouterr().out)
    assert [options.scale for options in host.runs] == [1, 2, 4]
    assert [attempt["scale"] for attempt in report["repeated_runs"]] == [1, 2]
    assert report["stall"] == {"process": "w2", "at_s": 2, "duration_s": 3, "explains_verdict": True}


def test_requested_scale_is_kept(host, capsys):
    assert host.faultline("run", "--scale", "1") == UNKNOWN
    assert len(host.runs) == 1
    assert "the host stalled for 3.00 s" in capsys.readouterr().out


def test_wrong_data_is_not_repeated(host):
    host.stalled_ledger = CHARGED_TWICE
    assert host.faultline("run") == VIOLATION
    assert len(host.runs) == 1
