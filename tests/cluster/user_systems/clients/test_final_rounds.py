"""When the rounds of final reads end."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.clients.generator import FinalReads


@pytest.mark.parametrize(("may_restart", "expected"), [(False, ["fail"]), (True, ["fail", "ok"])])
def test_only_server_that_restarts_is_read_again(may_restart, expected):
    outcomes = []

    def invoke(_reader, _operation, on_result, is_final):
        outcomes.append("ok" if clients.ready else "fail")
        on_result(outcomes[-1], None)

    clients = SimpleNamespace(ready=set(), create=lambda node: Mock(node=node), invoke=invoke)
    workload = Mock(convergence_timeout_us=10 * SECOND, final_batches=1, final_operations=lambda _: iter(["read"]))
    clock, on_done = SimpleNamespace(lab_us=1), Mock()
    reads = FinalReads(workload, clients, ["n1"], 0, clock, on_done, may_restart=may_restart)
    while not on_done.called:
        reads.advance()
        clients.ready = {"n1"}
        clock.lab_us += SECOND
    assert outcomes == expected
