"""Finds an application's queues in the calls of its baseline.

A *queue* is a key of Redis or a table of PostgreSQL that one program fills, and from which another, its *consumer*,
takes jobs. A table may keep its finished jobs, so its depth is the number of rows that the consumer would accept:

    UPDATE jobs SET state = 'done' WHERE id = (SELECT id FROM jobs WHERE state = 'new' LIMIT 1 FOR UPDATE SKIP LOCKED)

gives `SELECT count(*) FROM jobs WHERE state = 'new'`.

Invariant: a queue's key and condition hold no ID, time or masked value. They are therefore no secret, and still mean
the same on the drill's own servers. A queue for which that is in doubt is left out.
"""

# allow-file(prose): parses SQL

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.decoding.values import remove_ids
from scenarios.drill.servers.own.calls import Call, Route

_PUSH = re.compile(r"[LR]PUSHX?|[XZ]ADD")
_POP = re.compile(r"B?(?:[LR]POP|RPOPLPUSH|LMOVE|ZPOPM(?:IN|AX))")
_POP_FROM_ANY = re.compile(r"B[LR]POP|BZPOPM(?:IN|AX)|B?[LZ]MPOP")  # each takes several keys
_READ_GROUP = re.compile(r"(?i)XREADGROUP GROUP (?P<group>\S+) .*? STREAMS (?P<keys>.+)")
# A script hides its commands. Bull, BullMQ and Asynq keep the jobs that are ready in a list with such a name.
_SCRIPTED_LIST = re.compile(r"\S+:(?:wait|pending)")
_PLAIN_NAME = re.compile(r"[\w:.{}/|-]+")
_NAME_DIGITS_MAX = 2  # `queue:1` and `s3-uploads` are names, but a longer number is probably a PID or a time

_LOCKING_SELECT = re.compile(
    r"""(?ix) \b FROM \s (?:\w+\.)? (?P<table>\w+) (?: \s (?:AS\s)? (?!WHERE\b|ORDER\b|LIMIT\b|FOR\b) \w+ )?
    (?: \s WHERE \s (?P<condition> (?: (?!\b(?:SELECT|FROM)\b) . )+? ) )?
    (?: \s ORDER\ BY \s [\w.,\s]+? )? (?: \s LIMIT \s \S+ )?
    \s FOR \s (?:NO\ KEY\ )? UPDATE (?: \s OF \s \w+ )? \s SKIP\ LOCKED"""
)
# Columns, operators, the present time, and constants that cannot be an ID or a time. No other function may be called.
_PLAIN_CONDITION = re.compile(
    r"""(?ix) (?: now\(\) | (?:AND|OR|NOT|IN)\b | [a-z_]\w*+ (?!\ ?\() | \d{1,3}+ (?![\w.])
    | '(?:\d{1,3}\ )?[a-z_ -]*' | :: | [<>=!]++ | [-+]\  | [(), ] )++"""
)
_QUALIFIER = re.compile(r"\b\w+\.(?=[^\W\d])")
_TAKES_MIN = 2  # with the same condition; a condition that holds a cursor never finds a job twice
# The statements of these libraries are hidden in a function, or are too long for a record.
_PROCRASTINATE_TABLE = "procrastinate_jobs"
_PROCRASTINATE_READY = "status = 'todo' AND (scheduled_at IS NULL OR scheduled_at <= now())"
_PG_BOSS_FETCH = re.compile(r"WITH next AS \( SELECT [\w., ]+ FROM (\w+\.job\w*) j WHERE j\.name = \? AND j\.state < ")
_PG_BOSS_QUEUE = re.compile(r"\bname = '([\w./-]+)'")


class RedisKey(NamedTuple):
    """A list or a sorted set, or with `group` a stream and its consumer group."""

    key: str
    group: str = ""


class TableRows(NamedTuple):
    table: str
    condition: str  # SQL that selects the waiting jobs


class Queue(NamedTuple):
    """`route` leads from the consumer to the server."""

    name: str
    route: Route
    source: RedisKey | TableRows


class _Take(NamedTuple):
    """A consumer's request for a job. `subject` is that of the calls that fill the queue."""

    subject: str
    queue: Queue


def find_queues(calls: Sequence[Call], customer_path: Collection[str]) -> tuple[Queue, ...]:
    calls = [call for call in calls if not call.error]
    producers = defaultdict[tuple[str, str], set[str]](set)  # by the server and the subject
    for call in calls:
        for subject in _list_filled(call.record):
            producers[call.route.target, subject].add(call.route.caller)
    takes = Counter(take for call in calls for take in _list_takes(call, customer_path))
    reads = {(call.route, _get_key(call.record)) for call in calls if call.record.command.startswith("ZRANGE")}
    for call in calls:  # the consumer of a schedule reads the jobs that are due, and then removes them
        if call.record.command == "ZREM" and (call.route, key := _get_key(call.record)) in reads:
            takes.update(_list_key_takes(call.route, [key]))
    queues = []
    for (subject, queue), count in takes.items():
        has_producer = bool(producers[queue.route.target, subject] - {queue.route.caller})
        if has_producer and (isinstance(queue.source, RedisKey) or count >= _TAKES_MIN):
            queues.append(queue)
    return _join_conditions(queues)


def _list_filled(record: RequestRecord) -> list[str]:
    if _PUSH.fullmatch(record.command):
        return [_get_key(record)]
    if record.command.startswith("EVAL"):
        return _list_scripted_lists(record)
    if "procrastinate_defer_job" in record.shape:
        return [_PROCRASTINATE_TABLE]
    if "INSERT INTO" in record.shape.upper():
        return [record.subject]
    return []


def _list_takes(call: Call, customer_path: Collection[str]) -> Iterator[_Take]:
    record = call.record
    if _POP_FROM_ANY.fullmatch(record.command):
        yield from _list_key_takes(call.route, record.text.split()[1:])  # no producer fills its other arguments
    elif _POP.fullmatch(record.command):
        yield from _list_key_takes(call.route, [_get_key(record)])
    elif (found := _READ_GROUP.fullmatch(record.text)) and _is_plain_name(found["group"]):
        yield from _list_key_takes(call.route, found["keys"].split(), found["group"])
    elif call.route.caller in customer_path:
        return  # a web server's script adds a job, and its `SKIP LOCKED` reserves something such as a seat
    elif record.command.startswith("EVAL"):
        yield from _list_key_takes(call.route, _list_scripted_lists(record))
    elif not record.is_empty and (take := _find_table_take(call)):
        yield take


def _get_key(record: RequestRecord) -> str:
    return record.item or record.subject  # with `request_values = false`, a record has no item


def _list_scripted_lists(record: RequestRecord) -> list[str]:
    return [word for word in record.text.split() if _SCRIPTED_LIST.fullmatch(word)]


def _list_key_takes(route: Route, keys: Sequence[str], group: str = "") -> Iterator[_Take]:
    for key in filter(_is_plain_name, keys):
        name = f"{key} ({group})" if group else key
        yield _Take(key, Queue(name, route, RedisKey(key, group)))


def _is_plain_name(name: str) -> bool:
    letters = re.sub(r"\d", "", name)
    has_id = len(name) - len(letters) > _NAME_DIGITS_MAX or remove_ids(letters) != letters
    return bool(_PLAIN_NAME.fullmatch(name)) and not has_id


def _find_table_take(call: Call) -> _Take | None:
    record = call.record
    if record.subject.startswith("procrastinate_fetch_job"):
        rows = TableRows(_PROCRASTINATE_TABLE, _PROCRASTINATE_READY)
        return _Take(rows.table, Queue(rows.table, call.route, rows))
    if fetch := _PG_BOSS_FETCH.match(record.shape):
        named = _PG_BOSS_QUEUE.search(record.text)
        if not named or not _is_plain_name(named[1]):
            return None
        rows = TableRows(fetch[1], f"name = '{named[1]}' AND state < 'active' AND start_after <= now()")
        return _Take(record.subject, Queue(named[1], call.route, rows))
    select = _LOCKING_SELECT.search(record.text)
    if not select:
        return None
    condition = _QUALIFIER.sub("", select["condition"] or "true")
    table = re.search(
        rf"(?i)\bFROM ((?:\w+\.)?{select['table']})\b(?!\.)", record.shape
    )  # a long text omits the schema
    if not table or not _PLAIN_CONDITION.fullmatch(condition) or "." in "".join(select[0].split("'")[1::2]):
        return None
    return _Take(select["table"].lower(), Queue(table[1], call.route, TableRows(table[1], condition)))


def _join_conditions(queues: Sequence[Queue]) -> tuple[Queue, ...]:
    """Make one queue of the statements with which a consumer polls a table, such as one for each priority."""
    joined: dict[tuple[str, Route], Queue] = {}
    for queue in queues:
        first = joined.setdefault((queue.name, queue.route), queue)
        if first is not queue and isinstance(first.source, TableRows) and isinstance(queue.source, TableRows):
            rows = first.source._replace(condition=f"({first.source.condition}) OR ({queue.source.condition})")
            joined[queue.name, queue.route] = queue._replace(source=rows)
    return tuple(joined[key] for key in sorted(joined))
