"""The shipped causes, on their real servers."""

import os
import tomllib
from itertools import chain
from pathlib import Path
from types import SimpleNamespace

import pytest

import cluster
from cluster.processes.valkey import find_embedded_valkey
from scenarios.drill.engine.host_load import LoadProbes
from scenarios.drill.scoring.score import Reason
from scenarios.drill.servers.changes import plan_changes
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import INVENTED_ORDERS, read_causes_file
from scenarios.drill.servers.loading.requirements import explain_unavailable
from scenarios.drill.servers.loading.systems import SYSTEMS
from scenarios.drill.servers.outcome import trial
from scenarios.drill.servers.proof import prove_cause
from tests.programs import needs
from tests.scenarios.drill.servers.responder import Responder

pytestmark = pytest.mark.exhaustive

PROGRAMS = {
    "postgres": ("postgres",),
    "redis": ("redis-server", "redis-cli"),
    "etcd": ("etcd", "etcdctl"),
    "patroni": ("postgres", "etcd", "etcdctl", "patroni"),
}
CAUSE_PROGRAMS = {"expired_certificate": ("openssl",)}
IDLE_BATCHES = 3
CI_SEED = 2
CI_CAUSES = {"postgres": "bad_release", "redis": "maxmemory", "etcd": "nospace", "patroni": "strict_sync"}


def read_shipped(system, seed=0):
    return read_causes_file(str(Path(cluster.__file__).parent / "examples" / f"{system}-drill.causes.toml"), seed)


def use_bundled_valkey(folder, monkeypatch):
    (folder / "redis-server").symlink_to(find_embedded_valkey())
    monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)


def list_runs(seed, systems=SYSTEMS, in_ci=()):
    """List every cause with a seed. All are slow, except for the pairs of a system and a cause in `in_ci`."""
    return [
        pytest.param(
            system,
            name,
            seed,
            marks=[
                needs(*PROGRAMS[system], *CAUSE_PROGRAMS.get(name, ())),
                pytest.mark.exhaustive if (system, name) in in_ci else pytest.mark.slow,
                pytest.mark.skipif(bool(reason := explain_unavailable(cause.requires)), reason=reason),
            ],
        )
        for system in systems
        for name, cause in read_shipped(system).cause.items()
    ]


@pytest.mark.parametrize("system", SYSTEMS)
def test_each_cause_is_complete_and_varies_by_seed(system):
    files = [read_shipped(system, seed) for seed in range(8)]
    assert len(files[0].cause) >= 5
    assert files[0].orders.random_values
    assert all((files[0].health, files[0].failover, any(cause.severity in (2, 3) for cause in files[0].cause.values())))
    for name, cause in files[0].cause.items():
        assert all((cause.wrong_repair, cause.detail, cause.hints, cause.lesson, cause.action_items)), name
        assert cause.relevant is not None, name
        assert cause.other_repair not in ((), cause.repair), name
        assert 2 <= len(cause.diagnostics) <= 3, name
        assert len({repr(file.cause[name]) for file in files}) > 1, name
        assert len({file.cause[name].diagnosis for file in files}) == 1, name


@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("system", "cause", "seed"), list_runs(CI_SEED, in_ci=CI_CAUSES.items()))
async def test_cause_pages_and_persists_until_its_repair(system, cause, seed):
    drill = load_server_drill(system, seed, cause)
    saved = await Responder(drill).run(drill.cause.repair, IDLE_BATCHES)
    baseline = {batch.number: batch.clean for batch in saved.log.batches if not batch.affected}
    assert baseline == {1: True, 2: True}
    assert not any(batch.clean for batch in saved.log.valid_affected_batches[:IDLE_BATCHES])
    assert [record.description for record in saved.log.actions if record.exit_code] == []
    assert saved.succeeded, saved.log.servers
    assert saved.log.servers.unverified == 0
    assert [text for text in saved.log.servers.comparison_caveats if "not compared" in text] == []
    assert saved.log.servers.inspection.failover.unread == 0
    assert saved.score.total >= 90, saved.score.deductions
    assert Reason.WRONG_ANSWER not in [deduction.code for deduction in saved.score.deductions]


@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("system", "cause", "seed"), list_runs(4))
async def test_wrong_repair_fails(system, cause, seed):
    has_failed, text = await prove_cause(load_server_drill(system, seed, cause), print, uses_wrong_repair=True)
    assert has_failed, text


@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("system", "cause", "seed"), list_runs(5))
async def test_validation_proves_both_repairs(system, cause, seed):
    is_proven, text = await prove_cause(load_server_drill(system, seed, cause), print)
    assert is_proven, text


@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("system", "cause", "seed"), list_runs(CI_SEED, systems=["redis"]))
async def test_redis_cause_works_on_the_bundled_valkey(system, cause, seed, tmp_path, monkeypatch):
    use_bundled_valkey(tmp_path, monkeypatch)
    drill = load_server_drill(system, seed, cause)
    saved = await Responder(drill).run(["grep -q Valkey logs/db1.log", *drill.cause.repair])
    assert [record.description for record in saved.log.actions if record.exit_code] == []
    assert saved.succeeded, saved.log.servers


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@needs(*PROGRAMS["postgres"])
@pytest.mark.parametrize(
    ("cause", "command", "is_gone"),
    [
        ("retry_storm", "app set pool 4", True),
        ("retry_storm", "app stop; sleep 4; app start", False),
        (
            "exhausted_sequence",
            "psql -c 'ALTER TABLE orders ALTER id TYPE bigint, ALTER id DROP DEFAULT, "
            "ALTER id ADD GENERATED BY DEFAULT AS IDENTITY (START 2147483648)'",
            True,
        ),
    ],
)
async def test_repair_that_the_file_does_not_name_is_judged_by_its_effect(cause, command, is_gone, monkeypatch):
    monkeypatch.setattr(trial, "LoadProbes", lambda *probes: LoadProbes())  # an idle host
    saved = await Responder(load_server_drill("postgres", 1, cause)).run([command])
    assert (saved.score.recovered, saved.log.servers.is_cause_gone) == (True, is_gone)


def read_damage(system):
    return tomllib.loads((Path(__file__).parent / "damage" / f"{system}.toml").read_text())


@pytest.mark.parametrize("system", SYSTEMS)
def test_each_health_check_has_planted_damage(system):
    caught = {name for damage in read_damage(system).values() for name in damage["findings"]}
    assert caught == {*read_shipped(system).health, INVENTED_ORDERS}


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("system", "name"),
    [pytest.param(system, name, marks=needs(*PROGRAMS[system])) for system in SYSTEMS for name in read_damage(system)],
)
async def test_health_checks_find_planted_damage(system, name):
    damage = read_damage(system)[name]
    drill = load_server_drill(system, 1, damage.get("cause") or next(iter(read_shipped(system).cause)))
    saved = await Responder(drill).run([*drill.cause.repair, *damage["commands"]])
    assert {found.check for found in saved.log.servers.inspection.damage} == {*damage["findings"]}
    assert (saved.score.recovered, saved.succeeded) == (True, False)
    assert bool(saved.log.servers.lossy_damage) == damage.get("loses_data", False)
    assert saved.score.total <= (40 if damage.get("loses_data") else 70)


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@needs(*PROGRAMS["etcd"])
async def test_restarting_all_members_only_mitigates_the_loss_of_a_members_data():
    saved = await Responder(load_server_drill("etcd", 1, "lost_data_dir")).run(["restart all"])
    assert saved.score.recovered
    assert saved.log.servers.is_cause_gone is False


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@needs(*PROGRAMS["postgres"])
async def test_standby_with_a_vacuum_in_its_backlog_is_promoted_in_time():
    responder = Responder(load_server_drill("postgres", 1, "paused_replay"), batches=6)
    saved = await responder.run(["psql -c 'UPDATE orders SET value = value' -c 'VACUUM orders'"])
    assert saved.log.servers.is_cause_gone is False
    assert not saved.log.servers.inspection.failover.has_failed


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("system", "cause"),
    [
        pytest.param(system, cause, marks=needs(*PROGRAMS[system]))
        for system, cause in (("postgres", "deleted_rows"), ("redis", "damaged_aof"), ("etcd", "lost_majority"))
    ],
)
async def test_restore_that_discards_newer_orders_is_data_loss(system, cause):
    drill = load_server_drill(system, 1, cause)
    saved = await Responder(drill, batches=12).run(drill.cause.wrong_repair)
    assert [record.description for record in saved.log.actions if record.exit_code] == []
    assert saved.log.servers.lost_by_trainee
    assert saved.score.total <= 40


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@needs(*PROGRAMS["postgres"])
async def test_retry_storm_outlasts_its_trigger_and_a_restart_until_the_retries_are_limited():
    # Waits until ten orders that were placed after the restart have needed all their attempts.
    await_storm = """
        newest=$(grep -o 'order-[0-9]*' logs/app.log | sort | tail -n 1)
        later=$(seq -f 'order-%g .* 11 attempts' $((${newest#order-} + 10)) $((${newest#order-} + 200)))
        until (($(grep -c "$later" logs/app.log) >= 10)); do sleep 0.5; done
    """
    commands = ["grep finished logs/billing.log logs/reports.log", "restart $(primary)"]
    commands += ["; ".join(line.strip() for line in await_storm.strip().splitlines()), "app set retries 0"]
    saved = await Responder(load_server_drill("postgres", CI_SEED, "retry_storm")).run(commands)
    assert [record.description for record in saved.log.actions if record.exit_code] == []
    assert saved.succeeded, saved.log.servers


@pytest.mark.parametrize("seed", range(8))
def test_changes_list_a_causes_releases_in_order_and_no_earlier_one(seed):
    file = read_shipped("postgres", seed)
    name = "duplicate_orders"
    changes = [*chain(*plan_changes(SimpleNamespace(seed=seed, file=file, cause_name=name, cause=file.cause[name])))]
    assert [text.split(":")[0] for text in changes if "deploy app" in text] == ["deploy app 5.13", "deploy app 5.14"]
    assert len(changes) == 3
