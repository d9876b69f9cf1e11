"""The exact set of crawled URLs: an accurate but expensive store, which the crawlers' Bloom filter shields from load.

Runs as the process `seen`.

This process is the same with and without the incident's fix. Its `claim` RPC checks and adds URLs atomically, so a URL
is new to only one crawler.
"""

from typing import Any

from scenarios.incidents.suppression.bloom_skips_urls import pages
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    crawled = {pages.page_url(number) for number in range(pages.PRELOADED_PAGES)}

    async def claim(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        new = [url for url in args["urls"] if url not in crawled]
        crawled.update(new)
        return OK, {"new": new}

    await serve(process.socket_path(process.name), {"claim": claim}, process.tasks)
    await process.serve_forever()
