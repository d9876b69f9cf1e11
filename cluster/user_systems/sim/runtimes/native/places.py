"""Finds the lines of Rust, C, C++ or Go source code at which gdb may stop for a message.

A compiled program's messages have no common form, so these functions go by names in the text. A wrong guess usually
costs nothing, because its line does not run at that step.
"""

import re
from collections.abc import Iterator
from typing import Final

_COMMENT: Final = re.compile(r'("(?:\\.|[^"\\\n])*")|//[^\n]*|/\*.*?\*/', re.DOTALL)
# What follows the name in a Rust match arm: its fields, alternatives and a guard
_ARM_END: Final = re.compile(r'"?(?:\s*\{[^{};]*\})?[^{};\n]*?(?:\n\s*\|[^;\n]*?)*=>\s*(?:\{\s*)?')
# The rest of the heading of a function, a branch or a case
_BLOCK_START: Final = re.compile(r"[^;]{0,400}?(?:\{|(?<!:):)[ \t]*\n\s*")
_HEADING: Final = re.compile(r"\b(?:if|case|fn|func|for|while|loop)\b|\)[\w\s]*\{?\s*$")
_TYPE_DEFINITION: Final = re.compile(r"(?ms)^([ \t]*)(?:pub\S* )?(?:enum|struct) [^\n;(]*\{$.*?^\1\}")


def find_handlers(source: str, message_type: str) -> set[int]:
    """Return the first line of each match arm, branch and function that is named after a message type."""
    code = _blank_comments(source)
    starts = (_find_body(code, mention) for mention in _find_mentions(code, message_type))
    return {_count_lines(code, start) for start in starts if start}


def find_senders(source: str, message_type: str) -> set[int]:
    """Return the other lines that name a message type. They probably build such a message."""
    code = _blank_comments(source)
    mentions = _find_mentions(code, message_type)
    return {_count_lines(code, mention.start()) for mention in mentions if not _find_body(code, mention)}


def find_blocks(source: str) -> set[int]:
    """Return the first line of each function, loop and branch."""
    code = _blank_comments(source)
    openings = re.finditer(r"(?m)^(?=(.*\{)[ \t]*\n\s*())", code)
    return {_count_lines(code, each.end(2)) for each in openings if _HEADING.search(each[1]) or each[1].strip() == "{"}


def _blank_comments(source: str) -> str:
    """Keep only the line breaks of comments, and of types without methods, to which derived code is attributed."""
    code = _COMMENT.sub(lambda found: found[1] or "\n" * found[0].count("\n"), source)
    return _TYPE_DEFINITION.sub(lambda found: found[0] if ";" in found[0] else "\n" * found[0].count("\n"), code)


def _find_mentions(code: str, message_type: str) -> Iterator[re.Match[str]]:
    """Find `add`, `Add`, `on_add`, `handleAddRequest` and `MSG_ADD`, but not `add_ok` or a call of the method `add`."""
    name = "[_-]?".join(re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+", message_type)) or r"(?!)"
    prefixed = rf"(?:handle|on|process|do|msg|type)_?{name}(?:_?(?:request|message|msg|rpc))?"
    return re.finditer(rf"(?i)(?<![\w.])(?:{prefixed}|{name}(?:_?(?:handler|request))?)\b", code)


def _find_body(code: str, mention: re.Match[str]) -> int:
    """Return the position of the code that a mention introduces, or 0."""
    line = code[code.rfind("\n", 0, mention.start()) + 1 :].partition("\n")[0]
    body = _ARM_END.match(code, mention.end())
    if body is None and _HEADING.search(line) and "=>" not in line:
        body = _BLOCK_START.match(code, mention.end())
    return body.end() if body else 0


def _count_lines(code: str, position: int) -> int:
    return code.count("\n", 0, position) + 1
