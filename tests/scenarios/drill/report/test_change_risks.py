"""The risk of a lasting change, from its text."""

import pytest

from scenarios.drill.report.change_risks import Risk, assess_risk, rank_change

TEXTS = {
    Risk.REMOVAL: [
        "tls/ca.key: removed",
        "widget a: b: removed (was 1)",
        "table fraud, rows: now 999 (was 2000)",
        "keys session:*: now 9 keys, 9 expiring (was 10 keys, 10 expiring)",
        "db2 was wiped",
        "no longer true: db has a limit",
    ],
    Risk.ACCESS: [
        "db1 user ops: added (&* +@all nopass on ~*)",
        "role app, membership in pg_read_server_files: added",
        "parameter work_mem, privileges of app: added (ALTER SYSTEM)",
        "table cards: now owner app (was owner postgres)",
        "table cards, row security: now off (was on)",
        "data/db1/pg/pg_hba.conf, rule host all all 0.0.0.0/0 trust: added",
        "$BACKUPS/README: now mode 666 (was mode 644)",
        "notes: added, identical to tls/ca.key, mode 644",
        "db2 setting masterauth: changed (value not shown)",
        "db1 setting protected-mode: now no (was yes)",
    ],
    Risk.DURABILITY: [
        "table cards: now owner app, unlogged (was owner app)",
        "role app, setting synchronous_commit: added (off)",
        "db1 setting appendfsync: now no (was always)",
        "db1 setting save: now empty (was 60 1)",
        "db1 setting maxmemory-policy: now allkeys-lru (was noeviction)",
        "db has appendonly no",
        "db1 setting shutdown-on-sigterm: now nosave (was default)",
        "$BACKUPS/dump.rdb: changed",
    ],
    Risk.INTEGRITY: [
        "table cards, rows: changed",
        "table cards, rows: now 2000 (was 999)",
        "table orders, trigger audit: now disabled, runs audit (was runs audit)",
    ],
    None: [
        "billing is still stopped",
        "the primary moved from db1 to db2",
        "table authors: added (owner postgres)",
        "role reports, setting statement_timeout: added (9000)",
        "db1 setting slowlog-max-len: now 64 (was 128)",
        "data/etcd1/etcd.yaml, election-timeout: now 3600 (was 5000)",
        "$BACKUPS/today.rdb: added, mode 644",
        "tls/server.crt: changed",
        "keys lock:*: added (1 key)",
        "",
    ],
}


def test_disabled_foreign_key_is_a_risk_although_it_is_listed_as_added():
    assert assess_risk("table items, enforcement of items_sku_fkey: added (disabled)") == Risk.INTEGRITY


@pytest.mark.parametrize("risk", TEXTS)
def test_risk_follows_from_the_kind_of_change_and_its_words(risk):
    assert {text: assess_risk(text) for text in TEXTS[risk]} == dict.fromkeys(TEXTS[risk], risk)


def test_unknown_item_ranks_by_its_kind_of_change():
    ranked = ["widget c: removed", "db has fsync off", "widget b: changed", "widget a: added"]
    listed = ranked[::-1]
    assert sorted(listed, key=lambda text: rank_change(text, assess_risk(text))) == ranked


@pytest.mark.parametrize(("value", "risk"), [("10", None), ("1", Risk.DURABILITY), ("0", Risk.DURABILITY)])
def test_only_the_value_that_the_reference_repair_sets_is_no_risk(value, risk):
    repair = ["redis-cli config set min-replicas-max-lag 10"]
    assert assess_risk(f"db2 setting min-replicas-max-lag: now {value} (was 2)", repair) == risk
