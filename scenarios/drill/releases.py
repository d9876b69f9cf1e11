"""TODO."""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from cluster.core.errors import UsageError
from scenarios.spec.model import IncidentSpec, resolve_settings

_STORED_FIXED_VARIANT = "cured"  # the name of the fixed variant in `DrillSpec.baseline_variant`


class Release(msgspec.Struct, frozen=True):
    """A setting change (`SETTING=VALUE`) that applies from batch number `batch` onwards."""

    batch: int
    setting: str


def baseline_uses_fixed_variant(spec: IncidentSpec) -> bool:
    """Return whether the baseline batches use the fixed variant, so that trigger releases start the incident."""
    return spec.drill.baseline_variant == _STORED_FIXED_VARIANT


def list_trigger_settings(spec: IncidentSpec, helpful: Sequence[str]) -> list[str]:
    """Return the names of the settings that trigger releases change; empty if a fault causes the incident."""
    if not baseline_uses_fixed_variant(spec):
        return []
    released = [setting for setting in spec.settings if setting.fixed != setting.broken]
    # Narrow these down to the settings whose rollback was measured to help, if there are any.
    causal = [setting for setting in released if f"{setting.name}={setting.fixed}" in helpful]
    return [setting.name for setting in causal or released]


def plan_decoys(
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
