"""Text decodes identically from every supported encoding, or fails with a one-line error."""

from __future__ import annotations

import pytest

from cluster.text.plaintext import NotText, text_of, undecodable_byte_in

TEXT = 'at 1 pause n1 2s\n{"value": "Größe 🙂"}\n'


@pytest.mark.parametrize(
    "encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be"]
)
def test_every_unicode_encoding_is_read(encoding: str) -> None:
    assert text_of(TEXT.encode(encoding)) == TEXT


@pytest.mark.parametrize("end", ["\r\n", "\r", "\r\r\n"])
def test_line_endings_are_normalized(end: str) -> None:
    assert text_of(TEXT.replace("\n", end).encode()) == TEXT


@pytest.mark.parametrize("text", ["", "a", "\ufeff", "[]"])
def test_short_texts(text: str) -> None:
    assert text_of(text.encode()) == text.removeprefix("\ufeff")


def test_code_page_is_rejected_with_line_and_byte() -> None:
    with pytest.raises(NotText, match="line 2: not UTF-8 text \\(byte 0xf6\\): save the file as UTF-8"):
        text_of("a\nGr\xf6\xdfe\n".encode("cp1252"))


def test_lenient_mode_returns_legacy_bytes_and_the_encoding_name() -> None:
    text = text_of("Gr\xf6\xdfe\n".encode("cp1252"), strays=True)
    assert text.encode(errors="surrogateescape") == "Gr\xf6\xdfe\n".encode("cp1252")
    assert undecodable_byte_in(text) == "not UTF-8 text (byte 0xf6): save the file as UTF-8"
    assert undecodable_byte_in(TEXT) == ""


def test_truncated_utf_16_character_is_reported_with_its_line() -> None:
    with pytest.raises(NotText, match="line 2: not UTF-16 text"):
        text_of("a\nb".encode("utf-16") + b"\x00")


@pytest.mark.parametrize("wide", ["utf-16", "utf-16-le", "utf-16-be"])
def test_mixed_encodings_are_reported_at_the_boundary(wide: str) -> None:
    """`cat` and PowerShell's `>>` produce such files, and a log parser would silently skip half of one."""
    more = "at 2 heal\nat 3 heal\nat 4 heal\nat 5 heal and so on\n"
    with pytest.raises(NotText, match="line 3: the encoding changes from UTF-8 to UTF-16"):
        text_of(TEXT.encode() + more.encode(wide))
    with pytest.raises(NotText, match="line 3: the encoding changes from UTF-16 to UTF-8"):
        text_of(TEXT.encode(wide) + more.encode())


def test_chinese_text_and_single_nuls_are_not_mixed_encodings() -> None:
    chinese = "继敛纲方机徊秸弛" * 50
    assert text_of(chinese.encode("utf-16")) == chinese
    assert text_of(b"a\0\nb\0c\n") == "a\0\nb\0c\n"


@pytest.mark.parametrize("start", [b"PK\x03\x04", b"BZh9", b"\xfd7zXZ\x00", b"\x28\xb5\x2f\xfd"])
def test_other_archive_formats_are_identified(start: bytes) -> None:
    with pytest.raises(NotText, match="unpack it first"):
        text_of(start + b"\x00" * 20)
