"""`faultline check` on several files: workers change neither the output nor the exit code, and never stay behind."""

import os
import re
import signal
import subprocess
import sys

import psutil
import pytest

from cluster.runtime import native, process_pool
from cluster.runtime.platform.system import usable_core_count
from tests.api.projects import wait_for_exit
from tests.cluster.check.objects import text
from tests.cluster.check.test_history_checker import hard
from tests.tui.cli.debug.test_check import BAD, GOOD
from tui.cli import run
from tui.cli.debug import check

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes]


@pytest.fixture
def paths(tmp_path):
    contents = {"bad": BAD, "malformed": "{", "good": GOOD, "empty": "", "large": GOOD + "\n" * 10_000}
    for name, content in contents.items():
        (tmp_path / name).write_text(content, encoding="utf-8")
    return [str(tmp_path / name) for name in (*contents, "missing", "bad")]


def check_with_cores(monkeypatch, capsys, cores, arguments):
    monkeypatch.setattr(check, "usable_core_count", lambda: cores)
    code = run(["check", *arguments])
    out, err = capsys.readouterr()
    return code, re.sub(r'\d+ ms|"ms":[\d.]+', "", out), err


@pytest.mark.parametrize("options", [[], ["--json"]])
def test_workers_give_the_same_output(monkeypatch, capsys, paths, options):
    monkeypatch.setattr(check, "_WORKER_FILE_BYTES_MAX", 10_000)
    expected = check_with_cores(monkeypatch, capsys, 1, paths + options)
    # Two errors, and a warning for each of the four histories that end with an unfinished operation.
    assert (expected[0], len(expected[2].splitlines())) == (1, 6)
    assert check_with_cores(monkeypatch, capsys, 3, paths + options) == expected


def test_files_are_checked_without_a_pool_if_semaphores_are_missing(monkeypatch, capsys, paths):
    def reject(*_):
        raise OSError("Function not implemented")

    monkeypatch.setattr(process_pool, "ProcessPoolExecutor", reject)
    assert check_with_cores(monkeypatch, capsys, 3, paths) == check_with_cores(monkeypatch, capsys, 1, paths)


def process_id(_path):
    return os.getpid()


def test_only_several_small_files_go_to_workers(monkeypatch, paths):
    monkeypatch.setattr(check, "usable_core_count", lambda: 2)
    monkeypatch.setattr(check, "_WORKER_FILE_BYTES_MAX", 10_000)
    with check.check_in_workers(process_id, [*paths, "-"]) as result_of:
        here = {os.path.basename(path) for path in [*paths, "-"] if result_of(path) == os.getpid()}
    assert here == {"large", "missing", "-"}
    with check.check_in_workers(process_id, [paths[0], "-"]) as result_of:
        assert result_of(paths[0]) == os.getpid()


@pytest.mark.skipif(usable_core_count() < 2, reason="needs two cores")
@pytest.mark.parametrize(
    ("target", "signum", "code"),
    [("group", signal.SIGINT, 130), ("parent", signal.SIGKILL, -signal.SIGKILL), ("worker", signal.SIGKILL, 4)],
)
def test_no_worker_stays_behind(tmp_path, target, signum, code):
    contents = {"first": GOOD, "second": GOOD} | {f"hard{n}": text(hard("h")) for n in range(20)}
    for name, content in contents.items():
        (tmp_path / name).write_text(content, encoding="utf-8")
    with subprocess.Popen(
        [sys.executable, "-P", "-m", "tui", "check", *contents],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(native.ROOT)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as parent:
        assert b"LINEARIZABLE" in parent.stdout.readline()
        workers = psutil.Process(parent.pid).children()
        os.kill({"group": -parent.pid, "parent": parent.pid, "worker": workers[0].pid}[target], signum)
        _, errors = parent.communicate(timeout=60)
    assert (parent.returncode, wait_for_exit(workers)) == (code, [])
    assert b"Traceback" not in errors
