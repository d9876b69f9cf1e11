"""A Raft group with real node processes, started without a zygote. The test acts as the runner."""

import asyncio
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

from cluster.clock.monotonic import now_us
from cluster.processes import ports
from cluster.processes.zygote import Continued, Exited, Started, Stopped
from scenarios.backends.etcd.embedded import RaftGroup, prepare
from scenarios.backends.group import GroupSpec

ROOT = Path(__file__).resolve().parents[4]


class Running:
    """A running group. `traced` holds the events that it wrote to its servers' traces."""

    def __init__(self, folder: Path, count: int = 3, options: dict[str, Any] | None = None) -> None:
        self._ports = ports.allocate(count)
        self.names = tuple(f"kv{i}" for i in range(1, count + 1))
        self.traced: list[tuple[str, str, dict[str, Any]]] = []
        spec = GroupSpec(self.names, self._ports.ports, folder, seed=7, options=options or {})
        self.group: RaftGroup = prepare(
            spec, lambda process, event, fields: self.traced.append((process, event, dict(fields)))
        )
        self._folder = folder
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    async def open(self) -> None:
        await self.group.open()
        for name in self.names:
            self.start(name)
        async with asyncio.timeout(30):
            await asyncio.gather(*map(self.group.wait_ready, self.names))

    def start(self, name: str) -> None:
        file = self._folder / f"{name}.spec"
        file.write_bytes(self.group.build_launch(name).payload)
        environment = {**os.environ, "PYTHONPATH": str(ROOT)}
        process = subprocess.Popen(
            [sys.executable, "-P", "-m", "cluster.lab.node", str(file)], env=environment, stderr=subprocess.DEVNULL
        )
        self._processes[name] = process
        self.group.on_process_report(Started(name, process.pid, now_us()))

    def kill(self, name: str) -> None:
        self._processes[name].kill()
        self._processes[name].wait()
        self.group.on_process_report(Exited(name, self._processes[name].pid, -signal.SIGKILL, now_us()))

    def pause(self, name: str) -> None:
        self._processes[name].send_signal(signal.SIGSTOP)
        self.group.on_process_report(Stopped(name, now_us()))

    def resume(self, name: str) -> None:
        self._processes[name].send_signal(signal.SIGCONT)
        self.group.on_process_report(Continued(name, now_us()))

    async def until(self, holds: Any) -> None:
        async with asyncio.timeout(30):
            while not holds():
                await self.group._wait_for_event()

    def roles(self, name: str) -> list[str]:
        """Return the roles that one node reported, in order."""
        return [fields["role"] for process, event, fields in self.traced if process == name and event == "raft.role"]

    def close(self) -> None:
        for process in self._processes.values():
            process.kill()
            process.wait()
        self.group.close()
        self._ports.close()
