"""The text report of `faultline sim`."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.sim.counters import RunCounters
from cluster.sweep.totals import Failure
from tui.cli import run
from tui.cli.debug.sim_report import format_sweep_report


def test_report_labels_counters_and_minimized_repros(tmp_path, capsys, monkeypatch):
    script = tmp_path / "script.txt"
    script.write_text("at 0 expect no leader for 1s")
    arguments = ["sim", "--seeds", "1", "--calm", "--script", str(script), "--out", str(tmp_path)]
    reports = []
    with monkeypatch.context() as patch:
        patch.setattr("tui.cli.debug.sim.format_sweep_report", lambda report, **_: reports.append(report) or "")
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
