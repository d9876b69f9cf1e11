"""From a terminal's bytes to events, through the tokenizer and the parser: only typed keys become keys."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st
from textual import events
from textual._ansi_sequences import ANSI_SEQUENCES_KEYS
from textual._xterm_parser import XTermParser
from textual.message import Message

from tui.terminal.input_parser import InputParser
from tui.terminal.tokenizer import PENDING_BYTES_MAX, Tokenizer

SILENCE = b""
START = b"\x1b[200~"
END = b"\x1b[201~"
NOT_UTF_8 = (b"\xe9", b"\xff\xfe", b"\x9b", b"\xc1\xb8", b"\xed\xa0\x80", b"\xf0\x9f\x99", b"\xf4\x90\x80\x80")
UNKNOWN_SEQUENCES = (
    b"\x1b[?62;4x",
    b"\x1b[120~",
    b"\x1b[120A",
    b"\x1b[120;1R",
    b"\x1b[1;\xff;x",
    b"\x1b[" + b"1;" * 40 + b"x",
    b"\x1bOg",
    b"\x1b(B",
    b"\x1b]52;c;xxpg\r\x07",
    b"\x1bP>|xterm(390)\x1b\\",
    b"\x1b_Gx=1\x07x\x1b\\",
    b"\x1b[M xx",
    b"\x1b[M \xe9x",
    b"\x1b[M \xc3\xa9",
    b"\x1b[<0;x;pM",
    b"\x1b[<0;1;99999999999999999999999999999999M",
    b"\x1b[1114112u",
    b"\x1b[55296u",
    b"\x1b[99999999999999999999u",
    b"\x1b[120;;9999999u",
    b"\x1b[120;257u",
    b"\x1b[120;1:3u",
    b"\x1b[:u",
    b"\x1b[48;0;0;0;0t",
    b"\x1b[48;9999;9999;1;1t",
    END,
)
CUT_SEQUENCES = (b"\x1b[", b"\x1b[1;", b"\x1bO", b"\x1b[<35;1", b"\x1b[M x", b"\x1b]0;xx", b"\x1bPxx")


def describe(message: Message) -> str:
    if isinstance(message, events.Key):
        return message.key
    if isinstance(message, events.Paste):
        return f"paste {message.text}"
    return type(message).__name__


def parse(*reads: bytes, on_background: Callable[[bool], object] = lambda is_light: None) -> list[str]:
    tokenizer = Tokenizer(escape_timeout_s=0.1)
    parser = InputParser(on_background)
    messages: list[Message] = []
    for data in reads:
        tokens = tokenizer.expire() if data == SILENCE else tokenizer.feed(data)
        for token in tokens:
            messages += parser.parse(token)
    return [describe(message) for message in messages]


def split_into_bytes(data: bytes) -> list[bytes]:
    return [bytes([byte]) for byte in data]


def test_invalid_input_is_dropped_without_its_neighbours() -> None:
    for invalid in (*NOT_UTF_8, *UNKNOWN_SEQUENCES):
        data = b"a" + invalid + "bч".encode()
        assert parse(data) == ["a", "b", "ч"], invalid
        assert parse(*split_into_bytes(data)) == ["a", "b", "ч"], invalid


def test_cut_sequence_ends_at_a_silence_another_sequence_or_ctrl_c() -> None:
    for cut in CUT_SEQUENCES:
        assert parse(cut, SILENCE, b"x") == ["x"], cut
        assert parse(cut + b"\x1b[Ax") == ["up", "x"], cut
        assert parse(cut + b"\x03") == ["ctrl+c"], cut


def test_late_rest_of_a_report_is_not_typed() -> None:
    report = b"\x1b[<35;10;5M"
    for cut in range(2, len(report) - 1):
        assert parse(report[:cut], SILENCE, report[cut:]) == ["MouseMove"], cut
    assert parse(report[:1], SILENCE, report[1:]) == ["escape", "MouseMove"]


def test_known_keys_keep_their_meanings() -> None:
    for sequence in (*ANSI_SEQUENCES_KEYS, "\x1b[27u", "\x1b[99;5u", "\x1b[120;;120u", "\x1b[1;129A", "\x1b[I"):
        expected = [describe(message) for message in XTermParser().feed(sequence)]
        if expected != ["CursorPosition"]:  # shift+f3 looks like this report
            assert parse(sequence.encode()) == expected, sequence


@pytest.mark.parametrize(
    ("reads", "expected"),
    [
        ((b"\x1b", SILENCE, b"x"), ["escape", "x"]),
        ((b"\x1b", b"x"), ["escape", "x"]),
        ((b"\x1b", SILENCE, b"Ot"), ["escape", "O", "t"]),
        ((b"\x1b\x1b", SILENCE), ["escape", "escape"]),
        ((b"\x1b[27ux",), ["escape", "x"]),
        ((b"\x1bx",), ["alt+x"]),
        ((b"\x1b[1089;5u",), ["ctrl+с"]),
        ((b"\x1b[1089::99;5u",), ["ctrl+c"]),
        ((b"\x1b[?2026;2$y",), ["TerminalSupportsSynchronizedOutput"]),
        ((b"\x1b[48;24;80;0;0t\x1b[<0;1;1M",), ["Resize", "MouseDown"]),
        (split_into_bytes(START + b"x\x1bx\r\xe9" + END + b"q"), ["paste x\x1bx\r\ufffd", "q"]),
        ((START + b"xx", SILENCE, b"q"), ["PasteCut", "q"]),
        ((START + b"xx", b"\x03"), ["PasteCut", "ctrl+c"]),
        ((START + b"xx", SILENCE, b"xx", END + START + b"a" + END), ["PasteCut", "PasteCut", "paste a"]),
    ],
)
def test_reads_become_events(reads: tuple[bytes, ...], expected: list[str]) -> None:
    assert parse(*reads) == expected


def test_long_input_is_bounded_and_never_typed() -> None:
    flood = [b"x" * PENDING_BYTES_MAX] * 4
    assert parse(b"\x1bP", *flood, b"\x1b", b"\\q") == ["q"]
    paste, key = parse(START, *flood, END[:3], END[3:] + b"q")
    assert len(paste) <= PENDING_BYTES_MAX
    assert key == "q"


@pytest.mark.exhaustive
@given(st.lists(st.binary(max_size=4) | st.sampled_from([START, *CUT_SEQUENCES, *UNKNOWN_SEQUENCES])))
def test_key_works_after_any_input_and_a_silence(reads: list[bytes]) -> None:
    assert parse(*reads, SILENCE, b"q")[-1] == "q"
