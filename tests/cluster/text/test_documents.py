"""Limits on TOML and JSON documents: each is exact, and text inside strings and comments does not count."""

import json
import tomllib
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.text.documents import DocumentError, TomlSyntaxError, check_json_structure, decode_json, parse_toml
from cluster.text.input_limits import NESTING_MAX, NUMBER_DIGITS_MAX, TOML_ITEMS_MAX, TOML_KEY_CHARS_MAX
from tests.marks import exhaustive_except

SYNTAX = st.text("[]{}\",.\\'#=\n 9e")
TOML_FORMS = {
    "array": (NESTING_MAX, lambda n: "a = " + "[" * n + "]" * n),
    "table": (NESTING_MAX, lambda n: "a = " + "{b = " * n + "1" + "}" * n),
    "dotted key": (NESTING_MAX, lambda n: "a" + ".a" * n + " = 1"),
    "quoted key": (NESTING_MAX, lambda n: "a" + " . 'a'" * n + " = 1"),
    "header": (NESTING_MAX - 1, lambda n: "[a" + ".a" * n + "]"),
    "decimal": (NUMBER_DIGITS_MAX, lambda n: "a = -" + "9" * n),
    "hexadecimal": (NUMBER_DIGITS_MAX - 2, lambda n: "a = 0x" + "f" * n),
    "items": (TOML_ITEMS_MAX - 2, lambda n: "a = [" + "1," * n + "]"),
}


@pytest.mark.parametrize("form", exhaustive_except(TOML_FORMS, list(TOML_FORMS)[:2]))
def test_toml_limit_is_exact(form):
    limit, build = TOML_FORMS[form]
    assert parse_toml(build(limit)) == tomllib.loads(build(limit))
    with pytest.raises(DocumentError, match="limit") as raised:
        parse_toml("# comment\n" + build(limit + 1))
    assert raised.value.line == 2


@given(SYNTAX, st.sampled_from(["basic", "multiline", "literal", "comment"]))
def test_toml_strings_and_comments_neither_count_nor_hide_nesting(text, form):
    text *= NESTING_MAX + 1
    line = {
        "basic": f"a = {json.dumps(text)}",
        "multiline": f'a = """"{json.dumps(text)[1:-1]}\n"""""',
        "literal": "a = '''{}''''".format(text.replace("'", "")),
        "comment": "# " + text.replace("\n", ""),
    }[form]
    assert parse_toml(line) == tomllib.loads(line)
    with pytest.raises(DocumentError, match="nested"):
        parse_toml(f"{line}\nb = {'[' * 100}{']' * 100}")


@pytest.mark.parametrize(
    ("text", "line", "column"), [("a = 1\nb = ?\n", 2, 5), ("a = 1\nb = [\n1,\n\n", 2, 0), ('\n\na = """\n\n', 3, 0)]
)
def test_toml_syntax_error_has_its_position(text, line, column):
    with pytest.raises(TomlSyntaxError) as raised:
        parse_toml(text)
    assert (raised.value.line, raised.value.column) == (line, column)


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("b =\u00a01", r"; not plain ASCII in this line: '\xa0'"),
        ("password = “hunter2”", "; not plain ASCII in this line: '“”'"),
        ('b = "x”', "; not plain ASCII in this line: '”'"),
        ("b = tr\u200bue", r"; not plain ASCII in this line: '\u200b'"),
        ("b = ?\r", ""),
    ],
)
def test_toml_syntax_error_shows_only_the_unusual_characters_of_its_line(line, hint):
    with pytest.raises(TomlSyntaxError) as raised:
        parse_toml(f'a = """\n“x”"""\n{line}\n')
    assert (raised.value.line, raised.value.hint) == (3, hint)
    assert raised.value.reason.endswith(hint)


@given(SYNTAX, st.integers(NESTING_MAX - 1, NESTING_MAX + 2), st.booleans())
def test_json_nesting_is_measured_outside_strings(text, depth, as_object):
    value = text
    for _ in range(depth):
        value = {text: value} if as_object else [text, value]
    if depth <= NESTING_MAX:
        assert decode_json(json.dumps(value), Any) == value
    else:
        with pytest.raises(DocumentError, match="nested"):
            decode_json(json.dumps(value), Any)


@pytest.mark.parametrize("number", ["9" * (NUMBER_DIGITS_MAX + 1), "-" + "9" * 5_000, "1e41", "1.5E+308", "1e999"])
def test_json_number_beyond_the_limit_is_rejected(number):
    assert decode_json(f'"{number}"', str) == number
    with pytest.raises(DocumentError, match="digits") as raised:
        decode_json(f"[\n{number}]", Any)
    assert raised.value.line == 2


@pytest.mark.parametrize("number", ["9" * NUMBER_DIGITS_MAX, "1e16", "1e-300", "0." + "3" * 100])
def test_json_number_within_the_limit_is_accepted(number):
    assert decode_json(number, Any) == json.loads(number)


def test_json_item_limit_counts_all_lines(monkeypatch):
    monkeypatch.setattr("cluster.text.documents.JSON_ITEMS_MAX", 30)
    check_json_structure(b'{"a":[1,"2,2"]}\n' * 10)
    with pytest.raises(DocumentError, match="30 values"):
        check_json_structure(b'{"a":[1,"2,2"]}\n' * 11)


def test_toml_key_limit_includes_the_table_name():
    table = "a" * (TOML_KEY_CHARS_MAX - 2)
    assert parse_toml(f"[[{table}]]\nb = 1") == {table: [{"b": 1}]}
    with pytest.raises(DocumentError, match="limit"):
        parse_toml(f"[[{table}]]\nbb = 1")
