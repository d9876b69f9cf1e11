"""Converts incident specs and run directories into the values that the incident screens display."""

from pathlib import Path
from typing import NamedTuple

from cluster.core.errors import UsageError
from scenarios.catalog import CatalogEntry as ListedIncident
from scenarios.catalog import find_entry
from scenarios.drill.scoring.effects import load_minimal_fix
from scenarios.records import Records, RecordsDamaged
from scenarios.spec.model import IncidentSpec
from scenarios.spec.questions import build_questions
from scenarios.spec.settings import condition_holds
from scenarios.verdict.incident_description import spec_sections, unimplemented_incident_sections
from scenarios.verdict.verdicts import last_runs
from scenarios.watch.description import load_updates
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tui.modes.incidents.details import CatalogEntry, IncidentDetails, SettingInfo
from tui.modes.incidents.state import BROKEN, VARIANTS


def typical_durations_s(spec: IncidentSpec, scale: float) -> dict[str, float]:
    """Return the typical workload durations of the incident's broken and fixed variants, multiplied by `scale`.

    A variant is omitted if the spec records no duration for it.
    """
    return {
        variant: duration_s * scale
        for variant, duration_s in zip(VARIANTS, spec.scenario.typical_durations_s, strict=True)
        if duration_s
    }


class StoredRun(NamedTuple):
    """A run that was loaded from its directory."""

    slug: str
    variant: str
    run: RunView


def load_run_dir(run_dir: Path) -> StoredRun:
    """Load a run directory. Raise `UsageError` if it is invalid."""
    try:
        params = Records(run_dir).params()
        incident = find_entry(params.slug)
        if incident.spec is None:
            raise UsageError(f"{run_dir} is a run of {params.slug}, which is not implemented in this version")
        return StoredRun(
            incident.row.slug, params.variant, apply_updates(RunView(), load_updates(incident.spec, run_dir))
        )
    except RecordsDamaged as error:
        raise UsageError(f"{run_dir} is not a run directory: {error}") from None


def build_catalog_entry(incident: ListedIncident, runs_dir: Path, *, spec_loaded: bool = True) -> CatalogEntry:
    """Build a catalog entry with the latest verdicts. Set `spec_loaded` to False if specs have not been read yet."""
    row = incident.row
    last = last_runs(runs_dir, incident.row.slug) if incident.spec is not None else {}
    return CatalogEntry(
        row.number,
        row.slug,
        row.family,
        row.mechanism,
        incident.title,
        implemented=incident.spec is not None or not spec_loaded,  # assume that a spec exists until they are read
        last_verdicts={variant: last_run.verdict for variant, last_run in last.items()},
        errors={variant: last_run.error for variant, last_run in last.items() if last_run.error},
        spec_error=incident.error,
    )


def build_incident_details(incident: ListedIncident) -> IncidentDetails:
    """Extract the details that the screens show. An incident without a spec has only its description."""
    row = incident.row
    spec = incident.spec
    if spec is None:
        return IncidentDetails(
            row.slug, row.number, incident.title, False, unimplemented_incident_sections(row), spec_error=incident.error
        )
    settings = tuple(
        SettingInfo(
            setting.name,
            setting.values,
            setting.broken,
            setting.fixed,
            setting.is_live,
            setting.help,
            setting.renamed_values,
            setting.live_caveat,
        )
        for setting in spec.settings
    )
    return IncidentDetails(
        row.slug,
        row.number,
        incident.title,
        True,
        spec_sections(spec),
        settings,
        lesson=" ".join(spec.drill.lesson.split()),
        root_cause=spec.drill.right,
        vulnerable_window=spec.window.what if spec.window is not None else "",
        runs_sequentially=spec.scenario.must_run_alone,
        symptoms=tuple(observable.description for observable in spec.observables),
        fault_kinds=tuple(
            dict.fromkeys(step.do for step in spec.faults if condition_holds(step.when, spec.variant_settings(BROKEN)))
        ),
        questions=build_questions(spec),
        references=spec.report.references,
        demo=spec.demo,
        violation_rule=spec.verdict.violation_rule,
        minimal_fix=load_minimal_fix(row.slug),
    )
