"""End-to-end runs of the stale-lock-holder incident, including backends and process cleanup."""

import os
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from scenarios.catalog import load_incident
from scenarios.incidents.election.stale_lock_holder import oracle
from scenarios.records.lines import Line
from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of, state_of, zygote_of
from tests.programs import needs
from tests.scenarios.backends.etcd.real import etcd_running
from tests.scenarios.faultline_runs import ROOT, faultline
from tests.scenarios.real_runs import RealRuns

pytestmark = pytest.mark.processes

SLUG = "stale-lock-holder"


def test_broken_has_ten_double_charges_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert (broken["verdict"], broken["violations"]["by_rule"]) == ("FAIL", {"duplicate_charge": 10})
    assert (fixed["verdict"], fixed["violations"]["count"]) == ("PASS", 0)
    assert fixed["metrics"]["rejections"] == 10


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        (("w2", 2), ("w1", 1), "o1: charged by w2, and again by w1"),  # fencing would reject this charge
        (("w1", 1), ("w2", 2), "o1: charged by w1, then by w2 with a higher token, which fencing accepts"),
        (("w1", None), ("w2", None), "o1: charged by w1, and again by w2"),
    ],
)
def test_double_charge_evidence_says_whether_fencing_would_help(
    first: tuple[str, int], second: tuple[str, int], expected: str
) -> None:
    """If the pause ends before the next holder charges, no token is stale."""
    charged = [
        Line(f"ledger/payd.jsonl:{at}", {"order": "o1", "caller": caller, "token": token})
        for at, (caller, token) in enumerate((first, second), 1)
    ]
    assert [evidence.text for evidence in oracle._find_violations(["o1"], charged, must_be_charged={"o1"})] == [
        expected
    ]


@pytest.mark.slow
def test_multi_run_commands_report_their_results(tmp_path: Path) -> None:
    code, pair = faultline("pair", SLUG, "--runs", tmp_path)
    assert (code, pair["good"], pair["same_faults"]) == (0, True, True)
    assert pair["broken"]["seed"] == pair["canonical"]["seed"] != 0
    code, document = faultline("meta", SLUG, "--runs", tmp_path)
    assert code == 0, document
    assert [case["name"] for case in document["cases"]] == [
        case.name for case in load_incident(SLUG).workload_module.METAMORPHIC
    ]
    assert all(case["good"] for case in document["cases"])


@pytest.mark.slow
@needs("etcd")
def test_external_etcd_lock_behaves_like_the_built_in_one(tmp_path: Path) -> None:
    with etcd_running(tmp_path) as url:
        for fencing, verdict, code, charges in (("off", "FAIL", 1, 20), ("on", "PASS", 0, 10)):
            settings = ("--set", "lock=raft", "--set", f"fencing={fencing}", "--set", "ttl_ms=2000")
            exit_code, outcome = faultline(
                "run", SLUG, *settings, "--backend", f"kv={url}", "--runs", tmp_path / "runs"
            )
            assert (exit_code, outcome["verdict"]) == (code, verdict), outcome
            assert outcome["metrics"]["charges"] == charges
            assert all(outcome["coverage"].values())


@pytest.mark.exhaustive
def test_unresponsive_server_is_an_environment_failure(tmp_path: Path, refused_port: int) -> None:
    code, outcome = faultline("run", SLUG, "--backend", f"redis=redis://127.0.0.1:{refused_port}/0", "--runs", tmp_path)
    assert (code, outcome["verdict"]) == (4, "ERROR")
    assert f"127.0.0.1:{refused_port}: connection refused" in outcome["why"]


ON_ETCD = ("--set", "lock=raft", "--backend", "kv=etcd")


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("signum", "options", "min_processes"),
    [
        # fraud, payd, w1, the Redis server, and perhaps already w2
        (signal.SIGKILL, (), 4),
        (signal.SIGTERM, (), 4),
        (signal.SIGINT, (), 4),
        # three etcd members and their proxies replace the Redis server
        (signal.SIGKILL, ON_ETCD, 9),
    ],
)
def test_terminated_runner_leaves_nothing_behind(
    tmp_path: Path, signum: signal.Signals, options: tuple[str, ...], min_processes: int
) -> None:
    environment = {name: value for name, value in os.environ.items() if name != "XDG_RUNTIME_DIR"}
    with ExitStack() as stack:
        # A short path, because it holds Unix sockets.
        base = stack.enter_context(tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp"))
        runner = subprocess.Popen(
            [sys.executable, "-P", "-m", "tests.scenarios.until_stopped", str(tmp_path / "runs"), *options],
            cwd=ROOT,
            env={**environment, "PYTHONPATH": str(ROOT), "TMPDIR": base},
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        )
        assert runner.stdout is not None
        stdout = stack.enter_context(closing(stack.enter_context(runner).stdout))
        assert stdout.readline() == "w1\n"
        descendants = children_of(zygote_of(runner.pid))
        (incidents,) = Path(base).glob("faultline-*-incidents")
        assert list(incidents.iterdir())
        assert len(descendants) >= min_processes
        assert "T" in map(state_of, descendants)
        with closing(ProcessWatcher([*children_of(runner.pid), *descendants])) as watcher:
            runner.send_signal(signum)
            assert watcher.still_there() == []
        assert list(incidents.iterdir()) == []
