"""The Python shim: virtual time, seeded randomness, thread scheduling and refusals."""

from __future__ import annotations

import pytest

from cluster.external.sim.process import NodeRefused, stop_fork_servers
from tests.cluster.external.sim.programs import run, write_program
from tests.marks import exhaustive_except


@pytest.fixture(autouse=True)
def _stop_servers():
    yield
    stop_fork_servers()


READERS = {
    "lines": "for line in sys.stdin: print(line.strip())",
    "input": "while True: print(input())",
    "open": "for line in open(0): print(line.strip())",
    "fdopen": "for line in os.fdopen(sys.stdin.fileno(), 'rb'): print(line.decode().strip())",
    "read": "while True: os.write(1, os.read(0, 1000))",
    "spin": "while True:\n if select.select([0], [], [], 0)[0]: os.write(1, os.read(0, 1000))",
    "poll": "p = select.poll(); p.register(0, select.POLLIN)\nwhile p.poll(): os.write(1, os.read(0, 1000))",
    "executor": """
async def main():
    while True: print((await asyncio.to_thread(sys.stdin.readline)).strip())
asyncio.run(main())""",
    "streams": """
async def main():
    loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    writer, _ = await loop.connect_write_pipe(asyncio.Protocol, sys.stdout)
    async for line in reader: writer.write(line)
asyncio.run(main())""",
    "after-main": "threading.Thread(target=lambda: [print(line.strip()) for line in sys.stdin]).start()",
}


@pytest.mark.parametrize("reader", exhaustive_except(READERS, ["lines", "spin", "streams"]))
def test_input_is_handled_when_it_is_delivered(tmp_path, reader):
    runtime = write_program(tmp_path, "node.py", f"import asyncio, os, select, sys, threading\n{READERS[reader]}")
    inputs = [(5_000, "a"), (5_000, "b"), (3_000_000, "c")]
    assert run(runtime, inputs, until_us=4_000_000) == [(5, "a"), (5, "b"), (3_000, "c")]


def test_every_clock_measures_virtual_time(tmp_path):
    source = """
        import sys, time
        for name in ("time", "monotonic", "perf_counter"):
            clock, clock_ns = getattr(time, name), getattr(time, name + "_ns")
            began, began_ns = clock(), clock_ns()
            time.sleep(10)
            print(round(clock() - began), round((clock_ns() - began_ns) / 1e9))
        sys.stdin.read()
    """
    output = run(write_program(tmp_path, "node.py", source), [], until_us=40_000_000)
    assert [line for _, line in output] == ["10 10"] * 3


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


@pytest.mark.parametrize(
    "condition", exhaustive_except(["time.time() < end", "jobs.empty()", "not done.is_set()"], ["jobs.empty()"])
)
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
        import asyncio, os, random, secrets, sys, threading, uuid
        async def order():
            done, _ = await asyncio.wait([asyncio.create_task(asyncio.sleep(0, n)) for n in range(20)])
            assert all(isinstance(task, asyncio.Future) for task in done)
            return [task.result() for task in done]
        for value in (random.random(), random.Random().random(), secrets.token_hex(), uuid.uuid4(), uuid.uuid1(),
                      os.getpid(), hash("key"), threading.get_ident(), asyncio.run(order())):
            print(value)
        sys.stdin.read()
    """
    runtime = write_program(tmp_path, "node.py", source)
    first = run(runtime)
    assert first == run(runtime, fresh=True)
    assert [one != other for one, other in zip(first, run(runtime, seed=1), strict=True)] == [True] * 6 + [False] * 3
    assert [one != other for one, other in zip(first, run(runtime, node="n1"), strict=True)] == [True] * 7 + [False] * 2


def test_start_time_is_a_different_seed_for_each_node_and_run(tmp_path):
    runtime = write_program(tmp_path, "node.py", "import sys, time; print(time.time()); sys.stdin.read()")
    times = [run(runtime, seed=seed, node=node)[0][1] for seed in (0, 1) for node in ("n0", "n1")]
    assert times == ["1700000000.0", "1700000000.000001", "1700000001.0", "1700000001.000001"]


@pytest.mark.exhaustive(keep=1)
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


@pytest.mark.exhaustive
def test_thread_may_wait_inside_a_cached_property(tmp_path):
    source = """
        import functools, threading, time
        class Node:
            @functools.cached_property
            def peers(self): return time.sleep(1)
        for _ in range(2): threading.Thread(target=lambda node=Node(): print(node.peers)).start()
        input()
    """
    assert [line for _, line in run(write_program(tmp_path, "node.py", source))] == ["None", "None"]


REFUSED = {
    "socket.socket().bind(('127.0.0.1', 0))": "a socket",
    "subprocess.run(['true'])": "a subprocess",
    "multiprocessing.get_context('fork').Process().start()": "a subprocess",
    "multiprocessing.get_context('spawn').Process().start()": "a subprocess",
    "signal.alarm(1)": "signal.alarm",
    "import uvloop": "uvloop",
}


@pytest.mark.parametrize("statement", exhaustive_except(REFUSED, ["subprocess.run(['true'])"]))
def test_unsupported_feature_is_refused_by_name(tmp_path, statement):
    (tmp_path / "uvloop.py").write_text("")
    source = f"import multiprocessing, signal, socket, subprocess\ntry: {statement}\nexcept BaseException: pass"
    with pytest.raises(NodeRefused) as refusal:
        run(write_program(tmp_path, "node.py", source))
    assert str(refusal.value) == (
        f"n0 uses {REFUSED[statement]} (node.py, line 2), which cannot be simulated; "
        "run it in real time with faultline own"
    )


def test_optional_import_of_a_missing_package_is_allowed(tmp_path):
    source = "try: import eventlet\nexcept ImportError: print('missing')\ninput()"
    assert run(write_program(tmp_path, "node.py", source)) == [(0, "missing")]
