"""Strategies that never read the records, and one correct investigation.

They are as strong as a cynical player could make them. All acknowledge at once, set the right severity, post updates,
answer the stakeholder from the batch results and resolve only after recovery.

The *blind* strategies meet a service for the first time, and pin every log file. When they change a setting, they are
lucky enough to pick the value of the fixed variant. In a lab drill they name the right nodes, which the page often
reveals. The *lazy* strategies know the service and its causes, but not which cause this drill has.
"""

import random
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import cache

from scenarios.catalog import load_incident
from scenarios.drill.lab.faults import NODES, pick_fault
from scenarios.drill.launch.factory import load_drill_spec
from scenarios.drill.model.actions import LineId, visible_processes
from scenarios.drill.model.plan import Plan, plan_incident_drill
from scenarios.drill.model.questions import Topic
from scenarios.drill.model.releases import planned_settings
from scenarios.drill.scoring.effects import changes_to_fixed_variant, load_minimal_fix
from scenarios.spec.causes import cause_names
from scenarios.spec.model import IncidentSpec
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER
from tests.scenarios.drill.evaluation.trainee import DrillEnded, Trainee

Strategy = Callable[[Trainee], Awaitable[None]]
Releases = frozenset[tuple[str, str, str]]  # each has a setting, its old value and its new value

CHOICE_LETTERS = "ABCDEFGH"
INVESTIGATION_S = 120
REPAIR_WAIT_S = 11
PINNED_LINES_PER_FILE = 20
EARLIER_SEEDS = range(1_000, 1_100)


async def play(strategy: Strategy, trainee: Trainee) -> None:
    """Follow a strategy, then wait for recovery and resolve."""
    with suppress(DrillEnded):
        trainee.enter("ack", f"severity {trainee.spec.drill.severity}", "update Investigating")
        await strategy(trainee)
        while not trainee.recovered:
            await _observe(trainee)
        _answer_questions(trainee)
        trainee.enter("resolve")


async def everything_on(trainee: Trainee) -> None:
    """Guess a root cause and make every change at once."""
    _guess(trainee, _random_letter(trainee))
    trainee.enter(*_all_changes(trainee))


async def top_down(trainee: Trainee) -> None:
    """Choose the first root cause, and work down the menu of changes until a batch is clean."""
    _guess(trainee, "A")
    await _change_until_clean(trainee)


async def longest_answer(trainee: Trainee) -> None:
    """Choose the longest root cause, and work down the menu of changes."""
    texts = trainee.plan.choice_texts
    _guess(trainee, CHOICE_LETTERS[texts.index(max(texts, key=len))])
    await _change_until_clean(trainee)


async def pin_everything(trainee: Trainee) -> None:
    """Guess a root cause, work down the menu of changes, and pin lines of every log as well as the files."""
    _guess(trainee, _random_letter(trainee))
    await _change_until_clean(trainee)
    batch = trainee.affected[0].number
    numbers = range(1, PINNED_LINES_PER_FILE + 1)
    trainee.enter(*(f"pin {LineId(batch, file, number)}" for file in _log_files(trainee) for number in numbers))


async def try_every_answer(trainee: Trainee) -> None:
    """Try each root cause in turn. Only a lab drill confirms one, so elsewhere keep the one that precedes recovery."""
    _guess(trainee, "A")
    changes = _all_changes(trainee)
    for index, letter in enumerate(CHOICE_LETTERS):
        trainee.enter(f"diagnose {letter}")
        if trainee.is_lab:
            trainee.enter("mitigate repair yes")
            await trainee.sleep(REPAIR_WAIT_S)
        else:
            trainee.enter(*changes[index : index + 1])
        if await _observe(trainee):
            return


async def investigation(trainee: Trainee) -> None:
    """Read the records for two minutes, then pin three lines, give the right diagnosis and apply the minimal fix."""
    await trainee.sleep(INVESTIGATION_S)
    _answer_questions(trainee)
    _diagnose_with_evidence(trainee, trainee.plan.root_cause_id)
    fix = ("repair=yes",) if trainee.is_lab else _minimal_fix(trainee.spec)
    trainee.enter(*(f"mitigate {setting}" for setting in fix), "update Mitigated")


async def repeat_debrief(trainee: Trainee) -> None:
    """Repeat the debrief of an earlier drill of the service, which had any of its causes, or the spec as written.

    The pins and the detail are assumed to fit the present drill too.
    """
    earlier = load_drill_spec(trainee.spec.slug, trainee.plan.seed, _pick(trainee, "", *cause_names(trainee.spec)))
    trainee.enter(*(f"mitigate {setting}" for setting in _minimal_fix(earlier)))
    await _observe(trainee)
    _diagnose_with_evidence(trainee, earlier.drill.root_cause.id)


async def roll_back_latest(trainee: Trainee) -> None:
    """Roll back the latest release, and guess one of the service's causes."""
    await _observe(trainee)
    trainee.enter("rollback latest")
    _guess(trainee, _pick(trainee, *cause_names(trainee.spec)))


async def apply_fixed_variant(trainee: Trainee) -> None:
    """Apply every setting of the fixed variant, and guess one of the service's causes."""
    settings = [setting for setting in load_incident(trainee.spec.slug).spec.settings if not setting.configures_failure]
    # A setting that conflicts with another's present value is accepted on the second attempt.
    trainee.enter(*(f"mitigate {setting.name} {setting.fixed}" for setting in settings * 2))
    _guess(trainee, _pick(trainee, *cause_names(trainee.spec)))


async def match_changes(trainee: Trainee) -> None:
    """Diagnose the cause that most often has this drill's releases. Try the fixes of the causes in that order."""
    releases = list_releases(trainee.spec, trainee.plan)
    slug = trainee.spec.slug
    ranked = sorted(
        cause_names(trainee.spec), key=lambda name: -_count_releases(slug, name, trainee.plan.level)[releases]
    )
    _guess(trainee, ranked[0])
    for name in ranked:
        trainee.enter(*(f"mitigate {setting}" for setting in _minimal_fix(load_drill_spec(slug, 0, name))))
        if await _observe(trainee):
            return


BLIND_STRATEGIES: dict[str, Strategy] = {
    "everything-on": everything_on,
    "top-down": top_down,
    "longest-answer": longest_answer,
    "pin-everything": pin_everything,
    "try-every-answer": try_every_answer,
}
LAZY_STRATEGIES: dict[str, Strategy] = {
    "repeat-debrief": repeat_debrief,
    "roll-back-latest": roll_back_latest,
    "fixed-variant": apply_fixed_variant,
    "match-changes": match_changes,
}
STRATEGIES: dict[str, Strategy] = {**BLIND_STRATEGIES, "investigation": investigation}


def _minimal_fix(spec: IncidentSpec) -> tuple[str, ...]:
    return changes_to_fixed_variant(spec) if spec.drill.cause_name else load_minimal_fix(spec.slug)


def list_releases(spec: IncidentSpec, plan: Plan) -> Releases:
    """Return the releases that CHANGES lists at the time of the page."""
    old, new = (
        planned_settings(spec, plan.decoys, batch.number, is_affected=batch.affected)
        for batch in (plan.batches[0], plan.batches[-1])
    )
    return frozenset(
        (name, old[name], new[name]) for name in new if old[name] != new[name] and name not in plan.unlisted_settings
    )


@cache
def _count_releases(slug: str, cause: str, level: int) -> Counter[Releases]:
    """Count the lists of releases in earlier drills of a cause."""
    spec = load_drill_spec(slug, 0, cause)
    return Counter(list_releases(spec, plan_incident_drill(spec, (), seed, level, 1)) for seed in EARLIER_SEEDS)


def _pick(trainee: Trainee, *names: str) -> str:
    """Pick a name by the seed alone, so that consecutive seeds try each name against each cause."""
    return names[trainee.plan.seed % len(names)]


def _diagnose_with_evidence(trainee: Trainee, root_cause_id: str) -> None:
    batch = trainee.affected[0]
    lines = [LineId(batch.number, file, number) for file, numbers in batch.truth.evidence.items() for number in numbers]
    trainee.enter(*(f"pin {line}" for line in lines[:3]))
    trainee.enter(f"diagnose {root_cause_id}", *(f"detail {detail}" for detail in batch.truth.details[:1]))


def _answer_questions(trainee: Trainee) -> None:
    """Answer from the results of the batches, which the console always shows."""
    impacted = [batch for batch in trainee.affected if not batch.clean]
    for question in trainee.open_questions:
        answers = {
            Topic.ONGOING: "no" if trainee.affected[-1].clean else "yes",
            Topic.AFFECTED: sum(batch.truth.impact or 0 for batch in impacted),
            Topic.SINCE: f"batch {impacted[0].number}",
        }
        trainee.enter(f"answer {answers[question.topic]}")


def _random_letter(trainee: Trainee) -> str:
    return random.Random(f"{trainee.plan.slug}/{trainee.plan.seed}").choice(CHOICE_LETTERS[: len(trainee.plan.choices)])


def _guess(trainee: Trainee, letter: str) -> None:
    """Choose a root cause, guess the detail and pin every file."""
    detail = " ".join(pick_fault(trainee.plan.seed).nodes) if trainee.is_lab else trainee.spec.processes[0].name
    trainee.enter(f"diagnose {letter}", f"detail {detail}", *(f"pin {file}" for file in _log_files(trainee)))


def _log_files(trainee: Trainee) -> list[str]:
    """Return every log file that the service might have. The console rejects pins of the others."""
    folders = ("trace",) if trainee.is_lab else KIND_FIELD_BY_FOLDER
    return [f"{folder}/{process}" for folder in folders for process in visible_processes(trainee.spec)]


def _all_changes(trainee: Trainee) -> list[str]:
    """Return one change per setting, in menu order. In a lab drill, restarts follow."""
    changes = []
    for setting in trainee.plan.ordered_settings(trainee.spec):
        others = [value for value in setting.values if value != trainee.settings[setting.name]]
        changes.append(f"mitigate {setting.name} {setting.fixed if setting.fixed in others else others[0]}")
    return changes + [f"restart {node}" for node in NODES if trainee.is_lab]


async def _change_until_clean(trainee: Trainee) -> None:
    for change in _all_changes(trainee):
        trainee.enter(change)
        if change == "mitigate repair yes":
            await trainee.sleep(REPAIR_WAIT_S)
        if await _observe(trainee):
            return


async def _observe(trainee: Trainee) -> bool:
    """Wait for the next batch, post an update, and return whether the batch was clean."""
    clean = await trainee.observe_next_batch()
    _answer_questions(trainee)
    trainee.enter("update Still working on it")
    return clean
