"""Plans an on-call drill. The same incident spec, seed and difficulty level always give the same plan.

For example, batches 1 to 3 are healthy baseline batches, and the incident affects every batch from 4 on. The incident
never ends by itself.

The plan also holds the candidate root causes and the releases.
"""

import random
from collections.abc import Iterable, Sequence
from zlib import crc32

import msgspec
from msgspec.structs import force_setattr, replace

from scenarios.drill.model.choices import Choice, pick_cause_choices, pick_incident_choices
from scenarios.drill.model.releases import (
    Decoy,
    list_trigger_settings,
    plan_cause_decoys,
    plan_decoys,
    plan_shared_releases,
)
from scenarios.drill.model.setting_change import SettingChange
from scenarios.spec.model import IncidentSpec, SettingSpec


class Level(msgspec.Struct, frozen=True):
    """The parameters of a difficulty level.

    Attributes:
        batch_interval_s: The interval between batch starts.
        max_batches: The default maximum number of batches.
        choice_count: The number of candidate root causes.
        target_multiplier: Scales the spec's target times.
        max_decoys: The maximum number of decoys.
    """

    batch_interval_s: float
    max_batches: int
    choice_count: int
    target_multiplier: float
    max_decoys: int


LAB = "lab"  # the slug of the lab drill, which has no incident
BASELINE_BATCHES_MAX = 4
DETAIL_LEVEL_MIN = 2  # from this level on, the trainee must also name a fact from the logs, such as the affected node
# Difficulty level -> its parameters.
LEVELS = {1: Level(30.0, 24, 5, 1.5, 0), 2: Level(20.0, 30, 8, 1.0, 1), 3: Level(15.0, 36, 8, 0.75, 2)}


class Batch(msgspec.Struct, frozen=True):
    """A planned batch."""

    number: int  # from 1
    seed: int
    affected: bool = msgspec.field(name="struck")


class Plan(msgspec.Struct, frozen=True):
    """The plan of one drill.

    Attributes:
        choices, choice_texts: The candidate root causes and their texts, in display order.
        root_cause, root_cause_id: The text and the id of the true root cause.
        former_choices: Set only in stored drills. Unused, but part of the JSON output.
        trigger_release_ids: The ids of the triggers; empty if an injected fault causes the incident.
        cause: The name of the cause (see `scenarios.spec.causes`); empty if the drill does not vary its cause.
        unlisted_settings: The names of the settings whose triggers the change log omits.
    """

    slug: str
    seed: int
    level: int
    batches: tuple[Batch, ...]
    choice_texts: tuple[str, ...] = msgspec.field(name="answers")
    root_cause: str = msgspec.field(name="right")
    decoys: tuple[Decoy, ...] = msgspec.field(default=(), name="releases")
    choices: tuple[Choice, ...] = ()
    root_cause_id: str = msgspec.field(default="", name="right_id")
    former_choices: tuple[Choice, ...] = ()
    trigger_release_ids: tuple[str, ...] = msgspec.field(default=(), name="trigger_releases")
    cause: str = ""
    unlisted_settings: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if not self.choices:  # saved before root causes had ids: the stored text serves as the id
            force_setattr(self, "choices", tuple(Choice(text, text) for text in self.choice_texts))
            force_setattr(self, "root_cause_id", self.root_cause)

    @property
    def baseline_batches(self) -> int:
        return sum(not batch.affected for batch in self.batches)

    def add_batch(self) -> Plan:
        """Return the plan with one more affected batch."""
        number = len(self.batches) + 1
        return replace(self, batches=(*self.batches, Batch(number, crc32(f"{self.seed}/{number}".encode()), True)))

    def ordered_settings(self, spec: IncidentSpec) -> tuple[SettingSpec, ...]:
        """Return the settings that the trainee can change, with the settings and their values shuffled by seed."""
        if self.slug == LAB:  # its operations are the same for every fault, so their order reveals nothing
            return spec.settings
        rng = random.Random(f"{self.seed}/{self.slug}/settings")
        settings = [
            replace(setting, values=tuple(rng.sample(setting.values, len(setting.values))))
            for setting in spec.settings
            if not setting.configures_failure
        ]
        rng.shuffle(settings)
        return tuple(settings)

    def release_id(self, setting: str) -> str:
        """Return the id, such as `rel-48213`, of the release that changes a setting (`NAME` or `NAME=VALUE`)."""
        rng = random.Random(f"{self.seed}/{self.slug}/release/{setting.partition('=')[0]}")
        return f"rel-{rng.randrange(10_000, 100_000)}"


def plan_incident_drill(
    spec: IncidentSpec,
    others: Iterable[IncidentSpec],
    seed: int,
    level: int,
    batches: int = 0,
    harmless: Sequence[SettingChange] = (),
    helpful: Sequence[SettingChange] = (),
) -> Plan:
    """Plan a drill of the incident `spec`.

    Args:
        others: Other incidents. Their root causes serve as wrong choices if `spec` has too few of its own.
        batches: The maximum number of batches; 0 uses the level's default.
        harmless: The setting changes that may serve as decoys.
        helpful: The setting changes that were measured to reduce the impact. A release is a trigger if rolling it back
            is one of these changes.
    """
    rng = random.Random(f"{seed}/{spec.slug}/{level}")
    baseline_batches = rng.randint(2, BASELINE_BATCHES_MAX)
    difficulty = LEVELS[level]
    count = max(batches or difficulty.max_batches, baseline_batches + 1)
    batch_list = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > baseline_batches) for k in range(1, count + 1))
    decoys: Iterable[Decoy]
    unlisted: tuple[str, ...] = ()
    if (cause := spec.drill.active_cause) is None:
        choices = pick_incident_choices(spec, others, seed, level, difficulty.choice_count, rng)
        decoys = plan_decoys(spec, harmless, baseline_batches, difficulty.max_decoys, rng)
    else:
        choices = pick_cause_choices(spec, difficulty.choice_count, rng)
        if spec.drill.all_causes.innocent:
            decoys, unlisted = plan_shared_releases(spec, cause, baseline_batches, difficulty.max_decoys, rng)
        else:
            decoys = plan_cause_decoys(spec, cause, baseline_batches, difficulty.max_decoys, rng)
    root_cause = spec.drill.root_cause
    plan = Plan(
        slug=spec.slug,
        seed=seed,
        level=level,
        batches=batch_list,
        choice_texts=tuple(choice.text for choice in choices),
        root_cause=root_cause.text,
        decoys=tuple(decoys),
        choices=choices,
        root_cause_id=root_cause.id,
        cause=spec.drill.cause_name,
        unlisted_settings=unlisted,
    )
    return replace(plan, trigger_release_ids=tuple(map(plan.release_id, list_trigger_settings(spec, helpful))))
