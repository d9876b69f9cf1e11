"""Builds the view that the screens for servers display, in which events, faults and checks mention servers by name."""

from __future__ import annotations

from functools import lru_cache

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.telemetry.chapters import Outline, Position
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.memoize import memoize_last
from cluster.telemetry.server_names import substitute_names
from cluster.telemetry.view import ClusterView, LogLine

ServerNames = tuple[tuple[NodeId, str], ...]  # pairs of a node ID and its server's name


@memoize_last
def with_server_names(view: ClusterView) -> ClusterView:
    """Return a view for display only. Its nodes and traffic counters still use node IDs."""
    names = {server.node: server.name for server in view.servers}
    pairs = tuple(names.items())

    def rename(text: str) -> str:
        return substitute_names(names, text)

    def rename_fault(fault: FaultBegan) -> FaultBegan:
        targets = tuple(map(rename, fault.targets))
        return replace(fault, text=rename(fault.text), requested_text=rename(fault.requested_text), targets=targets)

    result = view.traffic.result
    if result is not None:
        result = replace(result, witness=tuple(map(rename, result.witness)), notes=tuple(map(rename, result.notes)))
    return replace(
        view,
        log=tuple(_rename_line(pairs, line) for line in view.log),
        faults={number: replace(active, fault=rename_fault(active.fault)) for number, active in view.faults.items()},
        past_faults=tuple(replace(past, fault=rename_fault(past.fault)) for past in view.past_faults),
        checks={name: replace(check, evidence=rename(check.evidence)) for name, check in view.checks.items()},
        traffic=replace(view.traffic, result=result),
        last_command=rename(view.last_command),
        last_answer=rename(view.last_answer),
    )


def with_named_chapters(view: ClusterView, position: Position) -> Position:
    """Return a replay position whose chapters mention servers by name."""
    pairs = tuple((server.node, server.name) for server in view.servers)
    return replace(position, outline=_rename_outline(pairs, position.outline))


@lru_cache(maxsize=1)  # the replay bar caches by the outline's identity
def _rename_outline(server_names: ServerNames, outline: Outline) -> Outline:
    names = dict(server_names)
    chapters = tuple(
        replace(chapter, descriptions=tuple(substitute_names(names, text) for text in chapter.descriptions))
        for chapter in outline.chapters
    )
    return replace(outline, chapters=chapters)


@lru_cache(maxsize=4_096)  # every frame has almost the same log
def _rename_line(server_names: ServerNames, line: LogLine) -> LogLine:
    names = dict(server_names)
    return replace(line, node=names.get(line.node, line.node), text=substitute_names(names, line.text))
