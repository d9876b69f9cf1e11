"""`faultline drill`: scoring on a busy machine, and script errors."""

import json
from pathlib import Path

import pytest

import tui.modes.drill.run  # noqa: F401 - imported during a test, it would keep the fake `create_session`
from scenarios.drill.engine import host_load
from scenarios.run import time_scale
from tests.scenarios.drill.fakes import LoadSampledSession
from tui.cli import run
from tui.cli.exits import UNKNOWN, USAGE, VIOLATION

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize(
    ("late_ms", "code"), [(1.0, VIOLATION), (150.0, VIOLATION), (1_000.0, UNKNOWN)], ids=["idle", "busy", "too busy"]
)
def test_scaled_drill_is_scored_unless_the_machine_is_still_overloaded(
    late_ms: float, code: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(time_scale, "measure_wakeup_latency_ms", lambda: late_ms)
    monkeypatch.setattr(time_scale, "measure_core_share", lambda: 1.0)
    monkeypatch.setattr(host_load, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    monkeypatch.setattr(
        "tui.cli.drill.text_mode.create_session",
        lambda card, plan, script, _runs, scale, _urls, tell, _blind, _servers, _short, _responsive: LoadSampledSession(
            card, plan, script, scale, tell
        ),
    )
    script = tmp_path / "nothing.txt"
    script.write_text("")
    drill = [
        "drill",
        "stale-lock-holder",
        "--seed",
        "7",
        "--batches",
        "6",
        "--script",
        str(script),
        "--runs",
        str(tmp_path),
        "--json",
    ]
    assert run(drill) == code
    said = capsys.readouterr()
    found = json.loads(said.out)
    assert ("--scale 8" in said.err) == (late_ms > 100)
    assert bool(found["score"]["unscored"]) == (code == UNKNOWN)
    assert {batch["busy"] for batch in found["log"]["batches"]} == {code == UNKNOWN}


@pytest.mark.parametrize(
    ("saved", "why"),
    [
        (None, "cannot read {script}: No such file or directory"),
        (b"at 6 take\n\xff\n", "{script}:2: not UTF-8 text (byte 0xff)"),
        (b"at 6 tak\nat x take\n", "{script}:1:6: unknown action 'tak'"),
        ("at 6 tak\n".encode("utf-16"), "{script}:1:6: unknown action 'tak'"),
    ],
)
def test_invalid_script_is_rejected_before_the_drill_starts(
    saved: bytes | None, why: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    script = tmp_path / "cure.txt"
    if saved is not None:
        script.write_bytes(saved)
    assert run(["drill", "stale-lock-holder", "--script", str(script), "--runs", str(tmp_path)]) == USAGE
    assert why.format(script=script) in capsys.readouterr().err


def test_display_options_reach_the_console(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shown = []

    async def run_console(drill, ui, theme: str) -> bool:
        shown.append((ui.ascii, theme))
        return False

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("tui.cli.drill.full_screen.require_terminal", lambda: None)
    monkeypatch.setattr("tui.cli.drill.running.supports_full_screen", lambda: True)
    monkeypatch.setattr("tui.cli.drill.full_screen._run_app", run_console)
    run(["drill", "stale-lock-holder", "--scale", "1", "--ascii", "--theme", "paper"])
    assert shown == [(True, "paper")]


@pytest.mark.parametrize("version", ["1", "2", "4"])
def test_other_scoring_rules_are_rejected_in_one_line(version: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["drill", "stale-lock-holder", "--rules", version]) == USAGE
    (line,) = capsys.readouterr().err.splitlines()
    assert line.endswith("every drill is scored by rules 3; omit the option")
