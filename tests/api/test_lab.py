"""`faultline.Lab` with the built-in cluster, a program and servers."""

import asyncio
import inspect
import json
import socket
import sys
from itertools import takewhile

import psutil
import pytest

import faultline
from cluster.core import errors
from faultline._engine.options import validate_lab
from tests.api.projects import EXAMPLES, assert_nothing_left, find_process, processes_of, run_directories
from tests.programs import needs

pytestmark = pytest.mark.processes


async def collect(lab, kind):
    return [event async for event in lab.events() if isinstance(event, kind)]


@pytest.mark.exhaustive
async def test_zones_place_requests_and_have_latencies():
    async with faultline.Lab(zones="us=n1,n2 eu=n3 rtt=40ms", profile="wan", rate=20) as lab:
        assert lab.zones == {"us": ("n1", "n2"), "eu": ("n3",)}
        await lab.run("transfer us")
        # If n3 was the leader, it rejects reads only once it follows the new one. A replicated write proves that.
        await lab.put("leader", "us")
        while await lab.get("leader", mode="serializable", at="eu") is None:
            pass
        async with lab.fault("isolate eu"):
            await lab.put("origin", "sent from eu")
            assert await lab.get("origin", zone="us") == "sent from eu"
            assert await lab.get("origin", mode="serializable", at="eu") is None
            with pytest.raises(faultline.CommandFailed, match="n3 rejected the read"):
                await lab.get("origin", at="n3")
        with pytest.raises(faultline.UsageError, match="unknown zone 'ap'"):
            await lab.put("origin", "ap", zone="ap")
        await lab.run("clients in eu")
        while (await lab.latency())["eu"].write is None:
            await lab.run("expect writes within 30s")
        assert list(await lab.latency()) == ["eu"]
        report = await lab.finish()
    assert report.passed, report.reason
    assert list(report.latency) == ["us", "eu"]
    assert report.latency["eu"].write >= 0.04


@pytest.mark.smoke
@pytest.mark.exhaustive
async def test_failover_is_reported_and_recorded(runtime, tmp_path):
    async with faultline.Lab(nodes=3, seed=7, record=tmp_path / "run.flt") as lab:
        assert (lab.nodes, lab.endpoints) == (("n1", "n2", "n3"), {})
        assert len(processes_of(runtime)) > 3
        assert len(run_directories(runtime)) == 1
        old = await lab.leader()
        async with lab.fault(f"isolate {old}") as fault:
            new = await lab.wait_for_leader(other_than=old)
        report = await lab.finish()
        assert await lab.finish() is report
        with pytest.raises(faultline.UsageError):
            await lab.run("heal")
    assert fault == faultline.Fault(1, f"isolate {old}", (old,))
    assert (report.verdict, report.linearizable, report.violations, report.seed) == ("pass", True, (), 7)
    assert report.checks["linearizability"].checked > 0
    assert json.loads(json.dumps(report.details))["clean_exit"]
    assert new != old
    assert {old, new} <= set(report.leaders)
    assert [event.node for event in await collect(lab, faultline.LeaderElected)] == list(report.leaders)
    started, ended = await collect(lab, (faultline.FaultStarted, faultline.FaultEnded))
    assert (started.id, started.nodes, ended.id) == (1, (old,), 1)
    assert 0 < started.time < ended.time
    assert processes_of(runtime) == []
    assert_nothing_left(runtime)
    assert faultline.check(lab.recording).linearizable


@pytest.mark.exhaustive
async def test_commands_raise_typed_errors():
    async with faultline.Lab(nodes=1) as lab:
        await lab.put("color", "dark  blue | #1")
        assert await asyncio.gather(lab.get("color"), lab.get("absent")) == ["dark  blue | #1", None]
        for key, value in (("two words", "v"), ("k", ""), ("k", " v"), ("k", "a\nb"), ("", "v")):
            with pytest.raises(faultline.UsageError):
                await lab.put(key, value)
        for text in ("crsh n1", "keep", ""):
            with pytest.raises(faultline.UsageError):
                await lab.run(text)
        with pytest.raises(faultline.UsageError):
            async with lab.fault("put k v"):
                pass
        with pytest.raises(faultline.UsageError):
            await lab.wait_for_leader(other_than="n9")
        with pytest.raises(faultline.WaitTimeout):
            await lab.wait_for_leader(other_than="n1", timeout=0.01)
        with pytest.raises(faultline.CommandRejected) as rejected:
            await lab.run("restart n1")
        assert rejected.value.command == "restart n1"
        with pytest.raises(faultline.CommandRejected):
            async with lab.fault("crash n7"):
                pass
        assert await asyncio.to_thread(asyncio.run, lab.leader()) == "n1"
        async with lab.fault("crash n1"):
            with pytest.raises(faultline.CommandFailed):
                await lab.put("k", "v")
        await lab.leader()
        with pytest.raises(faultline.ExpectationMissed):
            await lab.run("expect no leader for 60s")  # no stall of the host can explain this miss
        await lab.run("freeze")
        report = await lab.finish()
    assert not report
    assert (report.verdict, [each.check for each in report.violations]) == ("violation", ["expectations"])
    assert [(event.check, event.state) for event in await collect(lab, faultline.CheckChanged)] == [
        ("expectations", "violated")
    ]
    with pytest.raises(faultline.UsageError):
        await lab.__aenter__()


@pytest.mark.exhaustive
async def test_fault_block_applies_and_heals_only_its_own_fault(runtime):
    def count_stopped():
        return sum(process.status() == psutil.STATUS_STOPPED for process in processes_of(runtime))

    async def enter_and_wait():
        async with lab.fault("pause n3"):
            await asyncio.Event().wait()

    async def fail_inside():
        async with lab.fault("pause n2"):
            assert count_stopped() == 2
            raise KeyError

    async with faultline.Lab(nodes=3, rate=0) as lab, lab.fault("pause n1"):
        with pytest.raises(KeyError):
            await fail_inside()
        task = asyncio.create_task(enter_and_wait())
        await asyncio.sleep(0)  # the command is sent, but has no response yet
        task.cancel()
        await asyncio.wait({task})
        assert task.cancelled()
        assert count_stopped() == 1
        await lab.finish()
    events = await collect(lab, (faultline.FaultStarted, faultline.FaultEnded))
    assert [event.id for event in events] == [1, 2, 2, 3, 3, 1]
    assert events[0].command == "pause n1 for 600s"


@pytest.mark.exhaustive
async def test_lab_without_operations_is_vacuous():
    async with faultline.Lab(nodes=1, rate=0) as lab:
        report = await lab.finish()
    assert (report.verdict, report.linearizable, report.passed) == ("vacuous", None, False)


@pytest.mark.exhaustive
async def test_lost_data_is_a_violation():
    async with faultline.Lab(nodes=1, rate=200) as lab:
        await lab.run("expect writes within 30s")
        async with lab.fault("crash n1"):
            await lab.run("wipe n1")
        report = await lab.finish()
    assert (report.verdict, report.passed) == ("violation", False)
    assert report.violations


@pytest.mark.exhaustive
@pytest.mark.parametrize("strict", [False, True])
async def test_warning_fails_only_a_strict_lab(strict, tmp_path):
    (tmp_path / "node.py").write_text("""if True:
        import json, sys
        for line in sys.stdin:
            message = json.loads(line)
            request = message["body"]
            body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], "echo": request.get("echo")}
            for _ in range(2 if request["type"] == "echo" else 1):
                print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
    """)
    program = [sys.executable, tmp_path / "node.py"]
    async with faultline.Lab(program=program, workload="echo", nodes=1, strict=strict) as lab:
        report = await lab.finish()
    assert report.warnings
    assert [violation.check for violation in report.violations] == (["strict"] if strict else [])
    assert report.passed is not strict


@pytest.mark.exhaustive
async def test_program_that_invents_values_is_not_linearizable(tmp_path):
    (tmp_path / "node.py").write_text("""if True:
        import json, sys
        for line in sys.stdin:
            message = json.loads(line)
            body = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"]}
            if body["type"] == "read_ok":
                body["value"] = 99
            print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
    """)
    async with faultline.Lab(program=[sys.executable, tmp_path / "node.py"], nodes=2, log_dir=tmp_path / "a/b") as lab:
        assert lab.nodes == ("n0", "n1")
        await lab.put("1", 5)
        assert await lab.get("1") == "99"
        report = await lab.finish()
    assert (report.verdict, report.linearizable) == ("violation", False)
    assert report.witness
    assert (tmp_path / "a/b/n0.log").exists()


@pytest.mark.exhaustive
async def test_short_run_of_a_program_has_a_verdict():
    async with faultline.Lab(program=[sys.executable, EXAMPLES / "echo.py"], workload="echo", nodes=1) as lab:
        report = await lab.finish()
    assert (report.verdict, report.linearizable) == ("pass", None)


@pytest.mark.exhaustive
async def test_startup_failure_quotes_and_keeps_the_log(runtime, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    program = ["/bin/sh", "-c", "echo first clue >&2; echo second clue >&2; exit 3"]
    with pytest.raises(faultline.EnvironmentFailed) as caught:
        async with faultline.Lab(program=program, nodes=1, ready_timeout=100):
            pass
    (log,) = tmp_path.glob("*/n0.log")
    assert "first clue" in log.read_text()
    assert str(caught.value).endswith(f"\n  first clue\n  second clue\nlogs: {log.parent}")
    assert "status 3" in str(caught.value)
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
def test_log_that_the_report_names_is_kept(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    (tmp_path / "db.py").write_text("""if True:
        import os, socket, sys, time
        with socket.create_server(("127.0.0.1", int(sys.argv[1]))):
            while not os.path.exists(sys.argv[2]):
                time.sleep(0.01)
        sys.exit(3)
    """)
    (tmp_path / "db.toml").write_text("""
        [server.db]
        ports = ["client"]
        command = ["{python}", "{dir}/db.py", "{client}", "{data}/exit"]
    """)
    with faultline.SyncLab(servers=tmp_path / "db.toml", ready_timeout=100) as lab:
        endpoint = lab.endpoints["db"]
        (endpoint.data_dir / "exit").touch()
        next(event for event in lab.events() if getattr(event, "state", "") == "violated")
        report = lab.finish()
    assert str(endpoint.log) in report.reason
    assert endpoint.log.is_file()


@pytest.mark.exhaustive
@needs("redis-server")
async def test_servers_are_named_and_reachable(runtime, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    async with faultline.Lab(servers=EXAMPLES / "redis.toml", workload="none") as lab:
        assert lab.nodes == tuple(lab.endpoints) == ("redis", "replica", "sentinel1", "sentinel2", "sentinel3")
        endpoint = lab.endpoints["sentinel2"]
        assert (endpoint.group, endpoint.ports, list(endpoint.proxy_ports)) == (
            "sentinel",
            {"client": endpoint.port},
            ["client"],
        )
        assert endpoint.proxy_address == f"127.0.0.1:{endpoint.proxy_ports['client']}"
        _, writer = await asyncio.open_connection(endpoint.host, endpoint.port)
        writer.close()
        assert endpoint.port in {each.laddr.port for each in psutil.Process(endpoint.pid).net_connections()}
        assert (endpoint.data_dir / "sentinel.conf").is_file()
        assert endpoint.log.name == "sentinel2.log"
        assert endpoint.log.is_file()
        async with lab.fault("crash sentinel2") as fault:
            assert lab.endpoints["sentinel2"].pid is None
            with pytest.raises(ConnectionRefusedError):
                await asyncio.open_connection(endpoint.host, endpoint.port)
        assert (fault.command, fault.nodes) == ("crash sentinel2", ("sentinel2",))
        await lab.heal()
        assert lab.endpoints["sentinel2"].pid not in (None, endpoint.pid)
        async with lab.fault("stop sentinel2"):
            assert lab.endpoints["sentinel2"].pid is None
        report = await lab.finish()
    assert (report.verdict, report.linearizable, report.leaders[0]) == ("pass", None, "redis")
    assert list(tmp_path.iterdir()) == []
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
def test_running_server_is_reached_through_its_proxy():
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        with faultline.SyncLab(servers=f"db=127.0.0.1:{port}") as lab:
            endpoint = lab.endpoints["db"]
            assert endpoint.port == endpoint.proxy_port != port
            assert (endpoint.pid, endpoint.data_dir, endpoint.log) == (None, None, None)
            lab.run("latency client>db 1s")
            lab.heal()
            with pytest.raises(faultline.CommandRejected) as rejected, lab.fault("pause db"):
                pass
            assert rejected.value.command == "pause db"
            assert "n1" not in str(rejected.value)
            assert lab.finish().verdict == "vacuous"


@pytest.mark.parametrize(
    "options",
    [
        {"nodes": 0},
        {"nodes": 3, "voters": 4},
        {"rate": float("nan")},
        {"seed": -1},
        {"nodes": "5"},
        {"ready_timeout": 0},
        {"params": {"name": "value"}},
        {"servers": EXAMPLES / "etcd.toml", "params": {"no_such": 1}},
        {"profile": "moon"},
        {"bugs": "no_such_bug"},
        {"tuning": {"threshold": "high"}},
        {"workload": "echo"},
        {"strict": True},
        {"program": []},
        {"program": "no-such-program"},
        {"program": EXAMPLES / "etcd.toml"},
        {"program": sys.executable, "nodes": 0},
        {"program": sys.executable, "workload": "eco"},
        {"program": sys.executable, "voters": 1},
        {"servers": "no-such-file.toml"},
        {"servers": EXAMPLES / "etcd.toml", "nodes": 3},
        {"servers": EXAMPLES / "etcd.toml", "program": sys.executable},
    ],
    ids=lambda options: "-".join(options),
)
def test_invalid_options_are_rejected(options):
    defaults = dict.fromkeys(inspect.signature(faultline.Lab).parameters)
    validate_lab(defaults)
    with pytest.raises((errors.UsageError, faultline.UsageError)):
        validate_lab(json.loads(json.dumps(defaults | options, default=str)))


def test_unstarted_labs_share_one_process_with_the_functions(runtime):
    faultline.check([])
    (engine,) = processes_of(runtime)
    with pytest.raises(faultline.UsageError, match="no_such_bug"):
        faultline.Lab(bugs={"no_such_bug"})
    labs = [faultline.SyncLab() for _ in range(5)]
    faultline.simulate(seeds=range(1), steps=100)
    assert repr(labs[0]) == "<faultline.SyncLab, not started>"
    assert processes_of(runtime) == [engine]


def test_sync_lab_has_the_methods_of_lab():
    def describe(lab_type):
        members = inspect.getmembers(lab_type, inspect.isfunction)
        return {name: inspect.signature(member).parameters for name, member in members if not name.startswith("_")}

    assert describe(faultline.SyncLab) == describe(faultline.Lab)


@pytest.mark.exhaustive
def test_sync_lab_is_healed_and_uses_the_environment_at_its_start(runtime, monkeypatch):
    lab = faultline.SyncLab(nodes=3)
    monkeypatch.setenv("SET_LATER", "1")
    with lab:
        assert find_process(runtime, "cluster.supervisor_main").environ()["SET_LATER"] == "1"
        with pytest.raises(KeyError), lab.fault("pause n1"):
            raise KeyError
        for command in ("crash n1", "pause n2", "freeze"):
            lab.run(command)
        lab.heal()
        lab.heal()  # there is nothing to heal
        lab.run("skew n3 +1ms")  # marks this moment in the events
        assert lab.leader() in lab.nodes
    assert processes_of(runtime) == []
    events = list(takewhile(lambda event: "skew" not in getattr(event, "command", ""), lab.events()))
    states = {event.node: event.state for event in events if isinstance(event, faultline.NodeChanged)}
    assert states == dict.fromkeys(lab.nodes, "up")
    assert sorted(event.id for event in events if isinstance(event, faultline.FaultEnded)) == [1, 2, 3]


@pytest.mark.exhaustive
def test_ready_timeout_limits_the_startup(tmp_path):
    with pytest.raises(faultline.EnvironmentFailed, match=r" 2 s.*ready_timeout"):
        faultline.SyncLab(program=["sleep", "500"], nodes=1, ready_timeout=2, log_dir=tmp_path).__enter__()


@pytest.mark.parametrize("name", ["n0.log", "n0.log.1"])
async def test_foreign_file_in_log_dir_is_not_changed(tmp_path, name):
    (tmp_path / name).write_text("mine")
    with pytest.raises(faultline.UsageError, match=f"{name} is not faultline's log"):
        await faultline.Lab(program=["true"], nodes=1, log_dir=tmp_path).__aenter__()
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {name: "mine"}


async def test_existing_recording_is_not_overwritten(tmp_path):
    (tmp_path / "run.flt").write_text("mine")
    lab = faultline.Lab(record=tmp_path / "run.flt")
    with pytest.raises(faultline.UsageError):
        await lab.__aenter__()
    with pytest.raises(faultline.UsageError):
        await lab.leader()
    assert (tmp_path / "run.flt").read_text() == "mine"


@pytest.mark.exhaustive
def test_external_address_needs_permission():
    # A lab that is not started neither resolves nor contacts an address.
    with pytest.raises(faultline.UsageError, match="not a loopback address"):
        faultline.SyncLab(servers="db=db.invalid:5432")
    assert "not started" in repr(faultline.SyncLab(servers="db=db.invalid:5432", allow_external=True))


@pytest.mark.exhaustive
def test_idle_fault_between_servers_names_the_command_for_clients(tmp_path):
    (tmp_path / "db.toml").write_text("""
        [server.db]
        count = 2
        ports = ["client"]
        proxied = ["client"]
        command = ["{python}", "-m", "http.server", "--bind", "127.0.0.1", "--directory", "{data}", "{client}"]
    """)
    advice = {
        "latency db2 5s": "latency client>db2 5s",
        "latency all 1s": "latency client>db1 1s",
        "isolate db2": "partition client | db2",
        "reject db1 | db2": "reject client | db1",
    }

    def inject():
        with faultline.SyncLab(servers=tmp_path / "db.toml", ready_timeout=100) as lab:
            for command in (*advice, "pause db1"):
                with lab.fault(command):
                    pass

    with pytest.warns(faultline.IdleFaultWarning) as caught:
        inject()
    assert [str(each.message).split("'")[1] for each in caught] == list(advice.values())
    assert {each.filename for each in caught} == {__file__}
