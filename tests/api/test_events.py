"""The translation of telemetry to public events, and the limit of the event log."""

import faultline
from cluster.core.types import SECOND
from cluster.telemetry import events as telemetry
from faultline._engine.events import EventTranslator
from faultline._events import EVENTS_KEPT, EventLog
from tests.tui import sample_views


def test_events_begin_with_what_happened_before_attaching():
    view = sample_views.healthy()
    events = EventTranslator(view).list_earlier_events()
    leaders = [event.node for event in events if isinstance(event, faultline.LeaderElected)]
    assert leaders == [term.node for term in view.leader_terms] != []
    assert {event.node for event in events if isinstance(event, faultline.NodeChanged)} == set(view.nodes)


def test_changed_fault_starts_only_once():
    view = sample_views.healthy()
    began = telemetry.FaultBegan(view.lab.at_us + SECOND, 4, "cut", "cut n1 | n2", "", ("n1", "n2"), 0, "me")
    expected = faultline.FaultStarted(time=1.0, id=4, command="partition n1 | n2", nodes=("n1", "n2"))
    assert EventTranslator(view).translate([began, began]) == [expected]


def test_slow_reader_learns_how_many_events_it_missed():
    log = EventLog()
    reader = log.follow()
    changed = next(reader)
    assert not changed.done()
    log.extend(faultline.FaultEnded(time=0, id=number) for number in range(EVENTS_KEPT + 3))
    assert changed.done()
    log.close()
    dropped, *kept = reader
    assert dropped == faultline.EventsDropped(time=0, count=3)
    assert [event.id for event in kept] == list(range(3, EVENTS_KEPT + 3))
