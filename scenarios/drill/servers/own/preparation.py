"""Prepares a drill on a team's own application, in a lab that the trainee never sees.

The drill's menu, hints and scoring are built around one cause, so that cause must be known to page before the drill
starts. A cause that does not page here is undone, and another is drawn. No trace of it reaches the drill's own servers.
"""

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.commander import LabCommander
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.telemetry.events import Event
from cluster.telemetry.specs import LabSpec
from cluster.text.escaping import escape_line
from cluster.user_systems.application.redirects import describe_lasting_redirect
from scenarios.drill.engine.journal import Listener
from scenarios.drill.servers.alerts import ServerAlertMonitor
from scenarios.drill.servers.loading.files import find_files, has_causes_file
from scenarios.drill.servers.loading.jobs import TASK_FILE
from scenarios.drill.servers.loading.model import ServerDrill, Setup
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.own.baseline import Baseline, describe_slow_responses, measure_baseline
from scenarios.drill.servers.own.calls import Call, CallLog
from scenarios.drill.servers.own.exits import describe_failed_program
from scenarios.drill.servers.own.route_meter import WINDOW_S
from scenarios.drill.servers.own.traffic import DriverTraffic
from scenarios.drill.servers.releases import Release
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.operations import Operations
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX, Connection, Request
from scenarios.drill.servers.workbench import Workbench, open_lab

BASELINE_S = 8.0
BASELINE_MAX_S = 20.0  # for drivers that send few requests
PAGE_TIMEOUT_S = 15.0  # the slowest alert, for background work, needs up to 9 s
_WARMUP_S = 1.0  # a program's first requests load its code, and fill its pools
_REQUESTS_MIN = 12
_HANG_MIN_S = 4.0  # a drill gives up on a call after this long
_CALM_S = 1.0
_CALM_TIMEOUT_S = 30.0

Loader = Callable[[Setup], ServerDrill]


async def prepare_drill(
    source: str, setup: Setup, spec: LabSpec, load: Loader, report: Listener, *, tries: bool = True
) -> ServerDrill:
    """Measure the application's baseline, unless `setup` has it, and return the drill that `load` chooses.

    `spec` is the lab from `build_survey_lab`. With `tries`, a generated cause has been shown to page. Raise
    `UsageError` if the application is unsuitable.
    """
    must_try = tries and not has_causes_file(source)
    if setup.baseline is not None and not must_try:
        return load(setup)
    assert spec.user_nodes is not None
    assert spec.user_nodes.servers is not None
    origin = f", with the causes in {find_files(source)[1]}" if has_causes_file(source) else ""
    report(f"starting your application{origin}")
    async with open_lab(spec) as lab:
        await _wait_for_start(lab)
        if setup.baseline is None:
            report(f"measuring its usual requests, for {BASELINE_S:g} s")
            setup = replace(setup, baseline=await _survey(lab, spec.user_nodes.servers))
        drill = load(replace(setup, unpaged={}))
        if must_try:
            report("choosing an outage that pages")
            drill = await _Rehearsal(lab, drill).choose(load)
    return drill


async def _wait_for_start(lab: LabCommander) -> None:
    try:
        await lab.wait_until(lambda: lab.view.traffic.phase == PHASE_RUNNING, None)
    except EnvironmentFailed:
        if failure := lab.view.traffic.failure:
            raise UsageError(f"the application does not start: {failure}") from None
        raise


async def _survey(lab: LabCommander, file: ServerFile) -> Baseline:
    drivers = {server.group for server in file.servers if server.is_driver}
    log = CallLog(lab.view.servers, time.monotonic)
    calls: list[Call] = []
    requests: list[Call] = []  # the drivers' calls

    def add_calls(event: Event) -> None:
        for call in log.add(event) if isinstance(event, RequestsLogged) else ():
            calls.append(call)
            if call.route.caller in drivers:
                requests.append(call)

    lab.listeners.append(add_calls)
    with suppress(TimeoutError):
        await lab.wait_until(lambda: requests or _find_ended(lab, file), BASELINE_MAX_S)
    if requests:
        await asyncio.sleep(_WARMUP_S)
    calls.clear()
    has_begun = bool(requests)
    requests.clear()
    began_s = time.monotonic()
    with suppress(TimeoutError):
        if has_begun:
            await asyncio.sleep(BASELINE_S)
            await lab.wait_until(
                lambda: len(requests) >= _REQUESTS_MIN or _find_ended(lab, file), BASELINE_MAX_S - BASELINE_S
            )
    lab.listeners.remove(add_calls)
    slowest_s = max((call.latency_s for call in requests if not call.may_wait), default=0.0)
    hang_s = max(_HANG_MIN_S, 2 * slowest_s)  # a response that is always slow is no hang
    hung = [call for call in log.expire(lambda kind: hang_s) if call.route.caller in drivers]
    if problem := _find_ended(lab, file) or _describe_hang(hung, requests) or _judge_requests(requests):
        raise UsageError(escape_line(f"{file.path}: {problem}"))
    baseline = measure_baseline(calls, drivers, began_s, time.monotonic())
    if not any(usage.is_steady for usage in baseline.customer_routes.values()):
        pauses = "the drivers pause for too long; make one send a request every second or two"
        raise UsageError(escape_line(f"{file.path}: {describe_slow_responses(requests) or pauses}"))
    return baseline


def _find_ended(lab: LabCommander, file: ServerFile) -> str:
    """Describe a program that has ended for good or keeps failing, and what to do about it, or return ""."""
    for server in file.servers:
        has_finished = any(exit.process == server.node and exit.exit_code == 0 for exit in lab.view.exits)
        is_down = lab.view.nodes[server.node].process == "down"
        if server.is_driver and server.on_exit == "fail" and has_finished and is_down:
            return f'{server.name} has finished, but customers must keep coming; set on_exit = "restart" for it'
    problem = describe_failed_program(lab.view, file)
    return problem and f"{problem}; fix that first"


def _describe_hang(hung: Sequence[Call], requests: Sequence[Call]) -> str:
    """Describe a driver's call that has no response, unless others on its route got one, as beside a long poll."""
    for call in hung:
        if not any(other.route == call.route and other.sent_s > call.sent_s for other in requests):
            return f"{call.route.target} hangs without any fault ({call.kind.label}: {call.error}); fix that first"
    return ""


def _judge_requests(requests: Sequence[Call]) -> str:
    """Say why the drivers' requests are no baseline, and what to do about it, or return ""."""
    if not requests:
        return (
            "no driver has had a response that faultline can decode; connect one to a {NAME.PORT.proxy} port, "
            "with HTTP/1, PostgreSQL or Redis, and without TLS"
        )
    failed = [call for call in requests if call.is_failure]
    refused = [call for call in requests if call.error]
    if 2 * len(refused) > len(requests):  # some 404s are ordinary, but a driver that is not logged in does no work
        failed = refused
    if len(failed) > FAILED_SHARE_MAX * len(requests):
        last = failed[-1]
        return (
            f"{len(failed)} of the drivers' {len(requests)} requests fail without any fault, "
            f"such as {last.kind.label}: {last.error}; fix that first"
        )
    if redirect := describe_lasting_redirect(call.record for call in requests):
        return f"without any fault, {redirect}; fix that first"
    if len(requests) < _REQUESTS_MIN:
        few = f"the drivers sent only {len(requests)} requests in {BASELINE_MAX_S:g} s; make one send one each second"
        return describe_slow_responses(requests) or few
    return ""


class _Rehearsal:
    """Injects causes under the drill's own alert rules."""

    def __init__(self, lab: LabCommander, drill: ServerDrill) -> None:
        assert drill.baseline is not None
        self._lab = lab
        self._drill = drill
        self._workbench = Workbench(lab, drill)
        self._traffic = DriverTraffic(drill.baseline, time.monotonic)
        self._monitor = ServerAlertMonitor(self._traffic.thresholds)
        self._failed_s = time.monotonic()
        self._succeeded_s = 0.0
        observer = ServerObserver(self._workbench.folder / "home/logs", lambda error: None, drill.request_log)
        self._traffic.connect(Connection(lab, self._workbench, observer, self._monitor, self._add_request))
        self._operations = Operations(
            lab, drill.servers, self._traffic.commands, lambda line: "", publish_releases=self._traffic.publish_releases
        )

    def _add_request(self, request: Request) -> None:
        self._monitor.add(request)
        self._monitor.evaluate(0)
        if request.has_failed or self._is_paging:
            self._failed_s = request.answered_s
        else:
            self._succeeded_s = request.answered_s

    @property
    def _is_paging(self) -> bool:
        return any(state.is_firing for state in self._monitor.states)

    async def choose(self, load: Loader) -> ServerDrill:
        drill = self._drill
        serving = shells.serve_shells(self._workbench.run_dir, None, self._operations)
        async with serving, asyncio.TaskGroup() as tasks:
            watcher = tasks.create_task(self._traffic.run())
            while reason := await self._try(drill.cause_name):
                drill = load(replace(drill.setup, unpaged=drill.setup.unpaged | {drill.cause_name: reason}))
            watcher.cancel()
        return drill

    async def _try(self, name: str) -> str:
        """Return "" if the cause pages. Otherwise undo it, and say why it is of no use."""
        cause = self._workbench.drill.file.cause[name]
        try:
            await self._lab.wait_until(lambda: self._succeeded_s - self._failed_s >= _CALM_S, _CALM_TIMEOUT_S)
        except TimeoutError:
            raise EnvironmentFailed(
                "the application keeps failing without an outage; is the host overloaded?"
            ) from None
        await self._deploy(cause.releases)
        result = await self._workbench.run_script(f"{cause.prepare}\n{cause.inject}")
        if not result.exit_code:
            with suppress(TimeoutError):
                await self._lab.wait_until(lambda: self._is_paging, PAGE_TIMEOUT_S)
                return ""
        for command in cause.repair:
            await self._workbench.run_script(command)
        for job in self._drill.file.jobs:  # a repair may only stop it
            await self._workbench.run_script(f": >data/{job}/{TASK_FILE}; start {job}")
        self._failed_s = time.monotonic()
        return result.finding or f"it caused no page within {PAGE_TIMEOUT_S:g} s"

    async def _deploy(self, releases: Sequence[Release]) -> None:
        for release in releases:
            self._traffic.deployments[release.program].deploy(release)
        await self._operations.roll_out()
        if any(release.replace for release in releases):
            await asyncio.sleep(WINDOW_S)  # the restart alone can page, even if the program ignores the variable
