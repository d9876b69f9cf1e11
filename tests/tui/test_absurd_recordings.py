"""Recordings that a damaged disk, a program of another version or a defect leaves: played, in bounded memory, and the damage is told."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterator
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import Any, TypeVar

import msgspec
import pytest

from cluster.core.errors import UsageError
from cluster.net.wire import CONTROL
from cluster.session.playback import Playback
from cluster.session.recorded import MAGIC, with_checksum
from cluster.session.recording import Recording
from cluster.telemetry import events as e
from cluster.telemetry.control import Heard, History, HistoryLine
from tests.tui.every_screen import SIZES, memory_bytes, played
from tui.cli import run

SAMPLE = Path(__file__).parents[1] / "released" / "dcd1897" / "recording-1.flt"
MEMORY_BYTES_MAX = 64 * 1024 * 1024
FEW = 60


def written(path: Path, batches: list[list[e.Event]]) -> Path:
    path.write_bytes(MAGIC + b"".join(with_checksum(CONTROL.encode(Heard(tuple(batch)))) for batch in batches))
    return path


def shown(path: Path, size: tuple[int, int]) -> str:
    """Play it, if it can be. Returns what is said of it: a note, a refusal, or nothing."""
    try:
        playback = Playback.open(str(path))
    except UsageError as refused:
        return str(refused)
    played(playback, size)
    return playback.note


@cache
def events() -> tuple[e.Event, ...]:
    """A drill of three nodes, and one of each event that did not happen in it."""
    recording = Recording(str(SAMPLE))
    found = list(recording.events(0, recording.count))
    recording.close()
    at_us = found[-1].at_us
    found[-1:-1] = [
        e.NodeEnlisted(at_us, "n4"),
        e.FreezeChanged(at_us, True),
        e.TelemetryLost("n1", at_us, 3),
        e.NodeComplaint("n1", at_us, "what"),
        e.DiskStalled("n1", at_us, 5_000),
        e.SnapshotMade("n1", at_us, 5, 1, 3_000, 6, ""),
        e.ClockGap("n1", at_us, 99),
        e.LogTruncated("n1", at_us, 1, 2, 1),
        e.FaultBegan(at_us, 77, "pause", "pause n1", "pause n1", ("n1",), 0, "ada"),
        e.CommandDone(at_us, "ada", 1, "heal", False, "no"),
        e.LabKept(at_us),
        e.LightChanged(at_us, "order", "violated", "so", 3),
    ]
    return tuple(found)


# ---- bytes that are not those that were written ---------------------------------------------------------------------


def flipped(data: bytes, dice: random.Random) -> bytes:
    at = dice.randrange(len(data))
    return data[:at] + bytes((data[at] ^ 1 << dice.randrange(8),)) + data[at + 1 :]


def cut(data: bytes, dice: random.Random) -> bytes:
    at = dice.randrange(len(data))
    return data[:at] + data[at + dice.choice((1, 7, 900, len(data))) :]


def zeroed(data: bytes, dice: random.Random) -> bytes:
    at = dice.randrange(len(data))
    size = min(dice.choice((1, 7, 900)), len(data) - at)
    return data[:at] + bytes(size) + data[at + size :]


def doubled(data: bytes, dice: random.Random) -> bytes:
    at = dice.randrange(len(data))
    return data[: at + dice.choice((1, 7, 900))] + data[at:]


def swapped(data: bytes, dice: random.Random) -> bytes:
    one, other = sorted(dice.sample(range(len(data)), 2))
    size = dice.choice((1, 7, min(900, other - one)))
    return (
        data[:one]
        + data[other : other + size]
        + data[one + size : other]
        + data[one : one + size]
        + data[other + size :]
    )


@pytest.mark.parametrize("number", [FEW, pytest.param(1_000, marks=pytest.mark.slow)])
def test_damage_anywhere_is_told_and_the_rest_is_played(tmp_path: Path, number: int) -> None:
    whole = written(
        tmp_path / "whole.flt", [list(events()[at : at + 20]) for at in range(0, len(events()), 20)]
    ).read_bytes()
    path, before = tmp_path / "damaged.flt", memory_bytes()
    for seed in range(number):
        dice = random.Random(seed)
        data = dice.choice((flipped, cut, zeroed, doubled, swapped))(whole, dice)
        path.write_bytes(data)
        assert bool(shown(path, SIZES[seed % len(SIZES)])) == (data != whole), seed
    assert memory_bytes() - before < MEMORY_BYTES_MAX


# ---- bytes that were written, and say what cannot be ----------------------------------------------------------------

Path_ = tuple[int, ...]
Told = TypeVar("Told", e.Event, HistoryLine)
INTS = (0, -1, 1, 1 << 31, 1 << 41, (1 << 63) - 1, -(1 << 63), (1 << 64) - 1)
FLOATS = (0.0, -1.0, math.nan, math.inf, -math.inf, 1e308, 1e-308)
TEXTS = ("", "n1", "n99", "leader", "x" * 100_000, "\x1b[31m\n\x00", "漢字" * 40)
LISTS: tuple[Callable[[list[Any]], list[Any]], ...] = (
    lambda _: [],
    lambda of: of * 2,
    lambda of: of * 9_000,
    lambda of: of[::-1],
)


def places(plain: Any, at: Path_ = (), kind: Path_ = ()) -> Iterator[tuple[Path_, Path_]]:
    """Where each value stands, and what it is one of: those of all beliefs are alike."""
    yield at, kind
    if isinstance(plain, list):
        for number, part in enumerate(plain[not at :], not at):  # the first names the event
            yield from places(part, (*at, number), (*kind, -1 if isinstance(part, list) and at else number))


def instead(value: Any) -> tuple[Any, ...]:
    """Extreme ones of its type."""
    if isinstance(value, list):
        return tuple(change(value) for change in LISTS)
    return (
        (not value,)
        if isinstance(value, bool)
        else INTS
        if isinstance(value, int)
        else FLOATS
        if isinstance(value, float)
        else TEXTS
    )


def absurd(event: Told) -> Iterator[Told]:
    """The event with one value that nobody would tell, for each of its values."""
    plain = msgspec.to_builtins(event)
    for at in {kind: at for at, kind in places(plain) if at}.values():
        holder = plain
        for number in at[:-1]:
            holder = holder[number]
        value = holder[at[-1]]
        for other in instead(value):
            holder[at[-1]] = deepcopy(other)
            try:
                yield msgspec.msgpack.decode(msgspec.msgpack.encode(plain), type=type(event))
            except msgspec.DecodeError:
                pass  # an `int` for a `str | None`, say: no writer of ours could
            holder[at[-1]] = value


SHORT = ("LabOpened", "PlanChanged", "GroupChanged")
KINDS = {type(event).__name__: place for place, event in enumerate(events())}


@pytest.mark.parametrize("kind", [pytest.param(kind, marks=[pytest.mark.slow] * (kind not in SHORT)) for kind in KINDS])
def test_what_nobody_would_tell_is_played_or_told(tmp_path: Path, kind: str) -> None:
    place, path, before = KINDS[kind], tmp_path / "absurd.flt", memory_bytes()
    told = events()
    for number, event in enumerate(absurd(told[place])):
        written(path, [batch for batch in (list(told[:place]), [event], list(told[place + 1 :])) if batch])
        assert shown(path, SIZES[number % len(SIZES)]).count("damaged") <= 1, event
    assert memory_bytes() - before < MEMORY_BYTES_MAX


def test_what_clients_would_never_say_is_judged_or_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    recording, path = Recording(str(SAMPLE)), tmp_path / "absurd.flt"
    lines, told = list(recording.history()), with_checksum(CONTROL.encode(Heard(events()[:2])))
    recording.close()
    assert lines
    for place in range(2):  # an invocation, and an answer
        for line in absurd(lines[place]):
            history = History((*lines[:place], line, *lines[place + 1 :]), ())
            path.write_bytes(MAGIC + told + with_checksum(CONTROL.encode(history)))
            assert run(["check", str(path)]) in (0, 1, 2, 3), line
            said = capsys.readouterr()
            assert (said.out + said.err).replace("\n", "").isprintable(), line
