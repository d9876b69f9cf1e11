"""Fuzz tests for corrupted recordings: playback reports the damage, does not crash and uses bounded memory."""

import math
import random
from collections.abc import Callable, Iterator
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import Any

import msgspec
import pytest

from cluster.core.errors import UsageError
from cluster.lab.session.playback import Playback
from cluster.lab.session.recording import Recording
from cluster.lab.session.recording_format import CURRENT_HEADER, with_checksum
from cluster.net.wire import CONTROL
from cluster.telemetry import events as e
from cluster.telemetry.control import EventBatch, HistoryBatch
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.telemetry.sample_events import tuned
from tests.tui.every_screen import SIZES, peak_rss_bytes, render_playback
from tui.cli import run

pytestmark = pytest.mark.exhaustive

SAMPLE = Path(__file__).parents[1] / "released" / "dcd1897" / "recording-1.flt"
MEMORY_BYTES_MAX = 64 * 1024 * 1024


def write_recording(path: Path, batches: list[list[e.Event]]) -> Path:
    path.write_bytes(
        CURRENT_HEADER + b"".join(with_checksum(CONTROL.encode(EventBatch(tuple(batch)))) for batch in batches)
    )
    return path


def play_and_report(path: Path, size: tuple[int, int]) -> str:
    """Play the recording if it opens. Return its damage note or the error message, or "" if it is intact."""
    try:
        playback = Playback.open(str(path))
    except UsageError as error:
        return str(error)
    render_playback(playback, size)
    return playback.damage_warning


@cache
def events() -> tuple[e.Event, ...]:
    """Return the events of a recorded three-node lab, plus samples of event types that it lacks."""
    recording = Recording(str(SAMPLE))
    found = list(recording.events(0, recording.event_count))
    recording.close()
    at_us = found[-1].at_us
    found[-1:-1] = [
        e.NodeAdded(at_us, "n4"),
        e.FreezeChanged(at_us, True),
        e.TelemetryLost("n1", at_us, 3),
        e.NodeWarning("n1", at_us, "what"),
        e.DiskStalled("n1", at_us, 5_000),
        e.SnapshotSaved("n1", at_us, 5, 1, 3_000, 6, ""),
        e.ClockGap("n1", at_us, 99),
        e.LogTruncated("n1", at_us, 1, 2, 1),
        e.FaultBegan(at_us, 77, "pause", "pause n1", "pause n1", ("n1",), 0, "ada"),
        e.CommandDone(at_us, "ada", 1, "heal", False, "no"),
        e.KeepRunningEnabled(at_us),
        tuned(at_us, fanout=2),
        e.CheckStatusChanged(at_us, "order", "violated", "so", 3),
    ]
    return tuple(found)


# ---- corrupted bytes ------------------------------------------------------------------------------------------------


def flip_bit(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data))
    return data[:at] + bytes((data[at] ^ 1 << rng.randrange(8),)) + data[at + 1 :]


def delete_span(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data))
    return data[:at] + data[at + rng.choice((1, 7, 900, len(data))) :]


def zero_span(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data))
    size = min(rng.choice((1, 7, 900)), len(data) - at)
    return data[:at] + bytes(size) + data[at + size :]


def duplicate_span(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data))
    return data[: at + rng.choice((1, 7, 900))] + data[at:]


def swap_spans(data: bytes, rng: random.Random) -> bytes:
    one, other = sorted(rng.sample(range(len(data)), 2))
    size = rng.choice((1, 7, min(900, other - one)))
    return (
        data[:one]
        + data[other : other + size]
        + data[one + size : other]
        + data[one : one + size]
        + data[other + size :]
    )


@pytest.mark.parametrize("seeds", [20, pytest.param(1_000, marks=pytest.mark.slow)])
def test_corruption_is_reported_and_the_rest_is_played(tmp_path: Path, seeds: int) -> None:
    whole = write_recording(
        tmp_path / "whole.flt", [list(events()[at : at + 20]) for at in range(0, len(events()), 20)]
    ).read_bytes()
    path, before = tmp_path / "damaged.flt", peak_rss_bytes()
    for seed in range(seeds):
        rng = random.Random(seed)
        data = rng.choice((flip_bit, delete_span, zero_span, duplicate_span, swap_spans))(whole, rng)
        path.write_bytes(data)
        assert bool(play_and_report(path, SIZES[seed % len(SIZES)])) == (data != whole), seed
    assert peak_rss_bytes() - before < MEMORY_BYTES_MAX


# ---- valid frames with extreme values -------------------------------------------------------------------------------

IndexPath = tuple[int, ...]
INTS = (0, -1, 1, 1 << 31, 1 << 41, (1 << 63) - 1, -(1 << 63), (1 << 64) - 1)
FLOATS = (0.0, -1.0, math.nan, math.inf, -math.inf, 1e308, 1e-308)
TEXTS = ("", "n1", "n99", "leader", "x" * 100_000, "\x1b[31m\n\x00", "漢字" * 40)
LISTS: tuple[Callable[[list[Any]], list[Any]], ...] = (
    lambda _: [],
    lambda of: of * 2,
    lambda of: of * 9_000,
    lambda of: of[::-1],
)


def walk_values(plain: Any, at: IndexPath = (), kind: IndexPath = ()) -> Iterator[tuple[IndexPath, IndexPath]]:
    """Yield the index path and the kind of each value. Corresponding fields of the records in a list share a kind."""
    yield at, kind
    if isinstance(plain, list):
        # At the top level, skip the first element: it is the event's tag.
        for number, part in enumerate(plain[not at :], not at):
            yield from walk_values(part, (*at, number), (*kind, -1 if isinstance(part, list) and at else number))


def extreme_values(value: Any) -> tuple[Any, ...]:
    """Return extreme replacements of the same type as `value`."""
    if isinstance(value, list):
        return tuple(change(value) for change in LISTS)
    if isinstance(value, bool):
        return (not value,)
    if isinstance(value, int):
        return INTS
    return FLOATS if isinstance(value, float) else TEXTS


def mutate_fields[Record: (e.Event, HistoryLine)](event: Record) -> Iterator[Record]:
    """Yield copies of `event`, each with one field replaced by an extreme value."""
    plain = msgspec.to_builtins(event)
    for at in {kind: at for at, kind in walk_values(plain) if at}.values():
        holder = plain
        for number in at[:-1]:
            holder = holder[number]
        value = holder[at[-1]]
        for other in extreme_values(value):
            holder[at[-1]] = deepcopy(other)
            try:
                yield msgspec.msgpack.decode(msgspec.msgpack.encode(plain), type=type(event))
            except msgspec.DecodeError:
                pass  # wrong type for the field, such as an `int` for `str | None`: faultline never writes that
            holder[at[-1]] = value


MARKS = {"FaultPlanChanged": (), "LabOpened": pytest.mark.exhaustive, "MembershipReported": pytest.mark.exhaustive}
KINDS = {type(event).__name__: place for place, event in enumerate(events())}
assert MARKS.keys() <= KINDS.keys(), "an outdated name would silently mark its event type as slow"


@pytest.mark.parametrize("kind", [pytest.param(kind, marks=MARKS.get(kind, pytest.mark.slow)) for kind in KINDS])
def test_event_with_extreme_values_is_played_or_reported_as_damage(tmp_path: Path, kind: str) -> None:
    place, path, before = KINDS[kind], tmp_path / "absurd.flt", peak_rss_bytes()
    original = events()
    for number, event in enumerate(mutate_fields(original[place])):
        write_recording(
            path, [batch for batch in (list(original[:place]), [event], list(original[place + 1 :])) if batch]
        )
        assert play_and_report(path, SIZES[number % len(SIZES)]).count("damaged") <= 1, event
    assert peak_rss_bytes() - before < MEMORY_BYTES_MAX


def test_history_with_extreme_values_is_checked_or_rejected(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    recording, path = Recording(str(SAMPLE)), tmp_path / "absurd.flt"
    lines, header = list(recording.history()), with_checksum(CONTROL.encode(EventBatch(events()[:2])))
    recording.close()
    assert lines
    for place in range(2):  # an invocation and a response
        for line in mutate_fields(lines[place]):
            history = HistoryBatch((*lines[:place], line, *lines[place + 1 :]), ())
            path.write_bytes(CURRENT_HEADER + header + with_checksum(CONTROL.encode(history)))
            assert run(["check", str(path)]) in (0, 1, 2, 3), line
            output = capsys.readouterr()
            assert (output.out + output.err).replace("\n", "").isprintable(), line
