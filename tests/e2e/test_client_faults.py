"""Faults between servers and their clients, in a whole lab. The last cases use unmodified psycopg and redis-py."""

import asyncio
import time
from contextlib import closing, suppress

import pytest

import faultline
from cluster.runtime.platform.packet_drops import supports_packet_drops
from cluster.telemetry.events import NodeWarning
from tests.api.projects import EXAMPLES
from tests.cluster.lab.node.lab import poll_until
from tests.cluster.lab.supervisor.labs import DEADLINE_S
from tests.cluster.user_systems.proxy.network import is_refused
from tests.e2e.test_servers import describe_server, finish, request, start_text
from tests.macos.conftest import emulated, macos_python, scratch  # noqa: F401 - fixtures
from tests.marks import slow_except
from tests.programs import needs

pytestmark = pytest.mark.processes

ONE_REDIS = """
[server.db]
ports = ["client"]
proxied = ["client"]
command = ["redis-server", "--port", "{client}", "--bind", "127.0.0.1", "--dir", "{data}", "--save", ""]
"""


@pytest.fixture
def write_file(tmp_path):
    def write(text):
        path = tmp_path / "servers.toml"
        path.write_text(text)
        return path

    return write


@pytest.mark.exhaustive
async def test_single_server_is_delayed_and_refuses_connections_while_down(write_file):
    async with faultline.Lab(servers=write_file(describe_server())) as lab:
        port = lab.endpoints["db"].proxy_ports["client"]
        with pytest.raises(faultline.FaultlineError, match="latency client>db"):
            await lab.run("latency db 50ms")
        async with lab.fault("latency db.client>client 1ms") as fault:
            assert await request(f"127.0.0.1:{port}", b"ROLE\n") == b'"leader"\n'
        assert (fault.command, fault.nodes) == ("latency db.client > client 1ms", ("db", "client"))
        async with lab.fault("crash db"):
            assert is_refused(port)
        await lab.run("expect db up within 60s")
        assert await request(f"127.0.0.1:{port}", b"ROLE\n") == b'"leader"\n'
        report = await lab.finish()
    assert (report.verdict, report.warnings) == ("pass", ())


@pytest.mark.exhaustive
async def test_retry_succeeds_after_a_refused_and_a_truncated_connection(write_file):
    async with faultline.Lab(servers=write_file(describe_server())) as lab:
        port = lab.endpoints["db"].proxy_port
        async with lab.fault("refuse db"):
            assert is_refused(port)
        async with lab.fault("truncate db>client 0B once"):
            assert [await request(f"127.0.0.1:{port}", b"ROLE\n") for _ in range(2)] == [b"", b'"leader"\n']
        report = await lab.finish()
    assert (report.verdict, report.warnings) == ("pass", ())


@pytest.mark.exhaustive
@needs("redis-server")
@pytest.mark.parametrize("strict", slow_except([False, True], [True]))
async def test_fault_that_delays_only_replication_warns_but_passes(write_file, strict):
    replica = """
        [server.replica]
        extends = "db"
        depends_on = ["db"]
        extra_args = ["--replicaof", "127.0.0.1", "{db.client.proxy}"]
    """
    path = write_file(ONE_REDIS + 'extra_args = ["--repl-diskless-sync", "no"]' + replica)
    # Unlike pytest's timeout, this one shows the step that hangs.
    async with asyncio.timeout(2 * DEADLINE_S), faultline.Lab(servers=path, strict=strict) as lab:
        await lab.run("latency db 1ms")
        reader, writer = await asyncio.open_connection("127.0.0.1", lab.endpoints["db"].proxy_port)
        with closing(writer):
            writer.write(b"SET a 1\r\nWAIT 1 0\r\n")
            assert await reader.readexactly(9) == b"+OK\r\n:1\r\n"
        with pytest.warns(faultline.IdleFaultWarning, match="only traffic between servers.*'latency client>db 1ms'"):
            report = await lab.finish()
    assert report.passed
    assert "only traffic between servers" in str(report.warnings)


@pytest.mark.parametrize(
    "fault", ["latency client>db 50ms", pytest.param("partition client | db", marks=pytest.mark.slow)]
)
async def test_fault_on_clients_that_use_the_real_port_is_vacuous(labs, fault):
    lab = await start_text(labs, describe_server())
    await lab.order(fault)
    await request(lab.view.servers[0].ports[0].address, b"ROLE\n")
    view = await finish(lab)
    assert "clients must connect to a proxy port" in view.traffic.result.vacuous_reason


@pytest.mark.exhaustive
async def test_udp_between_partitioned_servers_is_reported(labs):
    lab = await start_text(labs, describe_server("a", "udp") + describe_server("b", "udp"))
    await lab.order("partition a | b")
    view = await finish(lab)
    assert [warning.message for warning in lab.all_of(NodeWarning)] == [view.traffic.result.vacuous_reason]
    assert f"a receives UDP on port {view.servers[0].ports[0].port}," in view.traffic.result.vacuous_reason


@pytest.mark.exhaustive
@pytest.mark.usefixtures("emulated")
async def test_blackhole_on_macos_blocks_data_and_names_its_limit(labs):
    lab = await start_text(labs, describe_server())
    await lab.order("blackhole client | db")
    await lab.until(lambda view: lab.all_of(NodeWarning))
    response = asyncio.create_task(request(lab.view.servers[0].ports[0].proxy_address, b"ROLE\n"))
    await lab.until(lambda view: view.traffic.counts.dropped)
    assert not response.done()
    view = await finish(lab)
    assert await response == b'"leader"\n'
    (warning,) = lab.all_of(NodeWarning)
    assert "TCP keepalive and retransmission timeouts will not fire" in warning.message
    assert not view.traffic.result.vacuous_reason


# ---- real clients ---------------------------------------------------------------------------------------------------


@needs("redis-server")
@pytest.mark.exhaustive
async def test_lost_reply_makes_a_retried_incr_count_twice(write_file):
    import redis

    timeouts = []

    class RecordingBackoff(redis.backoff.NoBackoff):
        def compute(self, failures):
            timeouts.append(failures)
            return 0

    async with faultline.Lab(servers=write_file(ONE_REDIS)) as lab:
        db = lab.endpoints["db"]
        retry = redis.retry.Retry(RecordingBackoff(), -1)
        with (
            redis.Redis(db.host, db.port) as observer,
            redis.Redis(db.host, db.proxy_ports["client"], socket_timeout=0.5, retry=retry) as client,
        ):
            client.ping()
            timeouts.clear()
            async with lab.fault("partition db > client"):
                increment = asyncio.create_task(asyncio.to_thread(client.incr, "n"))
                # The server has applied the request, and the client has given up waiting for the reply.
                await poll_until(lambda: observer.get("n") and timeouts)
            assert await increment == int(observer.get("n")) >= 2


@needs("postgres")
@pytest.mark.exhaustive
@pytest.mark.skipif(not supports_packet_drops(), reason="needs IP_MINTTL")
async def test_psycopg_sees_latency_and_its_keepalive_detects_a_blackhole():
    import psycopg

    async with faultline.Lab(servers=EXAMPLES / "postgres.toml", workload="none") as lab:
        address = f"host=127.0.0.1 port={lab.endpoints['db'].proxy_ports['client']} user=postgres"
        keepalive = "keepalives_idle=1 keepalives_interval=1 keepalives_count=1"
        with psycopg.connect(f"{address} {keepalive}", autocommit=True) as connection:
            async with lab.fault("latency client>db 200ms"):
                began_s = time.monotonic()
                connection.execute("select 1")
                assert time.monotonic() - began_s >= 0.2
            connection.execute("listen events")
            async with lab.fault("blackhole client | db"):
                with pytest.raises(psycopg.OperationalError, match="timed out"):
                    list(connection.notifies(timeout=DEADLINE_S))
        with psycopg.connect(address) as connection:
            assert connection.execute("select 1").fetchone() == (1,)
        assert (await lab.finish()).passed


@needs("redis-server")
@pytest.mark.slow
async def test_sentinel_client_that_is_cut_off_from_its_primary_finds_the_new_one():
    import redis

    async with faultline.Lab(servers=EXAMPLES / "redis.toml", workload="none") as lab:
        addresses = {name: (each.host, each.proxy_ports["client"]) for name, each in lab.endpoints.items()}
        sentinel = redis.Sentinel([addresses[f"sentinel{index}"] for index in (1, 2, 3)], socket_timeout=1)
        # The library's own retries reconnect to the same address. It queries the Sentinels only for a new command.
        with sentinel.master_for("main", retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0)) as client:
            assert client.info("server")["tcp_port"] == lab.endpoints["redis"].port
            async with lab.fault("partition redis | client rest"):
                async with asyncio.timeout(DEADLINE_S):
                    while True:
                        with suppress(redis.TimeoutError, redis.ConnectionError):
                            assert await asyncio.to_thread(client.set, "greeting", "hello")
                            break
                assert client.info("server")["tcp_port"] == lab.endpoints["replica"].port
        for connection in sentinel.sentinels:
            connection.close()
