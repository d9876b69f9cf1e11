"""Setup steps, `init`, `stop`, passwords and servers that are already running, with a small test server."""

import asyncio
import json
import os
import pwd
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

import faultline
from cluster.core.types import SECOND
from cluster.processes import ports
from cluster.telemetry.event_types.traffic import PHASE_FAILED, PHASE_RUNNING
from cluster.telemetry.events import ProcessChanged
from tests.cluster.lab.node.lab import poll_until
from tests.cluster.user_systems.servers.mock_server import responding
from tests.e2e.test_servers import PROGRAM, describe_server, finish, list_failed_checks, request, start, start_text
from tests.programs import require

pytestmark = pytest.mark.processes
exhaustive = pytest.mark.exhaustive


def shell(script):
    return json.dumps(["sh", "-c", script])


async def wait_for_start(lab, epoch):
    await lab.until(lambda view: (view.nodes["n1"].process, view.nodes["n1"].epoch) == ("up", epoch))


@pytest.mark.exhaustive
async def test_setup_steps_run_once_in_order_and_init_runs_again_after_a_wipe(labs):
    text = describe_server() + 'depends_on = ["before"]\n'
    text += f"init = {shell('cat {before.data}/made >> {dir}/order')}\n"
    text += f"[setup.before]\ncommand = {shell('echo before >> {dir}/order; echo init > {data}/made')}\n"
    text += f'[setup.after]\ndepends_on = ["db"]\ncommand = {shell("echo after >> {dir}/order")}\n'
    lab = await start_text(labs, text)
    order = labs.base / "order"
    assert (order.read_text().split(), list(lab.view.nodes), lab.view.exits) == (
        ["before", "init", "after"],
        ["n1"],
        (),
    )
    await lab.order("crash db for 1ms")
    await wait_for_start(lab, 2)
    assert order.read_text().split() == ["before", "init", "after"]
    await lab.order("crash db")
    await lab.until(lambda view: view.nodes["n1"].process == "down")
    await lab.order("wipe db")
    await lab.order("restart db")
    await wait_for_start(lab, 3)
    assert order.read_text().split() == ["before", "init", "after", "init"]


@exhaustive
@pytest.mark.parametrize(
    ("lines", "timeout_s", "reason"),
    [
        (f"[setup.seed]\ncommand = {shell('echo no schema; exit 3')}", 60, "seed exited with status 3: no schema"),
        (
            f'depends_on = ["seed"]\n[setup.seed]\ncommand = {shell("echo table locked; sleep 600")}',
            3,
            'seed did not finish within 3 s (ready_timeout); its last line was "table locked"',
        ),
        (f"init = {shell('echo no disk; exit 4')}", 60, "db exited with status 4 during startup: no disk"),
    ],
)
async def test_failed_preparation_ends_the_run(labs, lines, timeout_s, reason):
    lab = await start_text(labs, describe_server() + lines, ready_timeout_us=timeout_s * SECOND)
    assert lab.view.traffic.phase == PHASE_FAILED
    assert reason in lab.view.traffic.failure


@exhaustive
async def test_stop_sends_its_signal_to_the_first_process_and_waits_for_the_exit(labs):
    # The handler finishes only when the test allows it. The server itself would die of the signal.
    handler = "until [ -e {dir}/go ]; do sleep 0.05; done; kill $! && echo stopped >> {dir}/log; exit"
    program = ("sh", "-c", f"trap '{handler}' USR1; \"$@\" & wait", "sh", *PROGRAM)
    lab = await start_text(labs, describe_server(program=program) + 'stop = "usr1"')
    await lab.order("stop db")
    await lab.order("freeze")  # must not turn the shutdown into a crash
    await lab.order("resume")
    await lab.order("restart db")  # before the server has exited
    assert await request(lab.view.servers[0].client_address, b"ROLE\n") == b'"leader"\n'
    (labs.base / "go").touch()
    await wait_for_start(lab, 2)
    assert list_failed_checks(await finish(lab)) == []
    await lab.session.close(end=True)
    await lab.over()
    assert (labs.base / "log").read_text().split() == ["stopped", "stopped"]


@exhaustive
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can switch users")
async def test_user_owns_the_process_and_a_data_directory_that_is_removed(labs):
    script = shell('echo $(id -u) "$USER" $(cat {data}/app.conf) {data}; exec sleep 600')
    lab = await start_text(labs, f'[server.db]\nuser = "nobody"\nfile."app.conf" = "read"\ncommand = {script}')
    view = await lab.until(lambda view: view.traffic.stderr.get("n1"))
    *words, data_dir = view.traffic.stderr["n1"][-1].text.split()
    uid = pwd.getpwnam("nobody").pw_uid
    assert (words, os.stat(data_dir).st_uid) == ([str(uid), "nobody", "read"], uid)
    await lab.session.close(end=True)
    await lab.over()
    await poll_until(lambda: not Path(data_dir).parent.exists())  # the supervisor removes it after its last event


async def test_password_reaches_the_server_but_no_event_or_log(labs):
    script = shell("echo {password} > {dir}/seen; echo wrong password {password}; exit 1")
    lab = await start_text(labs, f'[server.db]\nports = ["client"]\npassword = "hunter2"\ncommand = {script}')
    assert (labs.base / "seen").read_text() == "hunter2\n"
    assert "wrong password ***" in lab.view.traffic.failure
    assert "hunter2" not in repr((lab.view, lab.heard)) + (labs.base / "logs/db.log").read_text()


@pytest.mark.exhaustive
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can run a client as another user")
@pytest.mark.parametrize("is_allowed", [False, True])
async def test_another_user_reaches_a_running_server_only_if_allowed(is_allowed):
    async with (
        responding(b"+PONG\r\n", closes=False) as (port, requests),
        faultline.Lab(servers=f"DB=redis://localhost:{port}/0", allow_other_users=is_allowed, ready_timeout=60) as lab,
    ):
        command = [require("redis-cli"), "-p", str(lab.endpoints["db"].port), "ping"]
        await asyncio.to_thread(subprocess.run, command, user="nobody", capture_output=True, check=False)
    assert bool(requests) == is_allowed


@pytest.mark.smoke
async def test_running_server_gets_only_network_faults_and_its_clients_bytes(labs):
    async with responding(b"pong\n", closes=False) as (port, requests):
        with closing(ports.allocate(1)) as allocated:
            (proxy_port,) = allocated.ports
            lab = await start(
                labs, f"cache=127.0.0.1:{port}", proxy_ports={"cache": proxy_port}, ready_timeout_us=60 * SECOND
            )
        assert (lab.view.traffic.phase, lab.view.servers[0].client_address) == (
            PHASE_RUNNING,
            f"127.0.0.1:{proxy_port}",
        )
        for command in ("crash cache", "pause any", "stop all", "wipe cache", "restart cache", "freeze"):
            assert "which faultline did not start" in (await lab.ask(command)).answer
        await lab.order("latency client>cache 1ms")
        assert await request(f"127.0.0.1:{proxy_port}", b"ping\n") == b"pong\n"
        view = await finish(lab)
        assert (view.traffic.result.vacuous_reason, dict(view.checks)) == ("", {})
        assert [data for _, data in requests] == [b"ping\n"]
        assert {event.pid for event in lab.all_of(ProcessChanged)} <= {0}
