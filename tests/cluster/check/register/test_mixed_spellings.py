"""A history that spells one key or value in two ways is rejected instead of checked."""

import pytest

from cluster.check.formats import read
from cluster.check.formats.entry import Malformed
from cluster.check.history_checker import LINEARIZABLE, NOT_LINEARIZABLE, check_history
from cluster.check.operations import build_operations


def is_checked(*operations: str) -> str:
    """Check sequential `f value [key]` operations of one client."""
    lines = []
    for operation in operations:
        f, value, *key = operation.split(" ")
        rest = f":f :{f}, :process 0" + (f", :key {key[0]}" if key else "")
        lines += [
            f"{{:type :invoke, {rest}, :value {'nil' if f == 'read' else value}}}",
            f"{{:type :ok, {rest}, :value {value}}}",
        ]
    return check_history(build_operations(read("\n".join(lines)))).verdict


@pytest.mark.parametrize(
    ("wrote", "returned"),
    [
        ("1", '"1"'),
        ('"1"', "1"),
        ('"red"', ":red"),
        (":red", "red"),
        ("1.5", '"1.5"'),
        ("true", '"true"'),
        ("[1,2]", '["1","2"]'),
    ],
)
def test_stringified_numbers_are_not_a_violation(wrote: str, returned: str) -> None:
    with pytest.raises(Malformed, match="use the same representation") as refused:
        is_checked(f"write {wrote}", "write 7", f"read {returned}")
    assert refused.value.line == 5


@pytest.mark.parametrize(
    ("wrote", "returned"),
    [
        ('"red"', '"red\\n"'),
        ('"red"', '"\u00a0red"'),
        ('"red"', '"r\u200bed"'),
        ('"caf\u00e9"', '"cafe\u0301"'),
        ("1234", '"1,234"'),
        ("1234", '"1234.0"'),
        ("1234", "1_234"),
        ("1234", "0x4d2"),
        ("1234567", '"1.234.567"'),
        ("1.5", '"1,5"'),
        ("1", '"\uff11"'),
    ],
)
def test_differently_spelled_value_is_not_a_violation(wrote: str, returned: str) -> None:
    for seen in (f"read {returned}", f"cas [{returned},8]"):
        with pytest.raises(Malformed, match="use the same representation") as refused:
            is_checked(f"write {wrote}", seen)
        assert refused.value.line == 3
    assert is_checked(f"write {wrote}", f"write {returned}", f"read {wrote}") == NOT_LINEARIZABLE


@pytest.mark.parametrize(
    ("wrote", "returned"),
    [
        ('"red"', '"Red"'),
        ('"caf\u00e9"', '"caf\u00c3\u00a9"'),  # UTF-8, read in a code page
        ("1234567890123456789", "1234567890123456788"),
        ("1234", "123"),
        ('"1e5"', '"1e4"'),
        ("15", "1.5"),
    ],
)
def test_different_value_is_a_violation(wrote: str, returned: str) -> None:
    assert is_checked(f"write {wrote}", f"read {returned}") == NOT_LINEARIZABLE


@pytest.mark.parametrize("nothing", ['"None"', "null", '"nil"', ":undefined"])
def test_null_word_is_not_an_unwritten_value(nothing: str) -> None:
    with pytest.raises(Malformed, match="use nil"):
        is_checked("write 1", f"read {nothing}")
    assert is_checked(f"write {nothing}", f"read {nothing}") == LINEARIZABLE


def test_key_as_number_and_string_does_not_hide_a_violation() -> None:
    with pytest.raises(Malformed, match='this read has key "1", but line 1 has key 1'):
        is_checked("write 5 1", 'read nil "1"')
    for key in ('"x\\n"', '"x\u200b"', '"\u00a0x"'):
        with pytest.raises(Malformed, match='but line 1 has key "x"; use the same representation'):
            is_checked('write 5 "x"', f"read nil {key}")
    assert is_checked('write 5 "x"', 'write 6 "X"') == LINEARIZABLE


def test_spellings_are_distinct_if_both_were_written() -> None:
    assert is_checked("write 1", 'write "1"', 'read "1"') == LINEARIZABLE
    assert is_checked("write 1", 'write "1"', "read 1") == NOT_LINEARIZABLE
    assert is_checked("write 1", "read 2") == NOT_LINEARIZABLE
