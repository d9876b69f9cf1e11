"""Loads, starts, controls and stops the dashboard's incident runs, and publishes their state as `IncidentView`s.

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

    def _first_view(self, found: Entry) -> IncidentView:
        """Build the initial view of an incident."""
        return IncidentView(
            card=build_incident_card(found),
            expected_s=typical_durations_s(found.card, self._settings.scale or 1.0) if found.card is not None else {},
        )

    def _update_view(self, slug: str, **fields: object) -> None:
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
        known = read_all()
        for why in errors_of_unlisted(known):
            self._notify(why, True)
        return tuple(build_catalog_entry(one, self._runs_dir) for one in entries(known))

    def turn_to(self, slug: str) -> None:
        """Select an incident immediately, without reading its stored runs."""
        left = self.view
        if slug == left.slug:
            return
        if left.slug:
            self._other_views[left.slug] = replace(left, listed=(), elsewhere=None)
        view = self._view_of(slug)
        elsewhere = left if left.busy else left.elsewhere if not view.busy else None
        self._slug_read = ""
        self.know(replace(view, listed=left.listed, elsewhere=elsewhere))

    async def look(self, slug: str) -> None:
        self.turn_to(slug)
        await self.read(slug)

    async def read(self, slug: str) -> None:
        """Read the latest stored runs of `slug` if it is still selected. Runs of this session take precedence."""
        async with self._reading:
            if slug != self.view.slug or slug == self._slug_read:
                return
            self._slug_read = slug
            found = await asyncio.to_thread(self._read_last_runs, slug)
            now = self._view_of(slug)
            own = {side: run for side, run in now.runs.items() if not now.is_from_earlier_session(side)}
            self._update_view(
                slug,
                runs={side: run for side, run in found.items() if side not in (*now.going, *now.waiting)} | own,
                read=True,
            )

    def _read_last_runs(self, slug: str) -> dict[str, RunView]:
        found = entry(slug)
        runs: dict[str, RunView] = {}
        if found.card is not None:
            for side, last in last_runs(self._runs_dir, slug).items():
                try:
                    runs[side] = fold_all(RunView(), load_updates(found.card, last.run_dir))
                except FaultlineError as error:
                    self._notify(f"{last.run_dir}: {error}", True)
        return runs

    async def show(self, *run_dirs: Path) -> None:
        """Show finished runs of one incident. Raise `UsageError` if a path is not a run directory."""
        found = [await asyncio.to_thread(_finished_run, run_dir) for run_dir in run_dirs]
        slug = found[0][0].slug
        self.turn_to(slug)
        self._slug_read = slug
        ours = self.view.ours - {str(run_dir) for run_dir in run_dirs}
        self._update_view(slug, runs={side: run for _, side, run in found}, chosen={}, by_hand=(), ours=ours)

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
        card = _implemented_spec(slug)
        view = self._view_of(slug)
        name, wanted = parse_setting(card, f"{toggle}={value}")
        chosen = {**view.manual_partial_fix(side, name), **view.chosen.get(side, {}), name: wanted}
        resolve_settings(card, side, (f"{name}={wanted}" for name, wanted in chosen.items()))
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
        card = _implemented_spec(slug)
        chosen = self._view_of(slug).chosen
        if by_hand or len(wanted) == len(SIDES):
            self._reset_tried_settings(slug)
        answers = None if by_hand or len(wanted) < len(SIDES) else self._view_of(slug).answers_to_repeat
        if by_hand and not self._has_faults(slug, wanted[0], card):
            self._update_view(slug, chosen=chosen)  # nothing runs, so restore the settings
            raise UsageError("no fault to inject: press t to change a setting, or v to run both")
        self._is_cancelled = False
        before = self._view_of(slug)
        least = max(
            (retry_scale(run.opened.scale) for run in before.runs.values() if run.timed_out and run.opened is not None),
            default=0.0,
        )
        left = {side: run for side, run in before.runs.items() if side not in wanted}
        self._update_view(slug, runs=left, waiting=tuple(wanted), by_hand=tuple(wanted) if by_hand else ())
        seed = (
            self._settings.seed
            if self._settings.seed is not None
            else before.seed_to_keep(wanted) or 1 + secrets.randbits(SEED_BITS)
        )
        groups = [[side] for side in wanted] if card.scenario.alone else [wanted]
        self._idle.clear()
        try:
            scale = max(
                await self._choose_scale(card, least), card.demo.scale if waits and card.demo is not None else 0.0
            )
            measured = {side: await asyncio.to_thread(expected_s, self._runs_dir, slug, side, scale) for side in wanted}
            self._update_view(
                slug,
                expected_s=typical_durations_s(card, scale)
                | {side: about_s for side, about_s in measured.items() if about_s},
            )
            asked = RunOptions(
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
                        own = replace(asked, variant=side, settings=settings)
                        tasks.create_task(self._run_side(side, RunRequest(slug, own, str(self._runs_dir))))
            await self._warn_if_overloaded(slug, card, scale)
        finally:
            self._update_view(slug, going=(), waiting=())
            self._idle.set()

    def _reset_tried_settings(self, slug: str) -> None:
        """Reset changed settings that have already been run, so that the next run reproduces the incident."""
        known = self._view_of(slug)
        self._update_view(slug, chosen={side: chosen for side, chosen in known.chosen.items() if not known.tried(side)})

    def _has_faults(self, slug: str, side: str, card: IncidentSpec) -> bool:
        """Return whether a side's next run would inject any of the spec's faults."""
        settings = (f"{name}={value}" for name, value in self._view_of(slug).chosen.get(side, {}).items())
        return any(condition_holds(fault.when, resolve_settings(card, side, settings)) for fault in card.fault)

    async def _choose_scale(self, card: IncidentSpec, least: float) -> float:
        """Return the time scale for both sides. A measured scale is at least `least`, which earlier runs needed."""
        if self._settings.scale is not None:
            return self._settings.scale
        scale = max(least, float(await asyncio.to_thread(measure_scale, card.scenario.core_share)))
        if scale > 1:
            self._notify(scale_notice(scale), False)
        return scale

    async def _warn_if_overloaded(self, slug: str, card: IncidentSpec, scale: float) -> None:
        """Warn if a pair had unexpected verdicts and the machine's load may be the cause."""
        found = self._view_of(slug).pair
        if found is None or [outcome.verdict for outcome in found] == ["FAIL", "PASS"]:
            return
        if why := await asyncio.to_thread(overload_warning, scale, card.scenario.core_share):
            self._notify(why, True)

    async def _run_side(self, side: str, request: RunRequest) -> None:
        known = self._view_of(request.slug)
        if self._closing or side not in known.waiting:  # cancelled while queued
            return
        self._update_view(
            request.slug, waiting=tuple(one for one in known.waiting if one != side), going=(*known.going, side)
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
                request.slug, going=tuple(one for one in self._view_of(request.slug).going if one != side)
            )

    def _store_run(self, slug: str, side: str, run: RunView) -> None:
        self.newest[slug, side] = run
        known = self._view_of(slug)
        ours = known.ours if run.opened is None else known.ours | {run.opened.run_dir}
        self._update_view(slug, runs={**known.runs, side: run}, ours=ours)

    async def _close_session(self, side: str) -> None:
        session = self._sessions.get(side)
        if session is not None:
            await session.close()
            self._sessions.pop(side, None)

    def _handle_events(self, side: str, batch: tuple[RunUpdate, ...]) -> None:
        for one in batch:
            match one:
                case CommandResponse(request=request, ok=ok, text=text) if (side, request) in self._unanswered_commands:
                    asked = self._unanswered_commands.pop((side, request))
                    self._notify(text if ok or text.startswith(asked) else f"{asked}: {text}", not ok)
                case RunFinished(outcome=outcome):
                    again = build_catalog_entry(entry(outcome.slug), self._runs_dir)
                    self.know(
                        replace(
                            self.view,
                            listed=tuple(again if line.slug == again.slug else line for line in self.view.listed),
                        )
                    )

    def ask(self, slug: str, side: str, text: str) -> None:
        """Send a command to a run. Raise `UsageError` unless the run is in progress."""
        known = self._view_of(slug)
        if side not in self._sessions and side in (*known.going, *known.waiting):
            raise UsageError(f"the {variant_name(side)} run is still starting")
        if side not in known.going:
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


def typical_durations_s(card: IncidentSpec, scale: float) -> dict[str, float]:
    """Return each side's typical workload duration at `scale`, where the spec records one."""
    return {side: about_s * scale for side, about_s in zip(SIDES, card.scenario.usual_s, strict=True) if about_s}


def _implemented_spec(slug: str) -> IncidentSpec:
    found = entry(slug)
    if found.card is None:
        raise UsageError(found.wrong or "this incident is not implemented yet")
    return found.card


def _finished_run(run_dir: Path) -> tuple[IncidentCard, str, RunView]:
    try:
        params = Records(run_dir).params()
        found = entry(params.slug)
        if found.card is None:
            raise UsageError(f"{run_dir} is a run of {params.slug}, which is not implemented in this version")
        return build_incident_card(found), params.variant, fold_all(RunView(), load_updates(found.card, run_dir))
    except RecordsBroken as broken:
        raise UsageError(f"{run_dir} is not a run directory: {broken}") from None


def build_catalog_entry(found: Entry, runs: Path, *, read: bool = True) -> CatalogEntry:
    """Build a catalog entry. `read` is false if the spec and the stored runs have not been read yet."""
    row = found.row
    last = last_runs(runs, found.row.slug) if found.card is not None else {}
    return CatalogEntry(
        row.n,
        row.slug,
        row.family,
        row.mechanism,
        found.title,
        found.card is not None or not read,
        last={side: one.verdict for side, one in last.items()},
        errors={side: one.error for side, one in last.items() if one.error},
        wrong=found.wrong,
    )


def build_incident_card(found: Entry) -> IncidentCard:
    row = found.row
    card = found.card
    if card is None:
        return IncidentCard(row.slug, row.n, found.title, False, report_row_sections(row), wrong=found.wrong)
    toggles = tuple(
        Toggle(one.name, one.values, one.broken, one.canonical, one.hot, one.help, one.formerly, one.late)
        for one in card.toggle
    )
    return IncidentCard(
        row.slug,
        row.n,
        found.title,
        True,
        spec_sections(card),
        toggles,
        lesson=" ".join(card.drill.lesson.split()),
        mistake=card.drill.right,
        window=card.window.what if card.window is not None else "",
        alone=card.scenario.alone,
        watch=tuple(seen.what for seen in card.observable),
        deeds=tuple(
            dict.fromkeys(step.do for step in card.fault if condition_holds(step.when, card.variant_settings("broken")))
        ),
        questions=build_questions(card),
        happened=card.seed.real_world,
        demo=card.demo,
        rule=card.verdict.bad,
        cure=load_minimal_fix(row.slug),
    )
