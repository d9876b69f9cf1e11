"""The built-in etcd and Redis clients against mock servers. A wrongly definite error would cause false violations."""

from __future__ import annotations

import pytest

from cluster.external.maelstrom.errors import is_definite
from cluster.external.servers.etcd_client import EtcdClient
from cluster.external.servers.redis_client import RedisClient
from tests.cluster.external.servers.mock_server import http_response, responding

READ = {"type": "read", "key": 0}
WRITE = {"type": "write", "key": 0, "value": 5}
CAS = {"type": "cas", "key": 0, "from": 5, "to": 6}


async def execute(client_type, response, request):
    warnings = []
    async with responding(response) as (port, _):
        client = client_type(port, warnings.append)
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
        (RedisClient, b"-NOAUTH Authentication required.\r\n", False, True),
        (RedisClient, b"", False, False),
        (RedisClient, b"$99999999999\r\n", False, True),
        (RedisClient, http_response(b""), False, True),
        (EtcdClient, http_response(b'{"error":"etcdserver: request timed out"}', 503), False, False),
        (EtcdClient, http_response(b"Not Found", 404), True, True),
        (EtcdClient, http_response(b"{}"), False, True),
        (EtcdClient, b"", False, False),
    ],
)
async def test_write_error_is_definite_only_if_the_server_rejected_it(client_type, response, definite, warns):
    result, warnings = await execute(client_type, response, WRITE)
    assert (is_definite(result["code"]), bool(warnings)) == (definite, warns)


async def test_request_that_was_never_sent_fails_definitely(refused_port):
    result = await RedisClient(refused_port, pytest.fail).execute(WRITE)
    assert is_definite(result["code"])


async def test_connection_is_reused():
    async with responding(b"+OK\r\n", closes=False) as (port, requests):
        client = RedisClient(port, pytest.fail)
        await client.execute(WRITE)
        await client.execute(WRITE)
        client.close()
    assert requests == [(1, b"*3\r\n$3\r\nSET\r\n$1\r\n0\r\n$1\r\n5\r\n")] * 2
