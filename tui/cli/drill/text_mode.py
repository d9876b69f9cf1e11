"""Runs a drill as lines of text, either from a script or at a prompt (`faultline drill --script` and `--lines`)."""

import asyncio
import os
import signal
import sys
import time
from functools import partial
from typing import TYPE_CHECKING

from cluster.text.durations import format_minutes
from scenarios.run.time_scale import measure_core_share, measure_uncapped_scale
from tui.cli.drill.output import is_terminal_lost
from tui.cli.incident.options import print_progress
from tui.cli.input_lines import InputLines
lazy from cluster.core.errors import FaultlineError
lazy from scenarios.drill.engine.host_load import LoadProbes
lazy from scenarios.drill.launch.attach import serve_drill
lazy from scenarios.drill.launch.checkpoints import checkpointing
lazy from scenarios.drill.launch.factory import create_session
lazy from scenarios.drill.prompt.queries import format_help
lazy from scenarios.drill.prompt.text_prompt import TextPrompt
lazy from scenarios.drill.saved.saved_drill import ENDED_EARLY
lazy from tui.cli.wrapping import wrap_labelled

if TYPE_CHECKING:
    from scenarios.drill.engine.driver import Servers
    from scenarios.drill.engine.session import DrillSession
    from scenarios.drill.model.actions import DrillAction
    from scenarios.drill.model.log import DrillLog
    from scenarios.drill.model.plan import Plan
    from scenarios.spec.model import IncidentSpec
    from tui.modes.drill.run import DrillOptions


_STDIN_DESCRIPTOR = 0

_GREETING = "You are on call. While you wait for a page, type `service` for an overview and `metrics` for the baseline."


def run_text_drill(options: DrillOptions, plan: Plan, actions: tuple[DrillAction, ...], *, interactive: bool) -> None:
    """Run the drill without the full-screen console, pass the result to `options.on_finished`, and save it.

    `actions` come from a script. With `interactive`, the trainee types commands at a text prompt.
    """
    spec = options.spec
    checkpoint = options.checkpoint
    began_s = time.monotonic()
    title = "drill" if options.blind else spec.slug
    print_progress(f"{title}: level {plan.level}, seed {plan.seed}, maximum request batches: {len(plan.batches)}")
    in_shell = asyncio.Event()  # the shell prints the events itself, between commands
    session = create_session(
        spec,
        plan,
        actions,
        options.runs_dir,
        options.scale,
        options.backends,
        lambda text: None if in_shell.is_set() else _print_event(time.monotonic() - began_s, text),
        options.blind,
        options.servers,
        options.has_short_baseline,
        options.is_responsive,
    )
    session.load_probes = LoadProbes(partial(measure_uncapped_scale, spec.scenario.core_share), measure_core_share)
    session.interactive = interactive
    if checkpoint is not None:
        session.restore(checkpoint)
        began_s -= checkpoint.log.duration_s
    with checkpointing(
        options.history_dir,
        session,
        spec,
        blind=options.blind,
        resumed=checkpoint,
        trainee=options.trainee,
        result_file=options.result_file,
    ):
        try:
            log = asyncio.run(_run_session(session, options, plan, in_shell, interactive=interactive))
        except KeyboardInterrupt:
            options.save_quit_drill(session.log())
            raise
    options.save_result(log, ENDED_EARLY if session.was_ended_early else "")


async def _run_session(
    session: DrillSession, options: DrillOptions, plan: Plan, in_shell: asyncio.Event, *, interactive: bool
) -> DrillLog:
    """Run the session and return its log. With `interactive`, also read commands from standard input."""
    spec = options.spec
    prompt = TextPrompt(session, spec, plan)

    async def open_shell(servers: Servers) -> None:
        try:
            await servers.open_shell()
        except FaultlineError as error:
            print(f"  {error}", flush=True)
        in_shell.clear()
        lines.start()

    def on_line(line: str) -> None:
        word = line.lower()
        if word in ("quit", "exit", "q"):
            _leave(lines)
            return
        if word == "end":
            session.end_early()
            return
        if word in ("shell", "!") and session.servers is not None:
            lines.stop()
            in_shell.set()
            tasks.create_task(open_shell(session.servers))
            return
        try:
            output = prompt.execute(line)
        except FaultlineError as error:
            output = [f"  {error}"]
        for text in output:
            print(wrap_labelled(text), flush=True)

    lines: InputLines = InputLines(
        _STDIN_DESCRIPTOR,
        on_line,
        on_eof=lambda: _leave(lines),
        on_error=lambda: tasks.create_task(_leave_after_read_error(lines)),
    )
    if interactive:
        session.interactive = True
        _print_introduction(session, spec)
        lines.start()
    try:
        async with (
            asyncio.TaskGroup() as tasks,
            serve_drill(session, spec, plan) as server,
            options.session_context(session),
        ):
            log = await session.run()
            server.end(f"drill finished; root cause: {plan.root_cause}")
            return log
    finally:
        if interactive:
            lines.stop()


def _leave(lines: InputLines) -> None:
    lines.stop()
    # SIGINT shuts everything down, like Ctrl-C. After a lost terminal, SIGTERM leaves the drill resumable.
    os.kill(os.getpid(), signal.SIGTERM if is_terminal_lost() else signal.SIGINT)


async def _leave_after_read_error(lines: InputLines) -> None:
    """Run as a task, whose exception stops the session and leaves the drill resumable."""
    lines.raise_if_failed()
    _leave(lines)


def _print_introduction(session: DrillSession, spec: IncidentSpec) -> None:
    if spec.report.goal:
        print(wrap_labelled(f"Service objective: {spec.report.goal}."))
    print(wrap_labelled(_GREETING))
    if session.servers is not None:
        print(wrap_labelled("Before you resolve, restore any safeguard that is off: the cluster is tested at the end."))
    print("\n".join(map(wrap_labelled, format_help(spec))), flush=True)
    if not session.alerts:
        print(f"Expect a page within about {session.page_wait_s:.0f} s.", flush=True)
    if session.batches:  # resumed drill: repeat the last page, which was printed to the lost terminal
        for alert in session.alerts[-1:]:
            _print_event(alert.at_s, f"PAGE  {alert.name}: {alert.message}")
        print(f"  {session.progress}", flush=True)


def _print_event(at_s: float, text: str) -> None:
    print(wrap_labelled(f"{format_minutes(at_s):>5}  {text}"), file=sys.stderr)
