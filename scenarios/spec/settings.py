"""Works out the settings of an incident run, and the parts of the spec that they enable.

A run starts from the settings of a variant. The user may override settings, as in `--set fencing=on`.
"""

from collections.abc import Iterable, Mapping

import msgspec

from cluster.commands.normalization import match_name, match_value
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.spec.model import IncidentSpec


def spec_for_settings(spec: IncidentSpec, settings: Mapping[str, str]) -> IncidentSpec:
    """Return the spec without the processes and links that these settings disable."""
    conditions_met = {"", *(f"{name}={value}" for name, value in settings.items())}
    absent = {proc.name for proc in spec.processes if proc.when not in conditions_met}
    links = tuple(
        link for link in spec.links if link.when in conditions_met and absent.isdisjoint((link.src, link.dst))
    )
    return msgspec.structs.replace(
        spec, processes=tuple(proc for proc in spec.processes if proc.name not in absent), links=links
    )


def without_faults(spec: IncidentSpec) -> IncidentSpec:
    """Return the spec for a healthy run: it has no faults, and each process's `baseline_args` override its `args`."""
    procs = tuple(msgspec.structs.replace(proc, args=proc.args | proc.baseline_args) for proc in spec.processes)
    return msgspec.structs.replace(spec, faults=(), processes=procs)


def resolve_settings(spec: IncidentSpec, variant: str, overrides: Iterable[str]) -> dict[str, str]:
    """Return the variant's settings with `NAME=VALUE` overrides. Raise `UsageError` if any is invalid or conflicts."""
    resolved = spec.variant_settings(variant) | dict(parse_setting(spec, text) for text in overrides)
    for conflict in spec.conflicts:
        if conflict.settings.items() <= resolved.items():
            raise UsageError(
                f"{' with '.join(f'{name}={value}' for name, value in conflict.settings.items())}: {conflict.reason}"
            )
    return resolved


def parse_setting(spec: IncidentSpec, text: str) -> tuple[str, str]:
    """Parse `Fencing = ON` into ("fencing", "on"). Raise `UsageError` for an unknown setting or value."""
    name_text, equals, value_text = text.partition("=")
    if not equals or not name_text.strip():
        raise UsageError(f"--set {text}: expected SETTING=VALUE")
    by_name = {setting.name: setting for setting in spec.settings}
    name = match_name(name_text, by_name)
    if name is None:
        suggestion = did_you_mean(name_text, by_name)
        raise UsageError(f"{spec.slug} has no setting {name_text!r}{suggestion}; settings: {', '.join(by_name)}")
    setting = by_name[name]
    if (refused := match_name(value_text, setting.unsupported)) is not None:
        raise UsageError(f"{name}={refused} is not supported: {setting.unsupported[refused]}")
    value = setting.renamed_values.get(value_text.strip().lower()) or match_value(value_text, setting.values)
    if value is None:
        suggestion = did_you_mean(value_text, setting.values)
        raise UsageError(f"{name}={value_text}: expected one of {', '.join(setting.values)}{suggestion}")
    return name, value


def with_live_setting(spec: IncidentSpec, settings: Mapping[str, str], name: str, value: str) -> dict[str, str]:
    """Return a running incident's settings with `name` set to `value`.

    Raise `UsageError` if the change is invalid, or if the setting cannot be changed during a run.
    """
    after = resolve_settings(
        spec, "broken", (f"{other}={current}" for other, current in {**settings, name: value}.items())
    )
    if not next(setting for setting in spec.settings if setting.name == name).is_live:
        live = ", ".join(setting.name for setting in spec.settings if setting.is_live) or "none"
        raise UsageError(f"{name} cannot be changed during a run; live settings: {live}")
    return after


def condition_holds(when: str, settings: Mapping[str, str]) -> bool:
    """Return whether the condition `SETTING=VALUE` holds. An empty condition always does."""
    name, _, value = when.partition("=")
    return not when or settings[name] == value
