"""`SimulatedActions`: runs actions in virtual time. Like a probe, a command reaches the servers without faults."""

import asyncio
import shutil
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from cluster.commands import model
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.server_file.model import Server
from cluster.user_systems.programs.target import action_process_name
from cluster.user_systems.servers.actions import ActionLab, ActionRunner
from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.run.reach import ReachCounter
from cluster.user_systems.sim.runtimes.native.settings import HOST_FILES, choose_pid
from cluster.user_systems.sim.runtimes.turns import NodeExited, Turn
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.servers.programs import Program
from cluster.user_systems.sim.servers.sandbox import build_environment


class SimulatedActions(ActionRunner):
    def __init__(
        self, lab: ActionLab, fleet: ServerFleet, engine: ServerEngine, reach: ReachCounter, *, expects_failures: bool
    ) -> None:
        super().__init__(lab)
        self.expects_failures = expects_failures
        self._fleet = fleet
        self._reach = reach
        self._programs = engine.programs
        self._root = engine.sandbox.root
        fleet.excuse_exit = self.excuse_exit

    async def _run_command(
        self, server: Server, command: Sequence[str], timeout_us: Micros
    ) -> tuple[int | None, list[str]]:
        exits = asyncio.Queue[NodeExited]()
        name = action_process_name(server.name)
        target = self._fleet.find_program(server.node)
        host: dict[str, object] = {"uptime": self._programs.find_uptime_ns(server.node)}
        host |= {"data_dir": self._root, "disk_mode": 1}  # report the changes to the files of all servers
        if target:
            host["/proc"] = await self._copy_proc(target)
        program = self._programs.start(name, command, build_environment(server.env), exits.put_nowait, settings=host)
        if target:
            self._reach.acting.add(server.node)
            program.host.on_signal = lambda pid, number: target.host.inbox.append(b"!signal %d %d" % (number, pid))
        program.on_turn = partial(self._write_back, server.node, set())
        try:
            async with asyncio.timeout(timeout_us / SECOND):
                status = (await exits.get()).status
        except TimeoutError:
            status = None
        finally:
            self._programs.kill(program)
            self._reach.acting.discard(server.node)
        if status == 0:
            self._reach.record_successful_action()
        return status, list(program.log_tail)

    def _find_pid(self, node: NodeId) -> int:
        program = self._fleet.find_program(node)
        return choose_pid(program.process.seed) if program and program.process else 0

    async def _copy_proc(self, target: Program) -> Path:
        """Return a /proc in which pkill and ps find a server's processes. A paused server's list is its last one."""
        if not target.is_paused:
            target.host.process_files.clear()
            target.host.inbox.append(b"!list processes")
            await self._sleep(MS)
        files = {name: text.encode() for name, text in HOST_FILES.items()}
        for pid, contents in target.host.process_files.items():
            files |= {f"proc/{pid}/{name}": content for name, content in contents.items()}
        directory = self._root / f"{target.name}-action"
        shutil.rmtree(directory, ignore_errors=True)
        for name, content in files.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_bytes(content)
        FileTable.of_servers(self._root).clear_tree(directory)
        return directory / "proc"

    def _write_back(self, own: NodeId, edited: set[NodeId], turn: Turn) -> None:
        """Sync the disks that a command has edited, where reverting an earlier write would mix both versions."""
        for operation in turn.operations:
            edited.update([own] if operation.call == "sync" else (path.split("/")[0] for path in operation.paths))
        for node in edited & self._fleet.machines.keys():
            self._fleet.machines[node].write_back()

    async def _hold_down(self, node: NodeId, reason: str) -> None:
        self._fleet.hold_down(node, reason)

    def _release(self, node: NodeId) -> None:
        self._fleet.release(node)

    def _replace(self, node: NodeId, extra_args: Sequence[str]) -> None:
        self._fleet.wipe(node)
        self._fleet.extra_args[node] = extra_args

    def may_have_done_harm(self, command: model.Action) -> bool:
        """Return whether an action may have left a lasting change. Without an `undo`, nothing says that it has not."""
        [node] = command.targets
        actions = self._servers[node].actions
        if actions[command.name].is_maintenance:
            return False
        is_reversible = actions[command.name].undo or any(each.undo == command.name for each in actions.values())
        return (
            not is_reversible or node in self._states or node in self._tasks or actions[command.name].effect == "damage"
        )

    def wipe(self, wipe: model.Wipe, issuer: str) -> str:
        for node in wipe.targets:
            self._fleet.wipe(node)
        return self._lab.faults.report_wipe(wipe, issuer, wipe.canonical())

    async def _sleep(self, duration_us: Micros) -> None:
        await asyncio.sleep(duration_us / SECOND)
