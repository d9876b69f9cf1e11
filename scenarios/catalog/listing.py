"""`CatalogEntry`, which describes an incident, built in or supplied by the user, without running its code."""

from pathlib import Path

import msgspec

from scenarios.original_reports import IncidentSummary
from scenarios.spec.model import IncidentSpec


class CatalogEntry(msgspec.Struct, frozen=True):
    """One row of the incident list.

    Attributes:
        row: The incident's number, slug and family, and the report on which it is based.
        spec: The incident spec; None if the incident is unimplemented or its spec is invalid.
        error: The validation error of an invalid spec.
        pack: The directory of an incident that is not built in.
    """

    row: IncidentSummary
    spec: IncidentSpec | None
    error: str = ""
    pack: Path | None = None

    @property
    def title(self) -> str:
        return self.spec.scenario.title if self.spec is not None else self.row.report.title
