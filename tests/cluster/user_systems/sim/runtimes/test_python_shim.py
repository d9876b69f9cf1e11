"""The Python shim: the virtual times, seeds and thread stalls that a native run cannot confirm."""

import pytest

from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.process import NodeProcess
from tests.cluster.user_systems.sim.programs import run, write_program

pytestmark = pytest.mark.exhaustive


@pytest.fixture(autouse=True)
def _stop_servers():
    yield
    stop_fork_servers()


def test_only_cpu_clocks_restart_and_ignore_sleep(tmp_path):
    source = """
        import os, resource, time
        time.sleep(10)
        cpu = [time.process_time(), time.thread_time(), time.clock_gettime(time.CLOCK_PROCESS_CPUTIME_ID),
               os.times().user, resource.getrusage(resource.RUSAGE_SELF).ru_utime]
        print(*map(round, cpu + [time.monotonic(), time.perf_counter(), time.perf_counter_ns() / 1e9])); input()
    """
    assert run(write_program(tmp_path, "node.py", source), now_us=7_000_000) == [(17_000, "0 0 0 0 0 17 17 17")]


def test_clocks_differ_between_nodes_and_restarts(tmp_path):
    source = "import time; print(time.monotonic_ns() // 1_000, time.process_time_ns(), time.thread_time_ns()); input()"
    runtime = write_program(tmp_path, "node.py", source)
    readings = [run(runtime, node=node, now_us=at_us)[0][1].split() for node in ("n0", "n1") for at_us in (0, 1_000)]
    assert [len(set(clock)) for clock in zip(*readings, strict=True)] == [4, 4, 4]


def test_every_kind_of_wait_takes_virtual_time(tmp_path):
    source = """
        import asyncio, concurrent.futures, datetime, queue, sys, threading, time
        time.sleep(10); print("sleep")
        threading.Event().wait(10); print("event")
        for kind in (queue.Queue, queue.SimpleQueue):
            try: kind().get(timeout=5)
            except queue.Empty: print("queue")
        timer = threading.Timer(10, print, ["timer"]); timer.start(); timer.join(5); print(timer.is_alive())
        timer.join(); print(timer.is_alive())
        with concurrent.futures.ThreadPoolExecutor(2) as pool: list(pool.map(time.sleep, [10, 10]))
        print("pool")
        asyncio.run(asyncio.sleep(10)); print("asyncio")
        print(datetime.datetime.now(datetime.timezone.utc).strftime("%F %T"), time.strftime("%T", time.gmtime()))
        sys.stdin.read()
    """
    assert [(at_ms // 1_000, line) for at_ms, line in run(write_program(tmp_path, "node.py", source))] == [
        (10, "sleep"),
        (20, "event"),
        (25, "queue"),
        (30, "queue"),
        (35, "True"),
        (40, "timer"),
        (40, "False"),
        (50, "pool"),
        (60, "asyncio"),
        (60, "2023-11-14 22:14:20 22:14:20"),
    ]


@pytest.mark.parametrize("condition", ["time.time() < end", "jobs.empty()", "not done.is_set()"])
def test_busy_loop_lets_time_pass(tmp_path, condition):
    source = f"""
        import queue, sys, threading, time
        jobs, done, end = queue.Queue(), threading.Event(), time.time() + 0.2
        threading.Timer(0.2, lambda: (jobs.put(1), done.set())).start()
        while {condition}: pass
        print("done"); sys.stdin.read()
    """
    ((at_ms, _),) = run(write_program(tmp_path, "node.py", source))
    assert 199 <= at_ms <= 230


def test_randomness_depends_only_on_seed_and_node(tmp_path):
    source = """
        import os, random, secrets, sys, threading, uuid
        for value in (random.random(), random.Random().random(), secrets.token_hex(), uuid.uuid4(), uuid.uuid1(),
                      os.getpid(), threading.get_native_id(), hash("key"), threading.get_ident()):
            print(value)
        sys.stdin.read()
    """
    runtime = write_program(tmp_path, "node.py", source)
    first = run(runtime)
    assert first == run(runtime, fresh=True)
    assert [one != other for one, other in zip(first, run(runtime, seed=1), strict=True)] == [True] * 7 + [False] * 2
    assert [one != other for one, other in zip(first, run(runtime, node="n1"), strict=True)] == [True] * 8 + [False]


def test_start_time_is_a_different_seed_for_each_node_and_run(tmp_path):
    runtime = write_program(tmp_path, "node.py", "import sys, time; print(time.time()); sys.stdin.read()")
    times = [run(runtime, seed=seed, node=node)[0][1] for seed in (0, 1) for node in ("n0", "n1")]
    assert times == ["1700000000.0", "1700000000.000001", "1700000001.0", "1700000001.000001"]


@pytest.mark.parametrize(
    ("guard", "call", "loses_updates"),
    [
        ("contextlib.nullcontext()", "json.loads('1')", True),
        ("contextlib.nullcontext()", "sys.stderr.write('x')", True),  # written in C
        ("threading.Lock()", "json.loads('1') * sys.stderr.write('x')", False),
    ],
)
def test_stalls_expose_a_race_and_respect_locks(tmp_path, guard, call, loses_updates):
    source = f"""
        import contextlib, json, sys, threading
        guard, total = {guard}, 0
        def add():
            global total
            with guard: total += {call}
        threads = [threading.Thread(target=add) for _ in range(100)]
        for thread in threads: thread.start()
        for thread in threads: thread.join()
        print(total); sys.stdin.read()
    """
    runtime = write_program(tmp_path, "node.py", source)
    assert run(runtime) == [(0, "100")]
    stalled = run(runtime, stall_threads=True)
    assert (int(stalled[0][1]) < 100) == loses_updates
    assert stalled == run(runtime, stall_threads=True, fresh=True)


def test_optional_import_of_a_missing_package_is_allowed(tmp_path):
    source = "try: import eventlet\nexcept ImportError: print('missing')\ninput()"
    assert run(write_program(tmp_path, "node.py", source)) == [(0, "missing")]


def test_reported_stall_can_be_skipped(tmp_path):
    source = """
        import threading
        threading.Thread(target=input).start()
        for number in range(200): print(number)
    """
    runtime = write_program(tmp_path, "node.py", source)
    with NodeProcess(runtime, "n0", 0, stall_threads=True) as process:
        stalled = process.start()
    assert [stall.location for stall in stalled.stalls] == ["node.py, line 4"]
    with NodeProcess(runtime, "n0", 0, stall_threads=True, skipped_stalls=stalled.stalls) as process:
        assert len(process.start().lines) > len(stalled.lines)
