"""User profiles in the replicated store: an e-mail address and a phone number, as one object or as two columns.

Law 1: `row` reads the whole profile, changes a field and writes all of it, as code does that keeps an object under a key; `column` writes
the field alone.
Law 2: a conditional update goes through one register of the run's Raft store: it takes effect only if nobody has changed the cell since
it was read, and its stamp is greater than the one it replaces.
"""

from __future__ import annotations

import msgspec

from cluster.backends.etcd.port import Compare, Kv, Put
from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.levels import LOCAL_QUORUM, QUORUM
from cluster.core.ringstore.messages import Reply
from scenarios.kit.store import Store

ROW = "row"
COLUMN = "column"
WHOLE = "profile"  # the column that holds an object
TIMEOUT_MS = 2_000.0


class Register(msgspec.Struct, frozen=True, array_like=True):
    """What the Raft store holds of a cell: the newest conditional update."""

    stamp: int
    value: str


class Profiles:
    """Through one node. `kv` is None in a run without conditional updates."""

    def __init__(self, store: Store, node: str, kv: Kv | None) -> None:
        self._store = store
        self._node = node
        self._kv = kv

    async def read(self, user: str, field: str, granularity: str) -> str:
        """ "" when there is none."""
        return _field(await self._read(user, LOCAL_QUORUM), field, granularity)

    async def change(self, user: str, field: str, value: str, granularity: str, *, conditional: bool) -> Reply:
        """Until the store has confirmed it."""
        if conditional:
            return await self._compare_and_set(user, field, value, granularity)
        held = await self._read(user, LOCAL_QUORUM)
        column, text = _cell(held, field, value, granularity)
        return await self._put(user, column, Cell(self._store.stamp(), text, _stamp(held, column)))

    async def _compare_and_set(self, user: str, field: str, value: str, granularity: str) -> Reply:
        """Law 2. Who finds the register ahead of the store finishes what its writer began, and starts over."""
        assert self._kv is not None
        while True:
            held = await self._read(user, QUORUM)
            column, text = _cell(held, field, value, granularity)
            key = f"cas/{user}/{column}"
            entry = await self._kv.get(key)
            register = None if entry is None else msgspec.json.decode(entry.value, type=Register)
            if register is not None and register.stamp > _stamp(held, column):
                await self._put(user, column, Cell(register.stamp, register.value))
                continue
            stamp = self._store.stamp(after=_stamp(held, column))
            unchanged = Compare(key, "mod", "=", 0 if entry is None else entry.mod_revision)
            update = Put(key, msgspec.json.encode(Register(stamp, text)).decode())
            if (await self._kv.txn((unchanged,), (update,))).succeeded:
                return await self._put(user, column, Cell(stamp, text, _stamp(held, column)))

    async def _read(self, user: str, level: str) -> dict[str, Cell]:
        while (reply := await self._store.read(self._node, user, level, TIMEOUT_MS)).outcome != "ok":
            await self._store.back_off()
        return reply.cells

    async def _put(self, user: str, column: str, cell: Cell) -> Reply:
        """Under one stamp, however often it is sent."""
        values = {column: cell.value}
        over = {column: cell.over}
        while True:
            reply = await self._store.write(self._node, user, values, LOCAL_QUORUM, cell.stamp, TIMEOUT_MS, over)
            if reply.outcome == "ok":
                return reply
            await self._store.back_off()


def _cell(held: dict[str, Cell], field: str, value: str, granularity: str) -> tuple[str, str]:
    """Law 1: the column to be written, and its text."""
    if granularity == COLUMN:
        return field, value
    return WHOLE, msgspec.json.encode({**_row_fields(held), field: value}).decode()


def _field(held: dict[str, Cell], field: str, granularity: str) -> str:
    if granularity == ROW:
        return _row_fields(held).get(field, "")
    return held[field].value or "" if field in held else ""


def _row_fields(held: dict[str, Cell]) -> dict[str, str]:
    return msgspec.json.decode(held[WHOLE].value or "{}", type=dict[str, str]) if WHOLE in held else {}


def _stamp(held: dict[str, Cell], column: str) -> int:
    return held[column].stamp if column in held else 0
