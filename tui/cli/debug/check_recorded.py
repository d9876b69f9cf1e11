"""The results of an application's checks, as its recording has them. `faultline check` cannot run them again."""

from contextlib import closing
from typing import NamedTuple

from cluster.check.violation import OK, UNKNOWN, VIOLATED
from cluster.lab.session.recording import Recording
from cluster.telemetry.events import CheckStatusChanged, LabOpened

_LABELS = {OK: "passed", VIOLATED: "failed"}


class RecordedCheck(NamedTuple):
    name: str
    state: str
    evidence: str


def read_recorded_checks(path: str) -> list[RecordedCheck]:
    """Return the last result of each check, or nothing if the recording is not of an application."""
    with closing(Recording(path)) as recording:
        events = recording.events(0, recording.event_count)
        lab = next(events, None)
        if not isinstance(lab, LabOpened) or not (lab.checks or any(server.is_driver for server in lab.servers)):
            return []
        checks = {name: RecordedCheck(name, UNKNOWN, "it did not run after the work") for name in lab.checks}
        for event in events:
            # A check also passes before the work, when it has checked nothing.
            if isinstance(event, CheckStatusChanged) and (event.checked_count or event.state == VIOLATED):
                checks[event.check_name] = RecordedCheck(event.check_name, event.state, event.evidence)
    return list(checks.values())


def format_recorded_checks(source: str, checks: list[RecordedCheck]) -> list[str]:
    lines = [f"{source}: the application's checks, as recorded (not run again):"]
    width = max(len(check.name) for check in checks)
    for name, state, evidence in checks:
        result = _LABELS.get(state, state)
        if evidence and state != OK:
            result += f": {evidence}"
        lines.append(f"  {name:{width}}  {result}")
    return lines
