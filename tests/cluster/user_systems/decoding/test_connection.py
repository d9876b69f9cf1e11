"""Whole connections: their requests, and the invariants that hold for any input."""

import gc
import random
import sys
import tracemalloc

import pytest

from cluster.text.escaping import CONTROL_CHARACTER
from cluster.user_systems.decoding.connection import ConnectionDecoder
from cluster.user_systems.decoding.model import TEXT_CHARS_MAX
from cluster.user_systems.decoding.transaction import OPEN_WRITES_MAX
from tests.cluster.user_systems.decoding.conversations import (
    CLIENT,
    CONVERSATIONS,
    READY,
    SECRET,
    SERVER,
    SSL_REQUEST,
    STARTUP,
    Recorder,
    alternate,
    decode,
    feed,
    list_lines,
    parse,
    pg,
    post,
    resp,
)


def split(chunks, rng):
    limit = rng.choice((1, 3, 20, 200))
    for side, data in chunks:
        while len(data) > (size := rng.randint(1, limit)):
            yield side, data[:size]
            data = data[size:]
        yield side, data


def mutate(chunks, rng):
    chunks = list(chunks)
    for _ in range(rng.randint(1, 3)):
        index = rng.randrange(len(chunks))
        side, data = chunks[index]
        at, donor = rng.randint(0, len(data)), rng.choice(chunks)[1]
        patch = rng.choice((rng.randbytes(1), b"\0", b"\xff", b"-1", b"9" * 30, b"'", b"\r\n", donor, b""))
        # An overwrite keeps the sizes valid, so that the damage reaches the code behind the framing.
        chunks[index] = side, data[:at] + patch + data[at + rng.choice((len(patch), len(patch), 0, 5)) :]
    return chunks


def check_invariants(chunks, rng):
    events = decode(chunks)
    assert decode(split(chunks, rng)) == events
    kinds = {}
    for event in events:
        kinds.setdefault(event.request.number, []).append(event.kind)
        for text in (event.request.text, event.request.shape, event.result):
            assert len(text.encode().decode()) <= TEXT_CHARS_MAX
            assert not CONTROL_CHARACTER.search(text)
    assert all(each == ["sent", "responding", "answered"][: len(each)] for each in kinds.values())
    recorder = Recorder()
    recorder.talk(*(data for _, data in chunks))
    assert "open" not in [record.fate for record in recorder.close()]


@pytest.mark.parametrize("name", CONVERSATIONS)
def test_conversation_is_decoded_however_it_is_split(name):
    chunks, lines = CONVERSATIONS[name]
    decoder = ConnectionDecoder()
    assert list_lines(feed(decoder, chunks)) == lines
    assert not decoder.is_opaque
    for seed in range(20):
        check_invariants(chunks, random.Random(seed))


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", CONVERSATIONS)
def test_damaged_conversation_keeps_the_invariants(name):
    for seed in range(100):
        rng = random.Random(seed)
        check_invariants(mutate(CONVERSATIONS[name][0], rng), rng)


def test_without_values_only_shapes_and_statuses_remain():
    lines = [line for chunks, _ in CONVERSATIONS.values() for line in list_lines(decode(chunks, keeps_values=False))]
    assert {
        "SELECT n FROM t WHERE id = ? → 1 row",
        "DELETE FROM t → !ERROR 42601",
        "LRANGE q → <value>",
        "HELLO → !ERR",
        "POST /charges → 201",
    } <= set(lines)
    assert SECRET not in str(lines)


@pytest.mark.parametrize(
    ("request_data", "preamble", "start", "rest"),
    [
        (STARTUP + pg("Q", "COMMIT"), READY + pg("N", "Mnotice", ""), pg("C", "COMMIT"), READY),
        (resp("GET", "k"), b">1\r\n+invalidate\r\n", b"$1\r\nv\r", b"\n"),
        (post("/", "a"), b"HTTP/1.1 103 Early Hints\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n", b"a"),
    ],
    ids=["postgres", "redis", "http"],
)
def test_each_event_comes_with_the_data_that_causes_it(request_data, preamble, start, rest):
    decoder = ConnectionDecoder()
    chunks = [(CLIENT, request_data[:-1]), (CLIENT, request_data[-1:]), *((SERVER, x) for x in (preamble, start, rest))]
    kinds = [[event.kind for event in feed(decoder, [chunk])] for chunk in chunks]
    assert kinds == [[], ["sent"], [], ["responding"], ["answered"]]


@pytest.mark.parametrize(
    "data",
    [
        [b"\x16\x03\x01"],
        [SSL_REQUEST, b"S"],
        [b"", b"220 mail\r\n"],
        [b"PRI * HTTP/2.0\r\n"],
        [b"LOGIN user password\r\n"],
        [bytes(8)],
        [resp("MONITOR")],
        [resp("CLIENT", "reply", "off")],
        [b"GET / HTTP/1.1\r\n\r\n", b"HTTP/1.1 101 Switching Protocols\r\n\r\n"],
    ],
    ids=["tls", "postgres-tls", "server-first", "http2", "text", "binary", "monitor", "no-replies", "upgrade"],
)
def test_other_protocol_is_opaque(data):
    decoder = ConnectionDecoder()
    feed(decoder, alternate(*data))
    assert decoder.is_opaque
    assert decoder.feed_client(resp("PING")) == []


_BLOCK = b"x" * 50_000
_GET = b"GET / HTTP/1.1\r\n\r\n"
# The start of a connection, then the side that never stops, and its data in each round.
FLOODS = {
    "line": ([b"GET /"], CLIENT, lambda _: _BLOCK),
    "headers": ([b"GET / HTTP/1.1\r\n"], CLIENT, lambda n: b"h%d: %b\r\n" % (n, _BLOCK)),
    "chunks": ([b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"], CLIENT, lambda _: b"c350\r\n%b\r\n" % _BLOCK),
    "body": ([_GET, b"HTTP/1.0 200 OK\r\n\r\n"], SERVER, lambda _: _BLOCK),
    "string": ([b"*1\r\n$9999999999\r\n"], CLIENT, lambda _: _BLOCK),
    "nesting": ([resp("GET", "k")], SERVER, lambda _: b"*2\r\n+%b\r\n" % _BLOCK),
    "copy": ([STARTUP + b"d\x7f\0\0\0"], CLIENT, lambda _: _BLOCK),
    "statements": ([STARTUP], CLIENT, lambda n: b"".join(parse(f"{n}.{m}", "x" * 1000) for m in range(10))),
    "unanswered": ([], CLIENT, lambda _: resp("PING") * 100),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", FLOODS)
def test_memory_is_bounded(name):
    start, side, build_data = FLOODS[name]
    decoder = ConnectionDecoder()
    feed(decoder, alternate(*start))
    tracemalloc.start()
    try:
        for number in range(500):  # without its limit, each flood takes over 5 MB
            feed(decoder, [(side, build_data(number))])
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < 4_000_000
    assert decoder.is_opaque == (name in ("line", "unanswered"))


# The start of a transaction, and the request and the response that repeat.
ENDLESS_TRANSACTIONS = {
    "postgres": (
        [STARTUP + pg("Q", "BEGIN"), READY + pg("C", "BEGIN") + pg("Z", b"T")],
        pg("Q", "SAVEPOINT s; DELETE FROM t"),
        pg("C", "SAVEPOINT") + pg("C", "DELETE 1") + pg("Z", b"T"),
    ),
    "redis": ([resp("MULTI"), b"+OK\r\n"], resp("DEL", "k"), b"+QUEUED\r\n"),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ENDLESS_TRANSACTIONS)
def test_endless_transaction_stops_growing(name):
    start, request, response = ENDLESS_TRANSACTIONS[name]
    recorder = Recorder()
    recorder.talk(*start)
    blocks = []
    for _ in range(3):
        assert recorder.talk(request * OPEN_WRITES_MAX, response * OPEN_WRITES_MAX)
        recorder.events.clear()
        gc.collect()
        blocks.append(sys.getallocatedblocks())
    assert blocks[2] - blocks[1] < OPEN_WRITES_MAX / 2
