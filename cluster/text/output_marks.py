"""The kinds of output file, and the *mark* of each: the first bytes that show that faultline wrote a file.

A file without the mark of its kind is *foreign*. A mark is anchored at the start, so a document that quotes one is
foreign too. A suffix or the word "faultline" proves nothing.

People edit pages, diagrams, repros and logs, so these also end with a *seal*: a comment or a field with a checksum of
everything before it. A file whose seal is broken or missing is foreign.
"""

import hashlib
import re
from enum import Enum
from typing import Final, NamedTuple

from cluster.text.input_files import RECORDING_MAGIC

LOG_HEADER: Final = b"# Log written by faultline\n"
IMAGE_COMMENT: Final = "Screenshot written by faultline"
HEAD_BYTES: Final = 4096  # a GIF's comment follows its palette, and an older page's style follows its title

_HTML_HEAD = rb'<!doctype html>\n<html lang="en">\n\s*(?:<head>\s*)?<meta charset="utf-8">\n\s*'


class OutputKind(Enum):
    """The value is the name in messages."""

    PAGE = "page"
    REPRO = "repro"
    RECORDING = "recording"
    LOG = "log"
    DIAGRAM = "diagram"
    DRILL_RESULT = "drill result"
    EFFECTS = "effects file"
    SCREENSHOT = "screenshot"


_PAGE = _HTML_HEAD + rb'<meta name="generator" content="faultline">'
_REPRO = rb'\{\s*"format":\s*"faultline repro \d+"'
_LOG = re.escape(LOG_HEADER)
_SVG = (
    rb'<svg xmlns="[^"]+" width="\d+" height="\d+" viewBox="[\d ]+" font-family="monospace" font-size="14">\n'
    rb'<rect width="100%" height="100%" fill="#\w{6}"/>\n<g>'
)
_MERMAID = rb"sequenceDiagram\n    %% Exported by faultline\n"
_CHROME = rb'\{"traceEvents": \[\{"ph": "M", "name": "process_name", "pid": \d+, "args": \{"name": "faultline"\}\}'
# ShiViz's usual header, and then an event with a step and a time, unless there are no events.
_SHIVIZ = (
    re.escape(rb"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})")
    + rb'\n\n(?:\d+ \d+\.\d{6} .*\n\S+ \{"|# faultline checksum |\Z)'
)

_SEAL_LABEL: Final = b"faultline checksum"
_CHECKSUM_DIGITS: Final = 16  # it detects edits, not forgeries


class _Seal(NamedTuple):
    """The bytes around the checksum. They go before `closing`, which is the end of the document."""

    before: bytes
    after: bytes
    closing: bytes = b""

    def format(self, body: bytes) -> bytes:
        checksum = hashlib.sha256(body).hexdigest()[:_CHECKSUM_DIGITS]
        return self.before + checksum.encode() + self.after + self.closing


_XML_SEAL: Final = _Seal(b"<!-- " + _SEAL_LABEL + b" ", b" -->\n")
_LINE_SEAL: Final = _Seal(b"# " + _SEAL_LABEL + b" ", b"\n")
_SEALS: Final = {
    _PAGE: _XML_SEAL,
    _SVG: _XML_SEAL,
    _MERMAID: _Seal(b"    %% " + _SEAL_LABEL + b" ", b"\n"),
    _CHROME: _Seal(b', "' + _SEAL_LABEL + b'": "', b'"', closing=b"}"),
    _SHIVIZ: _LINE_SEAL,
    _LOG: _LINE_SEAL,
    _REPRO: _Seal(b',\n  "' + _SEAL_LABEL + b'": "', b'"', closing=b"\n}\n"),
}
_MARKS: Final = {
    OutputKind.PAGE: (
        _PAGE,
        # The pages of 0.11.0 have no generator, so their style sheets identify them.
        _HTML_HEAD + rb"(?:<meta .*\n){2}<title>.*\n<style>\nbody \{ max-width: 1100px; .* color: #1f2328; \}",
        _HTML_HEAD + rb"(?:<meta .*\n\s*){2}<title>.*\n\s*<style>/\* screen\.js sets the two colours",
    ),
    OutputKind.REPRO: (_REPRO,),
    OutputKind.RECORDING: (re.escape(RECORDING_MAGIC),),
    OutputKind.LOG: (_LOG,),
    OutputKind.DIAGRAM: (_SVG, _MERMAID, _CHROME, _SHIVIZ),
    OutputKind.DRILL_RESULT: (rb'\{\s*"format":\s*\d+,\s*"at_s":\s*[\d.]+,\s*"blind":',),
    OutputKind.EFFECTS: (rb'\{\s*"format":\s*\d+,\s*"slug":\s*"[^"]*",\s*"seed":\s*\d+,\s*"untouched":',),
    OutputKind.SCREENSHOT: (
        rb'<svg class="rich-terminal" .*\n\s*<style>\s*\.fl-matrix ',
        rb"(?s)(?:\x89PNG|GIF89a).*" + IMAGE_COMMENT.encode(),
    ),
}


def identify_output(content: bytes) -> OutputKind | None:
    """Return the kind of a file from its first `HEAD_BYTES`, or None if it has no mark."""
    head = content[:HEAD_BYTES]
    for kind, marks in _MARKS.items():
        if any(re.match(mark, head) for mark in marks):
            return kind
    return None


def seal_output(content: bytes) -> bytes:
    """Add the seal, if this format has one."""
    seal = _find_seal(content)
    if seal is None:
        return content
    assert content.endswith(seal.closing), "the seal would make the document invalid"
    body = content.removesuffix(seal.closing)
    return body + seal.format(body)


def needs_seal(head: bytes) -> bool:
    return _find_seal(head) is not None


def has_intact_seal(content: bytes) -> bool:
    seal = _find_seal(content)
    if seal is None:
        return False
    body = content[: -len(seal.format(b""))]
    return content == body + seal.format(body)


def _find_seal(content: bytes) -> _Seal | None:
    return next((seal for mark, seal in _SEALS.items() if re.match(mark, content[:HEAD_BYTES])), None)
