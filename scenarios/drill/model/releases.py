"""Plans a drill's releases.

There are two kinds of release:

- A *trigger* causes the incident. It changes a setting to its broken value. If an injected fault exposes a latent
  cause, there is no trigger. An *unlisted* trigger bypassed the release process, so the change log omits it.
- A *decoy* is a change that is known from measurements to be harmless. Decoys teach the trainee that a recent change
  is not necessarily the cause.
"""

import random
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from cluster.core.errors import UsageError
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.spec.causes import list_shared_innocent, parse_assignments
from scenarios.spec.drill import Cause
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import resolve_settings

_DECOY_AT_ONSET_PROBABILITY = 0.75  # how often a cause's decoy starts in the same batch as the incident
# How often a drill lists a release of a setting that is part of one of the service's causes. The values of such a
# release tell the trainee something about the cause, so it must often be missing.
_SUSPECT_RELEASE_PROBABILITY = 0.3


class Decoy(msgspec.Struct, frozen=True, omit_defaults=True):
    """A harmless release that applies from the batch with the number `batch` onwards.

    `previous` is the setting's value in earlier batches; if it is empty, that is the value in the baseline variant.
    """

    batch: int
    change: SettingChange = msgspec.field(name="setting")
    previous: str = ""


def planned_settings(spec: IncidentSpec, decoys: Iterable[Decoy], batch: int, *, is_affected: bool) -> dict[str, str]:
    """Return the settings of the batch with the number `batch` if the trainee changes nothing."""
    settings = spec.variant_settings("broken")
    if not is_affected and (cause := spec.drill.active_cause) is not None:
        settings |= parse_assignments(cause.previous)
    elif not is_affected and baseline_uses_fixed_variant(spec):
        settings = spec.variant_settings("canonical")
    for decoy in decoys:
        if decoy.batch <= batch:
            settings |= parse_assignments([decoy.change])
        elif decoy.previous:
            settings[setting_name(decoy.change)] = decoy.previous
    return settings


def baseline_uses_fixed_variant(spec: IncidentSpec) -> bool:
    """Return whether the service runs the fixed variant before the incident, so that a trigger starts the incident."""
    return spec.drill.baseline_variant == "fixed"


def list_trigger_settings(spec: IncidentSpec, helpful: Sequence[SettingChange]) -> list[str]:
    """Return the names of the settings that the triggers change. `helpful` has the changes that reduce the impact."""
    if (cause := spec.drill.active_cause) is not None:
        return [setting_name(change) for change in cause.previous]
    if not baseline_uses_fixed_variant(spec):
        return []
    released = [setting for setting in spec.settings if setting.fixed != setting.broken]
    # Narrow these down to the settings whose rollback was measured to help, if there are any.
    causal = [setting for setting in released if f"{setting.name}={setting.fixed}" in helpful]
    return [setting.name for setting in causal or released]


def plan_decoys(
    spec: IncidentSpec, harmless: Sequence[SettingChange], baseline_batch_count: int, count: int, rng: random.Random
) -> Iterator[Decoy]:
    """Yield up to `count` decoys from `harmless`, each for a different setting.

    The first `baseline_batch_count` batches precede the incident. Each decoy starts before or with the incident.
    """
    # If a release causes the incident, all decoys start in the same batch as that release.
    first = baseline_batch_count + 1 if baseline_uses_fixed_variant(spec) else 2
    chosen: dict[str, str] = {}
    for change in rng.sample(sorted(harmless), len(harmless)):
        name = setting_name(change)
        if len(chosen) < count and name not in chosen and are_compatible(spec, (*chosen.values(), change)):
            chosen[name] = change
            yield Decoy(rng.randint(first, baseline_batch_count + 1), change)


def plan_shared_releases(
    spec: IncidentSpec, cause: Cause, baseline_batch_count: int, count: int, rng: random.Random
) -> tuple[list[Decoy], tuple[str, ...]]:
    """Return decoys from the innocent releases that all causes share, and the settings of the unlisted triggers.

    `rng` selects the settings in the change log and their batches, whatever the cause. A *suspect* setting is part of
    some cause, so its release can be that cause's trigger, and a similar decoy under the siblings. Up to `count + 1`
    other settings are released too.
    """
    onset = baseline_batch_count + 1
    suspects = sorted({setting_name(change) for one in spec.drill.causes for change in (*one.fix, *one.previous)})
    listed = {name: onset for name in suspects if rng.random() < _SUSPECT_RELEASE_PROBABILITY}
    others = [name for name in parse_assignments(spec.drill.all_causes.innocent) if name not in suspects]
    listed.update(_schedule_sample(others, onset, count, rng))

    current = spec.variant_settings("broken")
    innocent = parse_assignments(list_shared_innocent(spec, cause))
    decoys = [Decoy(listed[name], f"{name}={current[name]}", innocent[name]) for name in innocent if name in listed]
    if spec.drill.detail is not None and spec.drill.detail.answer_kind == "release":
        return decoys, ()  # the trainee must be able to name the trigger
    return decoys, tuple(name for name in parse_assignments(cause.previous) if name not in listed)


def plan_cause_decoys(
    spec: IncidentSpec, cause: Cause, baseline_batch_count: int, count: int, rng: random.Random
) -> Iterator[Decoy]:
    """Yield decoys from the cause's own innocent releases."""
    current = spec.variant_settings("broken")
    previous = parse_assignments(cause.innocent)
    for name, batch in _schedule_sample(list(previous), baseline_batch_count + 1, count, rng):
        yield Decoy(batch, f"{name}={current[name]}", previous[name])


def _schedule_sample(names: Sequence[str], onset: int, count: int, rng: random.Random) -> Iterator[tuple[str, int]]:
    """Pick `count` or one more of the settings, and at least one. Yield each with the batch in which it is released.

    Most of them start with the incident, like a trigger, so the time of a release does not show whether it is one.
    """
    sample_size = min(max(1, count + rng.randint(0, 1)), len(names))
    for name in rng.sample(names, sample_size):
        yield name, onset if rng.random() < _DECOY_AT_ONSET_PROBABILITY else rng.randint(2, onset - 1)


def are_compatible(spec: IncidentSpec, changes: Iterable[SettingChange]) -> bool:
    """Return whether the spec allows all of `changes` to be applied together to the broken variant."""
    try:
        resolve_settings(spec, "broken", changes)
    except UsageError:
        return False
    return True
