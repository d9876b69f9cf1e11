"""`faultline drill --join`: roles, and invitations that hide the incident from the trainee."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from scenarios.catalog import load_specs
from scenarios.drill.launch.attach import RunningDrill, serve_drill
from scenarios.drill.launch.factory import create_session, plan_drill
from scenarios.drill.launch.invitation import Invitation, list_invitations, publish_invitation
from scenarios.drill.launch.selection import pick_incident
from tests.scenarios.faultline_runs import ROOT
from tui.cli import run
from tui.cli.drill import join as drill_join
from tui.cli.exits import GOOD, USAGE

CHOSEN = Invitation(seed=4_000_000_007, level=3, batches=5)


@pytest.fixture
def going_on(monkeypatch: pytest.MonkeyPatch) -> list[RunningDrill]:
    """Isolate the test from other drills on this machine."""
    found: list[RunningDrill] = []
    monkeypatch.setattr(drill_join, "list_running_drills", lambda: found)
    monkeypatch.setattr(drill_join, "list_invitations", list[Invitation])
    return found


def test_invitation_is_listed_only_while_the_instructor_waits() -> None:
    with publish_invitation(CHOSEN):
        assert CHOSEN in list_invitations()
    assert CHOSEN not in list_invitations()


@pytest.mark.exhaustive
async def test_instructor_joins_the_drill_with_the_invited_seed(tmp_path: Path) -> None:
    instructor = await asyncio.create_subprocess_exec(
        sys.executable,
        "-P",
        "-m",
        "tui",
        "drill",
        "2pc-in-doubt",
        "--seat",
        "instructor",
        "--seed",
        "70000",
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
    )
    assert instructor.stdout is not None
    async with asyncio.timeout(30):
        told = [(await instructor.stdout.readline()).decode().strip() for _ in range(5)]
        assert told[2] == "faultline drill --join"
        seed = int(told[4].removeprefix("faultline drill --seed "))
        card = pick_incident(load_specs(), seed)
        assert card.slug == "2pc-in-doubt"
        for drawn in (seed + 1, seed):  # an unrelated drill that starts meanwhile is ignored
            plan = plan_drill(card, drawn, 2)
            async with serve_drill(
                create_session(card, plan, (), tmp_path, 1.0, {}, lambda text: None), card, plan
            ) as seats:
                if drawn == seed:
                    assert b"2pc-in-doubt" in await instructor.stdout.readline()
                    seats.end("it is over")
        assert b"it is over" in await instructor.stdout.read()
        assert await instructor.wait() == GOOD


def test_instructor_is_ready_for_the_trainee_before_printing_the_commands(going_on, monkeypatch):
    followed = []

    def start_drill_at_once(text, **_):
        seed = int(text.split()[-1])
        assert seed in [invitation.seed for invitation in list_invitations()]
        going_on.append(RunningDrill(1, seed))

    async def follow(drill, role):
        followed.append(drill)
        return GOOD

    monkeypatch.setattr(drill_join, "print", start_drill_at_once, raising=False)
    monkeypatch.setattr(drill_join, "_follow_drill", follow)
    monkeypatch.setattr(drill_join, "time", SimpleNamespace(sleep=lambda _: pytest.fail("the drill was ignored")))
    assert run(["drill", "2pc-in-doubt", "--join", "instructor", "--seed", "80000"]) == GOOD
    assert followed == going_on


def test_of_several_drills_one_is_chosen_by_its_seed(
    going_on: list[RunningDrill], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    sat: list[tuple[int, str]] = []

    async def follow(drill: RunningDrill, role: str) -> int:
        sat.append((drill.seed, role))
        return GOOD

    monkeypatch.setattr(drill_join, "_follow_drill", follow)
    going_on += [RunningDrill(1, 7), RunningDrill(2, 8), RunningDrill(3, 9)]
    assert run(["drill", "--join", "observer", "--seed", "8"]) == GOOD
    assert capsys.readouterr().err == ""
    assert run(["drill", "--seat", "instructor"]) == GOOD
    assert sat == [(8, "observer"), (9, "instructor")]
    assert "seed 7, seed 8, seed 9" in capsys.readouterr().err
    assert run(["drill", "--join", "observer", "--seed", "6"]) == USAGE


@pytest.mark.parametrize(
    ("arguments", "why"),
    [
        (["--join"], "no instructor is waiting"),
        (["--join", "observer"], "no drill is running"),
        (["--join", "observer", "stale-lock-holder"], "only an instructor can choose"),
        (["--join", "--family", "locks"], "--join cannot be combined with"),
        (["--join", "instructor", "--script", "x"], "only a trainee can run a script"),
        (["stale-lock-holder", "--random"], "choose only one of"),
        (["--lab", "--family", "locks"], "choose only one of"),
        (["--family", "X"], "unknown family 'X'"),
        (["stale-lock", "--seat", "instructor"], "did you mean 'stale-lock-holder'?"),
    ],
)
def test_invalid_join_is_a_one_line_error(
    arguments: list[str], why: str, going_on: list[RunningDrill], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["drill", *arguments]) == USAGE
    said = capsys.readouterr().err
    assert why in said
    assert said.count("\n") == 1


def test_second_trainee_is_rejected(going_on: list[RunningDrill], capsys: pytest.CaptureFixture[str]) -> None:
    going_on.append(RunningDrill(1, 7))
    assert run(["drill", "--join"]) == USAGE
    assert "already on call (seed 7); use --join observer" in capsys.readouterr().err


class RecordingVisit:
    """Records the lines that a client would send."""

    def __init__(self):
        self.sent = []
        self.has_left = False
        self.finished = asyncio.Event()

    def send_command(self, line):
        self.sent.append(line)

    def leave(self):
        self.has_left = True
        self.finished.set()


@pytest.mark.parametrize("kind", ["pipe", "file"])
async def test_input_lines_are_sent_one_by_one_until_leave(kind: str, tmp_path: Path) -> None:
    typed = b"hint look at w1\nnote late\n\ninject pause payd 3s\nleave\nnote too late\n"
    if kind == "pipe":
        source, writing = os.pipe()
        os.write(writing, typed)
        os.close(writing)
    else:
        (tmp_path / "input").write_bytes(typed)
        source = os.open(tmp_path / "input", os.O_RDONLY)
    visit = RecordingVisit()
    lines = drill_join._forward_input(cast(Any, visit), source)
    await visit.finished.wait()
    lines.stop()
    os.close(source)
    assert visit.sent == ["hint look at w1", "note late", "inject pause payd 3s"]
