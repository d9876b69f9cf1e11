"""`faultline own --headless`: run user-supplied nodes without the dashboard, and print a report."""

import asyncio
import json
import os
import sys
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.lab.session.driver import LabDriver
from cluster.lab.session.live import LiveSession
from cluster.reports.user_node_report import UserNodeReport, derive_user_node_verdict
from cluster.scripts.results import ScriptResults
from cluster.telemetry.control import SCRIPT_CLIENT
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MessagesLogged
from cluster.telemetry.event_types.traffic import (
    PHASE_FAILED,
    PHASE_FINISHED,
    PHASE_RUNNING,
    PHASE_STARTING,
    StderrLogged,
)
from cluster.telemetry.events import Event
from cluster.telemetry.redaction import Redactor
from cluster.telemetry.specs import SEED_MAX, LabSpec
from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, RunVerdict, Verdict, decide
from cluster.text.plaintext import mask_controls
from cluster.user_systems.targets import kind_of
from tui.cli.exits import GOOD, VIOLATION, print_error
from tui.cli.lab.headless import LAB_STOP_TIMEOUT_S, SCRIPT_RESULTS_TIMEOUT_S, stop_on_signals
from tui.cli.metrics_option import export_lab_metrics
from tui.cli.own.headless_report import format_client_addresses, format_own_report
from tui.cli.own.pages import load_story, save_run, with_kept_files
from tui.cli.own.sim_command import format_sim_command
from tui.cli.script_player import Steps, run_script
from tui.cli.work_report import print_waits


class OutputOptions(NamedTuple):
    """The format of the report, and what to print to standard error during the run."""

    as_json: bool = False
    log_stderr: bool = False
    log_send: bool = False
    log_receive: bool = False
    has_details: bool = False


def run_own_headless(spec: LabSpec, steps: Steps, duration_us: Micros, runs_max: int, output: OutputOptions) -> int:
    """Run the lab up to `runs_max` times, until one run does not pass. Print the reports and return the exit code.

    `steps` is the user's script: the commands to execute in each run, with their times. With `output.as_json`, only the
    last report is printed.
    """
    assert spec.user_nodes is not None
    document: dict[str, object] = {}
    code = GOOD
    for number in range(runs_max):
        seed = None if spec.seed is None else (spec.seed + number) % (SEED_MAX + 1)
        with with_kept_files(replace(spec, seed=seed)) as run_spec:
            run = asyncio.run(run_once(run_spec, steps, duration_us, output))
        verdict = run.derive_verdict()
        interrupted = decide([Finding(FindingKind.UNEXPLAINED, verdict.reason, ExitCode.INTERRUPTED)])
        report = UserNodeReport.build(run.reporter, interrupted if run.is_interrupted else verdict)
        code = int(report.verdict.code)
        view = run.reporter.view
        results: list[Event] = [*view.traffic.state_violations, *view.checks.values()]
        results += [view.traffic.result] if view.traffic.result else []
        has_failed = verdict.kind is Verdict.VIOLATION  # also after an interrupt
        saved = save_run(run_spec, steps, VIOLATION if has_failed else code, verdict.reason, results)
        story = load_story(run_spec) if has_failed else None
        document = {**report.document(), "runs": number + 1, **saved, **({"story": story.document()} if story else {})}
        if not output.as_json and view.traffic.started_us:
            sim_command = format_sim_command(spec) if has_failed else ""
            text = format_own_report(
                report, sim_command=sim_command, story=story, has_details=output.has_details, **saved
            )
            print("\n" if number else "", text, sep="", flush=True)
        _print_notices(run, verdict)
        if code != GOOD:
            break
    if output.as_json:
        print(json.dumps(document, ensure_ascii=False))
    return code


def _print_notices(run: OwnRun, verdict: RunVerdict) -> None:
    view = run.reporter.view
    for write_error in run.reporter.write_errors:
        print_error(write_error, GOOD)
    if view.kept and not view.closed and view.lab is not None:
        print_error(
            f"the lab is still running; to attach: faultline attach {view.lab.run} (add --stop to stop it)", GOOD
        )
    if verdict.reason and not run.is_interrupted:
        print_error(verdict.reason.replace("\n", " "), verdict.code)


async def run_once(spec: LabSpec, steps: Steps, duration_us: Micros, output: OutputOptions) -> OwnRun:
    """Start a lab, run it to its end, and close it."""
    interrupt = asyncio.Event()
    stop_on_signals(interrupt)
    session = await LiveSession.open(spec, SCRIPT_CLIENT)
    run = OwnRun(session, steps, output)
    assert spec.user_nodes is not None
    kind = kind_of(spec.user_nodes.servers, spec.user_nodes.command, os.environ)
    redactor = Redactor(kind.list_secrets())
    run.reporter.script.results = ScriptResults(redactor.redact(list(steps)))  # the lab still gets the real lines
    export_lab_metrics(lambda: run.reporter.view)
    async with asyncio.TaskGroup() as tasks:
        receiver = tasks.create_task(run.receive_events())
        scenario = tasks.create_task(run.run_scenario(duration_us))
        waits = [tasks.create_task(interrupt.wait()), tasks.create_task(run.wait_until_ended())]
        await asyncio.wait({receiver, *waits}, return_when=asyncio.FIRST_COMPLETED)
        for task in (scenario, *waits):
            task.cancel()
        has_failed = run.phase == PHASE_FAILED
        await session.close(end=has_failed)
        if has_failed or not run.reporter.view.kept:
            await asyncio.wait({receiver}, timeout=LAB_STOP_TIMEOUT_S)
        receiver.cancel()
    run.is_interrupted = interrupt.is_set()
    return run


class OwnRun(LabDriver):
    """Drives one headless run, and prints the logs that `output` selects."""

    def __init__(self, session: LiveSession, steps: Steps, output: OutputOptions) -> None:
        super().__init__(session, steps)
        self._output = output
        self._last_printed_id = 0
        self.is_interrupted = False

    @property
    def phase(self) -> str:
        return self.reporter.view.traffic.phase

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        print_waits(batch)
        for event in batch:
            self._print_logs(event)

    async def wait_until_ended(self) -> None:
        await self.wait_until(lambda: self.phase in (PHASE_FINISHED, PHASE_FAILED))

    async def run_scenario(self, duration_us: Micros) -> None:
        """Wait for the nodes, run the script, wait until `duration_us` has passed, and start the final checks."""
        await self.wait_until(lambda: self.phase != PHASE_STARTING)
        if self.phase == PHASE_RUNNING:
            for line in format_client_addresses(self.reporter.view):
                print_error(line, GOOD)
            if self.reporter.view.servers:
                print_error(
                    f"ready; to inject a fault: faultline attach {self.session.run_dir.name} --do COMMAND", GOOD
                )
        async with asyncio.TaskGroup() as tasks:
            script = tasks.create_task(self._run_script(duration_us))
            await self.wait_until(lambda: self.phase != PHASE_RUNNING)  # a nemesis run finishes at its first violation
            script.cancel()

    async def _run_script(self, duration_us: Micros) -> None:
        loop = asyncio.get_running_loop()
        zero_s = loop.time()
        await run_script(self.session, self.reporter.script, zero_s)
        await asyncio.sleep(max(0.0, zero_s + duration_us / SECOND - loop.time()))
        with suppress(TimeoutError):  # the report lists commands without a response
            await self.wait_until(lambda: not self.reporter.script.pending, SCRIPT_RESULTS_TIMEOUT_S)
        self.reporter.script.results.record_end(duration_us, self.reporter.view.faults)
        await self.session.submit("finish")

    def derive_verdict(self) -> RunVerdict:
        view = self.reporter.view
        environment = self.connection_error
        if view.closed and not view.clean:
            environment = environment or f"the lab did not shut down cleanly: {view.closed}"
        elif self.phase != PHASE_FINISHED and not self.is_interrupted:
            environment = environment or f"the lab ended early: {view.closed}"
        verdict = derive_user_node_verdict(view, self.reporter.script.results.snapshot(), environment_error=environment)
        return self.reporter.stalls.qualify(view, verdict)

    def _print_logs(self, event: Event) -> None:
        output = self._output
        if isinstance(event, StderrLogged) and output.log_stderr:
            for line in event.lines:
                self._print(line.at_us, f"{self.reporter.view.name_of(line.node)}: {line.text}")
            if event.skipped:
                self._print(event.at_us, f"({event.skipped} more lines omitted; see the log files)")
        elif isinstance(event, MessagesLogged) and (output.log_send or output.log_receive):
            for record in event.records:
                text = f"m{record.id} {record.sender} > {record.dest} {record.body}"
                if output.log_send and record.id > self._last_printed_id:
                    self._last_printed_id = record.id
                    self._print(record.sent_us, f"send {text}")
                if output.log_receive and record.state == MESSAGE_DELIVERED:
                    self._print(record.changed_us, f"recv {text}")
            if event.skipped:
                self._print(event.at_us, f"({event.skipped} messages above the rate limit are not shown)")

    def _print(self, at_us: Micros, text: str) -> None:
        lab = self.reporter.view.lab
        print(f"{(at_us - (lab.at_us if lab else at_us)) / SECOND:8.3f} {mask_controls(text)}", file=sys.stderr)
