"""What a sweep shows while it runs, and after a signal."""

import json
import signal

import pytest

from cluster.runtime import native
from cluster.sim.sweep.totals import SweepTotals
from tui.cli import run
from tui.cli.debug import sweep_progress


@pytest.mark.parametrize(
    ("state", "seeds", "told"),
    [(native.NONE, 100_000, 1), (native.NONE, 150, 0), (native.USED, 100_000, 0), (native.OFF, 100_000, 0)],
)
def test_long_sweep_suggests_compiling(
    state: str, seeds: int, told: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(native, "STATE", state)
    progress = sweep_progress.Progress(seeds)
    totals = SweepTotals()
    totals.seed_count, totals.wall_s = 100, 10.0
    for _ in range(3):
        progress._shown_s = float("-inf")
        progress.show(totals)
    assert capsys.readouterr().err.count("faultline compile") == told


def test_notice_replaces_the_progress_line(monkeypatch, capsys):
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    monkeypatch.setattr(sweep_progress, "_TERMINAL_INTERVAL_S", 0)
    progress = sweep_progress.Progress(9)
    progress.show_line("1/9 seeds")
    progress.notify("seed 1 failed")
    progress.end()
    assert capsys.readouterr().err == "\r1/9 seeds\x1b[K\r\x1b[Kfaultline: seed 1 failed\n"


def test_sigterm_while_a_repro_is_recorded_keeps_the_report(monkeypatch, capsys, tmp_path, request):
    inherited = signal.signal(signal.SIGTERM, signal.SIG_DFL)  # another command in this process may have changed it
    request.addfinalizer(lambda: signal.signal(signal.SIGTERM, inherited))
    monkeypatch.setattr("cluster.sim.sweep.repro_files.build_repro", lambda _: signal.raise_signal(signal.SIGTERM))
    (tmp_path / "script.txt").write_text("at 0 crash all\nat 0.1 expect leader within 100ms", encoding="utf-8")
    monkeypatch.setattr("cluster.sim.sweep.seeds.shrink", lambda outcome, _: outcome)
    code = run(["sim", "--seeds", "0..0", "--script", str(tmp_path / "script.txt"), "--out", str(tmp_path), "--json"])
    (failure,) = json.loads(capsys.readouterr().out)["violations"]
    assert (code, failure["repro"], signal.getsignal(signal.SIGTERM)) == (130, "", signal.SIG_DFL)
