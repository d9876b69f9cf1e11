"""The tokenizer keeps the column of each word, so that an error can point at it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands.words import (
    WORDS_MAX,
    IncompleteCommand,
    Word,
    did_you_mean,
    incomplete_command,
    invalid_word,
    split,
)
from cluster.core.errors import UsageError


def test_symbols_are_separate_tokens_unless_disabled() -> None:
    assert split("a|b > c") == [Word("a", 1), Word("|", 2), Word("b", 3), Word(">", 5), Word("c", 7)]
    assert split("a|b > c", split_separators=False) == [Word("a|b", 1), Word(">", 5), Word("c", 7)]


@given(st.text(max_size=50), st.booleans())
def test_word_column_matches_its_position(text: str, signs: bool) -> None:
    try:
        words = split(text, split_separators=signs)
    except UsageError:
        assert not text.replace("\t", "").isprintable()
        return
    assert all(text[word.column - 1 :].startswith(word.text) for word in words)
    assert "".join(word.text for word in words) == "".join(text.split())


def test_tab_is_whitespace_and_other_controls_are_rejected() -> None:
    assert [word.text for word in split("a\tb")] == ["a", "b"]
    for control in "\x00\n\r\x0b\x0c\x1b\x7f\x85\u2028\ud800":
        with pytest.raises(UsageError, match=r"column 2: .* is not a printable character"):
            split(f"a{control}b")


def test_words_are_bounded() -> None:
    assert len(split("a " * WORDS_MAX)) == WORDS_MAX
    with pytest.raises(UsageError, match="401 words"):
        split("a " * (WORDS_MAX + 1))


def test_errors_name_the_column_and_what_was_expected() -> None:
    assert (
        str(invalid_word(Word("ringg", 5), "a shape", ("ring",)))
        == "column 5: invalid argument 'ringg': expected a shape (did you mean 'ring'?)"
    )
    assert str(incomplete_command("cut n1  ", "'|'")) == "column 7: incomplete command: expected '|'"
    assert isinstance(incomplete_command("", ""), IncompleteCommand)


def test_only_close_matches_are_suggested() -> None:
    assert did_you_mean("campaigns", ("cas", "put")) == ""
    assert did_you_mean("LEADR", ("leader", "rest")) == " (did you mean 'leader'?)"
    assert did_you_mean("xyz", ("leader", "rest")) == ""


def test_omitted_value_is_never_suggested() -> None:
    assert did_you_mean("xyz", ("",)) == ""
    assert did_you_mean("leadr", ("", "leader")) == " (did you mean 'leader'?)"
