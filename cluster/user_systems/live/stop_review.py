"""`StopReview`: makes a live lab's check undecided if it names only the work that a driver's stop has interrupted."""

from typing import Final

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN, VIOLATED
from cluster.failure_story.applications.driver_stops import describe_stop_doubt, is_explained_by_stop
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import DriverStopped
from cluster.telemetry.events import CheckStatusChanged, Event, FaultBegan, FaultEnded

_REQUESTS_MAX: Final = 20_000  # a lab can run for days, and the last 10 s at the recording's rate limit are enough


class StopReview:
    def __init__(self) -> None:
        self._records = StoryRecords(requests_max=_REQUESTS_MAX)

    def handle_event(self, event: Event) -> None:
        if isinstance(event, RequestsLogged | DriverStopped | FaultBegan | FaultEnded):
            self._records.add(event)

    def review(self, status: CheckStatusChanged) -> CheckStatusChanged:
        """Return the status to publish."""
        if status.state != VIOLATED:
            return status
        self._records.violations[status.check_name] = status
        if not is_explained_by_stop(self._records, status.check_name):
            return status
        return replace(status, state=UNKNOWN, evidence=describe_stop_doubt(status.evidence))
