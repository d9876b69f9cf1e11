"""Plans a drill's releases.

There are two kinds of release:

- A *trigger* causes the incident. It changes a setting from its fixed value to its broken value. If an injected fault
  causes the incident, there is no trigger.
- A *decoy* is a change that is known from measurements to be harmless. Decoys teach the trainee that a recent change
  is not necessarily the cause.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from cluster.core.errors import UsageError
from scenarios.drill.engine.setting_change import SettingChange, setting_name
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import resolve_settings

_STORED_FIXED_VARIANT = "cured"  # the name of the fixed variant in `DrillSpec.baseline_variant`


class Decoy(msgspec.Struct, frozen=True):
    """A harmless release that applies from the batch with the number `batch` onwards."""

    batch: int
    change: SettingChange = msgspec.field(name="setting")


def baseline_uses_fixed_variant(spec: IncidentSpec) -> bool:
    """Return whether the service runs the fixed variant before the incident, so that a trigger starts the incident."""
    return spec.drill.baseline_variant == _STORED_FIXED_VARIANT


def list_trigger_settings(spec: IncidentSpec, helpful: Sequence[SettingChange]) -> list[str]:
    """Return the names of the settings that the triggers change. `helpful` has the changes that reduce the impact."""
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


def are_compatible(spec: IncidentSpec, changes: Iterable[SettingChange]) -> bool:
    """Return whether the spec allows all of `changes` to be applied together to the broken variant."""
    try:
        resolve_settings(spec, "broken", changes)
    except UsageError:
        return False
    return True
