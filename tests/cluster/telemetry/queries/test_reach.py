"""A rumour's reach when reports are late, missing or repeated, as they can be in a live lab."""

from itertools import permutations

from cluster.telemetry.events import NodeAdded, RumourLearned
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.reach import UNKNOWN_SENDER, Absence, measure_reach
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import opened, process, up

LAB = fold_all(EMPTY, [opened(), *up("n1", "n2", "n3")])


def told(sender, node, at_us):
    return RumourLearned(node, at_us, "rumour/0", "n1", 1, sender, "tea")


def measure(*events):
    view = fold_all(LAB, events)
    reach = measure_reach(view, view.rumours[0])
    return {node: reach.deliveries[index].sender for node, index in reach.holders.items()}, reach.missing


def test_order_of_reports_does_not_matter():
    for events in permutations([told("n1", "n1", 100), told("n1", "n2", 121), told("n2", "n3", 120)]):
        assert measure(*events) == ({"n1": "", "n2": "n1", "n3": "n2"}, {})


def test_sender_without_a_report_has_the_rumour_until_it_crashes():
    events = [told("n1", "n1", 100), told("n2", "n3", 120)]
    assert measure(*events) == ({"n1": "", "n2": UNKNOWN_SENDER, "n3": "n2"}, {})
    assert measure(*events, process("n2", "down", 130)) == ({"n1": "", "n3": "n2"}, {"n2": Absence.DOWN})


def test_report_of_a_crashed_process_does_not_count_for_the_next():
    events = [told("n1", "n1", 100), process("n2", "down", 130), process("n2", "up", 140, 2), told("n1", "n2", 120)]
    assert measure(*events)[1]["n2"] is Absence.NOT_YET
    assert measure(*events, told("n1", "n2", 150))[0]["n2"] == "n1"


def test_added_node_counts_and_keeps_its_first_sender():
    events = [told("n1", "n1", 100), told("n1", "n2", 110), NodeAdded(200, "n4")]
    assert "n4" in measure(*events)[1]
    assert measure(*events, told("n2", "n4", 210), told("n1", "n4", 220))[0]["n4"] == "n2"


def test_endless_restarts_take_bounded_memory():
    events = [told("n1", "n1", 100)]
    for epoch in range(2, 50):
        at_us = 100 * epoch
        events += [process("n2", "down", at_us), process("n2", "up", at_us + 1, epoch), told("n1", "n2", at_us + 2)]
    (rumour,) = fold_all(LAB, events).rumours
    assert max(len(rumour.learned_late), len(rumour.crashes["n2"])) < 10
    assert "n2" in measure(*events)[0]
