"""Script lines are submitted in order, and never early."""

import asyncio

import pytest

from cluster.commands.script import parse_script_lines
from cluster.core.errors import UsageError
from cluster.scripts.results import ScriptTracker
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.view import EMPTY
from tests.tui import sample_views
from tests.tui.fake_session import FakeSession
from tui.cli.script_player import derive_interactive_verdict, is_cluster_ready, run_script


class Timed(FakeSession):
    """Records the event loop time at which each line is submitted."""

    def __init__(self, *, observer: bool = False) -> None:
        super().__init__(observer=observer)
        self.times_s: list[float] = []

    async def submit(self, text: str) -> int:
        self.times_s.append(asyncio.get_running_loop().time())
        return await super().submit(text)


SCRIPT = parse_script_lines("at 0.02 heal\nat 0 pause leader 2s\nat 0.01 cut leader|rest\n")


async def test_lines_are_submitted_in_order_and_not_early() -> None:
    session = Timed()
    zero_s = asyncio.get_running_loop().time()
    await run_script(session, ScriptTracker(SCRIPT), zero_s)
    assert session.submitted == ["pause leader for 2s", "cut leader | rest", "heal"]
    assert all(at_s >= zero_s + due_s for at_s, due_s in zip(session.times_s, (0.0, 0.01, 0.02), strict=True))


async def test_overdue_lines_are_submitted_at_once() -> None:
    session = Timed()
    await run_script(session, ScriptTracker(SCRIPT), asyncio.get_running_loop().time() - 3_600)
    assert len(session.submitted) == 3


async def test_rejected_submission_stops_the_script() -> None:
    with pytest.raises(UsageError, match="observer"):
        await run_script(Timed(observer=True), ScriptTracker(SCRIPT), 0.0)


def test_time_zero_requires_all_nodes_reporting_and_a_leader() -> None:
    assert not is_cluster_ready(EMPTY)
    assert not is_cluster_ready(sample_views.fresh())
    assert not is_cluster_ready(sample_views.no_leader())
    assert not is_cluster_ready(sample_views.crashed_follower())
    assert is_cluster_ready(sample_views.healthy())


@pytest.mark.parametrize(
    ("outcome", "code"), [("done", 0), ("needless", 0), ("missed", 1), ("rejected", 3), ("failed", 3)]
)
def test_interactive_verdict_counts_only_finished_lines(outcome: str, code: int) -> None:
    script = ScriptTracker(SCRIPT)
    script.results.add(0, CommandResult(CommandOutcome(outcome)))
    script.record_submitted(1, 2)
    assert derive_interactive_verdict(sample_views.healthy(), script).code == code
