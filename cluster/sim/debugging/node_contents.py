"""Produces the output of the debugger commands `show NODE log`, `show NODE progress` and `show NODE store`.

The data is read from a `Host`, which is one simulated node. The debugger obtains the host by replaying the simulation
separately up to the current step, so inspecting it cannot affect the debugged run.
"""

from collections.abc import Callable
from typing import Final

from cluster.core.raft.machine import Raft
from cluster.core.types import Micros
from cluster.debugger.raft.descriptions import describe_entry
from cluster.debugger.raft.recorded_log import ENTRIES_SHOWN_MAX, format_entry_line
from cluster.sim.machines.host import Host
from cluster.text.durations import format_duration


def describe_log(host: Host, raft: Raft, now: Micros) -> list[str]:
    """List the newest log entries, each marked as committed, on disk or in memory."""
    first = max(raft.log.first_index, raft.last_index - ENTRIES_SHOWN_MAX + 1)
    lines = []
    for index, entry in enumerate(raft.log.slice(first, raft.last_index), first):
        lines.append(format_entry_line(index, entry.term, raft.commit, raft.durable_index, describe_entry(entry)))
    return lines or [f"no entries after index {raft.last_index}"]


def describe_progress(host: Host, raft: Raft, now: Micros) -> list[str]:
    """List a leader's replication state for each follower (`nextIndex` and `matchIndex` in the Raft paper)."""
    lines = []
    for peer, progress in raft.state.progress.items():
        last_response = (
            f"last response {format_duration(now - progress.acked_us)} ago" if progress.acked_seq else "no response yet"
        )
        lines.append(
            f"{peer}  next {progress.next_index}, match {progress.match_index}, {progress.state}, {last_response}"
        )
    return lines or [f"{host.node} is not the leader"]


def describe_store(host: Host, raft: Raft, now: Micros) -> list[str]:
    """List the first keys and values of the node's store."""
    assert host.replica is not None, "a node with a log is running"
    kv = host.replica.store
    keys = kv.keys("", None)
    values = [found for key in keys[:ENTRIES_SHOWN_MAX] if (found := kv.find(key)) is not None]
    more = [f"and {len(keys) - ENTRIES_SHOWN_MAX} more"] if len(keys) > ENTRIES_SHOWN_MAX else []
    return [*(f"{found.key} = {found.value}" for found in values), *more] or ["no keys"]


PART_DESCRIBERS: Final[dict[str, Callable[[Host, Raft, Micros], list[str]]]] = {
    "log": describe_log,
    "progress": describe_progress,
    "store": describe_store,
}


def describe_node_part(host: Host, part: str) -> list[str]:
    """Describe one part of a node's state. `part` is a key of `PART_DESCRIBERS`."""
    if host.replica is None:
        return [f"{host.node} is down"]
    if host.replica.raft is None:
        return [f"{host.node} is not a Raft member and has no log"]
    return PART_DESCRIBERS[part](host, host.replica.raft, host.node_time_us())
