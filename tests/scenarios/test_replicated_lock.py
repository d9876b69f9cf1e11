"""A replica behind a proxy is named separately, awaited at startup, can be partitioned, and stops with the run."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from scenarios.records import Records
from scenarios.spec.links import LinkSpec, plan_proxies
from scenarios.verdict.verdicts import read_verdict

ROOT = Path(__file__).resolve().parents[2]


def test_a_replica_has_one_proxy_to_each_other_server() -> None:
    (one,) = plan_proxies([LinkSpec("redis2", "redis")], {"redis": ("redis1", "redis2")})
    assert (one.name, one.src, one.dst, one.server_index) == ("x1", "redis2", "redis1", 0)


@pytest.mark.exhaustive
@pytest.mark.processes
def test_replica_follows_through_the_proxy_and_is_partitioned_there(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tests.scenarios.replicated_lock", str(tmp_path)],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    run_dir = Path(done.stdout)
    assert read_verdict(run_dir).outcome.verdict == "FAIL"
    records = Records(run_dir)
    started = [line["process"] for line in records.supervisor_log() if line["event"] == "started"]
    assert started[:3] == ["x1", "redis1", "redis2"]
    cut = [line["phase"] for line in records.fault_log() if line["do"] == "cut"]
    assert cut == ["landed", "ended"]
    # The servers' logs show that the replica connects to the proxy, not to the primary's port.
    primary, replica = ((run_dir / "log" / f"redis{i}.log").read_text() for i in (1, 2))
    (own,) = re.findall(r"Running mode=standalone, port=(\d+)", primary)
    followed = set(re.findall(r"Connecting to (?:PRIMARY|MASTER) 127\.0\.0\.1:(\d+)", replica))
    assert len(followed) == 1
    assert own not in followed
