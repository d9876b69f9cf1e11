"""`LivePerformance`: runs a talk's steps on a lab.

If any other client sends a command, such as a speaker who leaves the script, the lab no longer matches the scenes. The
next step then resets the cluster and repeats the earlier steps of its part.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Final

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands import model, parse
from cluster.commands.settings import format_setting
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.lab.session.commander import APPLY_TIMEOUT_S, LabCommander
from cluster.lab.session.live import LiveSession
from cluster.lab.session.trace_reader import REPORT_DELAY_MAX_US, create_run
from cluster.lab.supervisor.profiles import policy_of
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.events import CommandDone, Event
from cluster.telemetry.reducers.freeze import lab_age_us
from scenarios.talks.scenes import END_MARKER, START_MARKER, STEP_TIMEOUT_S, Scene, Take, collect_values, read_rejection
from scenarios.talks.talk import Step, Talk
from scenarios.talks.values import fill

_POLL_TIME_DIVISOR: Final = 8
_TRACE_LAG_S: Final = 3  # lets the trace of a step's last moments arrive, so that `until = "30s"` can hold
_TESTED_AT_ONCE_US: Final[Micros] = SECOND  # of the trace: while it is tested, neither keys nor timeouts are handled


class LivePerformance(LabCommander):
    """Create it with `open_performance`.

    Calls of `perform` must not overlap, but can be cancelled. `progress` describes the running one.
    """

    def __init__(self, session: LiveSession, talk: Talk) -> None:
        super().__init__(session)
        self.progress = ""
        self._talk = talk
        self._run: RecordedRun | None = None  # None while the lab does not match the scenes
        self._merged_us: Micros = 0
        self._part_start = -1
        self._scenes: list[Scene] = []
        self._changed_settings: list[str] = []
        session.subscribe_to_trace(self._add_reports)

    @property
    def is_off_script(self) -> bool:
        """Whether the lab has left the state that the last scene showed."""
        return self._run is None and self._part_start >= 0

    def forget_scenes(self) -> None:
        """Make the next `perform` start its part afresh."""
        self._part_start = -1

    async def perform(self, index: int) -> Sequence[Scene]:
        """Return the scenes of a step's part, up to that step. Raise `FaultlineError` if one goes wrong."""
        start = self._talk.start_of_part(index)
        try:
            if start != self._part_start or self._run is None:
                await self._reset(start)
            for step in self._talk.steps[start + len(self._scenes) : index + 1]:
                self._scenes.append(await self._run_step(step))
        except (TimeoutError, UsageError, asyncio.CancelledError) as error:
            self._run = None
            if not self.has_ended:
                await self.session.submit(END_MARKER)  # an overloaded lab may not respond, so do not wait
            if isinstance(error, TimeoutError):
                raise EnvironmentFailed(f"the lab did not respond in time, while {self.progress}") from None
            raise
        return self._scenes[: index - start + 1]

    async def execute(self, text: str) -> CommandDone:
        """Raise `TimeoutError` if the lab does not respond. An `expect` command also gets the time that it asks for."""
        self.progress = f"running '{text}'"
        command = parse(text, self.view.dialect)
        asked_s = command.window_us / SECOND if isinstance(command, model.Expect) else 0
        async with asyncio.timeout((STEP_TIMEOUT_S + asked_s) / self.view.plan.pace):
            return await super().execute(text)

    def _add_reports(self, reports: TraceBatch | BreakpointReached) -> None:
        if self._run is not None and isinstance(reports, TraceBatch):
            self._run.add_reports(reports.node, reports.body, reports.dropped_count)

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        super().handle_batch(batch)
        for event in batch:
            if isinstance(event, CommandDone) and event.ok and event.client_name in self.view.clients:
                if isinstance(command := parse(event.text, self.view.dialect), model.SetSetting):
                    self._changed_settings.append(command.setting)
                if event.client_name != self.session.name:
                    self._run = None
            if self._run is not None:
                self._run.add_event(event)
        self._merged_us = self.view.latest_event_us - REPORT_DELAY_MAX_US
        if self._run is not None:
            self._run.merge_until(self._merged_us)

    async def _reset(self, part_start: int) -> None:
        self._part_start = part_start
        self._scenes = []
        await self.execute("resume")
        policy = policy_of(self._talk.build_lab_spec())
        # Undo the changes in reverse order, because one setting can limit another.
        for setting in reversed(dict.fromkeys(self._changed_settings)):
            await self._require(f"set {setting} {format_setting(policy, setting)}")
        self._changed_settings.clear()
        await self._restore_zones()
        commands = self._talk.list_part_commands(part_start)
        for command in commands:
            if isinstance(command, model.SetSetting):  # before the reset, which restarts the nodes
                await self._require(command.canonical())
        await self.execute("pace 1")
        await self.execute("workload off")
        await self.execute(START_MARKER)
        # Leave the freezes of earlier parts out of the picture's clock, as a recording does.
        view = self.view
        assert view.lab is not None, "a session begins with `LabOpened`"
        zero_us = view.now_us - lab_age_us(view, view.lab.at_us)
        self._run = create_run(replace(view, lab=replace(view.lab, at_us=zero_us)))
        await self._require("reset")
        for command in commands:
            if isinstance(command, model.Tune):  # after the reset, which reverts tuning
                await self._require(command.canonical())

    async def _restore_zones(self) -> None:
        """Give the lab the talk's round trips and clients again, because `reset` keeps those of the last part."""
        zones = self._talk.build_zones()
        for trip in zones.round_trips:
            if trip not in self.view.zones.round_trips:
                await self._require(model.SetRoundTrip(trip).canonical())
        if zones.clients_in != self.view.zones.clients_in:
            await self._require(model.PlaceClients(zones.clients_in).canonical())

    async def _run_step(self, step: Step) -> Scene:
        run = self._run
        if run is None:
            raise UsageError("another client sent a command")
        await self.execute("resume")
        for line in step.prepare:
            await self._require(fill(line, collect_values(self._scenes)))
        take = Take(step, self._scenes, run, (await self._require(START_MARKER)).at_us, self.view.dialect)
        lines = [fill(line, collect_values(self._scenes)) for line in step.do]
        for line in lines[:-1]:
            await self._require(line)
        reason = ""
        if step.rejection:
            reason = read_rejection(await self.execute(lines[-1]))
        elif lines and step.until and isinstance(parse(lines[-1], self.view.dialect), model.Put | model.Get):
            await self.session.submit(lines[-1])  # the step may be about a request that cannot complete
        elif lines:
            await self._require(lines[-1])
        self.progress = f"waiting up to {STEP_TIMEOUT_S} s for {step.until or 'the nodes'}"
        async with asyncio.timeout(STEP_TIMEOUT_S + _TRACE_LAG_S):
            await self._wait_for_stop(take)
        ended_us = (await self._require(END_MARKER)).at_us
        await self._wait_for_trace(ended_us)
        return take.build_scene(ended_us, self.view, reason)

    async def _wait_for_stop(self, take: Take) -> None:
        """Raise `UsageError` if the step does not stop in time."""
        tested_us = self.view.latest_event_us
        deadline_us = now_us() + STEP_TIMEOUT_S * SECOND + REPORT_DELAY_MAX_US
        while tested_us < deadline_us:
            await self._wait_for_trace(tested_us + 1)
            tested_us = min(self._merged_us, tested_us + _TESTED_AT_ONCE_US)
            began_us = now_us()
            if take.has_stopped(tested_us):
                return
            # On a busy machine, leave most of the time for reading the trace, which would otherwise fall behind.
            rest_us = min(_POLL_TIME_DIVISOR * (now_us() - began_us), _TESTED_AT_ONCE_US)
            await asyncio.sleep(rest_us / SECOND if tested_us == self._merged_us else 0)
        raise UsageError(take.describe_miss(tested_us, f"after {STEP_TIMEOUT_S} s"))

    async def _wait_for_trace(self, at_us: Micros) -> None:
        await self.wait_until(lambda: self._merged_us >= at_us, APPLY_TIMEOUT_S)

    async def _require(self, line: str) -> CommandDone:
        """Run a command, and wait until it is in effect. Raise `UsageError` if it fails."""
        command = parse(line, self.view.dialect)
        sent_us = now_us()
        done = await self.execute(line)
        if reason := read_rejection(done):
            raise UsageError(f"{line}: {reason}")
        if isinstance(command, model.Reset):
            await self.wait_until(self._has_settled, APPLY_TIMEOUT_S)
        elif isinstance(command, model.Rumour):
            await self.wait_until(lambda: any(each.began_us >= sent_us for each in self.view.rumours), APPLY_TIMEOUT_S)
        elif isinstance(command, model.FaultChange):
            await self.wait_until(self.are_faults_applied, APPLY_TIMEOUT_S)
        return done

    def _has_settled(self) -> bool:
        """Return whether the voters have committed the first entry, and every node has heard from every other."""
        view = self.view
        assert view.lab is not None, "a session begins with `LabOpened`"
        for name, node in view.nodes.items():
            if node.process != "up" or node.state is None or node.state.at_us < node.since_us:
                return False
            heard = sum(peer.alive and peer.phi_tenths >= 0 for peer in node.state.peer_statuses if peer.node != name)
            if heard < len(view.nodes) - 1 or (name in view.lab.voters and not node.state.commit):
                return False
        return True


@asynccontextmanager
async def open_performance(talk: Talk, record: str = "") -> AsyncIterator[LivePerformance]:
    """Start a talk's lab, and stop it on exit. With `record`, the lab is recorded to that file."""
    session = await LiveSession.open(talk.build_lab_spec(record), "talk")
    performance = LivePerformance(session, talk)
    try:
        if not await performance.wait_until_ready():
            raise EnvironmentFailed(performance.describe_failure())
        yield performance
    finally:
        await session.close(end=True)
        await performance.receiver
