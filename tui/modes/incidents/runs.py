"""`IncidentRuns`: starts, controls and stops the dashboard's incident runs.

Invariants:
- Each run has its own runner process, controlled through a `RunSession`. Closing that session stops the run.
- The two variants run in parallel, unless the spec marks the incident as timing-sensitive.
- Both variants use the same seed, even if one is rerun or started later.
- A run's results go to the incident that it was started for, even if the user has since selected another.
"""

import asyncio
import secrets
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError
from scenarios.catalog import find_entry
from scenarios.records.outcome import variant_name
from scenarios.run.time_scale import measure_scale, overload_warning, scale_notice
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import condition_holds, parse_setting, resolve_settings
from scenarios.verdict.verdicts import estimate_duration_s
from scenarios.watch.client import RunSession
from scenarios.watch.messages import FREEZE, RESUME, START_WORKLOAD, CommandResponse, RunFinished, RunUpdate
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tui.modes.incidents.browser import IncidentBrowser
from tui.modes.incidents.loading import typical_durations_s
from tui.modes.incidents.next_run import (
    fault_choices_to_repeat,
    fix_settings_to_carry_over,
    retry_time_scale,
    seed_to_reuse,
    were_overrides_applied,
)
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView

SEED_BITS = 16
STOPPED_EARLY_REASON = "stopped before completion"


class RunDefaults(msgspec.Struct, frozen=True):
    """The command-line options that apply to every run of a dashboard."""

    seed: int | None = None  # None: a random seed, shared by the two variants
    scale: float | None = None  # None: measured from the machine's load when a run starts
    backends: dict[str, tuple[str, ...]] = {}  # the `--backend` options: the URLs of external servers, by kind


class IncidentRuns(IncidentBrowser):
    """An `IncidentBrowser` that also runs incidents, one at a time, and publishes their progress in `view`."""

    def __init__(
        self,
        runs_dir: Path,
        on_change: Callable[[IncidentView], None],
        notify: Callable[[str, bool], None],
        defaults: RunDefaults,
    ) -> None:
        super().__init__(runs_dir, on_change, notify, defaults.scale or 1.0)
        self._defaults = defaults
        self.latest_runs: dict[tuple[str, str], RunView] = {}  # (slug, variant) -> its newest run of this session
        self._sessions: dict[str, RunSession] = {}
        self._unanswered_commands: dict[tuple[str, int], str] = {}  # (variant, request number) -> command
        self._is_closing = False
        self._is_cancelled = False
        self._released_variants: set[str] = set()  # variants whose demo workload may start
        self._idle = asyncio.Event()  # set when the previous run has shut down

    def create_sibling(self, on_change: Callable[[IncidentView], None]) -> IncidentRuns:
        """Return an independent instance with the same directory and defaults, for a run beside this one's."""
        return IncidentRuns(self._runs_dir, on_change, self._notify, self._defaults)

    def override_setting(self, slug: str, variant: str, name: str, value: str) -> None:
        """Change a setting for a variant's next run. Raise `UsageError` if the setting or combination is invalid."""
        spec = _require_spec(slug)
        view = self._view_of(slug)
        name, value = parse_setting(spec, f"{name}={value}")
        overrides = {**fix_settings_to_carry_over(view, variant, name), **view.overrides.get(variant, {}), name: value}
        resolve_settings(spec, variant, (f"{name}={value}" for name, value in overrides.items()))
        self._update_view(slug, overrides={**view.overrides, variant: overrides})

    async def run(
        self,
        slug: str,
        variants: Iterable[str],
        *,
        manual: bool = False,
        for_demo: bool = False,
        without: tuple[str, ...] = (),
    ) -> None:
        """Run the given variants, and return when they have finished.

        Args:
            manual: Freeze before each planned fault and ask the user what to inject.
            for_demo: Wait for `start_workload` before each workload, and use at least the spec's demo time scale.
            without: The parts of the incident to leave out of the run: "faults", "workload" or both.
        """
        requested = [variant for variant in VARIANTS if variant in variants]
        await self._require_idle(slug)
        spec = _require_spec(slug)
        overrides = self._view_of(slug).overrides
        if manual or len(requested) == len(VARIANTS):
            self._clear_applied_overrides(slug)
        answers = None if manual or len(requested) < len(VARIANTS) else fault_choices_to_repeat(self._view_of(slug))
        if manual and not self._has_faults(slug, requested[0], spec):
            self._update_view(slug, overrides=overrides)  # nothing runs, so restore the settings
            raise UsageError("no faults to inject with these settings: press t to change a setting, or v to run both")
        self._is_cancelled = False
        before = self._view_of(slug)
        kept_runs = {variant: run for variant, run in before.runs.items() if variant not in requested}
        self._update_view(
            slug, runs=kept_runs, queued_variants=tuple(requested), manual_variants=tuple(requested) if manual else ()
        )
        seed = (
            self._defaults.seed
            if self._defaults.seed is not None
            else seed_to_reuse(before, requested) or 1 + secrets.randbits(SEED_BITS)
        )
        groups = [[variant] for variant in requested] if spec.scenario.must_run_alone else [requested]
        self._idle.clear()
        try:
            scale = max(
                await self._choose_scale(spec, retry_time_scale(before)),
                spec.demo.scale if for_demo and spec.demo is not None else 0.0,
            )
            measured = {
                variant: await asyncio.to_thread(estimate_duration_s, self._runs_dir, slug, variant, scale)
                for variant in requested
            }
            self._update_view(
                slug,
                expected_duration_s=typical_durations_s(spec, scale)
                | {variant: duration_s for variant, duration_s in measured.items() if duration_s},
            )
            options = RunOptions(
                seed=seed,
                scale=scale,
                backends=self._defaults.backends,
                without=without,
                waits_for_go=for_demo,
                is_manual=manual or answers is not None,
                answers=answers,
            )
            for group in groups:
                async with asyncio.TaskGroup() as tasks:
                    for variant in group:
                        settings = tuple(
                            f"{name}={value}" for name, value in self._view_of(slug).overrides.get(variant, {}).items()
                        )
                        variant_options = replace(options, variant=variant, settings=settings)
                        tasks.create_task(
                            self._run_variant(variant, RunRequest(slug, variant_options, str(self._runs_dir)))
                        )
            await self._warn_if_overloaded(slug, spec, scale)
        finally:
            self._update_view(slug, running_variants=(), queued_variants=())
            self._idle.set()

    async def _require_idle(self, slug: str) -> None:
        """Raise `UsageError` if a run is in progress, so that `slug` cannot be started."""
        if self.view.running_view is not None and self.view.running_view.is_shutting_down:
            await self._idle.wait()  # the previous run has its verdict and is only shutting down
        if (running := self.view.running_view) is not None:
            if running.slug == slug:
                raise UsageError("a run is already in progress: press s to stop it first")
            raise UsageError(f"{running.slug} is still running: select it and press s to stop it")

    def _clear_applied_overrides(self, slug: str) -> None:
        """Discard the user's setting changes after a run has used them, so that the next run uses the defaults."""
        view = self._view_of(slug)
        self._update_view(
            slug,
            overrides={
                variant: overrides
                for variant, overrides in view.overrides.items()
                if not were_overrides_applied(view, variant)
            },
        )

    def _has_faults(self, slug: str, variant: str, spec: IncidentSpec) -> bool:
        """Return whether a variant's next run would inject any of the spec's faults."""
        settings = (f"{name}={value}" for name, value in self._view_of(slug).overrides.get(variant, {}).items())
        return any(condition_holds(fault.when, resolve_settings(spec, variant, settings)) for fault in spec.faults)

    async def _choose_scale(self, spec: IncidentSpec, min_scale: float) -> float:
        """Return the time scale for both variants.

        Use `--scale` if given. Otherwise derive the scale from the machine's load, with `min_scale` as the minimum.
        """
        if self._defaults.scale is not None:
            return self._defaults.scale
        scale = max(min_scale, float(await asyncio.to_thread(measure_scale, spec.scenario.core_share)))
        if scale > 1:
            self._notify(scale_notice(scale), False)
        return scale

    async def _warn_if_overloaded(self, slug: str, spec: IncidentSpec, scale: float) -> None:
        """Warn if the two runs had unexpected verdicts and the machine's load may be the cause."""
        pair = self._view_of(slug).comparable_outcomes
        if pair is None or [outcome.verdict for outcome in pair] == ["FAIL", "PASS"]:
            return
        if message := await asyncio.to_thread(overload_warning, scale, spec.scenario.core_share):
            self._notify(message, True)

    async def _run_variant(self, variant: str, request: RunRequest) -> None:
        """Start one variant's runner and publish its updates until the run ends."""
        view = self._view_of(request.slug)
        if self._is_closing or variant not in view.queued_variants:  # cancelled while queued
            return
        self._update_view(
            request.slug,
            queued_variants=tuple(other for other in view.queued_variants if other != variant),
            running_variants=(*view.running_variants, variant),
        )
        run = RunView()
        self.latest_runs[request.slug, variant] = run
        try:
            session = self._sessions[variant] = await RunSession.open(request)
            if self._is_cancelled:
                await self._close_session(variant)
            elif variant in self._released_variants:
                session.submit(START_WORKLOAD)
            async for batch in session.updates():
                run = apply_updates(run, batch)
                self._handle_updates(variant, batch)
                self._publish_run(request.slug, variant, run)
            if run.outcome is None:
                self._publish_run(
                    request.slug, variant, replace(run, lost_reason=STOPPED_EARLY_REASON, pending_faults=())
                )
        except FaultlineError as error:
            self._publish_run(request.slug, variant, replace(run, lost_reason=str(error), pending_faults=()))
            self._notify(f"{variant_name(variant)}: {error}", True)
        finally:
            await self._close_session(variant)
            self._update_view(
                request.slug,
                running_variants=tuple(
                    other for other in self._view_of(request.slug).running_variants if other != variant
                ),
            )

    def _publish_run(self, slug: str, variant: str, run: RunView) -> None:
        self.latest_runs[slug, variant] = run
        view = self._view_of(slug)
        session_run_dirs = (
            view.session_run_dirs if run.description is None else view.session_run_dirs | {run.description.run_dir}
        )
        self._update_view(slug, runs={**view.runs, variant: run}, session_run_dirs=session_run_dirs)

    async def _close_session(self, variant: str) -> None:
        session = self._sessions.get(variant)
        if session is not None:
            await session.close()
            self._sessions.pop(variant, None)

    def _handle_updates(self, variant: str, batch: tuple[RunUpdate, ...]) -> None:
        """Report responses to commands, and refresh the incident's catalog entry when a run finishes."""
        for update in batch:
            match update:
                case CommandResponse(request=request, ok=ok, text=text) if (
                    variant,
                    request,
                ) in self._unanswered_commands:
                    command = self._unanswered_commands.pop((variant, request))
                    self._notify(text if ok or text.startswith(command) else f"{command}: {text}", not ok)
                case RunFinished(outcome=outcome):
                    self._refresh_catalog_entry(outcome.slug)

    def send_command(self, slug: str, variant: str, text: str) -> None:
        """Send a command to a run. Raise `UsageError` unless the run is in progress."""
        view = self._view_of(slug)
        if variant not in self._sessions and variant in (*view.running_variants, *view.queued_variants):
            raise UsageError(f"the {variant_name(variant)} run is still starting")
        if variant not in view.running_variants:
            raise UsageError(f"no {variant_name(variant)} run is in progress: press b, c or v to start one")
        self._unanswered_commands[variant, self._sessions[variant].submit(text)] = text

    def start_workload(self, variant: str) -> None:
        """Start the workload of a demo run, now or as soon as the run's processes are ready."""
        self._released_variants.add(variant)
        if variant in self._sessions:
            self._sessions[variant].submit(START_WORKLOAD)

    def set_frozen(self, *, frozen: bool) -> None:
        """Freeze or resume all runs whose workload is in progress."""
        for variant, run in self.view.runs.items():
            if variant in self._sessions and run.phase == "running":
                self._sessions[variant].submit(FREEZE if frozen else RESUME)

    async def stop(self) -> None:
        """Stop active and starting runs, and cancel queued ones."""
        self._is_cancelled = True
        self._released_variants = set()
        if (running := self.view.running_view) is not None:
            self._update_view(running.slug, queued_variants=())
        for variant in [*self._sessions]:
            await self._close_session(variant)

    async def close(self) -> None:
        """Stop all runs and start no new ones."""
        self._is_closing = True
        await self.stop()


def _require_spec(slug: str) -> IncidentSpec:
    incident = find_entry(slug)
    if incident.spec is None:
        raise UsageError(incident.error or "this incident is not implemented yet")
    return incident.spec
