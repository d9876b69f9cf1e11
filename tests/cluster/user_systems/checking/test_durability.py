"""The final reads of the slots, and the check of their results."""

from types import SimpleNamespace

from cluster.core.types import SECOND
from cluster.sim.rng import SeededRng
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX, HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.checking.durability import DurabilityCheck
from cluster.user_systems.workloads.base import Client
from cluster.user_systems.workloads.durable_kv import RECENT_SLOTS, DurableKv
from cluster.user_systems.workloads.lin_kv import build_write

CLIENT = Client("n1", 1)


def write_slots(count):
    workload = DurableKv(
        UserNodeOptions(command=(), workload="lin-kv"), ["n1"], SeededRng(0), SimpleNamespace(lab_us=SECOND)
    )
    check = DurabilityCheck({"n1": "db"})
    for number in range(1, count + 1):
        write = build_write(f"{SINGLE_WRITER_KEY_PREFIX}{number}", number)
        workload.complete(CLIENT, write, {})
        check.feed(HistoryLine(1, "ok", "write", write.key, (number,), number * SECOND, "n1"))
    return workload, check


def read_slots(workload, check, lost=0):
    reads = [each for each in workload.final_operations(CLIENT) if each.key.startswith(SINGLE_WRITER_KEY_PREFIX)]
    for read in reads:
        number = int(read.key.removeprefix(SINGLE_WRITER_KEY_PREFIX))
        value = (None,) if number == lost else workload.complete(CLIENT, read, {"value": number})
        check.feed(HistoryLine(1, "ok", "read", read.key, value, 0, "n1"))
    return len(reads)


def test_loss_of_the_oldest_write_of_a_long_run_is_found():
    workload, check = write_slots(RECENT_SLOTS + 1)
    read_slots(workload, check, lost=1)
    assert not workload.has_converged(["n1"])
    assert check.finish().evidence == "1 of 2,001 acknowledged writes was lost: db acknowledged it at 1.0 s"


def test_later_rounds_repeat_only_the_recent_slots():
    workload, check = write_slots(RECENT_SLOTS + 5)
    assert [read_slots(workload, check), read_slots(workload, check)] == [RECENT_SLOTS + 5, RECENT_SLOTS]
    assert (workload.final_batches, check.finish().evidence) == (2, "all 2005 present")
