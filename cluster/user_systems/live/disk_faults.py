"""The supervisor's rules for the disk faults of servers: which can be injected, and what follows from an exit."""

from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.faults.fault_table import FaultTable
from cluster.runtime.platform import namespaces, sync_calls
from cluster.server_file.model import ServerFile
from cluster.user_systems.protocol.control import DiskErrorBeforeExit


def check_disk_fault(fault: model.Disk, file: ServerFile) -> None:
    """Raise `UsageError` unless the system and the server file allow `fault`."""
    for server in file.servers:
        if server.node not in fault.targets:
            continue
        table = f"[server.{server.group}]"
        if fault.mode != "full":
            reason = sync_calls.explain_unavailable()
            if reason or not server.has_disk_faults:
                reason = reason or f"add disk_faults = true to {table}"
                raise UsageError(f"cannot inject a disk fault into {server.name}: {reason}")
        elif not server.disk_bytes:
            reason = file.fallback_reason or namespaces.explain_unavailable()
            reason = reason or f'it has no volume; set disk_size in {table}, for example to "256MB"'
            raise UsageError(f"cannot fill the disk of {server.name}: {reason}")


class DiskExits:
    """Tracks the servers that exited after an injected disk error.

    Such an exit is correct: after a failed sync, a server cannot know what its files hold. The server is restarted when
    its disk works again, as after a `crash`, so that the final reads can show whether it has lost data.

    Attributes:
        errors: The disk error that preceded the exit of each server that is down.
    """

    def __init__(self, fault_table: FaultTable) -> None:
        self._fault_table = fault_table
        self.errors: dict[NodeId, DiskErrorBeforeExit] = {}
        self._awaiting_restart: set[NodeId] = set()
        self._first_exits: dict[tuple[NodeId, bool], str] = {}  # of each server, without and with a full disk

    def record_exit(self, error: DiskErrorBeforeExit, description: str) -> None:
        self._awaiting_restart.add(error.node)
        if not error.has_healed:  # such an exit is a warning instead of a note
            self._first_exits.setdefault((error.node, bool(error.full_fault_ids)), description)

    def record_start(self, node: NodeId) -> None:
        self.errors.pop(node, None)
        self._awaiting_restart.discard(node)

    def take_restartable(self) -> list[NodeId]:
        """Return the exited servers that no fault keeps down any longer. Each is returned once."""
        blocked = {
            node
            for fault in self._fault_table.active()
            if isinstance(fault.command, model.Disk) and fault.command.mode in ("fail", "full")
            for node in fault.targets
        }
        restartable = sorted(self._awaiting_restart - blocked)
        self._awaiting_restart &= blocked
        return [node for node in restartable if not self._fault_table.is_crashed(node)]

    def list_notes(self) -> list[str]:
        return list(self._first_exits.values())
