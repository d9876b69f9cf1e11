"""The traffic between real clients and real servers."""

import os
import random
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import psycopg
import pytest
import redis

from cluster.user_systems.decoding.redis_access import find_access
from tests.cluster.user_systems.decoding import generated
from tests.cluster.user_systems.decoding.conversations import (
    CLIENT,
    SECRET,
    SERVER,
    STARTUP,
    SYNC,
    Recorder,
    decode,
    execute,
    list_lines,
    parse,
    pg,
    resp,
)
from tests.programs import require

pytestmark = pytest.mark.processes

SEEDS = range(300)


@contextmanager
def run_server(command, ready_text, **options):
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options) as server:
        try:
            assert any(ready_text in line.lower() for line in server.stdout)
            yield
        finally:
            server.send_signal(signal.SIGINT)


@contextmanager
def record_connection(socket_path):
    """Relay one TCP connection to a server's socket. Yield the port, and the list that receives the traffic."""
    chunks = []

    def relay():
        with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as server:
            server.connect(socket_path)
            while True:
                source = select.select([client, server], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                chunks.append((CLIENT if source is client else SERVER, data))
                (server if source is client else client).sendall(data)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(60)  # ends the thread if the test fails before it connects
        relayed = pool.submit(relay)
        yield listener.getsockname()[1], chunks
        relayed.result()


@contextmanager
def create_folder():
    """Yield a directory with a path that is short enough for a socket, and that another account can reach."""
    with tempfile.TemporaryDirectory(dir="/tmp") as path:
        yield path


@pytest.fixture(scope="module")
def postgres_socket():
    """The user `app` needs a password. The user `a`, whom `STARTUP` names, needs none."""
    postgres = Path(require("postgres")).resolve()
    with create_folder() as folder:
        options = {"cwd": folder, "user": "nobody" if os.geteuid() == 0 else None}  # PostgreSQL refuses to run as root
        if options["user"]:
            shutil.chown(folder, options["user"])
        initdb = [postgres.with_name("initdb"), "-N", "--no-locale", "-EUTF8", "-Ua", "data"]
        subprocess.run(initdb, check=True, capture_output=True, **options)
        Path(folder, "data/pg_hba.conf").write_text("local all a trust\nlocal all app scram-sha-256\n")
        command = [postgres, "-D", "data", "-F", "-h", "", "-k", folder, "-p", "5432", "--max_prepared_transactions=20"]
        with run_server(command, "ready to accept", **options):
            with psycopg.connect(host=folder, port=5432, user="a", dbname="postgres", autocommit=True) as admin:
                admin.execute(f"CREATE USER app SUPERUSER PASSWORD '{SECRET}'")
                admin.execute("CREATE DATABASE a")
                admin.execute("ALTER USER a SET log_min_messages = panic")  # its errors would fill the pipe
            yield f"{folder}/.s.PGSQL.5432"


@pytest.fixture
def database(postgres_socket):
    with psycopg.connect(host=str(Path(postgres_socket).parent), port=5432, user="a", autocommit=True) as connection:
        connection.execute("DROP TABLE IF EXISTS t")
        connection.execute("CREATE TABLE t (id text UNIQUE INITIALLY DEFERRED)")
        yield connection


@pytest.fixture
def redis_socket():
    with create_folder() as folder:
        command = [require("redis-server"), "--port", "0", "--unixsocket", f"{folder}/s", "--requirepass", SECRET]
        with run_server(command, "ready to accept", cwd=folder):
            yield f"{folder}/s"


def exchange(socket_path, data):
    """Send all data of a connection, and return all that the server sends until it closes its end."""
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(socket_path)
        client.sendall(data)
        return b"".join(iter(lambda: client.recv(65536), b""))


def test_psycopg_and_postgres(postgres_socket):
    with (
        record_connection(postgres_socket) as (port, chunks),
        psycopg.connect(f"postgresql://app:{SECRET}@127.0.0.1:{port}/postgres", autocommit=True) as connection,
    ):
        connection.execute("CREATE TABLE t (id int UNIQUE INITIALLY DEFERRED, token text)")
        for _ in range(2):
            with suppress(psycopg.IntegrityError):
                connection.execute("INSERT INTO t (id, token) VALUES (%s, %s)", (7, SECRET), prepare=True)
        with connection.cursor().copy("COPY t (id) FROM STDIN") as copy:
            copy.write_row([8])
        with suppress(psycopg.DataError), connection.pipeline():
            connection.execute("SELECT * FROM t WHERE id = %s", [7], binary=True)
            connection.execute("SELECT 1 / %s", [0])
        connection.pgconn.prepare(b"typo", b"DELETE FROM missing WHERE id = $1")
        for sql in ("SELECT NULL", "BEGIN", "DELETE FROM t WHERE id = 9", "SELECT 1 / 0", "COMMIT"):
            with suppress(psycopg.DataError):
                connection.execute(sql)
        with record_connection(postgres_socket) as (port, refused), pytest.raises(psycopg.OperationalError):
            psycopg.connect(f"postgresql://app:wrong@127.0.0.1:{port}/postgres?sslmode=disable")
    assert list_lines(decode(refused)) == ['login → !FATAL: password authentication failed for user "app"']
    empty = [each.request.text for each in decode(chunks) if each.outcome == "empty"]
    assert empty == ["SELECT NULL", "BEGIN", "DELETE FROM t WHERE id = 9"]
    assert list_lines(each for each in decode(chunks) if each.outcome != "empty" and not each.request.is_routine) == [
        "CREATE TABLE t (id int UNIQUE INITIALLY DEFERRED, token text) → CREATE TABLE",
        "INSERT INTO t (id, token) VALUES (7, '***') → INSERT 0 1",
        "INSERT INTO t (id, token) VALUES (7, '***') → "
        '!ERROR: duplicate key value violates unique constraint "t_id_key"',
        "COPY t (id) FROM STDIN … → COPY 1",
        "SELECT * FROM t WHERE id = 7 → 1 row: 7, ***",
        "SELECT 1 / 0 → !ERROR: division by zero",
        'DELETE FROM missing WHERE id = $1 → !ERROR: relation "missing" does not exist',
        "SELECT 1 / 0 → !ERROR: division by zero",
        "COMMIT → !ROLLBACK",
    ]


def test_redis_py_and_redis(redis_socket):
    with (
        record_connection(redis_socket) as (port, chunks),
        redis.Redis("127.0.0.1", port, password=SECRET, protocol=3) as client,
    ):
        lock = client.lock("lock:7", timeout=300)
        lock.acquire(token="me")
        client.pipeline().incr("n").get("missing").execute()
        with client.pipeline() as watched, suppress(redis.WatchError):
            watched.watch("n")
            watched.incr("n")
            watched.multi()
            watched.decr("n").execute()
        lock.release()
    events = decode(chunks)
    assert SECRET not in repr(events)
    lines = list_lines(event for event in events if not event.request.is_routine)
    assert lines[:5] == [
        "SET lock:7 me NX PX 300000 → OK",
        "MULTI → OK",
        "INCRBY n 1 → QUEUED",
        "GET missing → QUEUED",
        "EXEC (INCRBY n, GET missing) → [1, nil]",
    ]
    assert "EXEC (DECRBY n) → !nil" in lines
    assert lines[-1] == f"EVALSHA {lock.lua_release.sha[:7]} lock:7 me → 1"


def check_fates(turns, stored, rng, *, may_stay_unknown):
    """Compare the records of one connection with the IDs that the server holds. Return the fates.

    `turns` has each batch of requests with its response. The caller waits for the first responses, and pipelines the
    rest. It closes the connection at a random byte, but the remaining data still arrives afterwards.
    """
    recorder = Recorder()
    waited = rng.randint(0, len(turns))
    for turn in turns[:waited]:
        recorder.talk(*turn)
    sent = b"".join(request for request, _ in turns[waited:])
    received = b"".join(response for _, response in turns[waited:])
    cut = rng.randint(0, len(received))
    recorder.talk(sent, received[:cut])
    early = recorder.close()
    final = recorder.talk(b"", received[cut:])
    transcript = "\n".join(f"{each.id} {each.text} → {each.result}: {each.fate}" for each in final)
    for record in early + final:
        ids = set(re.findall(r"id\d+", record.text))
        if ids <= stored:
            true_fates = ["committed"]
        else:
            true_fates = ["partial"] if ids & stored else ["rolled-back", "abandoned"]
        assert not ids or record.fate in (*true_fates, "unknown"), transcript
    assert stored <= set(re.findall(r"id\d+", transcript))
    assert may_stay_unknown or "unknown" not in [record.fate for record in final], transcript
    return {record.fate for record in early + final}


def test_records_call_committed_what_postgres_holds(postgres_socket, database):
    fates = set()
    for seed in SEEDS:
        rng = random.Random(seed)
        batches = [STARTUP, *generated.build_postgres_batches(rng)]
        sent = b"".join(batches)
        received = exchange(postgres_socket, sent + pg("X"))
        for (name,) in database.execute("SELECT gid FROM pg_prepared_xacts").fetchall():
            database.execute(f"{rng.choice(('COMMIT', 'ROLLBACK'))} PREPARED '{name}'")
        stored = {each for (each,) in database.execute("DELETE FROM t RETURNING id")}
        turns = list(zip(batches, re.split(rb"(?<=Z\0\0\0\x05[ITE])", received), strict=True))
        fates |= check_fates(turns, stored, rng, may_stay_unknown=b"PREPARE" in sent or b"DO $$" in sent)
    assert fates == {"", "committed", "rolled-back", "abandoned", "partial", "unknown"}


def test_records_call_committed_what_redis_holds(redis_socket):
    fates = set()
    with redis.Redis(unix_socket_path=redis_socket, password=SECRET, decode_responses=True) as client:
        for seed in SEEDS:
            rng = random.Random(seed)
            client.delete("list")
            client.set("text", "a")
            login = resp("HELLO", rng.choice("23"), "AUTH", "default", SECRET)
            sent = login + generated.build_redis_commands(rng) + resp("QUIT")
            turns = [(sent, exchange(redis_socket, sent))]
            stored = set(client.lrange("list", 0, -1))
            fates |= check_fates(turns, stored, rng, may_stay_unknown=b"error(" in sent)
    assert fates == {"", "committed", "rolled-back", "abandoned", "unknown"}


def test_redis_access_follows_the_servers_flags(redis_socket):
    with redis.Redis(unix_socket_path=redis_socket, password=SECRET) as client:
        commands = client.command()
    for flag, access in (("write", "write"), ("readonly", "read")):
        found = [find_access(name.upper()) for name, command in commands.items() if flag in command["flags"]]
        assert set(found) <= {access, "call"}  # a newer server has commands that the table lacks
        assert found.count(access) >= 80


def test_scripts_reply_is_a_value_and_published_message_is_counted(redis_socket):
    scripts = [resp("EVAL", f"return {{{kind}=ARGV[1]}}", "0", "alice is late") for kind in ("ok", "err")]
    sent = resp("HELLO", "3", "AUTH", "default", SECRET) + b"".join(scripts) + resp("MULTI") + scripts[1] + resp("EXEC")
    sent += resp("SUBSCRIBE", "news") + resp("PUBLISH", "news", "alice") + resp("QUIT")
    recorder = Recorder(keeps_values=False)
    records = recorder.talk(sent, exchange(redis_socket, sent))
    assert [record.result for record in records] == ["<value>", "ERR", "OK", "QUEUED", "ERR", "OK", "<value>"]
    assert recorder.count("pushed") == 1


def test_less_common_postgres_messages(postgres_socket, database):
    sent = STARTUP + parse("kept", "UPDATE t SET id = id RETURNING id")
    sent += b"".join(parse(f"s{number}", "") + pg("C", b"S", f"s{number}") for number in range(1_100)) + SYNC
    sent += pg("Q", "COPY t FROM STDIN") + pg("d", b"a\nb\n") + pg("c") + pg("Q", "COPY t TO STDOUT")
    sent += pg("B", "", "kept", bytes(6)) + pg("E", "", b"\0\0\0\1") + pg("E", "", bytes(4)) + SYNC
    sent += pg("Q", "SELECT id, 1e-3 /* a /* b */ ; DELETE */ FROM t") + pg("Q", "LISTEN c; NOTIFY c")
    sent += parse("", "DELETE FROM t") + execute("") + pg("H") + pg("X")
    recorder = Recorder()
    recorder.talk(sent, exchange(postgres_socket, sent))
    assert [(each.text, each.result, each.fate) for each in recorder.close()] == [
        ("COPY t FROM STDIN …", "COPY 2", "committed"),
        ("COPY t TO STDOUT", "COPY 2 …", ""),
        ("UPDATE t SET id = id RETURNING id", "more rows: …", "committed"),
        ("FETCH more rows of t", "UPDATE 1: …", ""),
        ("SELECT id, 1e-3 FROM t", "2 rows: a, 0.001 …", ""),
        ("LISTEN c; NOTIFY c", "NOTIFY", "committed"),
        ("DELETE FROM t", "DELETE 2", "abandoned"),
    ]
    assert recorder.count("pushed") == 1
    assert database.execute("SELECT count(*) FROM t").fetchone() == (2,)
