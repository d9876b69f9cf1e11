"""Every command still reports its result when standard output or standard error is on a full disk."""

import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from cluster.core.kv.ops import Put, encode_command
from cluster.core.raft.messages import Entry, EntryKind, HardState
from cluster.core.raft.ready import Persist
from cluster.lab.node.segments import SegmentedLog
from cluster.lab.session.journal import Journal
from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from tests.cluster.telemetry.sample_events import opened
from tests.e2e.cli_process import environment
from tests.e2e.stub_incident_cli import DOUBLE_CHARGES
from tests.marks import slow_except
from tests.scenarios.run_dirs import stale_lock_run
from tui.cli import LazyCommandGroup

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full"),
]
VIOLATION, USAGE, ENVIRONMENT = 1, 2, 4
INCIDENT = "stale-lock-holder --seed 7 --runs {here}"


class Case(NamedTuple):
    """A command line and its expected result.

    Attributes:
        line: The arguments. `{here}` stands for a directory of sample files.
        has_output: Whether the command writes to standard output.
    """

    line: str
    code: int = 0
    has_output: bool = True


# A command without a case of its own gets this one, which suits commands that are slow or need a terminal.
USAGE_ERROR = Case("--no-such-option", USAGE, has_output=False)
CASES = dict.fromkeys(LazyCommandGroup.HELP, USAGE_ERROR) | {
    "live": Case("--headless -n 1 --for 1s --script {here}/drill.txt", VIOLATION),
    "attach": Case("nowhere", USAGE, has_output=False),
    "incidents": Case("--runs {here}"),
    "show": Case("stale-lock-holder"),
    "run": Case(INCIDENT, VIOLATION),
    "pair": Case(INCIDENT, VIOLATION),
    "matrix": Case(INCIDENT),
    "meta": Case(INCIDENT, VIOLATION),
    "verify": Case("{here}/run", VIOLATION),
    "replay": Case("{here}/no.flt", USAGE, has_output=False),
    "export": Case("{here}/whole.flt"),
    "recover": Case("{here}/n3 --to {here}/new"),
    "sim": Case("--seeds 0 --break apply_before_commit --out {here}", VIOLATION),
    "app": Case("{here}/no.toml", USAGE, has_output=False),
    "debug": Case("1 --steps 200 --do why --do step"),
    "check": Case("{here}/history.jsonl", VIOLATION),
    "bench": Case("no-such", USAGE, has_output=False),
    "completion": Case("bash"),
    "demo": Case("--list"),
    "talk": Case(""),
    "drill": Case("no-such", USAGE, has_output=False),
    "drills": Case(""),
    "config": Case(""),
    "new": Case("{here}/my-incident"),
    "validate": Case("{here}/nowhere", USAGE, has_output=False),
    "own": Case("{here}/no-program --headless", USAGE, has_output=False),
    "examples": Case(""),
}
# All commands share the wrappers of both streams, so CI fills only the stream that has the command's result.
RESULT_ON_STDOUT = [name for name, case in CASES.items() if case.has_output]
RESULT_ON_STDERR = [name for name, case in CASES.items() if not case.has_output]
# These also write to standard error while they work, which must not stop them.
PROGRESS_ON_STDERR = ["live", "run"]


@pytest.fixture
def here(runtime: Path) -> Path:
    (runtime / "drill.txt").write_text("at 0 expect no leader for 1s\n")
    (runtime / "history.jsonl").write_text(
        '{"type": "invoke", "process": 1, "f": "write", "value": 1}\n'
        '{"type": "ok", "process": 1, "f": "write", "value": 1}\n'
        '{"type": "invoke", "process": 1, "f": "read"}\n'
        '{"type": "ok", "process": 1, "f": "read", "value": 2}\n'
    )
    made = stale_lock_run(runtime / "run", DOUBLE_CHARGES)
    write_verdict(made, compute_verdict(load_incident("stale-lock-holder"), made, 1.0))
    journal = Journal(str(runtime / "whole.flt"), print)
    journal.write(opened())
    journal.close()
    log = SegmentedLog(runtime / "n3")
    log.append(
        [Persist(1, HardState(2, None), None, 1, (Entry(2, EntryKind.COMMAND, encode_command(Put("colour", "blue"))),))]
    )
    log.close()
    return runtime


def run_with_full_stream(here: Path, name: str, *, full: str) -> tuple[int, str]:
    """Run a command with one stream on /dev/full. Return the exit code and the text of the other stream."""
    other = {"stdout": "stderr", "stderr": "stdout"}[full]
    line = [name, *CASES[name].line.format(here=here).split()]
    with Path("/dev/full").open("wb") as disk:
        done = subprocess.run(
            [sys.executable, "-P", "-m", "tests.e2e.stub_incident_cli", *line],
            env=environment(here),
            check=False,
            **{full: disk, other: subprocess.PIPE},
        )
    return done.returncode, getattr(done, other).decode()


@pytest.mark.preflight
def test_no_case_names_an_unknown_command() -> None:
    assert CASES.keys() <= LazyCommandGroup.HELP.keys()


@pytest.mark.parametrize("name", slow_except(CASES, RESULT_ON_STDERR + PROGRESS_ON_STDERR))
def test_full_stderr_does_not_change_the_exit_code(here: Path, name: str) -> None:
    code, output = run_with_full_stream(here, name, full="stderr")
    assert (code, bool(output)) == (CASES[name].code, CASES[name].has_output)


@pytest.mark.parametrize("name", slow_except(CASES, RESULT_ON_STDOUT))
def test_full_stdout_is_reported_with_the_original_exit_code(here: Path, name: str) -> None:
    case = CASES[name]
    code, output = run_with_full_stream(here, name, full="stdout")
    last = output.splitlines()[-1]
    assert "Traceback" not in output
    if case.has_output:
        assert (code, last) == (
            ENVIRONMENT,
            f"faultline: standard output: No space left on device (the exit code would have been {case.code})",
        )
    else:
        assert (code, last.startswith("faultline: ")) == (case.code, True)
