"""A SQLite store of numbered places (seats or rooms), used by the airline and the hotel.

Invariants:
- A booking's outcome, its place and its ledger entry commit in one transaction.
- With `book(once=True)`, a repeated request gets the existing outcome, and a cancelled booking stays cancelled.
  With `once=False`, a repeated request books another place.
- A place stays assigned until it is cancelled. A new booking gets the lowest free number.
"""

from pathlib import Path

from scenarios.kit import ledger_outbox
from scenarios.kit.database import open_db, transaction
from scenarios.kit.ledger import Ledger
from scenarios.kit.ledger_outbox import Entry
from scenarios.kit.process import Process

_SCHEMA = (
    "CREATE TABLE IF NOT EXISTS bookings"
    " (id INTEGER PRIMARY KEY, booking TEXT NOT NULL, state TEXT NOT NULL, place INTEGER)"
)
_LOWEST_FREE_PLACE = """
WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers)
SELECT n FROM numbers WHERE n NOT IN (SELECT place FROM bookings WHERE state = 'booked') LIMIT 1
"""


class Bookings:
    """One service's bookings. `places` is the capacity, or None for unlimited.

    `book` and `cancel` return an entry for the caller to append to its ledger. The entry's kind is "booked", "refused"
    (rejected because no place is free), "cancelled" or "repeated" (nothing changed).
    """

    def __init__(self, path: Path, places: int | None = None) -> None:
        self._db = open_db(path, _SCHEMA, ledger_outbox.SCHEMA)
        self._places = places

    async def open_ledger(self, process: Process) -> Ledger:
        """Open the process's ledger, and append the entries that a crash left in the database but not in the ledger."""
        return await ledger_outbox.open_ledger(process, self._db)

    def book(self, booking: str, *, once: bool) -> tuple[Entry, bool]:
        """Book a place, idempotently if `once`. Return the ledger entry and whether the booking has a place."""
        with transaction(self._db):
            state = self._first_state(booking)
            if state is not None and once:
                return Entry("repeated", {"booking": booking}), state == "booked"
            if self._places is not None and self.booked_count() >= self._places:
                return self._insert(booking, "refused", None), False
            return self._insert(booking, "booked", self._db.execute(_LOWEST_FREE_PLACE).fetchone()[0]), True

    def cancel(self, booking: str) -> Entry:
        """Release all places of a booking. Cancelling again has no effect."""
        with transaction(self._db):
            rows = self._db.execute(
                "SELECT place FROM bookings WHERE booking = ? AND state = 'booked' ORDER BY id", (booking,)
            ).fetchall()
            self._db.execute(
                "UPDATE bookings SET state = 'cancelled' WHERE booking = ? AND state = 'booked'", (booking,)
            )
            if not rows:
                return Entry("repeated", {"booking": booking})
            return ledger_outbox.insert_entry(
                self._db, "cancelled", {"booking": booking, "places": [place for (place,) in rows]}
            )

    def booked_count(self) -> int:
        """Return the number of places that are currently booked."""
        return self._count_in_state("booked")

    def rejected_count(self) -> int:
        """Return the number of requests that were rejected because no place was free."""
        return self._count_in_state("refused")

    def close(self) -> None:
        self._db.close()

    def _insert(self, booking: str, state: str, place: int | None) -> Entry:
        self._db.execute("INSERT INTO bookings (booking, state, place) VALUES (?, ?, ?)", (booking, state, place))
        return ledger_outbox.insert_entry(self._db, state, {"booking": booking, "place": place})

    def _first_state(self, booking: str) -> str | None:
        """Return the state of the booking's first row ("booked", "refused" or "cancelled"), or None if it is new."""
        row = self._db.execute(
            "SELECT state FROM bookings WHERE booking = ? ORDER BY id LIMIT 1", (booking,)
        ).fetchone()
        return None if row is None else str(row[0])

    def _count_in_state(self, state: str) -> int:
        count: int = self._db.execute("SELECT count(*) FROM bookings WHERE state = ?", (state,)).fetchone()[0]
        return count
