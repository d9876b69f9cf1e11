"""A minimal UI process: starts a run, prints the runner's pid when w1 is paused, and waits to be killed.

`python -m tests.scenarios.watch.front RUNS_DIR`
"""

import asyncio
import sys

from scenarios.watch.client import RunSession
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView


async def main() -> None:
    session = await RunSession.open(RunRequest("stale-lock-holder", RunOptions(scale=4.0), sys.argv[1]))
    run, said = RunView(), False
    async for batch in session.updates():
        run = apply_updates(run, batch)
        if not said and run.processes["w1"].state == "paused":
            said = True
            print(session.pid, flush=True)  # noqa: T201


asyncio.run(main())
