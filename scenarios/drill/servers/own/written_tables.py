"""`WrittenTables`: tells the application's own changes to its tables from the trainee's.

The rows of a table that the application writes always differ at the end. What still shows there is a deletion, unless
the application deletes rows too.
"""

# allow-file(prose): reads SQL, and the names of a listing's items

import re

from cluster.telemetry.event_types.requests import RequestRecord

_ITEM = re.compile(r"(?:table|view) (?P<table>.+), (?P<part>rows|deleted rows|storage)")
_DELETION = re.compile(r"\b(delete|merge)\b", re.IGNORECASE)
_REWRITE = re.compile(r"\b(truncate|refresh)\b", re.IGNORECASE)


class WrittenTables:
    def __init__(self) -> None:
        self._written: set[str] = set()
        self._deleted: set[str] = set()
        self._rewritten: set[str] = set()

    def add(self, record: RequestRecord) -> None:
        if not record.may_write or not record.subject:
            return
        table = _normalize(record.subject)
        self._written.add(table)
        if _DELETION.search(record.shape):
            self._deleted.add(table)
        if _REWRITE.match(record.shape):
            self._rewritten.add(table)

    def explains(self, name: str, *, has_moved: bool) -> bool:
        """Return whether the application has changed this item. With `has_moved`, it did so before the page."""
        item = _ITEM.fullmatch(name)
        if item is None:
            return False
        tables = {"rows": self._written, "deleted rows": self._deleted, "storage": self._rewritten}[item["part"]]
        return has_moved or _normalize(item["table"]) in tables  # a trigger or a cascade shows in no request


def _normalize(table: str) -> str:
    return table.rpartition(".")[2].strip('"').lower()
