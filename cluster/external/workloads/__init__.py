"""The workloads: each generates requests and validates the shape of responses. `cluster.check` checks the results."""

from __future__ import annotations

from cluster.external.workloads.base import Workload
from cluster.external.workloads.counters import GrowOnlyCounter, PnCounter
from cluster.external.workloads.kafka import Kafka
from cluster.external.workloads.lin_kv import LinKv
from cluster.external.workloads.sets import Broadcast, GrowOnlySet
from cluster.external.workloads.stateless import Echo, UniqueIds
from cluster.external.workloads.transactions import ListAppend, RwRegister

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
}
