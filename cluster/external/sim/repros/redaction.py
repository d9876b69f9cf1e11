"""Keeps a server file's *secrets*, its passwords and `{env.NAME}` values, out of repros."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import PART_CHARS_MIN, list_spellings
from cluster.server_file.placeholders import list_passwords
from cluster.telemetry.redaction import Redactor


def list_secrets(file: ServerFile) -> tuple[str, ...]:
    variables = (value for name, value in file.constants.items() if name.startswith("env."))
    return list_spellings([*list_passwords(file), *(value for value in variables if len(value) >= PART_CHARS_MIN)])


def redact(value: Any, secrets: Sequence[str]) -> Any:
    return Redactor(secrets).redact(value)
