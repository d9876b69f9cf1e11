"""A web crawler: it visits hubs, checks their links against the Bloom filter, and fetches the new ones.

Runs as the processes `c1` and `c2`.

The crawlers share two records of known URLs. The Bloom filter (`urlfilter.py`) is cheap, but can report a new URL as
seen. The exact set (`seenset.py`) is accurate but expensive.

Broken variant: this process skips every URL that the filter reports as seen. Fixed variant: it first looks up the
high-value URLs, which the site's sitemap lists, in the exact set.

Invariants:
- A crawler fetches a linked page only if it was the first to add (claim) its URL in the exact set, so no page is
  fetched twice.
- A request to the filter or the exact set is retried if that service crashes. This is safe, because both services keep
  their state only in memory, so the crash also undoes the first attempt.

Process args:
    turn, turns: This crawler's index and the number of crawlers. The crawlers take the hubs in rotation.
    polite_ms: The delay between hubs.

Settings:
    exact_fallback: Which URLs to look up in the exact set when the filter reports them as seen: "none", "high_value" or
        "all_positives".
"""

import asyncio
from typing import Any

from scenarios.incidents.suppression.bloom_skips_urls import pages
from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient


async def main(process: Process) -> None:
    site, filter_, exact = [await RpcClient.connect(process.socket_path(name)) for name in ("site", "filter", "seen")]
    crawler = Crawler(process, site, filter_, exact)
    await process.wait_for_start()
    await crawler.crawl()


class Crawler:
    """One crawler, with its clients for the website, the Bloom filter and the exact set."""

    def __init__(self, process: Process, site: RpcClient, bloom_filter: RpcClient, exact_set: RpcClient) -> None:
        self._process = process
        self._site = site
        self._bloom_filter = bloom_filter
        self._exact_set = exact_set
        self._high_value: set[str] = set()

    async def crawl(self) -> None:
        args = self._process.args
        sitemap = (await self._site.call("sitemap")).body
        self._high_value = set(sitemap["high_value"])
        for hub in sitemap["hubs"][round(args["turn"]) :: round(args["turns"])]:
            await self._visit_hub(hub)
            await asyncio.sleep(args["polite_ms"] / 1_000)

    async def _visit_hub(self, hub: str) -> None:
        """Fetch a hub, then fetch the linked pages that appear to be new."""
        links = (await self._fetch(hub))["links"]
        filter_result = await self._call_and_record("offer", self._bloom_filter, links)
        to_verify = [url for url in filter_result["seen"] if self._needs_exact_lookup(url)]
        claimed = await self._claim_new_urls(filter_result["fresh"])
        if to_verify:
            claimed += (await self._call_and_record("confirm", self._exact_set, to_verify))["new"]
        for url in filter_result["seen"]:
            if url in self._high_value and url not in claimed:
                self._process.trace("crawler.skipped", url=url, priority="high", reason="already seen")
        await asyncio.gather(*map(self._fetch, claimed))
        followed = pages.page_url(pages.FOLLOWED_PAGE)
        if followed in links:
            self._process.record_for_picture(
                "page.decided",
                page=pages.path_of(followed),
                is_fetched=followed in claimed,
                is_verified=followed in to_verify,
            )
        self._process.trace("crawler.visited", hub=hub, links=len(links), fetched=len(claimed))

    def _needs_exact_lookup(self, url: str) -> bool:
        fallback = self._process.setting("exact_fallback")
        return fallback == "all_positives" or (fallback == "high_value" and url in self._high_value)

    async def _claim_new_urls(self, urls: list[str]) -> list[str]:
        """Add URLs to the exact set, and return those that no crawler had claimed before."""
        new: list[str] = (await self._exact_set.call_until_answered("claim", urls=urls)).body["new"]
        return new

    async def _call_and_record(self, operation: str, service: RpcClient, urls: list[str]) -> dict[str, Any]:
        """Call a service, and log the request and response, because the response decides which pages are fetched."""
        index = self._process.history.invoke(operation, {"urls": urls})
        body = (await service.call_until_answered("claim" if operation == "confirm" else operation, urls=urls)).body
        self._process.history.ok(index, operation, body)
        return body

    async def _fetch(self, url: str) -> dict[str, Any]:
        return (await self._site.call("get", url=url, caller=self._process.name)).body
