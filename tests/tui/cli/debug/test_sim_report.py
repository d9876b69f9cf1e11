"""The text report of `faultline sim`."""

import subprocess
from functools import partial

import pytest
from msgspec.structs import replace

from cluster.commands.settings import bug_settings
from cluster.sim.counters import RunCounters
from cluster.sim.sweep.exposing_runs import format_exposing_command
from cluster.sim.sweep.seeds import sweep
from cluster.sim.sweep.totals import Failure
from tui.cli import run
from tui.cli.debug.sim_report import format_sweep_report
from tui.cli.launcher_name import with_launcher_name

pytestmark = pytest.mark.exhaustive


def test_report_labels_counters_and_minimized_repros(tmp_path, capsys, monkeypatch):
    script = tmp_path / "script.txt"
    script.write_text("at 0 expect no leader for 1s")
    arguments = ["sim", "--seeds", "1", "--calm", "--script", str(script), "--out", str(tmp_path)]
    reports = []
    with monkeypatch.context() as patch:
        patch.setattr("tui.cli.debug.sim_report.format_sweep_report", lambda report, **_: reports.append(report) or "")
        run(arguments)
    (report,) = reports
    report.totals.counters = RunCounters(**dict.fromkeys(RunCounters.__struct_fields__, 1))
    found = replace(report.totals.failures[0].outcome, at_step=90, schedule=("a fault",) * 3)
    report.totals.failures = [Failure(found, found)]
    text = format_sweep_report(report)
    assert "1 crash, 1 partition," in text
    assert "minimized" not in text
    assert "--do blame" not in text

    report.totals.failures = [Failure(found, replace(found, at_step=40, schedule=("a fault",)))]
    assert (
        f"minimized repro: {report.repros[found.setup.seed]} (the script and 1 random fault, fails at step 40)"
        in format_sweep_report(report)
    )

    run([*arguments, "--break", "ack_before_fsync"])
    assert "--do 'why violation' --do blame" in capsys.readouterr().out


def test_pass_says_that_the_injected_bug_was_not_exposed(capsys):
    bug = "commit_old_terms_by_counting"
    assert run(["sim", "--break", bug, "--seeds", "0..0", "--steps", "2000"]) == 0
    *_, advice, _, verdict = capsys.readouterr().out.splitlines()
    assert advice == with_launcher_name(f"to expose the bug: {format_exposing_command(bug)}")
    assert "PASS: the injected bug was not exposed" in verdict


@pytest.mark.parametrize("bug", bug_settings())
def test_suggested_command_exposes_the_bug(bug, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("cluster.sim.sweep.seeds.sweep", partial(sweep, shrink_runs=0))
    producer, _, command = format_exposing_command(bug).rpartition(" | ")
    script = tmp_path / "script.txt"
    script.write_bytes(subprocess.run(["sh", "-c", producer], capture_output=True, check=True).stdout)
    with script.open() as stdin:
        monkeypatch.setattr("sys.stdin", stdin)
        assert run([*command.split()[1:], "--out", str(tmp_path)]) == 1
    assert "not exposed" not in capsys.readouterr().out
