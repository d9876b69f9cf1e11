"""Tailing record files delivers each line once, complete and in order, however the file grows."""

from pathlib import Path
from tempfile import TemporaryDirectory

from hypothesis import given
from hypothesis import strategies as st

from scenarios.record_writer import LINE_BYTES_MAX, encode
from scenarios.watch.messages import LINES_MAX
from scenarios.watch.tail import CHUNK_BYTES, Tail


def ledger(root: Path) -> Path:
    (root / "ledger").mkdir()
    return root / "ledger" / "payd.jsonl"


@given(st.lists(st.integers(0, 40), max_size=30), st.integers(1, 30))
def test_each_line_is_delivered_once_however_writes_are_split(cuts: list[int], count: int) -> None:
    content = b"".join(encode({"seq": i}) for i in range(count))
    with TemporaryDirectory() as folder:
        root = Path(folder)
        path = ledger(root)
        path.touch()
        tail, told, at = Tail(root), list[int](), 0
        for size in [*cuts, len(content)]:
            with path.open("ab") as file:
                file.write(content[at : at + size])
            at += size
            for news in tail.read_new():
                assert news.first == len(told) + 1
                told += [line["seq"] for line in news.lines]
        assert told == list(range(count))
        assert tail.unread_bytes() == 0


def test_lines_beyond_the_batch_limit_wait_for_the_next_call(tmp_path: Path) -> None:
    ledger(tmp_path).write_bytes(b"".join(encode({"seq": i}) for i in range(LINES_MAX + 1)))
    tail = Tail(tmp_path)
    assert [len(news.lines) for news in tail.read_new()] == [LINES_MAX]
    assert tail.unread_bytes() == len(encode({"seq": LINES_MAX}))
    assert [news.first for news in tail.read_new()] == [LINES_MAX + 1]
    assert tail.read_new() == []


def test_large_lines_are_read_one_chunk_at_a_time(tmp_path: Path) -> None:
    line = encode({"text": "x" * (CHUNK_BYTES // 5)})
    ledger(tmp_path).write_bytes(line * 9)
    tail = Tail(tmp_path)
    sizes = []
    while news := tail.read_new():
        sizes.append(len(news[0].lines))
    assert sizes == [4, 4, 1]


def test_longest_writable_line_is_delivered(tmp_path: Path) -> None:
    rest = len(encode({"text": ""}))
    ledger(tmp_path).write_bytes(encode({"text": "x" * (LINE_BYTES_MAX - rest)}) + encode({"seq": 1}))
    tail = Tail(tmp_path)
    assert [[len(news.lines) for news in tail.read_new()] for _ in range(3)] == [[1], [1], []]


def test_invalid_line_is_delivered_as_an_empty_record(tmp_path: Path) -> None:
    ledger(tmp_path).write_bytes(b"no json\n" + encode({"seq": 1}))
    (news,) = Tail(tmp_path).read_new()
    assert news.lines == ({}, {"seq": 1})
