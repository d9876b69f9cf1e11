"""Applies disk faults to a server, and observes their effects.

`slow`, `hang` and `fail` act on the syncs of all the server's processes, whichever file they name. Delays are in real
time, because a server's clock also runs during a freeze. `full` adds a *filler* file to the server's volume.

The kernel does not report a write that found no space, so only the server's log or exit shows such a write.
"""

import asyncio
import errno
import re
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.core.types import SECOND, Micros
from cluster.faults.plan import FaultPlan, NodeFault, compose
from cluster.runtime.platform.sync_calls import SyncCall, SyncListener
from cluster.runtime.platform.volumes import fill_volume
from cluster.server_file.model import Server
from cluster.user_systems.protocol import control
from cluster.user_systems.router.loop import Router

FILLER_NAME: Final = "faultline-filler"
_NO_SPACE: Final = re.compile("no space left on device|ENOSPC", re.IGNORECASE)  # allow(prose): a server's error text
_EXIT_DELAY_MAX_US: Final[Micros] = 10 * SECOND  # a disk error does not explain an exit that comes later than this
# A server whose write failed just before `full` ended needs a moment to exit. Any later exit is a crash.
_HEALED_EXIT_DELAY_MAX_US: Final[Micros] = SECOND


class ServerDisk:
    """The disk of one server, across its restarts."""

    def __init__(self, server: Server, router: Router) -> None:
        self._server = server
        self._router = router
        self._filler = Path(router.spec.volumes_dir, server.node, FILLER_NAME)
        self._sync_fault = NodeFault(server.node)  # the combination of all but `full`
        self._sync_fault_ids: set[int] = set()
        self._full_fault_ids: set[int] = set()
        self._effective_ids: set[int] = set()
        self._listener: SyncListener | None = None
        self._waiting: dict[int, tuple[SyncCall, Micros]] = {}  # by thread, with the time at which the call began
        self._timer: asyncio.TimerHandle | None = None
        # Until these lab times, an exit is attributed to a failed sync, to the filler, and to a logged lack of space.
        self._failed_until_us: Micros = 0
        self._filled_until_us: Micros = 0
        self._no_space_until_us: Micros = 0

    def set_faults(self, plans: dict[int, FaultPlan]) -> None:
        """Replace the faults with those that `plans` have for this server. The keys are fault IDs."""
        node = self._server.node
        faults = {number: fault for number, plan in plans.items() for fault in plan.nodes if fault.node == node}
        self.tick()
        self._set_full({number for number, fault in faults.items() if fault.disk == "full"})
        self._sync_fault_ids = faults.keys() - self._full_fault_ids
        others = (faults[number] for number in self._sync_fault_ids)
        self._sync_fault = compose([FaultPlan(nodes=(NodeFault(node), *others))]).nodes[0]
        self._finish_due_calls()
        self.tick()

    def take_effective_faults(self) -> set[int]:
        """Return the IDs of the faults that have had an effect since the previous call."""
        effective, self._effective_ids = self._effective_ids, set()
        return effective

    def tick(self) -> None:
        if self._full_fault_ids and self._filler.exists():
            self._filled_until_us = self._router.clock.lab_us + _HEALED_EXIT_DELAY_MAX_US

    # ---- the server's process ---------------------------------------------------------------------------------------

    def connect(self, sync_listener: int | None) -> None:
        if sync_listener is not None:
            self._listener = SyncListener(sync_listener)
            # Not `watch_readable`: the server waits for each call, and the rest of the router has nothing to do.
            self._router.loop.add_reader(self._listener.fileno(), self._receive_call, self._listener)

    def record_log_line(self, line: str) -> None:
        if self._server.disk_bytes and _NO_SPACE.search(line):
            self._effective_ids |= self._full_fault_ids
            if not self._filled_until_us:  # otherwise the line may be about the filler, even after healing
                self._no_space_until_us = self._router.clock.lab_us + _EXIT_DELAY_MAX_US

    def disconnect(self) -> None:
        """Forget the process that has exited. If a disk error can explain the exit, report that to the supervisor."""
        if self._listener is not None:
            self._router.loop.remove_reader(self._listener.fileno())
            self._listener.close()
            self._listener = None
            self._waiting.clear()
        self.tick()
        now_us = self._router.clock.lab_us
        has_failed_sync = now_us < self._failed_until_us
        is_injected = has_failed_sync or now_us < self._filled_until_us
        if is_injected or now_us < self._no_space_until_us or self._has_no_space():
            fault_ids = frozenset(() if has_failed_sync else self._full_fault_ids)
            has_healed = is_injected and not has_failed_sync and not fault_ids
            self._router.outbox.send(control.DiskErrorBeforeExit(self._server.node, is_injected, fault_ids, has_healed))
        self._failed_until_us = self._filled_until_us = self._no_space_until_us = 0

    # ---- slow, hang and fail ----------------------------------------------------------------------------------------

    def _receive_call(self, listener: SyncListener) -> None:
        call = listener.receive()
        if call is None:
            return
        if not self._sync_fault_ids or not call.waits_for_disk():
            listener.finish(call)
            return
        self._router.clock.update()
        # If a signal has restarted the thread's call, its delay continues.
        _, began_us = self._waiting.get(call.thread, (call, self._router.clock.machine_us))
        self._waiting[call.thread] = (call, began_us)
        self._finish_due_calls()

    def _finish_due_calls(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._listener is None or not self._waiting:
            return
        self._effective_ids |= self._sync_fault_ids
        if self._sync_fault.disk == "hang":
            return
        clock = self._router.clock
        clock.update()
        delay_us = self._sync_fault.disk_delay_us
        for call, began_us in list(self._waiting.values()):  # oldest first
            if (wait_us := began_us + delay_us - clock.machine_us) > 0:
                self._timer = self._router.loop.call_later(max(0.001, wait_us / SECOND), self._finish_due_calls)
                return
            del self._waiting[call.thread]
            if self._sync_fault.disk == "fail":
                self._listener.finish(call, errno.EIO)
                self._failed_until_us = clock.lab_us + _EXIT_DELAY_MAX_US
            else:
                self._listener.finish(call)

    # ---- full -------------------------------------------------------------------------------------------------------

    def _set_full(self, fault_ids: set[int]) -> None:
        try:
            if fault_ids - self._full_fault_ids:  # only a new fault takes the space that deleting files has freed
                fill_volume(self._filler)
            elif self._full_fault_ids and not fault_ids:
                self._filler.unlink(missing_ok=True)
        except OSError as error:
            text = f"cannot {'fill' if fault_ids else 'free'} the volume of {self._server.name}: {error.strerror}"
            self._router.outbox.report_problem(self._server.node, "filler", text, control.ProblemKind.WARNING)
        self._full_fault_ids = fault_ids

    def _has_no_space(self) -> bool:
        with suppress(OSError):
            if self._server.disk_bytes:
                usage = shutil.disk_usage(self._filler.parent)
                return usage.free < usage.total / 100  # a server may undo its last write before it exits
        return False
