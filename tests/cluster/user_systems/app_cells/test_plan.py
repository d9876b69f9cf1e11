"""Which cells a baseline gets, and that each strikes exactly its own request."""

# ruff: noqa: S608 - no statement here is ever run

import hashlib

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.user_systems.app_cells.plan import build_plan
from cluster.user_systems.app_cells.runs import Fault
from cluster.user_systems.application.points import compute_key
from tests.cluster.user_systems.app_cells.traffic import FILE, USER, WORKER, Traffic, find_cell
from tests.cluster.user_systems.decoding.conversations import post, resp

DEBIT = "UPDATE accounts SET balance = balance - 1 WHERE id = 7"


def trade(traffic):
    for number in range(5):
        traffic.transact(DEBIT, f"INSERT INTO orders VALUES ({number})")
        traffic.transact(DEBIT, f"DELETE FROM carts WHERE id = {number}")
    return traffic


def test_transaction_is_one_row_and_long_faults_run_last():
    plan = trade(Traffic()).plan()
    assert [row.name for row in plan.rows] == [
        "INSERT INTO orders VALUES (?) +1; COMMIT",
        "DELETE FROM carts WHERE id = ? +1; COMMIT",
        "restart",
    ]
    columns = [cell.column for cell in plan.cells]
    quick = [*["response lost"] * 2, *["request lost", "crash"] * 2, "crash", *["reset"] * 4]
    assert columns == [*quick, *["response late", "pause", "pause"] * 2]
    assert (plan.request_count, plan.kind_count, plan.gaps) == (10, 2, ())


def test_lost_responses_to_recurring_writes_run_first():
    def send(path, source):
        request = f"POST {path} HTTP/1.1\r\nContent-Length: 0\r\n\r\n"
        traffic.talk(request.encode(), b"HTTP/1.1 204 OK\r\n\r\n", source=source)

    traffic = Traffic()
    traffic.call("SET", "started", "1")
    for _ in range(3):
        traffic.call("GET", "price", reply=b"$1\r\n7\r\n")
        traffic.call("SET", "heartbeat", "1")
        send("/orders", USER)
        traffic.transact(DEBIT)
        send("/charges", WORKER)
    assert [cell.describe() for cell in traffic.plan().cells[:6]] == [
        "worker to db: POST /charges: response lost",
        "worker to db: UPDATE accounts; COMMIT: response lost",
        "user to db: POST /orders: response lost",
        "worker to db: SET heartbeat: response lost",
        "worker to db: SET started: request lost",
        "worker to db: SET started: response lost",
    ]


def test_lost_commit_strikes_only_its_own_transaction_and_leaves_its_writes_uncommitted():
    [cell] = trade(Traffic()).plan("carts … request lost").cells
    run = trade(Traffic(cell.fault)).finish()
    lost = [each for each in run.requests if each.loss]
    assert [(each.text, each.loss) for each in lost] == [("COMMIT", "request")]
    abandoned = [each.text for each in run.requests if each.fate == "abandoned"]
    assert abandoned == [DEBIT, "DELETE FROM carts WHERE id = 2"]


def test_second_pause_of_a_transaction_strikes_after_its_first_statement():
    [cell] = trade(Traffic()).plan("carts … first statement").cells
    assert [text for _, text in trade(Traffic(cell.fault)).struck] == [DEBIT]


LOCK = "SELECT balance FROM accounts WHERE id = 7 FOR UPDATE"
CREDIT = "INSERT INTO credits VALUES (7)"
NOTE = "INSERT INTO notes VALUES (7)"


@pytest.mark.parametrize(
    ("statements", "resets"),
    [
        ([LOCK], {}),
        ([DEBIT], {"1st": DEBIT}),
        ([LOCK, DEBIT], {"1st": LOCK}),
        ([LOCK, NOTE, DEBIT, LOCK, CREDIT], {"1st": LOCK, "2nd": NOTE, "3rd": DEBIT}),
        ([DEBIT] * 9, {"1st": DEBIT}),
    ],
    ids=["read only", "one write", "lock", "several writes", "loop"],
)
def test_transaction_is_reset_after_begin_and_its_first_statement_and_between_its_writes(statements, resets):
    def run(fault=None):
        traffic = Traffic(fault)
        traffic.transact(*statements)
        return traffic

    struck = {}
    for cell in run().plan().cells:
        if cell.column == "reset":
            [(_, struck[cell.describe().split()[-2]])] = run(cell.fault).struck
    assert struck == (resets and {"after": "BEGIN", **resets})


def test_reads_lose_no_request_and_drivers_are_never_stopped():
    traffic = Traffic()
    for _ in range(2):
        traffic.call("GET", "price", reply=b"$1\r\n7\r\n")
    traffic.call("SET", "price", "8", source=USER)
    assert {cell.describe() for cell in traffic.plan().cells} == {
        "user to db: SET price: request lost",
        "user to db: SET price: response lost",
        "user to db: SET price: response late",
        "worker to db: GET price: response lost",
        "worker to db: GET price: response late",
        "worker to db: GET price: crash",
        "worker to db: GET price: pause",
        "restart of db",
    }


@pytest.mark.parametrize("nothing", [b"$-1\r\n", b":0\r\n"], ids=["nil", "a reply that does not look empty"])
@pytest.mark.parametrize("column", ["response lost", "response late", "crash", "pause"])
def test_poll_is_struck_when_it_finds_work_even_if_that_comes_later_than_in_the_baseline(nothing, column):
    def poll(traffic, empty_count):
        for _ in range(empty_count):
            traffic.call("FCALL", "take", "0", reply=nothing)
        traffic.call("RPUSH", "jobs", "J7", source=USER)
        found_us = traffic.call("FCALL", "take", "0", reply=b"$2\r\nJ7\r\n")
        traffic.stop_driver()
        for _ in range(2):
            traffic.call("FCALL", "take", "0", reply=nothing)
        return found_us

    baseline = Traffic()
    poll(baseline, 5)
    [cell] = baseline.plan(f"FCALL … {column}").cells
    slower = Traffic(cell.fault)
    found_us = poll(slower, 9)
    assert [at_us for at_us, _ in slower.struck] == [found_us]


def test_request_that_is_never_answered_has_no_cell_that_needs_a_response():
    traffic = Traffic()
    traffic.talk(resp("BLPOP", "jobs", "0"))
    assert [cell.column for cell in traffic.plan("BLPOP").cells] == ["request lost", "pause"]


def test_updates_of_one_table_are_told_apart_by_a_column():
    traffic = Traffic()
    for column in ("attempts", "status"):
        traffic.transact(f"UPDATE orders SET {column} = 1 WHERE reference = 'R7' AND shop = 2")
    plan = traffic.plan("UPDATE")
    assert [row.name for row in plan.rows] == ["UPDATE orders; COMMIT (attempts)", "UPDATE orders; COMMIT (status)"]
    assert find_cell(plan, "worker to db: UPDATE orders; COMMIT (status): crash")


def hash_script(source):
    return hashlib.sha1(source.encode(), usedforsecurity=False).hexdigest()


def test_label_says_what_a_script_or_a_long_statement_does():
    release = "if redis.call('get', KEYS[1]) then redis.call('del', KEYS[1]) end"
    move = "redis.call('get') redis.call('llen') redis.call('lpop') redis.call('hset') redis.call('zadd')"
    traffic = Traffic()
    traffic.call("EVALSHA", hash_script(release), "1", "lock:7", reply=b"-NOSCRIPT No matching script\r\n")
    traffic.call("SCRIPT", "LOAD", release)
    traffic.call("EVAL", move, "1", "jobs", source=USER)
    traffic.call("EVALSHA", hash_script(move), "1", "jobs")
    for digest in ("12ab345", "fdacc35"):
        traffic.call("EVALSHA", digest, "1", "unseen")
    traffic.transact("WITH due AS (SELECT id FROM jobs FOR UPDATE SKIP LOCKED) DELETE FROM jobs USING due")
    traffic.transact("WITH due AS (SELECT id FROM orders) TABLE due")
    assert [row.name for row in traffic.plan("worker to").rows] == [
        "EVALSHA <get,del> lock:?",
        "SCRIPT LOAD",
        "EVALSHA <lpop,hset,…> jobs",
        "EVALSHA unseen (12ab345)",
        "EVALSHA unseen (fdacc35)",
        "DELETE jobs; COMMIT",
        "SELECT orders; COMMIT",
    ]


def send_similar_requests(traffic):
    for _ in range(3):
        for operation in ("fetch", "ack"):
            script = resp("EVALSHA", "fdacc35", "1", "jobs", operation)
            traffic.talk(resp("MULTI") + script + resp("EXEC"), b"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
        traffic.talk(resp("GET", "price") + resp("PUBLISH", "prices", "7"), b":7\r\n:1\r\n")
        traffic.call("MSETEX", "1", "job:7", "done", "EX", "9")
        traffic.call("MSETEX", "1", "order:7", "paid", "EX", "9")
    return traffic


def test_unknown_name_is_an_error_that_lists_the_rows():
    with pytest.raises(UsageError) as raised:
        send_similar_requests(Traffic()).plan("worker to db: GET price +1: crash")
    assert str(raised.value).splitlines()[1:] == [
        "  worker to db: EVALSHA jobs (fetch)",
        "  worker to db: EVALSHA jobs (ack)",
        "  worker to db: PUBLISH prices +1",
        "  worker to db: MSETEX job:?",
        "  worker to db: MSETEX order:?",
        "  db: restart",
    ]


@pytest.mark.parametrize(
    ("point", "text"),
    [("@9606c4eb/2", "EXEC (EVALSHA fdacc35 jobs (ack))"), ("@35c300b9/4", "MSETEX 1 order:7 paid EX 9")],
)
def test_point_of_an_earlier_release_counts_all_requests_with_its_coarse_shape(point, text):
    fault = Fault(verb="lose-response", targets=(WORKER,), after=f"label {point}", at_us=0, tail_us=0)
    assert [struck for _, struck in send_similar_requests(Traffic(fault)).struck] == [text]


def send_encoded_requests(traffic):
    for dish in ("menu", "special"):
        for operation in ("fetch", "ack"):
            body = f'{{"jsonrpc": "2.0", "method": "{operation}"}}'
            traffic.talk(post(f"/daily%20{dish}", body), b"HTTP/1.1 204 No Content\r\n\r\n")
            traffic.call("FCALL", "pay", "1", f"daily%20{dish}", operation)
        traffic.call("GET", f"daily%20{dish}")
        traffic.talk(resp("MULTI") + resp("DEL", f"stale%20{dish}") + resp("EXEC"), b"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
    return traffic


@pytest.mark.parametrize(
    ("shapes", "struck"),
    [
        (["POST /daily%? (ack)"], "POST /daily%20{} (ack)"),
        (["FCALL pay daily%? (ack)"], "FCALL pay daily%20{} ack"),
        (["GET daily%?"], "GET daily%20{}"),
        (["MULTI", "DEL stale%?", "EXEC (DEL stale%?)"], "EXEC (DEL stale%20{})"),
    ],
)
def test_point_and_pattern_of_repro_14_find_their_percent_encoded_request(shapes, struck):
    point = f"label @{compute_key('worker', 'db', shapes)}/2"
    for after, dish in ((shapes[-1], "menu"), (point, "special")):
        fault = Fault(verb="lose-response", targets=(WORKER,), after=after, at_us=0, tail_us=0)
        [(_, text)] = send_encoded_requests(Traffic(fault)).struck
        assert text.startswith(struck.format(dish))


QUEUES = ("made-up-first", "made-up-second")


def push_to_secret_queues(fault=None):
    traffic = Traffic(fault, passwords=QUEUES)
    for number in range(6):
        for queue in QUEUES:
            traffic.call("RPUSH", queue, f"{queue.rpartition('-')[2]}-job-{number}")
    return traffic


def test_shapes_that_differ_only_in_a_secret_have_their_own_cells():
    plan = push_to_secret_queues().plan("worker to db ... response lost")
    assert [(row.name, row.count) for row in plan.rows] == [("RPUSH ***", 6), ("RPUSH *** #2", 6)]
    assert "made-up" not in repr(plan)
    struck = [text for cell in plan.cells for _, text in push_to_secret_queues(cell.fault).struck]
    assert struck == ["RPUSH *** first-job-2", "RPUSH *** second-job-2"]


@pytest.mark.parametrize(
    "after",
    ["RPUSH made-up-second", "RPUSH *** #2", f"label @{compute_key('worker', 'db', ['RPUSH ***'])}/2"],
    ids=["the secret", "the numbered mask", "a point of an older repro"],
)
def test_aim_finds_the_second_secret(after):
    fault = Fault(verb="lose-response", targets=(WORKER,), after=after, at_us=0, tail_us=0)
    assert [text for _, text in push_to_secret_queues(fault).struck] == ["RPUSH *** second-job-0"]


def test_mistyped_pattern_is_an_error_even_if_another_matches():
    with pytest.raises(UsageError, match="no cell matches 'respnse lost'"):
        trade(Traffic()).plan("respnse lost", "restart")


@pytest.mark.parametrize(("pattern", "count"), [("db restart", 1), ("carts … crash after", 1), ("reset inside", 4)])
def test_words_of_the_table_select_cells(pattern, count):
    assert len(trade(Traffic()).plan(pattern).cells) == count


def test_name_of_a_cell_selects_no_other_fault():
    traffic = trade(Traffic())
    traffic.transact(LOCK, NOTE, DEBIT, CREDIT)
    cells = traffic.plan().cells
    for cell in cells:
        selected = [each for each in cells if each.is_selected_by(cell.describe())]
        assert cell in selected
        # The name of a transaction's pause is the start of its second pause's.
        assert {each.column for each in selected} == {"pause"} or selected == [cell]


@pytest.mark.parametrize(
    ("fault", "verbs"),
    [
        ("request lost", ["lose-request"]),
        ("response lost", ["lose-response"]),
        ("crash", ["crash"]),
        ("pause", ["pause", "pause"]),
        ("pause after its first statement", ["pause"]),
    ],
)
def test_released_name_selects_the_same_cells(fault, verbs):
    plan = trade(Traffic()).plan(f"worker to db: INSERT INTO orders VALUES (?) +1; COMMIT: {fault}")
    assert [cell.fault.verb for cell in plan.cells] == verbs


def test_kind_that_a_rate_limit_has_kept_from_the_records_is_a_gap():
    traffic = trade(Traffic())
    traffic.call("SET", "price", "8", source=USER)
    run = traffic.finish()
    [logged] = [item for item in run.items if isinstance(item, RequestsLogged)]
    run.items[run.items.index(logged)] = replace(logged, records=logged.records[:-1], skipped=1)
    assert [gap.route for gap in build_plan(FILE, run, SECOND).gaps] == ["user to db"]


@pytest.mark.parametrize(
    ("command", "is_optional", "routes"),
    [("PING", False, ["the application to db"]), ("PING", True, []), ("GET k", False, [])],
)
def test_server_that_is_given_no_work_is_a_gap_unless_it_is_optional(command, is_optional, routes):
    traffic = Traffic()
    traffic.call(*command.split())
    db, *others = FILE.servers
    file = replace(FILE, servers=(replace(db, proxied=("client",), is_optional=is_optional), *others))
    assert [gap.route for gap in build_plan(file, traffic.finish(), SECOND).gaps] == routes


@pytest.mark.parametrize(
    ("source", "commands", "rows"),
    [
        (WORKER, ["GET schema"], []),
        (WORKER, ["GET schema", "LPOP jobs", "GET rate", "LPOP jobs"], ["LPOP jobs", "GET rate"]),
        (WORKER, ["GET rate", "GET rate"], ["GET rate"]),
        (WORKER, ["GET total", "SET total 1"], ["GET total", "SET total"]),
        (USER, ["GET schema"], ["GET schema"]),
    ],
    ids=["alone", "before-the-work", "recurring", "one-job", "driver"],
)
def test_read_that_a_worker_sends_only_while_it_starts_has_no_row(source, commands, rows):
    traffic = Traffic()
    for command in commands:
        traffic.call(*command.split(), source=source)
    plan = traffic.plan()
    assert sorted(row.name for row in plan.rows if row.caller) == sorted(rows)
    assert plan.startup_routes == (() if commands[0] in rows else ("worker to db",))
    assert plan.gaps == ()


def test_request_that_is_answered_before_its_body_gets_a_row():
    traffic = Traffic()
    head = b"POST /uploads HTTP/1.1\r\nContent-Length: 2\r\n\r\n"
    traffic.talk(head, b"HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n", b"{}", source=USER)
    assert [(row.name, row.count) for row in traffic.plan("user to db").rows] == [("POST /uploads", 1)]


def test_undecoded_traffic_is_a_gap_unless_only_leaves_it_out():
    def run():
        traffic = trade(Traffic())
        traffic.talk(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc", b"\x16\x03\x03", source=USER)
        return traffic

    assert [gap.route for gap in run().plan().gaps] == ["user to db"]
    assert run().plan("worker to db").gaps == ()


@pytest.mark.parametrize(
    "data",
    [
        [b"<14>audit A101\n"],
        [b"audit A101"],
        [b"", b"price 7\n"],
        [b"GET /feed HTTP/1.1\r\n\r\n", b"HTTP/1.1 101 Switching\r\n\r\n", b"\x81\x02hi"],
    ],
    ids=["line", "unfinished-line", "from-the-server", "websocket"],
)
def test_undecoded_data_is_a_gap_even_without_a_response(data):
    traffic = trade(Traffic())
    traffic.talk(*data, source=USER).close(2 * SECOND)
    assert [gap.route for gap in traffic.plan().gaps] == ["user to db"]


@pytest.mark.parametrize(
    "pattern", ["WORKER TO DB ... carts … Crash", "worker  to db: delete from carts … commit: crash"]
)
def test_only_ignores_case_and_spacing(pattern):
    plan = trade(Traffic()).plan(pattern)
    assert [(cell.row.shapes[-1], cell.column) for cell in plan.cells] == [("DELETE FROM carts WHERE id = ?", "crash")]
    assert plan.omitted_count == 16


def test_server_is_restarted_just_after_it_has_confirmed_a_write():
    traffic = Traffic()
    traffic.call("GET", "price")
    confirmed_us = traffic.call("RPUSH", "orders", "A100")
    for _ in range(5):
        traffic.call("GET", "price")
    assert find_cell(traffic.plan(), "restart of db").fault.at_us == confirmed_us + MS - SECOND
