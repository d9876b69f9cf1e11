"""Runs `faultline own` until a condition holds, because a run of fixed length may do nothing on a busy machine."""

import asyncio
import subprocess
import sys
import tempfile

from cluster.lab.session.live import LiveSession
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Listener
from tests.e2e.cli_process import environment, wait_for_run_dir


def run_own(runtime, operate, *arguments, stdin=b"", within_s=DEADLINE_S, prefix=(), **more):
    """Run `faultline own`, and finish the run when the coroutine `operate(lab)` returns. Capture the output."""
    options_end = arguments.index("--") if "--" in arguments else len(arguments)
    arguments = ("own", *arguments[:options_end], "--for", "1h", *arguments[options_end:])
    with tempfile.TemporaryFile() as script:
        script.write(stdin)
        script.seek(0)
        process = subprocess.Popen(
            [*prefix, sys.executable, "-P", "-m", "tui", *arguments],
            stdin=script,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=environment(runtime, **more),
            text=True,
        )
    with process:
        try:
            asyncio.run(_operate_and_finish(runtime, operate))
            output = process.communicate(timeout=within_s)
        except Exception as error:
            process.terminate()
            error.add_note(f"faultline output: {process.communicate(timeout=DEADLINE_S)}")
            raise
        finally:
            process.kill()
    return subprocess.CompletedProcess(arguments, process.returncode, *output)


async def _operate_and_finish(runtime, operate):
    lab = Listener(await LiveSession.attach(await wait_for_run_dir(runtime / "faultline"), "operator"))
    try:
        await lab.until(lambda view: view.traffic.started_us)
        await operate(lab)
        await lab.order("finish")
    finally:
        await lab.session.close()


async def wait_for_successes(lab, count):
    before = lab.view.ops.ok if lab.view.ops else 0
    await lab.until(lambda view: view.ops and view.ops.ok >= before + count)


def until_successes(count):
    """Return an `operate` function that waits for `count` successful operations."""
    return lambda lab: wait_for_successes(lab, count)
