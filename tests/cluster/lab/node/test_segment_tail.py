"""Appending to the last segment, with direct I/O and through the page cache."""

import errno
import os
from pathlib import Path

import pytest

from cluster.lab.node.segment_tail import BLOCK_BYTES, SegmentTail
from tests.linux import needs_linux

HEAD = b"head of a segment"
SIZE = 40 * BLOCK_BYTES


@pytest.fixture(params=["direct", "cached"])
def path(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    if request.param == "cached":
        monkeypatch.setattr("cluster.lab.node.segment_tail.DIRECT_WRITE_FLAGS", 0)
    path = tmp_path / "segment"
    path.write_bytes(HEAD + bytes(SIZE - len(HEAD)))
    return path


@pytest.mark.parametrize(
    "length",
    [1, 511, BLOCK_BYTES - len(HEAD), BLOCK_BYTES - len(HEAD) + 1, BLOCK_BYTES, 3 * BLOCK_BYTES + 7, 20 * BLOCK_BYTES],
)
def test_appends_are_contiguous_and_followed_by_zeros(path: Path, length: int) -> None:
    tail = SegmentTail(path, 1, SIZE, len(HEAD))
    wanted = HEAD
    for number in range(3):
        data = bytes([65 + number]) * (length if number != 1 else 10)
        if len(wanted) + len(data) <= SIZE:
            tail.append(data)
            wanted += data
        assert path.read_bytes() == wanted + bytes(SIZE - len(wanted))
    assert tail.offset == len(wanted)
    tail.close()


def test_reopened_tail_continues_at_the_previous_end(path: Path) -> None:
    wanted = HEAD
    for number in range(5):
        tail = SegmentTail(path, 1, SIZE, len(wanted))
        data = bytes([65 + number]) * (BLOCK_BYTES // 2 + number)
        tail.append(data)
        tail.close()
        wanted += data
    assert path.read_bytes() == wanted + bytes(SIZE - len(wanted))


def test_last_byte_can_be_written(path: Path) -> None:
    tail = SegmentTail(path, 1, SIZE, len(HEAD))
    tail.append(b"x" * (SIZE - len(HEAD)))
    tail.close()
    assert path.read_bytes() == HEAD + b"x" * (SIZE - len(HEAD))
    SegmentTail(path, 1, SIZE, SIZE).close()


def test_unaligned_segment_uses_the_page_cache(path: Path) -> None:
    path.write_bytes(HEAD + bytes(100))
    tail = SegmentTail(path, 1, len(HEAD) + 100, len(HEAD))
    tail.append(b"odd")
    tail.close()
    assert path.read_bytes() == HEAD + b"odd" + bytes(97)


@needs_linux
def test_full_device_raises_an_error(path: Path) -> None:
    tail = SegmentTail(path, 1, SIZE, len(HEAD))
    full = os.open("/dev/full", os.O_WRONLY)
    os.dup2(full, tail.fd)
    os.close(full)
    with pytest.raises(OSError, match="No space left"):
        tail.append(b"x")
    tail.close()


@pytest.mark.skipif(not hasattr(os, "O_DIRECT"), reason="everything goes through the page cache here")
@pytest.mark.parametrize("number", [errno.EINVAL, errno.EOPNOTSUPP])
def test_unsupported_direct_io_falls_back_to_the_page_cache(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    tail = _opened_when_direct_writes_fail(tmp_path, monkeypatch, number)
    tail.append(b"more")
    tail.close()
    assert (tmp_path / "segment").read_bytes().startswith(HEAD + b"more\0")


@pytest.mark.skipif(not hasattr(os, "O_DIRECT"), reason="everything goes through the page cache here")
@pytest.mark.parametrize("number", [errno.EIO, errno.ENOSPC, errno.EROFS])
def test_other_io_errors_are_raised(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int) -> None:
    open_before = len(os.listdir("/proc/self/fd")) if os.path.isdir("/proc/self/fd") else 0
    with pytest.raises(OSError, match=os.strerror(number)):
        _opened_when_direct_writes_fail(tmp_path, monkeypatch, number)
    assert (len(os.listdir("/proc/self/fd")) if open_before else 0) == open_before


def _opened_when_direct_writes_fail(folder: Path, monkeypatch: pytest.MonkeyPatch, number: int) -> SegmentTail:
    def refuse(*_: object) -> int:
        raise OSError(number, os.strerror(number))

    path = folder / "segment"
    path.write_bytes(HEAD + bytes(SIZE - len(HEAD)))
    monkeypatch.setattr(os, "pwritev", refuse)
    return SegmentTail(path, 1, SIZE, len(HEAD))
