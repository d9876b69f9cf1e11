"""Parses Jepsen's EDN operation maps: `{:type :invoke, :f :write, :value 1, :process 0, :time 123, :index 0}`.

The maps may follow one another, as in Jepsen's `history.edn`. They may also be inside one vector or list, as in files
for the Knossos checker. Tags such as `#jepsen.history.Op` are ignored. Comments and values discarded with `#_` are
counted as skipped input. The module `cluster.check.formats.records` describes the fields of a map.
"""

import re
from collections.abc import Iterator
from typing import Any

from cluster.check.formats.edn import BLANK, EdnError, Tagged, edn_text, parse_items
from cluster.check.formats.entry import HistoryEntry, Malformed, SkipReasons
from cluster.check.formats.records import RecordParser

_COMMENT = re.compile(rf"^(?>(?!\n)[{BLANK}])*+;", re.MULTILINE)


def parse_entries(text: str, skipped: SkipReasons | None = None) -> Iterator[HistoryEntry]:
    """Yield an entry for each invocation or completion by a client.

    `skipped` counts skipped input by reason. Raise `Malformed` for an invalid map.
    """
    skipped = SkipReasons() if skipped is None else skipped
    parser = RecordParser(skipped, reset_empties_store=False)
    if ";" in text and (comments := sum(1 for _ in _COMMENT.finditer(text))):
        skipped["lines of comment"] += comments
    if "#_" in text:
        skipped["values behind #_"] += text.count("#_")
    try:
        for item, line in parse_items(text):
            entry = parser.parse_record(_require_map(item, line), line)
            if entry is not None:
                yield entry
    except EdnError as error:
        raise Malformed(error.line, error.reason) from None
    parser.finish()


def _require_map(item: Any, line: int) -> dict[str, Any]:
    while isinstance(item, Tagged):
        item = item.value
    if not isinstance(item, dict):
        raise Malformed(line, f"{edn_text(item)[:40]} is not an operation map")
    return item
