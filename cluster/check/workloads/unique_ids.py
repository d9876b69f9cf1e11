"""Checks that no two successful `generate` operations return the same ID."""

from collections.abc import Sequence

from cluster.check.once import repeats
from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import identify

IDS_MAX = 20_000_000


def check_unique_ids(operations: Sequence[Operation], ids_max: int = IDS_MAX) -> Result:
    """Report `duplicate-id` among the first `ids_max` IDs. With more IDs and no duplicate, the verdict is unknown."""
    generated = [operation for operation in operations if operation.outcome == "ok"]
    log = AnomalyLog({"duplicate-id": "ID {id} was generated twice"})
    for first, duplicate in repeats(generated[:ids_max], lambda operation: identify(operation.result)):
        log.add("duplicate-id", first, duplicate, id=duplicate.result)
    reason = Reason.TOO_MANY_IDS if len(generated) > ids_max else None
    return build_result(log.anomalies(), reason, {"ids": len(generated)})
