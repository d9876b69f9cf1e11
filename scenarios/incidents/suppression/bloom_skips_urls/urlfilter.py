"""The Bloom filter service that the crawlers share to find URLs that have not been seen before.

Runs as the process `filter`.

Broken variant: the filter is sized for 4,000 URLs and is unmonitored. Fixed variant: it is sized for 12,000, and an
alarm fires when the estimated false positive rate exceeds 2%.

The RPC method `offer` looks up a URL and adds it in one atomic step, so a URL is new to only one crawler. The filter
cannot identify individual false positives. It can only estimate their rate, which it reports in the `error` field of
its trace events.

Process args:
    expected_n, error_rate: The capacity and false positive rate that the filter is sized for.
    autoscale: "on" uses a scalable Bloom filter, which grows when it is full.
    history: The number of URLs to preload.

Settings:
    fpr_monitor: "on" enables the alarm on the false positive rate.
"""

from typing import Any

from scenarios.incidents.suppression.bloom_skips_urls import pages
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve
from scenarios.kit.sketch.bloom import Bloom, ScalableBloom, SeenFilter, positions, shape_for

FALSE_POSITIVE_ALARM_THRESHOLD = 0.02
TRACE_EVERY_ENTRIES = 50  # new entries between trace events with the fill level


async def main(process: Process) -> None:
    filter_ = UrlFilter(process, _build_filter(process.args))
    filter_.preload(round(process.args["history"]))
    await serve(process.socket_path(process.name), {"offer": filter_.check_and_add}, process.tasks)
    await process.serve_forever()


def _build_filter(args: dict[str, Any]) -> SeenFilter:
    expected = int(args["expected_n"])
    error_rate = float(args["error_rate"])
    return ScalableBloom(expected, error_rate) if args["autoscale"] == "on" else Bloom(shape_for(expected, error_rate))


class UrlFilter:
    """A Bloom filter that traces its fill level and optionally raises a false positive alarm."""

    def __init__(self, process: Process, bloom_filter: SeenFilter) -> None:
        self._process = process
        self._filter = bloom_filter
        self._entries = 0
        self._alarmed = False
        self._followed = None
        if isinstance(bloom_filter, Bloom):  # in a scalable filter, a URL has no single set of bits
            self._followed = FollowedPage(process, bloom_filter)

    def preload(self, count: int) -> None:
        """Preload the first `count` pages, which were crawled before this run."""
        for number in range(count):
            self._add(pages.page_url(number))
        self._process.trace(
            "filter.loaded", entries=self._entries, offered=count, bits=self._filter.bits, error=self._filter.error
        )

    async def check_and_add(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Add URLs, and split them into those that are certainly new ("fresh") and possibly known ("seen")."""
        fresh = [url for url in args["urls"] if self._add(url)]
        fresh_set = set(fresh)
        return OK, {"fresh": fresh, "seen": [url for url in args["urls"] if url not in fresh_set]}

    def _add(self, url: str) -> bool:
        """Add a URL and return whether it was new.

        Trace the fill level after every `TRACE_EVERY_ENTRIES` new URLs. With `fpr_monitor=on`, raise the alarm once,
        when the estimated false positive rate exceeds the threshold.
        """
        if self._followed:
            self._followed.observe(url)
        if not self._filter.add(url):
            return False
        self._entries += 1
        if self._entries % TRACE_EVERY_ENTRIES == 0:
            self._process.trace(
                "filter.level",
                entries=self._entries,
                fill=self._filter.fill,
                error=self._filter.error,
                bits=self._filter.bits,
            )
        if (
            not self._alarmed
            and self._process.setting("fpr_monitor") == "on"
            and self._filter.error > FALSE_POSITIVE_ALARM_THRESHOLD
        ):
            self._alarmed = True
            self._process.trace("filter.alarm", entries=self._entries, error=self._filter.error)
        return True


class FollowedPage:
    """Records for the picture which URLs had set the bits of one new page, when that page was first looked up."""

    def __init__(self, process: Process, bloom_filter: Bloom) -> None:
        self._process = process
        self._filter = bloom_filter
        self._url = pages.page_url(pages.FOLLOWED_PAGE)
        self._bits = sorted(positions(self._url, bloom_filter.shape))
        self._first_setters: dict[int, str] = {}
        self._is_recorded = False

    def observe(self, url: str) -> None:
        """Note a URL that is about to be added to the filter."""
        if self._is_recorded:
            return
        if url == self._url:
            self._record_lookup()
            return
        for bit in positions(url, self._filter.shape):
            if bit in self._bits:
                self._first_setters.setdefault(bit, pages.path_of(url))

    def _record_lookup(self) -> None:
        self._is_recorded = True
        self._process.record_for_picture(
            "page.looked_up",
            page=pages.path_of(self._url),
            bits=self._bits,
            values=[int(bit in self._first_setters) for bit in self._bits],
            set_by=[self._first_setters.get(bit, "-") for bit in self._bits],
            is_seen=self._url in self._filter,
            entries=self._filter.added,
            percent_set=round(100 * self._filter.fill),
        )
