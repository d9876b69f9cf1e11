"""The shell's `volume` command, which acts on the disks of the servers that have `disk_faults` or `disk_size`."""

import os
import re
import shutil
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from cluster.commands import model, parse
from cluster.commands.quantities import parse_data_rate
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.commander import LabCommander
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.text.columns import align_columns
from cluster.user_systems.router.namespaces import Namespaces
from scenarios.drill.servers.shell.guard import find_drill_keeper

_MIB: Final = 1 << 20


class Volumes:
    def __init__(self, lab: LabCommander, file: ServerFile) -> None:
        self._lab = lab
        self._file = file
        self._sized = {server.node for server in file.servers if server.disk_bytes}
        self._replaceable = {server.node for server in file.servers if server.has_disk_faults}

    def format(self, servers: Sequence[ServerInfo]) -> str:
        rows = [("NAME", "SIZE", "USED", "AVAILABLE")]
        for server in servers:
            if server.node in self._sized:
                total, used, free = (f"{round(size / _MIB)}M" for size in shutil.disk_usage(server.data_dir))
                rows.append((server.name, total, used, free))
            elif server.node in self._replaceable:
                rows.append((server.name, "no limit", "-", "-"))
        return "\n".join(align_columns(rows)) if rows[1:] else "no server has a volume of its own"

    def grow(self, server: ServerInfo, text: str) -> str:
        if server.node not in self._sized:
            reason = self._file.fallback_reason
            raise UsageError(f"{server.name} has no volume of a fixed size{reason and f': {reason}'}")
        size_bytes = parse_data_rate(re.sub(r"(?i)(?<=[kmg])$", "iB", text[:40]) + "/s")  # 256M is as in `df -h`
        if size_bytes is None:
            raise UsageError(f"expected a size such as 256M, got {text[:40]!r}")
        if size_bytes < (current_bytes := shutil.disk_usage(server.data_dir).total):
            raise UsageError(f"a volume cannot shrink, and that of {server.name} has {round(current_bytes / _MIB)}M")
        try:
            with closing(Namespaces(find_drill_keeper(self._lab.session.run_dir))) as namespaces:
                namespaces.resize_volume(server.node, size_bytes)
        except OSError as error:
            raise EnvironmentFailed(f"cannot grow the volume of {server.name}: {error.strerror}") from None
        return self.format([server])

    async def replace(self, server: ServerInfo) -> str:
        """End the server's disk faults. The reply is the same without any, so that it does not reveal them."""
        if server.node not in self._replaceable:
            raise UsageError(f"{server.name} has no volume of its own")
        if self._lab.view.nodes[server.node].process != "down":
            raise UsageError(f"{server.name} is running; stop it first")
        for number, fault in self._list_faults(server):
            await self._lab.execute(f"heal {number}")
            if others := tuple(node for node in fault.targets if node != server.node):
                await self._lab.execute(replace(fault, targets=others).canonical())
        return f"the files of {server.name} are now on a new volume"

    def describe_sync_fault(self, servers: Sequence[ServerInfo], path: str) -> str:
        """Return "MODE DELAY_US" for the newest fault that affects the syncs of a file, or ""."""
        owners = (server for server in servers if _holds_file(server, Path(path)))
        faults = [fault for server in owners for _, fault in self._list_faults(server) if fault.mode != "full"]
        return f"{faults[-1].mode} {faults[-1].delay_us}" if faults else ""

    def _list_faults(self, server: ServerInfo) -> list[tuple[int, model.Disk]]:
        view = self._lab.view
        faults = ((number, parse(active.fault.text, view.dialect)) for number, active in view.faults.items())
        return [
            (number, fault)
            for number, fault in faults
            if isinstance(fault, model.Disk) and server.node in fault.targets
        ]


def _holds_file(server: ServerInfo, path: Path) -> bool:
    return path.is_relative_to(os.path.realpath(server.data_dir))
