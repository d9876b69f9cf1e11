"""A log search matches its words in any order, unless it is quoted."""

import pytest

from scenarios.drill.model.log_lines import find_matches, split_search_terms

LINES = ("refunded order=order-1020 what=goods", "refunded order=order-1020 what=shipping", "goods refunded")


@pytest.mark.parametrize(
    ("phrase", "indexes"),
    [
        ("Refunded order-1020 goods", [0]),
        ("goods refunded", [0, 2]),
        ('"goods refunded"', [2]),
        ("/shipping/", [1]),
        ('"refunded order" goods', [0]),
    ],
)
def test_search_matches_all_words_or_a_quoted_phrase(phrase, indexes):
    assert find_matches(LINES, split_search_terms(phrase)) == indexes


@pytest.mark.parametrize(
    ("phrase", "indexes"), [("p-4", [0]), ("sold p-4", []), ("p-5", [2]), ("4", [0, 1]), ("sold p-41", [1])]
)
def test_whole_id_does_not_match_longer_ones(phrase, indexes):
    lines = ("held purchase=p-4", "sold purchase=p-41", "sold purchase=p-50")
    assert find_matches(lines, split_search_terms(phrase)) == indexes
