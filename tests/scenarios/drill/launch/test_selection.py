"""Random selection of an incident for a drill."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_specs
from scenarios.drill.launch.selection import SEED_COUNT, filter_by_family, find_seed, pick_incident, seeded_specs

CARDS = load_specs()


@pytest.mark.parametrize("first", [1, 7, SEED_COUNT - 1])
def test_every_incident_is_selected_by_some_seed(first: int) -> None:
    for card in CARDS:
        seed = find_seed(card.slug, CARDS, first)
        assert pick_incident(CARDS, seed) is card
        assert 0 <= seed < SEED_COUNT


def test_family_is_matched_by_a_word_of_its_name() -> None:
    found = filter_by_family(CARDS, "saga")
    assert {card.scenario.family for card in found} == {"Distributed Transactions & Saga"}
    assert len(found) == 3
    assert pick_incident(found, 7) in found


@pytest.mark.parametrize(
    ("words", "why"),
    [("gossip", "unknown family 'gossip'"), ("&", r"'&' matches \d families"), (" ", "unknown family")],
)
def test_unknown_family_error_lists_all_families(words: str, why: str) -> None:
    with pytest.raises(UsageError, match=why) as refused:
        filter_by_family(CARDS, words)
    assert all(card.scenario.family in str(refused.value) for card in CARDS)


def test_seed_selects_the_same_incident_from_a_larger_catalog() -> None:
    extra = replace(CARDS[0], scenario=replace(CARDS[0].scenario, slug="extra"))
    for seed in range(50):
        assert pick_incident(seeded_specs([extra, *reversed(CARDS)]), seed) is pick_incident(seeded_specs(CARDS), seed)
    assert pick_incident(seeded_specs(CARDS), 103).slug == "split-brain-scheduler"


def test_seed_is_rejected_if_the_catalog_lacks_a_built_in_incident() -> None:
    with pytest.raises(UsageError, match=CARDS[0].slug):
        seeded_specs(CARDS[1:])


def test_no_seed_is_searched_for_an_incident_of_a_pack() -> None:
    with pytest.raises(UsageError, match="my-incident"):
        find_seed("my-incident", CARDS, 1)
