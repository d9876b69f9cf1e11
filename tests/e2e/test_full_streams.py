"""Standard output or standard error on a full disk: the verdict is told all the same, by every command there is."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from cluster.core.kv.ops import Put, encode_write
from cluster.core.raft.messages import Entry, EntryKind, HardState
from cluster.core.raft.ready import Persist
from cluster.node.segments import Segments
from cluster.session.journal import Journal
from scenarios.catalog import load
from scenarios.verdict.judging import judge, seal
from tests.cluster.telemetry.happened import opened
from tests.e2e.fronts import environment
from tests.e2e.hand_made_runs import TWICE
from tests.scenarios.run_dirs import stale_lock_run
from tui.cli import Commands

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(not Path("/dev/full").exists(), reason="a disk that is always full is Linux's"),
]
VIOLATION, USAGE, ENVIRONMENT = 1, 2, 4
INCIDENT = "stale-lock-holder --seed 7 --runs {here}"


class Trial(NamedTuple):
    """A command line, its exit code, and whether it has something for standard output. {here} is a directory with files of all kinds."""

    line: str
    code: int = 0
    speaks: bool = True


# Every command. One that would take long, or a terminal, is refused here.
TRIALS = {
    "live": Trial("--headless -n 1 --for 1s --script {here}/drill.txt", VIOLATION),
    "attach": Trial("nowhere", USAGE, speaks=False),
    "incidents": Trial("--runs {here}"),
    "show": Trial("stale-lock-holder"),
    "run": Trial(INCIDENT, VIOLATION),
    "pair": Trial(INCIDENT, VIOLATION),
    "matrix": Trial(INCIDENT),
    "meta": Trial(INCIDENT, VIOLATION),
    "verify": Trial("{here}/run", VIOLATION),
    "replay": Trial("{here}/no.flt", USAGE, speaks=False),
    "export": Trial("{here}/whole.flt"),
    "recover": Trial("{here}/n3 --to {here}/new"),
    "sim": Trial("--seeds 0 --break apply_before_commit --out {here}", VIOLATION),
    "debug": Trial("1 --steps 200 --do why --do step"),
    "check": Trial("{here}/history.jsonl", VIOLATION),
    "compile": Trial("--no-such", USAGE, speaks=False),
    "doctor": Trial("--no-such", USAGE, speaks=False),  # what it finds hangs upon the machine
    "bench": Trial("no-such", USAGE, speaks=False),
    "screenshots": Trial("--no-such", USAGE, speaks=False),
    "completion": Trial("bash"),
    "demo": Trial("--list"),
    "drill": Trial("no-such", USAGE, speaks=False),
    "drills": Trial(""),
    "config": Trial(""),
}


@pytest.fixture
def here(runtime: Path) -> Path:
    (runtime / "drill.txt").write_text("at 0 expect n1 down within 100ms\n")
    (runtime / "history.jsonl").write_text(
        '{"type": "invoke", "process": 1, "f": "write", "value": 1}\n{"type": "ok", "process": 1, "f": "write", "value": 1}\n'
        '{"type": "invoke", "process": 1, "f": "read"}\n{"type": "ok", "process": 1, "f": "read", "value": 2}\n'
    )
    made = stale_lock_run(runtime / "run", TWICE)
    seal(made, judge(load("stale-lock-holder"), made, 1.0))
    journal = Journal(str(runtime / "whole.flt"), print)
    journal.write(opened())
    journal.close()
    log = Segments(runtime / "n3")
    log.append(
        [Persist(1, HardState(2, None), None, 1, (Entry(2, EntryKind.COMMAND, encode_write(Put("colour", "blue"))),))]
    )
    log.close()
    return runtime


def ended(here: Path, name: str, *, full: str) -> tuple[int, str]:
    """Exit code, and what came of the stream that is not full."""
    other = {"stdout": "stderr", "stderr": "stdout"}[full]
    line = [name, *TRIALS[name].line.format(here=here).split()]
    with Path("/dev/full").open("wb") as disk:
        done = subprocess.run(
            [sys.executable, "-P", "-m", "tests.e2e.hand_made_runs", *line],
            env=environment(here),
            check=False,
            **{full: disk, other: subprocess.PIPE},
        )
    return done.returncode, getattr(done, other).decode()


@pytest.mark.parametrize("name", Commands.HELP)
def test_a_full_standard_error_changes_no_exit_code(here: Path, name: str) -> None:
    code, said = ended(here, name, full="stderr")
    assert (code, bool(said)) == (TRIALS[name].code, TRIALS[name].speaks)


@pytest.mark.parametrize("name", Commands.HELP)
def test_a_full_standard_output_is_told_with_the_verdict(here: Path, name: str) -> None:
    trial = TRIALS[name]
    code, said = ended(here, name, full="stdout")
    last = said.splitlines()[-1]
    assert "Traceback" not in said
    if trial.speaks:
        assert (code, last) == (
            ENVIRONMENT,
            f"faultline: standard output: No space left on device (the exit code would have been {trial.code})",
        )
    else:
        assert (code, last.startswith("faultline: ")) == (trial.code, True)
