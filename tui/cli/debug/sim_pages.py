"""Saves the pages of simulated runs, and the servers' whole logs, beside their repros."""

from collections.abc import Sequence
from pathlib import Path

import click

from cluster.failure_story.diagnosis import Diagnosis
from cluster.server_file.passwords import mask_credentials
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.output_files import save_output
from cluster.user_systems.sim.driver import record_into
from cluster.user_systems.sim.repros.repro import Program
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.run.shared_values import VariableRedactor
from cluster.user_systems.sim.search.report import ProgramReport
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines
from tui.cli.debug.sim_single_run import run_with_progress
from tui.cli.launcher_name import with_public_launcher_name
from tui.cli.own.options import remove_options
from tui.cli.own.pages import format_command, name_repro, read_server_file, save_log, warn_on_error
lazy from tui.browser.run_page.page import Page
lazy from tui.browser.run_page.timeline import Timeline

_LOG_BYTES_MAX = 32 * 1024 * 1024  # as for one log in real time


def save_failure_pages(ctx: click.Context, program: Program, report: ProgramReport) -> None:
    """Write the page of each saved repro, and add its path to the report. `--page` names the first one."""
    for group in report.failures:
        if group.saved is None or not group.recorded:
            continue
        with warn_on_error("the page"):
            repro = Path(group.repro)
            path = Path(ctx.params["page"]) if ctx.params["page"] and not report.page else repro.with_suffix(".html")
            page = _build_page(ctx, program, group.recorded, *group.saved, name_repro(repro))
            path = save_output(path, page.render().encode())
            group.page = str(path)
            report.page = report.page or str(path)
            if any(len(line.text) > STDERR_CHARS_MAX for line in page.run.logs):
                text = "".join(f"{line.end:.6f} {line.source} {line.text}\n" for line in page.run.logs)
                data = mask_credentials(text, page.secrets).encode(errors="replace")
                save_log(repro.with_suffix(".log"), data[-_LOG_BYTES_MAX:])


def save_rerun_page(
    ctx: click.Context, program: Program, setup: ProgramSetup, path: str, diagnosis: Diagnosis | None = None
) -> str:
    """Run a setup again and write its page. Return the page's path, or "" after an error."""
    saved = ""
    with warn_on_error("the page"):
        recorded: list[Event | HistoryLine] = []
        outcome = run_with_progress(program.launcher, setup, record_into(recorded), "rerunning for the page")
        page = _build_page(ctx, program, recorded, outcome, diagnosis)
        saved = str(save_output(Path(path), page.render().encode()))
    return saved  # noqa: RET504 - the block above swallows its errors


def _build_page(
    ctx: click.Context,
    program: Program,
    recorded: Sequence[Event | HistoryLine],
    outcome: ProgramOutcome,
    diagnosis: Diagnosis | None,
    repro: str = "",
) -> Page:
    file, identity = program.launcher.servers, program.identity
    secrets = program.launcher.kind.list_private_values()
    redact = VariableRedactor(program.launcher.kind.list_variables()).redact
    outcome = redact(outcome)
    command = format_command(["sim", *remove_options(ctx.meta["arguments"], ("--page", "--out"))], secrets)
    if repro:
        replay = format_command(["sim", "--repro", repro, *identity.options, "--", *ctx.params["program"]], secrets)
        command = f"# Repeat this run exactly:\n{replay}\n# Without the repro file, find it again:\n{command}"
    details = [
        ("reason", "\n".join((outcome.reason, *(outcome.undecided.witness if outcome.undecided else ())))),
        ("settings", ", ".join(outcome.setup.list_settings()) if outcome.setup.is_explored else ""),
        ("runtime", f"{identity.runtime} {identity.runtime_version}"),
        *(("crash", text) for text in outcome.crash_details),
    ]
    run = Timeline(redact(recorded))
    lines = map(run.format_script_line, parse_lines(outcome.setup, outcome.setup.script))
    script = {"Script (its times count from the workload's start)": "\n".join(lines)}
    sources = {"Command": command, **script, **read_server_file(file)}
    return Page(run, outcome.verdict, details, sources, secrets, redact(diagnosis), with_public_launcher_name)
