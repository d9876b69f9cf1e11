"""The EDN parser's fast path for plain vectors agrees with its tokenizer."""

from random import Random

import pytest

from cluster.check.formats.edn import EdnError, parse_items, parse_values

pytestmark = pytest.mark.exhaustive

WORDS = ("[", "[", "]", "]", " ", " ", ",", "1", "-20", "nil", ":r", ":a-1", "9" * 19, "1.5", "x", "-")


def parse_both_ways(text: str) -> object:
    try:
        return list(parse_values(text)), list(parse_items(f"{{:value {text}}}"))
    except EdnError:
        return None


def test_fast_path_agrees_with_the_tokenizer() -> None:
    rng = Random(1)
    parsed = 0
    for _ in range(3_000):
        text = f"[{''.join(rng.choices(WORDS, k=rng.randint(0, 9)))}]"
        # A list equals a vector, but never takes the fast path.
        expected = parse_both_ways(text.replace("[", "(").replace("]", ")"))
        assert parse_both_ways(text) == expected, text
        parsed += expected is not None
    assert parsed > 500
