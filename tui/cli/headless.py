"""`faultline live --headless`: start, break by script, heal, count, judge, report.

Law 1: the run ends healed: what was acknowledged is looked for again before anything is stopped.
Law 2: the exit code is the judges' verdict, not ours: violation 1, not judged 3, environment 4.
       Whom somebody else has ended is one fault more, told beside the verdict; who ended by itself has failed the run.
Law 3: a lab that is to be kept goes on, healed, and is said to.
"""

from __future__ import annotations

import asyncio
import json
import signal
from collections.abc import Callable
from contextlib import suppress

from cluster.clock.monotonic import now_us
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND, Micros, NodeId
from cluster.session.live import LiveSession, LostSupervisor
from cluster.telemetry.control import LabSpec
from cluster.telemetry.report import Reporter
from cluster.telemetry.script.results import ScriptTracker
from cluster.telemetry.script.verdict import RunVerdict, derive_verdict
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import seen
from tui.cli.announcer import Announcer, answers
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, complain
from tui.cli.script_player import Steps, play
from tui.cli.summary import ended, spoken_summary, summary

READY_DEADLINE_S = 20.0
COUNT_DEADLINE_S = 15.0
CLOSE_DEADLINE_S = 10.0
THAWED_DEADLINE_S = 2.0
# What only a leader can do has four seconds; the last line of a script may end with the run itself.
ANSWERED_DEADLINE_S = 5.0
EXITS_SHOWN_MAX = 20  # on standard error


def run_headless(spec: LabSpec, steps: Steps, for_us: Micros, *, as_json: bool, lines: bool = False) -> int:
    """Run a lab with a script, print the report and return the exit code. `lines`: also print events as they happen."""
    stage, interrupted = asyncio.run(_run(spec, steps, for_us, lines))
    reporter = stage.reporter
    document = reporter.document()
    if stage.is_kept:
        document["kept"] = stage.lab
        complain(
            f"the lab is still running: faultline attach {stage.lab} (to stop it: attach --stop {stage.lab})", GOOD
        )
    failure = stage.why_failed()
    verdict = stage.derive_verdict()
    document["exit_code"] = ENVIRONMENT if failure else INTERRUPTED if interrupted else int(verdict.code)
    print(
        json.dumps(document, ensure_ascii=False)
        if as_json
        else spoken_summary(document)
        if lines
        else summary(document)
    )
    for lost in reporter.unwritten:
        complain(lost, GOOD)  # the verdict stands without it
    if failure:
        raise EnvironmentFailed(failure)
    for found in document["unexpected_exits"][:EXITS_SHOWN_MAX]:
        complain(ended(found), GOOD)
    if (more := document["totals"]["unexpected_exits"] - EXITS_SHOWN_MAX) > 0:
        complain(f"and {more} more unexpected exits", GOOD)
    if interrupted:
        return INTERRUPTED
    if verdict.reason:
        complain(verdict.reason, verdict.code)
    return int(verdict.code)


async def _run(spec: LabSpec, steps: Steps, for_us: Micros, lines: bool) -> tuple[_HeadlessRun, bool]:
    """The lab from beginning to end, and whether somebody broke it off. An interrupt counts at every moment, the last count included."""
    interrupt = asyncio.Event()
    _stop_on_signals(interrupt)
    session = await LiveSession.open(spec)
    stage = _HeadlessRun(session, steps, Announcer() if lines else None)
    async with asyncio.TaskGroup() as tasks:
        hearing = tasks.create_task(stage.hear())
        act = tasks.create_task(stage.act(for_us))
        stopper = tasks.create_task(interrupt.wait())
        await asyncio.wait({act, stopper, hearing}, return_when=asyncio.FIRST_COMPLETED)
        stopper.cancel()
        act.cancel()
        if hearing.done() and not interrupt.is_set():
            stage.failed = stage.lost or f"the lab ended early: {stage.reporter.view.closed}"
        await session.close()
        if not stage.reporter.view.kept:
            with suppress(TimeoutError):  # not closed: `clean_exit` stays false
                async with asyncio.timeout(CLOSE_DEADLINE_S):
                    await hearing
        hearing.cancel()
    return stage, interrupt.is_set()


def _stop_on_signals(interrupt: asyncio.Event) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:  # under nohup a closed terminal is no reason
            asyncio.get_running_loop().add_signal_handler(number, interrupt.set)


class _HeadlessRun:
    """The session's events, folded, and a bell that rings at each batch."""

    def __init__(self, session: LiveSession, steps: Steps, announcer: Announcer | None = None) -> None:
        self._session = session
        self._announcer = announcer
        self.lab = session.run_dir.name
        self.reporter = Reporter(session.initial, ScriptTracker(steps, session.name))
        self.failed = ""
        self.lost = ""  # why nobody tells of the lab any more, though it has not said that it ended
        self._first_down: NodeId = ""
        self._batch_came = asyncio.Event()

    async def hear(self) -> None:
        """Fold until the lab is over."""
        try:
            async for batch in self._session.events():
                self.reporter.feed(batch)
                self._batch_came.set()
                if self._announcer is not None:
                    for line in (
                        *answers(batch, self._session.name),
                        *self._announcer.news(self.reporter.view, now_us()),
                    ):
                        print(seen(line), flush=True)
        except LostSupervisor as error:
            self.lost = str(error)

    @property
    def over(self) -> bool:
        """The lab has ended, whether or not that was wanted."""
        return bool(self.reporter.view.closed)

    @property
    def is_kept(self) -> bool:
        return self.reporter.view.kept and not self.over

    def derive_verdict(self) -> RunVerdict:
        reporter = self.reporter
        unknown = reporter.unjudged and f"the run could not be fully checked: {reporter.unjudged}"
        lines = reporter.script.results.snapshot()
        return derive_verdict(
            lines, violated=reporter.violated, environment=self._describe_environment_failure(), unknown=unknown
        )

    def _describe_environment_failure(self) -> str:
        view = self.reporter.view
        if not (self.is_kept or (view.closed and view.clean)):
            return self.lost or f"the lab did not shut down cleanly: {view.closed or 'no reason reported'}"
        return (
            "a lab process failed; see the unexpected exits in the report" if self.reporter.has_failed_process else ""
        )

    async def _wait_until(self, met: Callable[[], object], deadline_s: float) -> None:
        async with asyncio.timeout(deadline_s):
            while not met():
                self._batch_came.clear()
                await self._batch_came.wait()

    async def act(self, for_us: Micros) -> None:
        """Wait for the cluster, play the script, let the time pass, count."""
        reporter = self.reporter
        try:
            await self._wait_until(
                lambda: self._first_node_down() or (reporter.all_ready and reporter.has_leader), READY_DEADLINE_S
            )
        except TimeoutError:
            missing = "no leader was elected" if reporter.all_ready else "not all nodes started"
            self.failed = f"{missing} within {READY_DEADLINE_S:.0f} s"
        self._first_down = self._first_node_down()
        if self.failed or self._first_down:
            return
        zero_s = asyncio.get_running_loop().time()
        await play(self._session, reporter.script, zero_s)
        await asyncio.sleep(max(0.0, zero_s + for_us / SECOND - asyncio.get_running_loop().time()))
        with suppress(TimeoutError):
            await self._thaw()
        with suppress(TimeoutError):  # the report names them
            await self._wait_until(lambda: not reporter.script.pending, ANSWERED_DEADLINE_S)
        with suppress(TimeoutError):  # not counted: the exit code is "unknown"
            await self._heal_and_count()

    def _first_node_down(self) -> NodeId:
        """The first node that ended, before anything was broken by us; "" while there is none."""
        return next((node.node for node in self.reporter.view.nodes.values() if node.process == "down"), "")

    def why_failed(self) -> str:
        """Why there was no run to judge."""
        if not self._first_down:
            return self.failed
        view = self.reporter.view
        exit = next((exit for exit in view.exits if exit.process == self._first_down), None)
        has_error_message = exit is not None and exit.last_words and exit.by_itself and not exit.signal
        reason = exit.last_words[-1] if exit is not None and has_error_message else view.nodes[self._first_down].why
        return f"{self._first_down} exited: {reason}"

    async def _thaw(self) -> None:
        """Who stands still can neither meet an expectation nor be judged."""
        if self.reporter.view.frozen:
            complain("the lab was frozen at the end of the run; resuming it for the final checks", GOOD)
            await self._session.submit("thaw")
            await self._wait_until(lambda: not self.reporter.view.frozen, THAWED_DEADLINE_S)

    async def _heal_and_count(self) -> None:
        """Heal everything and wait for the final count of what was acknowledged."""
        before = self.reporter.view
        await self._session.submit("heal")
        await self._wait_until(lambda: self._counted_since(before) or self.reporter.view.frozen, COUNT_DEADLINE_S)
        if self.reporter.view.frozen:  # in the script's last moment
            await self._thaw()
            await self._session.submit("heal")
            await self._wait_until(lambda: self._counted_since(before), COUNT_DEADLINE_S)

    def _counted_since(self, before: ClusterView) -> bool:
        """Or it is known that the count cannot be made."""
        now = self.reporter.view
        light = self.reporter.view.lights.get("acked")
        impossible = light is not None and light.state == "unknown" and light is not before.lights.get("acked")
        return impossible or now.acked is not before.acked
