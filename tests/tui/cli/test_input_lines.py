"""Reading lines from pipes, files and devices."""

import asyncio
import os
from pathlib import Path

import pytest

from tui.cli.input_lines import InputLines


async def read(source: int, write: int = -1, *pieces: bytes) -> list[str]:
    """All lines, and "end"."""
    heard, over = list[str](), asyncio.Event()
    lines = InputLines(source, heard.append, over.set, over.set)
    lines.start()
    for piece in pieces:
        os.write(write, piece)
        await asyncio.sleep(0)
    if write >= 0:
        os.close(write)
    await over.wait()
    lines.stop()
    os.close(source)
    return heard


async def test_pipe_yields_whole_lines_and_an_unterminated_last_line() -> None:
    assert await read(*os.pipe(), b"cra", b"sh n1\n he", b"al \n\nundo") == ["crash n1", "heal", "", "undo"]


async def test_file_and_empty_input_are_read_to_eof(tmp_path: Path) -> None:
    (tmp_path / "script").write_text("heal\nundo\n")
    assert await read(os.open(tmp_path / "script", os.O_RDONLY)) == ["heal", "undo"]
    assert await read(os.open(os.devnull, os.O_RDONLY)) == []


async def test_named_pipe_is_read_to_its_end(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "fifo")
    source = os.open(tmp_path / "fifo", os.O_RDONLY | os.O_NONBLOCK)
    assert await read(source, os.open(tmp_path / "fifo", os.O_WRONLY), b"heal\n", b"undo") == ["heal", "undo"]


async def test_endless_device_does_not_block_the_loop() -> None:
    source = os.open("/dev/urandom", os.O_RDONLY)
    received = asyncio.Event()
    lines = InputLines(source, lambda line: received.set(), pytest.fail, pytest.fail)
    lines.start()
    await received.wait()
    lines.stop()
    os.close(source)
