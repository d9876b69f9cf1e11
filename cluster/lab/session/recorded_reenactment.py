"""Reads what a re-enactment, or a saved script, needs from the recording of a lab."""

from collections.abc import Callable

from cluster.core.types import Micros
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.sim.reenactment.live_run import UsedEventFilter
from cluster.sim.reenactment.search import check_can_reenact, reenact
from cluster.sim.setup import Setup
from cluster.telemetry.events import Event, LabOpened, OpsCounted
from cluster.telemetry.history.history_line import HistoryLine


def read_used_events(recording: Recording) -> list[Event]:
    """Return the events that `LiveRun` takes."""
    last = recording.event_count - 1
    used = filter(UsedEventFilter(), recording.events(0, last))
    return [*used, recording.event(last)]


def add_needed_history(events: list[Event], recording: Recording) -> list[Event | HistoryLine]:
    """Add the client history if the events do not report the outages, as in a recording of 0.10.0 or the simulator."""
    if any(isinstance(event, OpsCounted) and event.service for event in events):
        return [*events]
    return [*events, *recording.history()]


def reenact_recording(recording: Recording, fault_id: int, on_progress: Callable[[str], None]) -> Setup:
    """Re-enact a recording around one fault, or the latest for 0. Raise `UsageError` if that is impossible."""
    lab = recording.event(0)
    assert isinstance(lab, LabOpened), "`Recording` checks the first event"
    check_can_reenact(lab)

    def load_trace(from_us: Micros, to_us: Micros) -> RecordedRun | None:
        return load_recorded_run(recording, (from_us, to_us)) if recording.has_trace else None

    events = add_needed_history(read_used_events(recording), recording)
    return reenact(events, fault_id=fault_id, load_trace=load_trace, on_progress=on_progress)
