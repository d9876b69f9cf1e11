"""The report of a headless run, using a fake session."""

import json
from pathlib import Path

import pytest

from cluster.commands.script import parse_script_lines
from cluster.telemetry.events import AckedWritesVerified, CommandDone, LabClosed
from cluster.telemetry.specs import LabSpec
from tests.tui import sample_views
from tests.tui.fake_session import FakeSession
from tui.cli.exits import UNKNOWN
from tui.cli.lab import headless


class Forgetful(FakeSession):
    """A healthy lab that responds to every command except `add`."""

    run_dir, initial = Path("run"), sample_views.healthy()

    async def submit(self, text: str) -> int:
        request = await super().submit(text)
        if not text.startswith("add"):
            self.emit(CommandDone(1, self.name, request, text, True, "done"))
        if text == "heal":
            self.emit(AckedWritesVerified(1, 10, 0, ()))
        return request

    async def close(self) -> None:
        self.emit(LabClosed(1, True, "over"))
        self.end()


def test_unanswered_membership_change_is_named_in_the_report(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def opened(spec: LabSpec, name: str) -> Forgetful:
        return Forgetful()

    monkeypatch.setattr(headless.LiveSession, "open", opened)
    monkeypatch.setattr(headless, "SCRIPT_RESULTS_TIMEOUT_S", 0.01)
    steps = parse_script_lines("at 0 add n6\nat 0 rumour tea\nat 0 remove n2")
    assert headless.run_headless(LabSpec(nodes=5), steps, 0, as_json=True) == UNKNOWN
    out, err = capsys.readouterr()
    report = json.loads(out)
    assert [entry["text"] for entry in report["refused"]] == ["add n6"]
    assert [entry["outcome"] for entry in report["script"]] == ["no_response", "done", "done"]
    assert (report["exit_code"], report["other_commands"]) == (UNKNOWN, [])
    assert "line 1: at 0 add n6" in err
