"""Loads, starts, controls and stops the dashboard's incident runs, and publishes their state as `IncidentView`s.

A slug is an incident's name. A side is one of its two variants: "broken", or "canonical" for the fixed one. A pair is a
broken run and a fixed run with the same seed. The time scale multiplies all of a run's timers.

Invariants:
- Each run has its own runner process, controlled through a `RunSession`. Closing that session stops the run.
- The two sides run in parallel, unless the spec marks the incident as timing-sensitive.
- Both sides use the same seed, even if one is rerun or started later.
- A run's results are stored with the incident that it was started for, even if the user has since selected another.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError
from scenarios.catalog import CatalogEntry as ListedIncident
from scenarios.catalog import errors_of_unlisted, find_entry, list_entries, scan_packs, scan_specs
from scenarios.drill.effects import load_minimal_fix
from scenarios.original_reports import load_report_rows
from scenarios.records import Records, RecordsDamaged
from scenarios.records.outcome import variant_name
from scenarios.run.time_scale import measure_scale, overload_warning, retry_scale, scale_notice
from scenarios.spec.model import IncidentSpec, condition_holds, parse_setting, resolve_settings
from scenarios.spec.questions import build_questions
from scenarios.verdict.report import report_row_sections, spec_sections
from scenarios.verdict.verdicts import estimate_duration_s, find_counterpart, last_good_pair, last_runs, raw_line
from scenarios.watch.client import RunSession
from scenarios.watch.description import load_updates
from scenarios.watch.messages import FREEZE, GO, RESUME, CommandResponse, RunFinished, RunUpdate
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tui.modes.incidents.view import SIDES, CatalogEntry, IncidentDetails, IncidentView, SettingInfo, with_differences

SEED_BITS = 16
STOPPED_EARLY_REASON = "stopped before completion"


class RunDefaults(msgspec.Struct, frozen=True):
    """The command-line options that apply to every run of a dashboard."""

    seed: int | None = None  # None: random for each pair
    scale: float | None = None  # None: measured from the machine's load when a run starts
    backends: dict[str, tuple[str, ...]] = {}  # the `--backend` options: the URLs of external servers, by kind


class IncidentRuns:
    """Manages the incident runs of one dashboard.

    `view` describes the selected incident. `on_change(view)` is called after each update, and `notify(text, is_error)`
    with each message for the user.
    """

    def __init__(
        self,
        runs_dir: Path,
        on_change: Callable[[IncidentView], None],
        notify: Callable[[str, bool], None],
        defaults: RunDefaults,
    ) -> None:
        self.view = IncidentView()
        self._runs_dir = runs_dir
        self._on_change = on_change
        self._notify = notify
        self._defaults = defaults
        self.latest_runs: dict[tuple[str, str], RunView] = {}  # (slug, side) -> its newest run of this session
        self._sessions: dict[str, RunSession] = {}
        self._unanswered_commands: dict[tuple[str, int], str] = {}  # (side, request number) -> command
        self._is_closing = False
        self._is_cancelled = False
        self._released_sides: set[str] = set()  # sides whose held workload may start
        self._other_views: dict[str, IncidentView] = {}  # slug -> view, for incidents that are not selected
        self._loaded_slug = ""  # the incident whose stored runs have been read since it was selected
        self._load_lock = asyncio.Lock()
        self._idle = asyncio.Event()  # set when the previous run has shut down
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
        """Build the initial view of an incident."""
        return IncidentView(
            incident=build_incident_details(incident),
            expected_duration_s=typical_durations_s(incident.spec, self._defaults.scale or 1.0)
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

    # ---- catalog and stored runs ------------------------------------------------------------------------------------

    def publish_preliminary_catalog(self) -> None:
        """Publish a catalog without specs or verdicts, to display until `load_catalog` finishes.

        The catalog includes user-supplied incidents, because the UI deselects an incident that the catalog lacks.
        """
        if not self.view.catalog:
            rows = (*load_report_rows(), *(entry.row for entry in scan_packs()[0]))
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

    def _read_catalog(self) -> tuple[CatalogEntry, ...]:
        specs = scan_specs()
        for message in errors_of_unlisted(specs):
            self._notify(message, True)
        return tuple(build_catalog_entry(incident, self._runs_dir) for incident in list_entries(specs))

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
            session_runs = {side: run for side, run in view.runs.items() if not view.is_from_earlier_session(side)}
            self._update_view(
                slug,
                runs={
                    side: run
                    for side, run in stored_runs.items()
                    if side not in (*view.running_sides, *view.queued_sides)
                }
                | session_runs,
                stored_runs_loaded=True,
            )

    def _read_last_runs(self, slug: str) -> dict[str, RunView]:
        incident = find_entry(slug)
        runs: dict[str, RunView] = {}
        if incident.spec is not None:
            for side, last in last_runs(self._runs_dir, slug).items():
                try:
                    runs[side] = apply_updates(RunView(), load_updates(incident.spec, last.run_dir))
                except FaultlineError as error:
                    self._notify(f"{last.run_dir}: {error}", True)
        return runs

    async def show_finished_runs(self, *run_dirs: Path) -> None:
        """Show finished runs of one incident. Raise `UsageError` if a path is not a run directory."""
        finished = [await asyncio.to_thread(_load_finished_run, run_dir) for run_dir in run_dirs]
        slug = finished[0][0].slug
        self.select(slug)
        self._loaded_slug = slug
        session_run_dirs = self.view.session_run_dirs - {str(run_dir) for run_dir in run_dirs}
        self._update_view(
            slug,
            runs={side: run for _, side, run in finished},
            overrides={},
            manual_sides=(),
            session_run_dirs=session_run_dirs,
        )

    async def open_finished_run(self, run_dir: Path) -> None:
        """Show a finished run beside the other run of its pair, if any. Raise `UsageError` for an invalid directory."""
        other = await asyncio.to_thread(find_counterpart, run_dir)
        await self.show_finished_runs(run_dir, *([] if other is None else [other]))

    async def find_recorded_pair(self, slug: str) -> tuple[Path, Path]:
        """Return the directories of the latest stored pair in which the broken run failed and the fixed run passed.

        Raise `UsageError` if there is none.
        """
        pair = await asyncio.to_thread(last_good_pair, self._runs_dir, slug)
        if pair is None:
            raise UsageError(f"no recorded runs of {slug}: run `faultline demo --rehearse` to record them")
        return pair

    # ---- runs -------------------------------------------------------------------------------------------------------

    def override_setting(self, slug: str, side: str, name: str, value: str) -> None:
        """Change a setting for a side's next run. Raise `UsageError` if the setting or combination is invalid."""
        spec = _require_spec(slug)
        view = self._view_of(slug)
        name, value = parse_setting(spec, f"{name}={value}")
        overrides = {**view.settings_to_carry_over(side, name), **view.overrides.get(side, {}), name: value}
        resolve_settings(spec, side, (f"{name}={value}" for name, value in overrides.items()))
        self._update_view(slug, overrides={**view.overrides, side: overrides})

    async def run(
        self,
        slug: str,
        sides: Iterable[str],
        *,
        manual: bool = False,
        hold_workload: bool = False,
        without: tuple[str, ...] = (),
    ) -> None:
        """Run the given sides, in parallel if the spec allows it, and return when they have finished.

        Args:
            manual: Freeze before each planned fault and ask the user what to inject.
            hold_workload: Start the processes, but delay each side's workload until `start_workload` is called. This
                option is meant for the demo, so it also raises the time scale to the minimum in the spec's [demo]
                section.
            without: The parts of the incident to leave out of the run: "faults", "workload" or both.
        """
        requested = [side for side in SIDES if side in sides]
        if self.view.running_view is not None and self.view.running_view.is_shutting_down:
            await self._idle.wait()  # the previous run has its verdict and is only shutting down
        if (running := self.view.running_view) is not None:
            if running.slug == slug:
                raise UsageError("a run is already in progress: press s to stop it first")
            raise UsageError(f"{running.slug} is still running: select it and press s to stop it")
        spec = _require_spec(slug)
        overrides = self._view_of(slug).overrides
        if manual or len(requested) == len(SIDES):
            self._clear_used_overrides(slug)
        answers = None if manual or len(requested) < len(SIDES) else self._view_of(slug).answers_to_repeat
        if manual and not self._has_faults(slug, requested[0], spec):
            self._update_view(slug, overrides=overrides)  # nothing runs, so restore the settings
            raise UsageError("no faults to inject with these settings: press t to change a setting, or v to run both")
        self._is_cancelled = False
        before = self._view_of(slug)
        min_scale = max(
            (
                retry_scale(run.description.scale)
                for run in before.runs.values()
                if run.timed_out and run.description is not None
            ),
            default=0.0,
        )
        kept_runs = {side: run for side, run in before.runs.items() if side not in requested}
        self._update_view(
            slug, runs=kept_runs, queued_sides=tuple(requested), manual_sides=tuple(requested) if manual else ()
        )
        seed = (
            self._defaults.seed
            if self._defaults.seed is not None
            else before.seed_to_keep(requested) or 1 + secrets.randbits(SEED_BITS)
        )
        groups = [[side] for side in requested] if spec.scenario.must_run_alone else [requested]
        self._idle.clear()
        try:
            scale = max(
                await self._choose_scale(spec, min_scale),
                spec.demo.scale if hold_workload and spec.demo is not None else 0.0,
            )
            measured = {
                side: await asyncio.to_thread(estimate_duration_s, self._runs_dir, slug, side, scale)
                for side in requested
            }
            self._update_view(
                slug,
                expected_duration_s=typical_durations_s(spec, scale)
                | {side: duration_s for side, duration_s in measured.items() if duration_s},
            )
            options = RunOptions(
                seed=seed,
                scale=scale,
                backends=self._defaults.backends,
                without=without,
                waits_for_go=hold_workload,
                is_manual=manual or answers is not None,
                answers=answers,
            )
            for group in groups:
                async with asyncio.TaskGroup() as tasks:
                    for side in group:
                        settings = tuple(
                            f"{name}={value}" for name, value in self._view_of(slug).overrides.get(side, {}).items()
                        )
                        side_options = replace(options, variant=side, settings=settings)
                        tasks.create_task(self._run_side(side, RunRequest(slug, side_options, str(self._runs_dir))))
            await self._warn_if_overloaded(slug, spec, scale)
        finally:
            self._update_view(slug, running_sides=(), queued_sides=())
            self._idle.set()

    def _clear_used_overrides(self, slug: str) -> None:
        """Discard the user's setting changes after a run has used them, so that the next run uses the defaults."""
        view = self._view_of(slug)
        self._update_view(
            slug,
            overrides={
                side: overrides for side, overrides in view.overrides.items() if not view.overrides_were_run(side)
            },
        )

    def _has_faults(self, slug: str, side: str, spec: IncidentSpec) -> bool:
        """Return whether a side's next run would inject any of the spec's faults."""
        settings = (f"{name}={value}" for name, value in self._view_of(slug).overrides.get(side, {}).items())
        return any(condition_holds(fault.when, resolve_settings(spec, side, settings)) for fault in spec.faults)

    async def _choose_scale(self, spec: IncidentSpec, min_scale: float) -> float:
        """Return the time scale for both sides: `--scale` if given, else a measured one of at least `min_scale`."""
        if self._defaults.scale is not None:
            return self._defaults.scale
        scale = max(min_scale, float(await asyncio.to_thread(measure_scale, spec.scenario.core_share)))
        if scale > 1:
            self._notify(scale_notice(scale), False)
        return scale

    async def _warn_if_overloaded(self, slug: str, spec: IncidentSpec, scale: float) -> None:
        """Warn if a pair had unexpected verdicts and the machine's load may be the cause."""
        pair = self._view_of(slug).comparable_outcomes
        if pair is None or [outcome.verdict for outcome in pair] == ["FAIL", "PASS"]:
            return
        if message := await asyncio.to_thread(overload_warning, scale, spec.scenario.core_share):
            self._notify(message, True)

    async def _run_side(self, side: str, request: RunRequest) -> None:
        """Start one side's runner and publish its updates until the run ends."""
        view = self._view_of(request.slug)
        if self._is_closing or side not in view.queued_sides:  # cancelled while queued
            return
        self._update_view(
            request.slug,
            queued_sides=tuple(other for other in view.queued_sides if other != side),
            running_sides=(*view.running_sides, side),
        )
        run = RunView()
        self.latest_runs[request.slug, side] = run
        try:
            session = self._sessions[side] = await RunSession.open(request)
            if self._is_cancelled:
                await self._close_session(side)
            elif side in self._released_sides:
                session.submit(GO)
            async for batch in session.updates():
                run = apply_updates(run, batch)
                self._handle_events(side, batch)
                self._store_run(request.slug, side, run)
            if run.outcome is None:
                self._store_run(request.slug, side, replace(run, lost_reason=STOPPED_EARLY_REASON, pending_faults=()))
        except FaultlineError as error:
            self._store_run(request.slug, side, replace(run, lost_reason=str(error), pending_faults=()))
            self._notify(f"{variant_name(side)}: {error}", True)
        finally:
            await self._close_session(side)
            self._update_view(
                request.slug,
                running_sides=tuple(other for other in self._view_of(request.slug).running_sides if other != side),
            )

    def _store_run(self, slug: str, side: str, run: RunView) -> None:
        self.latest_runs[slug, side] = run
        view = self._view_of(slug)
        session_run_dirs = (
            view.session_run_dirs if run.description is None else view.session_run_dirs | {run.description.run_dir}
        )
        self._update_view(slug, runs={**view.runs, side: run}, session_run_dirs=session_run_dirs)

    async def _close_session(self, side: str) -> None:
        session = self._sessions.get(side)
        if session is not None:
            await session.close()
            self._sessions.pop(side, None)

    def _handle_events(self, side: str, batch: tuple[RunUpdate, ...]) -> None:
        """Report responses to commands, and refresh the incident's catalog entry when a run finishes."""
        for update in batch:
            match update:
                case CommandResponse(request=request, ok=ok, text=text) if (
                    side,
                    request,
                ) in self._unanswered_commands:
                    command = self._unanswered_commands.pop((side, request))
                    self._notify(text if ok or text.startswith(command) else f"{command}: {text}", not ok)
                case RunFinished(outcome=outcome):
                    updated = build_catalog_entry(find_entry(outcome.slug), self._runs_dir)
                    self.publish(
                        replace(
                            self.view,
                            catalog=tuple(updated if old.slug == updated.slug else old for old in self.view.catalog),
                        )
                    )

    def send_command(self, slug: str, side: str, text: str) -> None:
        """Send a command to a run. Raise `UsageError` unless the run is in progress."""
        view = self._view_of(slug)
        if side not in self._sessions and side in (*view.running_sides, *view.queued_sides):
            raise UsageError(f"the {variant_name(side)} run is still starting")
        if side not in view.running_sides:
            raise UsageError(f"no {variant_name(side)} run is in progress: press b, c or v to start one")
        self._unanswered_commands[side, self._sessions[side].submit(text)] = text

    def start_workload(self, side: str) -> None:
        """Start a workload that `hold_workload` delayed, now or as soon as the run's processes are ready."""
        self._released_sides.add(side)
        if side in self._sessions:
            self._sessions[side].submit(GO)

    def set_frozen(self, *, frozen: bool) -> None:
        """Freeze or resume all runs whose workload is in progress."""
        for side, run in self.view.runs.items():
            if side in self._sessions and run.phase == "running":
                self._sessions[side].submit(FREEZE if frozen else RESUME)

    def violation_records(self, side: str, index: int) -> list[tuple[str, str]]:
        """Return the location and raw text of each record behind a violation."""
        outcome = self.view.runs[side].outcome if side in self.view.runs else None
        if outcome is None or not outcome.violations.evidence:
            return []
        evidence = outcome.violations.evidence[min(index, len(outcome.violations.evidence) - 1)]
        return [(where, raw_line(Path(outcome.run_dir), where)) for where in evidence.records]

    async def stop(self) -> None:
        """Stop active and starting runs, and cancel queued ones."""
        self._is_cancelled = True
        self._released_sides = set()
        if (running := self.view.running_view) is not None:
            self._update_view(running.slug, queued_sides=())
        for side in [*self._sessions]:
            await self._close_session(side)

    async def close(self) -> None:
        """Stop all runs and start no new ones."""
        self._is_closing = True
        await self.stop()


def typical_durations_s(spec: IncidentSpec, scale: float) -> dict[str, float]:
    """Return each side's typical workload duration at `scale`, where the spec records one."""
    return {
        side: duration_s * scale
        for side, duration_s in zip(SIDES, spec.scenario.typical_durations_s, strict=True)
        if duration_s
    }


def _require_spec(slug: str) -> IncidentSpec:
    incident = find_entry(slug)
    if incident.spec is None:
        raise UsageError(incident.error or "this incident is not implemented yet")
    return incident.spec


def _load_finished_run(run_dir: Path) -> tuple[IncidentDetails, str, RunView]:
    """Load a run directory and return its incident, side and run. Raise `UsageError` if it is invalid."""
    try:
        params = Records(run_dir).params()
        incident = find_entry(params.slug)
        if incident.spec is None:
            raise UsageError(f"{run_dir} is a run of {params.slug}, which is not implemented in this version")
        return (
            build_incident_details(incident),
            params.variant,
            apply_updates(RunView(), load_updates(incident.spec, run_dir)),
        )
    except RecordsDamaged as broken:
        raise UsageError(f"{run_dir} is not a run directory: {broken}") from None


def build_catalog_entry(incident: ListedIncident, runs_dir: Path, *, spec_loaded: bool = True) -> CatalogEntry:
    """Build a catalog entry. Until its spec is loaded, an incident is assumed to be implemented."""
    row = incident.row
    last = last_runs(runs_dir, incident.row.slug) if incident.spec is not None else {}
    return CatalogEntry(
        row.n,
        row.slug,
        row.family,
        row.mechanism,
        incident.title,
        incident.spec is not None or not spec_loaded,
        last_verdicts={side: last_run.verdict for side, last_run in last.items()},
        errors={side: last_run.error for side, last_run in last.items() if last_run.error},
        spec_error=incident.error,
    )


def build_incident_details(incident: ListedIncident) -> IncidentDetails:
    """Extract the details that the screens show. An incident that is not implemented has a description but no spec."""
    row = incident.row
    spec = incident.spec
    if spec is None:
        return IncidentDetails(
            row.slug, row.n, incident.title, False, report_row_sections(row), spec_error=incident.error
        )
    settings = tuple(
        SettingInfo(
            setting.name,
            setting.values,
            setting.broken,
            setting.fixed,
            setting.is_live,
            setting.help,
            setting.formerly,
            setting.live_caveat,
        )
        for setting in spec.settings
    )
    return IncidentDetails(
        row.slug,
        row.n,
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
            dict.fromkeys(
                step.do for step in spec.faults if condition_holds(step.when, spec.variant_settings("broken"))
            )
        ),
        questions=build_questions(spec),
        references=spec.report.real_world,
        demo=spec.demo,
        violation_rule=spec.verdict.violation_rule,
        minimal_fix=load_minimal_fix(row.slug),
    )
