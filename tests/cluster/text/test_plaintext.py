"""Text decodes identically from every supported encoding, or fails with a one-line error."""

import pytest

from cluster.text.plaintext import TextDecodeError, decode_text, describe_undecodable_byte

TEXT = 'at 1 pause n1 2s\n{"value": "Größe 🙂"}\n'


@pytest.mark.parametrize(
    "encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be"]
)
def test_every_unicode_encoding_is_read(encoding: str) -> None:
    assert decode_text(TEXT.encode(encoding)) == TEXT


@pytest.mark.parametrize("end", ["\r\n", "\r"])
def test_line_endings_are_normalized(end: str) -> None:
    assert decode_text(TEXT.replace("\n", end).encode()) == TEXT


@pytest.mark.parametrize("text", ["", "a", "\ufeff", "[]"])
def test_short_texts(text: str) -> None:
    assert decode_text(text.encode()) == text.removeprefix("\ufeff")


def test_code_page_is_rejected_with_line_and_byte() -> None:
    with pytest.raises(TextDecodeError, match="line 2: not UTF-8 text \\(byte 0xf6\\): save the file as UTF-8"):
        decode_text("a\nGr\xf6\xdfe\n".encode("cp1252"))


def test_lenient_mode_returns_legacy_bytes_and_the_encoding_name() -> None:
    text = decode_text("Gr\xf6\xdfe\n".encode("cp1252"), keep_invalid=True)
    assert text.encode(errors="surrogateescape") == "Gr\xf6\xdfe\n".encode("cp1252")
    assert describe_undecodable_byte(text) == "not UTF-8 text (byte 0xf6): save the file as UTF-8"
    assert describe_undecodable_byte(TEXT) == ""


def test_truncated_utf_16_character_is_reported_with_its_line() -> None:
    with pytest.raises(TextDecodeError, match="line 2: not UTF-16-LE text"):
        decode_text("a\nb".encode("utf-16") + b"\x00")


@pytest.mark.parametrize("wide", ["utf-16", "utf-16-le", "utf-16-be"])
def test_mixed_encodings_are_reported_at_the_boundary(wide: str) -> None:
    """`cat` and PowerShell's `>>` produce such files, and a log parser would silently skip half of one."""
    more = "at 2 heal\nat 3 heal\nat 4 heal\nat 5 heal and so on\n"
    for data in (TEXT.encode() + more.encode(wide), TEXT.encode(wide) + more.encode()):
        with pytest.raises(TextDecodeError, match="line 3: the encoding changes"):
            decode_text(data, keep_invalid=True)


def test_chinese_text_and_single_nuls_are_not_mixed_encodings() -> None:
    chinese = "继敛纲方机徊秸弛" * 50
    assert decode_text(chinese.encode("utf-16")) == chinese
    assert decode_text(b"key a\0\nb\0c\n") == "key a\0\nb\0c\n"
