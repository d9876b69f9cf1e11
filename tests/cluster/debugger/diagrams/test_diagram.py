"""The rows of a diagram contain every message once, in causal order, and an election is easy to follow."""

import msgspec
import pytest

from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.diagrams.diagram import Diagram, build_rows
from cluster.debugger.diagrams.diagram_rows import (
    BROADCAST,
    EXTERNAL_EVENT,
    FOLD,
    LOCAL_EVENT,
    LOSS,
    MESSAGE,
    RESPONSES,
    DiagramRow,
    count_messages,
)
from cluster.debugger.diagrams.folding import rows_between
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.tracing.input_kinds import (
    APPEND,
    GOSSIP,
    PRE_VOTE,
    PRE_VOTE_RESPONSE,
    REQUEST_VOTE,
    VOTE_RESPONSE,
)
from cluster.telemetry.tracing.turns import ExternalEvent
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run

pytestmark = pytest.mark.exhaustive

RUNS = [PARTITIONED, *(Setup(seed=seed, steps=3_000) for seed in range(8))]


def expand_folds(rows: tuple[DiagramRow, ...]) -> list[DiagramRow]:
    """Return all rows, with folds expanded."""
    return [one for row in rows for one in (row.folded_rows or (row,))]


@pytest.fixture(scope="module", params=RUNS, ids=lambda setup: f"seed {setup.seed}")
def trace(request: pytest.FixtureRequest) -> RunTrace:
    return traced_run(request.param)[0]


def test_every_received_or_lost_message_is_in_one_row(trace: RunTrace) -> None:
    rows = build_rows(trace)
    held = [number for row in expand_folds(rows) for number in row.messages]
    ended = [turn.trigger for turn in trace.turns if turn.sender] + [lost.number for lost in trace.losses]
    assert sorted(held) == sorted(ended)
    assert sum(row.message_count for row in rows) == len(ended)
    counts = [count_messages(row) for row in rows]
    assert sum(kinds.total() for kinds, _ in counts) == len(ended)
    assert sum(lost for _, lost in counts) == len(trace.losses)


def test_no_message_is_left_out_wherever_the_trace_ends(trace: RunTrace) -> None:
    growing = RunTrace(PROTOCOLS)
    diagram = Diagram(growing)
    for record in sorted([*trace.events, *trace.turns, *trace.losses], key=lambda one: one.step)[:600]:
        growing.add(record)
        rows = diagram.rows()
        received = sum(1 for turn in growing.turns if turn.sender)
        assert sum(row.message_count for row in rows) == received + len(growing.losses), record.step
        assert [row.at_us for row in rows] == sorted(row.at_us for row in rows), record.step


def test_cause_is_above_its_effect(trace: RunTrace) -> None:
    """Gossip is excluded, because it is counted in any row that has room."""
    rows = expand_folds(
        tuple(row for row in build_rows(trace) if row.kind != FOLD or any(one.turns for one in row.folded_rows))
    )
    place = {id(turn): at for at, row in enumerate(rows) for turn in row.turns if turn.input_kind != GOSSIP}
    compared = 0
    for turn in trace.turns:
        cause = trace.cause_of(turn)
        if cause is not None and id(turn) in place and id(cause) in place:
            compared += 1
            assert place[id(cause)] < place[id(turn)], (cause.step, turn.step)
    assert compared > 100
    for node in {turn.node for turn in trace.turns}:
        own = [place[id(turn)] for turn in trace.turns_of(node, trace.last_step) if id(turn) in place]
        assert own == sorted(own)


def test_rows_are_in_time_order(trace: RunTrace) -> None:
    times = [row.at_us for row in build_rows(trace)]
    assert times == sorted(times)


def test_election_has_one_row_per_phase() -> None:
    trace = traced_run(msgspec.structs.replace(PARTITIONED, schedule=()))[0]
    told = [(row.kind, *count_messages(row)[0]) for row in build_rows(trace)]
    assert told[2:8] == [
        (LOCAL_EVENT,),
        (BROADCAST, PRE_VOTE),
        (RESPONSES, PRE_VOTE_RESPONSE),
        (BROADCAST, REQUEST_VOTE),
        (RESPONSES, VOTE_RESPONSE),
        (BROADCAST, APPEND),
    ]


def test_faults_and_losses_have_rows_of_their_own() -> None:
    rows = build_rows(traced_run(PARTITIONED)[0])
    assert {row.kind for row in rows} == {MESSAGE, BROADCAST, RESPONSES, LOSS, LOCAL_EVENT, EXTERNAL_EVENT, FOLD}
    assert len(rows) < 40


def test_deciding_vote_is_below_an_earlier_lost_vote() -> None:
    trace = traced_run(msgspec.structs.replace(PARTITIONED, schedule=()))[0]
    won = election_wins(trace)[0]
    dropped = msgspec.structs.replace(PARTITIONED, schedule=(), overrides=(f"before {won.step} drop m{won.trigger}",))
    rows = [row for row in build_rows(traced_run(dropped)[0]) if row.message_kind == VOTE_RESPONSE]
    assert [row.kind for row in rows] == [MESSAGE, LOSS, RESPONSES]
    assert [[turn.change("role") is not None for turn in row.turns] for row in rows] == [[False], [], [True, False]]


def test_consecutive_first_starts_share_a_row() -> None:
    """The processes of a live cluster start one after another."""
    trace = RunTrace(PROTOCOLS)
    for step, node in enumerate(("n2", "n1", "n3"), 1):
        trace.add(ExternalEvent(step, ProcessChanged(step * 1_000, node, "up", 7, 1, "started")))
    trace.add(ExternalEvent(4, ProcessChanged(9_000, "n2", "down", 7, 1, "SIGKILL")))
    trace.add(ExternalEvent(5, ProcessChanged(9_500, "n2", "up", 8, 2, "started")))
    assert [(row.step, row.last_step, len(row.events)) for row in build_rows(trace)] == [
        (1, 3, 3),
        (4, 4, 1),
        (5, 5, 1),
    ]


def test_incremental_rows_match_those_of_the_complete_trace(trace: RunTrace) -> None:
    growing = RunTrace(PROTOCOLS)
    picture = Diagram(growing)
    records = sorted([*trace.events, *trace.turns, *trace.losses], key=lambda one: one.step)
    for number, record in enumerate(records):
        growing.add(record)
        if number % 37 == 0:
            picture.rows()
    assert [shown(row) for row in picture.rows()] == [shown(row) for row in build_rows(trace)]


def shown(row: DiagramRow) -> tuple[object, ...]:
    return (
        row.kind,
        row.step,
        row.last_step,
        row.messages,
        [turn.step for turn in row.turns],
        [shown(one) for one in row.folded_rows],
    )


def test_step_range_counts_only_its_own_messages(trace: RunTrace) -> None:
    first, last = 600, 1_100
    rows = rows_between(build_rows(trace), first, last)
    assert all(first <= one.last_step and one.step <= last for row in rows for one in (row, *row.folded_rows))
    inside = {
        number
        for row in expand_folds(build_rows(trace))
        if row.last_step >= first and row.step <= last
        for number in row.messages
    }
    assert sum(row.message_count for row in rows) == len(inside)
