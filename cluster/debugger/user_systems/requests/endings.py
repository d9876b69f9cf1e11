"""Tells a driver whose work is over from a program that is down."""

from cluster.core.types import Micros
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.events import ProcessChanged, UnexpectedExit


def describe_ending(records: StoryRecords, event: ProcessChanged, finishing_us: Micros | None) -> str:
    """Return `has finished` or `is stopped`, or "" for any other change. The final checks began at `finishing_us`."""
    servers = records.opened.servers if records.opened else ()
    is_driver = any(server.node == event.node and server.is_driver for server in servers)
    if event.state != "down" or not is_driver:
        return ""
    for other in records.context:
        if not isinstance(other, UnexpectedExit) or other.process != event.node:
            continue
        # In a simulation, the two events of an exit share their time. In real time, they share their description.
        if other.at_us == event.at_us or other.description == event.reason:
            return "has finished" if other.exit_code == 0 else ""
    if finishing_us is not None and finishing_us <= event.at_us:
        return "is stopped for the checks"
    return ""
