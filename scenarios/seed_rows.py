"""Reads `seed.toml`, the original report that all incidents come from, including any that are not implemented.

The text is quoted verbatim. Each incident spec repeats its row in `[seed]`, and a test compares the two.
"""

from __future__ import annotations

import tomllib
from functools import cache
from pathlib import Path

import msgspec

from cluster.core.errors import UsageError
from scenarios.card.model import Mechanism, SeedRow

FILE = Path(__file__).with_name("seed.toml")


class ReportRow(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One row. `family` is the report's table and `seed.issue` the title; we assign `n`, `slug` and `mechanism`."""

    n: int
    slug: str
    family: str
    mechanism: Mechanism
    seed: SeedRow


class _File(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    incident: tuple[ReportRow, ...]


@cache
def rows() -> tuple[ReportRow, ...]:
    """Return all rows in the report's order, which is by `n`. Raise `UsageError` if the file is invalid."""
    try:
        return msgspec.convert(tomllib.loads(FILE.read_text(encoding="utf-8")), _File).incident
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise UsageError(f"{FILE}: {error}") from error
