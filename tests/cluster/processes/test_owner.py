"""The process owner with a real zygote: exit descriptions and shutdown."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]

# Runs in its own process, because a zygote must be forked from a single thread.
_OWNER = """
import asyncio, contextlib, signal, sys
from pathlib import Path
from cluster.processes.owner import ProcessOwner
from cluster.processes.zygote import Exited, fork_zygote

def fail(payload):
    if payload:
        print("a:", payload.decode(), flush=True)
    sys.exit(3)

def hang(payload):
    signal.pause()

async def main(children, log):
    exits = asyncio.Queue()
    await children.connect(
        lambda report: isinstance(report, Exited) and exits.put_nowait(report.status), lambda: print("zygote lost")
    )
    for payload in (b"disk full", b""):
        children.spawn("a", "__main__:fail", payload, log)
        print(children.describe_exit(await exits.get(), log, "a: ").description)
    children.spawn("b", "__main__:hang", b"", log)
    children.signal("b", signal.SIGSTOP)
    if sys.argv[2] == "cancelled":
        asyncio.current_task().cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
    result = await children.shut_down(grace_s=0.05, zygote_grace_s=10)
    print(exits.get_nowait(), len(result.survivors), result.zygote.code)

folder = Path(sys.argv[1])
asyncio.run(main(ProcessOwner(*fork_zygote((), str(folder / "zygote.log")), folder / "zygote.log"), folder / "a.log"))
"""


@pytest.mark.processes
@pytest.mark.parametrize("task", ["running", "cancelled"])
def test_exits_quote_only_their_own_output_and_shutdown_kills_a_paused_child(tmp_path: Path, task: str) -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-c", _OWNER, str(tmp_path), task],
        env={"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.stderr == ""
    assert done.stdout.splitlines() == ["exited with 3: disk full", "exited with 3", "-9 0 0"]
