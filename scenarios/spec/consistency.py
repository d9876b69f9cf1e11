"""Finds the errors in a well-typed `IncidentSpec`: values that are out of range, and references to unknown names.

An example is a fault whose target is not a process of the spec. For most of the spec's TOML tables, this module calls
the checks in the module that defines the table.
"""

import re
from collections.abc import Collection, Iterator

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.spec.backends import (
    backend_errors,
    replicas,
    server_count_errors,
    server_names,
    with_valid_server_counts,
)
from scenarios.spec.causes import cause_errors
from scenarios.spec.demo import DemoSpec, WrongFix, demo_errors
from scenarios.spec.drill import drill_errors
from scenarios.spec.fault_validation import SpecNames, fault_errors
from scenarios.spec.links import LinkSpec
from scenarios.spec.matrix import matrix_errors
from scenarios.spec.messages import format_choices
from scenarios.spec.model import (
    BUILTIN_CLUSTER_KINDS,
    IncidentSpec,
    OriginalReport,
    ScenarioInfo,
    SettingSpec,
    VerdictRule,
)
from scenarios.spec.parts import SLUG_LENGTH_MAX, duplicate_errors, duration_errors, unknown_setting_error
from scenarios.spec.picture import minor_fault_errors, picture_errors
from scenarios.spec.processes import expand_process_counts, proc_errors, process_count_errors, with_valid_counts
from scenarios.spec.settings import resolve_settings
from scenarios.spec.view_validation import view_errors

_SETTING_NAME = re.compile(r"[^\s=]+\Z")
_SLUG = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*\Z")


def spec_errors(spec: IncidentSpec) -> Iterator[str]:
    """Yield the validation errors that the types alone cannot catch, each starting with the offending TOML key."""
    # The counts come first: every other check builds a name for each process and server.
    yield from process_count_errors(spec.processes)
    yield from server_count_errors(spec.backends)
    spec = msgspec.structs.replace(
        spec, processes=with_valid_counts(spec.processes), backends=with_valid_server_counts(spec.backends)
    )
    if len(spec.slug) > SLUG_LENGTH_MAX:
        yield f"scenario.slug: expected at most {SLUG_LENGTH_MAX} characters, not {len(spec.slug)}"
    elif not _SLUG.match(spec.slug):
        yield f"scenario.slug: invalid slug {spec.slug!r}; expected lowercase letters, digits and single hyphens"
    yield from _scenario_timing_errors(spec.scenario)
    yield from _verdict_errors(spec.verdict)
    yield from duplicate_errors("setting", (setting.name for setting in spec.settings))
    for i, setting in enumerate(spec.settings):
        yield from _setting_spec_errors(f"setting[{i}]", setting, spec.report)
    yield from _setting_reference_errors(spec)
    live_settings = {setting.name for setting in spec.settings if setting.is_live}
    yield from proc_errors(
        spec.processes,
        {setting.name: setting.values for setting in spec.settings},
        live_settings,
        has_proxies=bool(spec.links),
    )
    processes = [proc.name for proc in expand_process_counts(spec.processes)]
    for i, link in enumerate(spec.links):
        yield from _link_errors(f"link[{i}]", link, spec, processes)
    yield from duplicate_errors("link", (f"{link.src} > {link.dst}" for link in spec.links))
    servers = tuple(server for name, backend in spec.backends.items() for server in server_names(name, backend))
    yield from view_errors(spec.view, spec.window, (*processes, *servers))
    if spec.view.picture is not None:
        yield from picture_errors(spec.view.picture, (*processes, *servers), [each.name for each in spec.settings])
        yield from minor_fault_errors(spec.view.picture, spec.faults)
    if spec.has_drill:
        yield from drill_errors(spec.drill, (*processes, *servers), spec.assignments)
        yield from cause_errors(spec, (*processes, *servers))
    if spec.demo is not None:
        yield from demo_errors(spec.demo, spec.view, (*processes, *servers))
        yield from _demo_reference_errors(spec, spec.demo)
    known = _collect_spec_names(spec)
    for i, fault in enumerate(spec.faults):
        yield from fault_errors(f"fault[{i}]", fault, known)


def _demo_reference_errors(spec: IncidentSpec, demo: DemoSpec) -> Iterator[str]:
    rules = (spec.verdict.violation_rule, *spec.view.rules)
    if (rule := demo.headline_number.rule) and rule not in rules:
        yield f"demo.counter.rule: {rule!r} is not named in [verdict] or [view.rules]{format_choices(rule, rules)}"
    for i, caption in enumerate(demo.captions):
        if caption.when and caption.when not in spec.assignments:
            yield unknown_setting_error(f"demo.caption[{i}].when", caption.when, spec.assignments)
    for i, fix in enumerate(demo.wrong_fixes):
        yield from _wrong_fix_errors(f"demo.wrong_fix[{i}]", fix, spec)
    names = [setting.name for setting in spec.settings]
    for name in demo.changes:
        if name not in names:
            yield f"demo.changes: unknown setting {name!r}{format_choices(name, names)}"


def _wrong_fix_errors(key: str, fix: WrongFix, spec: IncidentSpec) -> Iterator[str]:
    if not fix.settings:
        return
    try:
        settings = resolve_settings(spec, "broken", fix.settings)
    except UsageError as error:
        yield f"{key}.settings: {error}"
        return
    if settings == spec.variant_settings("broken"):
        yield f"{key}.settings: the broken variant already has these values"


def _scenario_timing_errors(info: ScenarioInfo) -> Iterator[str]:
    if not 0 < info.duration_s <= 600:
        yield f"scenario.duration_s: expected a number greater than 0 and at most 600, not {info.duration_s:g}"
    if not all(0 <= usual_s <= info.duration_s for usual_s in info.typical_durations_s):
        actual = list(info.typical_durations_s)
        yield (
            "scenario.typical_durations_s: expected two run times (broken, fixed) between 0 and `duration_s`, "
            f"not {actual}"
        )
    if not 0.1 <= info.original_time_scale <= 100:
        yield f"scenario.exact_scale: expected 0.1 to 100, not {info.original_time_scale:g}"
    if not 0 <= info.core_share <= 1:
        yield f"scenario.core_share: expected 0 to 1, not {info.core_share:g}"


def _verdict_errors(verdict: VerdictRule) -> Iterator[str]:
    if verdict.min_violations < 1:
        yield f"verdict.min_violations: expected 1 or more, not {verdict.min_violations}"
    if verdict.max_violations < 0:
        yield f"verdict.max_violations: expected 0 or more, not {verdict.max_violations}"


def _collect_spec_names(spec: IncidentSpec) -> SpecNames:
    return SpecNames(
        processes=frozenset(proc.name for proc in expand_process_counts(spec.processes)),
        numbered_processes=numbered_process_names(spec),
        servers_by_backend={name: server_names(name, backend) for name, backend in spec.backends.items()},
        builtin_clusters=frozenset(
            name for name, backend in spec.backends.items() if backend.kind in BUILTIN_CLUSTER_KINDS
        ),
        links=spec.links,
        setting_names=frozenset(setting.name for setting in spec.settings),
        valid_assignments=spec.assignments,
        shared_settings=frozenset(setting.name for setting in spec.settings if setting.broken == setting.fixed),
    )


def numbered_process_names(spec: IncidentSpec) -> dict[str, tuple[str, ...]]:
    """Return the process names of each `[[process]]` that has a `count`."""
    return {proc.name: proc.names for proc in spec.processes if proc.count}


def _setting_spec_errors(key: str, setting: SettingSpec, report: OriginalReport) -> Iterator[str]:
    if not _SETTING_NAME.match(setting.name):
        yield f"{key}.name: invalid name {setting.name!r}; expected one word without '='"
    for variant, value in (("broken", setting.broken), ("fixed", setting.fixed)):
        if value not in setting.values:
            yield f"{key}.{variant}: {value!r} is not one of {', '.join(setting.values)}"
    for value in setting.unsupported:
        if value in setting.values:
            yield f"{key}.unsupported: {value!r} is also listed in `values`; remove one of them"
    for field, texts, known in (
        ("patterns", setting.patterns, report.patterns),
        ("fixes", setting.fixes, report.fixes),
    ):
        for text in texts:
            if text not in known:
                yield f"{key}.{field}: {text!r} is not listed in the original report{did_you_mean(text, known)}"


def _setting_reference_errors(spec: IncidentSpec) -> Iterator[str]:
    """Check that the spec's matrix, backend and conflict tables refer only to settings that the spec defines."""
    known = spec.assignments
    allowed = {setting.name: setting.values for setting in spec.settings}
    if spec.matrix is not None:
        yield from matrix_errors(spec.matrix, allowed)
    yield from backend_errors(spec.backends, allowed, {proc.name for proc in expand_process_counts(spec.processes)})
    for i, conflict in enumerate(spec.conflicts):
        for setting in (f"{name}={value}" for name, value in conflict.settings.items()):
            if setting not in known:
                yield unknown_setting_error(f"conflict[{i}].settings", setting, known)


def _link_errors(key: str, link: LinkSpec, spec: IncidentSpec, processes: Collection[str]) -> Iterator[str]:
    if link.when and link.when not in spec.assignments:
        yield unknown_setting_error(f"{key}.when", link.when, spec.assignments)
    followers = {server for name, backend in spec.backends.items() for server in replicas(name, backend)}
    if link.src not in {*processes, *followers}:
        yield f"{key}.src: unknown process {link.src!r}{format_choices(link.src, processes)}"
    known = (
        *processes,
        *spec.backends,
        *(server for name, backend in spec.backends.items() for server in server_names(name, backend)),
    )
    if link.dst == link.src or link.dst not in known:
        suggestion = format_choices(link.dst, [name for name in known if name != link.src])
        yield f"{key}.dst: expected another process, a backend or a server of this spec, not {link.dst!r}{suggestion}"
    for name, duration in (("delay_ms", link.delay_ms), ("jitter_ms", link.jitter_ms)):
        yield from duration_errors(f"{key}.{name}", duration, spec.variant_settings("broken"))
