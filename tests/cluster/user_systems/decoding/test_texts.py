"""The text and shape of single requests."""
# ruff: noqa: S608

import json
import random
import uuid
import xmlrpc.client
from urllib.parse import quote

import pytest

from cluster.user_systems.application.patterns import Pattern, Write
from tests.cluster.user_systems.decoding.conversations import (
    CLIENT,
    READY,
    SECRET,
    STARTUP,
    Recorder,
    decode,
    pg,
    pg_columns,
    pg_values,
    post,
    resp,
)


def query(sql):
    return STARTUP + pg("Q", sql)


def decode_request(data, **options):
    [event] = decode([(CLIENT, data)], **options)
    return event.request


def test_shape_is_the_same_for_any_id():
    rng = random.Random(0)
    numbers = [rng.getrandbits(128) for _ in range(50)]
    ids = ["7", "abcdef", "a@example.com", "1798801249.1", "-qXZtw_LmnoPQrstuv", *(f"{n:x}"[:6] for n in numbers)]
    for each in [*ids, *(str(uuid.UUID(int=n)) for n in numbers)]:
        rows = ", ".join([f"('{each}', -1.5, NULL)"] * rng.randint(1, 3))
        shapes = {
            post(f"/v1/orders/{each}/pay?at={each}", each): "POST /v1/orders/?/pay",
            resp("set", f"lock:{each}", each): "SET lock:?",
            resp("EVALSHA", "c3f8721cbb97", "1", f"job:{each}", each): "EVALSHA c3f8721 job:?",
            resp("EVALSHA", "c3f8721cbb97", "0", each): "EVALSHA c3f8721",
            resp("EVALSHA", "c3f8721cbb97", "1", "jobs", "ack", each): "EVALSHA c3f8721 jobs (ack)",
            resp("EVALSHA", "c3f8721cbb97", "1", "ack", "alice", each): "EVALSHA c3f8721 ack",
            resp("MSETEX", "1", f"job:{each}", "v", "EX", "10"): "MSETEX job:?",
            resp("ZUNION", "2", f"due:{each}", "late"): "ZUNION due:?",
            resp("XREADGROUP", "GROUP", "g", each, "STREAMS", "jobs", ">"): "XREADGROUP jobs",
            query(f"INSERT INTO t2 VALUES {rows} /* {each} */"): "INSERT INTO t2 VALUES (?)",
            query(f'SAVEPOINT "s{rng.randrange(999)}_x1"'): "SAVEPOINT ?",
        }
        assert [decode_request(data).shape for data in shapes] == list(shapes.values())


@pytest.mark.parametrize(
    ("document", "operation"),
    [
        ({"jsonrpc": "2.0", "method": "web3_sha3"}, "web3_sha3"),
        ({"params": {"method": "card"}, "method": "tools/call", "id": 1}, "tools/call"),
        ({"jsonrpc": "2.0", "method": "upload", "params": ["x" * 20_000]}, "upload"),
        ([{"jsonrpc": "2.0", "method": name} for name in ("quote", "charge", "quote")], "charge, quote"),
        ({"query": "query A { a } mutation B { b }", "operationName": "B"}, "B"),
        ({"operationName": None, "query": "# pays\nmutation Pay($n: Int) { charge(n: $n) }"}, "Pay"),
        ({"query": 'mutation ($to: In = {a: "b"}) {\n first: charge(to: $to) }'}, "charge"),
        ({"query": "fragment F on Order { lines { n } }\nquery Orders { orders { ...F } }"}, "Orders"),
        ({"query": "{order(id: 7) {total}}", "variables": {"query": "{other}"}}, "order"),
        ({"operationName": "Feed_20240117", "extensions": {"persistedQuery": {}}}, "Feed_?"),
        ({"id": 7, "method": "card"}, ""),
        ({"log": {"jsonrpc": "2.0", "method": "charge"}}, ""),
        ({"query": "mutation testing"}, ""),
        ({"query": '{"match": "shoes"}'}, ""),
        ({"query": '{job="api"}'}, ""),
        ({"query": {"match": {"title": "shoes"}}}, ""),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_shape_has_the_operation_of_json_rpc_or_graphql(document, operation):
    request = decode_request(post("/api", json.dumps(document)))
    assert request.shape == (f"POST /api ({operation})" if operation else "POST /api")
    assert request.text.startswith(request.shape)


XML = "Content-Type: text/xml\r\n"


@pytest.mark.parametrize(
    ("body", "shape"),
    [
        (xmlrpc.client.dumps((SECRET,), "bank.charge"), "POST /api (bank.charge)"),
        (xmlrpc.client.dumps(("x" * 20_000,), "upload"), "POST /api (upload)"),
        ("\ufeff<!-- a --><methodCall>\n <methodName> charge </methodName>", "POST /api (charge)"),
        (
            xmlrpc.client.dumps(([{"methodName": "quote"}, {"methodName": "charge"}],), "system.multicall"),
            "POST /api (charge, quote)",
        ),
        (xmlrpc.client.dumps(({"methodName": SECRET},), "store"), "POST /api (store)"),
        (xmlrpc.client.dumps((), "made_up"), "POST /api (***)"),
        ("<log><methodCall><methodName>charge</methodName></methodCall></log>", "POST /api"),
    ],
    ids=["call", "long", "prolog", "batch", "argument", "secret", "nested"],
)
def test_shape_has_the_method_of_xml_rpc_and_the_text_has_no_values(body, shape):
    request = decode_request(post("/api", body, XML), passwords=("made_up",))
    assert (request.shape, request.text) == (shape, f"{shape} …")


ENVELOPE = f"<?xml version='1.0'?><s:Envelope><s:Header/><s:Body>\n<b:pay n='1'>{SECRET}</b:pay></s:Body></s:Envelope>"


@pytest.mark.parametrize(
    ("header", "body", "operation"),
    [
        ("X-Amz-Target: DynamoDB_20120810.PutItem", "{}", "DynamoDB.PutItem"),
        ("x-amz-target: com.amazonaws.v20131101.CloudTrail_20131101.ListTagsV2", "{}", "CloudTrail.ListTagsV2"),
        ("X-Amz-Target: Bank.made_up", "{}", "Bank.***"),
        ("X-Amz-Target: Bank.Call", '{"jsonrpc": "2.0", "method": "charge"}', "charge"),
        (f'{XML}SOAPAction: "http://tempuri.org/IBank/Charge"', ENVELOPE, "IBank.Charge"),
        (f'{XML}SOAPAction: "http://me:{SECRET}@bank/Charge?key={SECRET}"', ENVELOPE, "Charge"),
        (f"{XML}SOAPAction: urn:bank#Charge", ENVELOPE, "bank.Charge"),
        (f'{XML}SOAPAction: ""', ENVELOPE, "pay"),
        ('Content-Type: application/soap+xml; action="urn:Charge"; charset=utf-8', ENVELOPE, "Charge"),
        ("Accept: */*", "Action=SendMessage&Version=2012-11-05", "SendMessage"),
        ("Accept: */*", "Action=alice&Version=2", ""),
    ],
    ids=range(11),
)
def test_shape_has_the_action_of_aws_or_soap(header, body, operation):
    request = decode_request(post("/", body, f"{header}\r\n"), passwords=("made_up",))
    assert request.shape == (f"POST / ({operation})" if operation else "POST /")
    assert (request.coarse_shape or request.shape) == "POST /"
    assert SECRET not in request.text


def test_graphql_operation_can_be_in_the_url_or_be_the_whole_body():
    assert decode_request(b"GET /api?query=%7Borders%7Bid%7D%7D HTTP/1.1\r\n\r\n").shape == "GET /api (orders)"
    assert decode_request(b"GET /api?query=shoes HTTP/1.1\r\n\r\n").shape == "GET /api"
    bare = post("/api", "mutation Pay { charge }", "Content-Type: application/graphql\r\n")
    assert decode_request(bare).shape == "POST /api (Pay)"


@pytest.mark.parametrize(
    "data",
    [
        query(f"CREATE ROLE a PASSWORD E'\\'{SECRET}'"),
        query(f"ALTER ROLE a PASSWORD $x$'{SECRET}$x$"),
        query(f"ALTER ROLE a PASSWORD '{SECRET}{'x' * 20_000}'"),
        query(f"UPDATE users SET hash = crypt('{SECRET}', salt)"),
        query(f"INSERT INTO users (a, password) VALUES (f(1, 2), 'x'), ('b', '{SECRET}')"),
        query(f"INSERT INTO users (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET password = lower('{SECRET}')"),
        query(f"""SELECT 1 FROM auth_token WHERE "auth_token"."key" = '{SECRET}'"""),
        query(f"CREATE SUBSCRIPTION s CONNECTION 'host=a password={SECRET}'"),
        resp("auth", "user", SECRET),
        resp("ACL", "SETUSER", "a", f">{SECRET}"),
        resp("CONFIG", "SET", "requirepass", SECRET),
        resp("MIGRATE", "host", "1", "k", "0", "5", "AUTH2", "user", SECRET),
        resp("SET", "url", f"redis://:{SECRET}@host"),
        post(f"/a?access_token={SECRET}&key={SECRET}", ""),
        post(f"http://user:{SECRET}@host/reset-password/{SECRET}", ""),
        post("/a", f"user%5Bpassword%5D=a,{SECRET}&b=1"),
        post("/a", json.dumps({"apiKey": f'a", {SECRET}', "secrets": [1, SECRET]}, indent=2)),
        post("/a", json.dumps({"body": json.dumps({"token": f"a {SECRET}"})})),
        post("/a", f'["Bearer {SECRET}", "eyJhbGciOiJ9.e30.{SECRET}"]'),
        post("/a", json.dumps({"pem": f"-----BEGIN EC PRIVATE KEY-----\n{SECRET}\n-----END EC PRIVATE KEY-----"})),
        post("/a", json.dumps({"passcode": SECRET})),
        post("/login", SECRET),
        post("/a", SECRET, "Content-Type: multipart/form-data\r\n"),
    ],
    ids=lambda _: "",
)
def test_secret_is_masked(data):
    assert SECRET not in repr(decode_request(data))


def test_known_password_is_masked_anywhere():
    assert decode_request(resp("SET", "k", SECRET), passwords=[SECRET]).text == "SET k ***"


@pytest.mark.parametrize(
    ("path", "shape"),
    [
        ("/caf%C3%A9/daily%20menu", "/caf%C3%A9/daily%20menu"),
        ("/%e4%b8%ad%F0%9F%98%80/a%2Fb/order%2017", "/%e4%b8%ad%F0%9F%98%80/a%2Fb/order%20?"),
        ("/users/ann%2Bshop%40example.com/Jos%C3%A97", "/users/?/?"),
        ("/caf%E9/%E0%80%80/%3Cb%3E%1B/half%/7", "/caf%E9/%E0%80%80/%3Cb%3E%1B/half%/?"),
    ],
)
def test_percent_encoded_path_is_shown_as_it_was_sent(path, shape):
    request = decode_request(post(path, ""))
    assert (request.text, request.shape, request.subject) == (f"POST {path}", f"POST {shape}", shape)


@pytest.mark.parametrize("pattern", ["/caf%C3%A9/order%20?/pay", "/caf%C3%A9/order%2018/pay", "/café/order 18/pay"])
def test_pattern_matches_a_percent_encoded_path(pattern):
    assert Pattern(pattern).matches(Write.from_requests([decode_request(post("/caf%C3%A9/order%2017/pay", ""))], None))
    assert not Pattern(pattern).matches_shapes([decode_request(post("/caf%C3%A8/order%2017/pay", "")).shape])


@pytest.mark.parametrize(
    ("path", "stored"), [("/daily%20menu", "POST /daily%?"), ("/a%2Fb/ann%40example.com/7", "POST /a%?/?/?")]
)
def test_stored_repro_still_finds_a_percent_encoded_path(path, stored):
    request = decode_request(post(path, ""))
    assert request.coarse_shape == stored  # the key of a point is computed from it
    assert Pattern(stored).matches_in_repro_13(Write.from_requests([request], None))


def test_percent_encoded_token_without_a_digit_is_masked():
    assert decode_request(post("/reset-password/xy%2Bz%3D", "")).text == "POST /reset-password/***"


@pytest.mark.parametrize("password", ["open sesame 42", "open-sesame-42"])
def test_shape_has_no_part_of_a_password_that_ends_like_an_id(password):
    path = f"/doors/{quote(password)}"
    request = decode_request(post(path, ""), passwords=[password])
    assert (request.text, request.shape, request.subject) == ("POST /doors/***", "POST /doors/***", "/doors/***")
    assert "open" not in request.coarse_shape
    other = decode_request(post(path.replace("42", "7"), ""), passwords=[password])
    assert other.shape == f"POST {path.replace('42', '?')}"


def test_values_beside_a_secret_remain():
    sql = "UPDATE t SET password = {}, fencing_token = 33 WHERE author = 'ann' LIMIT 1"
    assert decode_request(query(sql.format("'x'"))).text == sql.format("'***'")
    assert decode_request(post("/a", "password=x&order=7")).text == "POST /a password=***&order=7"


@pytest.mark.parametrize(("table", "shown"), [("authtoken_token", "***"), ("settings", SECRET)])
def test_generic_column_is_a_secret_if_its_table_is_named_like_one(table, shown):
    sql = "INSERT INTO {} (user_id, key) VALUES ('U1', '{}') RETURNING user_id, key"
    row = pg_columns(user_id=25, key=25) + pg("D", pg_values(b"U1", SECRET.encode()))
    [record] = Recorder().talk(query(sql.format(table, SECRET)), READY + row + pg("C", "INSERT 0 1") + READY)
    assert record.text == sql.format(table, shown)
    assert record.result == f"INSERT 0 1: U1, {shown}"


def test_long_request_keeps_what_identifies_it():
    job = json.dumps({"body": "x" * 500, "task": "send", "id": "5ae301", "root_id": "5ae301"})
    assert decode_request(resp("LPUSH", "q", job)).text == 'LPUSH q {"task": "send", "id": "5ae301", …}'
    columns = ", ".join(f'"t"."c{number}"' for number in range(50))
    assert decode_request(query(f"SELECT {columns} FROM t WHERE id = 7")).text == "SELECT t.c0, … FROM t WHERE id = 7"


def test_job_after_many_script_arguments_keeps_its_own_arguments():
    worker, job_id, message_id = (str(uuid.UUID(int=number)) for number in range(3))
    job = json.dumps({"actor_name": "refund", "args": ["F107"], "redis_message_id": job_id, "message_id": message_id})
    start = f"EVALSHA fdacc35 1 dramatiq enqueue 1700000004290 default {worker} 60000 604800000 0 3996"
    text = decode_request(resp(*start.split(), job_id, job)).text
    assert ' 3996 … {"actor_name": "refund", "args": ["F107"], ' in text


def test_only_setup_and_health_checks_are_routine():
    routine = [query("select 1"), query("SET x = 1"), resp("PING"), b"GET /healthz HTTP/1.1\r\n\r\n"]
    work = [query("select 1 from t"), query("SET x = 1; DELETE FROM t"), resp("SET", "k", "v"), post("/ready", "")]
    assert [data for data in routine + work if decode_request(data).is_routine] == routine


HOUSEKEEPING = {
    "asyncpg's pool": query("SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;"),
    "asyncpg's setting": query("SELECT current_setting('jit') AS cur, set_config('jit', 'off', false) AS new"),
    "asyncpg's types": query(
        "WITH RECURSIVE tree(oid) AS (SELECT oid FROM (SELECT * FROM pg_catalog.pg_type) t) SELECT * FROM tree"
    ),
    "psycopg's pool": query(""),
    "psycopg's types": query("SELECT t.oid FROM pg_type t JOIN pg_namespace ns ON typnamespace = ns.oid"),
    "SQLAlchemy": query("select pg_catalog.version()"),
    "a ping in a transaction": query("BEGIN; SELECT 1 AS one; ROLLBACK"),
    "a listener": query("LISTEN jobs"),
    "a script's source": resp("SCRIPT", "LOAD", "return 1"),
    "a cluster client": resp("CLUSTER", "SLOTS"),
    "a sentinel client": resp("SENTINEL", "get-master-addr-by-name", "main"),
    "a subscriber": resp("SUBSCRIBE", "jobs"),
    "a ping in MULTI": resp("MULTI") + resp("PING") + resp("EXEC"),
    "GraphQL": post("/graphql", '{"query": "{__typename}"}'),
}
WORK = {
    "a read after a setting": query("RESET ALL; SELECT * FROM orders"),
    "a function": query("SELECT fetch_job()"),
    "a function's rows": query("SELECT * FROM fetch_job()"),
    "a lock": query("SELECT pg_try_advisory_lock(7)"),
    "a table named like a catalog": query("SELECT * FROM pg_search_documents"),
    "a join with a catalog": query("SELECT * FROM pg_class JOIN (SELECT * FROM orders) o ON true"),
    "a shadowed table": query("WITH jobs AS (SELECT * FROM jobs) SELECT * FROM jobs"),
    "a copy of a catalog": query("SELECT * INTO saved FROM pg_class"),
    "an unseen end": query(f"SELECT now(), '{'x' * 20_000}' FROM orders"),
    "a change of a setting": resp("CONFIG", "SET", "maxmemory", "1"),
    "a read in MULTI": resp("MULTI") + resp("PING") + resp("GET", "k") + resp("EXEC"),
}


def test_housekeeping_of_clients_and_pools_shows_no_work():
    working = []
    for name, data in (HOUSEKEEPING | WORK).items():
        if any(event.request.shows_work for event in decode([(CLIENT, data)])):
            working.append(name)
    assert working == list(WORK)
