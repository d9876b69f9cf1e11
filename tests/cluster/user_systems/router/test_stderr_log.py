"""A node's log never loses output without a warning."""

import os

import pytest

from cluster.reports.user_node_report import list_warnings
from cluster.text.output_marks import LOG_HEADER
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.router import stderr_log
from tests.cluster.user_systems.checking.test_checkers import Run


@pytest.fixture
def outbox():
    return Outbox(Clock())


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs /dev/full")
async def test_full_disk_is_named_once_and_does_not_fail_strict(tmp_path, outbox):
    (tmp_path / "n0.log").symlink_to("/dev/full")
    log = stderr_log.StderrLog(tmp_path, outbox)
    for _ in range(3):
        log.append("n0", b"line\n", 0)
    outbox.flush_problems(force=True)
    (problem,) = outbox.take()
    assert problem.text == f"n0.log is incomplete: cannot write to {tmp_path}: No space left on device"

    run = Run(is_strict=True)
    run.checkers.report_problem(problem)
    view = await run.finish()
    assert view.checks["strict"].state == "ok"
    assert [warning.code for warning in list_warnings(view)] == ["incomplete_file"]


@pytest.mark.parametrize(("rotations", "warnings"), [(1, 0), (3, 1)])
def test_rotation_warns_once_it_discards_output(tmp_path, outbox, monkeypatch, rotations, warnings):
    monkeypatch.setattr(stderr_log, "LOG_BYTES_MAX", 3)
    log = stderr_log.StderrLog(tmp_path, outbox)
    for _ in range(rotations):
        log.append("n0", b"line\n", 0)
    outbox.flush_problems(force=True)
    assert len(outbox.take()) == warnings


def test_rotated_logs_keep_their_mark(tmp_path, outbox, monkeypatch):
    monkeypatch.setattr(stderr_log, "LOG_BYTES_MAX", len(LOG_HEADER))
    (tmp_path / "n0.log").write_bytes(LOG_HEADER)
    log = stderr_log.StderrLog(tmp_path, outbox)
    for line in (b"first\n", b"second\n"):
        log.append("n0", line, 0)
    assert (tmp_path / "n0.log.1").read_bytes() == LOG_HEADER + b"second\n"
    assert (tmp_path / "n0.log").read_bytes() == LOG_HEADER


def test_long_line_of_secrets_is_masked_before_it_is_cut(tmp_path, outbox):
    secret = "Zq7madeUp" * 7
    log = stderr_log.StderrLog(tmp_path, outbox, passwords=[secret])
    data = f"{secret} ".encode() * 40 + b"\n"
    log.append("n0", data[:2_000], 0)
    log.append("n0", data[2_000:], 0)
    (event,) = log.take(0)
    assert [line.text for line in event.lines] == [" ".join(["***"] * 40)]
