"""The names under which `faultline export` writes events. They stay the same when an event's class is renamed."""

from typing import Final

from cluster.telemetry.events import Event

# Maps an event class's msgspec tag to its exported name. An event that is not listed is exported under its class name.
_EXPORTED_NAMES: Final = {
    "acked": "AckedCounted",
    "complaint": "NodeComplaint",
    "enlist": "NodeEnlisted",
    "fault-ack": "FaultHeard",
    "group": "GroupChanged",
    "kept": "LabKept",
    "light": "LightChanged",
    "manual": "Intervened",
    "mark": "AppliedMark",
    "plan": "PlanChanged",
    "role": "RoleTaken",
    "seat": "SeatChanged",
    "shadow": "Shadow",
    "snap": "SnapshotMade",
    "tick": "Heartbeat",
    "verdict": "Verdict",
    "vote": "VoteGiven",
}


def exported_name(event_type: type[Event]) -> str:
    """Return the value of the `event` key for events of this type."""
    return _EXPORTED_NAMES.get(str(event_type.__struct_config__.tag), event_type.__name__)
