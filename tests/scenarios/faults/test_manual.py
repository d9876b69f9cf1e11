"""Manual process faults are logged when the kernel confirms them, and invalid commands are rejected in one line."""

import asyncio
import signal
from pathlib import Path

import pytest

from cluster.commands import parse
from cluster.commands.dialect import incident_dialect
from cluster.core.errors import UsageError
from scenarios.faults.manual import SUPPORTED_COMMANDS_TEXT, ManualFaults
from scenarios.faults.manual_links import ManualLinkFaults
from scenarios.faults.timeline import Actuators, Timeline
from scenarios.record_writer import LineFile
from scenarios.records import Records
from scenarios.spec.faults import Fault

RUN = incident_dialect(("w1", "w2"), {"fencing": ("off", "on")}, (), ("w1", "w2"))

NOT_AVAILABLE = f"is not available in an incident run; available commands: {SUPPORTED_COMMANDS_TEXT}"


class Run:
    """Two fake processes, with the signals sent to them and the kernel's reports."""

    def __init__(self, root: Path, *faults: Fault) -> None:
        self.root = root
        self.asked: list[tuple[str, object]] = []
        self.bell = asyncio.Event()
        actuators = Actuators(self._ask, lambda name: self._ask(name, "start"))
        self.timeline = Timeline(faults, {}, 1.0, LineFile(root / "faults.jsonl"), actuators)
        self.kernel = self.timeline.processes
        links = ManualLinkFaults(
            self.timeline.links, self.timeline.create_manual_step, lambda word: (word,), frozenset(), frozenset()
        )
        self.hand = ManualFaults(self.timeline, links, ("w1", "w2"), self._ask, self._ask)
        for name in ("w1", "w2"):
            self.kernel.on_started(name, 0)

    def _ask(self, name: str, what: object) -> bool:
        self.asked.append((name, what))
        self.bell.set()
        return True

    async def undone(self) -> None:
        """Wait until the timer of a manual or planned fault has expired and sent a signal."""
        self.bell.clear()
        await self.bell.wait()

    def obey(self, text: str) -> str:
        return self.hand.execute(parse(text, RUN))

    @property
    def told(self) -> list[tuple[str, str, str, int]]:
        return [(line["phase"], line["do"], line["target"], line["mono_ns"]) for line in Records(self.root).fault_log()]


async def test_pause_is_logged_when_confirmed_and_ends_on_time(tmp_path: Path) -> None:
    run = Run(tmp_path)
    assert run.obey("pause w1 1ms") == "pause w1"
    assert run.told == []
    assert run.kernel.on_stopped("w1", 5)
    await run.undone()
    assert run.asked == [("w1", signal.SIGSTOP), ("w1", signal.SIGCONT)]
    run.kernel.on_continued("w1", 9)
    assert run.told == [("landed", "pause", "w1", 5_000), ("ended", "pause", "w1", 9_000)]
    assert Records(tmp_path).manual_action_log() == ("pause w1",)


@pytest.mark.parametrize("text", ["resume w1", "resume"])
async def test_resume_continues_a_paused_process(tmp_path: Path, text: str) -> None:
    run = Run(tmp_path)
    run.obey("pause w1")
    run.kernel.on_stopped("w1", 5)
    assert run.obey(text) == "resume w1"
    assert run.asked == [("w1", signal.SIGSTOP), ("w1", signal.SIGCONT)]
    run.kernel.on_continued("w1", 9)
    assert run.told == [("landed", "pause", "w1", 5_000), ("ended", "pause", "w1", 9_000)]


async def test_crash_is_an_expected_exit_and_is_followed_by_a_restart(tmp_path: Path) -> None:
    run = Run(tmp_path)
    run.obey("crash w1")
    assert run.kernel.on_exited("w1", -signal.SIGKILL, 5)
    run.obey("restart w1")
    run.kernel.on_started("w1", 8)
    assert run.asked == [("w1", signal.SIGKILL), ("w1", "start")]
    assert [line[:3] for line in run.told] == [
        ("landed", "kill", "w1"),
        ("ended", "kill", "w1"),
        ("landed", "restart", "w1"),
    ]


async def test_crash_without_a_restart_has_no_end(tmp_path: Path) -> None:
    run = Run(tmp_path)
    run.obey("crash w1")
    run.kernel.on_exited("w1", -signal.SIGKILL, 5)
    run.timeline.close()
    assert [line[0] for line in run.told] == ["landed"]


async def test_planned_kill_outlasts_a_manual_crash(tmp_path: Path) -> None:
    """Only an explicit restart starts the process earlier."""
    run = Run(tmp_path, Fault(on="trace:a@w2", type="kill", target="w1", duration_ms=60_000))
    run.obey("crash w1 w2 1ms")
    for name in ("w1", "w2"):
        run.kernel.on_exited(name, -signal.SIGKILL, 5)
    run.timeline.on_trace_event("a", "w2")
    await run.undone()
    assert run.asked[2:] == [("w2", "start")]
    run.obey("restart w1")
    assert run.asked[3:] == [("w1", "start")]
    run.timeline.close()


async def test_planned_restart_starts_a_manually_crashed_process(tmp_path: Path) -> None:
    run = Run(tmp_path, Fault(on="trace:a@w2", type="kill", target="w1", duration_ms=1))
    run.obey("crash w1")
    run.kernel.on_exited("w1", -signal.SIGKILL, 5)
    run.timeline.on_trace_event("a", "w2")
    await run.undone()
    assert run.asked == [("w1", signal.SIGKILL), ("w1", "start")]


async def test_planned_pause_holds_a_manually_paused_process(tmp_path: Path) -> None:
    """The planned pause lasts its full time, although the kernel does not report a second SIGSTOP."""
    run = Run(tmp_path, Fault(on="trace:a@w2", type="pause", target="w1", duration_ms=60_000))
    run.obey("pause w1 1ms")
    run.kernel.on_stopped("w1", 5)
    run.timeline.on_trace_event("a", "w2")
    ended = asyncio.Event()
    asyncio.get_running_loop().call_later(0.005, ended.set)
    await ended.wait()  # timers run in the order of their times
    assert run.asked == [("w1", signal.SIGSTOP)]
    assert [line[:2] for line in run.told] == [("landed", "pause"), ("landed", "pause"), ("ended", "pause")]
    run.timeline.close()


def test_reports_of_other_faults_are_ignored(tmp_path: Path) -> None:
    run = Run(tmp_path)
    assert not run.kernel.on_stopped("w1", 5)
    assert not run.kernel.on_exited("w2", -signal.SIGKILL, 6)
    run.kernel.on_continued("w1", 7)
    run.obey("crash w1")
    assert not run.kernel.on_exited("w1", 1, 8)
    assert run.told == []


async def test_external_stop_counts_as_a_manual_fault(tmp_path: Path) -> None:
    run = Run(tmp_path)
    assert not run.kernel.on_stopped("w1", 5)
    run.hand.record_external_stop("w1", 5)
    run.obey("heal w1")
    run.kernel.on_continued("w1", 7)
    assert run.told == [("landed", "pause", "w1", 5_000), ("ended", "pause", "w1", 7_000)]


async def test_healing_a_planned_pause_counts_as_a_manual_change(tmp_path: Path) -> None:
    run = Run(tmp_path, Fault(on="trace:a@w2", type="pause", target="w1", duration_ms=60_000))
    run.timeline.on_trace_event("a", "w2")
    run.kernel.on_stopped("w1", 5)
    assert run.obey("heal") == "heal w1"
    run.kernel.on_continued("w1", 7)
    assert run.told == [
        ("landed", "pause", "w1", 5_000),
        ("landed", "heal", "w1", 7_000),
        ("ended", "pause", "w1", 7_000),
    ]
    assert Records(tmp_path).manual_action_log() == ("heal w1",)
    run.timeline.close()


def test_setting_change_is_logged_immediately(tmp_path: Path) -> None:
    run = Run(tmp_path)
    assert run.obey("set fencing on") == "fencing set to on"
    assert run.asked == [("fencing", "on")]
    assert Records(tmp_path).manual_action_log() == ("set fencing=on",)


@pytest.mark.parametrize(
    ("before", "text", "said"),
    [
        ([], "restart w1", "w1 is running"),
        ([], "resume w1", "w1 is running"),
        ([], "resume", "nothing to resume: no process is paused"),
        ([], "heal w1", "nothing to heal: no process is paused and no manual fault is active"),
        (["stopped"], "pause w1", "w1 is paused"),
        (["exited"], "crash w1", "w1 is down"),
        ([], "heal 1", "faults in an incident run have no IDs; use 'heal all' or 'heal PROCESS'"),
        ([], "transfer w1", f"transfer {NOT_AVAILABLE}"),
        ([], "pace 0.5", f"pace {NOT_AVAILABLE}"),
        ([], "pace slower", f"pace {NOT_AVAILABLE}"),
        ([], "every 2s crash w1", f"every {NOT_AVAILABLE}"),
    ],
)
def test_invalid_command_is_rejected_in_one_line(tmp_path: Path, before: list[str], text: str, said: str) -> None:
    run = Run(tmp_path)
    if "stopped" in before:
        run.kernel.on_stopped("w1", 1)
    if "exited" in before:
        run.kernel.on_exited("w1", 0, 1)
    with pytest.raises(UsageError, match=f"^{said}$"):
        run.obey(text)
    assert run.asked == []
