"""Tells a driver whose work is over from a program that is down."""

from __future__ import annotations

from cluster.causes.own.failure_story.records import StoryRecords
from cluster.core.types import Micros
from cluster.telemetry.events import ProcessChanged, UnexpectedExit


def describe_ending(records: StoryRecords, event: ProcessChanged, finishing_us: Micros | None) -> str:
    """Return `has finished` or `is stopped`, or "" for any other change. The final checks began at `finishing_us`."""
    servers = records.opened.servers if records.opened else ()
    is_driver = any(server.node == event.node and server.is_driver for server in servers)
    if event.state != "down" or not is_driver:
        return ""
    if event.reason == "exited with 0":
        return "has finished"
    for other in records.context:  # in a simulation, the reason lacks the status
        if isinstance(other, UnexpectedExit) and (other.process, other.at_us) == (event.node, event.at_us):
            return "has finished" if other.exit_code == 0 else ""
    if finishing_us is not None and finishing_us <= event.at_us:
        return "is stopped for the checks"
    return ""
