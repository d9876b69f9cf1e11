"""Runs the final checks of user-supplied nodes after the user has quit the dashboard, and formats the verdict.

To finish the run, the lab heals all faults, stops the workload, and checks the complete client history.
"""

import asyncio
from collections.abc import Sequence

from cluster.core.errors import FaultlineError, innermost_error
from cluster.lab.session.protocol import Session
from cluster.reports.skips import list_file_warnings
from cluster.reports.user_node_report import list_warnings
from cluster.scripts.results import LineResult
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.traffic import PHASE_FINISHING, PHASE_RUNNING
from cluster.telemetry.verdict import RunVerdict
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.cli.lab.headless import stop_on_signals
from tui.cli.own.report import format_own_exit_summary
from tui.cli.script_report import format_rows, script_rows
from tui.cli.work_report import print_waits
from tui.modes.lab.summary import stops_on_quit
from tui.shell.store import Store


def needs_final_checks(store: Store) -> bool:
    """Return whether the final checks must run: the run has no verdict yet, and quitting will stop the lab."""
    return _is_unfinished(store.view) and stops_on_quit(store.view, store.ui, store.client_name)


def _is_unfinished(view: ClusterView) -> bool:
    return view.traffic.phase in (PHASE_RUNNING, PHASE_FINISHING)


async def run_final_checks(session: Session, store: Store) -> bool:
    """Finish the run, and feed its events to `store` until it has a verdict. Return False if a signal interrupts.

    Raise `FaultlineError` if the connection to the lab is lost.
    """
    interrupt = asyncio.Event()
    stop_on_signals(interrupt)
    try:
        async with asyncio.TaskGroup() as tasks:
            waits = [tasks.create_task(_finish(session, store)), tasks.create_task(interrupt.wait())]
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            tasks.cancel()
    except* FaultlineError as errors:
        error = innermost_error(errors)
    else:
        return not interrupt.is_set()
    raise error


async def _finish(session: Session, store: Store) -> None:
    await session.submit("finish")
    async for batch in session.events():
        store.apply_events(batch)
        print_waits(batch)
        if not _is_unfinished(store.view):
            return


def format_verdict(view: ClusterView, script: Sequence[LineResult], verdict: RunVerdict) -> list[str]:
    """Return the lines to print on exit: the script's results, the witness, a summary and the verdict."""
    result = view.traffic.result
    rows = script_rows(script)
    lines = format_rows([(label, name_servers(view, text)) for label, text in rows])
    lines += [f"warning: {warning.text}" for warning in list_file_warnings(view)]
    if result is not None:
        lines += [name_servers(view, f"warning: {each.node or 'lab'}: {each.text}") for each in list_warnings(view)]
        lines += [f"unserved: {name_servers(view, each.describe())}" for each in result.outages]
        lines += [f"witness: {name_servers(view, line)}" for line in result.witness]
        lines += [f"note: {name_servers(view, note)}" for note in result.notes]
    lines.append(format_own_exit_summary(view))
    if result is not None or verdict.code:
        manual = " (manual)" if view.traffic.interventions else ""
        lines.append(f"verdict: {verdict.kind.upper()}{manual}")
    return [mask_controls(line) for line in lines]
