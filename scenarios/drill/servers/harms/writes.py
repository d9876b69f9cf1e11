"""`WriteLog`: what a team's own application has written, from the proxies' records. The shell bypasses the proxies.

Invariant: a doubt favours the trainee. An addition counts only if it was committed. A removal counts unless it is known
to have failed, and is `UNKNOWN` if the record does not show its size.
"""

# allow-file(prose): reads SQL, Redis commands and their results

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from copy import copy
from math import inf
from typing import Final, NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.user_systems.decoding.values import is_whole
from scenarios.drill.servers.harms.key_reader import name_collection

UNKNOWN: Final = inf
_MISSES_MAX = 1_000  # a cache is filled right after its miss

_SQL_VERB = re.compile(r"(?<!for )(?<!key )\b(insert|update|delete|merge|truncate|drop|alter)\b")
_SQL_COUNT = re.compile(r"(?:INSERT \d+|UPDATE|DELETE) (\d+)")
_SQL_INSERTS_VALUES = re.compile(r'\s*insert into (?:\S+\.)?"?([\w$]+)"?\s*(?:\([^()]*\)\s*)?values\b')
_SQL_WORD = re.compile(r"[\w$]+")
# What a Redis command does to the items of its first key. Any other write may do anything to each key that it names.
_SETS_STRING = re.compile(r"SET|SETNX|GETSET|(INCR|DECR)(BY|BYFLOAT)?|APPEND|SETRANGE|SETBIT|PFADD")
_PUSHES = re.compile(r"[LR]PUSH")
_ADDS_COUNT = re.compile(r"SADD|ZADD|HSETNX")
_UPDATES_FIELDS = re.compile(r"HSET|HMSET|HINCRBY(FLOAT)?")
_POPS = re.compile(r"B?[LR]POP|SPOP|B?ZPOP(MIN|MAX)|B?RPOPLPUSH|B?LMOVE")
_REMOVES_COUNT = re.compile(r"[LSZ]REM|[HX]DEL|ZREMRANGEBY\w+")
_ENDS_KEY = re.compile(r"DEL|UNLINK|GETDEL|GETEX|P?SETEX|P?EXPIRE(AT)?")
_KEEPS_ITEMS = re.compile(r"PUBLISH|XACK|XREADGROUP|X(AUTO)?CLAIM|XGROUP|ZINCRBY|PERSIST|[LR]PUSHX|LINSERT|SCRIPT|EXEC")
_TRANSIENT_OPTION = re.compile(r" (EX|PX|EXAT|PXAT|KEEPTTL)\b", re.IGNORECASE)
_TRIMMING = re.compile(r" (MAXLEN|MINID)\b", re.IGNORECASE)


class Write(NamedTuple):
    """One request's effect on one collection.

    Attributes:
        ended_us: Infinite while the request or its transaction is open.
        target: The key, or the condition such as `id = 7`, if the request names what it changes.
        ends_key: Whether it deletes the Redis key `target` or lets it expire, with all elements in it.
        sets_key: Whether the string key `target` exists afterwards, and is meant to last.
        counter: The value that `INCR` has returned, or 0.
    """

    sent_us: float
    ended_us: float
    added: int = 0
    removed: float = 0
    updated: float = 0
    target: str = ""
    ends_key: bool = False
    sets_key: bool = False
    counter: int = 0


class WriteLog:
    """A table's collection is named by its bare name here.

    Attributes:
        has_gaps: Whether the proxies have left out records, because there were too many.
    """

    def __init__(self) -> None:
        self.has_gaps = False
        self._writes = defaultdict[tuple[NodeId, str], dict[int, Write]](dict)  # by the records' IDs
        self._missed: dict[tuple[NodeId, str], None] = {}  # the keys that reads did not find, oldest first
        self._caches: set[tuple[NodeId, str]] = set()

    def add(self, event: RequestsLogged, protocols: Mapping[NodeId, str]) -> None:
        """`protocols` has "postgres" or "redis" for each server that has an inventory."""
        self.has_gaps |= bool(event.skipped)
        for record in event.records:
            protocol = protocols.get(record.target)
            if protocol == "redis":
                self._watch_for_cache(record)
            if protocol is None or not record.may_write:
                continue
            has_failed = record.fate in ("rolled-back", "abandoned")
            for collection, write in _read_sql(record) if protocol == "postgres" else _read_redis(record):
                writes = self._writes[record.target, collection]
                if has_failed or (record.is_empty and not write.sets_key):
                    writes.pop(record.id, None)
                else:
                    writes[record.id] = write

    def copy(self) -> WriteLog:
        other = copy(self)
        other._writes = defaultdict(dict, {key: dict(writes) for key, writes in self._writes.items()})
        other._caches = set(self._caches)
        return other

    def _watch_for_cache(self, record: RequestRecord) -> None:
        key = record.target, _find_key(record)
        if record.access == "read" and record.ended_us and _is_miss(record):
            self._missed[key] = None
            if len(self._missed) > _MISSES_MAX:
                del self._missed[next(iter(self._missed))]
        elif record.command in ("SET", "SETEX", "PSETEX", "HSET", "HMSET", "MSET") and key in self._missed:
            del self._missed[key]
            self._caches.add((record.target, name_collection(key[1])))

    def list_writes(self, servers: Collection[NodeId], collection: str) -> list[Write]:
        return [write for server in servers for write in self._writes.get((server, collection), {}).values()]

    def list_collections(self, servers: Collection[NodeId]) -> set[str]:
        return {collection for (server, collection), writes in self._writes.items() if server in servers and writes}

    def list_caches(self, servers: Collection[NodeId]) -> set[str]:
        """Return the collections in which the application has set a key that it had just failed to find."""
        return {collection for server, collection in self._caches if server in servers}

    def has_written_table(self, bare_name: str) -> bool:
        return any(collection == f"table {bare_name}" and writes for (_, collection), writes in self._writes.items())


def _is_miss(record: RequestRecord) -> bool:
    return record.command in ("GET", "MGET", "HGET", "HMGET", "HGETALL") and (record.is_empty or "nil" in record.result)


def _begin_write(record: RequestRecord) -> Write:
    is_settled = record.ended_us and record.fate != "open"
    return Write(record.sent_us, max(record.ended_us, record.settled_us) if is_settled else inf)


def _read_sql(record: RequestRecord) -> Iterator[tuple[str, Write]]:
    write = _begin_write(record)
    shape = record.shape.lower()
    verbs = _SQL_VERB.findall(shape)
    table = f"table {record.subject.lower()}"
    result = _SQL_COUNT.match(record.result)
    count = int(result[1]) if result else 1 if record.item else UNKNOWN
    is_upsert = verbs == ["insert", "update"] and " on conflict " in shape
    if set(verbs) == {"insert"} and len(_split_statements(shape)) > 1:  # the result is that of the last one
        counts = _count_certain_inserts(shape) if record.fate == "committed" else {}
        for name, added in ({table: 0} | counts).items():
            yield name, write._replace(added=added)
    elif verbs == ["insert"]:
        yield table, write._replace(added=int(result[1]) if result and record.fate == "committed" else 0)
    elif is_upsert or (verbs == ["update"] and record.command == "UPDATE"):
        yield table, write._replace(updated=count, target=record.item)
    elif verbs == ["delete"] and record.command == "DELETE":
        yield table, write._replace(removed=count, target=record.item)
    elif set(verbs) - {"insert"}:  # its result has the count of at most one of its statements
        removed = 0 if set(verbs) <= {"insert", "update"} else UNKNOWN
        for word in set(_SQL_WORD.findall(shape)):
            yield f"table {word}", write._replace(removed=removed, updated=UNKNOWN)
    else:
        yield table, write


def _split_statements(shape: str) -> list[str]:
    return [statement for statement in shape.split(";") if statement.strip()]


def _count_certain_inserts(shape: str) -> dict[str, int]:
    """Count one row for each `INSERT … VALUES` of a request, unless the row may have been skipped or rolled back."""
    if "rollback" in shape or " on conflict" in shape or not is_whole(shape):
        return {}
    inserts = filter(None, map(_SQL_INSERTS_VALUES.match, _split_statements(shape)))
    return Counter(f"table {insert[1]}" for insert in inserts)


def _find_key(record: RequestRecord) -> str:
    """Return the first key. If the record hides it, return one of the same collection."""
    return record.item or record.subject.replace("?", "0")


def _read_redis(record: RequestRecord) -> Iterator[tuple[str, Write]]:
    write = _begin_write(record)
    command = record.command
    key = _find_key(record)
    collection = name_collection(key)
    target = record.item if is_whole(record.item) else ""
    arguments = record.text.split()[1:] if record.item else [key]
    is_committed = record.fate == "committed"
    count = int(record.result) if record.result.isdecimal() else None
    if _KEEPS_ITEMS.fullmatch(command):
        return
    if command == "SET" and _TRANSIENT_OPTION.search(record.text):
        yield collection, write._replace(removed=1, target=target, ends_key=True)
    elif _SETS_STRING.fullmatch(command):
        # A key that is set only if it is missing is usually a lock, and a record that is cut may hide an expiry.
        is_lasting = is_committed and record.is_text_whole and "NX" not in (command[-2:], *map(str.upper, arguments))
        is_increment = command == "INCR" or (command == "INCRBY" and arguments[1:] == ["1"])
        counter = (count or 0) if is_increment else 0
        yield (
            collection,
            write._replace(updated=1, target=target, sets_key=is_lasting and bool(target), counter=counter),
        )
    elif _PUSHES.fullmatch(command) or (command == "XADD" and not _TRIMMING.search(record.text)):
        yield collection, write._replace(added=int(is_committed))
    elif _ADDS_COUNT.fullmatch(command):
        is_new = is_committed and not {"CH", "INCR"} & set(map(str.upper, arguments))
        yield collection, write._replace(added=(count or 0) if is_new else 0)
    elif _UPDATES_FIELDS.fullmatch(command):
        added = (count or 0) if command == "HSET" and is_committed else 0
        fields = max(1, len(arguments) // 2) if record.is_text_whole else UNKNOWN
        yield collection, write._replace(added=added, updated=fields - added)
    elif _REMOVES_COUNT.fullmatch(command):
        named = len(arguments) - 1 if record.is_text_whole and command[-3:] in ("REM", "DEL") else UNKNOWN
        yield collection, write._replace(removed=named if count is None else count)
    elif _POPS.fullmatch(command):
        yield from _read_pop(record, write, arguments)
    elif _ENDS_KEY.fullmatch(command) and (len(arguments) == 1 or command not in ("DEL", "UNLINK")):
        yield collection, write._replace(removed=1, target=target, ends_key=True)
    else:
        for each in {collection, *map(name_collection, arguments)}:
            yield each, write._replace(removed=UNKNOWN, updated=UNKNOWN)


def _read_pop(record: RequestRecord, write: Write, arguments: list[str]) -> Iterator[tuple[str, Write]]:
    command = record.command
    if "MOVE" in command or "PUSH" in command:
        yield name_collection(arguments[0]), write._replace(removed=1)
    elif command.startswith("B"):  # it takes from one of its keys
        for collection in set(map(name_collection, arguments[:-1] or arguments)):
            yield collection, write._replace(removed=1)
    elif not record.item:  # the record hides whether there is a count
        yield name_collection(arguments[0]), write._replace(removed=UNKNOWN)
    else:
        count = int(arguments[-1]) if len(arguments) > 1 and arguments[-1].isdecimal() else 1
        yield name_collection(arguments[0]), write._replace(removed=count)
