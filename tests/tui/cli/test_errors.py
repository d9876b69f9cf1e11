"""An expected failure is one line on standard error; an unexpected one is reported as an internal error."""

import asyncio
import importlib
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import click
import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from tui.cli import COMMAND_MODULES, LazyCommandGroup, run
from tui.cli.exits import ENVIRONMENT, INTERRUPTED, TRACEBACK_VARIABLE, USAGE, print_error

pytestmark = pytest.mark.exhaustive


def raises(monkeypatch: pytest.MonkeyPatch, failure: Callable[[], BaseException]) -> None:
    """Make `faultline doctor` raise the given error."""

    @click.command("doctor")
    def command() -> None:
        raise failure()

    monkeypatch.setattr("tui.cli.setup.doctor.command", command)


def in_tasks(*failures: BaseException) -> BaseException:
    """Wrap errors in nested exception groups, as task groups do."""

    async def fail(failure: BaseException) -> None:
        raise failure

    async def together() -> None:
        async with asyncio.TaskGroup() as tasks:
            for failure in failures:
                tasks.create_task(fail(failure))

    try:
        asyncio.run(together())
    except BaseExceptionGroup as group:
        return BaseExceptionGroup("around", [group])
    raise AssertionError("nothing failed")


@pytest.mark.parametrize(
    ("failure", "code", "line"),
    [
        (UsageError("no such thing"), USAGE, "faultline: no such thing"),
        (EnvironmentFailed("the disk is full"), ENVIRONMENT, "faultline: the disk is full"),
        (OSError(28, "No space left on device", "x.flt"), ENVIRONMENT, "faultline: x.flt: No space left on device"),
    ],
)
def test_expected_error_in_an_exception_group_is_one_line(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], failure: Exception, code: int, line: str
) -> None:
    for raised in (failure, in_tasks(failure), in_tasks(failure, EnvironmentFailed("because of that"))):
        raises(monkeypatch, lambda raised=raised: raised)  # type: ignore[misc]
        assert run(["doctor"]) == code
        assert capsys.readouterr().err.strip() == line


def test_interrupt_in_an_exception_group_is_an_interrupt(monkeypatch: pytest.MonkeyPatch) -> None:
    raises(monkeypatch, lambda: BaseExceptionGroup("tasks", [KeyboardInterrupt()]))
    assert run(["doctor"]) == INTERRUPTED


def test_defect_among_expected_errors_is_reported(monkeypatch, capsys):
    raises(monkeypatch, lambda: in_tasks(UsageError("expected"), ZeroDivisionError("not expected")))
    assert run(["doctor"]) == ENVIRONMENT
    assert "ZeroDivisionError: not expected" in capsys.readouterr().err


@pytest.mark.parametrize("name", LazyCommandGroup.HELP)
@pytest.mark.parametrize("kind", [KeyError, RuntimeError, AssertionError, RecursionError, asyncio.CancelledError])
def test_unexpected_exception_exits_4_with_one_line(monkeypatch, capsys, name, kind):
    @click.command(name)
    def command():
        raise kind("first\nsecond \x1b[31m" + "x" * 1_000)

    monkeypatch.delenv(TRACEBACK_VARIABLE, raising=False)
    monkeypatch.setattr(importlib.import_module(COMMAND_MODULES[name]), "command", command)
    assert run([name]) == ENVIRONMENT
    (line,) = capsys.readouterr().err.splitlines()
    assert kind.__name__ in line
    assert line.isprintable()
    assert len(line) < 400


def test_traceback_is_printed_on_request(monkeypatch, capsys):
    monkeypatch.setenv(TRACEBACK_VARIABLE, "1")
    raises(monkeypatch, ZeroDivisionError)
    assert run(["doctor"]) == ENVIRONMENT
    assert capsys.readouterr().err.startswith("Traceback")


def test_broken_dependency_exits_4():
    program = "import sys; sys.modules['click'] = None; import faultline_start; faultline_start.main()"
    done = subprocess.run([sys.executable, "-c", program, "--help"], capture_output=True, text=True, check=False)
    assert done.returncode == ENVIRONMENT
    (line,) = done.stderr.splitlines()
    assert "click" in line


@pytest.mark.parametrize("named", [[], ["nowhere"]], ids=["any", "named"])
def test_without_a_lab_attach_says_how_to_start_one(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path, named: list[str]
) -> None:
    # Ignore any real lab on this machine.
    monkeypatch.setattr("cluster.processes.rundir._default_bases", lambda: [tmp_path / "labs"])
    monkeypatch.setattr("cluster.processes.rundir.SOCKET_PATH_BYTES_MAX", 1_000)
    assert run(["attach", *named]) == USAGE
    assert capsys.readouterr().err == "faultline: no lab is running: start one with `faultline live --keep`\n"


@pytest.mark.parametrize("columns", [80, 0], ids=["terminal", "of unknown size"])
def test_errors_wrap_at_spaces_on_a_terminal(
    capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, columns: int
) -> None:
    monkeypatch.setattr(os, "get_terminal_size", lambda _: os.terminal_size((columns, 24)))
    text = "several labs are running; choose one by its name or its number, as in `faultline attach 1`:\n  1   5 nodes"
    print_error(text, USAGE)
    first, *more = capfd.readouterr().err.splitlines()
    assert [first, *more][-1] == "faultline:   1   5 nodes"
    assert " ".join(line.strip() for line in [first, *more[:-1]]) == f"faultline: {text.splitlines()[0]}"
    assert (len(first) <= 80) is (columns == 80)
