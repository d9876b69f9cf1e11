"""`IncidentBrowser`: selects incidents, and loads the catalog and the runs that are stored on disk.

An incident's *view* (`IncidentView`) is the data that the screens show for it, and is kept while another incident is
selected.

A *pair* is one run of each variant.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError
from scenarios.catalog import CatalogEntry as ListedIncident
from scenarios.catalog import builtin_summaries, errors_without_entry, find_entry, list_entries, scan_packs, scan_specs
from scenarios.verdict.verdicts import find_counterpart, last_good_pair, last_runs, raw_line
from scenarios.watch.description import load_updates
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tui.modes.incidents.details import CatalogEntry
from tui.modes.incidents.loading import build_catalog_entry, build_incident_details, load_run_dir, typical_durations_s
from tui.modes.incidents.view import IncidentView, with_differences


class IncidentBrowser:
    """Publishes the view of the selected incident, `view`.

    Args:
        on_change: Called with each new view.
        notify: Called with each message for the user, and whether it is an error.
        time_scale: The factor by which the specs' typical run durations are multiplied.
    """

    def __init__(
        self,
        runs_dir: Path,
        on_change: Callable[[IncidentView], None],
        notify: Callable[[str, bool], None],
        time_scale: float,
    ) -> None:
        self.view = IncidentView()
        self._runs_dir = runs_dir
        self._on_change = on_change
        self._notify = notify
        self._time_scale = time_scale
        self._other_views: dict[str, IncidentView] = {}  # slug -> view, for incidents that are not selected
        self._loaded_slug = ""  # the incident whose stored runs have been read since it was selected
        self._load_lock = asyncio.Lock()
        self._is_catalog_loaded = False

    def publish(self, view: IncidentView) -> None:
        """Replace and publish the current view."""
        self.view = view
        self._on_change(view)

    def _view_of(self, slug: str) -> IncidentView:
        """Return the view of any incident, selected or not."""
        if slug == self.view.slug:
            return self.view
        return self._other_views[slug] if slug in self._other_views else self._initial_view(find_entry(slug))

    def _initial_view(self, incident: ListedIncident) -> IncidentView:
        return IncidentView(
            incident=build_incident_details(incident),
            expected_duration_s=typical_durations_s(incident.spec, self._time_scale)
            if incident.spec is not None
            else {},
        )

    def _update_view(self, slug: str, **fields: object) -> None:
        """Change fields of an incident's view and publish the result, whether or not the incident is selected."""
        view = replace(self._view_of(slug), **fields)
        if "runs" in fields:
            view = with_differences(view)
        if slug == self.view.slug:
            self.publish(view)
        else:
            self._other_views[slug] = view
            self.publish(replace(self.view, background_view=view if view.is_busy else None))

    # ---- catalog ----------------------------------------------------------------------------------------------------

    def publish_preliminary_catalog(self) -> None:
        """Publish a catalog without specs or verdicts, to display until `load_catalog` finishes.

        The catalog includes user-supplied incidents, because the UI deselects an incident that the catalog lacks.
        """
        if not self.view.catalog:
            rows = (*builtin_summaries(), *(entry.row for entry in scan_packs()[0]))
            self.publish(
                replace(
                    self.view,
                    catalog=tuple(
                        build_catalog_entry(ListedIncident(row, None), self._runs_dir, spec_loaded=False)
                        for row in rows
                    ),
                )
            )

    async def load_catalog(self) -> None:
        """Load the catalog with the latest verdicts, once."""
        if not self._is_catalog_loaded:
            self._is_catalog_loaded = True
            catalog = await asyncio.to_thread(self._read_catalog)
            self.publish(replace(self.view, catalog=catalog))

    def _refresh_catalog_entry(self, slug: str) -> None:
        """Reread an incident's latest verdicts."""
        updated = build_catalog_entry(find_entry(slug), self._runs_dir)
        catalog = tuple(updated if old.slug == updated.slug else old for old in self.view.catalog)
        self.publish(replace(self.view, catalog=catalog))

    def _read_catalog(self) -> tuple[CatalogEntry, ...]:
        specs = scan_specs()
        for message in errors_without_entry(specs):
            self._notify(message, True)
        return tuple(build_catalog_entry(incident, self._runs_dir) for incident in list_entries(specs))

    # ---- selection and stored runs ----------------------------------------------------------------------------------

    def select(self, slug: str) -> None:
        """Select an incident immediately, without reading its stored runs."""
        previous = self.view
        if slug == previous.slug:
            return
        if previous.slug:
            self._other_views[previous.slug] = replace(previous, catalog=(), background_view=None)
        view = self._view_of(slug)
        background_view = previous if previous.is_busy else previous.background_view if not view.is_busy else None
        self._loaded_slug = ""
        self.publish(replace(view, catalog=previous.catalog, background_view=background_view))

    async def select_and_load(self, slug: str) -> None:
        """Select an incident and read its stored runs."""
        self.select(slug)
        await self.load_stored_runs(slug)

    async def load_stored_runs(self, slug: str) -> None:
        """Read the latest stored runs of `slug` if it is still selected. Runs started by this dashboard are kept."""
        async with self._load_lock:
            if slug != self.view.slug or slug == self._loaded_slug:
                return
            self._loaded_slug = slug
            stored_runs = await asyncio.to_thread(self._read_last_runs, slug)
            view = self._view_of(slug)
            session_runs = {
                variant: run for variant, run in view.runs.items() if not view.is_from_earlier_session(variant)
            }
            self._update_view(
                slug,
                runs={
                    variant: run
                    for variant, run in stored_runs.items()
                    if variant not in (*view.running_variants, *view.queued_variants)
                }
                | session_runs,
                stored_runs_loaded=True,
            )

    def _read_last_runs(self, slug: str) -> dict[str, RunView]:
        incident = find_entry(slug)
        runs: dict[str, RunView] = {}
        if incident.spec is not None:
            for variant, last in last_runs(self._runs_dir, slug).items():
                try:
                    runs[variant] = apply_updates(RunView(), load_updates(incident.spec, last.run_dir))
                except FaultlineError as error:
                    self._notify(f"{last.run_dir}: {error}", True)
        return runs

    async def show_run_dirs(self, *run_dirs: Path) -> None:
        """Show the given stored runs of one incident. Raise `UsageError` if a path is not a run directory."""
        loaded = [await asyncio.to_thread(load_run_dir, run_dir) for run_dir in run_dirs]
        slug = loaded[0].slug
        self.select(slug)
        self._loaded_slug = slug
        session_run_dirs = self.view.session_run_dirs - {str(run_dir) for run_dir in run_dirs}
        self._update_view(
            slug,
            runs={stored.variant: stored.run for stored in loaded},
            overrides={},
            manual_variants=(),
            session_run_dirs=session_run_dirs,
        )

    async def show_run_dir_with_counterpart(self, run_dir: Path) -> None:
        """Show a stored run beside the other variant's run, if any. Raise `UsageError` for an invalid directory."""
        other = await asyncio.to_thread(find_counterpart, run_dir)
        await self.show_run_dirs(run_dir, *([] if other is None else [other]))

    async def find_stored_pair(self, slug: str) -> tuple[Path, Path]:
        """Return the directories of the latest stored pair in which the broken run failed and the fixed run passed.

        Raise `UsageError` if there is none.
        """
        pair = await asyncio.to_thread(last_good_pair, self._runs_dir, slug)
        if pair is None:
            raise UsageError(f"no recorded runs of {slug}: run `faultline demo --rehearse` to record them")
        return pair

    def violation_records(self, variant: str, index: int) -> list[tuple[str, str]]:
        """Return the location and raw text of each record that proves violation `index` of `variant`'s run."""
        outcome = self.view.runs[variant].outcome if variant in self.view.runs else None
        if outcome is None or not outcome.violations.evidence:
            return []
        evidence = outcome.violations.evidence[min(index, len(outcome.violations.evidence) - 1)]
        return [(where, raw_line(Path(outcome.run_dir), where)) for where in evidence.records]
