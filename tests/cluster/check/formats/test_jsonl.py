"""The JSONL fast paths give the same results and errors as the general parser."""

import random
from collections.abc import Generator

import pytest

from cluster.check.formats import json_decoder, jsonl
from cluster.check.formats.entry import HistoryEntry, Malformed
from cluster.check.formats.records import RecordParser
from tui.tools.bench.histories import REGISTER_OPERATIONS, HistorySpec, generate_history

VALUES = (
    "[1,2]",
    '{"a":1}',
    "1e999",
    '"a:b"',
    '"\\ud83d\\ude00"',
    '"\\ud800"',
    "1.0",
    "-0.0",
    "null",
    "NaN",
    "12345678901234567890123",
    '"x\\":"',
    "[[1.5,null]]",
    "[" * 200 + "]" * 200,
)
ENDS = ("", "\n", "\n\n", "\r\n", " ", ",", "}", " // a remark")


def changed(line: str, rng: random.Random) -> str:
    """Return the record unchanged, with an extra field, or with a corrupted character."""
    value = rng.choice(VALUES)
    match rng.randrange(5):
        case 0:
            return f'{line[:-1]},"time":{value}}}'
        case 1:
            return f'{line[:-1]},"key":{value}}}'
        case 2:
            return line.replace('"value":', f'"value":{value} , "node":')
        case 3:
            at = rng.randrange(len(line))
            return line[:at] + rng.choice('":,{}[] \t\r#/x\\') + line[at + 1 :]
    return line


def read(text: str) -> str:
    try:
        return repr(list(jsonl.parse_entries(text)))
    except Malformed as refused:
        return str(refused)


def nothing_alike(_text: str, _records: RecordParser) -> Generator[HistoryEntry, None, tuple[int, int]]:
    yield from ()
    return 0, 1


def test_duplicate_field_is_rejected_even_if_another_record_lacks_it() -> None:
    lines = ['{"type":"invoke","process":0,"f":"read","value":1,"value":2}', '{"type":"ok","process":0,"f":"read"}']
    assert "duplicate field 'value'" in read("\n".join(lines))


@pytest.mark.exhaustive
def test_fast_path_matches_general_parser(monkeypatch: pytest.MonkeyPatch) -> None:
    rng = random.Random(15)
    lines = generate_history(HistorySpec("", 200, 4, 2, REGISTER_OPERATIONS, unknown_probability=0.1), 1).splitlines()
    texts = [changed(rng.choice(lines), rng) + rng.choice(ENDS) for _ in range(3_000)]
    texts += ["\n".join((*lines[:4], changed(lines[4], rng), *lines[5:7])) for _ in range(1_000)]
    quick = [read(text) for text in texts]
    monkeypatch.setattr(json_decoder, "_decode_single_line", lambda _line: None)
    monkeypatch.setattr(jsonl, "parse_uniform_prefix", nothing_alike)
    assert [(text, told) for text, told in zip(texts, quick, strict=True) if read(text) != told] == []
    assert sum("Entry" in told for told in quick) > 1_000
