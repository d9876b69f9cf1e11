"""However a lab ends, it leaves no process or directory, and repeated labs leak nothing in the caller's process."""

import asyncio
import json
import signal
import textwrap

import psutil
import pytest

import faultline
from faultline import _connection
from tests.api.projects import CHECKOUT, EXAMPLES, assert_nothing_left, find_process, processes_of, wait_for_exit
from tests.cluster.user_systems.proxy.network import until

pytestmark = pytest.mark.processes


async def test_exception_stops_a_frozen_lab(runtime):
    async def fail():
        async with faultline.Lab(nodes=1) as lab:
            await lab.run("freeze")
            raise KeyError

    with pytest.raises(KeyError):
        await fail()
    assert processes_of(runtime) == []
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
@pytest.mark.parametrize("moment", ["launching", "electing", "running"])
@pytest.mark.parametrize("is_repeated", [False, True], ids=["once", "repeatedly"])
async def test_cancellation_stops_the_lab(runtime, moment, is_repeated):
    lab = faultline.Lab(nodes=3)
    is_running = False

    async def use():
        nonlocal is_running
        async with lab, lab.fault("pause n1"):
            is_running = True
            await asyncio.Event().wait()

    is_moment_reached = {
        "launching": lambda: True,
        "electing": lambda: lab._updates.state,
        "running": lambda: is_running,
    }[moment]
    task = asyncio.create_task(use())
    await asyncio.sleep(0)
    while not is_moment_reached() and not task.done():
        await asyncio.wait({task}, timeout=0.005)
    task.cancel()
    while is_repeated and not task.done():
        await asyncio.sleep(0)
        task.cancel()
    await asyncio.wait({task})
    assert task.cancelled()
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
@pytest.mark.parametrize("argument", ["cluster.supervisor_main", str(CHECKOUT / "api")], ids=["supervisor", "engine"])
async def test_killed_process_ends_every_wait(runtime, argument):
    async def read_events():
        return [event async for event in lab.events()]

    async with faultline.Lab(nodes=1) as lab, lab.fault("skew n1 +1s"):
        waits = asyncio.gather(
            lab.wait_for_leader(other_than="n1", timeout=200),
            lab.run("expect n1 up for 200s"),
            read_events(),
            return_exceptions=True,
        )
        await lab.run("workload off")
        find_process(runtime, argument).kill()
        assert [type(error) for error in await waits] == [faultline.LabStopped] * 3
        with pytest.raises(faultline.LabStopped):
            await lab.finish()
    assert_nothing_left(runtime)


def prepare_engine(monkeypatch, code):
    """Let each new engine run `code` before it serves."""
    _connection.close_idle_engines()
    script = _connection._ENGINE_SCRIPT.removesuffix("main()\n")
    monkeypatch.setattr(_connection, "_ENGINE_SCRIPT", f"{script}{textwrap.dedent(code)}\nmain()")


# The state after a signal that arrives just before `epoll_wait`: Python has noted it, but the main thread sleeps.
SIGNAL_WITHOUT_WAKING = """
    import _thread, signal, time

    def note_signal(thread, number):
        while sys._current_frames()[thread].f_code.co_name != "select":
            time.sleep(0.001)
        _thread.interrupt_main(number)

    signal.pthread_kill = note_signal
"""


@pytest.mark.exhaustive
async def test_engine_exits_if_its_interrupt_does_not_wake_it(runtime, monkeypatch):
    prepare_engine(monkeypatch, SIGNAL_WITHOUT_WAKING)
    async with faultline.Lab(nodes=1) as lab:
        await lab.finish()
    assert lab._engine.exited.result() == "it was stopped"
    assert_nothing_left(runtime)


SIMULATION_IN_FINALIZER = """
    import os, time
    from faultline._engine import simulation

    def work():
        while True:
            time.sleep(0.01)

    class Task:
        def __del__(self):
            open(os.environ["STARTED"], "w").close()
            work()

    def simulate():
        Task()
        work()

    simulation.simulate = simulate
"""


@pytest.mark.exhaustive
async def test_engine_exits_if_its_interrupt_arrives_in_a_finalizer(monkeypatch, tmp_path, capfd):
    prepare_engine(monkeypatch, SIMULATION_IN_FINALIZER)
    monkeypatch.setenv("STARTED", str(tmp_path / "started"))
    engine = _connection.take_engine()
    try:
        engine.call(type(None), "simulate")
        await until((tmp_path / "started").exists)
    finally:
        await engine.close_async()
    assert engine.exited.result() == "it was stopped"
    assert capfd.readouterr().err == ""


@pytest.mark.exhaustive
async def test_leaving_the_block_kills_an_engine_that_hangs(runtime, monkeypatch):
    monkeypatch.setattr(_connection, "_EXIT_TIMEOUT_S", 0.1)
    async with faultline.Lab(nodes=1) as lab:
        processes = processes_of(runtime)
        find_process(runtime, str(CHECKOUT / "api")).suspend()
    assert lab._engine.exited.result() == "faultline's engine process was killed by signal 9"
    assert wait_for_exit(processes) == []
    assert_nothing_left(runtime)


WAITING_TEST = """
    import pytest

    @pytest.mark.asyncio
    @pytest.mark.timeout(200, method="signal")
    async def test_waits(make_lab):
        async with make_lab({options}) as lab, lab.fault("pause {node}"):
            print("READY", flush=True)
            await lab.run("expect {node} paused for 500s")
"""
WAITING_SYNC_TEST = """
    import pytest

    @pytest.mark.timeout(200, method="signal")
    @pytest.mark.faultline({options}, scope="session")
    def test_waits(sync_lab):
        with sync_lab.fault("pause {node}"):
            print("READY", flush=True)
            sync_lab.run("expect {node} paused for 500s")
"""
TIMEOUT_PLUGINS = ("pytest_asyncio.plugin", "pytest_timeout")
LABS = {
    "built-in": ("nodes=1", "n1"),
    "sync": ("nodes=1", "n1"),
    "program": (f"program=[__import__('sys').executable, {str(EXAMPLES / 'echo.py')!r}], workload='echo'", "n0"),
    "servers": (f"servers={str(EXAMPLES / 'redis.toml')!r}", "replica"),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("kind", "number"),
    [
        pytest.param("built-in", signal.SIGKILL, marks=pytest.mark.slow),
        pytest.param("sync", signal.SIGKILL, marks=pytest.mark.slow),
        ("program", signal.SIGKILL),
        ("servers", signal.SIGKILL),
        ("built-in", signal.SIGINT),
        pytest.param("built-in", signal.SIGALRM, marks=pytest.mark.slow),
        ("sync", signal.SIGALRM),
    ],
)
def test_signal_to_pytest_stops_the_lab(project, runtime, kind, number):
    """SIGALRM is how pytest-timeout ends a test."""
    options, node = LABS[kind]
    project.write(
        "test_wait.py", (WAITING_SYNC_TEST if kind == "sync" else WAITING_TEST).format(options=options, node=node)
    )
    with project.start(*project.pytest_command("-s", plugins=TIMEOUT_PLUGINS)) as process:
        try:
            assert any("READY" in line for line in process.stdout)
            processes = [each for each in processes_of(runtime) if each.pid != process.pid]
            process.send_signal(number)
            output, _ = process.communicate(timeout=100)
        finally:
            process.kill()
    assert len(processes) >= 3
    assert wait_for_exit(processes) == []
    assert_nothing_left(runtime)
    assert process.returncode == {signal.SIGKILL: -9, signal.SIGINT: 2, signal.SIGALRM: 1}[number], output
    if number == signal.SIGALRM:
        assert " replay " in output
        assert "1 failed in" in output


FORKING_SCRIPT = """
    import os, signal, faultline

    with faultline.SyncLab(nodes=1) as lab:
        if os.fork() == 0:
            try:
                lab.leader()
            except faultline.LabStopped as error:
                print(os.getpid(), error, flush=True)
        signal.pause()
"""


@pytest.mark.exhaustive
def test_forked_process_cannot_use_the_lab_or_keep_it_alive(project, runtime):
    project.write("fork.py", FORKING_SCRIPT)
    with project.start("-Wignore", "fork.py") as process:
        try:
            pid, error = process.stdout.readline().split(maxsplit=1)
            forked = psutil.Process(int(pid))
            others = [each for each in processes_of(runtime) if each != forked]
        finally:
            process.kill()
    survivors = wait_for_exit(others)
    forked.kill()
    assert "forked" in error
    assert len(others) >= 3
    assert survivors == []
    assert_nothing_left(runtime)


MEASURE_LEAKS = """
    import asyncio, gc, json, sys, threading, tracemalloc
    import psutil
    import faultline

    kept = []

    async def run_lab():
        async with faultline.Lab(nodes=1) as lab:
            async with lab.fault("pause n1"):
                pass
            await lab.put("k", "v")
        if sys.argv[2] == "leak":
            kept.append((lab, open(__file__)))

    def measure():
        for thread in threading.enumerate():
            if thread.name == "faultline":  # it refers to its connection for a moment after the lab has stopped
                thread.join()
        gc.collect()
        process = psutil.Process()
        return {
            "descriptors": process.num_fds(),
            "children": len(process.children()),
            "tasks": len(asyncio.all_tasks()),
            "labs": sum(type(each).__name__ in ("Lab", "Connection") for each in gc.get_objects()),
            "bytes": tracemalloc.get_traced_memory()[0],
        }

    async def main():
        await run_lab()
        tracemalloc.start()
        await run_lab()
        before = measure()
        for _ in range(int(sys.argv[1])):
            await run_lab()
        print(json.dumps({name: value - before[name] for name, value in measure().items()}))

    asyncio.run(main())
"""
# Caches of the interpreter and of asyncio's thread pool account for a little. One retained lab holds more than this.
BYTES_PER_LAB_MAX = 4_000


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "labs", [pytest.param(50, marks=pytest.mark.slow), pytest.param(3, marks=pytest.mark.exhaustive)]
)
def test_labs_in_a_row_leak_nothing(project, runtime, labs):
    project.write("measure.py", MEASURE_LEAKS)
    growth = json.loads(project.run("-Werror", "measure.py", str(labs), "clean", deadline_s=800))
    assert growth.pop("bytes") < BYTES_PER_LAB_MAX * labs
    assert growth == {"descriptors": 0, "children": 0, "tasks": 0, "labs": 0}
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
def test_leak_measurement_finds_a_planted_leak(project):
    project.write("measure.py", MEASURE_LEAKS)
    growth = json.loads(project.run("measure.py", "1", "leak"))
    assert (growth["descriptors"], growth["labs"]) == (1, 2)
    assert growth["bytes"] > BYTES_PER_LAB_MAX
