"""Playback of recordings: truncated and damaged files, seeking and stepping."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.core.errors import UsageError
from cluster.core.raft.membership import Membership
from cluster.core.types import SECOND
from cluster.faults.plan import FaultPlan
from cluster.lab.session.journal import CURRENT_HEADER
from cluster.lab.session.playback import Playback, Recording
from cluster.net.framing import HEADER_BYTES
from cluster.net.wire import CONTROL
from cluster.telemetry.control import EventBatch, HistoryBatch, SetRate
from cluster.telemetry.events import Event, FaultPlanChanged, MembershipReported, NodeAdded, SupervisorTick
from cluster.telemetry.fold import fold_all
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import fault, opened, process, role, state

pytestmark = pytest.mark.exhaustive

EVENTS: list[Event] = [
    opened(1_000_000),
    process("n1", "up", 1_100_000),
    process("n2", "up", 1_200_000),
    role("n1", "leader", 1, 1_300_000),
    SupervisorTick(1_500_000, 1),
    process("n2", "paused", 1_400_000),  # a node's event can arrive after a later supervisor event
    SupervisorTick(2_000_000, 2),
    process("n2", "up", 2_000_000),
    SupervisorTick(1_900_000, 3),
]
FRAMES = [EVENTS[0:2], EVENTS[2:5], EVENTS[5:7], EVENTS[7:9]]


def _frames(batches: list[list[Event]] = FRAMES) -> list[bytes]:
    return [CONTROL.encode(EventBatch(tuple(batch))) for batch in batches]


def _file(tmp_path: Path, *parts: bytes) -> str:
    path = tmp_path / "a.flt"
    path.write_bytes(CURRENT_HEADER + b"".join(parts))
    return str(path)


@pytest.fixture
def tape(tmp_path: Path) -> Iterator[Playback]:
    opened_tape = Playback.open(_file(tmp_path, *_frames()))
    yield opened_tape
    opened_tape.recording.close()


def _all(recording: Recording) -> list[Event]:
    found = list(recording.events(0, recording.event_count))
    recording.close()
    return found


def test_intact_file_has_no_note(tmp_path: Path) -> None:
    recording = Recording(_file(tmp_path, *_frames()))
    assert (recording.damage_warning, recording.event_count, recording.began_us, recording.ended_us) == (
        "",
        9,
        1_000_000,
        2_000_000,
    )
    assert _all(recording) == EVENTS


def test_truncated_file_is_read_up_to_its_last_complete_frame(tmp_path: Path) -> None:
    whole = b"".join(_frames())
    ends = [sum(len(frame) for frame in _frames()[:count]) for count in range(5)]
    counts = [sum(len(batch) for batch in FRAMES[:count]) for count in range(5)]
    for size in range(ends[1], len(whole) + 1):
        frames = max(count for count in range(5) if ends[count] <= size)
        recording = Recording(_file(tmp_path, whole[:size]))
        cut = (
            ""
            if size == ends[frames]
            else f"at offset {len(CURRENT_HEADER) + ends[frames]}: "
            f"playback stops there ({counts[frames]} events readable)"
        )
        assert recording.damage_warning.endswith(cut)
        assert bool(recording.damage_warning) == bool(cut)
        assert _all(recording) == EVENTS[: counts[frames]]


@pytest.mark.parametrize("size", [0, 1, HEADER_BYTES, HEADER_BYTES + 3])
def test_file_truncated_in_its_first_frame_is_rejected(tmp_path: Path, size: int) -> None:
    with pytest.raises(UsageError, match="contains no events" if size == 0 else "truncated .* at offset 22"):
        Recording(_file(tmp_path, _frames()[0][:size]))


def test_damaged_frames_are_skipped(tmp_path: Path) -> None:
    first, second, third, fourth = _frames()
    rotten = second[:HEADER_BYTES] + b"\xc1" * (len(second) - HEADER_BYTES)
    path = _file(tmp_path, first, rotten, third, rotten, fourth)
    recording = Recording(path)
    offset = len(CURRENT_HEADER) + len(first)
    assert (
        recording.damage_warning
        == f"{path}: damaged frames skipped: 2, the first at offset {offset} (6 events readable)"
    )
    assert _all(recording) == FRAMES[0] + FRAMES[2] + FRAMES[3]


def test_damaged_length_loses_only_its_own_frame(tmp_path: Path) -> None:
    first, second, third, fourth = _frames()
    for header in (b"\xff\xff\xff\xff", b"\x00\x00\x01\x00", b"\x00\x00\x00\x07"):
        recording = Recording(_file(tmp_path, first, header, second[HEADER_BYTES:], third, fourth))
        assert recording.damage_warning.endswith(
            f"damaged frames skipped: 1, the first at offset {len(CURRENT_HEADER + first)} (6 events readable)"
        )
        assert _all(recording) == FRAMES[0] + FRAMES[2] + FRAMES[3]


def test_invalid_length_in_the_last_frame_ends_the_recording(tmp_path: Path) -> None:
    first, second, _, _ = _frames()
    recording = Recording(_file(tmp_path, first, second, b"\xff\xff\xff\xff and no frame after it"))
    assert recording.damage_warning.endswith(
        f"recording is damaged at offset {len(CURRENT_HEADER + first + second)}: "
        f"playback stops there (5 events readable)"
    )
    assert _all(recording) == EVENTS[:5]


def test_run_of_zeros_counts_as_one_damaged_frame(tmp_path: Path) -> None:
    """A machine crash can leave zeros at the end of a file that was being extended."""
    first, second, third, fourth = _frames()
    recording = Recording(_file(tmp_path, first, second, bytes(100_000)))
    assert recording.damage_warning.endswith(
        f"a.flt: recording is damaged at offset {len(CURRENT_HEADER + first + second)}: "
        f"playback stops there (5 events readable)"
    )
    assert _all(recording) == EVENTS[:5]
    recording = Recording(_file(tmp_path, first, second, bytes(100_000), third, fourth))
    assert (recording.damaged, _all(recording)) == (1, EVENTS)


def test_run_of_tiny_invalid_frames_counts_as_one_damaged_frame(tmp_path: Path) -> None:
    recording = Recording(_file(tmp_path, *_frames(), b"\x00\x00\x00\x01x" * 10_000))
    assert (recording.damaged, _all(recording)) == (1, EVENTS)


def test_rescans_for_implausible_timestamps_are_bounded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    days: list[Event] = [SupervisorTick(day * 100_000 * SECOND, day) for day in range(1, 60)]
    path, readings, scan = _file(tmp_path, *_frames([EVENTS, *([day] for day in days)])), [], Recording._scan
    monkeypatch.setattr(Recording, "_scan", lambda *given: readings.append(1) or scan(*given))
    assert _all(Recording(path))[: len(EVENTS)] == EVENTS
    assert len(readings) < 10


def test_client_histories_are_not_events(tmp_path: Path) -> None:
    history = CONTROL.encode(HistoryBatch((HistoryLine(1, "invoke", "read", "k", (), 5, "n1"),), ()))
    recording = Recording(_file(tmp_path, _frames()[0], history, _frames()[1], history))
    assert recording.damage_warning == ""
    assert _all(recording) == EVENTS[:5]


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"", "is not a recording"),
        (b"PK\x03\x04 something else altogether", "is not a recording"),
        (b"FAULTLINE-RECORDING 9\n", "recording version 9 (this faultline reads up to 1): upgrade faultline"),
        (CURRENT_HEADER, "contains no events"),
        (CURRENT_HEADER + _frames()[1], "the lab's start event is missing"),
        (
            CURRENT_HEADER + CONTROL.encode(SetRate(3.0)) + _frames()[1],
            "(damaged frames skipped: 1, the first at offset 22)",
        ),
    ],
)
def test_unplayable_file_is_a_one_line_error(tmp_path: Path, content: bytes, reason: str) -> None:
    path = tmp_path / "a.flt"
    path.write_bytes(content)
    with pytest.raises(UsageError) as refused:
        Recording(str(path))
    assert str(refused.value).startswith(str(path))
    assert reason in str(refused.value)
    assert "\n" not in str(refused.value)


def test_missing_file_is_a_one_line_error(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"^cannot read .*: No such file or directory$"):
        Recording(str(tmp_path / "nothing"))


@given(st.binary(max_size=300))
def test_trailing_garbage_does_not_affect_earlier_events(
    tmp_path_factory: pytest.TempPathFactory, noise: bytes
) -> None:
    path = tmp_path_factory.mktemp("noise") / "a.flt"
    path.write_bytes(CURRENT_HEADER + _frames()[0] + noise)
    recording = Recording(str(path))
    assert _all(recording)[:2] == EVENTS[:2]


# ---- by time ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("at_us", "number"),
    [
        (0, 0),
        (999_999, 0),
        (1_000_000, 1),
        (1_199_999, 2),
        (1_450_000, 4),
        (1_500_000, 6),
        (1_999_999, 6),
        (2_000_000, 9),
        (9_000_000, 9),
    ],
)
def test_number_at_counts_the_events_up_to_a_time(tmp_path: Path, at_us: int, number: int) -> None:
    """An event with an out-of-order timestamp never counts before the events that precede it in the file."""
    recording = Recording(_file(tmp_path, *_frames()))
    assert recording.count_events_until(at_us) == number
    recording.close()


# ---- playback -----------------------------------------------------------------------------------------------------


def test_playback_starts_paused_at_the_first_event(tape: Playback) -> None:
    assert tape.initial == fold_all(EMPTY, EVENTS[:1])
    assert (tape.playing, tape.playback_time_us, tape.length_us, tape.at_end) == (False, 0, 1_000_000, False)
    assert tape.observer


async def test_playback_rejects_commands(tape: Playback) -> None:
    with pytest.raises(UsageError, match="read-only"):
        await tape.submit("heal")
    await tape.close()


def test_step_moves_by_events_and_pauses(tape: Playback) -> None:
    tape.resume()
    assert tape.step(3) == fold_all(EMPTY, EVENTS[:4])
    assert not tape.playing
    assert tape.step(-2) == fold_all(EMPTY, EVENTS[:2])
    assert tape.step(-99) == fold_all(EMPTY, EVENTS[:1])  # clamped to the first event
    assert tape.step(99) == fold_all(EMPTY, EVENTS)
    assert tape.at_end


def test_line_step_moves_between_events_with_log_lines(tape: Playback) -> None:
    lines = [tape.step_line().log_total]
    while not tape.at_end:
        lines.append(tape.step_line().log_total)
    # The first event is already applied. The three heartbeats have no log line, and the last one ends the recording.
    assert lines == [2, 3, 4, 5, 6, 6]
    back = []
    while tape.current_event_text != "event 1 of 9: lab opened":
        back.append(tape.step_line(-1).log_total)
    assert back == [6, 5, 4, 3, 2, 1]
    assert tape.step_line(-1).log_total == 1


@pytest.mark.parametrize("place", [1, 200, 400])
def test_line_step_back_crosses_checkpoints(tmp_path: Path, place: int) -> None:
    _check_line_step_back(tmp_path, place)


@given(place=st.integers(1, 400))
def test_line_step_back_works_from_any_position(tmp_path_factory: pytest.TempPathFactory, place: int) -> None:
    _check_line_step_back(tmp_path_factory.mktemp("tape"), place)


def _check_line_step_back(folder: Path, place: int) -> None:
    """Step back to the previous log lines from `place` silent events after the last one."""
    beats: list[Event] = [SupervisorTick(1_200_000 + number, number) for number in range(1_400)]
    events = [*EVENTS[:2], *beats[:1_000], process("n2", "up", 1_300_000), *beats[1_000:]]
    tape = Playback.open(_file(folder, *_frames([events])))
    tape.step(1_002 + place)
    assert tape.step_line(-1).log[-1].node == "n2"
    assert tape.current_event_text == "event 1003 of 1403: process changed, n2"
    assert tape.step_line(-1).log[-1].node == "n1"
    tape.recording.close()


def test_line_step_accepts_a_filter(tape: Playback) -> None:
    def leads(line: LogLine) -> bool:
        return line.kind == "LEADER"

    found = [tape.step_line(by, leads).log[-1].kind for by in (1, 1, -1)]
    assert found[0] == found[2] == "LEADER"
    assert found[1] != "LEADER", "without a second match, playback moves to the end"


def test_chapter_step_moves_to_a_chapter_start_and_pauses(tmp_path: Path) -> None:
    pauses = [fault(number, f"pause n{number}", number * 3 * SECOND, targets=(f"n{number}",)) for number in (1, 2)]
    tape = Playback.open(
        _file(
            tmp_path,
            *_frames([EVENTS, [pauses[0], SupervisorTick(4 * SECOND, 4)], [pauses[1], SupervisorTick(9 * SECOND, 5)]]),
        )
    )
    tape.resume()
    found = [
        (len(tape.step_chapter(by).faults), tape.progress.chapter, tape.playing) for by in (1, 1, 1, -1, -1, -1, -1)
    ]
    tape.recording.close()
    assert found == [
        (1, 2, False),
        (2, 3, False),
        (2, 3, False),
        (2, 3, False),
        (1, 2, False),
        (0, 1, False),
        (0, 1, False),
    ]
    assert tape.at_end is False


def test_seeking_to_the_end_shows_everything(tape: Playback) -> None:
    assert tape.seek(tape.length_us) == fold_all(EMPTY, EVENTS)
    assert tape.at_end
    assert tape.seek(-5) == fold_all(EMPTY, EVENTS[:1])
    assert tape.seek(10**12) == fold_all(EMPTY, EVENTS)
    assert tape.playback_time_us == tape.length_us


@given(
    st.lists(
        st.one_of(st.integers(-3, 3).map(lambda n: ("step", n)), st.integers(0, 1_100_000).map(lambda us: ("seek", us)))
    )
)
def test_view_is_always_the_fold_of_the_preceding_events(
    tmp_path_factory: pytest.TempPathFactory, moves: list[tuple[str, int]]
) -> None:
    """With a checkpoint at every other event, moves use both checkpoints and incremental folding."""
    tape = Playback.open(_file(tmp_path_factory.mktemp("tape"), *_frames()))
    tape._checkpoint_interval = 2
    for kind, amount in moves:
        view = tape.step(amount) if kind == "step" else tape.seek(amount)
        assert view == fold_all(EMPTY, EVENTS[: tape._event_count])
    tape.recording.close()


async def test_playback_emits_every_event_once_in_order(tape: Playback) -> None:
    tape.set_speed(10.0)
    tape.seek(tape.length_us - 1)
    tape.step(-99)
    tape.seek(100_000)
    tape.resume()
    told: list[Event] = []
    async for batch in tape.events():
        told += batch
        if tape.at_end:
            break
    assert told == EVENTS[2:]
    await tape.close()


async def test_close_ends_the_event_stream_while_paused(tape: Playback) -> None:
    events = tape.events()
    await tape.close()
    assert [batch async for batch in events] == []


def test_speed_is_clamped(tape: Playback) -> None:
    for wanted, got in ((0.0, 0.1), (3.0, 3.0), (99.0, 10.0)):
        tape.set_speed(wanted)
        assert tape.speed == got


def test_checkpoint_count_is_bounded(tmp_path: Path) -> None:
    beats: list[Event] = [opened(), *(SupervisorTick(at, 0) for at in range(1, 6_000))]
    tape = Playback.open(_file(tmp_path, *_frames([beats[at : at + 256] for at in range(0, len(beats), 256)])))
    tape.seek(tape.length_us)
    assert len(tape._checkpoints) <= 1 + 6_000 // 500
    assert tape.seek(3_000).now_us == 3_000
    tape.recording.close()


# ---- well-formed but impossible events ----------------------------------------------------------------------------


@pytest.mark.parametrize(
    "impossible",
    [
        role("n1", "leader".replace("d", "e"), 1, 1_150_000),  # one flipped bit
        state("n1", 1_150_000, role="king"),
        process("n1", "upp", 1_150_000),
        FaultPlanChanged(1_150_000, FaultPlan(), (("n1", "n1", "n3"),)),
        FaultPlanChanged(1_150_000, FaultPlan(), (("n1", "n2", "n3", "n4"),)),
        MembershipReported("n1", 1_150_000, 1, 1, Membership(("n1", "n9")), is_committed=True),
        NodeAdded(1_150_000, "\x1b[31m"),
    ],
    ids=lambda event: type(event).__name__,
)
def test_impossible_event_counts_as_damage(tmp_path: Path, impossible: Event) -> None:
    recording = Recording(_file(tmp_path, *_frames([EVENTS[0:2], [impossible], EVENTS[2:]])))
    assert recording.damaged == 1
    assert _all(recording) == EVENTS


@pytest.mark.parametrize("nodes", [(), ("n1", "n1"), ("n1", "\n"), ("n1", "n02")])
def test_invalid_node_names_are_rejected(tmp_path: Path, nodes: tuple[str, ...]) -> None:
    with pytest.raises(UsageError, match=r"damaged frames skipped: 1"):
        Recording(_file(tmp_path, *_frames([[opened(1_000_000, nodes)]])))


def test_events_may_refer_to_a_node_after_it_joins(tmp_path: Path) -> None:
    later: list[Event] = [
        NodeAdded(2_100_000, "n4"),
        FaultPlanChanged(2_200_000, FaultPlan(), (("n1", "n2"), ("n3", "n4"))),
        MembershipReported("n1", 2_300_000, 1, 1, Membership(("n1", "n2", "n3", "n4")), is_committed=True),
    ]
    recording = Recording(_file(tmp_path, *_frames([EVENTS, later])))
    assert recording.damage_warning == ""
    assert _all(recording) == EVENTS + later


def test_seek_rebuilds_the_heartbeat_history_that_checkpoints_omit(tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.lab.session.playback._FULL_CHECKPOINTS_BYTES_MAX", 0)
    events = [opened(), *(state("n1", tick * SECOND // 20, heartbeats=b"report") for tick in range(1, 2_400))]
    playback = Playback.open(_file(tmp_path, *_frames([events[:1], events[1:]])))
    for second in (119, 101, 26):
        assert playback.seek(second * SECOND) == fold_all(EMPTY, events[: second * 20 + 1])
    assert not any(view.heartbeat_reports for view in playback._checkpoints.values())
    playback.recording.close()
