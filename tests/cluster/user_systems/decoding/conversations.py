"""Conversations in each protocol, with the lines that they decode to. Every secret in them contains `SECRET`."""

import struct

from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.requests import RequestLog
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.decoding.connection import ConnectionDecoder

SECRET = "hunter2"
CLIENT, SERVER = "client", "server"


def feed(decoder, chunks):
    feeds = {CLIENT: decoder.feed_client, SERVER: decoder.feed_server}
    return [event for side, data in chunks for event in feeds[side](data)]


def decode(chunks, **options):
    return feed(ConnectionDecoder(**options), chunks)


class Recorder:
    """Follows one connection as a lab does. `talk` and `close` return the latest record of each request."""

    def __init__(self, keeps_values=True, passwords=(), source="n2"):
        self.log = RequestLog(WorkTally(()), is_recording=True, keeps_values=keeps_values, passwords=passwords)
        self.writes = []
        self.events = []
        self.reader = self.log.open(Route(source, "n1.client"), lambda write, _: self.writes.append(write))
        self._now_us = 1

    def talk(self, *data):
        """Send and receive in turn."""
        for side, chunk in alternate(*data):
            if chunk:
                read = self.reader.read_sent if side == CLIENT else self.reader.read_received
                read(chunk, self._now_us)
            self.events += self.log.take(self._now_us)
            self._now_us += 1
        return list({record.id: record for event in self.events for record in event.records}.values())

    def close(self):
        self.reader.close(self._now_us)
        return self.talk(b"")

    def count(self, field):
        return sum(getattr(event, field) for event in self.events)


def list_lines(events):
    """Return `TEXT → RESULT` for each answered request, with `!` before an error."""
    return [f"{each.request.text} → {'!' * each.is_error}{each.result}" for each in events if each.kind == "answered"]


def alternate(*data):
    return [((CLIENT, SERVER)[index % 2], each) for index, each in enumerate(data)]


def resp(*words):
    encoded = [word.encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in encoded)


def post(target, body, headers=""):
    return f"POST {target} HTTP/1.1\r\n{headers}Content-Length: {len(body.encode())}\r\n\r\n{body}".encode()


def pg(kind, *fields):
    body = b"".join(each.encode() + b"\0" if isinstance(each, str) else each for each in fields)
    return kind.encode() + struct.pack("!i", len(body) + 4) + body


def pg_values(*values):
    encoded = (b"\xff" * 4 if each is None else struct.pack("!i", len(each)) + each for each in values)
    return struct.pack("!h", len(values)) + b"".join(encoded)


def parse(name, sql):
    return pg("P", name, sql, b"\0\0")


def execute(name, *values, is_binary=False):
    formats = struct.pack("!hh", 1, is_binary)
    return pg("B", "", name, formats, pg_values(*values), formats) + pg("E", "", bytes(4))


def pg_columns(**types):
    columns = (name.encode() + struct.pack("!x6xi8x", oid) for name, oid in types.items())
    return pg("T", struct.pack("!h", len(types)), *columns)


def pg_error(text, severity="ERROR"):
    return pg("E", f"V{severity}", "C42601", f"M{text}", "")


STARTUP = struct.pack("!ihh", 16, 3, 0) + b"user\0a\0\0"
SSL_REQUEST, GSS_REQUEST = struct.pack("!ii", 8, 80877103), struct.pack("!ii", 8, 80877104)
SYNC, READY = pg("S"), pg("Z", b"I")

# fmt: off
CONVERSATIONS = {
    "postgres-simple": (
        alternate(
            GSS_REQUEST, b"N", SSL_REQUEST, b"N", STARTUP, pg("R", b"\0\0\0\3"), pg("p", SECRET), READY,
            pg("Q", "SELECT *\n  FROM users -- all\n;"),
            pg_columns(id=23, password=25) + pg("D", pg_values(b"7", SECRET.encode())) + pg("C", "SELECT 1") + READY,
            pg("Q", f"ALTER ROLE a PASSWORD '{SECRET}' x"), pg_error(f'syntax error near "{SECRET}"') + READY,
            pg("Q", "COPY t FROM STDIN"), pg("G", bytes(3)),
            pg("d", b"1\n") + pg("c"), pg("C", "COPY 1") + READY + pg("A", bytes(4), "channel", ""),
            pg("Q", "COMMIT"), pg_error("shutting down", "FATAL"),
        ),
        [
            "SELECT * FROM users → 1 row: 7, ***",
            "ALTER ROLE a PASSWORD '***' x → !ERROR: syntax error near ***",
            "COPY t FROM STDIN … → COPY 1",
            "COMMIT → !FATAL: shutting down",
        ],
    ),
    "postgres-extended": (
        alternate(
            STARTUP + parse("s", "SELECT n FROM t WHERE id = $1") + pg("D", b"S", "s") + SYNC,
            READY + pg("1") + pg("t", struct.pack("!hi", 1, 20)) + pg_columns(n=21) + READY,
            execute("s", struct.pack("!q", -5), is_binary=True) + SYNC,
            pg("2") + pg("D", pg_values(b"\0\x09")) + pg("C", "SELECT 1") + READY,
            parse("", "INSERT INTO t (a, token) VALUES ($1, $2)") + execute("", b"x", SECRET.encode())
            + execute("", b"y", None) + execute("", b"z", b"33") + SYNC,
            pg("C", "INSERT 0 1") + pg_error("null value") + READY,
            parse("", "DELETE FROM t") + execute("") + SYNC, pg("C", "DELETE 1") + pg_error("at commit") + READY,
            parse("", "COPY t FROM STDIN") + execute("") + SYNC, pg("G", bytes(3)),
            pg("c") + SYNC, pg("C", "COPY 0") + READY,
            execute("s", b"1") + pg("H"), pg("C", "SELECT 0"),
        ),
        [
            "SELECT n FROM t WHERE id = -5 → 1 row: 9",
            "INSERT INTO t (a, token) VALUES ('x', '***') → INSERT 0 1",
            "INSERT INTO t (a, token) VALUES ('y', NULL) → !ERROR: null value",
            "INSERT INTO t (a, token) VALUES ('z', 33) → !skipped",
            "DELETE FROM t → !ERROR: at commit",
            "COPY t FROM STDIN … → COPY 0",
            "SELECT n FROM t WHERE id = 1 → 0 rows",
        ],
    ),
    "resp2": (
        alternate(
            f'AUTH {SECRET}\r\n\r\nset k "v"\n'.encode(), b"+OK\r\n+OK\r\n",
            resp("MULTI") + resp("INCR", "n:1") + resp("GET", "k") + resp("EXEC"),
            b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n$-1\r\n",
            resp("EVAL", "return redis.call('del', KEYS[1])", "1", "lock", "me"), b":0\r\n",
            resp("LRANGE", "q", "0", "1"), resp("message", "\x1b[2J"),
            resp("SUBSCRIBE", "a", "b") + resp("PING") + resp("UNSUBSCRIBE") + resp("GET", "api_token"),
            resp("subscribe", "a", "1") + resp("message", "a", "x") + resp("subscribe", "b", "2") + resp("pong")
            + resp("unsubscribe", "a", "1") + resp("unsubscribe", "b", "0") + b"$7\r\n%b\r\n" % SECRET.encode(),
        ),
        [
            "AUTH *** → OK", "SET k v → OK",
            "MULTI → OK", "INCR n:1 → QUEUED", "GET k → QUEUED", "EXEC (INCR n:?, GET k) → [1, nil]",
            "EVAL <del> lock me → 0",
            "LRANGE q 0 1 → [message, \\u001b[2J]",
            "SUBSCRIBE a b → OK", "PING → [pong]", "UNSUBSCRIBE → OK", "GET api_token → ***",
        ],
    ),
    "resp3": (
        alternate(
            resp("HELLO", "3", "AUTH", "default", SECRET), b"-ERR unknown command 'HELLO' '%b'\r\n" % SECRET.encode(),
            resp("HGETALL", "h") + resp("GET", "k") + resp("SUBSCRIBE", "a") + resp("INFO"),
            b">2\r\n+invalidate\r\n*1\r\n+k\r\n%2\r\n+a\r\n,1.5\r\n+password\r\n+" + SECRET.encode()
            + b"\r\n|1\r\n+ttl\r\n:1\r\n_\r\n>3\r\n+subscribe\r\n+a\r\n:1\r\n=6\r\ntxt:up\r\n",
        ),
        [
            "HELLO 3 *** → !ERR unknown command …",
            "HGETALL h → [a, 1.5, password, ***]",
            "GET k → nil", "SUBSCRIBE a → OK", "INFO → up",
        ],
    ),
    "http": (
        alternate(
            post("/charges", '{"order": "5ae301"}', f"Authorization: Basic {SECRET}\r\nIdempotency-Key: k1\r\n")
            + b"HEAD / HTTP/1.1\r\nCookie: %b\r\n\r\n" % SECRET.encode(),
            b"HTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n1;x\r\no\r\n1\r\nk\r\n0\r\nA: b\r\n\r\n"
            b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n",
            b"PUT /a HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n", b"HTTP/1.1 100 Continue\r\n\r\n",
            b"hi", b"HTTP/1.1 204 No Content\r\n\r\n",
            b"PUT /b HTTP/1.1\r\nContent-Length: 2\r\n\r\n", b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n",
            b"hiGET /token HTTP/1.0\r\n\r\n", b"HTTP/1.0 200 OK\r\n\r\n%b\n" % SECRET.encode(),
            b"", b"",
        ),
        [
            'POST /charges {"order": "5ae301"} (idempotency key k1) → 201 ok',
            "HEAD / → 200 OK", "PUT /a hi → 204 No Content", "PUT /b … → !413 Too Large", "GET /token → 200 ***",
        ],
    ),
}
# fmt: on
