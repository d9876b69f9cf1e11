"""Descriptions of process exits: the cause, and the last log lines of the process."""

import signal
from pathlib import Path

import pytest

from cluster.processes.exits import (
    LINE_CHARS_MAX,
    LOG_TAIL_LINES_MAX,
    OutOfMemoryKills,
    describe_exit,
    log_size,
    read_log_tail,
)
from tests.cluster.lab.supervisor.fakes import fake_lab

GROUP = """\
  + Exception Group Traceback (most recent call last):
  | ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File "client.py", line 5, in ask
    | ValueError: no such key
    +------------------------------------
"""


@pytest.mark.parametrize(
    ("status", "words", "how", "by_itself"),
    [
        (-signal.SIGKILL, ("n2: a peer is silent",), "SIGKILL from outside", False),
        (-signal.SIGTERM, (), "SIGTERM from outside", False),
        (-signal.SIGABRT, ("assertion failed: x > 0",), "SIGABRT: assertion failed: x > 0", True),
        (-signal.SIGSEGV, (), "SIGSEGV", True),
        (-40, (), "signal 40 from outside", False),
        (1, ("Traceback", "AssertionError: x"), "exited with 1: AssertionError: x", True),
        (70, tuple(GROUP.splitlines()), "exited with 70: ValueError: no such key", True),
        (4, (), "exited with 4", True),
        (0, ("all is well",), "exited with 0, probably after a SIGTERM from outside", False),
    ],
)
def test_exit_description_names_the_cause(status: int, words: tuple[str, ...], how: str, by_itself: bool) -> None:
    told = describe_exit(status, words)
    assert (told.description, told.crashed, told.log_tail) == (how, by_itself, words)
    assert (told.code is None) == bool(told.signal) == (status < 0)


def test_last_log_lines_are_from_this_process_and_bounded(tmp_path: Path) -> None:
    log = tmp_path / "n1.log"
    assert (log_size(log), read_log_tail(log)) == (0, ())
    log.write_text("of the last life\n")
    began = log_size(log)
    assert read_log_tail(log, began) == ()
    with log.open("a") as file:
        file.write("\n".join(f"line {number}" for number in range(5_000)) + "\n\n" + "x" * 1_000 + "\n")
    words = read_log_tail(log, began)
    assert len(words) == LOG_TAIL_LINES_MAX
    assert words[-2:] == ("line 4999", "x" * LINE_CHARS_MAX)
    log.write_text("new log\n")  # the log was rotated
    assert read_log_tail(log, 10_000) == ("new log",)


def test_oom_kill_is_distinguished_from_other_kills(tmp_path: Path) -> None:
    counters = tmp_path / "vmstat"
    assert not OutOfMemoryKills(counters).has_new_kills()  # a system without the counters
    counters.write_text("oom_kill 3\noom_kill_other 9\n")
    memory = OutOfMemoryKills(counters)
    assert not memory.has_new_kills()
    counters.write_text("oom_kill 4\noom_kill_other 9\n")
    assert [memory.has_new_kills(), memory.has_new_kills()] == [True, False]
    assert (
        describe_exit(-signal.SIGKILL, out_of_memory=True).description
        == "SIGKILL from outside (killed by the kernel: out of memory)"
    )
    assert describe_exit(-signal.SIGTERM, out_of_memory=True).description == "SIGTERM from outside"


async def test_only_unexpected_exits_are_reported(tmp_path: Path) -> None:
    async with fake_lab(tmp_path) as lab:
        lab.lab.launcher.start_clients("started")
        lab.order("crash n1,n2")
        lab.order("restart n1")
        assert lab.event_hub.view.exits == ()
        lab.dies("n3", -signal.SIGKILL)
        lab.dies("c1", -signal.SIGKILL)
        node, client = lab.event_hub.view.exits
        assert (
            (node.process, node.description)
            == ("n3", lab.event_hub.view.nodes["n3"].reason)
            == ("n3", "SIGKILL from outside")
        )
        assert (client.process, client.description) == ("c1", "SIGKILL from outside")
        assert lab.event_hub.view.log[-1].text == "workload client c1 terminated: SIGKILL from outside"
