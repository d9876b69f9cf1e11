"""Copies of incident specs and saved files in which all text for people is replaced."""

import json
import re
import tomllib
from functools import cache
from zlib import crc32

from scenarios.catalog import incident_file
from scenarios.spec.parser import parse_spec

# Keys of an incident spec that hold text for people, or that refer to such text elsewhere in the spec.
SPEC_PROSE = {
    "title",
    "summary",
    "errata",
    "issue",
    "situation",
    "task",
    "action",
    "result",
    "patterns",
    "fixes",
    "references",
    "description",
    "help",
    "live_caveat",
    "reason",
    "what",
    "note",
    "caption",
    "message",
    "alert_descriptions",
    "text",
    "why_not",
    "fixing_actions",
    "mitigating_actions",
    "harmful_actions",
    "key_evidence",
    "lesson",
    "reference",
    "headline",
    "question",
    "correct",
    "wrong",
    "same_as",
    "texts",
    "column",
    "counter",
    "alert.name",
    "drill.hints",
}


def scramble(text):
    """Replace a text with an unrelated one. Equal texts stay equal, and `{fields}` are kept."""
    if not text:
        return text
    word = "X" + "".join(chr(ord("a") + int(digit)) for digit in f"{crc32(text.encode()):010}")
    return " ".join([word, *re.findall(r"\{\w+\}", text)])


def reword(document, keys, change=scramble, key="", parent=""):
    """Apply `change` to every string of a decoded document whose key, or `parent.key`, is in `keys`."""
    if isinstance(document, dict):
        return {name: reword(value, keys, change, name, key) for name, value in document.items()}
    if isinstance(document, list):
        return [reword(item, keys, change, key, parent) for item in document]
    return change(document) if isinstance(document, str) and {key, f"{parent}.{key}"} & keys else document


def spec_of(slug):
    """Return a shipped incident spec as a decoded document."""
    return tomllib.loads(incident_file(slug, "incident.toml").read_text())


def card_from(spec):
    """Write a decoded spec as TOML and load it with the product's reader."""
    return parse_spec("\n".join(f"{key} = {_toml(value)}" for key, value in spec.items()), "incident.toml")


@cache
def reworded_card(slug):
    """Load a shipped incident spec with all of its prose scrambled."""
    return card_from(reword(spec_of(slug), SPEC_PROSE))


def _toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {_toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_toml, value)) + "]"
    return json.dumps(value, ensure_ascii=False)
