"""`faultline live --headless`: run a fault script on a lab without the dashboard, and print a report.

After the script, all faults are healed. The *final checks* then verify that no acknowledged write was lost.

Invariants:
- All faults are healed and the acknowledged writes are verified before the lab stops.
- The exit code is the checkers' verdict: 1 violation, 3 not fully checked, 4 environment failure.
- A process killed from outside counts as another fault and is reported beside the verdict. A process that exits on its
  own fails the run.
- The last line of a text report is the verdict, so messages on standard error come before the report.
- With `--keep`, the healed lab keeps running, and the report says so.
"""

import asyncio
import json
import signal
from contextlib import suppress

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros
from cluster.lab.session.driver import LabDriver
from cluster.lab.session.live import LiveSession
from cluster.reports.report import LabReport, Reporter
from cluster.telemetry.events import Event
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.verdict import ExitCode, RunVerdict, Verdict
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from tui.cli.exits import GOOD, print_error
from tui.cli.lab.summary import describe_unexpected_exit, format_report, format_spoken_report
from tui.cli.metrics_option import export_lab_metrics
from tui.cli.script_player import Steps, run_script
lazy from tui.cli.lab.announcer import (
    Announcer,  # only --lines needs the panes
    describe_command_results,  # loaded with the announcer
)

LAB_STOP_TIMEOUT_S = 10.0
# How long to wait, at the end of the run, for script commands that are still in progress. The last command may have
# just started, and can wait up to 4 s for a leader.
SCRIPT_RESULTS_TIMEOUT_S = 5.0
UNEXPECTED_EXITS_SHOWN_MAX = 20  # the most unexpected process exits to list on standard error


def run_headless(
    spec: LabSpec, steps: Steps, duration_us: Micros, *, as_json: bool, lines: bool = False, user_name: str = ""
) -> int:
    """Start a lab, run the script `steps`, print the report and return the exit code.

    The final checks start no earlier than `duration_us` after the cluster is ready. With `lines`, also print events as
    they occur, and format the text report for screen readers.
    """
    run, interrupted = asyncio.run(_run_lab(spec, steps, duration_us, lines, user_name))
    reporter = run.reporter
    verdict = run.derive_verdict()
    if failure := run.describe_failure():
        verdict = RunVerdict(Verdict.ERROR, failure)
    elif interrupted:
        verdict = RunVerdict(Verdict.UNKNOWN, abort_code=ExitCode.INTERRUPTED)
    report = LabReport.build(reporter, verdict)
    report.tuning = dict(spec.tuning)
    if run.is_kept:
        report.kept = run.lab
        print_error(f"the lab is still running; to attach: faultline attach {run.lab} (add --stop to stop it)", GOOD)
    for write_error in reporter.write_errors:
        print_error(write_error, GOOD)  # a failed write does not change the verdict
    if not failure:
        _print_unexpected_exits(reporter)
    if verdict.reason:
        print_error(verdict.reason, verdict.code)
    if as_json:
        print(json.dumps(report.document(), ensure_ascii=False))
    else:
        print(format_spoken_report(report) if lines else format_report(report))
    return int(verdict.code)


def _print_unexpected_exits(reporter: Reporter) -> None:
    for exit in reporter.exits.items[:UNEXPECTED_EXITS_SHOWN_MAX]:
        print_error(describe_unexpected_exit(reporter, exit), GOOD)
    if (more := reporter.exits.total - UNEXPECTED_EXITS_SHOWN_MAX) > 0:
        print_error(f"and {format_count(more, 'more unexpected exit')}", GOOD)


async def _run_lab(
    spec: LabSpec, steps: Steps, duration_us: Micros, lines: bool, user_name: str
) -> tuple[_HeadlessRun, bool]:
    """Run the lab to its end. Return the run and whether a signal interrupted it, even during the final checks."""
    announcer = None
    if lines:
        announcer = Announcer()
    interrupt = asyncio.Event()
    stop_on_signals(interrupt)
    session = await LiveSession.open(spec, user_name)
    run = _HeadlessRun(session, steps, announcer)
    export_lab_metrics(lambda: run.reporter.view)
    async with asyncio.TaskGroup() as tasks:
        receiver = tasks.create_task(run.receive_events())
        scenario = tasks.create_task(run.run_scenario(duration_us))
        stopper = tasks.create_task(interrupt.wait())
        await asyncio.wait({scenario, stopper, receiver}, return_when=asyncio.FIRST_COMPLETED)
        stopper.cancel()
        scenario.cancel()
        if receiver.done() and not interrupt.is_set():
            run.failure = run.connection_error or f"the lab ended early: {run.reporter.view.closed}"
        await session.close()
        if not run.reporter.view.kept:
            with suppress(TimeoutError):  # not closed: `clean_exit` stays false
                async with asyncio.timeout(LAB_STOP_TIMEOUT_S):
                    await receiver
        receiver.cancel()
    return run, interrupt.is_set()


def stop_on_signals(interrupt: asyncio.Event) -> None:
    """Set `interrupt` on SIGINT, SIGTERM or SIGHUP, unless the signal is ignored, as under `nohup`."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:  # respect nohup
            asyncio.get_running_loop().add_signal_handler(number, interrupt.set)


class _HeadlessRun(LabDriver):
    """Runs the script `steps` and the final checks. With an `announcer`, events are also printed as sentences."""

    def __init__(self, session: LiveSession, steps: Steps, announcer: Announcer | None = None) -> None:
        super().__init__(session, steps)
        self._announcer = announcer
        self.lab = session.run_dir.name

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        if self._announcer is not None:
            for line in (
                *describe_command_results(batch, self.session.name),
                *self._announcer.poll(self.reporter.view, now_us()),
            ):
                print(mask_controls(line), flush=True)

    async def run_scenario(self, duration_us: Micros) -> None:
        """Wait for the cluster, run the script, wait until `duration_us` has passed, then run the final checks."""
        reporter = self.reporter
        if not await self.wait_until_ready():
            return
        zero_s = asyncio.get_running_loop().time()
        await run_script(self.session, reporter.script, zero_s)
        await asyncio.sleep(max(0.0, zero_s + duration_us / SECOND - asyncio.get_running_loop().time()))
        with suppress(TimeoutError):
            await self.resume_if_frozen()
        with suppress(TimeoutError):  # the report lists commands without a response
            await self.wait_until(lambda: not reporter.script.pending, SCRIPT_RESULTS_TIMEOUT_S)
        reporter.script.results.record_end(duration_us, reporter.view.faults)
        with suppress(TimeoutError):  # on timeout, the verdict is "unknown"
            await self.heal_and_check_writes()

    async def resume_if_frozen(self) -> None:
        if self.reporter.view.frozen:
            print_error("the lab was frozen at the end of the run; resuming it for the final checks", GOOD)
        await super().resume_if_frozen()
