"""`Inventory`: the items and the rights of one store at one moment."""

from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros

TABLE_PREFIX: Final = "table "  # of the name of a collection
ITEMS_MAX: Final = 2_000_000  # of a store; each takes about 45 bytes on disk, in each of three inventories
_SERVER_OBJECTS: Final = ("", "role")  # the kinds of object that all databases share

Sample = Mapping[str, tuple[int, ...]]  # a hash of each column, by the keys of a table's first rows


class Right(NamedTuple):
    """`object` is "" for a right on the whole server. The login "public" stands for every role of PostgreSQL."""

    login: str
    object: str
    privilege: str


class Table(msgspec.Struct, frozen=True):
    """A table of PostgreSQL.

    Attributes:
        bare_name: The name without a schema, in lower case, as in a request's record.
        types: The types of the hashed columns. Another type may print the same value differently.
        integer_key: The column of its primary key, if that is one integer. An item's key is then that number.
        parents: The bare names of the tables in which a deletion cascades to this one.
        columns: The hashed columns.
        key_columns: Those that identify a row.
        oid: PostgreSQL's ID, which stays when the table is renamed or moved to another schema.
    """

    name: str
    bare_name: str
    types: str
    integer_key: str
    has_key: bool
    parents: tuple[str, ...]
    columns: tuple[str, ...] = ()
    key_columns: tuple[str, ...] = ()
    oid: int = 0

    def has_other_key_type(self, other: Table) -> bool:
        """Return whether both tables have a key, and the same row may have a different one in each."""
        if not (self.has_key and other.has_key):
            return False
        return bool(self.integer_key) != bool(other.integer_key) or self._list_key_types() != other._list_key_types()

    def _list_key_types(self) -> list[str]:
        types = zip(self.columns, self.types.split(", "), strict=False)
        return [name for column, name in types if column in self.key_columns]


class Part(msgspec.Struct, frozen=True):
    """What one lister has read from the server at `port`. It shows a state between two Unix times.

    A PostgreSQL server has a part for each database. The names in all but the listing's own database get a `prefix`.
    """

    port: int
    began_s: float
    ended_s: float
    database: str = ""  # set only for PostgreSQL
    has_aof: bool = False  # whether Redis logs each write, so that a restart loses none
    prefix: str = ""
    tables: tuple[Table, ...] = ()
    logins: tuple[str, ...] = ()
    objects: tuple[str, ...] = ()
    rights: tuple[Right, ...] = ()
    view_sources: tuple[tuple[str, str], ...] = ()  # each view, with each table that it reads
    samples: Mapping[str, Sample] = {}  # by the names of the tables that have a key

    def qualify(self) -> Part:
        """Return the part with the prefix in its names, such as `table archive.orders` for `table orders`."""
        if not self.prefix:
            return self

        def qualify_object(name: str) -> str:
            kind, _, rest = name.partition(" ")
            return name if kind in _SERVER_OBJECTS else f"{kind} {self.prefix}{rest}"

        return replace(
            self,
            # An OID identifies a table only within its database, so it cannot show that this one was renamed.
            tables=tuple(replace(table, name=self.prefix + table.name, oid=0) for table in self.tables),
            objects=tuple(map(qualify_object, self.objects)),
            rights=tuple(right._replace(object=qualify_object(right.object)) for right in self.rights),
            view_sources=tuple((qualify_object(view), qualify_object(table)) for view, table in self.view_sources),
            samples={self.prefix + name: sample for name, sample in self.samples.items()},
        )


class Inventory(NamedTuple):
    """With an `error`, the rest is of no use.

    Attributes:
        items: A file with a line `COLLECTION KEY CONTENT` for each item, sorted, and separated by tabs.
        counts: The number of items in each collection.
        began_us, ended_us: The period of the reading, on the clock of the requests' records.
    """

    items: Path
    counts: Mapping[str, int] = frozendict()
    parts: tuple[Part, ...] = ()
    began_us: Micros = 0
    ended_us: Micros = 0
    error: str = ""

    @property
    def tables(self) -> dict[str, Table]:
        """The tables, by the names of their collections."""
        return {TABLE_PREFIX + table.name: table for part in self.parts for table in part.tables}

    @property
    def source_count(self) -> int:
        """How many listers have succeeded."""
        return sum(not part.prefix for part in self.parts)

    @property
    def survives_restart(self) -> bool:
        durable_ports = {part.port for part in self.parts if part.database or part.has_aof}
        return all(part.port in durable_ports for part in self.parts)

    def find_sample(self, table: Table) -> Sample:
        return next((part.samples.get(table.name, {}) for part in self.parts if table in part.tables), {})

    @property
    def rights(self) -> set[Right]:
        return {right for part in self.parts for right in part.rights}
