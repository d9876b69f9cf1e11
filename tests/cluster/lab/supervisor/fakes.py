"""A real supervisor with fake processes: no zygote, no sockets and no waiting.

Signals and forks take effect only when the test calls `kernel()`.
"""

import asyncio
import signal
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

from cluster.clock.monotonic import now_us
from cluster.lab.supervisor import startup
from cluster.lab.supervisor.attach import LabAttachServer
from cluster.lab.supervisor.collector import Collector
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.executor import CommandExecutor
from cluster.lab.supervisor.lab import Lab
from cluster.lab.supervisor.launcher import LabResources
from cluster.processes.exits import log_size
from cluster.processes.owner import ProcessOwner
from cluster.processes.zygote import Continued, Exited, Report, Started, Stopped
from cluster.telemetry.control import BreakpointReached
from cluster.telemetry.events import CommandDone, Event, NodeReady, ProcessChanged, RoleReported
from cluster.telemetry.specs import LabSpec


class FakeProcessOwner(ProcessOwner):
    """A process owner without a zygote. `sent` lists every signal in order."""

    def __init__(self) -> None:
        super().__init__(0, cast(socket.socket, None), Path())
        self.sent: list[tuple[str, str]] = []
        self.spawned: list[str] = []
        self.payloads: dict[str, bytes] = {}
        self._answers: list[Report] = []
        self._alive: dict[str, bool] = {}  # name -> stopped
        self._last_pid = 1_000

    def spawn(self, name: str, entry: str, payload: bytes, log: Path, *, is_external: bool = False) -> None:
        self.log_offsets[log] = log_size(log)
        self._last_pid += 1
        self.spawned.append(name)
        self.payloads[name] = payload
        self._alive[name] = False
        self._answers.append(Started(name, self._last_pid, 0))

    def signal(self, name: str, signum: signal.Signals) -> None:
        self.sent.append((name, signum.name))
        if name not in self._alive:
            return
        match signum:
            case signal.SIGSTOP if not self._alive[name]:
                self._alive[name] = True
                self._answers.append(Stopped(name, 0))
            case signal.SIGCONT if self._alive[name]:
                self._alive[name] = False
                self._answers.append(Continued(name, 0))
            case signal.SIGKILL | signal.SIGTERM:
                self.dies(name, -int(signum))
            case _:
                pass

    def dies(self, name: str, status: int) -> None:
        """Make a process exit with `status`, whether or not it was signalled."""
        del self._alive[name]
        self._answers.append(Exited(name, 1, status, 0))

    def answers(self) -> list[Report]:
        answers, self._answers = self._answers, []
        return answers

    @property
    def names(self) -> frozenset[str]:
        return frozenset(self._alive)

    @property
    def stopped(self) -> set[str]:
        """The nodes and clients that received SIGSTOP and no SIGCONT since."""
        return {name.partition(".")[0] for name, stopped in self._alive.items() if stopped}


class FakeLab:
    """A lab of `nodes` fake nodes, all up, with `n1` as the leader."""

    def __init__(self, path: Path, nodes: int, tasks: asyncio.TaskGroup, **options: Any) -> None:
        spec = LabSpec(nodes=nodes, seed=1, clients=1, workload_rate=0, **options)
        place = LabResources(
            "run", str(path / "s"), str(path), str(path / "nodes"), tuple(range(2_001, 2_001 + nodes)), b"secret", 0
        )
        self.event_hub = EventHub()
        self.told: list[Event] = []
        self.event_hub.listen(self.told.append)
        self.children = FakeProcessOwner()
        self.lab = lab = Lab(spec, place, self.event_hub, self.children, tasks, lambda _: None)
        self.observers: set[str] = set()
        self.breakpoint_hits: list[BreakpointReached] = []
        seats = LabAttachServer(self.event_hub, lambda *_: None, lambda: None, lambda: True, lambda _: None)
        self.collector = Collector(
            lab.fleet,
            self.event_hub,
            lab.nodes,
            lab.clients,
            seats.greet,
            on_breakpoint_hit=self.breakpoint_hits.append,
        )
        self.event_hub.listen(lab.handle_event)
        self.executor = CommandExecutor(lab)
        self._requests = 0
        lab.start_voters()
        startup.complete(lab)
        self.kernel()
        self.leads("n1", 1)

    def kernel(self) -> None:
        """Apply all pending signals and forks, and report started or resumed nodes as ready."""
        while answers := self.children.answers():
            for answer in answers:
                self.lab.fleet.handle_report(answer)
                name, _, epoch = answer.name.partition(".")
                if isinstance(answer, Started | Continued) and name in self.lab.launcher.nodes:
                    ready = NodeReady(name, now_us(), int(epoch), 1, 0, 0)
                    self.event_hub.emit(ready)
                    self.lab.fleet.mark_ready(ready)

    def leads(self, node: str, term: int) -> None:
        self.event_hub.emit(RoleReported(node, now_us(), "leader", term, node, "votes"))

    def dies(self, node: str, status: int) -> None:
        """Make a node exit unexpectedly."""
        self.children.dies(f"{node}.{self.lab.fleet.epoch(node)}", status)
        self.kernel()

    def ask(self, text: str, seat: str = "ada") -> CommandDone:
        """Execute a command and return its result, asserting that there is exactly one."""
        self._requests += 1
        self.executor.execute(seat, self._requests, text, seat in self.observers)
        done = [event for event in self.told if isinstance(event, CommandDone) and event.request == self._requests]
        assert len(done) == 1, f"{text} was answered {len(done)} times"
        assert (done[0].client_name, done[0].text) == (seat, text)
        return done[0]

    def order(self, text: str, seat: str = "ada") -> str:
        """Execute a command, assert that it succeeded, and apply the resulting signals and forks."""
        done = self.ask(text, seat)
        assert done.ok, done.answer
        self.kernel()
        return done.answer

    def refused(self, text: str, seat: str = "ada") -> str:
        done = self.ask(text, seat)
        assert not done.ok, done.answer
        return done.answer

    def all_of(self, kind: type[Any]) -> list[Any]:
        return [event for event in self.told if isinstance(event, kind)]

    def states(self, node: str) -> list[str]:
        """Return the states that the node's process went through, in order."""
        return [event.state for event in self.told if isinstance(event, ProcessChanged) and event.node == node]

    def process(self, node: str) -> str:
        return self.event_hub.view.nodes[node].process


@asynccontextmanager
async def fake_lab(path: Path, nodes: int = 5, **options: Any) -> AsyncIterator[FakeLab]:
    async with asyncio.TaskGroup() as tasks:
        pretend = FakeLab(path, nodes, tasks, **options)
        yield pretend
        pretend.lab.begin_shutdown()
        for task in list(tasks._tasks):
            task.cancel()
