"""Reads and updates user profiles in a last-write-wins store. A profile has two fields: email and phone.

The store keeps one row per user. Each column of a row holds a cell: a value and its timestamp. Of two writes to a cell,
the one with the greater timestamp wins. The `granularity` argument selects how a profile is stored:

- "row" (broken): one cell holds the whole profile. An email update writes the phone number back too, and can thus undo
  a concurrent phone update.
- "column" (fixed): each field has its own cell.

An update can also be conditional, which means that it uses compare-and-set. The last-write-wins store cannot do that,
so a second, Raft-based store keeps a register for each cell. A conditional update first sets the register, provided
that no other update has changed it, and then writes the cell.
"""

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.consistency import LOCAL_QUORUM, QUORUM
from cluster.core.ringstore.messages import Reply
from scenarios.backends.etcd.interface import Compare, Kv, Put
from scenarios.kit.store import RingStoreClient

ROW_GRANULARITY = "row"
COLUMN_GRANULARITY = "column"
PROFILE_COLUMN = "profile"  # the column that holds the whole profile as JSON
TIMEOUT_MS = 2_000.0


class CasRegister(msgspec.Struct, frozen=True, array_like=True):
    """A cell's register in the Raft store: the timestamp and value of the cell's latest conditional update."""

    timestamp: int
    value: str


class ProfileStore:
    """Reads and updates profiles through the node `coordinator` of the last-write-wins `store`.

    `kv` is the Raft store, or None in runs without conditional updates.
    """

    def __init__(self, store: RingStoreClient, coordinator: str, kv: Kv | None) -> None:
        self._store = store
        self._node = coordinator
        self._kv = kv

    async def read_field(self, user: str, field: str, granularity: str) -> str:
        """Return the field's value, or "" if it is not set."""
        return _field_value(await self._read_cells(user, LOCAL_QUORUM), field, granularity)

    async def update_field(self, user: str, field: str, value: str, granularity: str, *, conditional: bool) -> Reply:
        """Update a field, retrying until the store acknowledges the write."""
        if conditional:
            return await self._compare_and_set(user, field, value, granularity)
        cells = await self._read_cells(user, LOCAL_QUORUM)
        column, text = _encode_update(cells, field, value, granularity)
        return await self._write_cell(
            user, column, Cell(self._store.next_timestamp(), text, _timestamp_of(cells, column))
        )

    async def _compare_and_set(self, user: str, field: str, value: str, granularity: str) -> Reply:
        """Update a field conditionally, retrying until the compare-and-set succeeds."""
        assert self._kv is not None
        while True:
            cells = await self._read_cells(user, QUORUM)
            column, text = _encode_update(cells, field, value, granularity)
            key = f"cas/{user}/{column}"
            entry = await self._kv.get(key)
            register = None if entry is None else msgspec.json.decode(entry.value, type=CasRegister)
            if register is not None and register.timestamp > _timestamp_of(cells, column):
                # An earlier update has set the register but not yet written the cell. Complete that update first.
                await self._write_cell(user, column, Cell(register.timestamp, register.value))
                continue
            # The timestamp must exceed the cell's current one, or the write would lose.
            stamp = self._store.next_timestamp(after=_timestamp_of(cells, column))
            unchanged = Compare(key, "mod", "=", 0 if entry is None else entry.mod_revision)
            write_register = Put(key, msgspec.json.encode(CasRegister(stamp, text)).decode())
            if (await self._kv.txn((unchanged,), (write_register,))).succeeded:
                return await self._write_cell(user, column, Cell(stamp, text, _timestamp_of(cells, column)))

    async def _read_cells(self, user: str, consistency_level: str) -> dict[str, Cell]:
        while (reply := await self._store.read(self._node, user, consistency_level, TIMEOUT_MS)).outcome != "ok":
            await self._store.back_off()
        return reply.cells

    async def _write_cell(self, user: str, column: str, cell: Cell) -> Reply:
        """Write a cell until it is acknowledged. Every retry uses the same timestamp."""
        values = {column: cell.value}
        replaced_stamps = {column: cell.over}
        while True:
            reply = await self._store.write(
                self._node, user, values, LOCAL_QUORUM, cell.stamp, TIMEOUT_MS, replaced_stamps
            )
            if reply.outcome == "ok":
                return reply
            await self._store.back_off()


def _encode_update(cells: dict[str, Cell], field: str, value: str, granularity: str) -> tuple[str, str]:
    """Return the column and value to write for a field update at the given granularity."""
    if granularity == COLUMN_GRANULARITY:
        return field, value
    return PROFILE_COLUMN, msgspec.json.encode({**_decode_profile(cells), field: value}).decode()


def _field_value(cells: dict[str, Cell], field: str, granularity: str) -> str:
    if granularity == ROW_GRANULARITY:
        return _decode_profile(cells).get(field, "")
    return cells[field].value or "" if field in cells else ""


def _decode_profile(cells: dict[str, Cell]) -> dict[str, str]:
    return (
        msgspec.json.decode(cells[PROFILE_COLUMN].value or "{}", type=dict[str, str]) if PROFILE_COLUMN in cells else {}
    )


def _timestamp_of(cells: dict[str, Cell], column: str) -> int:
    return cells[column].stamp if column in cells else 0
