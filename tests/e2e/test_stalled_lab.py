"""Stops all processes of a real lab, as a stalled host does."""

import asyncio
import json
import sys

import psutil
import pytest

from tests.cluster.lab.supervisor.labs import DEADLINE_S
from tests.cluster.user_systems.router import tiny_node
from tests.e2e.cli_process import environment, faultline
from tests.e2e.operated_run import run_own, wait_for_successes

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

STALL_S = 2


async def stall(root):
    processes = [root, *root.children(recursive=True)]
    try:
        for process in processes:
            process.suspend()
        await asyncio.sleep(STALL_S)  # allow(sleep): the injected stall
    finally:
        for process in reversed(processes):
            process.resume()


async def test_live_report_names_the_stall_that_explains_a_missed_expectation(runtime):
    script = runtime / "script.txt"
    script.write_text("at 1 expect writes for 5s\nat 1 put marker 1\n")
    command = [sys.executable, "-P", "-m", "tui", "live", "--headless", "--lines", "-n", "3", "--for", "7s"]
    process = await asyncio.create_subprocess_exec(
        *command, "--script", script, stdout=asyncio.subprocess.PIPE, env=environment(runtime)
    )
    try:
        async with asyncio.timeout(2 * DEADLINE_S):
            await process.stdout.readuntil(b"marker")
            await stall(psutil.Process(process.pid))
            output, _ = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    assert process.returncode == 3
    assert "note: the host stalled for" in output.decode()
    assert "which can explain the missed 'expect writes for 5 seconds'\n" in output.decode()


def test_own_report_names_the_stall_and_strict_ignores_it(runtime):
    async def operate(lab):
        await wait_for_successes(lab, 50)
        await lab.session.submit("expect writes for 60s")
        await lab.order("put marker 1")
        ancestors = psutil.Process(lab.view.nodes["n0"].pid).parents()
        await stall(ancestors[ancestors.index(psutil.Process()) - 1])
        await lab.until(lambda view: "expectations" in view.checks)

    arguments = (sys.executable, tiny_node.__file__, "-n", "1", "--rate", "100", "--strict", "--json")
    done = run_own(runtime, operate, *arguments, XDG_STATE_HOME=str(runtime / "state"))
    report = json.loads(done.stdout)
    assert done.returncode == 3
    assert report["checks"]["strict"]["state"] == "ok"
    assert report["stall"]["explains_verdict"]
    assert report["scheduling_delays_ms"].keys() == {"router", "supervisor"}
    assert min(report["scheduling_delays_ms"].values()) > STALL_S * 1000 / 2
    assert report["notes"][-1].startswith("the host stalled for")


def test_injected_pause_and_freeze_are_not_scheduling_delays(runtime):
    script = b"at 0 pause n1 3s\nat 4 freeze\nat 7 thaw\n"
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "8s", "--json", "--script", "-", stdin=script)
    report = json.loads(done.stdout)
    delays_ms = report["scheduling_delays_ms"]
    assert [line["outcome"] for line in report["script"]] == ["done"] * 3
    assert delays_ms.keys() >= {"supervisor", "n1", "n2", "n3", "c1"}
    # Neither command stops the supervisor, so its delay is that of the host.
    assert max(delays_ms.values()) < delays_ms["supervisor"] + 2500
