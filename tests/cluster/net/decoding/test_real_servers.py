"""The traffic between real clients and real servers."""

from __future__ import annotations

import os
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

from tests.cluster.net.decoding.conversations import CLIENT, SECRET, SERVER, decode, list_lines
from tests.programs import require

pytestmark = pytest.mark.processes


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


@pytest.fixture
def folder():
    """A directory with a path that is short enough for a socket, and that another account can reach."""
    with tempfile.TemporaryDirectory(dir="/tmp") as path:
        yield path


def test_psycopg_and_postgres(folder):
    postgres = Path(require("postgres")).resolve()
    options = {"cwd": folder, "user": "nobody" if os.geteuid() == 0 else None}  # PostgreSQL refuses to run as root
    Path(folder, "password").write_text(SECRET)
    for path in (folder, f"{folder}/password") if options["user"] else ():
        shutil.chown(path, options["user"])
    initdb = [
        postgres.with_name("initdb"),
        "-N",
        "--no-locale",
        "-Uapp",
        "-Ascram-sha-256",
        "--pwfile=password",
        "data",
    ]
    subprocess.run(initdb, check=True, capture_output=True, **options)
    with (
        run_server([postgres, "-D", "data", "-h", "", "-k", folder, "-p", "5432"], "ready to accept", **options),
        record_connection(f"{folder}/.s.PGSQL.5432") as (port, chunks),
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
        with record_connection(f"{folder}/.s.PGSQL.5432") as (port, refused), pytest.raises(psycopg.OperationalError):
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


def test_redis_py_and_redis(folder):
    command = [require("redis-server"), "--port", "0", "--unixsocket", f"{folder}/s", "--requirepass", SECRET]
    with (
        run_server(command, "ready to accept", cwd=folder),
        record_connection(f"{folder}/s") as (port, chunks),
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
