"""Summarizes an application's requests for the dashboard, so that a polling loop takes one row like any other shape."""

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.telemetry.event_types.traffic import CrashObserved
from cluster.telemetry.reducers.bounded import keep_newest

GROUPS_MAX: Final = 100
STRIKES_MAX: Final = 3


class RequestGroup(msgspec.Struct, frozen=True):
    """The requests of one shape between two `[server.NAME]` tables. The counts cover those that have ended."""

    caller: str
    newest: RequestRecord
    last_ended: RequestRecord | None = None
    count: int = 0
    errors: int = 0
    losses: int = 0


class Strike(msgspec.Struct, frozen=True):
    """The request at which an aimed fault began."""

    at_us: Micros
    verb: str
    request: RequestRecord | None


class RequestGroups(msgspec.Struct, frozen=True):
    """`groups` and `strikes` are oldest first. `skipped` counts the requests above the rate limit."""

    groups: dict[str, RequestGroup] = {}
    strikes: dict[int, Strike] = {}  # by request ID
    skipped: int = 0


def with_requests(known: RequestGroups, event: RequestsLogged, tables: Mapping[NodeId, str]) -> RequestGroups:
    groups, strikes = dict(known.groups), dict(known.strikes)
    revised = set(event.revised)
    for record in event.records:
        caller = tables.get(record.source, record.source)
        key = f"{caller} {tables.get(record.target)} {record.shape}"
        group = groups.get(key) or RequestGroup(caller, record)
        if record.id >= group.newest.id:
            group = replace(group, newest=record)
        if group.last_ended and group.last_ended.id == record.id:  # its fate, or the result of a lost response
            group = replace(group, last_ended=record)
        elif record.ended_us and record.id not in revised:
            errors, losses = group.errors + record.is_error, group.losses + bool(record.loss)
            group = replace(group, last_ended=record, count=group.count + 1, errors=errors, losses=losses)
        groups[key] = group
        if record.id in strikes:
            strikes[record.id] = replace(strikes[record.id], request=record)
    if len(groups) > GROUPS_MAX:
        for key in sorted(groups, key=lambda key: groups[key].newest.id)[:-GROUPS_MAX]:
            del groups[key]
    return RequestGroups(groups, strikes, known.skipped + event.skipped)


def with_strike(known: RequestGroups, event: CrashObserved, verb: str) -> RequestGroups:
    """Add a strike. Its request is the newest of its group, or has not been reported yet."""
    request = next((each.newest for each in known.groups.values() if each.newest.id == event.request), None)
    strikes = {**known.strikes, event.request: Strike(event.at_us, verb, request)}
    return replace(known, strikes=keep_newest(strikes, STRIKES_MAX))
