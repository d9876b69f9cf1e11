"""From a terminal's bytes to events, through the tokenizer and the parser: only typed keys become keys."""

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st
from textual import events
from textual._ansi_sequences import ANSI_SEQUENCES_KEYS
from textual._keyboard_protocol import FUNCTIONAL_KEYS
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


def parse_kitty_keys(*keys: str) -> list[tuple[str, str | None]]:
    """Return the name and the character of each key event. Each of `keys` is the parameters of one sequence."""
    parser = InputParser(lambda is_light: None)
    tokens = Tokenizer(0.1).feed("".join(f"\x1b[{key}u" for key in keys).encode())
    parsed = [event for token in tokens for event in parser.parse(token)]
    return [(event.key, event.character) for event in parsed if isinstance(event, events.Key)]


def test_kitty_modifier_lock_and_media_keys_alone_are_ignored() -> None:
    prefixes = ("left_", "right_", "iso_", "media_")
    codes = [code for code, name in FUNCTIONAL_KEYS.items() if name.startswith(prefixes) or name.endswith("_lock")]
    assert len(codes) == 27
    for code in codes:
        number = code.removesuffix("u")
        assert parse_kitty_keys(number, f"{number};2", f"{number};133:2") == [], FUNCTIONAL_KEYS[code]


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        pytest.param(("57412;129;45",), ("minus", "-"), id="keypad minus"),
        pytest.param(("57413;129;43",), ("plus", "+"), id="keypad plus"),
        pytest.param(("57413;129",), ("plus", "+"), id="keypad plus without text"),
        pytest.param(("57410",), ("slash", "/"), id="keypad slash"),
        pytest.param(("57411;;42",), ("asterisk", "*"), id="keypad asterisk"),
        pytest.param(("57415;;61",), ("equals_sign", "="), id="keypad equals sign"),
        pytest.param(("57409;129;46",), ("full_stop", "."), id="keypad point"),
        pytest.param(("57409;129;44",), ("comma", ","), id="German keypad comma"),
        pytest.param(("57400;3",), ("alt+1", None), id="alt and keypad 1"),
        pytest.param(("45;;45",), ("minus", "-"), id="minus"),
        pytest.param(("57441;2", "61;2;43"), ("plus", "+"), id="plus with shift"),
        pytest.param(("57441;2", "40;2;53"), ("5", "5"), id="AZERTY digit"),
        pytest.param(("57441;2", "119;2;87"), ("W", "W"), id="capital"),
        pytest.param(("57442;5", "99;5"), ("ctrl+c", None), id="ctrl+c"),
    ],
)
def test_kitty_key_is_one_event_with_the_usual_name(keys: tuple[str, ...], expected: tuple[str, str | None]) -> None:
    assert parse_kitty_keys(*keys) == [expected]


def test_kitty_keypad_has_the_digits_enter_and_the_arrows() -> None:
    for digit in "0123456789":
        assert parse_kitty_keys(f"{57399 + int(digit)};129;{ord(digit)}") == [(digit, digit)]
    names = [name for name, _ in parse_kitty_keys("57414;129", "57417", "57418", "57419", "57420")]
    assert names == ["enter", "left", "right", "up", "down"]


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
