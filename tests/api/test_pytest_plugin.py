"""The pytest plugin, run by a separate pytest in an empty project."""

import re
import shlex
from contextlib import closing
from pathlib import Path

import pytest

from cluster.lab.session.playback import Recording
from tests.api.projects import CHECKOUT, assert_nothing_left

pytestmark = pytest.mark.processes

TESTS = """
    import pytest

    pytestmark = [{marker} pytest.mark.faultline(nodes=1, seed=1)]

    @pytest.fixture
    def failing_teardown():
        yield
        raise KeyError

    @pytest.mark.faultline(nodes=2)
    async def test_passes(lab):
        assert lab.nodes == ("n1", "n2")
        assert lab.recording.exists()

    @pytest.mark.faultline(seed=41)
    async def test_fails(lab):
        async with lab.fault("pause n1"):
            assert False

    async def test_fails_in_teardown(failing_teardown, make_lab):
        async with make_lab(nodes=1, seed=42):
            pass

    @pytest.mark.xfail
    async def test_fails_as_expected(make_lab):
        make_lab().recording.touch()
        assert False
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("marker", "arguments"),
    [
        pytest.param("pytest.mark.asyncio,", (), id="strict", marks=pytest.mark.slow),
        pytest.param("", ("--asyncio-mode=auto", "-pxdist.plugin", "-n2", "--tb=no"), id="auto-xdist"),
    ],
)
def test_only_failed_tests_keep_their_recordings(project, runtime, marker, arguments):
    project.write("test_it.py", TESTS.format(marker=marker))
    command = project.pytest_command("-oasyncio_default_fixture_loop_scope=session", *arguments)
    output = project.run(*command, code=1)
    assert "1 failed, 2 passed, 1 xfailed, 1 error" in output
    commands = [shlex.split(line) for line in output.splitlines() if " replay " in line]
    assert [command[:2] for command in commands] == [[str(CHECKOUT / "faultline"), "replay"]] * 2
    kept = {Path(command[2]) for command in commands}
    assert kept == {path.resolve() for path in project.basetemp.rglob("*.flt")}
    seeds = set()
    for path in kept:
        with closing(Recording(str(path))) as recording:
            assert not recording.damage_warning
            seeds.add(recording.event(0).seed)
    assert seeds == {41, 42}
    assert_nothing_left(runtime)


SHARED_TESTS = """
    import pytest, faultline

    pytestmark = pytest.mark.faultline(nodes=1, scope="module")
    labs = []

    def test_leaves_a_fault(sync_lab):
        labs.append(sync_lab)
        sync_lab.put("k", "v")
        sync_lab.run("crash n1")

    def test_gets_the_healed_lab(sync_lab):
        assert sync_lab is labs[0]
        with pytest.raises(faultline.CommandRejected):
            sync_lab.run("restart n1")
        sync_lab.run("expect writes within 100s")
        assert sync_lab.get("k") == "v"
        sync_lab.finish()

    def test_gets_a_new_lab_after_finish(sync_lab):
        assert sync_lab is not labs[0]
        assert False
"""
SESSION_TEST = """
    import pytest

    @pytest.mark.asyncio
    @pytest.mark.faultline(nodes=1, scope="session")
    async def test_it(lab):
        print("\\nUSED", lab, await lab.leader())
"""


@pytest.mark.exhaustive
def test_shared_lab_is_healed_and_kept_only_for_a_failure(project, runtime):
    project.write("test_a.py", SESSION_TEST)
    project.write("test_b.py", SHARED_TESTS)
    project.write("test_c.py", SESSION_TEST)
    output = project.run(*project.pytest_command("-s"), code=1)
    assert "1 failed, 4 passed" in output
    first, second = (line for line in output.splitlines() if line.startswith("USED"))
    assert first == second
    (command,) = (shlex.split(line) for line in output.splitlines() if " replay " in line)
    assert {path.parent.resolve() for path in project.basetemp.rglob("*.flt")} == {Path(command[2]).parent}
    assert Path(command[2]).name == "lab2.flt"
    assert_nothing_left(runtime)


def test_plugin_loads_nothing_else(project):
    project.write(
        "test_it.py",
        """
        import sys

        def test_unrelated():
            assert [name for name in sys.modules if name.startswith("faultline.")] == ["faultline.pytest_plugin"]
            assert not {"cluster", "scenarios", "tui", "msgspec", "psutil", "pytest_asyncio"} & set(sys.modules)
        """,
    )
    assert "faultline recordings" not in project.run(*project.pytest_command(plugins=()))


@pytest.mark.exhaustive
@pytest.mark.parametrize("source", ["conftest", "pytest_plugins", "earlier plugin"])
def test_projects_own_fixtures_take_precedence(project, source):
    names = ("lab", "sync_lab", "make_lab")
    fixtures = "".join(f"@pytest.fixture\ndef {name}():\n    return 'mine'\n" for name in names)
    project.write("conftest.py" if source == "conftest" else "own_fixtures.py", f"import pytest\n{fixtures}")
    if source == "pytest_plugins":
        project.write("conftest.py", "pytest_plugins = ['own_fixtures']")
    project.write("test_it.py", f"def test_it({', '.join(names)}):\n    assert {' == '.join(names)} == 'mine'")
    command = project.pytest_command()
    if source == "earlier plugin":
        command.insert(2, "-pown_fixtures")
    project.run(*command)


SERVER_TESTS = """
    import functools, socket
    import pytest

    pytestmark = pytest.mark.faultline(scope="module")

    @pytest.fixture(scope="module")
    def addresses():
        with socket.create_server(("127.0.0.1", 0)) as db, socket.create_server(("127.0.0.1", 0)) as cache:
            yield [f"db=127.0.0.1:{db.getsockname()[1]}", f"cache=127.0.0.1:{cache.getsockname()[1]}"]

    @pytest.fixture
    def make_lab(make_lab, addresses):
        return functools.partial(make_lab, servers=addresses)

    def test_reaches_the_application(sync_lab):
        assert sync_lab.nodes == ("db", "cache")
        print("PORT", sync_lab.endpoints["cache"].proxy_port)
        with sync_lab.fault("reject client | cache"), pytest.raises(ConnectionError):
            with socket.create_connection(("127.0.0.1", sync_lab.endpoints["cache"].proxy_port)) as connection:
                connection.recv(1)

    def test_misses_the_proxy(sync_lab):
        with sync_lab.fault("reject client | cache"):
            pass

    def test_injects_nothing(sync_lab):
        pass

    @pytest.mark.faultline(scope="function")
    def test_expects_no_traffic(sync_lab):
        sync_lab.run("latency client>db 5s")
        assert sync_lab.finish().verdict == "vacuous"
"""


@pytest.mark.exhaustive
def test_fault_that_misses_the_application_fails_its_own_test(project, runtime):
    project.write("test_it.py", SERVER_TESTS)
    output = project.run(*project.pytest_command("-s", "-Walways::faultline.IdleFaultWarning"), code=1)
    assert "1 failed, 3 passed in" in output
    assert "FAILED test_it.py::test_misses_the_proxy" in output
    assert "IdleFaultWarning: fault #2 (reject client | cache)" in output
    assert f'lab.endpoints["cache"].proxy_port is {output.split("PORT")[1].split()[0]}' in output
    assert_nothing_left(runtime)


VERDICT_TESTS = """
    import sys
    import pytest

    ECHO = {"program": [sys.executable, "node.py"], "workload": "echo", "nodes": 1, "rate": 200}
    WRONG = ECHO | {"program": [sys.executable, "node.py", "wrong"]}

    @pytest.mark.faultline(**WRONG)
    def test_violation(sync_lab):
        pass

    @pytest.mark.faultline(**WRONG)
    def test_takes_the_report(sync_lab):
        assert sync_lab.finish().verdict == "violation"

    @pytest.mark.asyncio
    async def test_own_block(make_lab):
        async with make_lab(**WRONG):
            pass

    @pytest.mark.faultline(**ECHO | {"rate": 0})
    def test_idle(sync_lab):
        pass

    @pytest.mark.faultline(**ECHO | {"rate": 0}, strict=True)
    def test_idle_and_strict(sync_lab):
        pass

    @pytest.mark.faultline(**WRONG, scope="module")
    def test_shares(sync_lab):
        pass

    def test_last():
        pass
"""
ECHO_NODE = """
    import json, sys

    for message in map(json.loads, sys.stdin):
        request = message["body"]
        body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
        if "echo" in request:
            body["echo"] = "wrong" if sys.argv[1:] else request["echo"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""


@pytest.mark.exhaustive
def test_verdict_fails_a_test_that_did_not_take_the_report(project, runtime):
    project.write("node.py", ECHO_NODE)
    project.write("test_it.py", VERDICT_TESTS)
    output = project.run(*project.pytest_command(), code=1)
    failed = re.findall(r"ERROR at teardown of (\w+) _+\nfaultline: (\w+)", output)
    assert failed == [
        ("test_violation", "VIOLATION"),
        ("test_own_block", "VIOLATION"),
        ("test_idle_and_strict", "VACUOUS"),
        ("test_last", "VIOLATION"),
    ]
    assert "The tests of this module shared the lab" in output
    assert len(list(project.basetemp.rglob("*.flt"))) == len(failed)
    assert_nothing_left(runtime)


DEATH_TESTS = """
    import sys
    import psutil, pytest
    import faultline

    pytestmark = pytest.mark.faultline(program=[sys.executable, "node.py"], workload="echo", nodes=1)

    def kill(lab, pid):
        psutil.Process(pid).kill()
        with pytest.raises(faultline.LabStopped):
            list(lab.events())

    def test_engine_dies(sync_lab):
        kill(sync_lab, sync_lab._engine._process.pid)

    def test_supervisor_dies(sync_lab):
        [supervisor] = psutil.Process(sync_lab._engine._process.pid).children()
        kill(sync_lab, supervisor.pid)
"""


@pytest.mark.exhaustive
@pytest.mark.usefixtures("runtime")
def test_lab_that_dies_fails_its_test(project):
    project.write("node.py", ECHO_NODE)
    project.write("test_it.py", DEATH_TESTS)
    output = project.run(*project.pytest_command(), code=1)
    failed = re.findall(r"ERROR at teardown of (\w+) _+\nfaultline: the lab stopped before its final checks", output)
    assert failed == ["test_engine_dies", "test_supervisor_dies"]
