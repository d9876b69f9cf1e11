"""Which shell commands read, and which are known to change something."""

import pytest

from scenarios.drill.servers.loading.causes_file import read_causes_file
from scenarios.drill.servers.loading.systems import SYSTEMS, find_shipped_files
from scenarios.drill.trainee.shell_effects import Effect, classify, is_read_only


@pytest.mark.parametrize(
    "command",
    [
        "logs app | tail -n 5; status",
        "grep ERROR logs/$(primary).log 2>/dev/null",
        "app",
        "severity 1; update 'Writes fail; on it' && logs app | sort -n",
        "psql -h db2",
        "psql -Atc 'SELECT count(*) FROM orders WHERE (id > 5)' -c '\\d+ orders'",
        "psql ▸ select pid, state from pg_stat_activity;",
        "redis-cli -h db2 INFO replication",
        "redis-cli ▸ config get maxmemory",
        "etcdctl -h all endpoint status -w table",
        "awk '/ERROR/ { print $1 }' logs/db1.log | sed -n 1,5p",
        "redis-cli keys 'cache:*' | grep -c .",
        """psql -c "SELECT pid FROM pg_stat_activity WHERE query LIKE 'DELETE FROM%'" """,
    ],
)
def test_reading_command_is_recognized(command):
    assert is_read_only(command)


@pytest.mark.parametrize(
    "command",
    [
        "status; restart db1",
        "echo 'fsync = off' >> data/db1/pg/postgresql.conf",
        "echo $(stop db1)",
        "cat fix.sql | psql",
        "psql < fix.sql",
        "psql -f fix.sql",
        "psql -c ANALYZE",
        "psql -c 'SELECT 1; DELETE FROM orders'",
        "psql -c 'SELECT pg_terminate_backend(pid) FROM pg_stat_activity'",
        "psql ▸ select pg_promote();",
        "psql ▸ \\d orders; ALTER TABLE orders DROP id;",
        "redis-cli ▸ info; config set maxmemory 0",
        "firewall delete 1",
        "app set pool 8",
        "grep 'unclosed",
        "./fix.sh",
        "update 'Restarting'; restart db1",
        "sort -uo data/db1/pg/pg_hba.conf rules",
        "sed -i s/on/off/ data/db1/redis.conf",
        "sed -n 'w copy' file",
        "awk '{ print > $1 }' file",
        "find data -name '*.aof' -exec rm {} +",
        "echo flushall | xargs redis-cli",
        "redis-cli ▸ info ▸ flushall",
        "for s in db1 db2; do restart $s; done",
    ],
)
def test_command_that_may_change_something_is_never_hidden(command):
    assert not is_read_only(command)


@pytest.mark.parametrize(
    "command",
    [
        "./check.sh",
        "redis-cli latency doctor",
        "psql -c 'SELECT pg_relation_size(1)'",
        "logs app > notes",
        "restrat db1",
    ],
)
def test_unfamiliar_command_is_not_called_a_change(command):
    assert classify(command) == Effect.UNKNOWN


@pytest.mark.parametrize("system", SYSTEMS)
def test_shipped_diagnostics_read_and_shipped_repairs_change(system):
    _, path = find_shipped_files(system)
    for name, cause in read_causes_file(path, seed=0).cause.items():
        for diagnostic in cause.diagnostics:
            assert is_read_only(diagnostic.command), diagnostic.command
        assert max(map(classify, cause.repair)) > Effect.READ, name
