"""The EDN parser accepts valid input, rejects invalid input, and raises only `EdnError`."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cluster.check.formats.edn import (
    DEPTH_MAX,
    EdnError,
    EdnSet,
    Keyword,
    Symbol,
    Tagged,
    edn_text,
    parse_first_value,
    parse_items,
    parse_single_value,
    parse_values,
)
from tests.cluster.examples import given_examples, scaled_examples

READ = {
    "nil": None,
    "true": True,
    "-12": -12,
    "+7": 7,
    "12N": 12,
    "123456789012345678901234567890": 123456789012345678901234567890,
    "1.50": 1.5,
    "2.5e3": 2500.0,
    "1.50M": 1.5,
    "0.1000000000000000000001M": Symbol("0.1000000000000000000001M"),
    "##Inf": Symbol("##Inf"),
    '#"a b"': Symbol('#"a b"'),
    "\ufeff[1\u00a0\u200b2]": (1, 2),
    '"a \\"b\\" \\\\ \\n \\u00e9"': 'a "b" \\ \n é',
    '"\\ud83d\\ude00"': "😀",
    '"over\ntwo lines"': "over\ntwo lines",
    ":invoke": Keyword("invoke"),
    ":jepsen/op": Keyword("jepsen/op"),
    "symbol-1?": Symbol("symbol-1?"),
    "1/2": Symbol("1/2"),
    "\\a": Symbol("\\a"),
    "\\newline": Symbol("\\newline"),
    "\\(": Symbol("\\("),
    "[]": (),
    "[1 2]": (1, 2),
    "(1,2)": (1, 2),
    "#{2 1}": EdnSet(("1", "2")),
    "{:f :read, :value nil}": {":f": Keyword("read"), ":value": None},
    "{[1 2] 3}": {"[1 2]": 3},
    '#inst "2020"': Tagged("inst", "2020-01-01T00:00:00Z"),
    "#jepsen.history.Op{:index 0}": Tagged("jepsen.history.Op", {":index": 0}),
    "#a #b 1": Tagged("a", Tagged("b", 1)),
    "[1 #_ 2 3]": (1, 3),
    "[1 #_ #_ 2 3 4]": (1, 4),
    "[1 #_ #tag {:a 2} 3]": (1, 3),
    "; a comment\n[1 ; and\n 2]": (1, 2),
}
REFUSED = {
    '"\\ud83d"': "line 1: unpaired surrogate in a string",
    "1e400": "line 1: number out of range: 1e400",
    "[1 2": "line 1: '[' is never closed",
    "\n\n{:a 1": "line 3: '{' is never closed",
    "[1\n2}": "line 2: unexpected }, expected ]",
    ")": "line 1: unexpected )",
    "[1 #_]": "line 1: unexpected ], expected a value after #_",
    "[#tag]": "line 1: unexpected ], expected a value after #tag",
    "#tag": "line 1: '#tag' is never closed",
    "{:a}": "line 1: a map key has no value",
    "{:a 1 :a 2}": "line 1: duplicate key in a map",
    '"no end': "line 1: unterminated string or stray character",
    '"a\\qb"': "line 1: unknown escape \\q in a string",
    "9" * 5_000: "line 1: a number has more than 4300 digits",
    "[" * (DEPTH_MAX + 1): f"line 1: value is nested deeper than {DEPTH_MAX} levels",
    "#_" * (DEPTH_MAX + 1): f"line 1: value is nested deeper than {DEPTH_MAX} levels",
    "[1\n \u22125]": (
        "line 2: \u22125: invalid character \u2212 (U+2212) in a number or name; use double quotes for strings"
    ),
    "\u201cred\u201d": (
        "line 1: \u201cred\u201d: invalid character \u201c (U+201C) in a number or name; use double quotes for strings"
    ),
    "'red'": "line 1: 'red': invalid character ' (U+0027) in a number or name; use double quotes for strings",
    "1\n\0": "line 2: '\\x00': invalid character '\\x00' (U+0000) in a number or name; use double quotes for strings",
    "1 2": "line 1: expected one value, found 2",
    "": "line 1: expected one value, found 0",
}


@pytest.mark.parametrize("text", READ)
def test_valid_input_is_parsed(text: str) -> None:
    value = parse_single_value(text)
    assert value == READ[text]
    assert type(value) is type(READ[text])
    assert parse_single_value(edn_text(value)) == value


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        (
            "\u00e9 \u0939\u093f\u0928 \U0001f469\u200d\U0001f527",
            '"\u00e9 \u0939\u093f\u0928 \U0001f469\u200d\U0001f527"',
        ),
        ("e\u0301", '"e\\u0301"'),
        ("\u1112\u1161", '"\\u1112\\u1161"'),
        ("red\u00a0", '"red\\u00a0"'),
        ("\u200bred", '"\\u200bred"'),
    ],
)
def test_similar_values_serialize_differently(text: str, shown: str) -> None:
    assert edn_text(text) == shown
    assert parse_single_value(shown) == text


RECORDS = [
    "{:type :invoke, :f :read, :value nil, :process 0}",
    "{:type :ok :f :read\n :value 12, :time 1.5, :process -3}",
    '{:value "a :b 1 [2", :error [1 "x"], :key "", :more true}',
    "{:value [1 2], :f :cas}",
    "{:value [:a nil 1.0], :f :cas,}",
    "{:value {:a 1}}",
    '{:value "a\\n"}',
    "{}",
    "#a {:b #_ 1 2}",
]


def test_sequence_items_match_standalone_parsing_and_have_line_numbers() -> None:
    """The fast path for flat maps gives the same result as the tokenizer."""
    alone = [parse_single_value(text) for text in RECORDS]
    for opening, closing in (("", ""), ("[", "]"), ("(", "\n)"), ("#h [\n\n", "]"), ("#_ 7 [", "] []")):
        text = opening + "\n".join(RECORDS) + closing
        found = list(parse_items(text))
        assert [value for value, _ in found] == alone
        assert [line - opening.count("\n") for _, line in found] == [1, 2, 4, 5, 6, 7, 8, 9, 10]
    with pytest.raises(EdnError, match="line 2: duplicate key in a map"):
        list(parse_items("[\n{:a 1 :a 2}]"))
    with pytest.raises(EdnError, match=r"line 2: '\[' is never closed"):
        list(parse_items("\n[{:a 1}\n{:b 2}"))


@pytest.mark.parametrize("text", REFUSED, ids=range(len(REFUSED)))
def test_invalid_input_is_rejected_with_line_and_reason(text: str) -> None:
    with pytest.raises(EdnError) as refused:
        parse_single_value(text)
    assert str(refused.value) == REFUSED[text]


def test_values_have_line_numbers() -> None:
    text = '1 ; one\n{:a\n "x\ny"}\n\n [2]'
    assert [(edn_text(value), line) for value, line in parse_values(text)] == [
        ("1", 1),
        ('{:a "x\\ny"}', 2),
        ("[2]", 6),
    ]


def test_different_types_serialize_differently() -> None:
    alike = [
        1,
        1.5,
        True,
        "1",
        Keyword("1"),
        (1,),
        EdnSet(("1",)),
        Tagged("a", 1),
        Symbol("\\1"),
        None,
        "nil",
        {"1": 1},
    ]
    assert len({edn_text(value) for value in alike}) == len(alike)


def test_first_value_is_returned_with_the_remaining_text() -> None:
    assert parse_first_value(" [1 2]\tno leader {") == ((1, 2), "\tno leader {")
    with pytest.raises(EdnError, match="expected a value"):
        parse_first_value(" ; nothing")


def test_equal_numbers_serialize_identically() -> None:
    assert {
        edn_text(parse_single_value(text)) for text in ("1000", "1000.0", "1e3", "1000N", "1000M", "+1000", "1000.00M")
    } == {"1000"}
    assert edn_text(parse_single_value("[-0.0 0.1 0.10M]")) == "[0 0.1 0.1]"


_ATOMS = (
    st.none()
    | st.booleans()
    | st.integers(-(10**20), 10**20)
    | st.floats(allow_nan=False, allow_infinity=False)
    | st.text(st.characters(exclude_categories=["Cs"]))
    | st.sampled_from("abc").map(Keyword)
)


def _nested(children: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    return (
        st.lists(children, max_size=3).map(tuple)
        | st.dictionaries(_ATOMS.map(edn_text), children, max_size=3)
        | st.builds(Tagged, st.sampled_from(["inst", "a/b"]), children)
    )


@pytest.mark.exhaustive
@settings(max_examples=scaled_examples(300), deadline=None)
@given(st.recursive(_ATOMS, _nested, max_leaves=12))
def test_serialization_round_trips(value: Any) -> None:
    again = parse_single_value(edn_text(value))
    assert again == value
    assert edn_text(again) == edn_text(value)


_PIECES = [*"[]{}()\"\\:;#\n 1-aé,\x00'", "#{", "#_", "#a ", "nil", "##NaN", "\\u", "e9"]


@pytest.mark.exhaustive
@given_examples(
    ci=400, slow=1_500, text=st.lists(st.sampled_from(_PIECES), max_size=40).map("".join) | st.text(max_size=60)
)
def test_arbitrary_text_is_parsed_or_rejected(text: str) -> None:
    values: list[tuple[Any, int]] = []
    try:
        values = list(parse_values(text))
    except EdnError as error:
        refused = error
    else:
        refused = None
    assert refused is None or 1 <= refused.line <= text.count("\n") + 1
    for value, line in values:
        assert parse_single_value(edn_text(value)) == value or "nan" in edn_text(value).lower()
        assert 1 <= line <= text.count("\n") + 1


def test_long_run_of_brackets_or_quotes_is_rejected_in_one_pass() -> None:
    for text in (
        "[" * 200_000,
        '"' + "\\\\" * 200_000,
        " " * 200_000 + ")",
        ", " * 200_000 + '"',
        ";" * 200_000 + "\n)",
    ):
        with pytest.raises(EdnError):
            list(parse_values(text))


SPELLINGS = [
    ['#inst "2024"', '#inst "2024-01-01T00:00:00.000-00:00"', '#inst "2023-12-31t22:30:00-01:30"'],
    ['#inst "2024-01-01T00:00:00+01:00"', '#inst "2023-12-31T23:00Z"'],
    ['#inst "2024-01-01T00:00:00.000000001Z"', '#inst "2024-01-01T00:00:00.0000000010z"'],
    ['#inst "2016-12-31T23:59:60Z"', '#inst "2017-01-01T00:59:60+01:00"'],
    ['#inst "2024-02-29T23:30Z"', '#inst "2024-03-01T00:30+01:00"'],
    ['#inst "2100-03-01T00:30Z"', '#inst "2100-02-28T23:30-01:00"'],
    ['#inst "2024-13-01"'],
    ['#inst "0001-01-01T00:00:00+01:00"'],
    ['#uuid "0a1b2c3d-0000-4000-8000-00000000abcd"', '#uuid "0A1B2C3D-0000-4000-8000-00000000ABCD"'],
    [r"\a", r"\u0061", r"\o141"],
    [r"\A"],
    ['"a"'],
    [r"\newline", r"\u000A"],
    [r"\é", r"\u00e9"],
    [r"\,", r"\u002c"],
    [r"\(", r"\u0028"],
    ["\\\u200b", r"\u200B"],
    ["0.10000000000000000001M", "0.100000000000000000010M", "1.0000000000000000001e-1M"],
    ["100000000000000000001", "100000000000000000001.0M"],
]


def test_spellings_have_the_same_text_exactly_if_their_values_are_equal():
    texts = []
    for spellings in SPELLINGS:
        [text] = {edn_text(parse_single_value(f"{{:k #{{{each}}}}}")) for each in spellings}
        assert edn_text(parse_single_value(text)) == text
        texts.append(text)
    assert len(set(texts)) == len(SPELLINGS)
