"""External interference with a run: each case is reported in one line and leaves nothing behind."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of, zygote_of
from tests.linux import needs_linux
from tests.scenarios.faultline_runs import ROOT

pytestmark = [pytest.mark.processes, needs_linux]

GARBAGE = (b"GET / HTTP/1.1\r\n\r\n", b"\xff" * 64, b"\x7f\xff\xff\xff", b"\x00\x00\x00\x02\x92\xa5", b"")


class Run:
    """A run in progress with w1 paused. `pid` is the runner, whose child, the zygote, is the parent of the rest."""

    def __init__(self, process: subprocess.Popen[str], base: Path) -> None:
        self.process = process
        self.pid = process.pid
        self.zygote = zygote_of(process.pid)
        self.below = children_of(self.zygote)
        (self.work,) = (base / f"faultline-{os.getuid()}-incidents").iterdir()
        self._family = ProcessWatcher([*children_of(self.pid), *self.below])

    def next(self) -> Run:
        """Wait until w1 is paused in the second run of a pair, and return that run."""
        with closing(self._family) as family:
            assert family.still_there() == []
        return _stopped(self.process)

    def server(self) -> int:
        return next(pid for pid in self.below if "valkey" in Path(f"/proc/{pid}/cmdline").read_text())

    def ends(self) -> tuple[int, Any]:
        """Return the exit code and JSON document, and assert that no process or private directory is left."""
        with closing(self._family) as family:
            said, _ = self.process.communicate()
            assert family.still_there() == []
        assert not self.work.exists()
        return self.process.returncode, json.loads(said)


@contextmanager
def running(runs: Path, *more: str) -> Iterator[subprocess.Popen[str]]:
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as base:
        environment = {**os.environ, "PYTHONPATH": str(ROOT), "TMPDIR": base}
        environment.pop("XDG_RUNTIME_DIR", None)
        process = subprocess.Popen(
            [sys.executable, "-P", "-m", "tests.scenarios.until_stopped", str(runs), *more],
            cwd=ROOT,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        try:
            yield process
        finally:
            process.kill()
            process.communicate()


def _stopped(process: subprocess.Popen[str]) -> Run:
    assert process.stdout is not None
    assert process.stdout.readline() == "w1\n"
    variables = Path(f"/proc/{process.pid}/environ").read_bytes().split(b"\0")
    base = next(part for part in variables if part.startswith(b"TMPDIR=")).decode().partition("=")[2]
    return Run(process, Path(base))


@contextmanager
def paused_run(runs: Path, *more: str) -> Iterator[Run]:
    """Start a run, and wait until w1 is paused."""
    with running(runs, *more) as process:
        yield _stopped(process)


def stderr_lines(complained: str) -> list[str]:
    """Return the lines of standard error, without the warning about a busy machine."""
    return [line for line in complained.splitlines() if line and "this machine is busy" not in line]


@pytest.mark.exhaustive
def test_killed_zygote_is_reported_and_its_children_exit(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        os.kill(run.zygote, signal.SIGKILL)
        code, outcome = run.ends()
    assert (code, outcome["verdict"], outcome["why"]) == (4, "ERROR", "the zygote process exited: SIGKILL from outside")


@pytest.mark.exhaustive
def test_killed_server_is_reported_by_name_and_signal(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        server = run.server()
        os.kill(server, signal.SIGKILL)
        code, outcome = run.ends()
    assert (code, outcome["verdict"]) == (4, "ERROR")
    assert outcome["why"] == "redis was killed by SIGKILL, which was not an injected fault"
    assert _unexpected_exit(outcome) == ("redis", server, "SIGKILL", None)


def _unexpected_exit(outcome: Any) -> tuple[str, int, str | None, int | None]:
    """Return the only process that exited unexpectedly, and how it exited."""
    (exit,) = outcome["unexpected_exits"]
    assert 0 < exit["at_ms"] < 1_000 * outcome["duration_s"]
    return exit["process"], exit["pid"], exit["signal"], exit["exit_code"]


@pytest.mark.exhaustive
def test_server_killed_after_the_workload_is_reported_with_the_verdict(tmp_path: Path) -> None:
    with paused_run(tmp_path, "late") as run:
        server = run.server()
        code, outcome = run.ends()
    assert (code, outcome["verdict"], outcome["violations"]["count"]) == (1, "FAIL", 10)
    assert _unexpected_exit(outcome) == ("redis", server, "SIGKILL", None)


@pytest.mark.exhaustive
def test_pair_reports_killed_processes_of_both_runs(tmp_path: Path) -> None:
    """The broken variant keeps its locks in Redis, the fixed one in a Raft group, whose nodes start first."""
    with paused_run(tmp_path, "pair") as broken:
        redis = broken.server()
        os.kill(redis, signal.SIGKILL)
        canonical = broken.next()
        kv1 = min(canonical.below, key=lambda pid: (pid < canonical.zygote, pid))  # process IDs wrap around
        os.kill(kv1, signal.SIGKILL)
        code, found = canonical.ends()
    assert (code, found["good"]) == (4, False)
    assert _unexpected_exit(found["broken"]) == ("redis", redis, "SIGKILL", None)
    assert _unexpected_exit(found["canonical"]) == ("kv1", kv1, "SIGKILL", None)


@pytest.mark.slow
def test_stopped_zygote_does_not_block_shutdown(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        os.kill(run.zygote, signal.SIGSTOP)
        code, outcome = run.ends()
    assert (code, outcome["verdict"], outcome["why"]) == (4, "ERROR", "a process did not exit at the end of the run")


@pytest.mark.exhaustive
def test_stopped_cleaner_does_not_block_shutdown(tmp_path: Path) -> None:
    """The cleaner runs next to the zygote, and removes what a killed runner leaves behind."""
    with paused_run(tmp_path) as run:
        (cleaner,) = {*children_of(run.pid)} - {run.zygote}
        os.kill(cleaner, signal.SIGSTOP)
        code, outcome = run.ends()
    assert (code, outcome["verdict"], outcome["violations"]["count"]) == (1, "FAIL", 10)


@pytest.mark.slow
def test_stopped_runner_continues(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        os.kill(run.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, run.pid, os.WSTOPPED | os.WNOWAIT)
        os.kill(run.pid, signal.SIGCONT)
        code, outcome = run.ends()
    assert (code, outcome["verdict"], outcome["violations"]["count"]) == (1, "FAIL", 10)


@pytest.mark.exhaustive
def test_garbage_on_the_sockets_is_ignored(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        for name in ("control.sock", "seat.sock"):
            for garbage in GARBAGE:
                with socket.socket(socket.AF_UNIX) as stranger:
                    stranger.connect(str(run.work / name))
                    stranger.sendall(garbage)
        code, outcome = run.ends()
    assert (code, outcome["verdict"], outcome["violations"]["count"]) == (1, "FAIL", 10)


@pytest.mark.slow
def test_concurrent_runs_do_not_interfere(tmp_path: Path) -> None:
    with paused_run(tmp_path) as one, paused_run(tmp_path) as other:
        ended = [run.ends() for run in (one, other)]
    assert [(code, outcome["violations"]["count"]) for code, outcome in ended] == [(1, 10), (1, 10)]
    assert len({outcome["run_dir"] for _, outcome in ended}) == 2


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("log", "after"),
    [
        ("phases", 2),
        ("faults", 0),
        pytest.param("supervisor", 7, marks=pytest.mark.slow),
        pytest.param("phases", 3, marks=pytest.mark.slow),
    ],
)
def test_full_disk_ends_the_run_cleanly(tmp_path: Path, log: str, after: int) -> None:
    """Writing the runner's own records fails at the start, in a background callback, or at the very end."""
    with running(tmp_path, log, str(after)) as process:
        said, complained = process.communicate()
    assert (process.returncode, stderr_lines(complained)) == (4, []), said
    outcome = json.loads(said[said.index("{") :])
    assert outcome["verdict"] == "ERROR"
    assert outcome["why"] == f"cannot write {outcome['run_dir']}/{log}.jsonl: No space left on device"


@pytest.mark.exhaustive
def test_bug_in_a_callback_gives_an_error_verdict(tmp_path: Path) -> None:
    """An error in a callback, even an assertion without a message, fails the run and shows the traceback."""
    with running(tmp_path, "bug") as process:
        said, complained = process.communicate()
    assert (process.returncode, json.loads(said)["why"]) == (4, "AssertionError")
    assert "raise AssertionError" in complained


def test_uncreatable_runs_directory_is_reported_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with running(tmp_path / "file" / "runs") as process:
        said, complained = process.communicate()
    assert (process.returncode, said) == (4, "")
    assert stderr_lines(complained) == [f"faultline: {tmp_path / 'file' / 'runs'}: Not a directory"]


@pytest.mark.exhaustive
def test_removed_records_are_reported(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        (run_dir,) = tmp_path.iterdir()
        shutil.rmtree(run_dir)
        said, complained = run.process.communicate()
    assert (run.process.returncode, said) == (4, "")
    assert complained.splitlines()[-1] == f"faultline: {run_dir}/params.json: file is missing"


@pytest.mark.exhaustive
@pytest.mark.parametrize("signum", [signal.SIGTERM, (signal.SIGHUP)])
def test_background_run_can_be_ended_by_a_signal(tmp_path: Path, signum: signal.Signals) -> None:
    """A shell makes its background jobs ignore SIGINT."""
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        with paused_run(tmp_path) as run:
            run.process.send_signal(signum)
            said, complained = run.process.communicate()
            assert (run.process.returncode, said, stderr_lines(complained)) == (130, "", [])
            assert not run.work.exists()
    finally:
        signal.signal(signal.SIGINT, before)


@pytest.mark.exhaustive
def test_shell_exiting_while_a_process_is_paused_does_not_affect_the_run(tmp_path: Path) -> None:
    """The kernel then sends SIGHUP to the whole process group. `nohup` makes the runner ignore it."""
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        with paused_run(tmp_path) as run:
            for pid in (run.zygote, *run.below):
                os.kill(pid, signal.SIGHUP)
            code, outcome = run.ends()
    finally:
        signal.signal(signal.SIGHUP, before)
    assert (code, outcome["verdict"], outcome["violations"]["count"]) == (1, "FAIL", 10)


@pytest.mark.exhaustive
def test_an_interrupted_run_cannot_be_verified(tmp_path: Path) -> None:
    with paused_run(tmp_path) as run:
        run.process.send_signal(signal.SIGINT)
        said, complained = run.process.communicate()
        assert (run.process.returncode, said, stderr_lines(complained)) == (130, "", [])
    (run_dir,) = tmp_path.iterdir()
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tui", "verify", str(run_dir)],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr == f"faultline: {run_dir} is not the directory of a finished run: it has no verdict.json\n"
