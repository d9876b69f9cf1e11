"""Replaces node IDs (n1) with server names (etcd1) in the dashboard, for a cluster of real servers such as etcd."""

from collections.abc import Iterable, Iterator
from functools import lru_cache

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.outline import Outline, PlaybackProgress
from cluster.telemetry.view import ClusterView

ServerNames = tuple[tuple[NodeId, str], ...]  # pairs of a node ID and its server's name


@memoize_last
def with_server_names(view: ClusterView) -> ClusterView:
    """Return a copy of `view` for display, with names in its events, faults and checks. Its keys remain node IDs."""
    if not view.servers:
        return view
    names = {server.node: server.name for server in view.servers}
    pairs = tuple(names.items())

    def substitute(text: str) -> str:
        return substitute_names(names, text)

    def substitute_in_fault(fault: FaultBegan) -> FaultBegan:
        targets = tuple(map(substitute, fault.targets))
        return replace(
            fault, text=substitute(fault.text), requested_text=substitute(fault.requested_text), targets=targets
        )

    result = view.traffic.result
    if result is not None:
        result = replace(
            result, witness=tuple(map(substitute, result.witness)), notes=tuple(map(substitute, result.notes))
        )
    return replace(
        view,
        log=tuple(_substitute_in_line(pairs, line) for line in _mark_completed_starts(view.log)),
        faults={
            number: replace(active, fault=substitute_in_fault(active.fault)) for number, active in view.faults.items()
        },
        past_faults=tuple(replace(past, fault=substitute_in_fault(past.fault)) for past in view.past_faults),
        checks={name: replace(check, evidence=substitute(check.evidence)) for name, check in view.checks.items()},
        traffic=replace(view.traffic, result=result),
        last_command=substitute(view.last_command),
        last_answer=substitute(view.last_answer),
    )


def with_server_names_in_chapters(view: ClusterView, progress: PlaybackProgress) -> PlaybackProgress:
    """Return the replay bar's data with server names in its chapters, which are captions such as "n2 restarts"."""
    pairs = tuple((server.node, server.name) for server in view.servers)
    return replace(progress, outline=_substitute_in_outline(pairs, progress.outline))


def _mark_completed_starts(log: Iterable[LogLine]) -> Iterator[LogLine]:
    """Yield the event log, with the text "running" in the line that reports that a started server is up.

    A start is logged as a START line and then an UP line. Without this change, both would have the same text.
    """
    starting: set[NodeId] = set()
    for line in log:
        if line.kind == "START":
            starting.add(line.node)
        elif line.kind == "UP" and line.node in starting:
            starting.remove(line.node)
            yield replace(line, text="running")
            continue
        elif line.kind == "PAUSE":  # the next UP line says why the server resumed
            starting.discard(line.node)
        yield line


@lru_cache(maxsize=1)  # the replay bar caches by the outline's identity
def _substitute_in_outline(server_names: ServerNames, outline: Outline) -> Outline:
    """Substitute the names in `outline`, the list of all chapters."""
    names = dict(server_names)
    chapters = tuple(
        replace(chapter, descriptions=tuple(substitute_names(names, text) for text in chapter.descriptions))
        for chapter in outline.chapters
    )
    return replace(outline, chapters=chapters)


@lru_cache(maxsize=4_096)  # every frame has almost the same log
def _substitute_in_line(server_names: ServerNames, line: LogLine) -> LogLine:
    names = dict(server_names)
    return replace(line, node=names.get(line.node, line.node), text=substitute_names(names, line.text))
