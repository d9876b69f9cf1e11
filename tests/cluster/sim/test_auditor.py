"""The auditor fails a run that lost an acknowledged write, and no other run."""

import pytest

from cluster.core.kv.ops import Reply, Scan
from cluster.core.kv.store import Store
from cluster.core.types import MS
from cluster.sim.auditor import CHECK_NAME, Auditor
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.sim.workload.clients import SLOTS_PER_CLIENT
from cluster.sim.world import World
from cluster.telemetry.events import AckedWritesVerified
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX

pytestmark = pytest.mark.exhaustive

FAULT_FREE = Setup(seed=0, nodes=3, steps=2_000, fault_kinds=(), uniform_environment=True, clients=3, think_us=2 * MS)
FIRST_SLOT = f"{SINGLE_WRITER_KEY_PREFIX}c1/0"


def start_auditor(clients: int) -> tuple[World, Auditor, list[object]]:
    """Return an idle world in which every slot has the acknowledged value 5, its auditor, and its events."""
    events: list[object] = []
    world = World(Setup(seed=0, clients=clients), events.append)
    for client in world.clients:
        client.acked_slots = {
            f"{SINGLE_WRITER_KEY_PREFIX}c{client.number}/{slot}": 5 for slot in range(SLOTS_PER_CLIENT)
        }
    return world, Auditor(world), events


def stored_slots(world: World) -> dict[str, str]:
    return {slot: str(number) for client in world.clients for slot, number in client.acked_slots.items()}


def respond(auditor: Auditor, scan: Scan, stored: dict[str, str]) -> None:
    auditor.on_finished(scan, Reply("ok", items=tuple(sorted(stored.items())[: scan.limit])))


@pytest.mark.parametrize("stale_value", [None, "0"])
def test_store_that_loses_a_write_fails_the_run(monkeypatch: pytest.MonkeyPatch, stale_value: str | None) -> None:
    """Every replica has the planted bug, so their logs and digests agree and only the auditor can detect it."""
    healthy = run(FAULT_FREE)
    assert healthy.violation is None
    correct_scan = Store.scan

    def lossy_scan(store: Store, prefix: str, limit: int) -> Reply:
        (key, _), *others = correct_scan(store, prefix, limit).items
        return Reply("ok", items=tuple(others if stale_value is None else [(key, stale_value), *others]))

    monkeypatch.setattr(Store, "scan", lossy_scan)
    outcome = run(FAULT_FREE)
    violation = outcome.violation
    assert violation is not None
    assert (violation.check_name, violation.detail.lost, violation.detail.values[1]) == (CHECK_NAME, 1, stale_value)
    assert outcome.at_step == healthy.steps
    assert replay(decode_repro(encode_repro(build_repro(outcome)), "repro"))[1]


@pytest.mark.parametrize(("clients", "limit"), [(1, 1_024), (64, 1_024), (65, 1_040), (200, 3_200)])
def test_scan_covers_every_slot_and_is_unchanged_up_to_64_clients(clients: int, limit: int) -> None:
    world, auditor, events = start_auditor(clients)
    scan = auditor._choose_operation()
    assert scan == Scan(SINGLE_WRITER_KEY_PREFIX, limit)
    respond(auditor, scan, stored_slots(world))
    assert events[-1] == AckedWritesVerified(0, clients * SLOTS_PER_CLIENT, 0, ())
    assert auditor.violation is None


def test_loss_of_the_last_slot_is_found_above_64_clients() -> None:
    world, auditor, _ = start_auditor(100)
    stored = stored_slots(world)
    del stored[(last := max(stored))]
    respond(auditor, auditor._choose_operation(), stored)
    assert (auditor.violation.detail.key, auditor.violation.detail.lost) == (last, 1)


def test_write_acknowledged_during_the_scan_is_not_lost() -> None:
    world, auditor, _ = start_auditor(1)
    stored = stored_slots(world)
    scan = auditor._choose_operation()
    world.clients[0].acked_slots[FIRST_SLOT] += SLOTS_PER_CLIENT
    respond(auditor, scan, stored)
    assert auditor.violation is None


def test_slot_that_a_user_key_pushes_out_of_the_scan_is_not_lost() -> None:
    world, auditor, events = start_auditor(64)
    respond(auditor, auditor._choose_operation(), {**stored_slots(world), f"{SINGLE_WRITER_KEY_PREFIX}a": "text"})
    assert events[-1] == AckedWritesVerified(0, 64 * SLOTS_PER_CLIENT - 1, 0, ())


@pytest.mark.parametrize("value", ["0", "text"])
def test_slot_that_a_script_overwrites_is_not_lost(value: str) -> None:
    puts = (f"at 0.7 put {SINGLE_WRITER_KEY_PREFIX}c1/{slot} {value}" for slot in range(SLOTS_PER_CLIENT))
    script = ("at 0.5 workload off", *puts)
    outcome = run(
        Setup(
            seed=0,
            nodes=3,
            steps=100,
            fault_kinds=(),
            uniform_environment=True,
            clients=1,
            think_us=2 * MS,
            script=script,
        )
    )
    assert (outcome.violation, outcome.rejected_lines) == (None, ())
