"""The crawled site's URLs and link structure.

URLs do not depend on the run's seed, so the Bloom filter's collisions and the run's metrics are reproducible.
"""

from typing import Any

PRELOADED_PAGES = 5_800  # pages that were crawled before the run
NEW_LINKS_PER_HUB = 50
OLD_LINKS_PER_HUB = 25
SHARED_LINKS = 10  # links repeated from the previous hub, so that both crawler processes see them
# The new page that the picture follows. Earlier pages set all of its bits in a filter for 4,000 URLs, and for 6,000.
FOLLOWED_PAGE = 6_960


def page_url(number: int) -> str:
    return f"https://site.example/{number:05}"


def path_of(url: str) -> str:
    return url[url.rindex("/") :]


def hub_url(number: int) -> str:
    """Return the URL of a hub. It is kept short so that it fits in the dashboard."""
    return f"https://site.example/h{number:02}"


def build_hubs(new_pages: list[dict[str, Any]]) -> dict[str, list[str]]:
    """Map each hub to its links: old pages, some of the previous hub's pages, and its own new pages."""
    urls = [page["url"] for page in new_pages]
    links = {}
    for number, start in enumerate(range(0, len(urls), NEW_LINKS_PER_HUB)):
        old = [page_url((number * OLD_LINKS_PER_HUB + i) * 7 % PRELOADED_PAGES) for i in range(OLD_LINKS_PER_HUB)]
        links[hub_url(number)] = [*old, *urls[max(0, start - SHARED_LINKS) : start + NEW_LINKS_PER_HUB]]
    return links
