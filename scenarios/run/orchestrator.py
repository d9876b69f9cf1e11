"""One run from its first process to its last: servers, processes, arms, go, and the end when all clients are done.

Law 1: the workload begins when everything is up and every failpoint is armed; a start that hangs upon an event is no exception, it
is part of the workload.
Law 2: a process that ends before the run does has spoilt the run, unless a fault asked for it.
"""

from __future__ import annotations

import asyncio
import signal
import socket
import traceback
import zlib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from cluster.commands import parse
from cluster.commands.dialect import of_run
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes.children import ZYGOTE_GONE
from cluster.processes.zygote import Continued, Exited, Refused, Report, Started, Stopped
from scenarios import process_messages as control
from scenarios.card.model import Card, with_hot_toggle
from scenarios.card.processes import Proc, arguments
from scenarios.faults.by_hand import ByHand
from scenarios.faults.links import Edge
from scenarios.faults.links_by_hand import LinksByHand
from scenarios.faults.timeline import Actuators, Timeline
from scenarios.lines import LineFile, now_ns
from scenarios.records import Params
from scenarios.records.outcome import UnexpectedExit
from scenarios.run.processes import Processes
from scenarios.run.proxies import APP, Proxies
from scenarios.run.restarts import ServerRestarts
from scenarios.run.servers import Servers
from scenarios.run.standstill import Standstill, StandstillOptions
from scenarios.watch.messages import GO

READY_DEADLINE_S = 30.0
_KIT_ENTRY = "scenarios.kit.process:run"
_LAST_LINE_BYTES = 4_096


class RunPlaces(msgspec.Struct, frozen=True):
    """Where a run happens: records that stay, a private directory that does not, and the servers that it needs."""

    records: Path
    work: Path
    servers: Servers
    proxies: Proxies


class _RunOver(Exception):
    """Raised in the task group's own body: what was still waited for does not matter any more."""


class Orchestrator:
    """The state of a run in progress: who is ready, armed, done; and a bell for whoever waits."""

    def __init__(
        self,
        card: Card,
        params: Params,
        workload: Any,
        place: RunPlaces,
        supervisor: LineFile,
        faults: LineFile,
        phases: LineFile,
        failpoints: tuple[str, ...] = (),
        asked: StandstillOptions | None = None,
        *,
        waits: bool = False,
    ) -> None:
        self._card = card
        self._params = params
        self._toggles = dict(params.toggles)
        self._workload = workload
        self._place = place
        self._started: set[str] = set()
        self._ready: set[str] = set()
        self._armed: set[str] = set()
        self._done: set[str] = set()
        self._waits = waits  # until a seat says `GO`
        self._going = False
        self._ending = False
        self._ended_ns = 0
        self._unexpected_exits: list[UnexpectedExit] = []
        self._failed = ""
        self._task: asyncio.Task[Any] | None = None
        self._state_changed = asyncio.Event()
        self._processes = Processes(
            place.work, place.records / "log", supervisor, self._handle_word, self._report, self._fail
        )
        edges: tuple[Edge, ...] = (*place.proxies.edges(self._processes.order), *place.servers.edges)
        actuators = Actuators(
            self._processes.signal,
            self._restart,
            edges,
            self._members,
            lambda name, ms: self._processes.order(name, control.Skew(ms)),
            self._processes.order,
        )
        self._timeline = Timeline(card.fault, params.toggles, params.scale, faults, actuators)
        self._restarts = ServerRestarts(place.servers.restarts_ms(params.scale), self._restart, self._timeline.later)
        links = LinksByHand(
            self._timeline.links, self._timeline.adopt, self._members, place.proxies.streams, place.proxies.calls
        )
        self._by_hand = ByHand(
            self._timeline, links, {proc.name for proc in card.proc}, self._processes.order, self._change_toggle
        )
        self._phases = phases
        self.standstill = Standstill(
            asked, self._timeline, self._processes, place.servers, self._obey_hand, self._phase
        )
        self._failpoints = failpoints  # that somebody at a keyboard may arm

    async def play(self, zygote_pid: int, channel: socket.socket) -> str:
        """Returns why the run failed as a run; empty when there is something to judge."""
        self._task = asyncio.current_task()
        for signum in (signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(signum) is not signal.SIG_IGN:  # under nohup a closed terminal is no reason
                asyncio.get_running_loop().add_signal_handler(signum, self.interrupt)
        asyncio.get_running_loop().set_exception_handler(self._failed_in_a_callback)
        try:
            await self._processes.open(zygote_pid, channel)
            async with asyncio.TaskGroup() as tasks:
                try:
                    await self._perform(tasks)
                finally:
                    # Before the tasks and processes that a fault would start, or somebody at a keyboard, could not be.
                    self._ending = True
                    self._timeline.close()
                raise _RunOver
        except* _RunOver:
            pass
        except* EnvironmentFailed as failures:
            self._fail(str(failures.exceptions[0]))
        finally:
            self._ending = True
            self._ended_ns = now_ns()
            self._phase("ending", done=not self._busy())
            clean = await self._processes.close()
            self._place.servers.close()
        if self._failed == ZYGOTE_GONE:
            return f"{ZYGOTE_GONE}: {self._processes.zygote_end}"
        return self._failed or ("" if clean else "a process did not exit at the end of the run")

    @property
    def unexpected_exits(self) -> tuple[UnexpectedExit, ...]:
        """Neither the card nor a hand had asked for these ends, nor was the run over."""
        return tuple(self._unexpected_exits)

    def interrupt(self) -> None:
        """As asyncio answers SIGINT: everything is cancelled, and ends in order. Once is enough, and twice would cut off the end."""
        task = self._task
        self._task = None
        if task is not None:
            task.cancel()

    def _phase(self, phase: str, **more: object) -> None:
        """For whoever looks on or judges. The end of a run must come to its end."""
        try:
            self._phases.write({"mono_ns": now_ns(), "phase": phase, **more})
        except EnvironmentFailed as error:
            self._fail(str(error))

    def _failed_in_a_callback(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Nobody waits for a callback: what it could not do spoils the run here. What is a bug of ours is shown as one."""
        error = context.get("exception")
        if isinstance(error, EnvironmentFailed):
            self._fail(str(error))
            return
        loop.default_exception_handler(context)
        # By its kind, too: many a bug has no text of its own.
        self._fail(context["message"] if error is None else traceback.format_exception_only(error)[-1].strip())

    async def _perform(self, tasks: asyncio.TaskGroup) -> None:
        self.standstill.begin(tasks)
        self._phase("servers")
        for name in self._place.proxies.names:  # first: a server may be another one's client
            self._start_process(name, APP, self._place.proxies.args(name))
        await self._until(lambda: self._started - self._ready, "is not ready")
        await self._open_servers(tasks)
        self._phase("processes")
        first = [proc for proc in self._card.proc if not proc.start_on]
        # A client's first act is to connect.
        for group in ([proc for proc in first if not proc.client], [proc for proc in first if proc.client]):
            for proc in group:
                self._start(proc)
            await self._until(lambda: self._started - self._ready, "is not ready")
        wanted = {f"{arm.failpoint}@{name}" for name in sorted(self._started) for arm in self._arm(name)}
        await self._until(lambda: wanted - self._armed, "is not armed")
        await self._until_told()
        self._timeline.set_up()
        await self._while(lambda: self.standstill.asks)
        await self._until(lambda: self._timeline.not_in_force, "is not active")
        self._going = True
        self._phase("running")
        self._timeline.go()
        for name in sorted(self._started):
            self._processes.order(name, control.Go())
        await self._until_done()

    def _arm(self, name: str) -> list[control.Arm]:
        arms = self._timeline.arms(name)
        for arm in arms:
            self._processes.order(name, arm)
        return arms

    async def _open_servers(self, tasks: asyncio.TaskGroup) -> None:
        servers = self._place.servers
        for edge in servers.edges:
            edge.begin(tasks, self._edge_applied, self._fail)
        await servers.open()
        tasks.create_task(servers.watch())
        for name in servers.names:
            self._launch(name)
            tasks.create_task(self._ask(name))
        await self._until(lambda: {*servers.names} - self._ready, "is not responding")

    async def _ask(self, name: str) -> None:
        await self._place.servers.answers(name)
        self._ready.add(name)
        self._state_changed.set()

    def _launch(self, name: str) -> None:
        servers = self._place.servers
        launch = servers.launch(name, self._place.proxies.urls(name, {**servers.urls, **servers.peers}))
        self._processes.start(name, launch.entry, launch.payload)

    def _start(self, proc: Proc) -> None:
        self._start_process(proc.name, proc.module, arguments(proc, self._toggles, self._workload, self._params.scale))

    def _start_process(self, name: str, app: str, args: dict[str, Any]) -> None:
        place = self._place
        start = control.Start(
            name=name,
            app=app,
            args=args,
            toggles=self._toggles,
            seed=zlib.crc32(f"{self._params.seed}/{name}".encode()),
            control=self._processes.control_path,
            records=str(place.records),
            work=str(place.work),
            backends=place.proxies.urls(name, place.servers.urls),
            key_prefix=f"faultline:{place.records.name}:",
            routes=place.proxies.routes(name),
            clock=self.standstill.clock,
        )
        self._started.add(name)
        self._processes.start(name, _KIT_ENTRY, msgspec.msgpack.encode(start))

    def _restart(self, name: str) -> bool:
        """A new process with what the old one had on disk. False when the old one is still there."""
        if self._processes.runs(name):
            return False
        if name in self._place.servers.names:
            self._launch(name)
        elif name in self._place.proxies.names:
            self._start_process(name, APP, self._place.proxies.args(name))
        else:
            self._start(next(proc for proc in self._card.proc if proc.name == name))
        return True

    def _edge_applied(self, edge: str, version: int) -> None:
        self._timeline.applied(edge, version)
        self._state_changed.set()

    # ---- what somebody at a keyboard may do -------------------------------------------------------------------------

    def obey(self, text: str) -> str:
        """One line of the operators' grammar. Returns what is being done; raises `UsageError`."""
        if self._ending:
            raise UsageError("the run has finished")
        if text == GO:
            self._waits = False
            self._state_changed.set()
            return "workload started"
        if self.standstill.is_for_it(text):
            self._state_changed.set()
            return self.standstill.answer(text)
        return self._obey_hand(text)

    def _obey_hand(self, text: str) -> str:
        hot = {toggle.name: toggle.values for toggle in self._card.toggle if toggle.hot}
        editors = tuple(proc.name for proc in self._card.proc if proc.editor)
        return self._by_hand.obey(
            parse(text, of_run(tuple(sorted(self._timeline.processes.states)), hot, self._failpoints, editors))
        )

    def _members(self, word: str) -> tuple[str, ...]:
        return self._place.proxies.groups.get(word) or self._place.servers.resolve(word)

    def _change_toggle(self, toggle: str, value: str) -> None:
        toggles = with_hot_toggle(self._card, self._toggles, toggle, value)
        self._place.servers.turn(toggles)
        self._toggles = toggles
        for name in sorted(self._started):
            self._processes.order(name, control.Set(toggle, value))

    def _catch_up(self, name: str) -> None:
        """A toggle may have been changed while this process was on its way."""
        for toggle, value in self._toggles.items():
            if value != self._params.toggles[toggle]:
                self._processes.order(name, control.Set(toggle, value))

    # ---- waiting ------------------------------------------------------------------------------------------------

    async def _until(self, lacking: Callable[[], set[str]], what: str) -> None:
        """Until nothing is lacking. The deadline is a failure of the run."""
        within_s = READY_DEADLINE_S * max(1.0, self._params.scale)  # an election takes as long as its timers
        try:
            async with asyncio.timeout(within_s):
                while lacking() and not self._failed:
                    self._state_changed.clear()
                    await self._state_changed.wait()
        except TimeoutError:
            self._fail(f"{', '.join(sorted(lacking()))} {what} after {within_s:.0f} s")
        if self._failed:
            raise _RunOver

    async def _until_told(self) -> None:
        """For as long as somebody lets it wait: whoever does is in a talk, and ends the run by leaving it."""
        if self._waits:
            self._phase("waiting")
        await self._while(lambda: self._waits)

    async def _while(self, waits: Callable[[], object]) -> None:
        """For as long as that is so: somebody decides."""
        while waits() and not self._failed:
            self._state_changed.clear()
            await self._state_changed.wait()
        if self._failed:
            raise _RunOver

    async def _until_done(self) -> None:
        """Until every client that was started is done, and what was to come at a time has come.

        The end of the time is no failure: the records say what was not done.
        """
        ends_ns = now_ns() + round(self._card.scenario.duration_s * self._params.scale * 1e9)
        while (
            (self._busy() & self._started or self._timeline.coming)
            and not self._failed
            and (left_ns := ends_ns - now_ns()) > 0
        ):
            self._state_changed.clear()
            with suppress(TimeoutError):  # perhaps the run stood still meanwhile, and there is some of its time left
                async with asyncio.timeout(left_ns / 1e9):
                    await self._state_changed.wait()

    def _busy(self) -> set[str]:
        """Clients that have not done what they were to do, those that nothing has started yet among them."""
        return {proc.name for proc in self._card.proc if proc.client} - self._done

    # ---- what is heard ----------------------------------------------------------------------------------------------

    def _handle_word(self, word: control.Word) -> None:
        match word:
            case control.Hello(name=name):
                self._catch_up(name)
                self._timeline.clocks.welcome(name)
                self._timeline.links.welcome(name)
            case control.Skewed(name=name, skew_ms=skew_ms):
                self._timeline.clocks.skewed(name, skew_ms)
            case control.Ready(name=name):
                self._ready.add(name)
                if self._going:  # started late, or for the second time
                    self._arm(name)
                    self._processes.order(name, control.Go())
            case control.Armed(name=name, failpoint=failpoint):
                self._armed.add(f"{failpoint}@{name}")
            case control.Traced(name=name, event=event):
                self._traced(event, name)
            case control.Acting(name=name, step=step, value=value):
                self._timeline.acting(name, step, value)
            case control.Routed(name=name, version=version):
                self._timeline.applied(name, version)
            case control.Caught(step=step, value=value):
                self._timeline.caught(step, value)
            case control.Done(name=name):
                self._done.add(name)
            case control.Unwritten(why=why):
                self._fail(why)
        self._state_changed.set()

    def _traced(self, event: str, name: str) -> None:
        self._timeline.heard(event, name)
        for proc in self._card.proc:
            if proc.start_on == f"trace:{event}@{name}" and proc.name not in self._started:
                self._start(proc)

    def _report(self, report: Report) -> None:
        # What a process traced before the kernel stopped or ended it is in our socket already, perhaps in this very turn of the loop:
        # it is heard first, because the fault that explains the report may hang upon it.
        asyncio.get_running_loop().call_soon(self._handle_report, report)

    def _handle_report(self, report: Report) -> None:
        faults = self._timeline.processes
        self._place.servers.heard(report)
        match report:
            case Stopped(name=name, at_us=at_us):
                if not (faults.stopped(name, at_us) or self._ending):
                    self._by_hand.found_stopped(name, at_us)
            case Continued(name=name, at_us=at_us):
                faults.continued(name, at_us)
            case Started(name=name, at_us=at_us):
                self._restarts.started(name)
                faults.started(name, at_us)
            case Exited(name=name, status=status, at_us=at_us) if not self._ending:
                self._ready.discard(name)
                if faults.exited(name, status, at_us):
                    self._restarts.ended(name)
                elif not (self._place.servers.has_left(name, status) and self._restarts.left(name)):
                    self._unexpected_exits.append(self._processes.unexpected_exit(report))
                    self._fail(f"{name} {self._processes.end_of(name, status)}")
            case Exited(name=name) if not (faults.ends(name) or 0 < self._ended_ns < report.at_us * 1_000):
                self._unexpected_exits.append(
                    self._processes.unexpected_exit(report)
                )  # heard of when the run was over: told beside the verdict, which stands
            case Refused(name=name, why=why):
                self._fail(f"{name} could not be started: {why}")
            case _:
                pass
        self._state_changed.set()

    def _fail(self, why: str) -> None:
        self._failed = self._failed or why
        self._state_changed.set()
