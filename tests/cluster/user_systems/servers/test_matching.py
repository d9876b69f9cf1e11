"""Line endings and the time limit in users' patterns."""

import re
from unittest.mock import Mock

import pytest

from cluster.user_systems.servers import matching


@pytest.mark.parametrize(
    "pattern", ["up$", r"up\nb", "up\nb", "^a (?!up$)", r"\$5$", "[]$]5$", r"[^\n]5", "(?x)u\np$", r"(?<=\n)b", "u$"]
)
@pytest.mark.parametrize("flags", [0, re.MULTILINE])
def test_crlf_matches_as_lf_does(pattern, flags):
    assert bool(matching.search(pattern, "a up\r\nb $5\r\n", flags)) == bool(re.search(pattern, "a up\nb $5\n", flags))


@pytest.mark.parametrize("pattern", [r"up\r\n", "up\r\n", r"up\r$", r"up\s$", r"up.\n", r"up[\r\n]{2}"])
def test_pattern_can_spell_out_the_carriage_return(pattern):
    assert matching.search(pattern, "up\r\n")


@pytest.mark.parametrize("pattern", [r"(?m)^\w", r"^\w", r"\w+", r"(?<= )\w", "$"])
def test_long_line_has_the_same_matches(monkeypatch, pattern):
    monkeypatch.setattr(matching, "_LONG_LINE_CHARS", 1)
    text = "ab cd\nef"
    assert [each.span() for each in matching.find_matches(pattern, text)] == [
        each.span() for each in re.finditer(pattern, text)
    ]


@pytest.mark.parametrize("pattern", ["^ab", "^ab*", "^ab{2}", "^a?b", "^ab|b", "^ab(?#note)?", r"^ab (\w+)", "^abb$"])
def test_anchored_word_has_the_same_matches(pattern):
    text = "ab ab\nabb\na\nb abb"
    assert [each.regs for each in matching.find_matches(pattern, text, re.MULTILINE)] == [
        each.regs for each in re.finditer(pattern, text, re.MULTILINE)
    ]


@pytest.mark.parametrize(("pattern", "is_limited"), [(r"\+PONG", False), (r"\++", True), (r"\\+", True)])
def test_only_repetition_needs_the_time_limit(monkeypatch, pattern, is_limited):
    limit = Mock(wraps=matching.call_with_limit)
    monkeypatch.setattr(matching, "call_with_limit", limit)
    assert matching.search(pattern, r"\ +PONG")
    assert limit.called is is_limited


@pytest.mark.parametrize(("pattern", "length"), [(r"(\S+) up", 200_000), (".* up", 200_000), ("(x+)+ up", 60)])
def test_slow_pattern_times_out_and_is_retried_only_on_shorter_output(monkeypatch, pattern, length):
    monkeypatch.setattr(matching, "_timed_out_lengths", {})
    monkeypatch.setattr(matching, "CPU_LIMIT_S", 0.02)
    with pytest.raises(matching.PatternTimeout, match=re.escape(pattern)):
        matching.search(pattern, "x" * length)
    monkeypatch.setattr(matching, "CPU_LIMIT_S", 10)
    with pytest.raises(matching.PatternTimeout):
        matching.search(pattern, "x up" + "x" * length)
    assert matching.search(pattern, "x up")
