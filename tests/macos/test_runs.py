"""Whole labs, incidents and drills with macOS behaviour imposed on all their Python processes."""

import asyncio
import os
import signal
import subprocess
import sys
from contextlib import closing

import psutil
import pytest

from cluster.lab.session.live import LiveSession
from scenarios.catalog import load_specs
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Listener, children_of
from tests.e2e import cli_process, test_drill_resume
from tests.marks import exhaustive_except
from tests.programs import needs
from tests.scenarios.faultline_runs import faultline
from tests.scenarios.real_runs import SEED
from tests.scenarios.test_attacks import paused_run

pytestmark = [pytest.mark.processes, pytest.mark.usefixtures("emulated")]

# This incident pauses a process and needs to see the pause end. The other pairs are slow tests.
PAUSING_INCIDENT = "stale-lock-holder"
EACH_CARD = [
    pytest.param(
        card, id=card.slug, marks=pytest.mark.exhaustive if card.slug == PAUSING_INCIDENT else pytest.mark.slow
    )
    for card in load_specs()
]


@pytest.mark.exhaustive
async def test_lab_reports_the_end_of_a_pause_and_a_restart():
    async with cli_process.faulty_headless_run() as front:
        family = [front.pid, front.supervisor, front.zygote, *children_of(front.zygote)]
        assert {psutil.Process(pid).cmdline()[0] for pid in family} == {sys.executable}
        operator = Listener(await LiveSession.attach(front.run_dir, "operator"))
        try:
            await operator.ask("heal")
            await operator.until(lambda view: view.nodes["n2"].process == "up")
            await operator.ask("crash n3")
            await operator.until(lambda view: view.nodes["n3"].process == "down")
            await operator.ask("restart n3")
            await operator.until(lambda view: view.nodes["n3"].process == "up")
        finally:
            await operator.session.close()
        front.process.terminate()
        await front.assert_no_leftovers()


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", ["file", "/dev/null"])
async def test_attach_in_line_mode_ends_at_the_end_of_redirected_input(kind, scratch):
    script = scratch / "script"
    script.write_text("crash n3\n")
    async with cli_process.faulty_headless_run() as front:
        with open(script if kind == "file" else kind) as source:  # noqa: ASYNC230 - the file is read by the child
            client = await asyncio.create_subprocess_exec(
                sys.executable,
                "-P",
                "-m",
                "tui",
                "attach",
                "--lines",
                front.run_dir.name,
                stdin=source,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                env=cli_process.environment(front.run_dir.parents[1]),
            )
        _, errors = await asyncio.wait_for(client.communicate(), DEADLINE_S)
        assert (client.returncode, errors) == (0, b"")
        if kind == "file":
            await front.observer.until(lambda view: view.nodes["n3"].process == "down")
        front.process.terminate()
        await front.assert_no_leftovers()


@pytest.mark.parametrize("victim", exhaustive_except(["front", "supervisor", "zygote"], ["front"]))
async def test_nothing_outlives_sigkill_without_a_parent_death_signal(victim):
    async with cli_process.faulty_headless_run() as front:
        os.kill({"front": front.pid, "supervisor": front.supervisor, "zygote": front.zygote}[victim], signal.SIGKILL)
        await front.assert_no_leftovers()


@pytest.mark.exhaustive
@pytest.mark.parametrize("victim", ["runner", "zygote"])
def test_paused_worker_and_redis_server_do_not_outlive_sigkill(victim, tmp_path):
    with paused_run(tmp_path) as run, closing(run._family) as family:
        assert run.server() in run.below
        os.kill(run.pid if victim == "runner" else run.zygote, signal.SIGKILL)
        assert family.still_there() == []


@pytest.mark.slow
@pytest.mark.processes
@needs("tmux")
@pytest.mark.parametrize("how", ["console", "lines", "SIGHUP ignored"])
def test_drill_resumes_after_its_terminal_is_lost(how, scratch):
    test_drill_resume.test_drill_resumes_in_another_terminal(how, scratch)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("card", EACH_CARD)
def test_pair_fails_broken_and_passes_fixed(card, tmp_path):
    code, pair = faultline("pair", card.slug, "--seed", str(SEED), "--runs", tmp_path)
    assert (pair["broken"]["verdict"], pair["canonical"]["verdict"], code) == ("FAIL", "PASS", 0), pair
