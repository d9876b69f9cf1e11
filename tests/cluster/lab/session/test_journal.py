"""Writing recordings and histories: framing, size limits, and write errors, which must not stop the lab."""

import json
from pathlib import Path

import pytest

from cluster.core.errors import FaultlineError, UsageError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.session.journal import CURRENT_HEADER, HistoryFile, Journal, check_recording_path
from cluster.lab.session.playback import Recording
from cluster.lab.session.recording_format import with_checksum
from cluster.net.framing import FrameSplitter
from cluster.net.wire import CONTROL, encode_event_frames
from cluster.telemetry.control import HistoryBatch, TraceBatch
from cluster.telemetry.events import Event, FaultPlanChanged, SupervisorTick
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.telemetry.sample_events import opened

BEATS: list[Event] = [opened(), *(SupervisorTick(at, at) for at in range(1, 1_000))]


def _events(path: Path) -> list[Event]:
    recording = Recording(str(path))
    found = list(recording.events(0, recording.event_count))
    recording.close()
    return found


def _journal(path: Path, complaints: list[str], **other: int) -> Journal:
    return Journal(str(path), complaints.append, **other)


def _nothing(why: str) -> None:
    raise AssertionError(f"nobody should have complained: {why}")


def test_events_round_trip_in_order(tmp_path: Path) -> None:
    journal = Journal(str(tmp_path / "a.flt"), _nothing)
    for event in BEATS:
        journal.write(event)
    journal.close()
    assert _events(tmp_path / "a.flt") == BEATS


def test_flush_writes_events_before_close(tmp_path: Path) -> None:
    journal = Journal(str(tmp_path / "a.flt"), _nothing)
    journal.write(BEATS[0])
    assert (tmp_path / "a.flt").read_bytes() in (b"", CURRENT_HEADER)
    journal.flush()
    assert _events(tmp_path / "a.flt") == BEATS[:1]
    journal.close()


def test_recording_stops_at_its_size_limit_and_warns_once(tmp_path: Path) -> None:
    complaints: list[str] = []
    journal = _journal(tmp_path / "a.flt", complaints, bytes_max=2_000)
    for event in BEATS:
        journal.write(event)
        journal.flush()
    journal.close()
    assert (tmp_path / "a.flt").stat().st_size <= 2_000
    found = _events(tmp_path / "a.flt")
    assert found == BEATS[: len(found)]
    assert len(found) > 50
    assert complaints == [f"recording {tmp_path / 'a.flt'} stopped at its size limit of 2000 bytes"]


@pytest.mark.exhaustive
def test_large_fault_plans_are_split_across_frames(tmp_path: Path) -> None:
    """A burst of fault plans for 50 nodes exceeds the frame size limit."""
    nodes = [f"n{number}" for number in range(1, 51)]
    links = tuple(LinkFault(a, b, loss=0.1, fault_id=1) for a in nodes for b in nodes if a != b)
    plans: list[Event] = [FaultPlanChanged(version, FaultPlan(version, links), ()) for version in range(1, 51)]
    journal = Journal(str(tmp_path / "a.flt"), _nothing)
    journal.write(opened())
    for plan in plans:
        journal.write(plan)
    journal.close()
    assert (tmp_path / "a.flt").stat().st_size > FRAME_BYTES_MAX
    assert _events(tmp_path / "a.flt")[1:] == plans


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a disk that is always full is Linux's")
def test_full_disk_stops_the_recording_with_a_warning() -> None:
    complaints: list[str] = []
    journal = _journal(Path("/dev/full"), complaints)
    for event in BEATS[:300]:
        journal.write(event)
    journal.flush()
    journal.close()
    assert complaints == ["recording /dev/full stopped: No space left on device"]


def test_uncreatable_file_is_a_one_line_error(tmp_path: Path) -> None:
    with pytest.raises(FaultlineError, match=r"^cannot write .*/no/such: No such file or directory$"):
        Journal(str(tmp_path / "no" / "such"), _nothing)


def test_path_in_use_is_rejected_and_left_intact(tmp_path: Path) -> None:
    path = tmp_path / "a.flt"
    journal = Journal(str(path), _nothing)  # its header is still buffered
    running = r"a\.flt is in use by a running lab: wait for it to exit, or record under another name"
    with pytest.raises(UsageError, match=running):
        Journal(str(path), _nothing)
    with pytest.raises(UsageError, match=running):
        check_recording_path(str(path))
    journal.write(BEATS[0])
    journal.close()
    with pytest.raises(UsageError, match=r"a\.flt already exists: remove it, or record under another name"):
        Journal(str(path), _nothing)
    assert _events(path) == BEATS[:1]


def test_device_file_can_be_shared() -> None:
    check_recording_path("/dev/null")
    for journal in [Journal("/dev/null", _nothing), Journal("/dev/null", _nothing)]:
        journal.close()


# ---- histories ----------------------------------------------------------------------------------------------------

LINE = HistoryLine(100_001, "ok", "read", "k1", ("v",), 5, "n1")


def test_history_has_one_json_object_per_line(tmp_path: Path) -> None:
    history = HistoryFile(str(tmp_path / "h.jsonl"), _nothing)
    history.write(LINE)
    history.write(LINE)
    history.close()
    lines = [json.loads(line) for line in (tmp_path / "h.jsonl").read_text().splitlines()]
    assert len(lines) == 2
    assert (lines[0]["process"], lines[0]["key"], lines[0]["value"]) == (100_001, "k1", "v")


def test_history_stops_at_its_size_limit_on_a_line_boundary_and_warns_once(tmp_path: Path) -> None:
    complaints: list[str] = []
    history = HistoryFile(str(tmp_path / "h.jsonl"), complaints.append, bytes_max=1_000)
    for _ in range(100):
        history.write(LINE)
    history.close()
    text = (tmp_path / "h.jsonl").read_text()
    assert len(text) <= 1_000
    assert all(json.loads(line) for line in text.splitlines())
    assert complaints == [f"history {tmp_path / 'h.jsonl'} stopped: size limit reached"]


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a disk that is always full is Linux's")
@pytest.mark.parametrize("count", [1, 10_000])
def test_full_disk_stops_the_history_with_a_warning(count: int) -> None:
    """One line stays buffered until the file is closed; ten thousand overflow the buffer."""
    complaints: list[str] = []
    history = HistoryFile("/dev/full", complaints.append)
    for _ in range(count):
        history.write(LINE)
    history.close()
    assert complaints == ["history /dev/full stopped: No space left on device"]


def test_turn_reports_and_events_are_read_separately(tmp_path: Path) -> None:
    journal = Journal(str(tmp_path / "a.flt"), _nothing)
    told = [TraceBatch("n1", bytes([number]) * 40) for number in range(3)]
    for event, turns in zip(BEATS, told, strict=False):
        journal.write(event)
        journal.write_trace_frame(CONTROL.encode(turns))
    journal.close()
    assert _events(tmp_path / "a.flt") == BEATS[:3]
    recording = Recording(str(tmp_path / "a.flt"))
    assert list(recording.trace_batches()) == told
    assert recording.damage_warning == ""
    recording.close()


def test_older_readers_decode_turn_reports_as_empty_histories(tmp_path: Path) -> None:
    """Older readers decode a frame by its tag and ignore unexpected items."""
    journal = Journal(str(tmp_path / "a.flt"), _nothing)
    journal.write_trace_frame(CONTROL.encode(TraceBatch("n1", b"body")))
    journal.close()
    (body,) = FrameSplitter().feed((tmp_path / "a.flt").read_bytes().removeprefix(CURRENT_HEADER))
    assert CONTROL.decode_body(body) == HistoryBatch((), ())


def test_turn_reports_in_standalone_frames_are_readable(tmp_path: Path) -> None:
    """Some earlier recordings use this format."""
    told = TraceBatch("n1", b"body")
    (tmp_path / "a.flt").write_bytes(
        CURRENT_HEADER
        + b"".join(with_checksum(frame) for frame in (*encode_event_frames((BEATS[0],)), CONTROL.encode(told)))
    )
    recording = Recording(str(tmp_path / "a.flt"))
    assert (list(recording.trace_batches()), recording.damage_warning) == ([told], "")
    recording.close()


def test_damaged_turn_report_is_skipped(tmp_path: Path) -> None:
    journal = Journal(str(tmp_path / "a.flt"), _nothing)
    journal.write(BEATS[0])
    for number in range(3):
        journal.write_trace_frame(CONTROL.encode(TraceBatch("n1", bytes([100 + number]) * 40)))
    journal.close()
    data = (tmp_path / "a.flt").read_bytes()
    (tmp_path / "b.flt").write_bytes(data.replace(b"e" * 40, b"e" * 39 + b"f"))
    recording = Recording(str(tmp_path / "b.flt"))
    assert [turns.body[:1] for turns in recording.trace_batches()] == [b"d", b"f"]
    assert "damaged frames skipped: 1" in recording.damage_warning
    recording.close()


@pytest.mark.parametrize("path", ["/dev/stdout", "/dev/fd/63"])
def test_descriptor_of_the_calling_process_is_rejected(path):
    with pytest.raises(UsageError, match=f"cannot record to {path}, .* use a file or a named pipe"):
        check_recording_path(path)
