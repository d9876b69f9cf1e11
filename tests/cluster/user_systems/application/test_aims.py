"""Which request an aimed fault strikes, and when."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cluster.commands import model
from cluster.commands.script import ScriptLine, parse_script_lines
from cluster.server_file.model import Server
from cluster.telemetry.event_types.servers import build_server_dialect
from cluster.user_systems.application.patterns import Pattern, Write
from cluster.user_systems.decoding.connection import ConnectionDecoder
from tests.cluster.user_systems.application.stage import Stage
from tests.cluster.user_systems.decoding.conversations import CLIENT, READY, STARTUP, Recorder, decode, pg, post, resp

POLL = resp("LPOP", "jobs")
NOTHING, JOB = b"$-1\r\n", b"$2\r\nJ7\r\n"


@pytest.mark.parametrize(
    ("pattern", "shapes", "matches", "matched"),
    [
        ("COMMIT", ["BEGIN ISOLATION LEVEL READ COMMITTED"], False, True),
        (" commit ", ["UPDATE t SET committed_at = ?"], False, True),
        ("COMMIT", ["DELETE FROM t; commit work"], True, True),
        ("COMMIT", ["POST /carts/?/commit"], True, True),
        ("commit", ["POST /commits"], True, True),
        ("commit", ["DELETE /uncommitted/?"], True, True),
        ("commit", ["SET commits:?"], True, True),
        ("commit", ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED; TABLE t"], False, True),
        ("commit", ["BEGIN", "delete from commits"], False, True),
        ("SET lock", ["SET lock", "MULTI", "INCR n", "EXEC (INCR n)"], True, False),
        ("GET /jobs", ["GET /jobs/ready"], True, False),
        ("update … id=7", ["UPDATE t SET a = ? WHERE id = ?"], True, True),
    ],
)
def test_corrected_matching_leaves_old_repros_alone(pattern, shapes, matches, matched):
    write = Write.build(shapes)
    assert (Pattern(pattern).matches(write), Pattern(pattern).matches_in_old_repro(write)) == (matches, matched)


@pytest.mark.parametrize(
    ("pattern", "matches"),
    [
        ("POST /rpc; POST /log", True),
        ("POST /rpc (getUser)", True),
        ("(getUser)", True),
        ("post … getUser", True),
        ("POST /rpc (charge)", False),
        ("GET user", False),
    ],
)
def test_operation_counts_only_for_a_pattern_that_means_it(pattern, matches):
    recorder = Recorder()
    recorder.talk(post("/rpc", '{"jsonrpc": "2.0", "method": "getUser"}') + post("/log", ""))
    [write] = recorder.writes
    assert Pattern(pattern).matches(write) == matches
    assert Pattern(write.label).matches(write)


def test_commit_is_a_whole_word_in_a_repro_of_format_13():
    writes = [Write.build([shape]) for shape in ("POST /commits", "POST /commit")]
    assert [Pattern("commit").matches_in_repro_13(write) for write in writes] == [False, True]


@pytest.mark.parametrize(
    ("pattern", "struck"),
    [
        ("POST /botHeron/send", ["botHeron"]),
        ("POST /bot", ["botHeron", "botEgret"]),
        ("POST /shop", ["shop"]),
        ("POST /***/send", ["botHeron", "botEgret", "shop"]),
    ],
)
def test_mask_in_a_shape_does_not_change_what_a_pattern_matches(pattern, struck):
    secrets = ["botHeron", "botEgret", "shop"]
    writes = {}
    for secret in secrets:
        (event,) = ConnectionDecoder(passwords=secrets).feed_client(f"POST /{secret}/send HTTP/1.1\r\n\r\n".encode())
        writes[secret] = Write.from_requests([event.request], None)
    assert {write.label for write in writes.values()} == {"POST /***/send"}
    assert [secret for secret, write in writes.items() if Pattern(pattern).matches(write)] == struck


def test_long_paths_have_labels_of_their_own():
    pay, refund = (Write.build([f"POST /{'very/long/' * 7}{verb}"]) for verb in ("pay", "refund"))
    assert not Pattern(pay.label).matches(refund)


@given(st.lists(st.text("ab1 #\"'“;,?…\\\u200b\u2028＃", min_size=1, max_size=90) | st.text(min_size=1), min_size=1))
@example(['"a #b', "for 3s"])
def test_label_of_any_key_matches_its_write_after_passing_through_a_script(keys):
    events = decode([(CLIENT, resp("GET", key)) for key in keys])
    write = Write.build([event.request.shape for event in events])
    line = ScriptLine(1, 1, model.Crash(("n1",), for_us=1_000, after=write.label))
    dialect = build_server_dialect([Server(node="n1", name="api", group="api", command=())])
    assert parse_script_lines(line.text, "faults", ("n1",), dialect) == [line]
    assert Pattern.parse(write.label).matches(write)


@pytest.mark.parametrize(
    ("verb", "strikes"), [("pause", [1, 1, 1]), ("crash", [0, 0, 1]), ("lose-response", [0, 0, 1])]
)
def test_only_a_pause_strikes_before_the_response_to_its_own_request(verb, strikes):
    stage = Stage()
    stage.arm(verb, "LPOP")
    reader = stage.talk(resp("PING") + POLL)
    seen = [len(stage.struck)]
    for data in (b"+PONG\r\n", JOB[:1]):
        is_delivered = reader.read_received(data, stage.now_us)
        seen.append(len(stage.struck))
    assert (seen, is_delivered) == (strikes, verb == "pause")


@pytest.mark.parametrize("verb", ["pause", "crash"])
def test_returns_data_skips_empty_polls_even_in_a_pipeline(verb):
    stage = Stage()
    aim = stage.arm(verb, "lpop  Returns DATA")
    stage.talk(POLL + resp("INCR", "n"), NOTHING + b":1\r\n")
    assert stage.aims.explain_miss(aim) == "no later request that matched `lpop` returned data"
    stage.talk(POLL + resp("INCR", "n"), JOB + b":2\r\n", POLL, JOB)
    assert stage.struck == ["LPOP jobs"]


def test_commit_of_an_empty_poll_is_no_data():
    stage = Stage()
    stage.arm("crash", "DELETE returns data")
    stage.talk(
        STARTUP,
        READY,
        pg("Q", "DELETE FROM t"),
        pg("C", "DELETE 0") + READY,
        pg("Q", "COMMIT"),
        pg("C", "COMMIT") + READY,
    )
    assert stage.struck == []


@pytest.mark.parametrize(
    ("after", "first", "note"),
    [("LPOP", NOTHING, 'write after "LPOP returns data"'), ("POP", JOB, "inside the word `LPOP`"), ("LPOP", JOB, "")],
)
def test_doubtful_strike_gets_a_note(after, first, note):
    stage = Stage()
    stage.arm("pause", after)
    stage.talk(POLL, first, POLL, JOB, POLL, NOTHING)
    assert [each.endswith(note) for each in stage.weigh().list_notes()] == ([True] if note else [])
    assert [each.label for each in stage.work.strikes] == ["LPOP jobs"]
