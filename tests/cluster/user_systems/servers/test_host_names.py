"""The explanation of a failed lookup in real time."""

import pytest

from cluster.server_file.model import Server
from cluster.user_systems.servers.host_names import explain_unresolved_name

SERVERS = [Server(node="n1", name="redis", group="redis", command=(), ports=("client",), proxied=("client",))]
NAMED = "; the name redis resolves only in simulation, so use `sim`, or connect to 127.0.0.1:{redis.client.proxy}"


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("Could not connect to Redis at redis:6379: Name or service not known", NAMED),
        ("dial tcp: lookup redis on 127.0.0.53:53: server misbehaving", NAMED),
        ("Error: getaddrinfo ENOTFOUND redis", NAMED),
        ("redis.exceptions.ConnectionError: Error -2 connecting to redis.test:1. Name or service not known.", ""),
        ("redis://other:6379: no such host", ""),
        ("Could not connect to redis:6379: Connection refused", ""),
    ],
)
def test_only_a_failed_lookup_of_a_server_is_explained(line, expected):
    assert explain_unresolved_name([line, "exiting"], SERVERS) == expected
