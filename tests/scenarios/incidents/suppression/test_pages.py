"""Every new page is linked to, hubs overlap and lead back to old pages."""

from itertools import pairwise

from scenarios.incidents.suppression.bloom_skips_urls.pages import PRELOADED_PAGES, build_hubs, page_url
from tui.modes.incidents.panes.drawings.run_table import NAME_WIDTH_MAX


def test_every_new_page_is_linked_and_neighbours_share_links() -> None:
    new = [{"url": page_url(PRELOADED_PAGES + i)} for i in range(120)]
    links = list(build_hubs(new).values())
    assert {url for hub in links for url in hub} >= {page["url"] for page in new}
    assert [len(set(first) & set(second)) >= 10 for first, second in pairwise(links)] == [True, True]
    known = {page_url(number) for number in range(PRELOADED_PAGES)}
    assert all(len(known & set(hub)) == 25 for hub in links)
    assert build_hubs([]) == {}


def test_hub_url_fits_in_the_view() -> None:
    assert max(map(len, build_hubs([{"url": page_url(PRELOADED_PAGES + i)} for i in range(2_000)]))) <= NAME_WIDTH_MAX
