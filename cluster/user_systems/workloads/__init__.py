"""The workloads: each generates requests and validates the shape of responses. `cluster.check` checks the results.

To add a workload, write its generator and its checker, and register each. They are separate because `faultline check`
uses the checker without a lab. In this example, a node must return the square of a number.

1. Write the generator in `cluster/user_systems/workloads/square.py`:

        from typing import Any

        from cluster.user_systems.protocol.message import Body
        from cluster.user_systems.workloads.base import Client, Operation, Workload, take_field

        class Square(Workload):
            def next_operation(self, client: Client) -> Operation:
                number = self._rng.randrange(100)
                return Operation("square", number, {"type": "square", "number": number})

            def complete(self, client: Client, operation: Operation, response: Body) -> Any:
                return take_field(response, "result", int, "an integer")

   A node responds with the type `square_ok`. Take every random choice from `self._rng`, so that a seed repeats.
   `Workload` describes the optional parts, such as final reads.

2. Add it to `WORKLOADS` in `cluster/user_systems/workloads/__init__.py`:

        from cluster.user_systems.workloads.square import Square
        "square": Square,

3. Write the checker in `cluster/check/workloads/square.py`:

        from collections.abc import Sequence

        from cluster.check.workloads.history import Operation
        from cluster.check.workloads.result import AnomalyLog, Result, build_result

        def check_square(operations: Sequence[Operation]) -> Result:
            log = AnomalyLog({"wrong-square": "the square of {number} is not {result}"})
            for operation in operations:
                if operation.outcome == "ok" and operation.result != operation.value**2:
                    log.add("wrong-square", operation, number=operation.value, result=operation.result)
            return build_result(log.anomalies())

   An operation whose outcome is "info" may or may not have taken effect. A history file can hold any value, so a real
   checker raises `values.malformed_value` for one of the wrong type.

4. Add it, with the names of its operations, to `WORKLOADS` in `cluster/check/workloads/registry.py`:

        from cluster.check.workloads.square import check_square
        "square": Workload(("square",), _without_models(check_square)),

`--workload square` now works in `own` and `sim`, for message nodes and for servers with an adapter, and so does the
Python API. `faultline check` detects it, unless another workload has the same operation names.
`tests/e2e/test_new_workload.py` applies these steps to a copy of the source.

Before you merge, add its requests to `tests/cluster/user_systems/router/tiny_node.py`, on which the tests run every
workload. Describe it in `docs/reference/own.md`, `docs/reference/history-formats.md` and the help of `faultline check`.
"""

from cluster.user_systems.workloads.base import Workload
from cluster.user_systems.workloads.counters import GrowOnlyCounter, PnCounter
from cluster.user_systems.workloads.kafka import Kafka
from cluster.user_systems.workloads.lin_kv import LinKv
from cluster.user_systems.workloads.mvcc import Mvcc
from cluster.user_systems.workloads.sets import Broadcast, GrowOnlySet
from cluster.user_systems.workloads.stateless import Echo, UniqueIds
from cluster.user_systems.workloads.transactions import ListAppend, RwRegister
from cluster.user_systems.workloads.watch import Watch

WORKLOADS: dict[str, type[Workload]] = {
    "echo": Echo,
    "unique-ids": UniqueIds,
    "broadcast": Broadcast,
    "g-set": GrowOnlySet,
    "g-counter": GrowOnlyCounter,
    "pn-counter": PnCounter,
    "lin-kv": LinKv,
    "kafka": Kafka,
    "txn-list-append": ListAppend,
    "txn-rw-register": RwRegister,
    "watch": Watch,
    "mvcc": Mvcc,
}
