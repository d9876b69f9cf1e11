"""Injected bugs are detected end to end: with real processes and clients, in the report and in the exit code.

Each script also runs without the bug and must then pass, which shows that the bug causes the violation.
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import msgspec
import pytest

from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.lab.session.live import LiveSession
from tests.cluster.lab.supervisor.labs import Listener, standing
from tests.e2e.test_unexpected_exits import held

pytestmark = pytest.mark.processes

ROOT = Path(__file__).resolve().parents[2]
WITHIN_S = 90.0
GOOD, VIOLATION = 0, 1

# The disks hang and the leader acknowledges anyway. The crash comes before the leader would step down.
LOST_DISKS = "at 0.5 disk all hang\nat 0.9 crash all\nat 1.5 heal\n"
# Writes accepted by a leader in the minority are rolled back when the partition heals.
# `minority` includes the leader, and also selects nodes while there is no leader.
# Partition three times, because clients switch keys periodically and a single partition could coincide with that.
CUTS = "".join(f"at {at_s} cut minority | rest for 1s\n" for at_s in (0.5, 2.5, 4.5))


class Run(msgspec.Struct, frozen=True):
    code: int
    report: dict[str, Any]
    stderr: str


def headless(script: str, *mistakes: str, length: str = "5s") -> Run:
    breaks = [argument for mistake in mistakes for argument in ("--break", mistake)]
    options = ["--headless", "--json", "--for", length, "--rate", "100", "--script", "-", *breaks]
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tui", "live", *options],
        input=script,
        capture_output=True,
        text=True,
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        timeout=WITHIN_S,
        check=False,
    )
    assert done.stdout, done.stderr
    return Run(done.returncode, json.loads(done.stdout), done.stderr)


def _states(report: dict[str, Any]) -> set[str]:
    return set(report["invariants"]["states"].values())


@pytest.mark.parametrize("script", [LOST_DISKS, CUTS], ids=["lost disks", "cuts"])
@pytest.mark.exhaustive
def test_same_faults_pass_without_injected_bug(script: str) -> None:
    run = headless(script)
    assert run.code == GOOD, run.stderr
    assert (run.report["acked_lost"], run.report["linearizable"], _states(run.report)) == (0, True, {"ok"})
    assert run.report["acked"] > 0
    assert run.report["clean_exit"]


@pytest.mark.exhaustive
async def test_ack_before_fsync_loses_acked_writes(runtime: Path) -> None:
    """Inject the faults of `LOST_DISKS`. With the `wan` profile, the leader stays in office for 12 s without a disk."""
    async with held(runtime, "--break", "ack_before_fsync", "--profile", "wan", "--rate", "100") as held_run:
        lab = Listener(await LiveSession.attach(held_run.observer.session.run_dir, "operator"))
        await lab.order("disk all hang")
        for _ in range(10):  # each client may have had one write on disk already
            await lab.order("expect writes within 60s")
        await lab.order("crash all")
        await lab.until(lambda view: all(node.process == "down" for node in view.nodes.values()))
        await lab.order("heal")
        await lab.until(standing)
        await lab.session.close()
        run = Run(*await held_run.release())
    assert run.code == VIOLATION
    assert run.report["acked_lost"] > 0
    assert run.report["mistakes"] == ["ack_before_fsync"]
    assert run.report["clean_exit"]  # the lab itself did not fail


@pytest.mark.exhaustive
def test_leader_without_quorum_checks_breaks_linearizability() -> None:
    """The isolated leader stays in office and serves writes and reads alone, until the majority overwrites its log."""
    run = headless(CUTS, "apply_before_commit", "serve_reads_locally", "check_quorum")
    assert run.code == VIOLATION
    assert run.report["linearizable"] is False
    assert run.report["acked_lost"] > 0
    violations = run.report["invariants"]["violations"]
    assert violations
    assert len({(found["light"], found["evidence"]) for found in violations}) == len(violations)  # no duplicates
    assert run.report["clean_exit"]


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, mistake in INJECTED_BUGS.items() if mistake.trigger_commands])
def test_documented_script_fails_only_with_its_injected_bug(name: str) -> None:
    script = "".join(f"at {1 + place} {line}\n" for place, line in enumerate(INJECTED_BUGS[name].trigger_commands))
    assert headless(script, name, length="10s").code == VIOLATION
    assert headless(script, length="10s").code == GOOD
