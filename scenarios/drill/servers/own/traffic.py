"""`DriverTraffic`: makes the drivers of a team's own application the customers of its drill.

A driver usually waits for each response, so an outage shows as silence, and not as many failures. A refused connection
leaves no record at all. While a driver gets no response, each request that it would usually have completed therefore
counts as *missed*. For example, a driver with 2 requests per second hangs for 10 s. After the 2 s of silence that are
tolerated, that makes about 16 missed requests.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import cached_property, partial
from math import ceil, inf

from msgspec.structs import replace

from cluster.failure_story.records import StoryRecords
from cluster.server_file.log_secrets import LogMasker
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import Event, ProcessChanged
from scenarios.drill.model.log_lines import Level
from scenarios.drill.model.server_outcome import ApplicationOutcome, Inspection, ServerOutcome
from scenarios.drill.servers.alerts import WORK_STALLED
from scenarios.drill.servers.log_names import APPLICATION, REQUEST_LOG
from scenarios.drill.servers.outcome.final_steps import FinalSteps
from scenarios.drill.servers.outcome.measurements import ALERT_LOG
from scenarios.drill.servers.own.app_command import run_app_command
from scenarios.drill.servers.own.baseline import Baseline
from scenarios.drill.servers.own.calls import Call, CallLog, Route
from scenarios.drill.servers.own.checks import run_checks
from scenarios.drill.servers.own.deployments import ProgramDeployment, ProgramDeployments, describe_simulation
from scenarios.drill.servers.own.queue_meter import QueueMeter
from scenarios.drill.servers.own.route_meter import WINDOW_S, RouteMeter, find_silence_max_s
from scenarios.drill.servers.shell.operations import ROUTES
from scenarios.drill.servers.shell.shells import ScriptResult
from scenarios.drill.servers.traffic import Clock, Connection, Request, ShellCommand, Thresholds
from scenarios.drill.trainee.routes import RouteState, format_latency, format_routes

_OPERATION = "request"
_TICK_S = 0.25
_LATE_TICK_S = 0.5  # after a stall of this process, the responses are still waiting to be read
_REPORT_DELAY_S = 0.2  # the proxy reports a response within this time
_DRIVER_RESTART_S = 2.0  # the lab itself restarts a driver after 1 s, if it may exit
_LINES_PER_S_MAX = 5  # of each event; a load generator would otherwise fill the log
_LASTING_LINE_INTERVAL_S = 5.0  # for a condition that lasts, such as a silent route
_FIRING_COUNT_RANGE = (2, 5)


def derive_thresholds(baseline: Baseline) -> Thresholds:
    lowest, highest = _FIRING_COUNT_RANGE
    return Thresholds(
        requests_per_s=baseline.customer_rate / 2,  # a driver that waits for each response slows down on a busy host
        window_s=round(WINDOW_S),
        firing_count_min=min(highest, max(lowest, ceil(baseline.customer_rate / 2))),
        slowness="were slow",
        operations=(_OPERATION,),
    )


class DriverTraffic:
    """Implements `Traffic`. It has no ledger of orders: the package `harms` judges the data."""

    alert = WORK_STALLED
    is_up = True
    lost_count = 0
    unrestored_count = 0

    def __init__(self, baseline: Baseline, clock: Clock) -> None:
        self.thresholds = derive_thresholds(baseline)
        self._baseline = baseline
        self._clock = clock
        self._records = StoryRecords()
        self._on_request: Callable[[Request], None] | None = None  # set while it runs
        self._responded_s: dict[Route, float] = {}
        self._counted_s: dict[Route, float] = {}  # until when each driver's usual requests are accounted for
        self._logged_s: dict[str, float] = {}  # of the lasting conditions
        self._line_counts = Counter[tuple[int, str]]()
        self._down_since_s: dict[str, float] = {}
        self._outcome = ApplicationOutcome(skipped_reason="the drill stopped early")
        self._simulated = ""
        self._internal_failures = Counter[str]()
        self._incident_s = (inf, inf)  # from the injection until the final checks

    def connect(self, connection: Connection) -> None:
        self._connection = connection
        opened = self._records.opened = connection.lab.view.lab
        assert opened is not None
        self._log = CallLog(opened.servers, self._clock)
        self._meter = RouteMeter(self._baseline, self._log, self._clock())
        self._queues = QueueMeter(self._baseline.queues, connection, self._clock)
        keeps_values = connection.workbench.drill.servers.keeps_request_values
        self._maskers = defaultdict[str, LogMasker](partial(LogMasker, keeps_values=keeps_values))
        self._simulated = describe_simulation(connection.workbench.drill.cause.releases)
        connection.lab.listeners.append(self._handle_event)
        connection.observer.mask = self._mask_log_line
        connection.observer.measure_routes = self._measure_routes
        connection.observer.list_queues = self._queues.list_states

    def _mask_log_line(self, process: str, line: str) -> str:
        return self._maskers[process].mask(mask_passwords(line, self._connection.workbench.passwords))

    def _measure_routes(self) -> tuple[RouteState, ...]:
        return self._meter.measure(self._clock())

    @property
    def commands(self) -> Mapping[str, ShellCommand]:
        return {ROUTES: self._format_routes, APPLICATION: partial(run_app_command, self.deployments)}

    @cached_property
    def _programs(self) -> ProgramDeployments:
        bench = self._connection.workbench
        return ProgramDeployments(self._connection.lab, bench.drill, bench.passwords)

    @property
    def deployments(self) -> Mapping[str, ProgramDeployment]:
        return self._programs.by_program

    def publish_releases(self) -> Sequence[str]:
        return self._programs.publish()

    def _format_routes(self, arguments: Sequence[str]) -> str:
        routes = [route for route in self._measure_routes() if all(word in route.name.split() for word in arguments)]
        queues = [queue for queue in self._queues.list_states() if {*arguments} <= {queue.consumer, queue.server}]
        return "\n".join(format_routes(routes, queues)) if routes else "no such route; usage: routes [PROGRAM...]"

    @property
    def has_overdue_request(self) -> bool:
        due_s = self._clock() - _REPORT_DELAY_S
        return any(
            due_s - call.sent_s > self._baseline.find_latency_max_s(call.kind)
            for call in self._log.pending.values()
            if call.route.caller in self._baseline.drivers and not call.may_wait
        )

    # ---- watching the calls

    async def run(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._queues.run())
            await self._watch(self._connection.on_request)

    def begin_injection(self, at_s: float) -> None:
        self._incident_s = at_s, inf

    async def run_for_trial(self, clock: Clock, on_request: Callable[[Request], None]) -> None:
        offset_s = clock() - self._clock()

        def shift(request: Request) -> None:
            on_request(request._replace(sent_s=request.sent_s + offset_s, answered_s=request.answered_s + offset_s))

        await self._watch(shift)

    async def _watch(self, on_request: Callable[[Request], None]) -> None:
        self._on_request = on_request
        try:
            while True:
                due_s = self._clock() + _TICK_S
                await asyncio.sleep(_TICK_S)
                if self._clock() - due_s < _LATE_TICK_S:
                    self._evaluate(self._clock())
                    await self._restart_drivers()
        finally:
            self._on_request = None

    def _handle_event(self, event: Event) -> None:
        self._records.add(event)
        if isinstance(event, RequestsLogged):
            for call in self._log.add(event):
                self._add_call(call)
        elif isinstance(event, TrafficCounted):
            self._log.count_rejections(event, self._connection.lab.view.faults)
        elif isinstance(event, ProcessChanged) and event.state == "down":
            self._log.add_exit(event.node, event.at_us)

    def _add_call(self, call: Call) -> None:
        self._meter.add(call)
        route = call.route
        self._counted_s[route] = call.ended_s
        if call.has_response:
            self._responded_s[route] = call.ended_s
        if self._on_request is None:
            return
        error = self._baseline.find_unusual_error(call)
        latency_max_s = inf if call.may_wait else self._baseline.find_latency_max_s(call.kind)
        request = Request(_OPERATION, 0, call.sent_s, call.ended_s, error, latency_max_s=latency_max_s)
        is_customers = route.caller in self._baseline.drivers
        if is_customers or request.has_failed:
            self._log_call(call, request)
        if is_customers:
            self._on_request(request)
        elif error and self._incident_s[0] <= call.ended_s < self._incident_s[1]:
            self._internal_failures[str(route)] += 1

    def _evaluate(self, now_s: float) -> None:
        for call in self._log.expire(self._baseline.find_timeout_s):
            self._add_call(call)
        self._meter.measure(now_s)  # which forgets the old calls
        for route in self._baseline.routes:
            if silence := self._meter.describe_silence(route, now_s):
                self._log_lasting(REQUEST_LOG, f"{route} silent", f"{route} silent: {silence}")
        for route in self._baseline.customer_routes:
            self._count_missed_requests(route, now_s)
        finding = self._meter.find_stalled_work(now_s)
        self._connection.monitor.add_probe(WORK_STALLED, now_s, finding)
        if finding:
            self._log_lasting(ALERT_LOG, WORK_STALLED, f"{WORK_STALLED}: {finding}")

    def _count_missed_requests(self, route: Route, now_s: float) -> None:
        assert self._on_request is not None
        usage = self._baseline.routes[route]
        if not usage.is_steady or route not in self._responded_s:
            return
        responded_s = self._responded_s[route]
        at_s = max(self._counted_s[route], responded_s + find_silence_max_s(usage))
        error = f"{route.caller} has had no response from {route.target} for {now_s - responded_s:.0f} s"
        while (at_s := at_s + 1 / usage.rate) <= now_s:
            self._counted_s[route] = at_s
            self._on_request(Request(_OPERATION, 0, at_s, at_s, error, is_missed=True))

    async def _restart_drivers(self) -> None:
        """Customers keep coming, even if an error has ended a driver."""
        lab = self._connection.lab
        for server in lab.view.servers:
            if not server.is_driver or lab.view.nodes[server.node].process != "down":
                self._down_since_s.pop(server.node, None)
            elif self._clock() - self._down_since_s.setdefault(server.node, self._clock()) > _DRIVER_RESTART_S:
                del self._down_since_s[server.node]
                await lab.session.submit(f"restart {server.node}")

    # ---- the log

    def _log_call(self, call: Call, request: Request) -> None:
        level: Level = "INFO"
        outcome = "ok"
        if request.has_failed:
            level, outcome = ("ERROR", "failed") if request.error else ("WARN", "slow")
        event = f"{call.route} {outcome}"
        key = int(call.ended_s), event
        self._line_counts[key] += 1
        if self._line_counts[key] > _LINES_PER_S_MAX:
            self._connection.observer.count_event(REQUEST_LOG, event)
            return
        result = request.error or format_latency(call.latency_s)
        self._connection.observer.add_event(
            REQUEST_LOG, call.ended_s, level, f"{event}: {call.kind.label}: {result}", event
        )

    def _log_lasting(self, log: str, event: str, text: str) -> None:
        now_s = self._clock()
        if event not in self._logged_s or now_s - self._logged_s[event] >= _LASTING_LINE_INTERVAL_S:
            self._logged_s[event] = now_s
            self._connection.observer.add_event(log, now_s, "WARN", text, event)

    # ---- the final checks

    async def audit(self, steps: FinalSteps, *, has_recovered: bool) -> None:
        self._incident_s = self._incident_s[0], self._clock()
        steps.begin("checking that the cause is gone")

    async def run_last_test(self, inspection: Inspection, steps: FinalSteps, *, is_repaired: bool) -> Inspection:
        if is_repaired:
            file = self._connection.workbench.drill.servers
            self._outcome = await run_checks(self._connection.lab, file, self._records, steps)
        else:  # they would only find the outage, or hang in it
            self._outcome = ApplicationOutcome(skipped_reason="the outage was not repaired")
        return inspection

    def complete(self, outcome: ServerOutcome) -> ServerOutcome:
        failures = dict(self._internal_failures.most_common())
        application = replace(self._outcome, simulated=self._simulated, internal_failures=failures)
        return replace(outcome, application=application)

    # ---- the parts of `Traffic` that concern acknowledged writes

    def request_audit(self) -> None:
        pass

    def end_injection(self, at_s: float) -> None:
        pass

    async def follow_incident(self, paged_s: float, check_cause: Callable[[], Awaitable[ScriptResult]]) -> None:
        pass

    async def inspect(self, inspection: Inspection) -> Inspection:
        return inspection
