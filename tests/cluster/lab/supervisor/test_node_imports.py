"""A node imports nothing after its fork, because every node would pay for that, and in the middle of a run."""

from pathlib import Path

import pytest

from cluster.telemetry.queries.roster import find_running_leader

pytestmark = pytest.mark.processes


async def test_nodes_import_nothing_while_they_start_and_handle_faults(labs, monkeypatch):
    monkeypatch.setenv("PYTHONPROFILEIMPORTTIME", "1")  # each process then logs its imports
    lab = await labs.open()
    old_leader = await lab.leader()
    await lab.fault("isolate leader")
    await lab.until(lambda view: find_running_leader(view) not in (None, old_leader))
    log_dir = Path(lab.session.run_dir, "log")
    assert "import time:" in (log_dir / "zygote.log").read_text()
    logs = "".join((log_dir / f"{node}.log").read_text() for node in lab.view.nodes)
    assert [line for line in logs.splitlines() if line.startswith("import time:")] == []
