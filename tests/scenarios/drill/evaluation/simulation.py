"""Simulates a drill from an incident's measured effects, without starting any process.

Only single settings and the minimal fix were measured. Everything else is assumed in the trainee's favour:
- Any superset of a known fix recovers, whatever harmful settings it also contains.
- Other combinations have the lowest impact that any of their settings has alone.
- Every log file is relevant, a quarter of its lines are evidence, and any answer to the detail question is right.

A drill with a cause has no measurements. Its batches are clean if they have the cause's fix, and otherwise unmitigated.
"""

import asyncio
from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.engine.changes import hide_unlisted_releases, list_changes
from scenarios.drill.lab.driver import REPAIR_DURATION_S
from scenarios.drill.lab.faults import pick_fault
from scenarios.drill.lab.truth import build_lab_rubric
from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.model.action_records import ActionOutcome, ActionRecord, answers_to, current_pins, last_diagnosis
from scenarios.drill.model.actions import DrillAction, LineId, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LEVELS, Batch, Plan
from scenarios.drill.model.questions import QUESTION_LEVEL_MIN, Question, next_question
from scenarios.drill.model.releases import are_compatible, planned_settings
from scenarios.drill.model.setting_change import setting_name
from scenarios.drill.scoring.effects import Measurement, read_shipped
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION
from scenarios.records.outcome import AlertFired
from scenarios.spec.model import IncidentSpec
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER
from tests.scenarios.drill.evaluation.strategies import PINNED_LINES_PER_FILE, Strategy, play
from tests.scenarios.drill.evaluation.trainee import DrillEnded, Trainee

BATCH_SHARE = 0.75  # of the interval between batches; the rest is idle
PAGE_AFTER_S = 5.0  # into the first affected batch
FILES_MAX = 20  # pins of more files would lower the precision, and no incident has that many
_CLEAN = Measurement((), "PASS", 0, 1.0)
_UNMEASURED = Measurement((), "FAIL", 20, 1.0)


class SimulatedTrainee(Trainee):
    """A trainee in a simulated drill, on a virtual clock."""

    def __init__(self, spec: IncidentSpec, plan: Plan) -> None:
        super().__init__(spec, plan)
        effects = None if self.is_lab or plan.cause else read_shipped(spec.slug)
        self._rubric = (
            build_lab_rubric(plan.seed, plan.level) if self.is_lab else build_rubric(spec, plan.level, effects)
        )
        self._unmitigated = effects.unmitigated if effects else _UNMEASURED
        self._measurements = effects.single_change_runs if effects else ()
        self._interval_s = LEVELS[plan.level].batch_interval_s
        self._page_s = self._began_s(next(batch for batch in plan.batches if batch.affected)) + PAGE_AFTER_S
        self._now_s = self._page_s
        self._actions: list[ActionRecord] = []
        self._batches: list[BatchResult] = []
        self._questions: list[Question] = []
        self._finish_batches()

    @property
    def batches(self) -> Sequence[BatchResult]:
        return self._batches

    @property
    def open_questions(self) -> Sequence[Question]:
        return [question for question in self._questions if not answers_to(self._actions, question)]

    @property
    def settings(self) -> Mapping[str, str]:
        return self._settings(self.plan.batches[-1], self._now_s)

    @property
    def now_s(self) -> float:
        return self._now_s

    @property
    def since_page_s(self) -> float:
        return self._now_s - self._page_s

    async def sleep(self, seconds: float) -> None:
        if len(self._batches) == len(self.plan.batches):
            raise DrillEnded
        self._now_s += seconds
        self._finish_batches()

    def perform(self, action: DrillAction) -> None:
        if action.verb == Verb.ROLLBACK:
            action = self._undo_latest_release()
        record = ActionRecord(self._now_s, action)
        if (
            action.verb == Verb.PIN
            and not LineId.parse(action.argument)
            and len(current_pins(self._actions)) >= FILES_MAX
        ):
            raise UsageError("unknown log file")
        if action.verb == Verb.MITIGATE and self.is_lab and action.argument == "repair=yes":
            diagnosis = last_diagnosis(self._actions)
            correct = diagnosis is not None and diagnosis.action.root_cause_id == self.plan.root_cause_id
            outcome = ActionOutcome.REPAIRED if correct else ActionOutcome.WRONG_REPAIR
            record = replace(record, outcome=outcome, delayed_until_s=self._now_s + REPAIR_DURATION_S)
        elif action.verb == Verb.MITIGATE and not self.is_lab:
            name, _, value = action.argument.partition("=")
            if not are_compatible(self.spec, map("=".join, {**self.settings, name: value}.items())):
                raise UsageError("conflicting settings")
            record = replace(record, outcome=ActionOutcome.DEFERRED)
        self._actions.append(record)

    def _undo_latest_release(self) -> DrillAction:
        current = self.settings
        changes = list_changes(self._batches, self._actions)
        for change in reversed(hide_unlisted_releases(changes, self.plan.unlisted_settings)):
            name = setting_name(change.text)
            if change.author == "release" and current[name] != change.previous:
                return DrillAction(Verb.MITIGATE, f"{name}={change.previous}")
        raise UsageError("no release")

    def log(self) -> DrillLog:
        """Return the log so far."""
        return DrillLog(
            self.plan,
            tuple(self._batches),
            tuple(self._actions),
            (AlertFired("Simulated", self._page_s, 1, ""),),
            self._unmitigated.violations,
            LEVELS[self.plan.level].target_multiplier,
            rules_version=CURRENT_RULES_VERSION,
            rubric=self._rubric,
            questions=tuple(self._questions),
        )

    def _began_s(self, batch: Batch) -> float:
        return (batch.number - 1) * self._interval_s

    def _finish_batches(self) -> None:
        for batch in self.plan.batches[len(self._batches) :]:
            began_s = self._began_s(batch)
            ended_s = began_s + BATCH_SHARE * self._interval_s
            if ended_s > self._now_s:
                return
            settings = self._settings(batch, began_s)
            result = self._result(settings, began_s) if batch.affected else _CLEAN
            self._batches.append(
                BatchResult(
                    batch.number,
                    batch.affected,
                    began_s,
                    ended_s,
                    result.verdict,
                    result.violations,
                    settings,
                    "",
                    tuple(KIND_FIELD_BY_FOLDER),
                    result.served,
                    truth=self._truth(result) if batch.affected else GroundTruth(),
                )
            )
            question = next_question(self._questions, self.affected, self._rubric.impact_unit, self.plan.seed)
            if question is not None and self.plan.level >= QUESTION_LEVEL_MIN:
                self._questions.append(question)

    def _changes(self, at_s: float) -> list[str]:
        """Return the changes that have taken effect, as in a `Rubric`."""
        return [
            f"restart={record.action.argument}" if record.action.verb == Verb.RESTART else record.action.argument
            for record in self._actions
            if record.action.verb in (Verb.MITIGATE, Verb.RESTART)
            and record.effective_s <= at_s
            and record.outcome != ActionOutcome.WRONG_REPAIR
        ]

    def _settings(self, batch: Batch, at_s: float) -> dict[str, str]:
        changes = () if self.is_lab else self._changes(at_s)
        settings = planned_settings(self.spec, self.plan.decoys, batch.number, is_affected=batch.affected)
        return settings | dict(change.split("=", 1) for change in changes)

    def _result(self, settings: Mapping[str, str], at_s: float) -> Measurement:
        in_force = set(self._changes(at_s) if self.is_lab else map("=".join, settings.items()))
        if any(in_force.issuperset(fix) for fix in self._rubric.fixes):
            return _CLEAN
        candidates = [self._unmitigated, *(one for one in self._measurements if in_force.issuperset(one.changes))]
        return min(candidates, key=lambda one: max(one.violations / self._unmitigated.violations, 1 - one.served))

    def _truth(self, result: Measurement) -> GroundTruth:
        """Return facts under which the blind strategies' guess of the detail is right."""
        processes = [process.name for process in self.spec.processes]
        numbers = tuple(range(1, PINNED_LINES_PER_FILE + 1, 4))
        detail = " ".join(pick_fault(self.plan.seed).nodes) if self.is_lab else processes[0]
        return GroundTruth({f"trace/{process}": numbers for process in processes}, (detail,), result.violations)


def simulate(strategy: Strategy, slug: str, seed: int, level: int = 2, cause: str = "") -> SimulatedTrainee:
    """Play one simulated drill to its end. The slug "lab" selects the lab drill."""
    spec = load_drill_spec(slug, seed, cause)
    trainee = SimulatedTrainee(spec, plan_drill(spec, seed, level))
    asyncio.run(play(strategy, trainee))
    return trainee
