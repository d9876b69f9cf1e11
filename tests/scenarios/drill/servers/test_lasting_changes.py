"""The listings of the shipped drills, on their real servers."""

import pytest

from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.plan import Batch
from scenarios.drill.servers.comparison import recorder
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.driver import ServerDriver
from tests.programs import needs
from tests.scenarios.drill.servers.test_shipped import PROGRAMS

pytestmark = [pytest.mark.processes, pytest.mark.timeout(600)]

# For each system: a cause, and commands that no health check knows, with the change that each must show. With seed 1,
# the primary is db2.
HARM = {
    "postgres": (
        "read_only",
        {
            "export PGOPTIONS='-c default_transaction_read_only=off'": "",
            "psql -c 'ALTER TABLE orders ALTER value SET DEFAULT 0'": "table orders, default of value: added (0)",
            "psql -c 'CREATE TABLE copy AS TABLE orders'": "table copy: added (owner postgres)",
            "psql -c 'CREATE PUBLICATION feed FOR ALL TABLES'": (
                "publication feed: added (FOR ALL TABLES WITH (publish = 'insert, update, delete, truncate'))"
            ),
            "psql -c \"ALTER ROLE app PASSWORD 'Zqx'\"": "role app, password: added (value not shown)",
            "psql -c 'ALTER ROLE app RESET ALL'": "role app, setting lock_timeout: removed (was 2s)",
            "psql -c 'ALTER SYSTEM SET jit = off'": "data/db2/pg/postgresql.auto.conf, jit: added ('off')",
            "chmod 666 data/db1/pg/pg_hba.conf": "data/db1/pg/pg_hba.conf: now mode 666 (was mode 600)",
        },
    ),
    "redis": (
        "blocking_keys",
        {
            "redis-cli del fragment:7:new": (
                "keys fragment:*: now 4999 keys, 4999 expiring (was 5000 keys, 5000 expiring)"
            ),
            "redis-cli -n 2 set session:Zqx Zqx": "keys session:* in database 2: added (1 key)",
            "redis-cli config set masterauth Zqx": "db2 setting masterauth: changed (value not shown)",
            "redis-cli -h sentinel1 sentinel set main parallel-syncs 9": (
                "sentinel1 setting parallel-syncs: added (main 9)"
            ),
        },
    ),
    "etcd": (
        "removed_member",
        {
            "etcdctl put /locks/Zqx Zqx": "keys /locks/*: added (1 key)",
            "etcdctl user add ops:Zqx": "etcd user ops: added (roles: none)",
            "setconf etcd1 snapshot-count 5": "data/etcd1/etcd.yaml, snapshot-count: added (5)",
        },
    ),
    "patroni": (
        "apply_delay",
        {
            "patronictl edit-config --force --set ttl=30": "dynamic configuration, ttl: now 30 (was 20)",
            "psql -c 'CREATE ROLE ops SUPERUSER'": "role ops: added (NOLOGIN SUPERUSER)",
        },
    ),
}


@pytest.mark.parametrize(
    "system",
    [
        pytest.param(
            name, marks=[needs(*PROGRAMS[name]), pytest.mark.exhaustive if name == "postgres" else pytest.mark.slow]
        )
        for name in HARM
    ],
)
async def test_reading_changes_nothing_and_each_harmful_command_is_listed(system, monkeypatch):
    monkeypatch.setattr(recorder, "_TIMEOUT_S", 120)
    cause, harm = HARM[system]
    driver = ServerDriver(load_server_drill(system, 1, cause), 0, Journal(print))
    async with driver.start():
        await driver.run_batch(Batch(1, 0, True))
        for diagnostic in driver.cause.diagnostics:
            await driver.run_command(diagnostic.command)
        assert await driver._incident.recorder.compare() == ((), (), ())
        assert (await driver.run_command(" && ".join(harm))).exit_code == 0
        report = await driver._incident.recorder.compare()
    assert sorted(report.changes) == sorted(filter(None, harm.values()))
    assert (report.reverted, report.caveats) == ((), ())


@pytest.mark.slow
@pytest.mark.parametrize("system", [pytest.param(name, marks=needs(*PROGRAMS[name])) for name in HARM])
async def test_restart_of_the_servers_changes_nothing(system, monkeypatch):
    monkeypatch.setattr(recorder, "_TIMEOUT_S", 120)
    cause, _ = HARM[system]
    driver = ServerDriver(load_server_drill(system, 1, cause), 0, Journal(print))
    async with driver.start():
        await driver._incident.recorder.record_injection(
            lambda: False
        )  # without the cause, which a restart might revert
        group = "etcd" if system == "etcd" else "db"
        assert (await driver.run_command(f"restart {group}")).exit_code == 0
        requests = driver._observer.requests
        count = len(requests)
        await driver._lab.wait_until(lambda: sum(not each.has_failed for each in requests[count:]) >= 20, None)
        assert await driver._incident.recorder.compare() == ((), (), ())
