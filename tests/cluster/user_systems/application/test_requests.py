"""A connection can end, be struck or stop making sense at any byte."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.points import compute_key
from cluster.user_systems.application.requests import RequestLog
from cluster.user_systems.application.work import WorkTally
from tests.cluster.user_systems.application.stage import Stage
from tests.cluster.user_systems.decoding.conversations import CLIENT, CONVERSATIONS, decode, post, resp

REDIRECT = b"HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n"


def test_fault_can_strike_the_last_response_that_can_be_decoded():
    stage = Stage()
    stage.arm("lose-response", "GET")
    stage.talk(b"GET /socket HTTP/1.1\r\n\r\n", b"HTTP/1.1 101 Switching\r\n\r\n")
    [kind] = stage.work.kinds
    assert (kind.struck, kind.succeeded, kind.failed) == (1, 0, 1)


@given(st.sampled_from(sorted(CONVERSATIONS)), st.data())
def test_no_request_is_left_waiting_after_its_connection_has_closed(name, data):
    stage = Stage()
    chunks = CONVERSATIONS[name][0]
    stage.talk(*(chunk for _, chunk in chunks))
    stage.fault()
    reader = stage.connect()
    for side, chunk in chunks[: data.draw(st.integers(1, len(chunks)))]:
        mishap = data.draw(st.sampled_from(["", "", "", "aim", "garbage", "close", "fail", "stop_sending"]))
        if mishap == "aim":
            stage.arm(data.draw(st.sampled_from(["crash", "delay-response", "lose-connection"])), "…")
        if side != CLIENT:
            reader.release(stage.now_us)
        read = reader.read_sent if side == CLIENT else reader.read_received
        read(chunk + b"\xff?\n\n\n" if mishap == "garbage" else chunk, stage.now_us)
        stage.sleep(1)
        if mishap in ("close", "fail", "stop_sending"):
            getattr(reader, mishap)(stage.now_us)
    reader.close(stage.now_us)
    reader.release(stage.now_us)
    assert [each for each in stage.work.stalled if each.waiting_since_us] == []
    assert all(kind.unread <= kind.failed for kind in stage.work.kinds)


def test_old_repro_counts_all_operations_of_a_path_as_one_kind():
    tally = WorkTally((), is_repro_13=True)
    tally.is_counting = True
    [event] = decode([(CLIENT, post("/rpc", '{"jsonrpc": "2.0", "method": "ping"}'))])
    tally.begin(Route("n2", "n1.http"), event.request, 1)
    assert [(kind.shape, kind.purpose) for kind in tally.summarize(2).kinds] == [("POST /rpc", "real")]


@pytest.mark.parametrize("keeps_values", [True, False])
@pytest.mark.parametrize(
    ("sent", "received", "expected"),
    [
        (post("/rpc", '{"jsonrpc": "2.0", "method": "pay"}'), REDIRECT, ("POST", "pay", 302)),
        (post("/rpc", '{"jsonrpc": "2.0", "method": "made_up"}'), REDIRECT, ("POST", "***", 302)),
        (resp("evalsha", "fdacc35", "1", "jobs", "ack"), b":302\r\n", ("EVALSHA", "ack", 0)),
        (resp("EVALSHA", "fdacc35", "1", "lock", "alice"), b":1\r\n", ("EVALSHA", "", 0)),
    ],
)
def test_record_has_the_facts_of_its_request_without_values_or_secrets(keeps_values, sent, received, expected):
    log = RequestLog(WorkTally(()), is_recording=True, keeps_values=keeps_values, passwords=("made_up",))
    reader = log.open(Route("n2", "n1.client"), lambda *_: None)
    reader.read_sent(sent, 1)
    reader.read_received(received, 2)
    [record] = log.take(3)[0].records
    assert (record.command, record.operation, record.http_status) == expected


HEAD = b"POST /uploads HTTP/1.1\r\nContent-Length: 2\r\n\r\n"
ACCEPTED = b"HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n"


@pytest.mark.parametrize("verb", ["lose-response", "crash", "delay-response", "lose-connection", "pause"])
def test_fault_can_strike_a_request_that_is_answered_before_its_body(verb):
    stage = Stage()
    stage.arm(verb, "POST /uploads")
    stage.talk(HEAD, ACCEPTED)
    assert stage.struck == ["POST /uploads …"]


def test_request_that_is_already_answered_cannot_be_lost():
    stage = Stage()
    reader = stage.talk(HEAD)
    stage.arm("lose-request", "POST /uploads")
    assert reader.read_received(ACCEPTED, stage.now_us)
    assert reader.read_sent(b"{}", stage.now_us)
    assert stage.struck == []


def send_in_parts(stage, *parts):
    """Return the reader, and what becomes of each part."""
    reader = stage.connect()
    fates = []
    for part in parts:
        if not reader.read_sent(part, stage.now_us):
            fates.append("lost")
        else:
            fates.append("withheld" if reader.is_withholding else "sent")
    return reader, fates


def call_in_parts(method):
    return post("/rpc", f'{{"jsonrpc": "2.0", "method": "{method}"}}').partition(b"\r\n\r\n")


EXPECTING = HEAD.replace(b"\r\n\r\n", b"\r\nExpect: 100-continue\r\n\r\n")


@pytest.mark.parametrize(
    ("verb", "after", "parts", "fates"),
    [
        ("lose-request", "POST /uploads", [HEAD, b"{", b"}"], ["withheld", "withheld", "lost"]),
        ("lose-request", "POST /uploads", [EXPECTING], ["lost"]),
        ("lose-request", "POST /uploads", [b"POST /uploads HTTP/1.1\r\n", b"\r\n"], ["withheld", "lost"]),
        ("lose-request", "POST /uploads", [HEAD.replace(b"2", b"9999999"), bytes(600_000)], ["withheld", "lost"]),
        ("lose-request", "(charge)", call_in_parts("charge"), ["withheld", "withheld", "lost"]),
        ("lose-request", "(charge)", call_in_parts("quote"), ["withheld", "withheld", "sent"]),
        ("lose-request", "(charge)", [EXPECTING, b"{", b"}"], ["sent", "sent", "sent"]),
        ("lose-request", "POST /orders", [HEAD, b"{}"], ["sent", "sent"]),
        ("lose-response", "POST /uploads", [HEAD, b"{}"], ["sent", "sent"]),
    ],
    ids=[
        "body",
        "expect",
        "headers",
        "large",
        "operation",
        "other-operation",
        "other-expect",
        "other-path",
        "response",
    ],
)
def test_no_part_of_a_lost_request_is_sent(verb, after, parts, fates):
    stage = Stage()
    stage.arm(verb, after)
    assert send_in_parts(stage, *parts)[1] == fates


def test_head_decides_if_the_caller_waits_for_an_early_response():
    stage = Stage()
    key = compute_key("user", "api", ["POST /uploads"])
    stage.arm("lose-request", f"POST /uploads @{key}/1")
    reader, _ = send_in_parts(stage, HEAD)
    assert not reader.stop_withholding(stage.now_us)
    assert stage.struck == ["POST /uploads …"]
