"""The facts in a request's record. `test_real_servers` compares the fates with real databases."""
# ruff: noqa: S608

import gzip
import struct
import zlib

import pytest

from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.telemetry.reducers.request_groups import RequestGroups, with_requests
from cluster.user_systems.application.patterns import Pattern
from cluster.user_systems.decoding import postgres_fates, transaction
from tests.cluster.user_systems.decoding.conversations import (
    READY,
    SECRET,
    STARTUP,
    SYNC,
    Recorder,
    execute,
    parse,
    pg,
    pg_columns,
    pg_error,
    pg_values,
    post,
    resp,
)

IN_BLOCK = pg("Z", b"T")


def record(request, response=b"", **options):
    """Return the record of a request. A string is SQL."""
    if isinstance(request, str):
        request = STARTUP + pg("Q", request)
    return Recorder(**options).talk(request, response)[-1]


def begin(*statements):
    """Return the recorder of an open transaction in which these statements have succeeded."""
    recorder = Recorder()
    recorder.talk(STARTUP, READY)
    for sql in ("BEGIN", *statements):
        recorder.talk(pg("Q", sql), pg("C", sql.split()[0]) + IN_BLOCK)
    return recorder


def commit(recorder):
    return recorder.talk(pg("Q", "COMMIT"), pg("C", "COMMIT") + READY)


def test_access():
    expected = {
        "SELECT count(*), now(), x::numeric(5, 2) FROM t WHERE id IN (1) FOR NO KEY UPDATE SKIP LOCKED": "read",
        "WITH w (a) AS (SELECT 'delete from t') SELECT \"update\" FROM w FOR UPDATE OF w": "read",
        "COPY (SELECT a FROM t) TO STDOUT": "read",
        "COPY t (a) TO STDOUT": "read",
        "EXPLAIN DELETE FROM t": "read",
        "COPY t (a) FROM STDIN": "write",
        "WITH w AS (DELETE FROM t RETURNING *) SELECT * FROM w": "write",
        "BEGIN; UPDATE t SET a = 1; COMMIT": "write",
        "SELECT * INTO u FROM t": "write",
        "SELECT fetch_job()": "call",
        "SELECT DISTINCT ON (a) fetch_job(a) FROM t": "call",
        'SELECT count(*) FROM app."fetch_job"(1) AS (a int)': "call",
        f"SELECT a FROM t WHERE b = '{'x' * 20_000}'; DELETE FROM t": "call",
        "ROLLBACK TO s": "control",
        "COMMIT PREPARED 'a'": "write",
        "NOTIFY jobs": "write",
        "SELECT pg_notify('jobs', 'J7')": "call",
        resp("PUBLISH", "jobs", "J7"): "write",
        resp("SPUBLISH", "jobs", "J7"): "write",
        resp("SUBSCRIBE", "jobs"): "read",
        resp("config", "set", "maxmemory", "1"): "write",
        resp("CONFIG", "GET", "maxmemory"): "read",
        resp("SCRIPT", "FLUSH"): "write",
        resp("SCRIPT", "EXISTS", "abc"): "read",
        resp("CLIENT", "KILL", "TYPE", "normal"): "write",
        resp("CLUSTER", "SETSLOT", "1", "STABLE"): "write",
        resp("CLUSTER", "SLOTS"): "read",
        resp("SENTINEL", "FAILOVER", "main"): "write",
        resp("SENTINEL", "MASTERS"): "read",
        resp("GET", "PUBLISH"): "read",
        resp("GETDEL", "k"): "write",
        resp("getset", "k", "v"): "write",
        resp("EVALSHA", "abc", "0"): "call",
        resp("JSON.SET", "k"): "call",
        resp("WATCH", "k"): "control",
        post("/a", ""): "write",
        b"GET / HTTP/1.1\r\n\r\n": "read",
    }
    assert {request: record(request).access for request in expected} == expected


def test_long_job_loses_its_timestamps_and_empty_fields_before_its_arguments():
    times = [word for name in "abcde" for word in (f"{name}_at", "2023-11-14T22:13:23.390004Z")]
    job = record(resp("HSET", "job:1", *times, "worker", "", "description", "work('J1008')", *times))
    assert "e_at … … description work('J1008') a_at …" in job.text
    assert not job.is_text_whole


def test_response_is_not_lost_if_its_caller_reads_only_the_status():
    recorder = Recorder()
    recorder.talk(b"POST /orders HTTP/1.1\r\n\r\n", b"HTTP/1.1 201 Created\r\nContent-Length: 9\r\n\r\n")
    assert [(each.result, each.loss) for each in recorder.close()] == [("201", "")]


def test_write_that_changes_nothing_is_empty():
    take_lock = resp("SET", "lock", "1", "NX")
    assert [record(take_lock, reply).is_empty for reply in (b"+OK\r\n", b"$-1\r\n")] == [False, True]


@pytest.mark.parametrize(("tag", "is_empty"), [("MERGE 0", True), ("MERGE 10", False), ("COPY 0", True)])
def test_statement_that_touches_no_row_is_empty(tag, is_empty):
    assert record(f"{tag.split()[0]} t", READY + pg("C", tag) + READY).is_empty == is_empty


@pytest.mark.parametrize(
    ("encoding", "body", "is_empty"),
    [
        (b"gzip", gzip.compress(b"[]\n"), True),
        (b"deflate", zlib.compress(b"null"), True),
        (b"gzip", gzip.compress(b"[7]"), False),
        (b"gzip", b"damaged", False),
    ],
    ids=["gzip", "deflate", "data", "damaged"],
)
def test_compressed_response_can_be_empty(encoding, body, is_empty):
    head = b"HTTP/1.1 200 OK\r\nContent-Encoding: %b\r\nContent-Length: %d\r\n\r\n" % (encoding, len(body))
    answered = record(b"GET /jobs HTTP/1.1\r\n\r\n", head + body)
    assert (answered.result[:3], answered.is_empty) == ("200", is_empty)


@pytest.mark.parametrize(("ended", "remaining"), [("sunsubscribe", "message"), ("unsubscribe", "smessage")])
def test_connection_stays_subscribed_while_it_has_channels_of_either_kind(ended, remaining):
    recorder = Recorder()
    for command, count in (("subscribe", "1"), ("ssubscribe", "1"), (ended, "0")):
        recorder.talk(resp(command, "a"), resp(command, "a", count))
    recorder.talk(b"", resp(remaining, "a", "hi"))
    assert (recorder.count("pushed"), recorder.count("undecoded")) == (1, 0)


def test_error_in_a_preparation_skips_only_its_own_batch():
    sent = parse("a", "selec 1") + parse("skipped", "TABLE s") + SYNC + parse("b", "selec FROM b") + SYNC
    sent += parse("c", "DELETE FROM t WHERE id = $1") + pg("D", b"S", "c") + SYNC
    received = pg_error("first") + READY + pg_error("second") + READY
    received += pg("1") + pg("t", struct.pack("!hi", 1, 23)) + pg("n") + READY
    deletion = execute("c", struct.pack("!i", 7), is_binary=True)
    records = Recorder().talk(STARTUP, READY, sent, received, deletion)
    assert [(each.text, each.result) for each in records] == [
        ("selec 1", "ERROR: first"),
        ("selec FROM b", "ERROR: second"),
        ("DELETE FROM t WHERE id = 7", ""),
    ]


def test_requests_to_one_row_or_key_have_the_same_item():
    expected = {
        ("account", "id = 1"): [
            "SELECT extract(day FROM at), (SELECT 1 FROM u WHERE id = 2) FROM account WHERE id = 1",
            'SELECT "account"."id" FROM "account" WHERE ("account"."id" = 1 AND (a OR b)) LIMIT 21 FOR UPDATE',
            "SELECT * FROM public.account a JOIN u ON u.a = a.id WHERE a.id IN (1) AND u.id = 2",
            "BEGIN; UPDATE account SET balance = 5 WHERE version = 3 AND ID='1'::int RETURNING id; COMMIT",
            "INSERT INTO account (at, id) VALUES (f(2, 3), 1)",
            STARTUP + parse("", "DELETE FROM account WHERE account.id = $2::INTEGER") + execute("", b"9", b"1"),
        ],
        ("stock", "shop = 2 AND sku = a"): [
            "SELECT n FROM stock WHERE sku = 'a' AND shop = 2",
            "UPDATE stock SET n = 4 WHERE shop = 2 AND sku = 'a' AND n = 5",
        ],
        ("account", ""): [
            "SELECT * FROM account WHERE id = 1 AND a OR id = 2",
            "SELECT * FROM account WHERE NOT (a AND id = 1)",
            "SELECT * FROM account WHERE id = 1 + 1",
            "DELETE FROM account WHERE id IN (SELECT a FROM u WHERE b AND id = 1)",
            "INSERT INTO account (id) VALUES (1), (2)",
            f"SELECT * FROM account WHERE token = '{SECRET}'",
        ],
        ("lock:?", "lock:7"): [resp("GET", "lock:7"), resp("SET", "lock:7", "v"), resp("EVALSHA", "a1", "1", "lock:7")],
        ("", ""): ["COMMIT", resp("SCRIPT", "FLUSH"), resp("MULTI") + resp("GET", "k") + resp("EXEC")],
        ("/orders/?", "/orders/7"): [post("/orders/7?a=1", "")],
    }
    for target, requests in expected.items():
        for request in requests:
            assert (record(request).subject, record(request).item) == target, request
            assert record(request, keeps_values=False).item == ""
    assert SECRET not in repr(record(resp("GET", SECRET), passwords=[SECRET]))


def test_text_is_whole_unless_a_value_is_missing():
    columns = ", ".join(f"address_line_{number}" for number in range(30))
    qualified = " AND ".join(f"a_table_with_a_long_name.c{number} = 1::INTEGER" for number in range(10))
    whole = [
        f"INSERT INTO t ({columns}) VALUES ({'1, ' * 29}'A118')",
        f"SELECT {columns} FROM t WHERE {qualified} AND id = 'A118'",
        resp("RPUSH", "q", *(f"A{number}" for number in range(100, 121))),
    ]
    cut = [
        f"INSERT INTO t VALUES ({'12345, ' * 200}'A118')",
        f"UPDATE t SET {'c = 1, ' * 100}d = 2 WHERE id = 'A118' AND {qualified} AND {qualified}",
        STARTUP + parse("", "INSERT INTO t VALUES ($1, $2, $3)") + execute("", b"A118", b" " * 20_000, b"x"),
        resp("RPUSH", "q", *(f"A{number}" for number in range(100, 300))),
        resp("EVAL", "redis.call('set', KEYS[1], 'A119')", "1", "A118"),
        post("/A118", "<a/>", "Content-Type: text/xml\r\n"),
    ]
    assert all("A118" in record(request).text for request in whole + cut)
    assert [request for request in whole + cut if record(request).is_text_whole] == whole
    assert all("…" in record(request).text for request in cut)
    assert record(whole[0]).shape.startswith("INSERT INTO t (address_line_0, ")
    assert not record(resp("SET", "k", "v"), keeps_values=False).is_text_whole
    assert not record(resp("SET", "k", SECRET), passwords=[SECRET]).is_text_whole


def test_result_is_whole_unless_a_value_is_missing():
    row = pg_columns(a=25) + pg("D", pg_values(b"x"))
    records = [
        record("TABLE t", READY + row + pg("C", "SELECT 1") + READY),
        record("TABLE t", READY + row * 2 + pg("C", "SELECT 2") + READY),
        record("TABLE t; END", READY + row + pg("C", "SELECT 1") + pg("C", "COMMIT") + READY),
        record(resp("EXEC"), b"*2\r\n+A118\r\n-ERR no\r\n"),
        record(post("/", ""), b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 1\r\n\r\nx"),
    ]
    assert [each.result for each in records] == ["1 row: x", "2 rows: x …", "COMMIT …", "ERR no …", "200 OK …"]
    assert [each for each in records if each.is_result_whole] == records[:1]


def test_id_in_binary_data_is_shown():
    job = b"\x81\xa5order\xa8order118"  # msgpack
    requests = [
        f"INSERT INTO t VALUES ('\\x{job.hex()}'::bytea)",
        STARTUP
        + pg("P", "", "INSERT INTO t VALUES ($1)", struct.pack("!hi", 1, 17))
        + execute("", job, is_binary=True),
        b"PUT / HTTP/1.1\r\nContent-Type: application/octet-stream\r\nContent-Length: %d\r\n\r\n%b" % (len(job), job),
    ]
    for request in requests:
        assert "order118" in record(request).text
        assert not record(request).is_text_whole


def test_settled_write_names_its_transaction_and_is_counted_once():
    recorder = begin("DELETE FROM t", "SAVEPOINT s", "DELETE FROM t", "ROLLBACK TO s")
    commit(recorder)
    records = recorder.talk(pg("Q", "DELETE FROM t"), pg("C", "DELETE 1") + READY)
    assert [each.transaction for each in records] == [1, 1, 1, 1, 1, 1, 0]
    fates = [(each.fate, each.settled_by) for each in records if each.fate]
    assert fates == [("committed", 6), ("rolled-back", 5), ("committed", 7)]
    assert records[1].ended_us < records[1].settled_us == records[5].ended_us
    known = RequestGroups()
    for event in recorder.events:
        known = with_requests(known, event, {})
    assert sum(group.count for group in known.groups.values()) == len(records)


@pytest.mark.parametrize(
    ("reply", "fate"),
    [
        pytest.param(b"*1\r\n:1\r\n", "committed", id="results"),
        pytest.param(b"*-1\r\n", "rolled-back", id="watched key changed"),
        pytest.param(b"-EXECABORT Transaction discarded\r\n", "rolled-back", id="discarded"),
        pytest.param(b"-ERR upstream failure\r\n", "unknown", id="error from a proxy"),
    ],
)
def test_failed_exec_is_rolled_back_only_if_redis_has_discarded_it(reply, fate):
    queued = (resp("MULTI"), b"+OK\r\n", resp("INCR", "n"), b"+QUEUED\r\n")
    _, write, _ = Recorder().talk(*queued, resp("EXEC"), reply)
    assert (write.text, write.fate) == ("INCR n", fate)


def test_write_is_in_doubt_only_if_a_commit_may_have_arrived():
    fatal = pg_error("shutting down", "FATAL")
    expected = {
        (): "abandoned",
        (pg("Q", "ROLLBACK"),): "abandoned",
        (pg("Q", "DELETE FROM u"),): "abandoned",
        (pg("Q", "DELETE FROM u"), fatal): "rolled-back",
        (pg("Q", "COMMIT"),): "unknown",
        (pg("Q", "COMMIT"), fatal): "unknown",
        (b"garbage",): "unknown",
    }
    for ending, fate in expected.items():
        recorder = begin("DELETE FROM t")
        recorder.talk(*ending)
        assert recorder.close()[1].fate == fate, ending


@pytest.mark.parametrize(
    ("statements", "fields", "fate"),
    [
        (["COMMIT"], ("SFATAL", "C08P01"), "unknown"),
        (["COMMIT"], ("SERROR", "C08P01"), "unknown"),
        (["TABLE t", "COMMIT"], ("SFATAL", "C08P01"), "unknown"),
        (["TABLE t"], ("SFATAL", "C08P01"), "rolled-back"),
        (["COMMIT"], ("SFEHLER", "VERROR", "C23505"), "rolled-back"),
    ],
    ids=["commit", "older pooler", "pipelined commit", "no commit", "the server itself"],
)
def test_write_is_in_doubt_if_a_pooler_gives_up_after_a_commit_was_sent(statements, fields, fate):
    recorder = begin("DELETE FROM t")
    recorder.talk(b"".join(pg("Q", sql) for sql in statements), pg("E", *fields, "Mquery_timeout", ""))
    assert recorder.close()[1].fate == fate


def test_forgotten_write_or_savepoint_gives_an_unknown_fate(monkeypatch):
    monkeypatch.setattr(transaction, "OPEN_WRITES_MAX", 2)
    monkeypatch.setattr(postgres_fates, "_SAVEPOINTS_MAX", 2)
    records = commit(begin(*["DELETE FROM t"] * 3))
    assert [each.fate for each in records[1:4]] == ["unknown", "committed", "committed"]
    records = commit(begin("SAVEPOINT a", "DELETE FROM t", "SAVEPOINT b", "SAVEPOINT c", "ROLLBACK TO a"))
    assert records[2].fate == "unknown"


def test_undecoded_connection_is_counted_once_unless_it_hides_no_work():
    tls = b"\x16\x03\x01"
    cancellation = struct.pack("!iiq", 16, 80877102, 0)
    for source, data, count in (
        ("n2", [tls] * 3, 1),
        (ALL_CLIENTS, [tls], 0),
        ("n2", [cancellation], 0),
        ("n2", [], 0),
    ):
        recorder = Recorder(source=source)
        recorder.talk(*data)
        recorder.reader.read_received(b"", 9)
        recorder.close()
        assert recorder.count("undecoded") == count


def test_old_repro_still_matches_a_corrected_shape():
    sent = {
        "SET a = ?-?": [pg("Q", "UPDATE t SET a = 1e-3")],
        "DELETE c */ FROM t": [pg("Q", "DELETE /* a /* b */ c */ FROM t")],
        "DELETE FROM t": [parse("", "DELETE FROM t RETURNING a") + execute(""), b"", pg("E", "", bytes(4)) + SYNC],
    }
    for pattern, data in sent.items():
        recorder = begin()
        recorder.talk(*data)
        assert Pattern(pattern).matches_in_old_repro(recorder.writes[-1])
        assert not Pattern(pattern).matches(recorder.writes[-1])


def call_function(oid):
    return pg("F", struct.pack("!ih", oid, 0), pg_values(SECRET.encode()), bytes(2))


RETURNED = pg("V", struct.pack("!i", len(SECRET)), SECRET.encode())


@pytest.mark.parametrize(
    ("oid", "response", "expected"),
    [
        (3457, RETURNED, ("FUNCTION lo_from_bytea …", "write", "OK …", "committed")),
        (954, RETURNED, ("FUNCTION loread …", "read", "OK …", "")),
        (16384, RETURNED, ("FUNCTION 16384 …", "call", "OK …", "committed")),
        (964, pg_error("no such object"), ("FUNCTION lo_unlink …", "write", "ERROR: no such object", "rolled-back")),
    ],
    ids=["write", "read", "unknown", "error"],
)
def test_function_call_is_a_request(oid, response, expected):
    [call] = Recorder().talk(STARTUP, READY, call_function(oid), response + READY)
    assert (call.text, call.access, call.result, call.fate) == expected


def test_function_call_shares_the_fate_of_its_transaction():
    recorder = begin()
    opening, call = recorder.talk(call_function(955), RETURNED + IN_BLOCK)
    assert (call.transaction, call.fate) == (opening.id, "open")
    assert commit(recorder)[1].fate == "committed"
