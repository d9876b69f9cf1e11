"""Detection of the key of an operation in each supported layout."""

import pytest

from cluster.check.formats import read
from cluster.check.formats.entry import Malformed
from cluster.check.operations import build_operations


def keys(*maps: str) -> dict[str, list[tuple[str, str | None, str | None]]]:
    """Return `(f, expected, value)` by key for a history in shorthand."""
    operations = build_operations(read("\n".join(f"{{{one}}}" for one in maps)))
    return {key: [(o.f, o.expect, o.value) for o in own] for key, own in operations.by_key.items()}


def asked(process: int, f: str, value: str, more: str = "") -> str:
    return f":type :invoke, :process {process}, :f :{f}, :value {value}{more}"


def ok(process: int, f: str, value: str, more: str = "") -> str:
    return asked(process, f, value, more).replace("invoke", "ok")


def test_maelstrom_nested_pairs_are_keyed() -> None:
    found = keys(
        asked(0, "write", "[7 1]"), asked(1, "cas", "[7 [1 2]]"), asked(2, "read", "[8 nil]"), ok(2, "read", "[8 nil]")
    )
    assert found == {"7": [("write", None, "1"), ("cas", "1", "2")], "8": [("read", None, None)]}


def test_cas_may_have_three_parts() -> None:
    found = keys(
        asked(0, "write", '["x" 1]'),
        asked(1, "cas", '["x" nil 2]'),
        asked(2, "read", '["x" nil]'),
        ok(2, "read", '["x" 2]'),
    )
    assert found == {'"x"': [("write", None, "1"), ("cas", None, "2"), ("read", None, "2")]}


def test_history_with_completed_read_invocations_is_keyed() -> None:
    """Knossos can complete invocations."""
    assert keys(asked(0, "write", "[7 1]"), asked(1, "read", "[7 1]"), ok(1, "read", "[7 1]")) == {
        "7": [("write", None, "1"), ("read", None, "1")]
    }


def test_completion_without_a_key_uses_that_of_its_invocation() -> None:
    key = ", :key 7"
    assert keys(
        asked(0, "write", "1", key), ok(0, "write", "nil"), asked(1, "read", "nil", key), ok(1, "read", "1")
    ) == {"7": [("write", None, "1"), ("read", None, "1")]}
    assert keys(asked(0, "read", "[7 nil]"), ok(0, "read", "3")) == {"7": [("read", None, "3")]}
    assert keys(asked(0, "cas", "[7 [1 2]]"), ok(0, "cas", "[1 2]")) == {"7": [("cas", "1", "2")]}
    assert keys(asked(0, "write", "[7 1]"), ok(0, "write", "[8 2]")) == {"7": [("write", None, "1")]}, (
        "a value of the answer's own"
    )


@pytest.mark.parametrize(
    ("maps", "reason"),
    [
        ([asked(0, "read", "[7 nil]"), asked(1, "read", "nil")], r"value nil is not a \[key value\] pair.* line 1"),
        ([asked(0, "read", "nil", ", :key 7"), asked(1, "read", "nil")], "read has no key.* line 1"),
        ([asked(0, "read", "[7 nil]"), ok(0, "read", "[8 1]")], "read completes with key 8, .* line 1 with key 7"),
        (
            [asked(0, "write", "1", ", :key 7"), ok(0, "write", "1", ", :key 8")],
            "write completes with key 8, .* line 1 with key 7",
        ),
        (
            [asked(0, "write", '["x" 1]'), ok(0, "write", '["x " 1]')],
            'write completes with key "x ", .* line 1 with key "x"',
        ),
        (
            [asked(0, "cas", '["x" [1 2]]'), ok(0, "cas", '["y" [1 2]]')],
            'cas completes with key "y", .* line 1 with key "x"',
        ),
        ([asked(0, "read", "[7 nil]"), ok(0, "read", "[7 1,5]")], r"value \[7 1 5\] is not a \[key value\]"),
        ([asked(0, "cas", "[7 1 2]"), asked(1, "write", "[7 1,5]")], r"value \[7 1 5\] is not a \[key value\]"),
    ],
)
def test_no_operation_is_invented_on_another_key(maps: list[str], reason: str) -> None:
    with pytest.raises(Malformed, match=reason) as refused:
        keys(*maps)
    assert refused.value.line == 2
