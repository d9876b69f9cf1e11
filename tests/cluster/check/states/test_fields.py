"""State lines, the documented fields, and the forms of a log."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.check.states import fields, lines, log
from cluster.check.states.fields import ProgramState
from cluster.check.states.lines import find_update, parse_update
from cluster.check.states.log import InvalidState, StateLog, update_log
from cluster.telemetry.event_types.reported_state import FIELDS_MAX, ReportedState

NODES = ("n0", "n1", "n2")


@pytest.mark.parametrize(
    "line",
    [
        'faultline-state {"term": 3}',
        '\ufefffaultline-state\t{"term": 3}\r',
        '  FAULTLINE-STATE: {"Term":3} ',
        'faultline_state{"term": 3}',
        '2009/11/10 23:00:00 faultline-state {"term": 3}',
        'INFO:root:faultline-state {"term": 3}',
        '[n1]faultline-state { "term": 3}',
        '\x1b[32mINFO faultline-state {\x1b[1m"term"\x1b[0m: 3}\x1b[0m',
        'faultline-state {"term": 3}   node.py:12',
        r'level=INFO msg="faultline-state {\"term\": 3}" node=n1',
        r'{"level":"info","msg":"faultline-state {\"term\":3}\n","time":1}',
        r'  "message": "n1: faultline-state {\"term\": 3}",',
        r'{"log": "msg=\"faultline-state {\\\"term\\\": 3}\""}',
        r'"faultline-state {\"term\": 3}"',
        """event='faultline-state {"term": 3}' level='info'""",
    ],
)
def test_spellings_of_a_state_line_give_the_same_update(line):
    assert parse_update(find_update(line)) == {"term": 3}


@pytest.mark.parametrize(
    "line",
    [
        '    print(f"faultline-state {json.dumps(state)}", file=sys.stderr)',
        """    log('faultline-state {"term": %d}' % term)""",
        '  "faultline-state " + json.dumps(state),',
        """console.error('faultline-state {"term": 3}')""",
        """    line = 'faultline-state {"term": 3}'""",
        "dir=faultline-state/n1",
        "writing a faultline-state line",
        'File "/tmp/faultline-sim/node.py", line 3',
    ],
)
def test_other_line_that_mentions_the_marker_is_not_a_state_line(line):
    assert find_update(line) is None


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("faultline-state {'term': 3}", "object keys must be strings"),
        ("12:00 faultline-state {'term': 3}", "object keys must be strings"),
        ("level=INFO msg=faultline-state term=3", "one JSON object"),
        ("12:00 faultline-state term=3", "one JSON object"),
        ('{"msg": "faultline-state", "term": 3}', "one JSON object"),
        ('faultline-state {"term": 3}faultline-state {"term": 2}', "one JSON object"),
        (r'faultline-state {"name": "\ud800"}', "one JSON object"),
        ("faultline-state", "(nothing)"),
        ("faultline-state {", "one JSON object on one line"),
        ("faultline-state [1]", "expected a JSON object, got [1]"),
        ("faultline-state " + "[" * 100_000, "one JSON object"),
        ("faultline-state " + "x" * (lines.LINE_BYTES_MAX + 1), "longer than 1 MiB"),
    ],
    ids=range(12),
)
def test_malformed_line_names_its_cause(line, cause):
    with pytest.raises(InvalidState) as error:
        parse_update(find_update(line))
    assert cause in str(error.value)


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        *(("role", text, "leader") for text in ("LEADER", "State.Leader", "StateLeader", "ROLE_LEADER", "LeaderState")),
        ("role", "StatePreCandidate", "precandidate"),
        ("role", "not_leader", "not_leader"),
        ("commit", -1, 0),
        ("voted_for", "", None),
        ("suspects", None, []),
        ("suspects", ["n2", "n0", "n2"], ["n0", "n2"]),
    ],
)
def test_documented_field_is_normalized(name, value, expected):
    assert ProgramState().updated(name, value, NODES).fields == {name: expected}


@pytest.mark.parametrize(
    ("name", "value", "cause"),
    [
        ("role", 2, 'a word such as "leader"'),
        ("term", "3", "an integer"),
        ("term", True, "an integer"),
        ("voted_for", 1, 'a node ID such as "n0"'),
        ("suspects", ["n9"], "a list of node IDs"),
        ("two words", 1, "one word"),
        ("blob", "x" * fields.VALUE_BYTES_MAX, "larger than 64 KiB"),
        ("log", [[1, "put"]], 'entry 1 must be a term, or an object with "term"'),
        ("log", {"start": 1}, "expected a list"),
        ("log", {"from": 0, "entries": []}, "an index from 1"),
    ],
    ids=range(10),
)
def test_invalid_field_names_its_cause(name, value, cause):
    with pytest.raises(InvalidState) as error:
        ProgramState().updated(name, value, NODES)
    assert cause in str(error.value)


def test_numbers_that_json_lacks_become_strings():
    assert parse_update('{"term": 3, "due": [Infinity, -Infinity, NaN]}') == {"term": 3, "due": ["inf", "-inf", "nan"]}


def test_number_of_fields_is_bounded():
    state = ProgramState({f"f{number}": 0 for number in range(FIELDS_MAX)})
    assert state.updated("f0", 1, NODES).fields["f0"] == 1
    with pytest.raises(InvalidState, match="at most 32 fields"):
        state.updated("more", 1, NODES)


@pytest.mark.parametrize(
    ("report", "first", "terms", "deleted"),
    [
        ([1, 1, 2, 2, 3], 1, [1, 1, 2, 2, 3], []),
        ([1, 1, {"Term": 3}], 1, [1, 1, 3], [3, 4]),
        ([{"index": 0, "term": 0}, {"index": 1, "term": 1}], 1, [1], [2, 3, 4]),
        ([None, 1], 1, [1], [2, 3, 4]),
        ([{"index": 0, "term": 1}], 1, [1], [2, 3, 4]),
        ([{"index": 4, "term": 2}], 4, [2], []),
        ({"from": 5, "entries": [2]}, 1, [1, 1, 2, 2, 2], []),
        ({"from": 4, "entries": None}, 1, [1, 1, 2], [4]),
        ({"first": 3}, 3, [2, 2], []),
        ({"first": 21}, 21, [], []),
        ({"first": 21, "entries": [5]}, 21, [5], []),
        ({"first": 3, "entries": [2]}, 3, [2], [4]),
        ({"first": 3, "from": 5, "entries": [3]}, 3, [2, 2, 3], []),
        ({"first": 9, "from": 9, "entries": [3]}, 9, [3], []),
    ],
)
def test_log_report_changes_the_log(report, first, terms, deleted):
    before = update_log(None, [1, 1, 2, 2])
    after = update_log(before, report)
    assert (after.first_index, after.terms, list(before.find_deleted(after))) == (first, terms, deleted)


@pytest.mark.parametrize(
    ("report", "deleted"),
    [
        ({"from": 2, "entries": [{"term": 1, "op": {"key": 2}}]}, [2]),
        ({"from": 2, "entries": [{"term": 1, "op": ""}]}, [2]),
        ({"first": 2, "entries": [{"term": 1, "op": ""}]}, []),
        ([{"term": 1, "op": ""}, 1], [1, 2]),
        ([1, 1], []),
    ],
    ids=["nested command", "blanked command", "stub of a snapshot", "no snapshot", "only terms"],
)
def test_entry_with_another_command_replaces_the_old_one(report, deleted):
    before = update_log(None, [{"term": 1, "op": {"key": 1}}] * 2)
    assert list(before.find_deleted(update_log(before, report))) == deleted


def test_gap_in_a_log_is_rejected():
    with pytest.raises(InvalidState, match='"from" is 4, but the log ends at 2'):
        update_log(update_log(None, [1, 1]), {"from": 4, "entries": [1]})


def test_size_of_a_log_is_bounded():
    large = {"term": 2, "data": "x" * log.ENTRY_BYTES_MAX}
    bounded = update_log(None, [1] * log.ENTRIES_MAX + [large])
    assert (bounded.first_index, bounded.last_index) == (2, log.ENTRIES_MAX + 1)
    assert bounded.entries[-1].keys() == {"term", "checksum"}
    assert bounded.entries[-1] != update_log(None, [{**large, "more": 1}]).entries[0]
    assert bounded.entries[-1] == update_log(None, [{**large, "committed": True}]).entries[0]
    assert update_log(None, [{**large, "index": 1}]).is_indexed


@given(st.lists(st.tuples(st.integers(0, 6), st.lists(st.integers(1, 3), max_size=4)), max_size=8))
def test_changes_and_whole_logs_agree_with_a_plain_list(edits):
    terms = []
    state = ProgramState(log=StateLog())
    shown = ReportedState()
    for kept, added in edits:
        start = min(kept, len(terms)) + 1
        terms = terms[: start - 1] + added
        before, state = state, state.updated("log", {"from": start, "entries": added}, NODES)
        assert state.log == update_log(before.log, terms) == StateLog(1, terms, terms)
        if event := state.describe_change(before, 1, "n0", 1):
            shown = shown.updated(event)
            change = event.log
            assert before.log.terms[: change.changed_index - 1] == terms[: change.changed_index - 1]
            assert change.deleted_count == len(before.log.terms[change.changed_index - 1 :])
        assert (shown.log.last_index if shown.log else 0) == len(terms)
