"""Escaping for each output format, so that text from users and files is displayed and never interpreted."""

import re
import shlex
from typing import Final

# The control characters above U+001F: DEL, the C1 controls, the line and paragraph separators, and the bidirectional
# formatting characters.
_OTHER_CONTROLS: Final = r"\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069"
CONTROL_CHARACTER: Final = re.compile(rf"[\x00-\x1f{_OTHER_CONTROLS}]")
_CONTROL_EXCEPT_LAYOUT: Final = re.compile(rf"[\x00-\x08\x0b-\x1f{_OTHER_CONTROLS}]")
# A color, or the "erase to the end of the line" that `grep --color` and GCC print after one.
COLOR_CODE: Final = re.compile(r"\x1b\[[\d;:]*[mK]")
_NOT_XML: Final = "[\ud800-\udfff\ufffe\uffff]"
_XML_ENTITIES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&apos;"})

# Inline syntax of CommonMark and GitHub. An underscore between two letters or digits is literal, and stays readable.
_MARKDOWN_INLINE: Final = r"[\\`*\[\]<>&|~$#@]|(?<![^\W_])_|_(?![^\W_])|:(?=//)|(?<=[wW]{3})\."
_MARKDOWN_BLOCK_START: Final = r"\A(\d*)((?<=\d)[.)](?= |\Z)|(?<!\d)[-+=])"
# In Mermaid, `#` starts an entity, `;` a statement, `<` and `&` HTML, `%%` a directive, `$$` a formula. A
# backtick starts Markdown or ends a code fence.
_MERMAID_SYNTAX: Final = r"[#;<&`]|%(?=%)|(?<=%)%|\$|(?:(?<=wrap)|(?<=\bfa)|(?<=\bfa[bklrs])):"
# A spreadsheet ignores leading spaces and quotes, accepts full-width signs, and in many locales splits cells at ";".
_CSV_FORMULA_START: Final = r"(?:\A|(?<=;))(?=[\s\"\u200b-\u200d\ufeff]*+[=+\-@\uff1d\uff0b\uff0d\uff20])"


def strip_colors(text: str) -> str:
    return COLOR_CODE.sub("", text) if "\x1b" in text else text


def escape_controls(text: str) -> str:
    """Write control characters other than newline and tab as `\\uXXXX`.

    JSON and EDN use the same escape sequence, so a string in either format still decodes to the same value.
    """
    return _CONTROL_EXCEPT_LAYOUT.sub(_unicode_escape, text)


def escape_line(text: str) -> str:
    """Make text safe for a line-oriented format: newlines and tabs become spaces, and other controls `\\uXXXX`."""
    return re.sub(_NOT_XML, _unicode_escape, escape_controls(text)).replace("\n", " ").replace("\t", " ")


def escape_xml(text: str) -> str:
    """Escape one line of text for XML character data or a quoted attribute."""
    return escape_line(text).translate(_XML_ENTITIES)


def escape_markdown(text: str) -> str:
    """Escape text for a Markdown paragraph, heading, list item or table cell. The result is one line."""
    inline = re.sub(_MARKDOWN_INLINE, r"\\\g<0>", escape_line(text).strip())
    return re.sub(_MARKDOWN_BLOCK_START, r"\1\\\2", inline)


def markdown_code(text: str) -> str:
    """Format text as a Markdown code span, with a delimiter longer than any run of backticks in it."""
    line = escape_line(text).strip() or " "
    delimiter = "`" * (1 + max(map(len, re.findall("`+", line)), default=0))
    padding = " " if "`" in line else ""
    return f"{delimiter}{padding}{line}{padding}{delimiter}"


def escape_csv_cell(text: str) -> str:
    """Make text one line that a spreadsheet does not evaluate, by putting an apostrophe before a formula."""
    return re.sub(_CSV_FORMULA_START, "'", escape_line(text))


def escape_mermaid(text: str) -> str:
    """Escape text for a message or note of a Mermaid sequence diagram. The result is one line."""
    return re.sub(_MERMAID_SYNTAX, lambda found: f"#{ord(found[0])};", escape_line(text))


def escape_identifier(name: str) -> str:
    """Encode a name as a unique ASCII identifier, for a Mermaid participant or a ShiViz host."""
    return re.sub(r"[^A-Za-z0-9]", lambda found: f"_{ord(found[0]):x}_", name) or "_"


def quote_path(path: object) -> str:
    """Quote a file name for a shell command. A leading "-" gets "./" so that it is not read as an option."""
    name = str(path)
    return shlex.quote(f"./{name}" if name.startswith("-") else name)


def _unicode_escape(found: re.Match[str]) -> str:
    return f"\\u{ord(found[0]):04x}"
