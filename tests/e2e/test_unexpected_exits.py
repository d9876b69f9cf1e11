"""Whoever ends during a headless run without an order is told by name, cause and last words, and counts by what it has spoilt."""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from cluster.session.live import LiveSession
from cluster.telemetry.roster import leader_of
from tests.cluster.supervisor.labs import Listener, children_of, parent_of
from tests.e2e.fronts import ROOT, appeared, environment

pytestmark = [pytest.mark.processes, pytest.mark.timeout(120)]


class Held:
    """A run that serves its clients, and goes on so until it is let go."""

    def __init__(self, process: subprocess.Popen[str], eye: Listener) -> None:
        self._process = process
        self.eye = eye

    async def loses(self, pid: int, signum: signal.Signals) -> None:
        """Until the lab has missed it."""
        os.kill(pid, signum)
        await self.eye.until(lambda view: view.exits)

    async def ends(self) -> tuple[int, Any, str]:
        """Exit code, the one unexpected exit of its report, and what it said on standard error."""
        said, complained = await asyncio.to_thread(self._process.communicate, "go on\n")
        (missed,) = json.loads(said)["unexpected_exits"]
        return self._process.returncode, missed, complained


@asynccontextmanager
async def held(runtime: Path) -> AsyncIterator[Held]:
    process = subprocess.Popen(  # noqa: ASYNC220 - starting takes a moment, and the deadlines here are seconds
        [sys.executable, "-P", "-m", "tests.e2e.held_run", "-n", "3"],
        cwd=ROOT,
        env=environment(runtime),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    try:
        assert await asyncio.to_thread(process.stdout.readline) == "held\n"
        eye = Listener(await LiveSession.attach(await appeared(runtime / "faultline"), "eye", observer=True))
        await eye.until(lambda view: view.ops and view.ops.ok)
        yield Held(process, eye)
        await eye.session.close()
    finally:
        process.kill()
        process.communicate()


async def test_a_node_that_somebody_kills_is_told_beside_the_verdict(runtime: Path) -> None:
    async with held(runtime) as run:
        victim = leader_of(run.eye.view)
        assert victim is not None
        pid = run.eye.view.nodes[victim].pid
        await run.loses(pid, signal.SIGKILL)
        code, missed, complained = await run.ends()
    assert (missed["process"], missed["pid"], missed["signal"], missed["exit_code"]) == (victim, pid, "SIGKILL", None)
    assert re.fullmatch(rf"faultline: {victim} exited at \d+\.\d s: SIGKILL from outside\n", complained)
    assert code == 0  # two of three have served on, and everything was judged


async def test_a_client_that_somebody_kills_leaves_what_it_was_promised_unjudged(runtime: Path) -> None:
    async with held(runtime) as run:
        nodes = run.eye.node_pids
        client = next(pid for pid in children_of(parent_of(nodes[0])) if pid not in nodes)
        await run.loses(client, signal.SIGKILL)
        code, missed, complained = await run.ends()
    name = missed["process"]
    assert (missed["pid"], missed["signal"]) == (client, "SIGKILL")
    ended, unjudged = complained.splitlines()
    assert re.fullmatch(rf"faultline: client {name} exited at \d+\.\d s: SIGKILL from outside", ended)
    assert re.match(rf"faultline: the run could not be fully checked: [\w ]+: client {name} exited", unjudged)
    assert code == 3


async def test_a_node_that_breaks_of_itself_is_a_violation_with_its_last_words(runtime: Path) -> None:
    async with held(runtime) as run:
        await run.loses(run.eye.view.nodes["n2"].pid, signal.SIGUSR1)
        why = run.eye.view.nodes["n2"].why
        code, missed, complained = await run.ends()
    assert (missed["process"], missed["signal"], missed["exit_code"]) == ("n2", None, 1)
    assert missed["last_words"][-1] == "internal error: LawBroken: terms never fall: from 7 to 3"
    assert (
        missed["how"] == why == f"exited with 1: {missed['last_words'][-1]}"
    )  # the dashboard's words are the report's
    assert re.fullmatch(rf"faultline: n2 exited at \d+\.\d s: {re.escape(why)}\n", complained)
    assert code == 1
