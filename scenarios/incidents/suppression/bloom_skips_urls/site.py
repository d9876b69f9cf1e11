"""The crawled website: pages, hubs that link to them, and a sitemap that lists the high-value pages.

Runs as the process `site`.

This process is the same in the incident's broken and fixed variants. It writes every request to its access log (a
`Ledger` file) before it responds.

Process args: `pages` (the new pages, each with `url` and `high_value`).
"""

from typing import Any

from scenarios.incidents.suppression.bloom_skips_urls import pages
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve

NOT_FOUND = 404


async def main(process: Process) -> None:
    site = Site(process.args["pages"], Ledger.open(process.ledger_path, process.tasks))
    await serve(
        process.socket_path(process.name), {"sitemap": site.serve_sitemap, "get": site.serve_page}, process.tasks
    )
    await process.serve_forever()


class Site:
    """The website's RPC handlers."""

    def __init__(self, new_pages: list[dict[str, Any]], access_log: Ledger) -> None:
        self._access_log = access_log
        self._hubs = pages.build_hubs(new_pages)
        self._high_value = [page["url"] for page in new_pages if page["high_value"]]
        self._known = {page["url"] for page in new_pages} | {
            pages.page_url(number) for number in range(pages.PRELOADED_PAGES)
        }

    async def serve_sitemap(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the URLs of all hubs and of the high-value pages."""
        return OK, {"hubs": list(self._hubs), "high_value": self._high_value}

    async def serve_page(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Log the request and return the page's links."""
        url = args["url"]
        status = OK if url in self._known or url in self._hubs else NOT_FOUND
        await self._access_log.append("served", url=url, caller=args["caller"], status=status, hub=url in self._hubs)
        return status, {"links": self._hubs.get(url, [])}
