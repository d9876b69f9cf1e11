"""The workload and the metamorphic test cases of the bloom-skips-urls incident.

Workload: 2,000 new pages after 5,800 crawled ones.

The cases vary the filter's size, and which filter matches are confirmed by an exact lookup.
"""

import random
from typing import Any

from scenarios.incidents.suppression.bloom_skips_urls.pages import PRELOADED_PAGES, page_url
from scenarios.metamorphic import MetamorphicCase

NEW_PAGES = 2_000
HIGH_VALUE_PAGES = 100


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the new pages. The choice of high-value pages is random; the URLs are fixed (see `pages.py`)."""
    high_value = set(rng.sample(range(NEW_PAGES), HIGH_VALUE_PAGES))
    return [{"url": page_url(PRELOADED_PAGES + i), "high_value": i in high_value} for i in range(NEW_PAGES)]


# Each case applies its `overrides` to the settings that reproduce the bug.
METAMORPHIC = (
    MetamorphicCase(
        name="capacity margin added to an outdated URL count",
        overrides={"expected_n": "6000"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the filter is sized for 6,000 URLs (1.5 times the outdated count) but holds 7,800, "
            "so about 2% of new pages are skipped"
        ),
    ),
    MetamorphicCase(
        name="monitoring only",
        overrides={"fpr_monitor": "on"},
        expect="FAIL",
        min_violations=80,
        why="the alert fires before any new page arrives, but monitoring does not prevent pages from being skipped",
    ),
    MetamorphicCase(
        name="exact lookup for high-value pages only",
        overrides={"exact_fallback": "high_value"},
        expect="FAIL",
        min_violations=80,
        why="every high-value page is fetched, but 10% of the other pages are still skipped",
    ),
    MetamorphicCase(
        name="exact lookup for every filter match",
        overrides={"exact_fallback": "all_positives"},
        expect="PASS",
        why="no page is skipped, but every known page now needs an exact lookup, which defeats the purpose of the "
        "filter",
    ),
    MetamorphicCase(
        name="scalable filter with high-value lookups",
        overrides={"autoscale": "on", "exact_fallback": "high_value"},
        expect="PASS",
        why=(
            "a second Bloom filter is added at 4,000 entries, which keeps the false "
            "positive rate within the error budget as the data grows"
        ),
    ),
    MetamorphicCase(
        name="correctly sized filter with high-value lookups",
        overrides={"expected_n": "12000", "exact_fallback": "high_value"},
        expect="PASS",
        why="the filter stays within its capacity of 12,000 URLs, so false positives are rare",
    ),
)
