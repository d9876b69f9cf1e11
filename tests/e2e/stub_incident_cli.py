"""The faultline CLI with a stub incident runner that returns at once. Run this module with `python -P -m`.

The stub writes synthetic records, in which w1 charges every order a second time, and runs the real oracle on them.
"""

import tempfile
from pathlib import Path

from scenarios.catalog import Incident
from scenarios.records.outcome import Outcome
from scenarios.run import runner
from scenarios.run.runner import RunOptions
from scenarios.verdict.verdicts import compute_verdict
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tui.cli import main

DOUBLE_CHARGES = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]


def run_stub(incident: Incident, _options: RunOptions, runs: Path) -> Outcome:
    return compute_verdict(incident, stale_lock_run(Path(tempfile.mkdtemp(dir=runs)), DOUBLE_CHARGES), 1.0)


if __name__ == "__main__":
    runner.run = run_stub  # type: ignore[assignment]
    main()
