"""Submits the lines of a script to a live session at their times, and records them in a `ScriptTracker`.

The script is the one given to `faultline live --script`. Its times count from *time zero*, the moment at which all
nodes are up and a leader is known.
"""

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING

from cluster.clock.monotonic import now_us
from cluster.commands.script import ScriptLine
from cluster.core.types import SECOND
from cluster.scripts.results import UNFINISHED_OUTCOMES, ScriptTracker
from cluster.scripts.verdict import add_script_findings
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.verdict import Finding, FindingKind, RunVerdict, decide
from cluster.telemetry.view import ClusterView
lazy from cluster.reports.user_node_report import derive_user_node_verdict

if TYPE_CHECKING:
    from cluster.lab.session.protocol import Session
    from tui.shell.store import Store

Steps = Sequence[ScriptLine]  # the lines of a script, each with its time and command


def is_cluster_ready(view: ClusterView) -> bool:
    """Return whether every node runs and has reported its state, and one of them leads.

    User-supplied nodes are ready once all have acknowledged the `init` message of the Maelstrom protocol.
    """
    if view.has_user_nodes:
        return bool(view.traffic.started_us)
    known = view.nodes.values()
    return (
        bool(known)
        and all(node.process == "up" and node.state is not None for node in known)
        and find_running_leader(view) is not None
    )


async def run_script_when_ready(store: Store, session: Session, script: ScriptTracker) -> None:
    """Wait for time zero, then run the script. `script` gets each command's result from the events in `store`."""
    if not script.lines:
        return
    ready = asyncio.Event()

    def check_ready() -> None:
        if is_cluster_ready(store.view):
            ready.set()

    store.listen(check_ready)
    store.listen_to_events(script.feed)
    check_ready()
    await ready.wait()
    # The workload and `--for` of user-supplied nodes may have started while the dashboard was still loading.
    late_us = max(0, now_us() - store.view.traffic.started_us) if store.view.has_user_nodes else 0
    await run_script(session, script, asyncio.get_running_loop().time() - late_us / SECOND)


async def run_script(session: Session, script: ScriptTracker, time_zero_s: float) -> None:
    """Submit each line at its time after `time_zero_s` (event loop time). Return once the last line is submitted."""
    loop = asyncio.get_running_loop()
    for index, line in enumerate(script.lines):
        await asyncio.sleep(max(0.0, time_zero_s + line.at_us / SECOND - loop.time()))
        script.record_submitted(index, await session.submit(line.command.canonical()))


def derive_interactive_verdict(view: ClusterView, script: ScriptTracker) -> RunVerdict:
    """Return the verdict of a run that the user ended. Lines that had not finished by then do not count."""
    if view.has_user_nodes:
        return derive_user_node_verdict(view, script.results.snapshot(), is_interactive=True)
    finished = [line for line in script.results.snapshot() if line.overall.outcome not in UNFINISHED_OUTCOMES]
    findings = [Finding(FindingKind.VIOLATED) for check in view.checks.values() if check.state == "violated"]
    return decide(add_script_findings(findings, finished))
