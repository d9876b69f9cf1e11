"""`faultline live --headless`: run a fault script on a lab without the dashboard, and print a report.

After the script, all faults are healed. The *final check* then verifies that no acknowledged write was lost.

Invariants:
- All faults are healed and the acknowledged writes are verified before the lab stops.
- The exit code is the checkers' verdict: 1 violation, 3 not fully checked, 4 environment failure.
- A process killed from outside counts as another fault and is reported beside the verdict. A process that exits on its
  own fails the run.
- With `--keep`, the healed lab keeps running, and the report says so.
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
from cluster.text.plaintext import mask_controls
from tui.cli.announcer import Announcer, describe_command_results
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, print_error
from tui.cli.metrics_option import export_lab_metrics
from tui.cli.script_player import Steps, run_script
from tui.cli.summary import describe_unexpected_exit, format_report, format_spoken_report

READY_DEADLINE_S = 20.0  # for all nodes to start and elect a leader
COUNT_DEADLINE_S = 15.0  # for the final check of acknowledged writes
CLOSE_DEADLINE_S = 10.0  # for the lab to stop
RESUME_DEADLINE_S = 2.0  # for a frozen lab to resume
# The wait for outstanding script results at the end of the run.
# Commands that need a leader time out after 4 s, and a script's last line may run at the very end.
ANSWERED_DEADLINE_S = 5.0
EXITS_SHOWN_MAX = 20  # on standard error


def run_headless(spec: LabSpec, steps: Steps, for_us: Micros, *, as_json: bool, lines: bool = False) -> int:
    """Start a lab, run the script `steps`, print the report and return the exit code.

    The final check starts no earlier than `for_us` after the cluster is ready. With `lines`, also print events as they
    occur, and format the text report for screen readers.
    """
    run, interrupted = asyncio.run(_run(spec, steps, for_us, lines))
    reporter = run.reporter
    document = reporter.document()
    document["set"] = dict(spec.tuning)
    if run.is_kept:
        document["kept"] = run.lab
        print_error(f"the lab is still running; to attach: faultline attach {run.lab} (add --stop to stop it)", GOOD)
    failure = run.why_failed()
    verdict = run.derive_verdict()
    if failure:
        document["exit_code"] = ENVIRONMENT
    else:
        document["exit_code"] = INTERRUPTED if interrupted else int(verdict.code)
    if as_json:
        print(json.dumps(document, ensure_ascii=False))
    else:
        print(format_spoken_report(document) if lines else format_report(document))
    for write_error in reporter.write_errors:
        print_error(write_error, GOOD)  # a failed write does not change the verdict
    if failure:
        raise EnvironmentFailed(failure)
    for exit_report in document["unexpected_exits"][:EXITS_SHOWN_MAX]:
        print_error(describe_unexpected_exit(exit_report), GOOD)
    if (more := document["totals"]["unexpected_exits"] - EXITS_SHOWN_MAX) > 0:
        print_error(f"and {more} more unexpected exit{'s' * (more != 1)}", GOOD)
    if interrupted:
        return INTERRUPTED
    if verdict.reason:
        print_error(verdict.reason, verdict.code)
    return int(verdict.code)


async def _run(spec: LabSpec, steps: Steps, for_us: Micros, lines: bool) -> tuple[_HeadlessRun, bool]:
    """Run the lab to its end. Return the run and whether a signal interrupted it, even during the final checks."""
    interrupt = asyncio.Event()
    stop_on_signals(interrupt)
    session = await LiveSession.open(spec)
    run = _HeadlessRun(session, steps, Announcer() if lines else None)
    export_lab_metrics(lambda: run.reporter.view)
    async with asyncio.TaskGroup() as tasks:
        receiver = tasks.create_task(run.receive_events())
        scenario = tasks.create_task(run.run_scenario(for_us))
        stopper = tasks.create_task(interrupt.wait())
        await asyncio.wait({scenario, stopper, receiver}, return_when=asyncio.FIRST_COMPLETED)
        stopper.cancel()
        scenario.cancel()
        if receiver.done() and not interrupt.is_set():
            run.failed = run.lost or f"the lab ended early: {run.reporter.view.closed}"
        await session.close()
        if not run.reporter.view.kept:
            with suppress(TimeoutError):  # not closed: `clean_exit` stays false
                async with asyncio.timeout(CLOSE_DEADLINE_S):
                    await receiver
        receiver.cancel()
    return run, interrupt.is_set()


def stop_on_signals(interrupt: asyncio.Event) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:  # respect nohup
            asyncio.get_running_loop().add_signal_handler(number, interrupt.set)


class _HeadlessRun:
    """Drives one headless run and feeds its events to a `Reporter`, which builds the report.

    `steps` are the lines of the script. With an `announcer`, events are also printed as sentences.
    """

    def __init__(self, session: LiveSession, steps: Steps, announcer: Announcer | None = None) -> None:
        self._session = session
        self._announcer = announcer
        self.lab = session.run_dir.name
        self.reporter = Reporter(session.initial, ScriptTracker(steps, session.name))
        self.failed = ""  # why the cluster did not start or the lab ended early
        self.lost = ""  # the error if the supervisor connection was lost before the lab closed
        self._first_down: NodeId = ""
        self._batch_received = asyncio.Event()

    async def receive_events(self) -> None:
        """Process events until the lab closes or the connection is lost."""
        try:
            async for batch in self._session.events():
                self.reporter.feed(batch)
                self._batch_received.set()
                if self._announcer is not None:
                    for line in (
                        *describe_command_results(batch, self._session.name),
                        *self._announcer.poll(self.reporter.view, now_us()),
                    ):
                        print(mask_controls(line), flush=True)
        except LostSupervisor as error:
            self.lost = str(error)

    @property
    def is_closed(self) -> bool:
        """Whether the lab has stopped, cleanly or not."""
        return bool(self.reporter.view.closed)

    @property
    def is_kept(self) -> bool:
        """Whether the lab is still running and will outlive this command, because of `--keep`."""
        return self.reporter.view.kept and not self.is_closed

    def derive_verdict(self) -> RunVerdict:
        reporter = self.reporter
        unknown = reporter.inconclusive_reason and f"the run could not be fully checked: {reporter.inconclusive_reason}"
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

    async def _wait_until(self, condition: Callable[[], object], deadline_s: float) -> None:
        async with asyncio.timeout(deadline_s):
            while not condition():
                self._batch_received.clear()
                await self._batch_received.wait()

    async def run_scenario(self, for_us: Micros) -> None:
        """Wait for the cluster, run the script, wait until `for_us` has passed, then run the final checks."""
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
        await run_script(self._session, reporter.script, zero_s)
        await asyncio.sleep(max(0.0, zero_s + for_us / SECOND - asyncio.get_running_loop().time()))
        with suppress(TimeoutError):
            await self._resume_if_frozen()
        with suppress(TimeoutError):  # the report lists commands without a response
            await self._wait_until(lambda: not reporter.script.pending, ANSWERED_DEADLINE_S)
        with suppress(TimeoutError):  # on timeout, the verdict is "unknown"
            await self._heal_and_audit()

    def _first_node_down(self) -> NodeId:
        """Return the first node that is down, or "". Used to detect failures before any fault is injected."""
        return next((node.node for node in self.reporter.view.nodes.values() if node.process == "down"), "")

    def why_failed(self) -> str:
        """Return the reason why the run failed to start or ended early, or ""."""
        if not self._first_down:
            return self.failed
        view = self.reporter.view
        exit = next((exit for exit in view.exits if exit.process == self._first_down), None)
        has_error_message = exit is not None and exit.log_tail and exit.crashed and not exit.signal
        reason = exit.log_tail[-1] if exit is not None and has_error_message else view.nodes[self._first_down].reason
        return f"{self._first_down} exited: {reason}"

    async def _resume_if_frozen(self) -> None:
        """Resume a frozen lab, which could neither meet expectations nor be checked."""
        if self.reporter.view.frozen:
            print_error("the lab was frozen at the end of the run; resuming it for the final checks", GOOD)
            await self._session.submit("thaw")
            await self._wait_until(lambda: not self.reporter.view.frozen, RESUME_DEADLINE_S)

    async def _heal_and_audit(self) -> None:
        """Heal all faults and wait for the final check of acknowledged writes."""
        before = self.reporter.view
        await self._session.submit("heal")
        await self._wait_until(lambda: self._audited_since(before) or self.reporter.view.frozen, COUNT_DEADLINE_S)
        if self.reporter.view.frozen:  # the script's last line froze the lab
            await self._resume_if_frozen()
            await self._session.submit("heal")
            await self._wait_until(lambda: self._audited_since(before), COUNT_DEADLINE_S)

    def _audited_since(self, before: ClusterView) -> bool:
        """Return whether the check of acknowledged writes has finished, or proved impossible, since `before`."""
        now = self.reporter.view
        check = self.reporter.view.checks.get("acked")
        impossible = check is not None and check.state == "unknown" and check is not before.checks.get("acked")
        return impossible or now.acked is not before.acked
