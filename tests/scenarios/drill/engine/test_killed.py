"""`kill -9` during a batch leaves no process running, and the finished batches can still be scored."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from scenarios.catalog import load_incident
from scenarios.drill.launch.checkpoints import checkpointing
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.report.history import load_all
from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of, parent_of
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.faultline_runs import ROOT, faultline
from tui.modes.drill.run import DrillOptions, DrillRun
from tui.modes.drill.view import DrillView

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(300)]

CARD = load_incident("stale-lock-holder").spec


def below(pid: int) -> list[int]:
    return [found for child in children_of(pid) for found in (child, *below(child))]


@pytest.mark.parametrize("about", [("stale-lock-holder",), ("--lab",)], ids=["incident", "lab"])
def test_killed_ui_process_leaves_finished_batches_and_no_processes(
    about: tuple[str, ...], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    script = tmp_path / "nothing.txt"
    script.write_text("")
    front = subprocess.Popen(
        [
            sys.executable,
            "-P",
            "-m",
            "tui",
            "drill",
            *about,
            "--script",
            str(script),
            "--seed",
            "7",
            "--scale",
            "0.3",
            "--json",
        ],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stderr=subprocess.PIPE,
        text=True,
    )
    assert front.stderr is not None
    with front, closing(front.stderr) as said:
        next(line for line in said if " to 0:" in line)
        with closing(ProcessWatcher(below(front.pid))) as family:
            front.send_signal(signal.SIGKILL)
            assert family.still_there() == []
    code, found = faultline("drills", "--score")
    (drill,) = found["drills"]
    assert (code, drill["ended"], len(drill["log"]["batches"])) == (0, False, 1)


@pytest.mark.slow
async def test_killed_runner_loses_its_batch_but_not_the_drill(tmp_path: Path) -> None:
    drill = DrillRun(DrillOptions(CARD, 2, 0, 7, 1.0, {}, tmp_path / "runs", None, None, blind=True))
    changed = asyncio.Event()
    drill.on_change = lambda view: changed.set()

    async def until(seen: Callable[[DrillView], object]) -> None:
        while not seen(drill.view):
            changed.clear()
            await changed.wait()

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(drill.run())
        await until(lambda view: view.batches and view.batches[-1].observation.processes)
        runner = parent_of(parent_of(drill.view.batches[-1].observation.processes[0].pid))
        with closing(ProcessWatcher([runner, *below(runner)])) as family:
            os.kill(runner, signal.SIGKILL)
            await family.all_gone()
        await until(lambda view: len(view.completed_batches) > 1)
        assert [batch.state for batch in drill.view.completed_batches] == ["unscored", "clean"]
        await drill.close()


def test_quitting_a_drill_leaves_no_file(tmp_path: Path) -> None:
    shift = FakeSession(CARD, plan_drill(CARD, 7, 2))

    def left() -> None:
        with checkpointing(tmp_path / "drills", shift, CARD, blind=True):
            shift.add_remark("hint", "who is silent?")
            (path,) = (tmp_path / "drills").iterdir()
            assert json.loads(path.read_bytes())["ended"] is False
            assert CARD.slug not in path.name
            assert load_all(tmp_path / "drills") == ([], [])
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        left()
    assert not [*(tmp_path / "drills").iterdir()]
