"""The supervisor's process: one lab from its first byte to its last.

Law 1: the zygote is forked before this process has an event loop or a thread.
Law 2: until an operator has sat down, the pipe from the front is what keeps the lab alive; afterwards the seats do.
Law 3: whatever happens in here, the run directory is removed and nothing below is left.
"""

from __future__ import annotations

import asyncio
import os
import resource
import secrets
import signal
import socket
import sys
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import BinaryIO

import msgspec

from cluster.clock import lab_clock
from cluster.clock.monotonic import now_us
from cluster.core.errors import EnvironmentFailed, ProtocolError, UsageError
from cluster.processes import ports, rundir
from cluster.processes.children import ZYGOTE_GONE, Children
from cluster.processes.limits import THREADS_OF_A_NODE, check_limits, refusal
from cluster.processes.zygote import fork_zygote
from cluster.runtime.standard_streams import install_lossy_stderr
from cluster.session.journal import HistoryFile, Journal
from cluster.session.opening import STARTUP_ANSWER, read_spec
from cluster.supervisor import data, opening
from cluster.supervisor.collector import Collector
from cluster.supervisor.debugging import pass_on_turns
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.judges import Judges, all_sockets_read
from cluster.supervisor.lab import Lab, LabLocation
from cluster.supervisor.orders import CommandExecutor
from cluster.supervisor.profiles import check_spec, voters_of
from cluster.supervisor.seats import Seats
from cluster.supervisor.shutdown import end_lab
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.control import HistoryLine, LabSpec, NotOpened, Opened
from cluster.telemetry.events import RECORDER, CommandDone, Event, Heartbeat

EXIT_CLEAN = 0
EXIT_USAGE = 2
EXIT_ENVIRONMENT = 4
EXIT_NOT_CLEAN = 1
_PULSE_S = 0.25


def run(spec: LabSpec, tie: int, answer: BinaryIO) -> int:
    """Open the lab, serve it to its end. `tie`: descriptor whose end means that the UI process exited. Returns the exit code."""
    with ExitStack() as stack:
        try:
            spec = data.settled(spec)
            check_spec(spec)
            _check_machine(spec)
            spec = seeded(spec)
            base = rundir.base_dir(spec.run_base)
            rundir.sweep(base)
            run_dir = rundir.make(base)
            stack.callback(run_dir.close)
            place = _prepare_location(spec, run_dir, stack)
            zygote_pid, channel = fork_zygote(spec.preloads, str(run_dir.path / "log" / "zygote.log"))
            records = _Records(spec, run_dir)
            stack.callback(records.close)
            _log_to(run_dir.path / "log" / "supervisor.log")
        except (UsageError, ProtocolError) as error:
            return _refuse(answer, str(error), usage=True)
        except EnvironmentFailed as error:
            return _refuse(answer, str(error), usage=False)
        except OSError as error:
            return _refuse(answer, refusal(error) or f"{error.filename or 'the system'}: {error.strerror}", usage=False)
        clean = asyncio.run(_serve(spec, place, zygote_pid, channel, records, tie, answer))
        return EXIT_CLEAN if clean else EXIT_NOT_CLEAN


def _check_machine(spec: LabSpec) -> None:
    """The supervisor has a connection of each node; a voter has two to every other, and its clients'."""
    files = 24 + max(spec.nodes, 2 * len(voters_of(spec)))
    threads = THREADS_OF_A_NODE * spec.nodes + spec.clients
    others = 6  # the front, this process, the zygote
    check_limits(f"a lab of {spec.nodes} node{'s' * (spec.nodes > 1)}", files=files, processes=threads + others)


def seeded(spec: LabSpec) -> LabSpec:
    """With a seed of its own where none was given: a short one, to be typed again."""
    return msgspec.structs.replace(spec, seed=1 + secrets.randbelow(0xFFFF)) if spec.seed is None else spec


def _refuse(answer: BinaryIO, why: str, *, usage: bool) -> int:
    answer.write(STARTUP_ANSWER.encode(NotOpened(why, usage)))
    answer.flush()
    return EXIT_USAGE if usage else EXIT_ENVIRONMENT


def _prepare_location(spec: LabSpec, run_dir: rundir.RunDir, stack: ExitStack) -> LabLocation:
    nodes_dir = run_dir.path / "nodes"
    first_epoch = 0
    if spec.data_dir:
        nodes_dir = rundir.told(rundir.absolute(spec.data_dir))
        first_epoch = data.claim(nodes_dir, spec, stack)
    clock_path = str(run_dir.path / "clock")
    lab_clock.make(clock_path)
    allocated = ports.allocate(spec.nodes, spec.base_port)
    stack.callback(allocated.close)
    return LabLocation(
        run=run_dir.name,
        socket_path=run_dir.socket_path,
        log_dir=str(run_dir.path / "log"),
        nodes_dir=str(nodes_dir),
        ports=allocated.ports,
        secret=secrets.token_bytes(32),
        first_epoch=first_epoch,
        clock_path=clock_path,
    )


def _log_to(path: Path) -> None:
    """From now on what this process has to say of itself goes into the run directory: the terminal belongs to the front."""
    log = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC, 0o600)
    os.dup2(log, 2)
    os.close(log)
    install_lossy_stderr()  # a defect that finds no room in the log must still end the lab in order


class _Records:
    """The files that a lab writes: its journal, if wanted, and the client history."""

    def __init__(self, spec: LabSpec, run_dir: rundir.RunDir) -> None:
        self._losses: list[CommandResult] = []
        self.journal = (
            Journal(spec.record, partial(self._record_loss, CommandOutcome.RECORDING_STOPPED)) if spec.record else None
        )
        history_path = spec.history or str(run_dir.path / "history.jsonl")
        self.history = HistoryFile(history_path, partial(self._record_loss, CommandOutcome.HISTORY_STOPPED))

    def _record_loss(self, outcome: CommandOutcome, detail: str) -> None:
        self._losses.append(CommandResult(outcome, detail))

    def event(self, event: Event) -> None:
        if self.journal is not None:
            self.journal.write(event)

    def line(self, line: HistoryLine) -> None:
        self.history.write(line)
        if self.journal is not None:
            self.journal.history(line)

    def turns(self, frame: bytes) -> None:
        if self.journal is not None:
            self.journal.turns(frame)

    def flush(self) -> None:
        if self.journal is not None:
            self.journal.flush()

    def tell_losses(self, event_hub: EventHub) -> None:
        """What could not be written, once."""
        while self._losses:
            event_hub.tell(CommandDone.from_result(now_us(), RECORDER, 0, "record", self._losses.pop(0)))

    def close(self) -> None:
        if self.journal is not None:
            self.journal.close()
        self.history.close()


class _FrontPipe(asyncio.Protocol):
    """The pipe from the front. Nothing is read from it but its end."""

    def __init__(self, broken: asyncio.Event) -> None:
        self._broken = broken

    def connection_lost(self, exc: Exception | None) -> None:
        self._broken.set()


async def _serve(
    spec: LabSpec,
    place: LabLocation,
    zygote_pid: int,
    channel: socket.socket,
    records: _Records,
    tie: int,
    answer: BinaryIO,
) -> bool:
    """One lab. Returns whether it ended clean."""
    loop = asyncio.get_running_loop()
    ending: asyncio.Future[str] = loop.create_future()

    def end(why: str) -> None:
        if not ending.done():
            ending.set_result(why)

    event_hub = EventHub()

    def zygote_lost() -> None:
        end(ZYGOTE_GONE)
        lab.fleet.lost()

    children = await Children.connect(zygote_pid, channel, lambda report: lab.fleet.hear(report), zygote_lost)
    lab = Lab(spec, place, event_hub, children)
    seats = Seats(event_hub, lambda *asked: orders.obey(*asked), lambda final: _last_operator_left(lab, end, final))
    orders = CommandExecutor(lab, seats.observes)
    lab.judges = judges = Judges(event_hub.tell, records.line, lab.clock)
    event_hub.listen(records.event)
    event_hub.listen(judges.event)
    event_hub.listen(lab.heard)
    lab.collector = Collector(lab.fleet, event_hub, seats, lambda history: judges.history(history, now_us()), lab.clock)
    why = ""
    failed = False
    pass_on_turns(lab, seats, records.turns)
    try:
        async with asyncio.TaskGroup() as tasks:
            lab.tasks = tasks
            await lab.collector.open(place.socket_path)
            _end_on_signals(loop, end, lab)
            await _watch_front_pipe(loop, tie, seats, end, tasks)
            answer.write(STARTUP_ANSWER.encode(Opened(str(Path(place.socket_path).parent), os.getpid())))
            answer.close()
            lab.open()
            opening.complete(lab)
            tasks.create_task(_run_periodic_work(lab, judges, records, seats))
            why = await ending
            raise _LabEnded
    except* _LabEnded:
        pass
    except* Exception as failures:  # noqa: BLE001 - law 3: a defect of ours ends the lab in order, and says so
        traceback.print_exception(failures)
        why = f"the supervisor failed: {failures.exceptions[0]}"
        failed = True
    records.flush()
    records.tell_losses(event_hub)  # after the lab's last word nobody hears
    clean = await end_lab(lab, children, seats, event_hub, why)
    records.flush()
    lab.save_committed()
    return clean and not failed


class _LabEnded(Exception):
    """Raised in the task group's own body: its tasks are cancelled, and the lab is taken down."""


def _last_operator_left(lab: Lab, end: Callable[[str], None], final: bool) -> bool:
    """The last operator has left (`final`: somebody asked for the end). True when that ends the lab."""
    if not final and lab.kept:
        return False
    end("the operator ended the lab" if final else "the last operator detached")
    return True


def _end_on_signals(loop: asyncio.AbstractEventLoop, end: Callable[[str], None], lab: Lab) -> None:
    for signum in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(signum, end, f"the supervisor received {signum.name}")
    loop.add_signal_handler(signal.SIGHUP, lambda: None if lab.kept else end("the terminal was closed"))


async def _watch_front_pipe(
    loop: asyncio.AbstractEventLoop, tie: int, seats: Seats, end: Callable[[str], None], tasks: asyncio.TaskGroup
) -> None:
    broken = asyncio.Event()
    await loop.connect_read_pipe(lambda: _FrontPipe(broken), os.fdopen(tie, "rb", buffering=0))

    async def watch() -> None:
        await broken.wait()
        if not seats.operator_came:  # law 2
            end("the UI process exited")

    tasks.create_task(watch())


async def _run_periodic_work(lab: Lab, judges: Judges, records: _Records, seats: Seats) -> None:
    """What happens by the clock: the heartbeat, the counters, the lights, the journal's flush."""
    beat = 0
    while True:
        usage = resource.getrusage(resource.RUSAGE_SELF)
        lab.event_hub.tell(Heartbeat(now_us(), round((usage.ru_utime + usage.ru_stime) * 1e6)))
        read_us = await all_sockets_read()
        judges.pulse(now_us(), read_us)
        if beat % 2 == 0:
            lab.event_hub.tell(judges.ops(now_us()))
        records.flush()
        lab.save_committed()
        if seats.operator_came:  # nobody would hear it before
            records.tell_losses(lab.event_hub)
        beat += 1
        await asyncio.sleep(_PULSE_S)


def main() -> int:
    """`python -m cluster.supervisor`: the lab's description on standard input, which stays open as the tie."""
    answer = os.fdopen(os.dup(sys.stdout.fileno()), "wb")
    null = os.open(os.devnull, os.O_RDWR)
    os.dup2(null, 1)
    tie = os.dup(0)
    stream = os.fdopen(0, "rb", closefd=False)
    try:
        spec = read_spec(stream)
    except ProtocolError as error:
        return _refuse(answer, str(error), usage=True)
    os.dup2(null, 0)
    os.close(null)
    return run(spec, tie, answer)
