"""The translation of telemetry to public events, and the limit of the event log."""

from __future__ import annotations

import faultline
from cluster.core.types import SECOND
from cluster.telemetry import events as telemetry
from faultline._events import EVENTS_KEPT, EventLog
from tests.tui import sample_views


def test_log_begins_with_what_happened_before_attaching():
    view = sample_views.healthy()
    log = EventLog(view)
    events = [log.read(position)[0] for position in range(log.total)]
    leaders = [event.node for event in events if isinstance(event, faultline.LeaderElected)]
    assert leaders == [term.node for term in view.leader_terms] != []
    assert {event.node for event in events if isinstance(event, faultline.NodeChanged)} == set(view.nodes)


def test_changed_fault_starts_only_once():
    view = sample_views.healthy()
    log = EventLog(view)
    position = log.total
    began = telemetry.FaultBegan(view.lab.at_us + SECOND, 4, "cut", "cut n1 | n2", "", ("n1", "n2"), 0, "me")
    log.feed([began, began])
    expected = faultline.FaultStarted(time=1.0, id=4, command="partition n1 | n2", nodes=("n1", "n2"))
    assert log.read(position) == (expected, log.total)


def test_slow_reader_learns_how_many_events_it_missed():
    log = EventLog(sample_views.healthy())
    position = log.total
    log.feed(telemetry.FaultEnded(0, number, "healed", "") for number in range(EVENTS_KEPT + 3))
    dropped, position = log.read(position)
    assert (type(dropped), dropped.count) == (faultline.EventsDropped, 3)
    assert log.read(position)[0].id == 3
