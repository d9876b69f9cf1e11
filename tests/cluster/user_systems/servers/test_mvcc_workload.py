"""The mvcc workload leaves the history of a user's own etcd alone."""

from random import Random

import pytest

from cluster.server_file.config import parse_server_file
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.workloads import WORKLOADS
from cluster.user_systems.workloads.base import Client


@pytest.mark.parametrize(
    ("server", "compacts"), [('command = ["etcd"]\nports = ["client"]', True), ('address = "127.0.0.1:2379"', False)]
)
def test_only_a_server_that_faultline_started_is_compacted(server, compacts):
    text = f'[server.etcd]\n{server}\nclient = "etcd://127.0.0.1:{{client}}"'
    options = UserNodeOptions(command=(), workload="mvcc", servers=parse_server_file(text, "lab.toml", WORKLOADS))
    workload = WORKLOADS["mvcc"](options, ["n1"], Random(1))
    client = Client("n1", 0)
    functions = {workload.next_operation(client).f for _ in range(1000)}
    assert {"read_at", "grant"} <= functions
    assert ("compact" in functions) == compacts
