"""Detects when a node has finished processing its input, so that the `step` command can pause it again.

The user runs `step` while all nodes are paused. It delivers one message and resumes only the receiver.

A node is *quiescent* if two consecutive samples show that it is idle: its stdin and stdout pipes are empty, no thread
is runnable, and no thread has run between the samples. One sample is not enough, because it can be taken after one
thread has signalled another but before that other thread wakes up.
"""

from __future__ import annotations

from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.external.router.pipes import NodePipes, count_unread_bytes
from cluster.external.router.process_groups import Activity, find_members, measure_activity
from cluster.runtime.platform.processes import REPORTS_THREAD_STATES

TIMEOUT_US: Final[Micros] = 1 * SECOND
# On a system that does not report thread states, a runnable thread that waits for a CPU looks idle, so the samples must
# be further apart.
SAMPLE_INTERVAL_US: Final[Micros] = 2 * MS if REPORTS_THREAD_STATES else 30 * MS


class QuiescenceWait:
    """Waits for one node to become quiescent. Call `poll` whenever the time reaches the attribute `due_us`.

    `request` is the ID of the control request that started the wait. The caller needs it to send the response.
    """

    def __init__(self, request: int, pipes: NodePipes, now_us: Micros) -> None:
        self.request = request
        self.due_us = now_us
        self.deadline_us = now_us + TIMEOUT_US
        self._pipes = pipes
        self._processes = find_members([pipes.pid])[pipes.pid]
        self._previous: Activity | None = None

    def poll(self, now_us: Micros) -> bool:
        """Take a sample, and return whether the node is quiescent or has disconnected."""
        pipes = self._pipes
        if not pipes.is_connected:
            return True
        self.due_us = now_us + SAMPLE_INTERVAL_US
        has_pending_io = pipes.unread_input(now_us)[0] or count_unread_bytes(pipes.stdout)
        activity = None if has_pending_io else measure_activity(self._processes)
        is_quiescent = activity is not None and not activity.is_running and activity == self._previous
        self._previous = activity
        return is_quiescent
