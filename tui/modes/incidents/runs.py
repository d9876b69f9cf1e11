"""Loads, starts, controls and stops the dashboard's incident runs, and publishes their state as `IncidentView`s.

A side is one of the two variants: "broken" or "canonical" (the fixed variant). A slug identifies an incident.

Invariants:
- Each run has its own runner process. Closing the session stops the run.
- The two variants run in parallel, unless the spec marks the incident as timing-sensitive.
- Both variants use the same seed, also when one is rerun or started later.
- Every request names its incident, and its results are stored with that incident whichever one is selected.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError
from scenarios.card.model import IncidentSpec, condition_holds, parse_setting, resolve_settings
from scenarios.card.questions import build_questions
from scenarios.catalog import Entry, entries, entry, errors_of_unlisted, read_all
from scenarios.drill.effects import load_minimal_fix
from scenarios.records import Records, RecordsBroken
from scenarios.records.outcome import variant_name
from scenarios.seed_rows import rows
from scenarios.verdict.report import report_row_sections, spec_sections
from scenarios.verdict.verdicts import expected_s, find_counterpart, last_good_pair, last_runs, raw_line
from scenarios.watch.client import RunSession
from scenarios.watch.description import load_updates
from scenarios.watch.fold import fold_all
from scenarios.watch.messages import FREEZE, GO, RESUME, CommandResponse, RunFinished, RunUpdate
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tui.modes.incidents.time_scale import measure_scale, overload_warning, retry_scale, scale_notice
from tui.modes.incidents.view import SIDES, CatalogEntry, IncidentCard, IncidentView, Toggle, with_differences

SEED_BITS = 16
ENDED = "it was stopped early"


class Settings(msgspec.Struct, frozen=True):
    """Options that apply to every run."""

    seed: int | None = None  # None: random for each pair
    scale: float | None = None  # None: measured from the machine's load when a run starts
    backends: dict[str, tuple[str, ...]] = {}


class IncidentRuns:
    """Manages the incident runs of one dashboard.

    `view` describes the selected incident. `changed(view)` is called after each update, and `say(text, bad)` for
    notifications.
    """

    def __init__(
        self, runs: Path, changed: Callable[[IncidentView], None], say: Callable[[str, bool], None], settings: Settings
    ) -> None:
        self.view = IncidentView()
        self._runs_dir = runs
        self._changed = changed
        self._notify = say
        self._settings = settings
        self.newest: dict[tuple[str, str], RunView] = {}  # (slug, side) -> its newest run of this session
        self._sessions: dict[str, RunSession] = {}
        self._unanswered_commands: dict[tuple[str, int], str] = {}
        self._closing = False
        self._is_cancelled = False
        self._released_sides: set[str] = set()
        self._other_views: dict[str, IncidentView] = {}  # slug -> view, for incidents that are not selected
        self._slug_read = ""  # the incident whose stored runs have been read since it was selected
        self._reading = asyncio.Lock()
        self._idle = asyncio.Event()  # set when the previous run has shut down
        self._loaded = False

    def know(self, view: IncidentView) -> None:
        """Replace and publish the current view."""
        self.view = view
        self._changed(view)

    def _view_of(self, slug: str) -> IncidentView:
        """Return the view of any incident, selected or not."""
        if slug == self.view.slug:
            return self.view
        return self._other_views[slug] if slug in self._other_views else self._first_view(entry(slug))

    def _first_view(self, incident: Entry) -> IncidentView:
        """Build the initial view of an incident."""
        return IncidentView(
            card=build_incident_card(incident),
            expected_s=typical_durations_s(incident.card, self._settings.scale or 1.0)
            if incident.card is not None
            else {},
        )

    def _update_view(self, slug: str, **fields: object) -> None:
        """Change fields of an incident's view and publish the result, whether or not the incident is selected."""
        view = replace(self._view_of(slug), **fields)
        if "runs" in fields:
            view = with_differences(view)
        if slug == self.view.slug:
            self.know(view)
        else:
            self._other_views[slug] = view
            self.know(replace(self.view, elsewhere=view if view.busy else None))

    # ---- catalog and stored runs ------------------------------------------------------------------------------------

    def list_reported(self) -> None:
        """Publish a preliminary catalog without specs or verdicts, for use until `load` finishes."""
        if not self.view.listed:
            self.know(
                replace(
                    self.view,
                    listed=tuple(build_catalog_entry(Entry(row, None), self._runs_dir, read=False) for row in rows()),
                )
            )

    async def load(self) -> None:
        """Load the catalog with the latest verdicts, once."""
        if not self._loaded:
            self._loaded = True
            listed = await asyncio.to_thread(self._read_list)
            self.know(replace(self.view, listed=listed))

    def _read_list(self) -> tuple[CatalogEntry, ...]:
        specs = read_all()
        for why in errors_of_unlisted(specs):
            self._notify(why, True)
        return tuple(build_catalog_entry(incident, self._runs_dir) for incident in entries(specs))

    def turn_to(self, slug: str) -> None:
        """Select an incident immediately, without reading its stored runs."""
        previous = self.view
        if slug == previous.slug:
            return
        if previous.slug:
            self._other_views[previous.slug] = replace(previous, listed=(), elsewhere=None)
        view = self._view_of(slug)
        elsewhere = previous if previous.busy else previous.elsewhere if not view.busy else None
        self._slug_read = ""
        self.know(replace(view, listed=previous.listed, elsewhere=elsewhere))

    async def look(self, slug: str) -> None:
        """Select an incident and read its stored runs."""
        self.turn_to(slug)
        await self.read(slug)

    async def read(self, slug: str) -> None:
        """Read the latest stored runs of `slug` if it is still selected. Runs of this session take precedence."""
        async with self._reading:
            if slug != self.view.slug or slug == self._slug_read:
                return
            self._slug_read = slug
            stored_runs = await asyncio.to_thread(self._read_last_runs, slug)
            view = self._view_of(slug)
            session_runs = {side: run for side, run in view.runs.items() if not view.is_from_earlier_session(side)}
            self._update_view(
                slug,
                runs={side: run for side, run in stored_runs.items() if side not in (*view.going, *view.waiting)}
                | session_runs,
                read=True,
            )

    def _read_last_runs(self, slug: str) -> dict[str, RunView]:
        incident = entry(slug)
        runs: dict[str, RunView] = {}
        if incident.card is not None:
            for side, last in last_runs(self._runs_dir, slug).items():
                try:
                    runs[side] = fold_all(RunView(), load_updates(incident.card, last.run_dir))
                except FaultlineError as error:
                    self._notify(f"{last.run_dir}: {error}", True)
        return runs

    async def show(self, *run_dirs: Path) -> None:
        """Show finished runs of one incident. Raise `UsageError` if a path is not a run directory."""
        finished = [await asyncio.to_thread(_finished_run, run_dir) for run_dir in run_dirs]
        slug = finished[0][0].slug
        self.turn_to(slug)
        self._slug_read = slug
        ours = self.view.ours - {str(run_dir) for run_dir in run_dirs}
        self._update_view(slug, runs={side: run for _, side, run in finished}, chosen={}, by_hand=(), ours=ours)

    async def open(self, run_dir: Path) -> None:
        """Show a finished run beside its counterpart, if any. Raise `UsageError` if it is not a run directory."""
        other = await asyncio.to_thread(find_counterpart, run_dir)
        await self.show(run_dir, *([] if other is None else [other]))

    async def recorded(self, slug: str) -> tuple[Path, Path]:
        """Return the latest stored pair with the expected verdicts. Raise `UsageError` if there is none."""
        pair = await asyncio.to_thread(last_good_pair, self._runs_dir, slug)
        if pair is None:
            raise UsageError(f"no recorded runs of {slug}: record them with faultline demo --rehearse")
        return pair

    # ---- runs -------------------------------------------------------------------------------------------------------

    def choose(self, slug: str, side: str, toggle: str, value: str) -> None:
        """Change a setting for a side's next run. Raise `UsageError` if the setting or combination is invalid."""
        spec = _implemented_spec(slug)
        view = self._view_of(slug)
        name, wanted = parse_setting(spec, f"{toggle}={value}")
        chosen = {**view.manual_partial_fix(side, name), **view.chosen.get(side, {}), name: wanted}
        resolve_settings(spec, side, (f"{name}={wanted}" for name, wanted in chosen.items()))
        self._update_view(slug, chosen={**view.chosen, side: chosen})

    async def run(
        self,
        slug: str,
        sides: Iterable[str],
        *,
        by_hand: bool = False,
        waits: bool = False,
        without: tuple[str, ...] = (),
    ) -> None:
        """Run the given sides, in parallel if the spec allows it, and return when they have finished.

        `by_hand` prompts at each injection point. `waits` holds each workload until `go` and uses at least the demo's
        time scale. For `without`, see `RunOptions`.
        """
        wanted = [side for side in SIDES if side in sides]
        if self.view.running is not None and self.view.running.is_shutting_down:
            await self._idle.wait()  # the previous run has its verdict and is only shutting down
        if (running := self.view.running) is not None:
            if running.slug == slug:
                raise UsageError("a run is in progress: press s to stop it")
            raise UsageError(f"{running.slug} is still running: select it and press s to stop it")
        spec = _implemented_spec(slug)
        chosen = self._view_of(slug).chosen
        if by_hand or len(wanted) == len(SIDES):
            self._reset_tried_settings(slug)
        answers = None if by_hand or len(wanted) < len(SIDES) else self._view_of(slug).answers_to_repeat
        if by_hand and not self._has_faults(slug, wanted[0], spec):
            self._update_view(slug, chosen=chosen)  # nothing runs, so restore the settings
            raise UsageError("no fault to inject: press t to change a setting, or v to run both")
        self._is_cancelled = False
        before = self._view_of(slug)
        min_scale = max(
            (retry_scale(run.opened.scale) for run in before.runs.values() if run.timed_out and run.opened is not None),
            default=0.0,
        )
        kept_runs = {side: run for side, run in before.runs.items() if side not in wanted}
        self._update_view(slug, runs=kept_runs, waiting=tuple(wanted), by_hand=tuple(wanted) if by_hand else ())
        seed = (
            self._settings.seed
            if self._settings.seed is not None
            else before.seed_to_keep(wanted) or 1 + secrets.randbits(SEED_BITS)
        )
        groups = [[side] for side in wanted] if spec.scenario.alone else [wanted]
        self._idle.clear()
        try:
            scale = max(
                await self._choose_scale(spec, min_scale), spec.demo.scale if waits and spec.demo is not None else 0.0
            )
            measured = {side: await asyncio.to_thread(expected_s, self._runs_dir, slug, side, scale) for side in wanted}
            self._update_view(
                slug,
                expected_s=typical_durations_s(spec, scale)
                | {side: about_s for side, about_s in measured.items() if about_s},
            )
            options = RunOptions(
                seed=seed,
                scale=scale,
                backends=self._settings.backends,
                without=without,
                waits=waits,
                by_hand=by_hand or answers is not None,
                answers=answers,
            )
            for group in groups:
                async with asyncio.TaskGroup() as tasks:
                    for side in group:
                        settings = tuple(
                            f"{name}={value}" for name, value in self._view_of(slug).chosen.get(side, {}).items()
                        )
                        side_options = replace(options, variant=side, settings=settings)
                        tasks.create_task(self._run_side(side, RunRequest(slug, side_options, str(self._runs_dir))))
            await self._warn_if_overloaded(slug, spec, scale)
        finally:
            self._update_view(slug, going=(), waiting=())
            self._idle.set()

    def _reset_tried_settings(self, slug: str) -> None:
        """Reset changed settings that have already been run, so that the next run reproduces the incident."""
        view = self._view_of(slug)
        self._update_view(slug, chosen={side: chosen for side, chosen in view.chosen.items() if not view.tried(side)})

    def _has_faults(self, slug: str, side: str, spec: IncidentSpec) -> bool:
        """Return whether a side's next run would inject any of the spec's faults."""
        settings = (f"{name}={value}" for name, value in self._view_of(slug).chosen.get(side, {}).items())
        return any(condition_holds(fault.when, resolve_settings(spec, side, settings)) for fault in spec.fault)

    async def _choose_scale(self, spec: IncidentSpec, min_scale: float) -> float:
        """Return the time scale for both sides. A measured scale is at least `min_scale`, which earlier runs needed."""
        if self._settings.scale is not None:
            return self._settings.scale
        scale = max(min_scale, float(await asyncio.to_thread(measure_scale, spec.scenario.core_share)))
        if scale > 1:
            self._notify(scale_notice(scale), False)
        return scale

    async def _warn_if_overloaded(self, slug: str, spec: IncidentSpec, scale: float) -> None:
        """Warn if a pair had unexpected verdicts and the machine's load may be the cause."""
        pair = self._view_of(slug).pair
        if pair is None or [outcome.verdict for outcome in pair] == ["FAIL", "PASS"]:
            return
        if why := await asyncio.to_thread(overload_warning, scale, spec.scenario.core_share):
            self._notify(why, True)

    async def _run_side(self, side: str, request: RunRequest) -> None:
        """Start one side's runner and publish its updates until the run ends."""
        view = self._view_of(request.slug)
        if self._closing or side not in view.waiting:  # cancelled while queued
            return
        self._update_view(
            request.slug, waiting=tuple(other for other in view.waiting if other != side), going=(*view.going, side)
        )
        run = RunView()
        self.newest[request.slug, side] = run
        try:
            session = self._sessions[side] = await RunSession.open(request)
            if self._is_cancelled:
                await self._close_session(side)
            elif side in self._released_sides:
                session.submit(GO)
            async for batch in session.updates():
                run = fold_all(run, batch)
                self._handle_events(side, batch)
                self._store_run(request.slug, side, run)
            if run.outcome is None:
                self._store_run(request.slug, side, replace(run, lost=ENDED, asks=()))
        except FaultlineError as error:
            self._store_run(request.slug, side, replace(run, lost=str(error), asks=()))
            self._notify(f"{variant_name(side)}: {error}", True)
        finally:
            await self._close_session(side)
            self._update_view(
                request.slug, going=tuple(other for other in self._view_of(request.slug).going if other != side)
            )

    def _store_run(self, slug: str, side: str, run: RunView) -> None:
        self.newest[slug, side] = run
        view = self._view_of(slug)
        ours = view.ours if run.opened is None else view.ours | {run.opened.run_dir}
        self._update_view(slug, runs={**view.runs, side: run}, ours=ours)

    async def _close_session(self, side: str) -> None:
        session = self._sessions.get(side)
        if session is not None:
            await session.close()
            self._sessions.pop(side, None)

    def _handle_events(self, side: str, batch: tuple[RunUpdate, ...]) -> None:
        """Report responses to commands, and refresh the incident's catalog entry when a run finishes."""
        for update in batch:
            match update:
                case CommandResponse(request=request, ok=ok, text=text) if (side, request) in self._unanswered_commands:
                    command = self._unanswered_commands.pop((side, request))
                    self._notify(text if ok or text.startswith(command) else f"{command}: {text}", not ok)
                case RunFinished(outcome=outcome):
                    updated = build_catalog_entry(entry(outcome.slug), self._runs_dir)
                    self.know(
                        replace(
                            self.view,
                            listed=tuple(updated if line.slug == updated.slug else line for line in self.view.listed),
                        )
                    )

    def ask(self, slug: str, side: str, text: str) -> None:
        """Send a command to a run. Raise `UsageError` unless the run is in progress."""
        view = self._view_of(slug)
        if side not in self._sessions and side in (*view.going, *view.waiting):
            raise UsageError(f"the {variant_name(side)} run is still starting")
        if side not in view.going:
            raise UsageError(f"no {variant_name(side)} run is in progress: press b, c or v to start one")
        self._unanswered_commands[side, self._sessions[side].submit(text)] = text

    def go(self, side: str) -> None:
        """Start the workload of a waiting run, now or as soon as its processes are ready."""
        self._released_sides.add(side)
        if side in self._sessions:
            self._sessions[side].submit(GO)

    def stand(self, *, still: bool) -> None:
        """Freeze or resume all runs whose workload is in progress."""
        for side, run in self.view.runs.items():
            if side in self._sessions and run.phase == "running":
                self._sessions[side].submit(FREEZE if still else RESUME)

    def raw(self, side: str, finding: int) -> list[tuple[str, str]]:
        """Return the location and raw text of each record behind a violation."""
        outcome = self.view.runs[side].outcome if side in self.view.runs else None
        if outcome is None or not outcome.violations.evidence:
            return []
        evidence = outcome.violations.evidence[min(finding, len(outcome.violations.evidence) - 1)]
        return [(where, raw_line(Path(outcome.run_dir), where)) for where in evidence.records]

    async def end(self) -> None:
        """Stop active and starting runs, and cancel queued ones."""
        self._is_cancelled = True
        self._released_sides = set()
        if (running := self.view.running) is not None:
            self._update_view(running.slug, waiting=())
        for side in [*self._sessions]:
            await self._close_session(side)

    async def close(self) -> None:
        self._closing = True
        await self.end()


def typical_durations_s(spec: IncidentSpec, scale: float) -> dict[str, float]:
    """Return each side's typical workload duration at `scale`, where the spec records one."""
    return {side: about_s * scale for side, about_s in zip(SIDES, spec.scenario.usual_s, strict=True) if about_s}


def _implemented_spec(slug: str) -> IncidentSpec:
    incident = entry(slug)
    if incident.card is None:
        raise UsageError(incident.wrong or "this incident is not implemented yet")
    return incident.card


def _finished_run(run_dir: Path) -> tuple[IncidentCard, str, RunView]:
    """Load a run directory and return its incident, side and run. Raise `UsageError` if it is invalid."""
    try:
        params = Records(run_dir).params()
        incident = entry(params.slug)
        if incident.card is None:
            raise UsageError(f"{run_dir} is a run of {params.slug}, which is not implemented in this version")
        return build_incident_card(incident), params.variant, fold_all(RunView(), load_updates(incident.card, run_dir))
    except RecordsBroken as broken:
        raise UsageError(f"{run_dir} is not a run directory: {broken}") from None


def build_catalog_entry(incident: Entry, runs: Path, *, read: bool = True) -> CatalogEntry:
    """Build a catalog entry. `read` is false if the spec and the stored runs have not been read yet."""
    row = incident.row
    last = last_runs(runs, incident.row.slug) if incident.card is not None else {}
    return CatalogEntry(
        row.n,
        row.slug,
        row.family,
        row.mechanism,
        incident.title,
        incident.card is not None or not read,
        last={side: last_run.verdict for side, last_run in last.items()},
        errors={side: last_run.error for side, last_run in last.items() if last_run.error},
        wrong=incident.wrong,
    )


def build_incident_card(incident: Entry) -> IncidentCard:
    """Extract what the screens need from an incident, which may have only a report and no spec."""
    row = incident.row
    spec = incident.card
    if spec is None:
        return IncidentCard(row.slug, row.n, incident.title, False, report_row_sections(row), wrong=incident.wrong)
    toggles = tuple(
        Toggle(
            toggle_spec.name,
            toggle_spec.values,
            toggle_spec.broken,
            toggle_spec.canonical,
            toggle_spec.hot,
            toggle_spec.help,
            toggle_spec.formerly,
            toggle_spec.late,
        )
        for toggle_spec in spec.toggle
    )
    return IncidentCard(
        row.slug,
        row.n,
        incident.title,
        True,
        spec_sections(spec),
        toggles,
        lesson=" ".join(spec.drill.lesson.split()),
        mistake=spec.drill.right,
        window=spec.window.what if spec.window is not None else "",
        alone=spec.scenario.alone,
        watch=tuple(seen.what for seen in spec.observable),
        deeds=tuple(
            dict.fromkeys(step.do for step in spec.fault if condition_holds(step.when, spec.variant_settings("broken")))
        ),
        questions=build_questions(spec),
        happened=spec.seed.real_world,
        demo=spec.demo,
        rule=spec.verdict.bad,
        cure=load_minimal_fix(row.slug),
    )
