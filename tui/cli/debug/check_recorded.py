"""The results of an application's checks, as its recording has them. `faultline check` cannot run them again."""

from contextlib import closing
from typing import NamedTuple

from cluster.check.history_checker import LINEARIZABLE
from cluster.check.violation import OK, UNKNOWN, VIOLATED
from cluster.check.workloads.registry import WORKLOADS
from cluster.lab.session.recording import Recording
from cluster.telemetry.events import CheckStatusChanged, LabOpened
from cluster.telemetry.verdict import Finding, FindingKind

_LABELS = {OK: "passed", VIOLATED: "failed"}
_HISTORY_CHECKS = (LINEARIZABLE, *WORKLOADS)  # `check` does run these again, perhaps with other options


class RecordedCheck(NamedTuple):
    name: str
    state: str
    evidence: str

    @property
    def finding(self) -> Finding:
        if self.state == OK:
            return Finding(FindingKind.REMARK)
        if self.state == VIOLATED:
            return Finding(FindingKind.VIOLATED, f"the recorded check '{self.name}' failed")
        return Finding(FindingKind.UNEXPLAINED, f"the recorded check '{self.name}' has no result")


def read_recorded_checks(path: str) -> list[RecordedCheck]:
    """Return the last result of each check, or nothing if the recording is not of an application."""
    with closing(Recording(path)) as recording:
        events = recording.events(0, recording.event_count)
        lab = next(events, None)
        if not isinstance(lab, LabOpened) or not (lab.checks or any(server.is_driver for server in lab.servers)):
            return []
        checks = {name: RecordedCheck(name, UNKNOWN, "it did not run after the work") for name in lab.checks}
        for event in events:
            if not isinstance(event, CheckStatusChanged):
                continue
            if event.check_name in _HISTORY_CHECKS and event.check_name not in lab.checks:
                continue
            # A check also passes before the work, when it has checked nothing.
            if event.checked_count or event.state == VIOLATED:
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
