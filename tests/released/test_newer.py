"""Files of a newer format version are rejected. Unknown events within a supported version are skipped and reported."""

import os
import struct
import zlib
from collections.abc import Callable
from itertools import combinations
from pathlib import Path

import msgspec
import pytest

from cluster.core.kv.image import IMAGE_VERSION
from cluster.lab.session import recording_format
from cluster.lab.session.playback import Recording
from cluster.net.framing import HEADER_BYTES
from cluster.sim.repros import repro_format
from cluster.storage import snapshot_files, wal
from scenarios.drill.saved import saved_drill
from scenarios.records import version as run_version
from scenarios.verdict.verdicts import last_runs
from tests.released.samples import FIRST, unpacked
from tui.cli import run

NEXT_STEP = "upgrade faultline"


def assert_rejected(capsys: pytest.CaptureFixture[str], version: int) -> str:
    """Assert that the only output is an error line with both versions and the next step, and return that line."""
    out, err = capsys.readouterr()
    (line,) = err.splitlines()
    assert out == ""
    assert line.endswith(f"version {version + 1} (this faultline reads up to {version}): {NEXT_STEP}")
    return line


@pytest.mark.parametrize("command", ["replay", "export", "check"])
def test_newer_recording_is_rejected(command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "future.flt"
    file.write_bytes((FIRST / "recording-1.flt").read_bytes().replace(b"RECORDING 1\n", b"RECORDING 2\n", 1))
    assert run([command, str(file)]) == 2
    assert str(file) in assert_rejected(capsys, recording_format.VERSION)


@pytest.mark.parametrize("command", [("replay",), ("sim", "--repro")])
def test_newer_repro_is_rejected(command: tuple[str, ...], tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The version is checked first, because the other fields may have changed."""
    file = tmp_path / "future.json"
    file.write_text(f'{{"format": "faultline repro {repro_format.VERSION + 1}", "seeds": [1]}}')
    assert run([*command, str(file)]) == 2
    assert str(file) in assert_rejected(capsys, repro_format.VERSION)


@pytest.mark.parametrize("options", [[], ["--score"], ["--postmortem"]])
def test_newer_drill_is_rejected(options: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The version is checked first, because the other fields may have changed."""
    file = tmp_path / "future.json"
    file.write_text(f'{{"format": {saved_drill.FORMAT + 1}, "shifts": []}}')
    assert run(["drills", str(file), *options]) == 2
    assert str(file) in assert_rejected(capsys, saved_drill.FORMAT)


@pytest.mark.parametrize("command", ["verify", "replay"])
def test_newer_run_directory_is_rejected(command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run_dir = unpacked("runs.tar.gz", tmp_path) / "run-broken"
    (run_dir / run_version.FILE).write_text(f'{{"run_directory": {run_version.VERSION + 1}, "more": true}}')
    assert run([command, str(run_dir)]) == 2
    assert str(run_dir) in assert_rejected(capsys, run_version.VERSION)
    run_dir.rename(tmp_path / "20261217-194400.000-stale-lock-holder-broken")
    last = last_runs(tmp_path, "stale-lock-holder")["broken"]
    assert (last.verdict, NEXT_STEP in last.error) == ("ERROR", True)


def test_run_directory_records_its_version(tmp_path: Path) -> None:
    run_version.write_version(tmp_path)
    run_version.check_version(tmp_path)
    assert (tmp_path / run_version.FILE).read_bytes() == b'{"run_directory":%d}\n' % run_version.VERSION


def later_log(node: Path) -> int:
    """Increment the version in the node's log header, and return the supported version."""
    file = node / "wal-00000001.log"
    data = bytearray(file.read_bytes())
    struct.pack_into(">H", data, len(wal.MAGIC), wal.WAL_VERSION + 1)
    end = wal.SEGMENT_HEADER_BYTES - wal.CRC.size
    wal.CRC.pack_into(data, end, zlib.crc32(data[:end]))
    file.write_bytes(data)
    return wal.WAL_VERSION


def _later_snapshot(node: Path) -> int:
    (file,) = node.glob("snap-*.bin")
    data = bytearray(file.read_bytes())
    struct.pack_into(">H", data, len(snapshot_files.MAGIC), snapshot_files.VERSION + 1)
    file.write_bytes(data)
    return snapshot_files.VERSION


def _later_image(node: Path) -> int:
    (file,) = node.glob("snap-*.bin")
    snapshot = snapshot_files.decode(file.read_bytes(), "")
    image = msgspec.msgpack.encode([IMAGE_VERSION + 1, *msgspec.msgpack.decode(snapshot.data)[1:]])
    folder = os.open(node, os.O_RDONLY)
    snapshot_files.save(node, folder, msgspec.structs.replace(snapshot, data=image))
    os.close(folder)
    return IMAGE_VERSION


@pytest.mark.parametrize("later", [later_log, _later_snapshot, _later_image])
def test_newer_node_data_is_rejected(
    later: Callable[[Path], int], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    node = unpacked("data-recovered-snap1.tar.gz", tmp_path) / "r" / "n1"
    version = later(node)
    assert run(["recover", str(node)]) == 2
    assert_rejected(capsys, version)


# ---- additions within a format version ------------------------------------------------------------------------------


def _recording(folder: Path, *bodies: object) -> str:
    """Copy the released recording, append one frame per body, and return the path."""
    frames = [msgspec.msgpack.encode(body) for body in bodies]
    file = folder / "later.flt"
    file.write_bytes(
        (FIRST / "recording-1.flt").read_bytes()
        + b"".join(len(frame).to_bytes(HEADER_BYTES, "big") + frame for frame in frames)
    )
    return str(file)


def _opened(file: str) -> Recording:
    recording = Recording(file)
    recording.close()
    return recording


def test_unknown_events_are_skipped_and_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    before = _opened(str(FIRST / "recording-1.flt"))
    tick = ["tick", before.ended_us + 1, 99]
    file = _recording(
        tmp_path,
        ["heard", [["glow", "n1", 5], tick, ["glow", "n2", 6], ["weather", {"of": "tomorrow"}]]],
        ["notes", 1],
        ["heard", [tick]],
    )
    recording = _opened(file)
    assert (recording.event_count, recording.damaged) == (before.event_count + 2, 0)
    left_out = "skipped events from a newer faultline version: 4 (glow, notes, weather)"
    note = f"{file}: {left_out} ({recording.event_count} events readable)"
    assert recording.damage_warning == note
    assert run(["check", file]) == 0  # the client history is complete
    assert note in capsys.readouterr().err


@pytest.mark.parametrize(
    "damaged",
    [
        ["heard", [["tisk", 5, 1]]],  # "tick" with a flipped bit
        ["heard", [["tick", "never"]]],
        ["heard", [["glow"], ["tick", "never"]]],
        ["heard", [["\x00\x01", 5, 1]]],
        ["heard", [[5, 1]]],
        ["heard"],
        ["hearf", [["tick", 5, 1]]],
        [],
    ],
)
def test_corrupt_frame_is_not_mistaken_for_a_newer_event(damaged: object, tmp_path: Path) -> None:
    recording = _opened(_recording(tmp_path, damaged))
    assert recording.damaged == 1
    assert "newer" not in recording.damage_warning


def test_no_two_types_are_one_flipped_bit_apart() -> None:
    """Otherwise a new type could not be distinguished from a corrupted one."""
    for names in (recording_format.KNOWN_FRAME_TAGS, recording_format.KNOWN_EVENT_TAGS):
        assert not [pair for pair in combinations(sorted(names), 2) if recording_format.differ_in_one_bit(*pair)]
