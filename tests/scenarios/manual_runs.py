"""Runs an incident in manual mode, giving the same answer to every prompt."""

from collections.abc import Callable

from scenarios.records.outcome import Outcome
from scenarios.watch.client import RunSession
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tests.scenarios.real_runs import RealRuns


async def run_with_answer(
    runs: RealRuns,
    options: RunOptions,
    answer: str = "",
    stands_s: float = 0.0,
    slug: str = "stale-lock-holder",
    on_update: Callable[[RunView], None] = lambda run: None,
) -> RunView:
    """Answer each prompt after the run has been frozen for `stands_s`, and return the finished run."""
    run, told = RunView(), 0
    session = await RunSession.open(RunRequest(slug, options, str(runs.runs)))
    try:
        async for batch in session.updates():
            run = apply_updates(run, batch)
            on_update(run)
            if run.pending_faults and told == len(run.answers) and run.frozen_ns >= stands_s * 1e9:
                session.submit(answer)
                told += 1
    finally:
        await session.close()
    return run


def outcome_of(run: RunView) -> Outcome:
    assert run.outcome is not None, run.lost_reason
    return run.outcome
