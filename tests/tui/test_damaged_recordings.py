"""Bit flips and impossible events in recordings: damage is reported, and every pane renders in bounded memory."""

import random
import re
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.lab.session.journal import Journal
from cluster.lab.session.recording import Recording
from cluster.lab.session.recording_format import CURRENT_HEADER
from cluster.net.framing import HEADER_BYTES
from cluster.net.wire import CONTROL
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.telemetry.control import EventBatch
from cluster.telemetry.events import Event, NodeState, PeerProgress, RumourLearned, SupervisorTick
from cluster.telemetry.fold import fold_all
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import opened, state, up
from tests.tui.every_screen import SIZES, peak_rss_bytes, render_all_panes

pytestmark = pytest.mark.exhaustive

each_flip_count = pytest.mark.parametrize("flips", [50, pytest.param(250, marks=pytest.mark.slow)])
MEMORY_BYTES_MAX = 150 * 1024 * 1024


def damage_note(path: Path) -> str:
    """Open the recording. Return its damage note or the error message, or "" if it is intact."""
    try:
        recording = Recording(str(path))
    except UsageError as error:
        return str(error)
    recording.close()
    return recording.damage_warning


@pytest.fixture(scope="module")
def trace() -> tuple[Event | HistoryLine, ...]:
    records: list[Event | HistoryLine] = []
    schedule = ("at 0.6 cut leader | rest for 600ms", "at 0.8 pause followers.1 for 300ms", "at 1.5 crash n2 for 300ms")
    run(
        Setup(seed=4, nodes=3, schedule=schedule, steps=1_500, uniform_environment=True, clients=2, think_us=20_000),
        records.append,
    )
    return tuple(records)


@each_flip_count
def test_flipped_bit_is_reported(tmp_path: Path, trace: tuple[Event | HistoryLine, ...], flips: int) -> None:
    path = tmp_path / "whole.flt"
    journal = Journal(str(path), pytest.fail)
    for count, event in enumerate(trace):
        journal.write_history(event) if isinstance(event, HistoryLine) else journal.write(event)
        if count % 40 == 0:
            journal.flush()
    journal.close()
    whole, rng = path.read_bytes(), random.Random(1)
    assert damage_note(path) == ""
    for _ in range(flips):
        at = rng.randrange(8 * len(CURRENT_HEADER), 8 * len(whole))
        path.write_bytes(flip_bit(whole, at))
        assert re.search("damaged frames skipped: 1, the first at offset|playback stops there", damage_note(path)), at


@each_flip_count
def test_recording_without_checksums_renders_after_a_bit_flip(
    tmp_path: Path, trace: tuple[Event | HistoryLine, ...], flips: int
) -> None:
    events = [event for event in trace if not isinstance(event, HistoryLine)]
    frames = [CONTROL.encode(EventBatch(tuple(events[at : at + 20]))) for at in range(0, len(events), 20)]
    whole, rng, path = CURRENT_HEADER + b"".join(frames), random.Random(2), tmp_path / "old.flt"
    before = peak_rss_bytes()
    for number in range(flips):
        path.write_bytes(flip_bit(whole, rng.randrange(8 * (len(CURRENT_HEADER) + len(frames[0])), 8 * len(whole))))
        recording = Recording(str(path))
        render_all_panes(fold_all(EMPTY, recording.events(0, recording.event_count)), SIZES[number % len(SIZES)])
        recording.close()
    assert peak_rss_bytes() - before < MEMORY_BYTES_MAX


def flip_bit(data: bytes, bit: int) -> bytes:
    damaged = bytearray(data)
    damaged[bit // 8] ^= 1 << bit % 8
    return bytes(damaged)


# ---- impossible events ----------------------------------------------------------------------------------------------

LATE_US = 1 << 41
RUMOUR = RumourLearned("n1", 2 * SECOND, "rumour/0", "n1", 1, "n1", "news")
UNKNOWN_PEER_STATE = state("n1", 2 * SECOND, role="leader", term=1, progress=(PeerProgress("cut", 1, 0, "probe", 0),))


def test_rumour_received_weeks_later_renders_in_bounded_memory() -> None:
    """Such a gap also occurs without corruption, when a laptop sleeps while a lab is running."""
    late = RumourLearned("n2", LATE_US, "rumour/0", "n1", 1, "n1", "news")
    before = peak_rss_bytes()
    render_all_panes(fold_all(EMPTY, [opened(SECOND), *up(), RUMOUR, late]))
    assert peak_rss_bytes() - before < MEMORY_BYTES_MAX


@pytest.mark.parametrize(
    "impossible",
    [
        UNKNOWN_PEER_STATE,
        RumourLearned("n2", LATE_US, "rumour/0", "n1", 1, "n1", "news"),
        SupervisorTick(LATE_US, 0),
        SupervisorTick(-LATE_US, 0),
    ],
    ids=["unknown peer", "late rumour", "late heartbeat", "early heartbeat"],
)
@pytest.mark.parametrize("last", [False, True])
def test_unknown_node_or_impossible_timestamp_is_reported_as_damage(
    tmp_path: Path, impossible: Event, last: bool
) -> None:
    batches: list[list[Event]] = [[opened(SECOND), *up()], [RUMOUR], [SupervisorTick(3 * SECOND, 0)]]
    batches.insert(3 if last else 2, [impossible])
    path = tmp_path / "a.flt"
    path.write_bytes(CURRENT_HEADER + b"".join(CONTROL.encode(EventBatch(tuple(batch))) for batch in batches))
    recording = Recording(str(path))
    assert "damaged frames skipped: 1" in recording.damage_warning
    assert [type(event) for event in recording.events(recording.event_count - 2, recording.event_count)] == [
        RumourLearned,
        SupervisorTick,
    ]
    assert recording.ended_us == 3 * SECOND
    recording.close()


def test_gap_of_several_hours_is_not_damage(tmp_path: Path) -> None:
    batches: list[list[Event]] = [
        [opened(SECOND), *up()],
        [SupervisorTick(2 * SECOND, 0)],
        [SupervisorTick(40_000 * SECOND, 0)],
    ]
    path = tmp_path / "a.flt"
    path.write_bytes(CURRENT_HEADER + b"".join(CONTROL.encode(EventBatch(tuple(batch))) for batch in batches))
    recording = Recording(str(path))
    assert (recording.damage_warning, recording.ended_us) == ("", 40_000 * SECOND)
    recording.close()


def test_view_drops_progress_of_unknown_peers() -> None:
    view = fold_all(EMPTY, [opened(SECOND), *up(), UNKNOWN_PEER_STATE])
    node_state = view.nodes["n1"].state
    assert isinstance(node_state, NodeState)
    assert node_state.progress == ()
    render_all_panes(view)


def test_frame_with_checksum_is_readable_by_earlier_releases(tmp_path: Path) -> None:
    path = tmp_path / "a.flt"
    journal = Journal(str(path), pytest.fail)
    journal.write(opened(SECOND))
    journal.close()
    body = path.read_bytes()[len(CURRENT_HEADER) + HEADER_BYTES :]
    assert CONTROL.decode_body(body) == EventBatch((opened(SECOND),))  # how earlier releases decode a frame
