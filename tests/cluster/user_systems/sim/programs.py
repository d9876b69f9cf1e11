"""Runs small programs under the shims, without an engine. Set NODE_PYTHON to test another Python version."""

import os
import sys
import textwrap

from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.runtimes.process import NodeProcess

PYTHON = os.environ.get("NODE_PYTHON", sys.executable)


def write_program(folder, name, source):
    """Write a program, and return its runtime."""
    path = folder / name
    path.write_text(textwrap.dedent(source))
    return resolve_runtime([PYTHON, "-u", str(path)] if name.endswith(".py") else [str(path)])


def list_unsimulated(runtime):
    """Return the features that a program is warned about at startup, and its output."""
    with NodeProcess(runtime, "n0", 0) as process:
        turn = process.start()
    return list(turn.unsimulated), turn.lines


def run(runtime, inputs=(), *, seed=0, node="n0", until_us=100_000_000, **options):
    """Deliver `inputs`, a list of (time in µs, line), and return the output as a list of (time in ms, line)."""
    pending = list(inputs)
    with NodeProcess(runtime, node, seed, **options) as process:
        now_us = options.get("now_us", 0)
        turn = process.start()
        output = []
        while True:
            output += [(now_us // 1_000, line.decode()) for line in turn.lines]
            times = [at_us for at_us in (turn.wake, pending[0][0] if pending else None) if at_us is not None]
            now_us = min(times, default=until_us + 1)
            if now_us > until_us:
                return output
            lines = [line.encode() for at_us, line in pending if at_us <= now_us]
            del pending[: len(lines)]
            turn = process.tick(now_us, lines)
