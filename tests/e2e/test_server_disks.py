"""Disk faults and volumes of servers, with a small server that reports what its system calls return."""

import asyncio
import json
import os
import shutil
import sys
import time
from contextlib import closing
from pathlib import Path

import psutil
import pytest

from cluster.core.errors import UsageError
from cluster.processes.rundir import SOCKET_NAME
from cluster.runtime.platform import sync_calls
from cluster.telemetry.events import FaultPlanApplied
from cluster.user_systems.router.namespaces import Namespaces, find_keeper
from tests.cluster.lab.node.lab import poll_until
from tests.e2e import cli_process
from tests.e2e.test_server_lifecycle import wait_for_start
from tests.e2e.test_servers import finish, list_failed_checks, request, start, start_text
from tests.namespaces import needs_namespaces
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(bool(sync_calls.explain_unavailable()), reason=sync_calls.explain_unavailable()),
]
PROGRAM = (sys.executable, "-I", "-S", str(Path(__file__).with_name("syncing_server.py")))


def describe_server(setting, name="db", program=PROGRAM):
    return f'[server.{name}]\nports = ["client"]\ncommand = {json.dumps([*program, "{client}", "{data}"])}\n{setting}\n'


async def inject(lab, command):
    """Run a command, and wait until the router has applied it."""
    await lab.order(command)
    await lab.until(lambda view: any(each.version == view.plan.version for each in lab.all_of(FaultPlanApplied)))


async def run(lab, operation):
    return (await request(lab.view.servers[0].client_address, f"{operation}\n".encode())).decode()


def list_warnings(view):
    return [warning.text for warning in view.traffic.result.warnings]


@pytest.mark.smoke
async def test_faults_delay_hold_and_fail_the_syncs_of_a_child_process(labs):
    program = ("sh", "-c", '"$@"; exit 1', "sh", *PROGRAM)
    lab = await start_text(labs, describe_server("disk_faults = true", program=program))
    await inject(lab, "disk db slow 300ms")
    began_s = time.monotonic()
    assert await run(lab, "interrupted") == "ok"
    assert time.monotonic() - began_s >= 0.3

    await inject(lab, "disk db hang")
    held = asyncio.create_task(run(lab, "fsync"))
    assert (await run(lab, "write"), await run(lab, "stderr")) == ("ok", "EINVAL")
    await lab.until(lambda view: 2 in view.traffic.counts.effective_faults)
    await inject(lab, "heal 1")
    assert not held.done()
    await inject(lab, "disk db fail")
    assert [await held, await run(lab, "fdatasync"), await run(lab, "msync")] == ["EIO"] * 3

    await inject(lab, "heal")
    assert await run(lab, "fsync") == "ok"
    view = await finish(lab)
    assert (list_failed_checks(view), list_warnings(view)) == ([], [])


async def test_exit_is_a_crash_unless_the_server_received_an_injected_error(labs):
    lab = await start_text(labs, describe_server("disk_faults = true"))
    await inject(lab, "disk db fail for 1h")
    assert await run(lab, "fsync") == "EIO"
    await run(lab, "exit")
    await lab.until(lambda view: view.exits)
    await inject(lab, "heal")
    await wait_for_start(lab, 2)
    assert list_failed_checks(lab.view) == []

    await inject(lab, "disk db fail")
    await run(lab, "exit")
    await lab.until(lambda view: len(view.exits) == 2)
    view = await finish(lab)
    assert list_failed_checks(view) == ["no crashes"]
    assert "db exited with status 3 after an injected disk error" in " ".join(view.traffic.result.notes)
    assert "fault #2 (disk n1 fail) affected no I/O" in list_warnings(view)[-1]


@pytest.mark.exhaustive
async def test_pause_stops_the_other_threads_of_a_server_whose_main_thread_hangs(labs):
    code = (
        "import os, sys, threading, time\n"
        "threading.Thread(target=time.sleep, args=[600]).start()\n"
        "while True: os.fsync(os.open(sys.argv[1], os.O_RDONLY)); time.sleep(0.05)"
    )
    command = json.dumps([sys.executable, "-c", code, "{data}"])
    lab = await start_text(labs, f"[server.db]\ndisk_faults = true\ncommand = {command}")
    await inject(lab, "disk db hang")
    await lab.until(lambda view: view.traffic.counts.effective_faults)
    await lab.order("pause db")
    other_thread = psutil.Process(psutil.Process(lab.view.nodes["n1"].pid).threads()[1].id)
    await poll_until(lambda: other_thread.status() == psutil.STATUS_STOPPED)
    await lab.order("crash db for 1ms")
    await wait_for_start(lab, 2)


@needs_namespaces
async def test_full_volume_is_cured_by_deleting_growing_healing_and_wiping(labs):
    lab = await start_text(labs, describe_server('disk_size = "2MB"'))
    data = Path(lab.view.servers[0].data_dir)
    (data / "old").write_bytes(bytes(200_000))
    await inject(lab, "disk db full")
    assert (shutil.disk_usage(data).free, await run(lab, "write")) == (0, "ENOSPC")
    (data / "old").unlink()
    assert await run(lab, "write") == "ok"

    await inject(lab, "disk db full")
    assert await run(lab, "write") == "ENOSPC"
    with closing(Namespaces(find_keeper(str(lab.session.run_dir / SOCKET_NAME)))) as namespaces:
        for node, size in (("n1", 1_000_000), ("n1", 10**30), ("n2", 3_000_000)):
            with pytest.raises(UsageError):
                namespaces.resize_volume(node, size)
        namespaces.resize_volume("n1", 3_000_000)
    assert await run(lab, "write") == "ok"
    await inject(lab, "heal")
    assert os.listdir(data) == ["log"]

    await lab.order("crash db")
    await lab.until(lambda view: view.nodes["n1"].process == "down")
    await lab.order("wipe db")
    assert shutil.disk_usage(data).used == 0
    await inject(lab, "disk db full for 5s")
    view = await finish(lab)
    assert not list_warnings(view)
    assert "(disk n1 full for 5s) was not checked" in " ".join(view.traffic.result.notes)
    assert str(data.parent) not in {mount.mountpoint for mount in psutil.disk_partitions(all=True)}


@needs_namespaces
@pytest.mark.exhaustive
async def test_exit_on_a_volume_that_filled_up_by_itself_is_a_warning(labs):
    lab = await start_text(labs, describe_server('disk_size = "1MB"'))
    while await run(lab, "write") == "ok":
        pass
    await run(lab, "exit")
    await lab.until(lambda view: view.exits)
    view = await finish(lab)
    assert (list_failed_checks(view), view.nodes["n1"].process) == ([], "down")
    assert "db exited with status 3 while its volume was full" in list_warnings(view)[0]


@needs_namespaces
@pytest.mark.exhaustive
async def test_silent_exit_on_a_filled_volume_is_the_effect_of_the_fault(labs):
    lab = await start_text(labs, describe_server('disk_size = "1MB"'))
    await inject(lab, "disk db full")
    await run(lab, "exit")
    await lab.until(lambda view: view.exits)
    view = await finish(lab)
    assert (list_failed_checks(view), list_warnings(view), view.nodes["n1"].process) == ([], [], "up")


async def test_refusals_name_the_missing_key(labs):
    lab = await start_text(labs, describe_server("") + describe_server("disk_faults = true", "other"))
    assert "add disk_faults = true to [server.db]" in (await lab.ask("disk all hang")).answer
    assert "cannot fill the disk of other" in (await lab.ask("disk other full")).answer
    assert not lab.view.faults


@needs("etcd")
@pytest.mark.exhaustive
async def test_etcd_leader_exits_after_a_failed_sync_and_loses_no_write(labs):
    lab = await start(labs, cli_process.ROOT / "cluster/examples/etcd.toml")
    await lab.until(lambda view: view.ops and view.ops.ok >= 40)
    await lab.order("disk leader fail")
    await lab.until(lambda view: view.exits)
    view = await finish(lab)
    assert (list_failed_checks(view), view.traffic.result.vacuous_reason) == ([], "")
    assert "input/output error" in " ".join(view.traffic.result.notes)
    assert {node.process for node in view.nodes.values()} == {"up"}


@pytest.mark.exhaustive
async def test_lab_runs_and_refuses_the_fault_where_syncs_cannot_be_intercepted(runtime):
    """Seccomp allows only one listener for a process, so the fault is unavailable under another one."""
    path = runtime / "db.toml"
    path.write_text(describe_server("disk_faults = true"))
    code = (
        "import subprocess, sys; from cluster.runtime.platform.sync_calls import intercept_syncs\n"
        "intercept_syncs(); sys.exit(subprocess.call([sys.executable, *sys.argv[1:]]))"
    )
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", code, "-m", "tui", "own", str(path), "--headless", "--for", "1s", "--script", "-"),
        env={**os.environ, "XDG_RUNTIME_DIR": str(runtime), "XDG_STATE_HOME": str(runtime / "state")},
        cwd=cli_process.ROOT,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
    )
    output, _ = await process.communicate(b"at 0 disk db hang")
    assert process.returncode == 3
    assert b"cannot inject a disk fault into db: this system forbids the seccomp filter" in output
