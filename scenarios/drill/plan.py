"""Plans an on-call drill. The same incident spec, seed and difficulty level always give the same plan.

A plan has three parts:

- Batches: the runs of the service's workload. For example, batches 1 to 3 are healthy baseline batches, and the
  incident affects every batch from 4 on. The incident never ends by itself.
- Choices: the candidate root causes from which the trainee picks.
- Releases: setting changes that the trainee did not make, like deployments by another team.

There are two kinds of release:

- A *trigger release* causes the incident. The incident spec has two sets of settings, its *fixed* and *broken*
  variants, and this release changes a setting from fixed to broken. An incident that an injected fault causes has none.
- A *decoy* was measured to have no effect. Decoys teach that a recent change is not necessarily the cause.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Sequence
from zlib import crc32

import msgspec
from msgspec.structs import force_setattr, replace

from cluster.core.errors import UsageError
from scenarios.spec.diagnoses import FALSE_ALARM_ID, Diagnosis
from scenarios.spec.model import IncidentSpec, SettingSpec, resolve_settings


class Choice(msgspec.Struct, frozen=True):
    """A candidate root cause.

    Attributes:
        id: The id of its `Diagnosis`, prefixed with `SLUG/` if it belongs to another incident.
        formerly: Its wordings in earlier versions of faultline, which drill scripts may still use.
        former_ids: Its ids in earlier versions of faultline.
    """

    id: str
    text: str
    formerly: tuple[str, ...] = ()
    former_ids: tuple[str, ...] = ()

    @classmethod
    def from_diagnosis(cls, diagnosis: Diagnosis, prefix: str = "") -> Choice:
        return cls(prefix + diagnosis.id, diagnosis.text, diagnosis.formerly)


FALSE_ALARM_TEXT = "False alarm from an oversensitive alert threshold"
# Existing drill scripts select this choice by the wording in `formerly`, so that wording must never change.
FALSE_ALARM = Choice(FALSE_ALARM_ID, FALSE_ALARM_TEXT, formerly=("no customer is harmed: the alarm is too tight",))
_STORED_FIXED_VARIANT = "cured"  # the name of the fixed variant in `DrillSpec.baseline_variant`


class Level(msgspec.Struct, frozen=True):
    """The parameters of a difficulty level.

    Attributes:
        batch_interval_s: The interval between batch starts.
        max_batches: The default maximum number of batches.
        choice_count: The number of candidate root causes.
        target_multiplier: The multiplier for the spec's target times.
        max_releases: The maximum number of decoys.
    """

    batch_interval_s: float
    max_batches: int
    choice_count: int
    target_multiplier: float
    max_releases: int


DETAIL_LEVEL_MIN = 2  # from this level on, the trainee must also name a fact from the logs, such as the affected node
# Difficulty level -> its parameters.
LEVELS = {1: Level(30.0, 24, 5, 1.5, 0), 2: Level(20.0, 30, 8, 1.0, 1), 3: Level(15.0, 36, 8, 0.75, 2)}


class Batch(msgspec.Struct, frozen=True):
    """A planned batch. `affected` is true if the incident affects it, and false for a baseline batch."""

    number: int  # from 1
    seed: int
    affected: bool = msgspec.field(name="struck")


class Release(msgspec.Struct, frozen=True):
    """A setting change (`SETTING=VALUE`) that applies from batch number `batch` onwards."""

    batch: int
    setting: str


class Plan(msgspec.Struct, frozen=True):
    """The plan of one drill.

    Attributes:
        choice_texts: The texts of `choices`.
        root_cause: The text of the true root cause.
        releases: The decoys only. The other releases are in `trigger_releases`.
        choices: The candidate root causes, in display order.
        root_cause_id: The id of the true root cause.
        former_choices: The root causes that older faultline versions offered for this seed. Only scripts select them.
        trigger_releases: The ids of the trigger releases; empty if a fault causes the incident.
    """

    slug: str
    seed: int
    level: int
    batches: tuple[Batch, ...]
    choice_texts: tuple[str, ...] = msgspec.field(name="answers")
    root_cause: str = msgspec.field(name="right")
    releases: tuple[Release, ...] = ()
    choices: tuple[Choice, ...] = ()
    root_cause_id: str = msgspec.field(default="", name="right_id")
    former_choices: tuple[Choice, ...] = ()
    trigger_releases: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if not self.choices:  # saved before root causes had ids: the stored text serves as the id
            force_setattr(self, "choices", tuple(Choice(text, text) for text in self.choice_texts))
            force_setattr(self, "root_cause_id", self.root_cause)

    def ordered_settings(self, spec: IncidentSpec) -> tuple[SettingSpec, ...]:
        """Return the settings that the trainee can change, with the settings and their values shuffled by seed."""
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


def baseline_uses_fixed_variant(spec: IncidentSpec) -> bool:
    """Return whether the baseline batches use the fixed variant, so that trigger releases start the incident."""
    return spec.drill.baseline_variant == _STORED_FIXED_VARIANT


def plan_incident_drill(
    spec: IncidentSpec,
    others: Iterable[IncidentSpec],
    seed: int,
    level: int,
    batches: int = 0,
    harmless: Sequence[str] = (),
    helpful: Sequence[str] = (),
) -> Plan:
    """Plan a drill of the incident `spec`.

    Args:
        others: Other incidents. Their root causes serve as wrong choices if `spec` has too few of its own.
        batches: The maximum number of batches; 0 uses the level's default.
        harmless: The `SETTING=VALUE` changes that may serve as decoys.
        helpful: The `SETTING=VALUE` changes that were measured to reduce the impact. They identify the trigger
            releases.
    """
    rng = random.Random(f"{seed}/{spec.slug}/{level}")
    baseline_batches = rng.randint(2, 4)
    difficulty = LEVELS[level]
    count = max(batches or difficulty.max_batches, baseline_batches + 1)
    batch_list = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > baseline_batches) for k in range(1, count + 1))
    correct = Choice.from_diagnosis(spec.drill.root_cause)
    own = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if not diagnosis.right]
    similar = sorted(
        (other for other in others if other.slug != spec.slug), key=lambda other: _similarity_sort_key(spec, other)
    )
    borrowed = [Choice.from_diagnosis(other.drill.root_cause, f"{other.slug}/") for other in similar]
    sampled = random.Random(f"{seed}/{spec.slug}/{level}/choices").sample(own, len(own))
    # Earlier versions offered the wrong diagnoses that have a former wording, or all of them in a spec that has none.
    former_own = [choice for choice in own if choice.formerly] or own
    choices, former_choices = shuffle_choices(
        [correct, *sampled, FALSE_ALARM, *borrowed][: difficulty.choice_count],
        [correct, *[*former_own, *borrowed][: difficulty.choice_count - 2], FALSE_ALARM],
        rng,
    )
    plan = Plan(
        spec.slug,
        seed,
        level,
        batch_list,
        tuple(choice.text for choice in choices),
        correct.text,
        tuple(_plan_decoy_releases(spec, harmless, baseline_batches, difficulty.max_releases, rng)),
        choices,
        correct.id,
        former_choices,
    )
    return replace(plan, trigger_releases=tuple(map(plan.release_id, _trigger_settings(spec, helpful))))


def shuffle_choices(
    choices: Sequence[Choice], former_choices: Sequence[Choice], rng: random.Random
) -> tuple[tuple[Choice, ...], tuple[Choice, ...]]:
    """Shuffle the current choices and those of earlier faultline versions with the same permutation.

    Both must start with the true root cause. It then keeps its menu letter, which older drill scripts rely on.
    """
    order = list(range(len(choices)))
    rng.shuffle(order)
    return tuple(choices[index] for index in order), tuple(
        former_choices[index] for index in order if index < len(former_choices)
    )


def _trigger_settings(spec: IncidentSpec, helpful: Sequence[str]) -> list[str]:
    """Return the names of the settings that trigger releases change; empty if a fault causes the incident."""
    if not baseline_uses_fixed_variant(spec):
        return []
    released = [setting for setting in spec.settings if setting.fixed != setting.broken]
    # Narrow these down to the settings whose rollback was measured to help, if there are any.
    causal = [setting for setting in released if f"{setting.name}={setting.fixed}" in helpful]
    return [setting.name for setting in causal or released]


def _plan_decoy_releases(
    spec: IncidentSpec, harmless: Sequence[str], baseline_batch_count: int, count: int, rng: random.Random
) -> Iterator[Release]:
    """Yield up to `count` decoys from `harmless`, each for a different setting and no later than the incident."""
    # If a release causes the incident, all decoys start in the same batch as that release.
    first = baseline_batch_count + 1 if baseline_uses_fixed_variant(spec) else 2
    chosen: dict[str, str] = {}
    for setting in rng.sample(sorted(harmless), len(harmless)):
        name = setting.partition("=")[0]
        if len(chosen) < count and name not in chosen and are_compatible(spec, (*chosen.values(), setting)):
            chosen[name] = setting
            yield Release(rng.randint(first, baseline_batch_count + 1), setting)


def are_compatible(spec: IncidentSpec, settings: Iterable[str]) -> bool:
    """Return whether the spec allows these changes to its broken settings at the same time."""
    try:
        resolve_settings(spec, "broken", settings)
    except UsageError:
        return False
    return True


def _similarity_sort_key(spec: IncidentSpec, other: IncidentSpec) -> tuple[bool, bool, int]:
    """Return a sort key that puts similar incidents first, since their root causes are the most plausible."""
    info = spec.scenario
    other_info = other.scenario
    return info.mechanism != other_info.mechanism, info.family != other_info.family, abs(info.n - other_info.n)
