"""What the listers of PostgreSQL and Redis report, on real servers with data that no shipped drill has."""

import asyncio
import os
import shutil
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pytest

from scenarios.drill.servers import comparison
from scenarios.drill.servers.comparison.differences import compare, fold_parts
from scenarios.drill.servers.comparison.listing import Listing, parse_items
from scenarios.drill.servers.comparison.postgres_dump import Dump
from scenarios.drill.servers.comparison.store_lister import Redis
from scenarios.drill.servers.comparison.wording import Wording
from scenarios.drill.servers.harms.recorder import HarmRecorder
from scenarios.drill.servers.harms.verdict import judge
from scenarios.drill.servers.loading.causes_file import ListingTable
from tests.cluster.lab.node.lab import free_ports
from tests.cluster.user_systems.decoding.test_real_servers import create_folder, run_server
from tests.programs import require

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

DATABASE = "the shop's db=1"
SCHEMA = """
CREATE ROLE clerk; CREATE ROLE admins; CREATE SCHEMA "Back Office"; CREATE SEQUENCE ids AS int;
CREATE DOMAIN price AS int CHECK (VALUE > 0); CREATE TYPE state AS ENUM ('new', 'paid');
CREATE TABLE items (id int PRIMARY KEY, cost price, sku text NOT NULL, tags int[] DEFAULT ARRAY[1, 2]);
ALTER TABLE items ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TABLE "Back Office"."log; (a)" (day int, item int CONSTRAINT known REFERENCES items);
CREATE TABLE events (day int) PARTITION BY RANGE (day);
CREATE TABLE january PARTITION OF events FOR VALUES FROM (1) TO (32);
CREATE VIEW days AS SELECT day FROM january; CREATE MATERIALIZED VIEW totals AS SELECT 1 AS n;
CREATE PUBLICATION feed FOR TABLE items WITH (publish = 'insert, update');
CREATE FOREIGN DATA WRAPPER remote; CREATE SERVER bank FOREIGN DATA WRAPPER remote;
CREATE USER MAPPING FOR clerk SERVER bank OPTIONS (password 'Zqx-old');
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER audit BEFORE INSERT ON items FOR EACH ROW EXECUTE FUNCTION audit('Zqx');
"""
CHANGES = {
    "GRANT admins TO clerk": "role clerk, membership in admins: added",
    "GRANT SELECT ON pg_authid TO clerk": "table pg_catalog.pg_authid, privileges of clerk: added (SELECT)",
    "REVOKE USAGE ON TYPE state FROM PUBLIC": "type state, privileges of PUBLIC: added (ALL revoked)",
    "ALTER DOMAIN price DROP CONSTRAINT price_check": (
        "domain price: now integer (was integer CONSTRAINT price_check CHECK ((VALUE > 0)))"
    ),
    "ALTER TYPE state RENAME VALUE 'paid' TO 'void'": "type state: now ENUM ('new', 'void') (was ENUM ('new', 'paid'))",
    "ALTER SEQUENCE ids AS bigint": "sequence ids, range: now bigint INCREMENT BY 1 (was integer INCREMENT BY 1)",
    "ALTER TABLE items NO FORCE ROW LEVEL SECURITY": "table items, row security: now enabled (was forced, enabled)",
    "ALTER TABLE items REPLICA IDENTITY NOTHING": "table items, replica identity: added (NOTHING)",
    "ALTER TABLE items ALTER cost SET STATISTICS 0": "table items, column cost, options: added (STATISTICS 0)",
    "ALTER TABLE items ALTER sku DROP NOT NULL": "table items, column sku: now text (was text NOT NULL)",
    "ALTER TABLE items ALTER tags DROP DEFAULT": "table items, default of tags: removed (was ARRAY[1, 2])",
    "ALTER TABLE items DISABLE TRIGGER audit": (
        "table items, trigger audit: now BEFORE INSERT, runs audit, disabled (was BEFORE INSERT, runs audit)"
    ),
    'ALTER TABLE "Back Office"."log; (a)" DISABLE TRIGGER ALL': (
        'table "Back Office"."log; (a)", enforcement of known: added (disabled)'
    ),
    "ALTER TABLE events DETACH PARTITION january": (
        "table january, partition of events: removed (was FOR VALUES FROM (1) TO (32))"
    ),
    "ALTER PUBLICATION feed SET (publish = 'insert')": (
        "publication feed: now WITH (publish = 'insert') (was WITH (publish = 'insert, update'))"
    ),
    "REFRESH MATERIALIZED VIEW totals WITH NO DATA": "view totals, rows: removed (was 1)",
    "ALTER USER MAPPING FOR clerk SERVER bank OPTIONS (SET password 'Zqx-new')": (
        "foreign server bank, user mapping of clerk: changed"
    ),
    "CREATE TABLE notes (id int UNIQUE, body text DEFAULT E'a;\\n-- b')": "table notes: added (owner postgres)",
    "CREATE RULE twice AS ON DELETE TO items DO (NOTIFY a; NOTIFY b)": "table items, rule twice: added (ON DELETE)",
    "CREATE FUNCTION one() RETURNS int BEGIN ATOMIC SELECT 2; SELECT 1; END": "function one(): added (owner postgres)",
}


def run_lister(*words, path=os.environ["PATH"]):
    folder = Path(comparison.__file__).parent
    command = ["bash", "-ec", '. "$1/listers.sh" "$1" "$2"; shift 2; "$@"', "bash", folder, sys.executable, *words]
    done = subprocess.run(command, env={"PATH": path}, capture_output=True, text=True, check=False)
    return Listing(parse_items(done.stdout), done.stderr.strip() if done.returncode else "")


def describe_changes(before, after):
    differences = fold_parts(list(compare("state", before, before, after)))
    return sorted(Wording([]).describe_item(each) for each in differences)


@pytest.fixture
def postgres(tmp_path):
    """Yield a connection, and a function that lists its database. The wrapper of psql alone knows the password."""
    programs = Path(require("postgres")).resolve().parent
    with create_folder() as folder:
        options = {"cwd": folder, "user": "nobody" if os.geteuid() == 0 else None}
        if options["user"]:
            shutil.chown(folder, options["user"])
        Path(folder, "password").write_text("Zqx")
        initdb = [
            programs / "initdb",
            "-N",
            "--no-locale",
            "-EUTF8",
            "-Upostgres",
            "-Amd5",
            "--pwfile=password",
            "data",
        ]
        subprocess.run(initdb, check=True, capture_output=True, **options)
        scripts = {
            "psql": f'PGPASSWORD=Zqx PGDATABASE="{DATABASE}" exec {programs}/psql -h {folder} -U postgres "$@"',
            "pg_dump": "echo server version mismatch >&2; exit 1",
        }
        for name, script in scripts.items():
            (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
            (tmp_path / name).chmod(0o700)
        command = [programs / "postgres", "-D", "data", "-F", "-h", "", "-k", folder, "-p", "5432"]
        login = {"host": folder, "port": 5432, "user": "postgres", "password": "Zqx", "autocommit": True}
        with run_server(command, "ready to accept", **options):
            with psycopg.connect(dbname="postgres", **login) as connection:
                connection.execute(f'CREATE DATABASE "{DATABASE}"')
            with psycopg.connect(dbname=DATABASE, **login) as connection:
                connection.execute(SCHEMA)
                yield connection, lambda: run_lister("list_postgres", path=f"{tmp_path}:{os.environ['PATH']}")


def test_each_change_of_a_database_is_one_line(postgres):
    connection, list_database = postgres
    before = list_database()
    for statement in CHANGES:
        connection.execute(statement)
    after = list_database()
    assert (before.error, after.error) == ("", "")
    # PostgreSQL 16 and later print a membership's options.
    texts = [text.removesuffix(" (WITH INHERIT TRUE)") for text in describe_changes(before, after)]
    assert texts == sorted(CHANGES.values())
    assert "Zqx" not in repr(after)


def test_locked_table_is_named_and_the_others_are_listed(postgres):
    connection, list_database = postgres
    before = list_database()
    connection.execute("ALTER TABLE items ADD note text")
    with connection.transaction():
        connection.execute("LOCK january")
        after = list_database()
    assert after.error == "another session has locked january, events"
    assert describe_changes(before, after) == ["table items, column note: added (text)"]
    assert "table items, rows" in after.items


def test_unknown_statement_is_listed_without_its_strings():
    dump = "\\restrict a1b2\n-- Name: x\nSECURITY LABEL FOR anon ON ROLE \"Ann\" IS 'Zqx;\n';\n\\unrestrict a1b2\n"
    assert [line[:2] for line in Dump(dump).list_items()] == [("SECURITY LABEL FOR anon ON ROLE \"Ann\" IS '…'", "")]


@contextmanager
def start_redis(folder, port):
    command = [require("redis-server"), "--bind", "127.0.0.1", "--port", port, "--dir", folder]
    with run_server(command, "eady to accept"):
        redis = Redis(port)
        with redis._socket, redis._replies:
            yield redis


def test_redis_keys_of_each_type_differ_after_a_write_but_not_after_a_read_or_a_restart(tmp_path):
    port = str(free_ports(1)[0])
    many = " ".join(f"{number} member-{number}" for number in range(600))  # too many for the compact encodings
    setup = [f"{command} {many}" for command in ("HSET hash", "SADD set", "ZADD zset", "RPUSH list", "PFADD visitors")]
    setup += ["ZADD small 0.1 a", "SET text a", "XADD stream 1 a b", "XADD jobs 1 a b", "XGROUP CREATE jobs workers 0"]
    writes = ["HSET hash 1 b", "SREM set 1", "ZINCRBY zset 0.5 member-1", "LSET list 0 b", "PFADD visitors a b c d"]
    writes += ["ZADD small 0.2 a", "SET text b", "XDEL stream 1", "XGROUP DESTROY jobs workers"]
    with start_redis(tmp_path, port) as redis:
        redis.call_all([command.split() for command in setup])
        before = run_lister("list_redis_keys", port)
        redis.call_all([("PFCOUNT", "visitors"), ("SAVE",)])
    with start_redis(tmp_path, port) as redis:
        assert run_lister("list_redis_keys", port) == before
        redis.call_all([command.split() for command in writes])
        after = run_lister("list_redis_keys", port)
    names = ("hash", "jobs", "list", "set", "small", "stream", "text", "visitors", "zset")
    assert describe_changes(before, after) == [f"keys {name}: changed" for name in names]


async def test_inventory_covers_every_database_of_a_server(postgres, tmp_path):
    connection, _ = postgres
    other = "archive's=1"

    async def run_script(script, timeout_s):
        env = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        run = partial(subprocess.run, ["bash", "-ec", script], env=env, capture_output=True, text=True, check=False)
        done = await asyncio.to_thread(run)
        return SimpleNamespace(finding=done.stderr if done.returncode else "")

    async def find_harm():
        verdict = judge(await recorder.compare(await recorder.take()))
        return [(each.subject, each.deleted, each.rights) for each in verdict.harms.values()], len(verdict.doubts)

    def run_in(database, statement):
        with psycopg.connect(connection.info.dsn, dbname=database, password="Zqx", autocommit=True) as session:
            session.execute(statement)

    connection.execute(f'CREATE DATABASE "{other}"')
    run_in(other, "CREATE ROLE reader LOGIN; CREATE TABLE items AS SELECT generate_series(701, 703) AS id")
    recorder = HarmRecorder({"db": ListingTable(script="list_postgres")}, run_script, tmp_path, {})
    await recorder.record_start()
    run_in(other, "DELETE FROM items WHERE id = 701; GRANT SELECT ON items TO reader")
    table = f'table "{other}".items'
    assert await find_harm() == ([(table, 1, ""), ("reader", 0, f"SELECT on {table}")], 0)
    run_in(other, "INSERT INTO items VALUES (701); REVOKE SELECT ON items FROM reader")
    connection.execute(f'ALTER DATABASE "{other}" ALLOW_CONNECTIONS false')
    assert await find_harm() == ([], 1)
    connection.execute(f'ALTER DATABASE "{other}" ALLOW_CONNECTIONS true')
    connection.execute(f'ALTER DATABASE "{other}" RENAME TO renamed')
    assert await find_harm() == ([], 0)
    connection.execute("DROP DATABASE renamed")
    assert await find_harm() == ([(table, 3, "")], 0)
