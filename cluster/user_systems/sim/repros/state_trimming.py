"""Shortens the reported state in a recording, and keeps the steps that lead to each violation and to the end."""

from collections.abc import Sequence

import msgspec
from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.telemetry.event_types.reported_state import STATES_MERGED, StateReported, StateViolated
from cluster.telemetry.events import Event, NodeWarning
from cluster.telemetry.history.history_line import HistoryLine


def trim_states(items: Sequence[Event | HistoryLine], bytes_max: int) -> list[Event | HistoryLine]:
    """Keep about `bytes_max` of changes. Merge each series of the others into its last, so later states are whole."""
    kept = _select_changes(items, bytes_max)
    trimmed = dict(enumerate(items))
    series: dict[tuple[NodeId, int], tuple[int, StateReported]] = {}
    has_warned = False
    for index, item in enumerate(items):
        if not isinstance(item, StateReported):
            continue
        earlier = series.pop((item.node, item.epoch), None)
        if index in kept:
            continue
        merged = trimmed[index] = item if earlier is None else _merge(earlier[1], item)
        series[item.node, item.epoch] = (index, merged)
        if earlier is not None and has_warned:
            del trimmed[earlier[0]]
        elif earlier is not None:
            trimmed[earlier[0]] = NodeWarning("", earlier[1].at_us, STATES_MERGED)
            has_warned = True
    return list(trimmed.values())


def _select_changes(items: Sequence[Event | HistoryLine], bytes_max: int) -> set[int]:
    violated_us = {item.at_us for item in items if isinstance(item, StateViolated)}
    bytes_left = share = bytes_max // (len(violated_us) + 1)
    kept = set()
    for index, item in reversed(list(enumerate(items))):
        if isinstance(item, StateReported):
            if item.at_us in violated_us:
                bytes_left = share
            if bytes_left > 0:
                bytes_left -= len(msgspec.msgpack.encode(item))
                kept.add(index)
    return kept


def _merge(earlier: StateReported, later: StateReported) -> StateReported:
    fields = earlier.fields | later.fields
    if later.log is not None:
        fields.pop("log", None)  # it is no longer unknown
    return replace(later, fields=fields, log=later.log or earlier.log)
