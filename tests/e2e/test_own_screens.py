"""The Raft screen and the moving picture show the state that a real program reported."""

import asyncio
import re
import sys
from pathlib import Path

import pytest

from cluster.lab.session.playback import Playback
from tests.e2e.operated_run import run_own, until_successes
from tests.tui.modes.own.test_app import User
from tui.app import FaultlineApp
from tui.state import UiState

pytestmark = pytest.mark.processes

RAFT = str(Path(__file__).parents[2] / "cluster/examples/raft.py")


def test_replay_shows_the_reported_logs_after_its_file_is_deleted(runtime):
    """A repro's recording is deleted as soon as it is open."""
    recording = runtime / "run.flt"
    options = ("-w", "lin-kv", "-n", "3", "--headless", "--record", str(recording))
    done = run_own(runtime, until_successes(10), sys.executable, RAFT, *options, XDG_STATE_HOME=str(runtime / "state"))
    assert recording.exists(), done.stderr
    playback = Playback.open(str(recording))
    recording.unlink()
    asyncio.run(check_screens(playback))


async def check_screens(playback):
    view = playback.seek(playback.recording.ended_us - playback.recording.began_us)
    app = FaultlineApp(playback, view, UiState(mode="REPLAY", observer=True, paused=True))
    async with app.run_test(size=(120, 36)) as pilot:
        user = User(app, playback, pilot)
        await user.press("2")
        text = user.text("raft_logs")
        states = view.traffic.states.values()
        assert f"committed up to {max(state.value('commit') for state in states)} " in text
        assert re.search(r"\b(read \d|cas \d|\d+=\d)", text), "the newest entries have names"
        for state in states:
            assert f" {state.value('term')} {state.value('commit')} " in text
        await user.press("M")
        await user.until(lambda: "known as committed" in user.text("topology"))
        await user.press("m")
        await user.until(lambda: "became leader" in user.text("narrator"))
        await user.press("end")
        assert "★" in user.text("picture")
        await user.press("W")
        await user.until(lambda: app.store.ui.screen == "timeline")
    await playback.close()
    assert app.errors == []
