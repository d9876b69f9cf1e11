"""The built-in workload clients against mock servers. A wrongly definite error would cause false violations."""

import asyncio
import base64
import random
from types import SimpleNamespace

import pytest

from cluster.server_file.model import Client, Server
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.errors import is_definite
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.servers.consul_client import ConsulClient
from cluster.user_systems.servers.etcd_client import EtcdClient
from cluster.user_systems.servers.gateway import Gateway
from cluster.user_systems.servers.redis_client import RedisClient
from cluster.user_systems.workloads.lin_kv import LinKv, build_write
from tests.cluster.user_systems.servers.mock_server import http_response, responding

READ = {"type": "read", "key": 0}
WRITE = {"type": "write", "key": 0, "value": 5}
CAS = {"type": "cas", "key": 0, "from": 5, "to": 6}


def consul_entry(value, index=7):
    return http_response(b'[{"ModifyIndex":%d,"Value":"%b"}]' % (index, base64.b64encode(value)))


def create_client(client_type, port, warn, password="", **fields):
    return client_type(Client(kind="redis", address=f"127.0.0.1:{port}", **fields), password, warn)


async def execute(client_type, response, request):
    warnings = []
    async with responding(response) as (port, _):
        client = create_client(client_type, port, warnings.append)
        result = await client.execute(request)
        client.close()
    return result, warnings


@pytest.mark.parametrize(
    ("client_type", "request_body", "response", "expected"),
    [
        (RedisClient, READ, b"$2\r\n12\r\n", {"type": "read_ok", "value": 12}),
        (RedisClient, READ, b"$3\r\n012\r\n", {"type": "read_ok", "value": "012"}),
        (RedisClient, READ, b"$-1\r\n", {"code": 20}),
        (RedisClient, CAS, b":1\r\n", {"type": "cas_ok"}),
        (RedisClient, CAS, b":0\r\n", {"code": 22}),
        (EtcdClient, READ, http_response(b'{"header":{},"kvs":[{"value":"MTI="}]}'), {"value": 12}),
        (EtcdClient, READ, http_response(b'{"header":{}}'), {"code": 20}),
        (EtcdClient, CAS, http_response(b'{"header":{},"succeeded":true}'), {"type": "cas_ok"}),
        (EtcdClient, CAS, http_response(b'{"header":{}}'), {"code": 22}),
        (ConsulClient, READ, consul_entry(b"12"), {"value": 12}),
        (ConsulClient, READ, http_response(b'[{"ModifyIndex":7,"Value":null}]'), {"value": ""}),
        (ConsulClient, READ, http_response(b"", 404), {"code": 20}),
        (ConsulClient, CAS, http_response(b"", 404), {"code": 22}),
        (ConsulClient, CAS, consul_entry(b"4"), {"code": 22}),
    ],
)
async def test_response_is_translated(client_type, request_body, response, expected):
    result, warnings = await execute(client_type, response, request_body)
    assert result.items() >= expected.items()
    assert not warnings


@pytest.mark.parametrize(
    ("client_type", "response", "definite", "warns"),
    [
        (RedisClient, b"-READONLY You can't write against a read only replica.\r\n", True, False),
        (RedisClient, b"-NOAUTH Authentication required.\r\n", True, True),
        (RedisClient, b"-OOM command not allowed\r\n", True, True),
        (RedisClient, b"-MISCONF Errors writing to the AOF file\r\n", True, True),
        (RedisClient, b"-NOPERM this user has no permissions\r\n", True, True),
        (RedisClient, b"-ERR Error running script (call to f_1): @user_script:1: -OOM not allowed\r\n", True, True),
        (RedisClient, b"-ERR upstream timed out\r\n", False, True),
        (EtcdClient, http_response(b'{"message":"etcdserver: mvcc: database space exceeded"}', 429), False, False),
        (RedisClient, b"", False, False),
        (RedisClient, b"$99999999999\r\n", False, True),
        (RedisClient, http_response(b""), False, True),
        (EtcdClient, http_response(b'{"error":"etcdserver: request timed out"}', 503), False, False),
        (EtcdClient, http_response(b"Not Found", 404), True, True),
        (EtcdClient, http_response(b"{}"), False, True),
        (EtcdClient, b"", False, False),
        (ConsulClient, http_response(b"No cluster leader", 500), True, False),
        (ConsulClient, http_response(b"rpc error making call: No cluster leader", 500), True, False),
        (ConsulClient, http_response(b"leadership lost while committing log", 500), False, False),
        (ConsulClient, http_response(b"rpc error making call: EOF", 500), False, False),
        (ConsulClient, http_response(b"Permission denied", 403), True, True),
        (ConsulClient, http_response(b"false"), False, True),
        (ConsulClient, http_response(b"{}"), False, True),
    ],
)
async def test_write_error_is_definite_only_if_the_server_rejected_it(client_type, response, definite, warns):
    result, warnings = await execute(client_type, response, WRITE)
    assert (is_definite(result["code"]), bool(warnings)) == (definite, warns)


@pytest.mark.parametrize(("rewritten", "code"), [(b"5", None), (b"4", 22)])
async def test_consul_cas_reads_consistently_and_fails_only_if_the_value_differs(rewritten, code):
    responses = (consul_entry(b"5", 7), http_response(b"false"), consul_entry(rewritten, 8), http_response(b"true"))
    async with responding(*responses, closes=False) as (port, requests):
        client = create_client(ConsulClient, port, pytest.fail, read_mode="stale")
        result = await client.execute(CAS)
        client.close()
    assert result.get("code") == code
    queries = [request.split()[1].removeprefix(b"/v1/kv/0?") for _, request in requests]
    assert queries == [b"consistent", b"cas=7", b"consistent", *([] if code else [b"cas=8"])]


@pytest.mark.parametrize(("mode", "query"), [("consistent", b"?consistent"), ("stale", b"?stale"), ("default", b"")])
async def test_consul_read_escapes_its_key_and_names_its_mode(mode, query):
    async with responding(consul_entry(b"5")) as (port, requests):
        client = create_client(ConsulClient, port, pytest.fail, read_mode=mode)
        await client.execute({"type": "read", "key": "a/b ?c"})
        client.close()
    assert requests[0][1].split()[:2] == [b"GET", b"/v1/kv/a/b%20%3Fc" + query]


async def test_request_that_was_never_sent_fails_definitely(refused_port):
    result = await create_client(RedisClient, refused_port, pytest.fail).execute(WRITE)
    assert is_definite(result["code"])


async def test_connection_is_reused():
    async with responding(b"+OK\r\n", closes=False) as (port, requests):
        client = create_client(RedisClient, port, pytest.fail)
        await client.execute(WRITE)
        await client.execute(WRITE)
        client.close()
    assert requests == [(1, b"*3\r\n$3\r\nSET\r\n$1\r\n0\r\n$1\r\n5\r\n")] * 2


async def test_redis_client_authenticates_once_and_prefixes_its_keys():
    async with responding(b"+OK\r\n", closes=False) as (port, requests):
        client = create_client(RedisClient, port, pytest.fail, "pw", user="app", key_prefix="run/")
        await client.execute(READ)
        await client.execute(READ)
        client.close()
    commands = [request.split()[2::2] for _, request in requests]
    assert commands == [[b"AUTH", b"app", b"pw"], [b"GET", b"run/0"], [b"GET", b"run/0"]]


def describe_servers(*ports, **fields):
    clients = {f"n{number}": Client(kind="redis", address=f"127.0.0.1:{port}") for number, port in enumerate(ports, 1)}
    return [
        Server(node=node, name=node, group="db", command=("db",), client=client, **fields)
        for node, client in clients.items()
    ]


@pytest.mark.parametrize(
    ("redirection", "commands"),
    [
        (b"MOVED 7 127.0.0.1", [b"SET"]),
        (b"MOVED 7 ", [b"SET"]),
        (b"ASK 7 127.0.0.1", [b"ASKING", b"SET"]),
        (b"MOVED 7 ?", []),  # another host with the same port
    ],
)
async def test_gateway_follows_redirections_only_to_its_own_servers(redirection, commands):
    async with (
        responding(b"+OK\r\n", closes=False) as (owner, requests),
        responding(b"-%b:%d\r\n" % (redirection, owner)) as (port, _),
    ):
        line = await write_through_gateway(describe_servers(port))
        assert (line.kind, line.node, requests) == ("fail", "n1", [])
        line = await write_through_gateway(describe_servers(port, owner))
    assert (line.kind, line.node) == (("ok", "n2") if commands else ("fail", "n1"))
    assert [(connection, request.split()[2]) for connection, request in requests] == [(1, name) for name in commands]


async def test_history_has_the_servers_message_without_passwords():
    async with responding(b"-NOPERM not with hunter2\r\n") as (port, _):
        line = await write_through_gateway(describe_servers(port, masked=("hunter2",)))
    assert (line.kind, line.error) == ("fail", "error: NOPERM not with ***")


async def test_etcd_error_is_reduced_to_its_message():
    result, _ = await execute(EtcdClient, http_response(b'{"code":14,"message":"etcdserver: no leader"}', 503), WRITE)
    assert result["text"] == "HTTP 503: etcdserver: no leader"


async def write_through_gateway(servers):
    """Send one write to n1, and return its last line in the history."""
    clock = SimpleNamespace(lab_us=0, machine_us=0, update=lambda: None)
    outbox = Outbox(clock)
    workload = LinKv(UserNodeOptions(command=()), ["n1"], random.Random(1))
    async with asyncio.TaskGroup() as tasks:
        gateway = Gateway(servers, workload, clock, outbox, tasks, lambda: None)
        gateway.set_server_ready("n1", True)
        gateway.clients.invoke(gateway.clients.create("n1"), build_write(0, 5), lambda *_: None)
    gateway.close()
    return outbox.take()[-1].lines[-1]
