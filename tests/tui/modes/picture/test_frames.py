"""Compares what the moving picture draws with a rerun that observes the simulated nodes directly."""

import re
from functools import cache
from itertools import pairwise, permutations, product
from math import dist

import pytest
from hypothesis import strategies as st
from msgspec.structs import replace

from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft import messages as raft
from cluster.core.types import MS
from cluster.debugger.picture import node_states
from cluster.debugger.picture.clip import Clip, Footage
from cluster.debugger.picture.episodes import clip_episode, clip_rumour, find_newest_rumour
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION, Focus, Weight
from cluster.debugger.picture.frames import Film
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from tests.cluster.debugger.ground_truth import GroundTruth
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run
from tests.cluster.examples import given_examples
from tui.modes.picture.panes.nodes import describe_node
from tui.modes.picture.panes.picture import Drawing, Staging, render_frame
from tui.state import UiState
from tui.widgets.drawing.spans import width_of

pytestmark = pytest.mark.exhaustive

SCHEDULE = (
    "at 0.5 loss all 20% for 400ms",
    "at 0.6 rumor x",
    "at 1 pause leader for 600ms",
    "at 1.1 latency n2 40ms for 500ms",
    "at 1.8 crash leader for 700ms",
    "at 2 isolate n1,n2 for 600ms",
)
STORMY = Setup(seed=9, nodes=5, clients=1, steps=4_500, uniform_environment=True, fault_kinds=(), schedule=SCHEDULE)
LARGE = replace(STORMY, nodes=9, clients=0, schedule=("at 0.4 rumor x", "at 0.41 partition n1-n4 | rest"), steps=1_500)
NO_PRE_VOTE = replace(
    PARTITIONED, schedule=("at 0.5 set pre_vote off", "at 0.6 crash n5 for 100ms", "at 0.6 isolate n5")
)
SIZES = st.sampled_from([(58, 9), (80, 17), (118, 28), (198, 42)])


@cache
def observe(setup):
    truth = GroundTruth(setup)
    trace = traced_run(setup)[0]
    return Footage(trace, tuple(sorted(trace.nodes)), truth.times.__getitem__, 0, len(truth.times) - 1), truth


@st.composite
def frames(draw, protocols=(RAFT, RAFT, RUMOUR, SUSPICION)):
    run, truth = observe(draw(st.sampled_from([PARTITIONED, STORMY, LARGE, NO_PRE_VOTE])))
    rng = draw(st.randoms(use_true_random=True))
    first = rng.randrange(run.last_step - 400)
    footage = run._replace(first_step=first, last_step=first + rng.randint(1, 400))
    focus = Focus(rng.choice(protocols), rng.choice(run.nodes), find_newest_rumour(run.trace, run.last_step))
    clip = Clip(footage, focus, is_slow_motion=draw(st.booleans()))
    screen_s = rng.uniform(clip.screen_time(first), clip.screen_time(footage.last_step))
    return clip, Film(clip).frame_at(screen_s), truth


def lines_of(rows):
    return ["".join(text for text, _ in row) for row in rows]


def draw(frame, size, **staging):
    drawing = Drawing(frame, *size, Staging(**staging), ascii=False)
    return drawing, [line.ljust(size[0]) for line in lines_of(drawing.canvas.to_rows())]


def read_box(lines, box):
    return "\n".join(lines[y][box.columns.start : box.columns.stop] for y in box.rows)


def read_log(drawing, lines, node):
    """Return the text of each entry below a node's card, by the index at the start of its row."""
    columns = drawing.stage.boxes[node].columns
    cells = {
        int(row[1]): row[0][columns.start : columns.stop] for row in re.finditer(r"(?m)^#(\d+).*", "\n".join(lines))
    }
    return {index: " ".join(cell.split()) for index, cell in cells.items()}


def expected_labels(payload):
    match payload:
        case raft.RequestVote():
            return {"pre?" if payload.pre else "vote?"}
        case raft.RequestVoteResponse():
            return {("ok" if payload.pre else "yes") if payload.granted else "no"}
        case raft.AppendEntries():
            return {"entry" if payload.entries else "hb"}
        case raft.AppendEntriesResponse():
            return {"ack", "re"} if payload.accepted else {"nack"}
        case raft.InstallSnapshot() | raft.InstallSnapshotResponse():
            return {"snap", "ack"}
    return {"", "hb", "rumor"}


@given_examples(frames(), SIZES, ci=100, slow=300)
def test_every_drawn_message_and_loss_really_happened(sample, size):
    clip, frame, truth = sample
    drawing, lines = draw(frame, size)
    for message, (x, y), text in drawing.drawn:
        if "client" in message[:2]:
            continue
        assert any(is_message(message, flight, clip, frame, truth) for flight in frame.flights)
        cells = {(x + offset, y) for offset in range(len(text))}
        path = drawing.stage.find_path(message.source, message.target)
        assert cells & set(path)
        assert ("✗" in text) == message.is_lost
        if len(text) > 1:
            assert lines[y][x : x + len(text)] == text
            assert text.strip("◀▶✗ ") in message.label.wordings
            assert not any(a in box.columns and b in box.rows for box in drawing.stage.boxes.values() for a, b in cells)
            lane = [a for a, b in path if b == y]
            assert ("◀" if lane[0] < lane[-1] else "▶") not in text


def is_message(message, flight, clip, frame, truth):
    real = truth.messages.get(flight.sent.number)
    if real is None or (real.sender, real.receiver) != message[:2] or real.turn.step > frame.step:
        return False
    label = message.label.wordings[-1]
    if label not in expected_labels(real.payload) and (label or clip.is_slow_motion):
        return False
    if message.is_lost:
        return real.received is None and real.lost_step <= frame.step
    is_stretched = clip.is_slow_motion and real.received is not None and flight.label.weight is not Weight.BACKGROUND
    return not is_stretched or real.is_pending_after(frame.step)


@given_examples(frames(), SIZES, ci=30, slow=100)
def test_paths_are_unbroken_join_their_nodes_and_never_move(sample, size):
    clip, frame, _ = sample
    stage = draw(frame, size)[0].stage
    last_frame = Film(clip).frame_at(clip.end_s)
    last_stage = draw(last_frame, size)[0].stage
    for a, b in permutations(stage.boxes, 2):
        path = stage.find_path(a, b)
        if frame.groups == last_frame.groups:
            assert (stage.boxes[a], path) == (last_stage.boxes[a], last_stage.find_path(a, b))
        assert all(dist(*step) == 1 for step in pairwise(path))
        assert not any(x in box.columns and y in box.rows for box in stage.boxes.values() for x, y in path[1:-1])
        if path and frame.focus.protocol != RUMOUR:  # the leaves of a tree may share an arrow
            for node, end in ((a, path[0]), (b, path[-1])):
                assert min(dist(end, cell) for cell in product(*stage.boxes[node])) <= 1


@given_examples(frames((RAFT,)), SIZES, ci=60, slow=200)
def test_every_message_in_flight_is_drawn_or_counted(sample, size):
    clip, frame, truth = sample
    pending = {
        real.id
        for real in truth.messages.values()
        if real.turn.step > clip.footage.first_step
        and real.is_pending_after(frame.step)
        and not isinstance(real.payload, GossipMessage)
    }
    on_screen = {flight.sent.number for flight in (*clip.flights, *clip.omitted) if flight.is_visible(frame.screen_s)}
    assert pending <= on_screen
    drawing, lines = draw(frame, size)
    text = "\n".join(lines)
    lost = [
        real
        for real in truth.messages.values()
        if real.turn.step > clip.footage.first_step and real.lost_step and real.lost_step <= frame.step
    ]
    if clip.is_slow_motion:
        assert frame.lost_count == sum(not isinstance(real.payload, GossipMessage) for real in lost)
    left_out = re.search(r"(\d+) messages? not drawn", text)
    assert len(drawing.drawn) + (int(left_out[1]) if left_out else 0) == len(frame.flights)
    assert left_out or ("some messages hidden" in text) == bool(clip.omitted)


@given_examples(frames((RAFT,)), ci=100, slow=300)
def test_timers_terms_votes_and_logs_are_those_of_the_nodes(sample):
    _, frame, truth = sample
    assert truth.times[frame.step] <= frame.at_us <= truth.times[min(frame.step + 1, truth.steps)]
    drawing, lines = draw(frame, (198, 42))
    for node in frame.nodes:
        turns = truth.turns_until(node.node, frame.step)
        if not turns or node.process != "up":
            assert node.timer_us is None
            continue
        real = turns[-1].after
        card = read_box(lines, drawing.stage.boxes[node.node])
        assert f"{node.node} term {real.term} " in card
        for index, entry in read_log(drawing, lines, node.node).items():
            if index <= len(real.terms):
                assert entry == f"term {real.terms[index - 1]}" + " ✓" * (index <= real.commit)
            else:
                assert entry in ("", "empty", f"ends at #{len(real.terms)}")
        assert (node.role, node.vote, node.commit) == (real.role, real.vote or "", real.commit)
        assert tuple(map(node.log.term_at, range(1, node.log.last_index + 1))) == real.terms
        if real.role in ("precandidate", "candidate"):
            assert dict(node.responses) == {voter: vote for voter, vote in real.votes.items() if voter != node.node}
            votes = 1 + sum(vote for voter, vote in real.votes.items() if voter != node.node)
            assert card.count("■") == votes or f"{votes} vote" in card
        timer = describe_node(frame, node).timer
        if real.role == "leader":
            assert timer is None
        elif truth.turns[node.node][-1].step > frame.step:
            now_us = turns[-1].local_us + frame.at_us - turns[-1].at_us
            left_us = max(0, real.election_due_us - now_us)
            assert timer == min(1, left_us / frame.timer_max_us)
            assert real.role != "follower" or f" {left_us // MS} ms" in card


@given_examples(frames((RUMOUR, SUSPICION)), ci=50, slow=150)
def test_rumors_and_suspicions_are_those_of_the_nodes(sample):
    _, frame, truth = sample
    drawing, lines = draw(frame, (198, 42))
    for node in (node.node for node in frame.nodes if node.process == "up"):
        real = truth.turns_until(node, frame.step)[-1].gossip
        card = read_box(lines, drawing.stage.boxes[node])
        if frame.focus.protocol == RUMOUR:
            assert ("◉ has rumor" in card) == real.has_rumour("x")
        elif frame.focus.peer in real.monitors:
            assert ("SUSPECTS" in card) == real.suspects(frame.focus.peer)


@given_examples(frames(), st.integers(1, 200), st.integers(1, 45), ci=30, slow=100)
def test_picture_fits_any_pane_in_ascii(sample, width, height):
    rows = render_frame(sample[1], UiState(ascii=True), width, height)
    assert len(rows) <= height
    assert all(width_of(row) <= width for row in rows)
    assert "".join(lines_of(rows)).isascii()


def test_election_replay_runs_from_the_partition_to_the_first_commit():
    run, _ = observe(PARTITIONED)
    won = election_wins(run.trace)[1]
    film = Film(clip_episode(run, won.step))
    story = "; ".join(note.text for note in film.notes)
    n = won.node
    assert re.search(
        rf"partition .*{n} times out; {n}'s pre-vote request to .*votes for {n}.*{n} becomes leader.*{n} commits",
        story,
    )
    votes = [flight for flight in film.clip.flights if flight.label.weight is Weight.VOTE]
    assert len(votes) >= 12
    assert min(flight.arrived_s - flight.began_s for flight in votes) == pytest.approx(1.2)
    lost = next(flight for flight in votes if flight.lost)
    drawing, lines = draw(film.frame_at(lost.ended_s), (120, 25))
    ends = (lost.sent.sender, lost.sent.receiver)
    (x, _), text = next((at, text) for message, at, text in drawing.drawn if message[:2] == ends)
    assert "✗" in text
    assert "pre" in text
    (wall,) = drawing.stage.walls
    assert "".join(read_box(lines, wall).split()) == "PARTITION"
    assert min(abs(x + text.index("✗") - column) for column in wall.columns) <= 2


@pytest.mark.parametrize("size", [(60, 17), (198, 42)], ids=["tree", "cards"])
def test_rumor_arrows_are_the_deliveries_so_far(size):
    run, truth = observe(LARGE)
    film = Film(clip_rumour(run, find_newest_rumour(run.trace, run.last_step)))
    learned = [next((turn for turn in turns if turn.gossip.has_rumour("x")), None) for turns in truth.turns.values()]
    deliveries = [real for real in truth.messages.values() if any(turn and real.received is turn for turn in learned)]
    assert len(deliveries) >= 3
    for real in deliveries:
        for screen_s, has_arrived in ((0, False), (film.clip.end_s, True)):
            drawing, lines = draw(film.frame_at(screen_s), size)
            x, y = drawing.stage.find_path(real.sender, real.receiver)[-1]
            assert (lines[y][x] in "▶▼") == has_arrived


@pytest.mark.parametrize("setup", [STORMY, NO_PRE_VOTE])
def test_every_timeout_has_a_note(setup):
    run, truth = observe(setup)
    noted = [(note.step, note.text) for note in Film(Clip(run, Focus())).notes if "times out" in note.text]
    expired = [turn for turns in truth.turns.values() for turn in turns if turn.timer_expired]
    assert any(turn.before.role == turn.after.role for turn in expired)
    assert noted == sorted((turn.step, f"{turn.node} times out") for turn in expired)


def test_overlapping_films_list_each_note_once():
    run, _ = observe(PARTITIONED)
    film = None
    for last in range(200, 1_401, 200):
        film = Film(
            Clip(run._replace(first_step=max(0, last - 500), last_step=last), Focus(), is_slow_motion=False), film
        )
    assert film.notes == Film(Clip(run._replace(last_step=1_400), Focus(), is_slow_motion=False)).notes


def test_timer_follows_a_slowed_clock():
    run, _ = observe(PARTITIONED)
    slowed = RunTrace(run.trace.protocols)
    for turn in run.trace.turns:  # as with `pace 1/10`
        late_us = 9 * turn.at_us
        changed = [replace(c, after=c.after + late_us) if c.field == "election_due_us" else c for c in turn.changed]
        slowed.add(
            replace(turn, at_us=10 * turn.at_us, changed=tuple(changed), clock_offset_us=turn.clock_offset_us - late_us)
        )
    won = election_wins(run.trace)[1]
    for step in range(won.step - 100, won.step):
        at_us = run.time_of_step(step)
        expected = node_states.read_raft_state(run.trace, won.node, step, at_us).timer_us
        assert node_states.read_raft_state(slowed, won.node, step, 10 * at_us).timer_us == expected
