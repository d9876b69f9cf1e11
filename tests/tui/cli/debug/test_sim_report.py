"""The text report of `faultline sim`."""

from __future__ import annotations

import json

from cluster.sim.counters import RunCounters
from tui.cli import run
from tui.cli.debug.sim_report import format_sweep_report


def test_report_labels_counters_and_minimized_repros(tmp_path, capsys):
    script = tmp_path / "script.txt"
    script.write_text("at 0 expect no leader for 1s")
    arguments = ["sim", "--seeds", "1", "--calm", "--script", str(script), "--out", str(tmp_path)]
    run([*arguments, "--json"])
    report = json.loads(capsys.readouterr().out)
    report["exercised"] = dict.fromkeys(RunCounters.__struct_fields__, 1)
    (violation,) = report["violations"]
    violation.update(at_step=90, faults=3, repro_steps=90, repro_faults=3)
    text = format_sweep_report(report)
    assert "1 crash, 1 partition," in text
    assert "minimized" not in text
    assert "--do blame" not in text

    violation.update(repro_steps=40, repro_faults=1)
    assert (
        f"minimized repro: {violation['repro']} (the script and 1 random fault, fails at step 40)"
        in format_sweep_report(report)
    )

    run([*arguments, "--break", "ack_before_fsync"])
    assert "--do 'why violation' --do blame" in capsys.readouterr().out
