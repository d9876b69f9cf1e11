"""Refused compare-and-set operations that no linearization explains."""

import random

import pytest
from msgspec.structs import replace

from cluster.check.formats.jsonl import entries_of_recording
from cluster.check.operations import build_operations
from cluster.check.register.refusals import find_unexplained_refusals
from cluster.telemetry.history.history_line import NOT_SWAPPED
from tests.cluster.check.histories import CorrectRegisters, history, linearizable, random_history

WRITE_A = "0 invoke w a; 0 ok w a"
REFUSAL = "1 invoke c a b; 1 fail c a b"


def find(lines):
    """Treat every failed CAS as a refusal."""
    lines = [replace(line, error=NOT_SWAPPED) if line.kind == "fail" else line for line in lines]
    [operations] = build_operations(entries_of_recording(lines)).by_key.values()
    return find_unexplained_refusals(operations)


@pytest.mark.parametrize(
    ("records", "expected"),
    [
        (f"{WRITE_A}; {REFUSAL}", [(3, 1)]),
        (f"0 invoke r; 0 ok r a; {REFUSAL}", [(3, 1)]),
        (f"{WRITE_A}; 2 invoke w c; 2 fail w c; 2 invoke w a; {REFUSAL}", [(6, 1)]),
        (f"0 invoke w c; 0 ok w c; 0 invoke w b; 0 ok w b; {WRITE_A}; {REFUSAL}; 0 invoke w c", [(7, 5)]),
        (f"2 invoke w c; {WRITE_A}; 2 ok w c; 0 invoke r; 0 ok r a; {REFUSAL}", [(7, 5)]),
        (REFUSAL, []),
        (f"2 invoke w c; {WRITE_A}; 2 ok w c; {REFUSAL}", []),
        (f"2 invoke w c; 2 info w c; {WRITE_A}; {REFUSAL}", []),
        (f"{WRITE_A}; 1 invoke c a b; 2 invoke w c; 1 fail c a b", []),
        (f"1 invoke c a b; {WRITE_A}; 1 fail c a b", []),
        ("0 invoke r; 0 ok r -; 1 invoke c - b; 1 fail c - b", []),
    ],
)
def test_refusal_is_reported_only_if_the_value_was_certain(records, expected):
    found = find(history(records.replace(";", "\n")))
    assert [(cas.line, evidence.line) for cas, evidence, _ in found] == expected


@pytest.mark.parametrize(
    ("records", "is_alone"),
    [
        (f"{WRITE_A}; {REFUSAL}", True),
        (f"{WRITE_A}; 2 invoke w c; 2 fail w c; {REFUSAL}; 2 invoke w c", True),
        (f"{WRITE_A}; 2 invoke r; {REFUSAL}; 2 ok r a", False),
        (f"{WRITE_A}; 1 invoke c a b; 2 invoke w a; 2 ok w a; 1 fail c a b", False),
        (f"{WRITE_A}; 2 invoke w c; 1 invoke c a b; 2 fail w c; 1 fail c a b", False),
        (f"2 invoke w a; 2 info w a; {WRITE_A}; {REFUSAL}", False),
        (f"2 invoke w a; {WRITE_A}; {REFUSAL}", False),
    ],
)
def test_refusal_is_alone_only_if_it_cannot_be_a_conflict(records, is_alone):
    [refusal] = find(history(records.replace(";", "\n")))
    assert refusal.is_alone is is_alone


@pytest.mark.parametrize("seed", range(5))
def test_correct_register_has_no_unexplained_refusal(seed):
    assert find(CorrectRegisters(seed, clients=3, keys=1).run(500)) == []


@pytest.mark.exhaustive
def test_brute_force_cannot_explain_a_reported_refusal():
    rng = random.Random(0)
    reported = 0
    for _ in range(2_000):
        lines = random_history(rng, 8, 3, ["a", "b", "c"])
        lines = [replace(line, kind="fail") if (line.kind, line.f) == ("ok", "cas") else line for line in lines]
        for cas, *_ in find(lines):
            reported += linearizable(lines)
            invocation = lines[cas.invoked_at - 1]
            for other in {None, "a", "b", "c"} - {invocation.value[0]}:
                as_read = list(lines)
                as_read[cas.invoked_at - 1] = replace(invocation, f="read", value=())
                as_read[cas.completed_at - 1] = replace(invocation, kind="ok", f="read", value=(other,))
                assert not linearizable(as_read)
    assert reported > 20
