"""An adapter that runs the lin-kv workload against PostgreSQL: postgres_adapter.py CONNINFO TABLE

It creates TABLE at the first request. Needs psycopg 3, which is in faultline's `postgres` extra.
"""

from __future__ import annotations

import json
import queue
import sys
import threading
from typing import Any

try:
    import psycopg
    from psycopg import sql
except ImportError:
    sys.exit("psycopg is not installed; run pip install 'psycopg[binary]', or pass -w none to run without a workload")

Body = dict[str, Any]
Connection = psycopg.Connection[tuple[Any, ...]]

# Every error code except CRASH promises that the request had no effect.
NOT_SUPPORTED = 10
TEMPORARILY_UNAVAILABLE = 11
CRASH = 13
ABORT = 14
KEY_DOES_NOT_EXIST = 20
PRECONDITION_FAILED = 22

# The SQLSTATE classes and codes that mean a rollback: invalid data, a constraint, a read-only server, a serialization
# failure, a deadlock, a missing privilege and a lock timeout. Others can follow a commit, as a shutdown (57P01) and
# "statement completion unknown" (40003) can.
ROLLED_BACK = ("22", "23", "25", "40000", "40001", "40002", "40P01", "42", "55P03")

CONNECTIONS_MAX = 32
STATEMENTS = {
    "create": "CREATE TABLE IF NOT EXISTS {} (key text PRIMARY KEY, value text NOT NULL)",
    "read": "SELECT value FROM {} WHERE key = %(key)s",
    "write": "INSERT INTO {} VALUES (%(key)s, %(value)s) ON CONFLICT (key) DO UPDATE SET value = excluded.value",
    "cas": "UPDATE {} SET value = %(to)s WHERE key = %(key)s AND value = %(from)s",
}


def build_error(code: int, cause: object) -> Body:
    return {"type": "error", "code": code, "text": str(cause).partition("\n")[0]}


def decode_value(stored: Any) -> Any:
    try:
        return json.loads(stored)
    except (TypeError, ValueError, RecursionError):  # another client has changed the row
        return str(stored)


class Adapter:
    """Runs each request in its own thread, because a commit can block for as long as a partition lasts."""

    def __init__(self, conninfo: str, table: str) -> None:
        self._conninfo = conninfo
        self._statements = {name: sql.SQL(text).format(sql.Identifier(table)) for name, text in STATEMENTS.items()}
        self._idle: queue.SimpleQueue[Connection] = queue.SimpleQueue()
        self._slots = threading.Semaphore(CONNECTIONS_MAX)
        self._output_lock = threading.Lock()

    def run(self) -> None:
        for line in sys.stdin:
            message = json.loads(line)
            kind = message["body"]["type"]
            if kind == "init":
                self._respond(message, {"type": "init_ok"})
            elif kind not in ("read", "write", "cas"):
                self._respond(message, build_error(NOT_SUPPORTED, "only the lin-kv workload is supported"))
            elif self._slots.acquire(blocking=False):
                threading.Thread(target=self._serve, args=(message,), daemon=True).start()
            else:
                self._respond(message, build_error(TEMPORARILY_UNAVAILABLE, "all connections are busy"))

    def _respond(self, request: Body, body: Body) -> None:
        body["in_reply_to"] = request["body"]["msg_id"]
        with self._output_lock:
            sys.stdout.write(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}) + "\n")
            sys.stdout.flush()

    def _serve(self, message: Body) -> None:
        response = self._execute(message["body"])
        self._slots.release()
        self._respond(message, response)

    def _execute(self, request: Body) -> Body:
        try:
            connection = self._take_connection()
        except psycopg.Error as error:
            return build_error(TEMPORARILY_UNAVAILABLE, error)
        warnings: list[str | None] = []

        def collect_warning(notice: psycopg.errors.Diagnostic) -> None:
            if notice.severity_nonlocalized == "WARNING":
                warnings.append(notice.message_primary)

        connection.add_notice_handler(collect_warning)
        try:
            response = self._query(connection, request)
        except psycopg.Error as error:
            response = build_error(ABORT if (error.sqlstate or "").startswith(ROLLED_BACK) else CRASH, error)
        connection.remove_notice_handler(collect_warning)
        if warnings:
            # A commit whose wait for synchronous replication is cancelled succeeds with only a warning, which has no
            # SQLSTATE of its own. A failover can still lose that commit.
            response = build_error(CRASH, warnings[0])
        if not connection.closed:
            self._idle.put(connection)
        return response

    def _take_connection(self) -> Connection:
        try:
            return self._idle.get_nowait()
        except queue.Empty:
            connection = psycopg.connect(self._conninfo, autocommit=True, connect_timeout=2)
            connection.execute("SET client_min_messages = warning")  # the server's setting could hide warnings
            return connection

    def _query(self, connection: Connection, request: Body) -> Body:
        kind = request["type"]
        arguments = {name: json.dumps(value) for name, value in request.items()}
        try:
            cursor = connection.execute(self._statements[kind], arguments)
        except psycopg.errors.UndefinedTable:
            with connection.transaction():
                connection.execute("SELECT pg_advisory_xact_lock(0)")  # concurrent CREATE TABLE statements conflict
                connection.execute(self._statements["create"])
            cursor = connection.execute(self._statements[kind], arguments)
        if kind == "read":
            row = cursor.fetchone()
            if row is None:
                return build_error(KEY_DOES_NOT_EXIST, "no such key")
            return {"type": "read_ok", "value": decode_value(row[0])}
        if not cursor.rowcount:
            return build_error(PRECONDITION_FAILED, "the key does not have the expected value")
        return {"type": f"{kind}_ok"}


if __name__ == "__main__":
    Adapter(sys.argv[1], sys.argv[2]).run()
