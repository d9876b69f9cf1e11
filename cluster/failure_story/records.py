"""`StoryRecords`: what the story of a failure needs from a run."""

from collections import deque
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.telemetry import events
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MessagesLogged, MessagesManipulated
from cluster.telemetry.event_types.reported_state import StateReported, StateViolated
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.dead_threads import DeadThreads
from cluster.text.stderr_errors import names_error

_RECORDS_MAX = 200_000  # of each kind, because a live lab can run for days
_ERRORS_MAX = 10_000  # a log line can be far longer than the other records
_CONTEXT_EVENTS = (
    events.FaultBegan,
    events.FaultEnded,
    events.ProcessChanged,
    events.UnexpectedExit,
    events.RoleReported,
    events.FreezeChanged,
    events.FaultPlanChanged,  # has the pace of lab time
    MessagesManipulated,
)


class Operation(NamedTuple):
    request: HistoryLine
    result: HistoryLine


class StoryRecords:
    """Add a run's events in order. The history can come between or after them."""

    def __init__(self, items: Iterable[events.Event | HistoryLine] = (), requests_max: int = _RECORDS_MAX) -> None:
        self._requests_max = requests_max
        self.opened: events.LabOpened | None = None
        self.context = deque[events.Event](maxlen=_RECORDS_MAX)
        self.crashes = deque[traffic.CrashObserved](maxlen=_RECORDS_MAX)
        self.milestones = deque[traffic.MilestoneReached](maxlen=_RECORDS_MAX)
        self.driver_stops: list[traffic.DriverStopped] = []
        self.requests: dict[int, RequestRecord] = {}
        self.lacks_requests = False  # because of a rate or size limit
        self.has_undecoded_traffic = False
        self.has_pushed_data = False
        self.violations: dict[str, events.CheckStatusChanged] = {}  # the first report of each check
        self.state_violations: dict[str, StateViolated] = {}
        self.result = RunChecked(0)
        self.dead_threads = DeadThreads()
        self.logged_errors = deque[traffic.StderrLine](maxlen=_ERRORS_MAX)  # until a check fails
        self._completed = deque[Operation](maxlen=_RECORDS_MAX)
        self._pending: dict[int, HistoryLine] = {}
        self._epochs: dict[NodeId, int] = {}  # of each node's last state
        self._message_faults: set[int] = set()  # the IDs of the faults that affected a message, and 0 for any other
        self._lacks_messages = False
        for item in items:
            self.add(item)

    def add(self, item: events.Event | HistoryLine) -> None:
        match item:
            case HistoryLine(kind="invoke"):
                self._pending[item.process] = item
            case HistoryLine() if item.process in self._pending:
                self._completed.append(Operation(self._pending.pop(item.process), item))
            case traffic.CrashObserved():
                self.crashes.append(item)
            case traffic.MilestoneReached():
                self.milestones.append(item)
            case traffic.DriverStopped():
                self.driver_stops.append(item)
            case RequestsLogged():
                self._add_requests(item)
            case MessagesLogged():
                self._message_faults.update(each.fault for each in item.records)
                self._lacks_messages |= bool(item.skipped)
            case traffic.StderrLogged():
                self._add_stderr(item.lines)
            case _:
                self._add_change(item)

    def _add_change(self, item: events.Event | HistoryLine) -> None:
        match item:
            # Most reports only change the log, and would displace the faults of a long run.
            case StateReported() if self._epochs.get(item.node) != item.epoch or {"role", "term"} & item.fields.keys():
                self._epochs[item.node] = item.epoch
                self.context.append(item)
            case traffic.TrafficCounted() if item.stale_leaders:
                self.context.append(traffic.TrafficCounted(item.at_us, stale_leaders=item.stale_leaders))
            case events.LabOpened():
                self.opened = item
            case events.CheckStatusChanged(state="violated"):
                self.violations.setdefault(item.check_name, item)
            case StateViolated():
                self.state_violations.setdefault(item.check_name, item)
            case RunChecked():
                self.result = item
            case _ if isinstance(item, _CONTEXT_EVENTS):
                self.context.append(item)

    def _add_requests(self, event: RequestsLogged) -> None:
        self.requests.update((record.id, record) for record in event.records)
        self.has_undecoded_traffic |= bool(event.undecoded)
        self.has_pushed_data |= bool(event.pushed)
        self.lacks_requests |= bool(event.skipped) or len(self.requests) > self._requests_max
        if len(self.requests) > self._requests_max:
            self.requests = dict(list(self.requests.items())[self._requests_max // 2 :])

    def _add_stderr(self, lines: Sequence[traffic.StderrLine]) -> None:
        for line in lines:
            self.dead_threads.feed(line.at_us, line.node, line.text)
            if not self.violations and names_error(line.text):
                self.logged_errors.append(line)

    def may_have_dropped(self, fault_id: int) -> bool:
        """Return False if all messages of a run of message nodes are recorded, and the fault affected none of them."""
        is_complete = self.opened and not self.opened.servers and self._message_faults and not self._lacks_messages
        return not is_complete or fault_id in self._message_faults

    def list_operations(self) -> list[Operation]:
        """Return the operations in the order of their results, followed by those without one."""
        return [*self._completed, *(Operation(each, replace(each, kind="info")) for each in self._pending.values())]
