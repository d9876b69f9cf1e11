"""Runs on-call drills for the full-screen UI, and publishes their state as `DrillView`s.

The layers, from the inside out:

- A `DrillSession` has the drill logic, which the plain-text `faultline drill --lines` also uses.
- A `DrillRun` adds checkpoints for resuming, saves the result, and builds one view that all consoles share.
- A `DrillHandle` adds the state of one console.

Invariant: the logs and metrics in a view come from what the batches actually recorded. They never come from the `Plan`,
which is the drill's hidden schedule of batches and faults.
"""

import asyncio
import re
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from functools import partial
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError, innermost_error
from cluster.text.durations import format_minutes
from cluster.text.output_files import list_numbered_paths, save_new_output
from scenarios.drill.engine.alerting import list_alerts
from scenarios.drill.engine.host_load import LoadProbes
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.lab.operations import REPAIR, REPAIR_DURATION_S
from scenarios.drill.launch.attach import serve_drill
from scenarios.drill.launch.checkpoints import checkpointing
from scenarios.drill.launch.factory import create_session, load_drill_spec, plan_drill
from scenarios.drill.model.action_records import last_diagnosis
from scenarios.drill.model.actions import LineId, Verb, parse_action
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LAB, Plan
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.drill.model.setting_change import setting_name
from scenarios.drill.model.team import Member, Team
from scenarios.drill.prompt.batch_states import batch_state
from scenarios.drill.prompt.completion import complete_line, explain_line
from scenarios.drill.prompt.log_archive import archive_logs
from scenarios.drill.report.history import load_all, save, score_and_save
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.saved.resumable import ClaimedCheckpoint
from scenarios.drill.saved.saved_drill import ENDED_EARLY, QUIT, SavedDrill
from scenarios.drill.scoring.effects import load_effects
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.drill.scoring.score import HINT_COST
from scenarios.drill.scoring.targets import target_times
from scenarios.drill.servers.definition import build_survey_lab
from scenarios.drill.servers.loading.model import ServerDrill
from scenarios.drill.servers.own.preparation import prepare_drill
from scenarios.drill.servers.planning import build_spec
from scenarios.drill.servers.progress import load_next_drill
from scenarios.drill.trainee.log_groups import LogGroup, group_lines
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.drill.trainee.overview import describe_service
from scenarios.drill.trainee.search import SearchResult
from scenarios.drill.trainee.trends import BatchState
from scenarios.run.runner import choose_seed
from scenarios.run.time_scale import measure_core_share, measure_uncapped_scale
from scenarios.spec.causes import RANDOM_CAUSE
from scenarios.spec.model import IncidentSpec, SettingSpec
from tui.modes.drill.debrief import build_debrief
from tui.modes.drill.debrief_view import Debrief
from tui.modes.drill.view import NO_DRILL, BatchView, DrillView, Hint, Page, ServiceSetting

VIEW_UPDATE_INTERVAL_S = 0.5


class DrillOptions(msgspec.Struct, frozen=True):
    """The parameters of a drill.

    Attributes:
        level: The difficulty, from 1 (easiest) to 3.
        batches: The maximum number of batches; 0 uses the level's default.
        scale: The time scale, which multiplies all durations.
        backends: The URLs of external servers, by backend name.
        runs_dir: Where the batches write their records.
        history_dir: Where drills are saved; None disables saving.
        matrix_results_dir: Where `faultline matrix --save` stored its measurements, which the debrief shows.
        blind: Whether the incident's name is hidden until the debrief.
        checkpoint: The interrupted drill to resume.
        trainee: The name that is stored in the result.
        result_file: The path to which the result will be written (`--out`). Here it is only saved in checkpoints.
        on_finished: Called with each drill as soon as it is scored. It must not raise.
        theme: The console's color theme; "" for the configured one.
        session_context: Returns a context manager to enter while the given session runs, such as a metrics exporter.
        team: The participants of a team drill; None for a solo drill.
        servers: For a server drill, the definition from which `spec` was built.
        has_short_baseline: Whether a lab drill shortens its baseline even at the fixed pace.
        is_responsive: Whether the drill keeps pace with the trainee; see `scenarios.drill.engine.pace`.
    """

    spec: IncidentSpec
    level: int
    batches: int
    seed: int
    scale: float
    backends: dict[str, tuple[str, ...]]
    runs_dir: Path
    history_dir: Path | None
    matrix_results_dir: Path | None
    blind: bool
    checkpoint: ClaimedCheckpoint | None = None
    trainee: str = ""
    result_file: str = ""
    on_finished: Callable[[SavedDrill], None] = lambda drill: None
    theme: str = ""
    ascii_only: bool = False
    session_context: Callable[[DrillSession], AbstractAsyncContextManager[object]] = lambda session: nullcontext()
    team: Team | None = None
    servers: ServerDrill | None = None
    has_short_baseline: bool = False
    is_responsive: bool = False

    def save_result(self, log: DrillLog, stop_reason: str = "") -> SavedDrill:
        """Score a drill, pass it to `on_finished`, and add it to the history."""
        drill = score_and_save(log, self.spec, None, blind=self.blind, trainee=self.trainee, stop_reason=stop_reason)
        self.on_finished(drill)  # first, so that a full state disk does not lose the result
        if self.history_dir is not None:
            save(self.history_dir, drill)
        return drill

    def save_quit_drill(self, log: DrillLog) -> None:
        """Save a drill that the trainee quit, unless there was nothing to respond to yet."""
        if log.alerts or any(batch.affected for batch in log.batches):
            self.save_result(log, QUIT)


class DrillRun:
    """Runs one drill at a time and executes the trainee's commands. Calls `on_change(view)` after every change.

    Attributes:
        archive_lock: Serializes access to the stored logs. Hold it when calling `continue_search` or `read_batch`.
    """

    def __init__(self, options: DrillOptions) -> None:
        self._options = options
        self._task: asyncio.Task[None] | None = None  # the task that runs the drill
        self._plan = self._new_plan()
        self._session = self._new_session()
        self._archive = archive_logs(self._session)
        self.archive_lock = asyncio.Lock()
        self._log_groups: dict[float, tuple[LogGroup, ...]] = {}  # of the completed batches, by their start
        self._pin_labels: dict[str, str] = {}
        self._failure = ""
        self._checkpoint_file: Path | None = None  # checkpoint of the unfinished drill
        self._ended = asyncio.Event()
        self.on_change: Callable[[DrillView], None] = lambda view: None
        self.view = NO_DRILL
        self.last_saved: SavedDrill | None = None  # the last completed drill

    @property
    def session(self) -> DrillSession:
        """The session of the current drill. Each call of `run` creates a new one."""
        return self._session

    @property
    def is_resumable(self) -> bool:
        """Whether the drill has left a checkpoint from which it can be resumed."""
        return self._checkpoint_file is not None and self._checkpoint_file.exists()

    def _new_plan(self) -> Plan:
        if self._options.checkpoint is not None:
            return self._options.checkpoint.log.plan
        options = self._options
        return plan_drill(options.spec, options.seed, options.level, options.batches, options.servers)

    def _new_session(self) -> DrillSession:
        options = self._options
        session = create_session(
            options.spec,
            self._plan,
            (),
            options.runs_dir,
            options.scale,
            options.backends,
            lambda text: None,
            options.blind,
            options.servers,
            options.has_short_baseline,
            options.is_responsive,
        )
        session.interactive = True
        if options.team is not None:
            session.team = options.team
        session.load_probes = LoadProbes(
            partial(measure_uncapped_scale, options.spec.scenario.core_share), measure_core_share
        )
        return session

    # ---- lifecycle --------------------------------------------------------------------------------------------------

    async def run(self) -> None:
        """Run a drill through to its debrief. Each further call repeats the incident with a new seed."""
        if self._task is not None:
            self._failure = await self._choose_next_drill()
            if self._failure:
                self._show(replace(NO_DRILL, failure=self._failure))
                return
        self._task = asyncio.current_task()
        self._ended.clear()
        self._session = self._new_session()
        self._archive = archive_logs(self._session)
        self._log_groups, self._pin_labels = {}, {}
        self.view = NO_DRILL
        options = self._options
        try:
            if options.checkpoint is not None:
                await asyncio.to_thread(self._session.restore, options.checkpoint)
                self._session.team = options.team or self._session.team
            with checkpointing(
                options.history_dir,
                self._session,
                options.spec,
                blind=options.blind,
                resumed=options.checkpoint,
                trainee=options.trainee,
                result_file=options.result_file,
            ) as self._checkpoint_file:
                async with serve_drill(self._session, options.spec, self._plan) as server:
                    log = await self._run_session()
                    server.end(f"drill finished; root cause: {self._plan.root_cause}")
        except* FaultlineError as errors:
            self._failure = str(innermost_error(errors))
            self._checkpoint_file = None
        else:
            self._checkpoint_file = None
            stop_reason = ENDED_EARLY if self._session.was_ended_early else ""
            self.last_saved = await asyncio.to_thread(options.save_result, log, stop_reason)
            self.view = replace(
                self._current_view(), debrief=await asyncio.to_thread(self._build_debrief, self.last_saved)
            )
        finally:
            if self.view.debrief is None:
                self._failure = self._failure or "interrupted"
            self._ended.set()
            self.update_view()

    async def _choose_next_drill(self) -> str:
        """Replace the options and the plan. Return why that has failed, or ""."""
        seed = choose_seed(None)
        failure = ""
        try:
            if (servers := self._options.servers) is not None:
                servers = await self._load_next_servers(servers, seed)
                spec = build_spec(servers)
            else:
                is_varied = self._plan.cause and self._plan.slug != LAB
                spec = load_drill_spec(self._options.spec.slug, seed, RANDOM_CAUSE if is_varied else self._plan.cause)
            self._options = replace(self._options, seed=seed, spec=spec, servers=servers, blind=False, checkpoint=None)
            self._plan = self._new_plan()
        except* FaultlineError as errors:
            failure = str(innermost_error(errors))
        return failure

    async def _load_next_servers(self, last: ServerDrill, seed: int) -> ServerDrill:
        history, _ = load_all(self._options.history_dir)
        load = partial(load_next_drill, last.source, history, seed, last.family)
        if last.baseline is None:
            return load(last.setup)
        self._show(replace(NO_DRILL, has_shell=True))  # trying a cause takes several seconds
        lab = build_survey_lab(last.source, last.setup)
        return await prepare_drill(last.source, last.setup, lab, load, lambda text: None)

    def _show(self, view: DrillView) -> None:
        self.view = view
        self.on_change(view)

    def _build_debrief(self, drill: SavedDrill) -> Debrief:
        slug = self._options.spec.slug
        warnings: list[str] = []
        is_measured = slug != LAB and not self._plan.cause  # effects are measured for the spec as it is written
        measured = load_effects(self._options.matrix_results_dir, slug, warnings.append) if is_measured else None
        history, _ = load_all(self._options.history_dir)
        return build_debrief(drill, self._options.spec, measured, tuple(warnings), history)

    async def _run_session(self) -> DrillLog:
        """Run the drill session while updating the view periodically."""
        async with self._options.session_context(self._session), asyncio.TaskGroup() as tasks:
            reporter = tasks.create_task(self._report_progress())
            try:
                return await self._session.run()
            finally:
                reporter.cancel()

    async def _report_progress(self) -> None:
        while True:
            self.update_view()
            await asyncio.sleep(VIEW_UPDATE_INTERVAL_S)

    async def close(self, *, keep_checkpoint: bool = False) -> None:
        """Cancel the drill, wait for it to stop and save it. With `keep_checkpoint`, leave it resumable instead."""
        if self._task is not None and not self._ended.is_set():
            if not self._task.cancelling():  # the dashboard may have done so
                self._task.cancel()
            await self._ended.wait()
        if self._checkpoint_file is not None and not keep_checkpoint:
            self._checkpoint_file.unlink(missing_ok=True)
            self._checkpoint_file = None
            self._options.save_quit_drill(self._session.log())

    def end_early(self) -> None:
        """End the drill now, and show the debrief."""
        self._session.end_early()

    # ---- commands ---------------------------------------------------------------------------------------------------

    def execute(self, line: str, member: Member | None = None) -> str:
        """Execute a typed action and return its result, if it has one. Raise `UsageError` if it is rejected.

        In a team drill, `member` is the sender, whose role must permit the action.
        """
        if self._ended.is_set():
            raise UsageError("the drill has ended")
        action = parse_action(line, self._options.spec, self._plan.choices)
        result = self._session.perform(action) if member is None else self._session.perform_as(member, action)
        self.update_view()
        return result

    def list_completions(self, text: str) -> tuple[str, ...]:
        processes = dict.fromkeys(file.partition("/")[2] for file in self._session.log_files)
        releases = tuple(self._session.releases)
        return complete_line(text, self._options.spec, self._plan, tuple(processes), self._session.log_files, releases)

    def explain_command(self, text: str) -> tuple[str, ...]:
        return explain_line(text, self._options.spec, self._plan)

    async def read_batch(self, number: int) -> BatchView | None:
        """Return a completed batch with its log, or None if there is no such batch."""
        result = next((result for result in reversed(self._session.batches) if result.number == number), None)
        if result is None:
            return None
        return replace(build_batch_view(result), observation=await asyncio.to_thread(self._archive.read, result))

    async def continue_search(self, so_far: SearchResult, batches: Sequence[BatchResult]) -> SearchResult:
        """Search the logs of more completed `batches`, and return `so_far` with their matches added."""
        return await asyncio.to_thread(self._archive.extend_search, so_far, batches)

    def write_post_mortem(self) -> str:
        assert self.last_saved is not None, "the debrief is shown only after a completed drill"
        return save_post_mortem(self.last_saved, self._options.spec)

    # ---- view -------------------------------------------------------------------------------------------------------

    def update_view(self) -> None:
        """Build the view from the session's current state, and pass it to `on_change`."""
        if self.view.debrief is None:
            self.view = self._current_view()
        self.on_change(self.view)

    def _current_view(self) -> DrillView:
        session = self._session
        spec = self._options.spec
        last_arguments = {record.action.verb: record.action.argument for record in session.actions}
        log = session.log()
        meter = ImpactMeter.for_drill(log, spec.drill)
        batches = self._build_batch_views(meter)
        page_s = session.alerts[0].at_s if session.alerts else session.now_s
        updated_s = session.status_updates[-1].at_s if session.status_updates else page_s
        hints_used = sum(record.action.verb == Verb.HINT for record in session.actions)
        affected = [batch for batch in session.batches if batch.affected and not batch.invalid]
        return DrillView(
            objective=spec.report.goal,
            level=self._plan.level,
            has_shell=session.servers is not None,
            has_steady_traffic=session.servers is not None or spec.slug == LAB,
            has_operator=session.has_operator,
            final_step=session.servers.final_step if session.servers is not None else "",
            batch_interval_s=session.batch_interval_s,
            scale=session.scale,
            time_left_s=session.time_left_s,
            now_s=session.now_s,
            next_batch_in_s=session.next_batch_in_s,
            wait=session.wait,
            page_wait_s=session.page_wait_s,
            batches=batches,
            impact_unit=meter.plural,
            service=describe_service(spec.drill.service, (batch.observation for batch in batches)),
            pages=tuple(Page(alert.at_s, alert.name, alert.message) for alert in session.alerts),
            alerts=list_alerts(session.alerts, session.alert_states, session.batches),
            has_hints=hints_used < len(spec.drill.hints),
            hints=self._list_hints(),
            hint_cost=HINT_COST,
            is_paused=session.is_paused,
            acknowledged_s=next(
                (action.at_s for action in session.actions if action.action.verb == Verb.ACKNOWLEDGE), None
            ),
            settings=tuple(map(self._build_setting, self._plan.ordered_settings(spec))),
            root_causes=self._plan.choice_texts,
            diagnosis_index=self._diagnosis_index(),
            summary=last_arguments.get(Verb.NOTE, ""),
            detail_question=session.detail_question,
            detail_answer=session.detail_answer,
            pins=session.pins,
            pin_labels=self._label_pins(),
            severity=session.severity,
            last_update=last_arguments.get(Verb.UPDATE, ""),
            update_age_s=log.elapsed_s(updated_s, session.now_s),
            paused_since_page_s=session.now_s - page_s - log.elapsed_s(page_s, session.now_s),
            update_interval_s=target_times(log).update_interval_s,
            changes=session.changes,
            release_ids={change.text: release for release, change in session.releases.items()},
            open_questions=session.open_questions,
            recovered=clean_streak_start_s(affected) is not None,
            has_accepted_resolve=session.has_accepted_resolve,
            needs_unmitigated_rerun=session.needs_unmitigated_rerun,
            is_rerunning_unmitigated=session.is_rerunning_unmitigated,
            failure=self._failure,
        )

    def _build_setting(self, setting: SettingSpec) -> ServiceSetting:
        session = self._session
        is_repair = self._plan.slug == LAB and setting.name == setting_name(REPAIR)
        duration_s = REPAIR_DURATION_S * session.scale if is_repair else 0.0
        current = session.visible_settings[setting.name]
        return ServiceSetting(setting.name, setting.help, current, setting.values, setting.is_live, duration_s)

    def _diagnosis_index(self) -> int | None:
        """Return the index of the latest diagnosis among the candidate root causes, or None."""
        last = last_diagnosis(self._session.actions)
        root_cause_id = last.action.root_cause_id if last is not None else None
        return next((index for index, choice in enumerate(self._plan.choices) if choice.id == root_cause_id), None)

    def _list_hints(self) -> tuple[Hint, ...]:
        """Return the instructor's hints and the requested ones, oldest first."""
        session = self._session
        hints = [
            Hint(each.text, each.actor or "instructor", each.at_s) for each in session.remarks if each.kind == "hint"
        ]
        hints += [
            Hint(each.action.argument, "", each.at_s) for each in session.actions if each.action.verb == Verb.HINT
        ]
        return tuple(sorted(hints, key=lambda hint: hint.at_s))

    def _build_batch_views(self, meter: ImpactMeter) -> tuple[BatchView, ...]:
        session = self._session
        batches = []
        for result, observation in zip(session.batches, session.observations, strict=True):
            if (groups := self._log_groups.get(result.began_s)) is None:
                whole = observation if observation.lines else self._archive.read(result)
                groups = self._log_groups[result.began_s] = group_lines(result.number, whole)
            impact = meter.count([result])
            batches.append(replace(build_batch_view(result), observation=observation, impact=impact, log_groups=groups))
        if (live := session.live_observation) is not None and session.current_batch is not None:
            number = session.current_batch.number
            groups = group_lines(number, live)
            batches.append(BatchView(number, BatchState.RUNNING, 0, live.setup_s, live, log_groups=groups))
        return tuple(batches)

    def _label_pins(self) -> dict[str, str]:
        """Return the time and the process of each pinned line. A line is looked up only once."""
        session = self._session
        for line_id in filter(None, map(LineId.parse, session.pins.keys() - self._pin_labels.keys())):
            result = next((result for result in reversed(session.batches) if result.number == line_id.batch), None)
            is_latest = session.current_batch is not None and session.current_batch.number == line_id.batch
            live = session.live_observation if is_latest else None
            observation = live or (self._archive.read(result) if result else BatchObservation())
            lines = (line for line in observation.lines if (line.file, line.number) == (line_id.file, line_id.number))
            at_s = next(map(observation.at_s, lines), observation.setup_s)
            self._pin_labels[str(line_id)] = f"{format_minutes(at_s)} {line_id.file.partition('/')[2]}"
        return dict(self._pin_labels)


def save_post_mortem(drill: SavedDrill, spec: IncidentSpec) -> str:
    """Write the post-mortem to the current directory and return the file name.

    Raise `OSError` if the write fails. An existing file is kept, as the user may have edited it.
    """
    stamp = time.strftime("%Y%m%d-%H%M", time.localtime(drill.at_s))
    slug = re.sub(r"[^\w.-]", "-", spec.slug)  # an edited result can contain any text, such as a path
    name = f"postmortem-{slug}-{stamp}.md"
    content = render_postmortem(drill, spec).encode()
    return str(save_new_output(list_numbered_paths(Path(name)), content))


def build_batch_view(result: BatchResult) -> BatchView:
    return BatchView(
        result.number,
        batch_state(result),
        result.violations,
        result.began_s,
        served=result.served,
        is_overloaded=result.host_overloaded,
    )
