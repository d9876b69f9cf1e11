"""Formats the output of `faultline incidents`: every incident with its latest verdicts, as text or JSON."""

from collections.abc import Iterable, Mapping
from typing import Any

from scenarios.catalog import CatalogEntry
from scenarios.records.outcome import format_incident_number, variant_name
from scenarios.verdict.run_summary import mask_controls_by_line
from scenarios.verdict.verdicts import LatestVerdict

_VARIANTS = ("broken", "canonical")  # "canonical" is the stored name of the fixed variant


def format_incident_list(
    entries: Iterable[CatalogEntry], latest_by_slug: Mapping[str, Mapping[str, LatestVerdict]]
) -> str:
    """Format the incidents, grouped by family of failure.

    `latest_by_slug[slug][variant]` is the latest verdict of that variant.
    """
    lines: list[str] = []
    family = ""
    for entry in entries:
        row = entry.row
        if row.family != family:
            family = row.family
            lines.append(family)
        latest_verdicts = _format_latest_verdicts(entry, latest_by_slug.get(row.slug, {}))
        lines.append(f"  {format_incident_number(row.number)} {row.slug:<26} {row.mechanism:<12} {latest_verdicts}")
        lines.append(f"     {entry.title}")
        if entry.pack is not None and not entry.error:
            lines.append(f"     {entry.pack}")
        if entry.error:
            lines.append(f"     ! {entry.error}")
        lines += [
            f"     ! latest {variant_name(variant)} run: {latest.error}"
            for variant, latest in latest_by_slug.get(row.slug, {}).items()
            if latest.error
        ]
    return mask_controls_by_line("\n".join(lines))


def _format_latest_verdicts(entry: CatalogEntry, latest_by_variant: Mapping[str, LatestVerdict]) -> str:
    if entry.spec is None:
        return "invalid spec" if entry.error else "not implemented"
    return "  ".join(
        f"{variant_name(variant)} {_format_verdict(latest_by_variant.get(variant))}" for variant in _VARIANTS
    )


def _format_verdict(latest: LatestVerdict | None) -> str:
    """Format a verdict as "FAIL", or as "FAIL, then ERROR" if a newer run ended in an error."""
    if latest is None:
        return "–"
    return f"{latest.verdict}, then ERROR" if latest.error and latest.verdict != "ERROR" else latest.verdict


def incident_list_to_json(
    entries: Iterable[CatalogEntry], latest_by_slug: Mapping[str, Mapping[str, LatestVerdict]]
) -> list[dict[str, Any]]:
    """Build the JSON form of the incident list.

    Each incident's object includes these keys:
    - `last`: Each variant's latest verdict, or null if no run of the variant has finished.
    - `error`: Each variant's error message if its newest run ended in ERROR, and otherwise null.
    - `built`: Whether the incident has a valid spec.
    - `wrong`: The validation error if the spec is invalid, and otherwise null.
    """
    return [
        {
            "slug": entry.row.slug,
            "n": entry.row.number,
            "path": str(entry.pack) if entry.pack is not None else None,
            "family": entry.row.family,
            "mechanism": entry.row.mechanism,
            "title": entry.title,
            "built": entry.spec is not None,
            "wrong": entry.error or None,
            "last": {
                variant: latest.verdict if (latest := _find_latest_verdict(latest_by_slug, entry, variant)) else None
                for variant in _VARIANTS
            },
            "error": {
                variant: (latest.error or None)
                if (latest := _find_latest_verdict(latest_by_slug, entry, variant))
                else None
                for variant in _VARIANTS
            },
        }
        for entry in entries
    ]


def _find_latest_verdict(
    latest_by_slug: Mapping[str, Mapping[str, LatestVerdict]], entry: CatalogEntry, variant: str
) -> LatestVerdict | None:
    return latest_by_slug.get(entry.row.slug, {}).get(variant)
