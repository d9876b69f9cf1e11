"""Counts, lists, durations, columns and wrapped text."""

import pytest
from rich.cells import cell_len

from cluster.text.columns import align_columns
from cluster.text.durations import format_minutes
from cluster.text.phrases import format_count, join_words
from cluster.text.wrapping import wrap_words


@pytest.mark.parametrize(("count", "expected"), [(0, "0 batches"), (1, "1 batch"), (1200, "1,200 batches")])
def test_noun_agrees_with_its_count(count, expected):
    assert format_count(count, "batch", "batches") == expected


@pytest.mark.parametrize(("words", "expected"), [("", ""), ("a", "a"), ("a b", "a or b"), ("a b c", "a, b or c")])
def test_conjunction_precedes_the_last_word(words, expected):
    assert join_words(words.split(), "or") == expected


@pytest.mark.parametrize(("seconds", "expected"), [(-3, "0:00"), (59.9, "0:59"), (3725, "62:05")])
def test_minutes_are_rounded_down(seconds, expected):
    assert format_minutes(seconds) == expected


def test_last_side_applies_to_the_remaining_columns():
    rows = [("name", "p50", "max"), ("a", "1", "2000")]
    assert align_columns(rows, "<>", indent=" ") == [" name  p50   max", " a       1  2000"]


def test_columns_are_aligned_by_screen_width():
    assert align_columns([("山田", "x"), ("abc", "")], width_of=cell_len) == ["山田  x", "abc"]
    assert align_columns([("山田", "x"), ("abc", "y")], width_of=cell_len) == ["山田  x", "abc   y"]


def test_text_beyond_the_line_limit_becomes_an_ellipsis():
    assert wrap_words("one two three four five", 9, lines_max=2) == ["one two", "three …"]
