"""The clocks that simulated servers read."""

import pytest

from tests.cluster.user_systems.sim.servers import test_fleet
from tests.cluster.user_systems.sim.servers.rig import python_table
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

run = test_fleet.run


def test_each_machine_has_an_uptime_that_only_a_power_loss_restarts(run):
    code = """
        import _thread, ctypes
        info = (ctypes.c_long * 16)()
        ctypes.CDLL(None).sysinfo(info)
        start = time.monotonic()
        others = info[0], time.clock_gettime(time.CLOCK_BOOTTIME), float(open('/proc/uptime').read().split()[0])
        assert all(abs(other - start) <= 1 for other in others)
        lock = _thread.allocate_lock()
        lock.acquire(), lock.acquire(timeout=0.1), time.sleep(0.1)  # both wait until an absolute time
        assert round(time.monotonic() - start, 1) == 0.2
        print(start)
        time.sleep(1e6)
    """
    script = ("at 1 crash n1 for 1s", "at 100 power n1 for 1s")
    _, logs = run(python_table("server.a", code, "count = 2"), *script, for_s=102)
    first, other, restarted, rebooted = (float(text) for _, text in logs)
    assert abs(first - other) > 60
    assert round(restarted - first) == 2
    assert 0 < rebooted < 100 < first


def test_servers_start_in_different_milliseconds_without_skew_or_refused_connections(run):
    code = """
        print(time.time_ns() // 1_000_000)
        listener = socket.create_server(('127.0.0.1', {peer}))
        for port in {each.port}:
            socket.create_connection(('127.0.0.1', port)).send(b'%d' % time.time_ns())
        while True:
            assert int(listener.accept()[0].recv(99) or 0) < time.time_ns()
    """
    keys = "count = 3\nports = ['peer']\neach.port = '{peer}'"
    outcome, logs = run(python_table("server.a", code, keys), "at 1 crash all for 1s")
    assert not outcome.findings
    assert len({int(text) for _, text in logs}) == 6


def test_batches_that_read_the_clock_take_little_time(run):
    code = """
        for batch in range(7):
            time.sleep(0.4)
            stamps = [time.monotonic() for item in range(200_000)]
            print(round(stamps[-1] - stamps[0], 2))
        time.sleep(1e6)
    """
    _, logs = run(python_table("server.a", code))
    assert [text for _, text in logs] == ["0.25"] * 7


def test_batch_that_repeats_a_status_query_takes_little_time(run):
    code = """
        time.sleep(0.1)
        start = time.monotonic()
        for item in range(120_000): os.getpid()
        print(time.monotonic() - start)
        time.sleep(1e6)
    """
    _, [(_, virtual_s)] = run(python_table("server.a", code), for_s=10)
    assert float(virtual_s) < 0.25
