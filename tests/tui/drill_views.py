"""Sample drill views for each phase of a drill.

Baseline batches come from the recorded fixed run, and affected batches from the recorded broken run.
"""

from collections.abc import Callable
from functools import cache

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb, parse_action
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import plan_incident_drill
from scenarios.drill.report.history import score_and_save
from scenarios.drill.scoring.effects import Effects, Measurement
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.trainee.log_groups import group_lines
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change
from scenarios.drill.trainee.observer import RunObserver
from scenarios.drill.trainee.overview import describe_service
from scenarios.drill.trainee.search import SearchResult
from scenarios.drill.trainee.trends import BatchState
from scenarios.records.outcome import AlertFired
from scenarios.watch.messages import RecordLines
from tests.tui.golden.recorded_runs import load_recorded_runs
from tui.modes.drill.debrief import build_debrief
from tui.modes.drill.view import BatchView, DrillView, Page, ServiceSetting

CARD = load_incident("stale-lock-holder").spec
PLAN = plan_incident_drill(CARD, load_specs(), 7, 2)
BATCH_INTERVAL_S = 20.0


@cache
def seen(side: str) -> BatchObservation:
    observer = RunObserver(CARD)
    for told in load_recorded_runs().news[side]:
        # Only the fixed variant has kv servers, so leave their traces out.
        if isinstance(told, RecordLines) and not told.file.startswith("trace/kv"):
            observer.add_records(told)
    return observer.snapshot()


def batches(states: str) -> tuple[BatchView, ...]:
    """Build one batch per glyph: `✓` clean, `✖` ten violations, `▸` running and affected, `?` strained."""
    by_glyph = {
        "✓": (BatchState.CLEAN, 0, "canonical"),
        "✖": (BatchState.IMPACTED, 10, "broken"),
        "▸": (BatchState.RUNNING, 0, "broken"),
        "?": (BatchState.UNSCORED, 0, "canonical"),
    }
    views = []
    for number, glyph in enumerate(states, 1):
        state, violations, side = by_glyph[glyph]
        observation = replace(seen(side), setup_s=(number - 1) * BATCH_INTERVAL_S)
        groups = group_lines(number, observation)
        views.append(BatchView(number, state, violations, observation.setup_s, observation, log_groups=groups))
    return tuple(views)


SETTINGS = tuple(
    ServiceSetting(one.name, one.help, one.broken, one.values, one.is_live) for one in PLAN.ordered_settings(CARD)
)
PAGED = Page(44.0, "DuplicateCharges", "duplicate charges: 10")
FIRING = AlertState(PAGED.name, is_firing=True, message=PAGED.message)
# Two lines that show the root cause, and one that does not.
LOST_LOCKS = seen("broken").search_entries(3, "lock lost")[:2]
UNRELATED = seen("broken").search_entries(3, "all locks acquired")[0]
PINS = {entry.reference: entry.line.text for entry in (*LOST_LOCKS, UNRELATED)}
STARTING = DrillView(
    service=describe_service(CARD.drill.service, [seen("broken")]),
    detail_question=build_rubric(CARD, PLAN.level).detail_question,
    objective=CARD.report.goal,
    impact_unit=CARD.drill.impact.many,
    hint_cost=4,
    settings=SETTINGS,
    root_causes=PLAN.choice_texts,
)
QUIET = replace(STARTING, batches=batches("✓✓"), now_s=33.0, next_batch_in_s=7.0)
PAGING = replace(STARTING, batches=batches("✓✓▸"), now_s=46.0, time_left_s=434.0, pages=(PAGED,), alerts=(FIRING,))
ACKNOWLEDGED = replace(
    PAGING, batches=batches("✓✓✖"), now_s=52.0, time_left_s=428.0, next_batch_in_s=8.0, acknowledged_s=50.0
)
INVESTIGATING = replace(ACKNOWLEDGED, severity=1, last_update="Investigating duplicate charges", update_age_s=1.0)
MITIGATED = replace(
    INVESTIGATING,
    batches=batches("✓✓✖✖▸"),
    now_s=86.0,
    time_left_s=394.0,
    diagnosis_index=PLAN.choice_texts.index(PLAN.root_cause),
    pins=PINS,
    pin_labels=dict.fromkeys(PINS, "0:44 w1"),
    detail_answer="w1",
    update_age_s=35.0,
    summary="w1 paused while holding the lock",
    changes=(
        Change(20.0, "release", "ttl_ms=2000", previous="1000"),
        Change(71.0, "trainee", "fencing=on (applied immediately)", previous="off"),
    ),
    release_ids={"ttl_ms=2000": PLAN.release_id("ttl_ms")},
)
RECOVERED = replace(
    MITIGATED,
    batches=batches("✓✓✖✖✓✓"),
    now_s=124.0,
    time_left_s=356.0,
    next_batch_in_s=16.0,
    recovered=True,
    alerts=(replace(FIRING, is_firing=False, current=0.0),),
)
COMPARING = replace(RECOVERED, has_accepted_resolve=True, is_rerunning_unmitigated=True)
LOST = replace(MITIGATED, failure="the run ended without a verdict")


_ALONE = {"fencing=on": 0, "ttl_ms=2000": 10, "watchdog=on": 10, "check_before_write=on": 10}
_MEASURED = tuple(Measurement((name,), "FAIL" if count else "PASS", count, 1.0) for name, count in _ALONE.items())
EFFECTS = Effects(1, CARD.slug, 7, Measurement((), "FAIL", 10, 1.0), _MEASURED, ("fencing=on",))


def finished_log() -> DrillLog:
    """Build the log of a correct response with one irrelevant pin, one needless change and one hint."""
    evidence = {LOST_LOCKS[0].line.file: tuple(entry.line.number for entry in LOST_LOCKS)}
    results = tuple(
        BatchResult(
            batch.number,
            batch.number >= 3,
            batch.began_s,
            batch.began_s + 5,
            "FAIL" if batch.violations else "PASS",
            batch.violations,
            CARD.variant_settings("broken") | ({"fencing": "on", "watchdog": "on"} if batch.number > 4 else {}),
            "",
            truth=GroundTruth(evidence, ("w1",), batch.violations) if batch.violations else GroundTruth(),
        )
        for batch in RECOVERED.batches
    )
    actions = (
        ActionRecord(50.0, DrillAction(Verb.ACKNOWLEDGE)),
        ActionRecord(51.0, DrillAction(Verb.SEVERITY, "1")),
        ActionRecord(52.0, DrillAction(Verb.UPDATE, MITIGATED.last_update)),
        ActionRecord(55.0, DrillAction(Verb.HINT, CARD.drill.hints[0])),
        *(ActionRecord(62.0, DrillAction(Verb.PIN, target), text) for target, text in PINS.items()),
        ActionRecord(66.0, DrillAction(Verb.DIAGNOSE, PLAN.root_cause, root_cause_id=PLAN.root_cause_id)),
        ActionRecord(68.0, DrillAction(Verb.DETAIL, "w1")),
        ActionRecord(70.0, DrillAction(Verb.MITIGATE, "watchdog=on")),
        ActionRecord(71.0, DrillAction(Verb.MITIGATE, "fencing=on")),
    )
    alerts = (AlertFired(PAGED.name, PAGED.at_s, 10, PAGED.message),)
    rubric = build_rubric(CARD, PLAN.level, EFFECTS)
    return DrillLog(replace(PLAN, decoys=()), results, actions, alerts, 10, rules_version=3, rubric=rubric)


@cache
def debriefed() -> DrillView:
    drill = replace(score_and_save(finished_log(), CARD, None, blind=True), at_s=0.0)
    return replace(RECOVERED, debrief=build_debrief(drill, CARD, EFFECTS))


MOMENTS = {
    "starting": STARTING,
    "quiet": QUIET,
    "paging": PAGING,
    "taken": ACKNOWLEDGED,
    "investigating": INVESTIGATING,
    "acted": MITIGATED,
    "recovered": RECOVERED,
    "measuring": COMPARING,
    "lost": LOST,
    "debrief": debriefed(),
}


class FakeDrill:
    """A fake drill that shows a fixed view and records the commands it receives."""

    def __init__(self, view: DrillView) -> None:
        self.view = view
        self.on_change: Callable[[DrillView], None] = lambda view: None
        self.commands: list[str] = []
        self.searches: list[str] = []

    async def run(self) -> None:
        self.commands.append("play")

    async def load_batch(self, batch: int) -> None:
        self.commands.append(f"read {batch}")

    async def search(self, phrase: str) -> None:
        result = SearchResult(phrase)
        for batch in self.view.completed_batches:
            result = result.with_batch(batch.number, batch.observation)
        self.searches.append(phrase)
        self.view = replace(self.view, search=result)
        self.on_change(self.view)

    def execute(self, line: str) -> str:
        if not self.view.pages and line in ("ack", "hint", "resolve"):
            raise UsageError(f"{line}: you have not been paged yet")
        parse_action(line, CARD, PLAN.choices)
        self.commands.append(line)
        return "pending: waiting for the current requests to confirm recovery" if line == "resolve" else ""

    def end_early(self) -> None:
        self.commands.append("end")

    def list_completions(self, text: str) -> tuple[str, ...]:
        return ()

    def explain_command(self, text: str) -> tuple[str, ...]:
        return ()

    def write_post_mortem(self) -> str:
        self.commands.append("post-mortem")
        return "postmortem.md"
