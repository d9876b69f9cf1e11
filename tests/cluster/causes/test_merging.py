"""Merging the nodes' turn reports gives the trace that the simulator records for the same run."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cluster.causes.claims import TraceIncomplete
from cluster.causes.diagram import diagram
from cluster.causes.merging import Merger
from cluster.causes.recorded_run import RecordedRun
from cluster.causes.rendering import render
from cluster.causes.story import Story
from cluster.causes.why import why_turn
from cluster.core.errors import ProtocolError
from cluster.core.raft.messages import TimeoutNow
from cluster.core.raft.ready import Tick
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import FaultBegan, FreezeChanged, ProcessChanged
from cluster.telemetry.turn_reports import LossReport, Note, decode_turn_reports, encode_turn_reports, turn_note
from cluster.telemetry.turns import FIELDS, RECORD, GapCause, Turn
from tests.cluster.causes.reported import BEGAN, events, reports
from tests.cluster.causes.runs import CUT, leaders, played
from tests.cluster.telemetry.happened import opened

MANY = len(FIELDS)


def _merged(story: Story) -> Story:
    merged = Story()
    merger = Merger(merged.add, BEGAN)
    for event in events(story):
        merger.event(event)
    for node, body in reports(story, CUT.members):
        merger.reports(node, body)
    merger.settle(1 << 60)
    return merged


def _causes(story: Story, turn: Turn) -> list[str]:
    """Render a turn's causes without message ids, which depend on where the trace begins."""
    return [
        " ".join(word for word in render(claim).split() if not word.strip(",;:").startswith("m"))
        for claim in why_turn(story, turn)
    ]


def test_merged_trace_has_the_same_turns_and_causes() -> None:
    story = played(CUT)[0]
    merged = _merged(story)
    # Turns in the same microsecond are ordered only within a node.
    for node in CUT.members:
        told = [
            (turn.at_us, turn.took, turn.input, turn.changed, turn.reports)
            for turn in merged.turns_of(node, merged.steps)
        ]
        assert told == [
            (turn.at_us, turn.took, turn.input, turn.changed, turn.reports)
            for turn in story.turns_of(node, story.steps)
        ]
    assert len(merged.losses) == len(story.losses)
    assert [_causes(merged, turn) for turn in leaders(merged)] == [_causes(story, turn) for turn in leaders(story)]


class Harness:
    """A merger and the trace that it builds."""

    def __init__(self) -> None:
        self.story = Story()
        self.merger = Merger(self.story.add, BEGAN)

    def report(self, node: NodeId, *notes: Note | LossReport) -> None:
        self.merger.reports(node, encode_turn_reports(notes))

    def settle(self) -> Story:
        self.merger.settle(1 << 60)
        return self.story


def _send_note(at_us: Micros, to: NodeId) -> Note:
    return turn_note(BEGAN + at_us, 0, Tick(), (), [(to, TimeoutNow(1))])


@pytest.mark.parametrize("begins", [1, 3])
def test_message_to_a_dead_process_is_lost(begins: int) -> None:
    told = Harness()
    told.report("n1", _send_note(begins, "n2"))
    told.merger.event(ProcessChanged(BEGAN + 2, "n2", "down", 7, 1, "SIGKILL"))
    (lost,) = told.settle().losses
    assert (lost.why, lost.at_us) == ("down", max(begins, 2))


def test_freeze_adds_no_time_and_no_pause() -> None:
    told = Harness()
    told.merger.event(FreezeChanged(BEGAN + 10, True))
    told.merger.event(ProcessChanged(BEGAN + 11, "n1", "paused", 7, 1, "freeze"))
    told.merger.event(FaultBegan(BEGAN + 500, 1, "crash", "crash n2", "crash n2", ("n2",), 0, "me"))
    told.merger.event(FreezeChanged(BEGAN + 1_010, False))
    told.merger.event(ProcessChanged(BEGAN + 1_011, "n1", "up", 7, 1, "thaw"))
    told.report("n1", _send_note(1_020, "n2"))
    story = told.settle()
    assert [type(one.event) for one in story.happenings][:1] == [FaultBegan]
    assert not [
        one for one in story.happenings if isinstance(one.event, ProcessChanged) and one.event.state == "paused"
    ]
    assert story.turns[0].at_us == 20
    assert story.happenings[0].event.at_us == 10


def test_turn_from_before_tracing_is_reported_as_a_gap() -> None:
    told = Harness()
    told.report("n1", turn_note(BEGAN + 1, 0, RECORD, ("leader", *[1] * (MANY - 1))))
    (turn,) = told.settle().turns
    assert turn.took == RECORD
    assert why_turn(told.story, turn)[0] == TraceIncomplete(turn.step, "n1", GapCause.BEFORE_TRACE, 0, turn.step)


@pytest.mark.parametrize(
    "spoil", [lambda body: body[:-1], lambda body: body.replace(b"Tick", b"Tock"), lambda body: b"\x00"]
)
def test_corrupt_report_is_rejected(spoil: Callable[[bytes], bytes]) -> None:
    body = encode_turn_reports([_send_note(1, "n2")])
    assert decode_turn_reports(body)
    with pytest.raises(ProtocolError):
        decode_turn_reports(spoil(body))


def test_live_trace_drops_its_older_half_at_the_limit() -> None:
    story, whole = played(CUT)[0], _merged(played(CUT)[0])
    run = RecordedRun(opened(BEGAN, nodes=CUT.members), over=False, steps_max=800)
    for event in events(story):
        run.event(event)
    for node, body in reports(story, CUT.members):
        run.reports(node, body)
    for at_us in range(0, 4_000_000, 100_000):  # as in a live lab
        run.settle(BEGAN + at_us)
        first = run.story.turns[0].step if run.story.turns else 0
        assert run.played - first <= 800
    run.settle(1 << 60)
    assert len(run.story.turns) < len(whole.turns) / 2
    assert run.story.turns[-1] == whole.turns[-1]
    for node in CUT.members:
        assert run.story.process(node, run.played) == whole.process(node, run.played) == "up"
        for field in ("role", "term", "commit", "last_index", "durable_index"):
            assert run.story.value(node, field, run.played) == whole.value(node, field, run.played)
    rows = diagram(run.story)
    assert rows[-1].last == diagram(whole)[-1].last


def test_missed_reports_are_reported_as_gaps() -> None:
    run = RecordedRun(opened(BEGAN, nodes=CUT.members), over=True)
    assert run.gaps == ""
    run.reports("n1", encode_turn_reports([_send_note(1, "n2")]), missed=3)
    assert run.gaps.startswith("3 trace records")
