"""Reads `seed.toml`, which holds the original report of every incident, including any that are not implemented.

An original report is the short description of a failure on which an incident is based. "Seed" in the file's name
refers to this text, not to a random seed. Each incident spec repeats its report verbatim, and a test compares the two.
"""

import tomllib
from functools import cache
from pathlib import Path

import msgspec

from cluster.core.errors import UsageError
from scenarios.spec.model import Mechanism, OriginalReport

FILE = Path(__file__).with_name("seed.toml")


class IncidentSummary(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The catalog data of one incident, implemented or not. For a built-in incident, it is read from `seed.toml`.

    `family` and `mechanism` are as in `ScenarioInfo`. The file uses the key `n` for `number`.
    """

    number: int = msgspec.field(name="n")
    slug: str
    family: str
    mechanism: Mechanism
    report: OriginalReport


class _ReportsFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    incident: tuple[IncidentSummary, ...]


@cache
def load_incident_summaries() -> tuple[IncidentSummary, ...]:
    """Return the summaries in `seed.toml`, ordered by number. Raise `UsageError` if the file is invalid."""
    try:
        document = tomllib.loads(FILE.read_text(encoding="utf-8"))
        return msgspec.convert(document, _ReportsFile).incident
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise UsageError(f"{FILE}: {error}") from error
