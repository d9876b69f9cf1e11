"""Keeps a lab's *milestones*: the faults, elections, outages and other rare events from which it can be re-enacted.

The supervisor writes them as a recording in the run directory. A dashboard therefore holds none in memory, and has
them all even if it attached late or was suspended. A healthy lab adds nothing to the file.
"""

from pathlib import Path
from typing import Final

from cluster.core.errors import UsageError
from cluster.lab.session.journal import Journal
from cluster.sim.reenactment.live_run import UsedEventFilter
from cluster.telemetry import events as e

_FILE_NAME: Final = "milestones.rec"
FILE_BYTES_MAX: Final = 16 << 20  # about 300,000 events, which a re-enactment reads into memory


class MilestoneJournal(Journal):
    """Writes the milestones. It removes a file that it cannot continue, which would pass for a run without faults."""

    def __init__(self, run_dir: Path) -> None:
        path = run_dir / _FILE_NAME
        super().__init__(str(path), lambda _reason: path.unlink(missing_ok=True), FILE_BYTES_MAX)
        self._is_used = UsedEventFilter()

    def write(self, event: e.Event) -> None:
        if isinstance(event, e.CheckStatusChanged) and event.state != "violated":
            return  # a passing check reports its progress periodically
        if self._is_used(event):
            super().write(event)
        # The operator can ask for the file as soon as the screen shows one of these.
        if isinstance(event, e.LabOpened | e.FaultBegan | e.FaultEnded | e.CommandDone | e.OpsCounted):
            self.flush()


def find_milestones(run_dir: Path) -> str:
    """Return the path of a running lab's milestones. Raise `UsageError` if it has none."""
    if not run_dir.exists():
        raise UsageError("the lab has stopped, and its events are gone: to keep them, use --record")
    path = run_dir / _FILE_NAME
    if not path.exists():
        raise UsageError("this lab's events were not kept (too many, or an older release): start a new lab")
    return str(path)
