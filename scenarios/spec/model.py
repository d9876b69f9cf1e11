"""Parses and validates an incident spec (`incident.toml`), and selects the settings for a run.

A spec describes how to reproduce one failure: the processes to start, the faults to inject, and the settings that make
the difference. For example, the setting `fencing` may be "off" in the incident's broken variant, which fails, and "on"
in its fixed variant, which does not. The two variants differ only in their settings.

`parse_spec` returns an `IncidentSpec`, or raises an error that lists every problem with its file, line and key. It also
validates references between tables, such as a fault's target, so that a bad spec never starts a run.

Some names in the code come from earlier releases: the fixed variant is "canonical", and a `[[setting]]` table is a
`[[toggle]]`. A spec may use either name of a table or key. The parser converts each to the old name
(`scenarios.spec.aliases`).
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from typing import Any, Literal

import msgspec

from cluster.commands.normalization import match_name, match_value
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.text.documents import DocumentError, TomlSyntaxError, parse_toml
from cluster.text.plaintext import look_alike_hint
from scenarios.spec.aliases import apply_aliases, restore_key
from scenarios.spec.backends import (
    BUILTIN_CLUSTERS,
    Backend,
    backend_errors,
    replicas,
    server_count_errors,
    server_names,
    with_valid_server_counts,
)
from scenarios.spec.demo import DemoSpec, demo_errors
from scenarios.spec.drill import DrillSpec, drill_errors
from scenarios.spec.faults import Fault, SpecNames, expand_in_turn_faults, fault_errors
from scenarios.spec.links import Link
from scenarios.spec.matrix import MatrixSpec, matrix_errors
from scenarios.spec.messages import format_choices
from scenarios.spec.numbers import number_errors, without_invalid_numbers
from scenarios.spec.parts import (
    SLUG_LENGTH_MAX,
    SpecTable,
    duplicate_errors,
    duration_errors,
    unknown_setting_error,
)
from scenarios.spec.positions import line_by_key, nearest_line
from scenarios.spec.processes import (
    ProcessSpec,
    expand_process_counts,
    proc_errors,
    process_count_errors,
    with_valid_counts,
)
from scenarios.spec.schema import SchemaCheck
from scenarios.spec.view import View, Window, view_errors

Variant = Literal["broken", "canonical"]  # "canonical" is the stored name of the fixed variant
Mechanism = str  # the kind of coordination that fails in an incident
CUSTOM_FAMILY = "Custom incidents"
ERRORS_SHOWN_MAX = 100
# The kinds of backend, such as "etcd", whose servers faultline implements itself.
BUILTIN_CLUSTER_KINDS = tuple(BUILTIN_CLUSTERS)
_TABLE_REFERENCE = re.compile(r"\b(?:proc|toggle)\[\d+\]")  # a key path inside the text of an error message
_SETTING_NAME = re.compile(r"[^\s=]+\Z")
_SLUG = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*\Z")


class ScenarioInfo(SpecTable, frozen=True):
    """The `[scenario]` table.

    Attributes:
        n: The incident's number in the catalog of built-in incidents (`seed.toml`); 0 for any other incident.
        title: A one-line description. It defaults to the slug.
        family: The group of incidents on the same topic, under which the incident is listed.
        mechanism: The kind of coordination that fails. Drills use it to find similar incidents.
        duration_s: The time limit; the run ends then even if its clients have not finished.
        must_run_alone: Whether the incident is too timing-sensitive to run concurrently with another run.
        exact_scale: The factor by which to slow a run down to get the durations in the `OriginalReport`, if it has any.
        typical_durations_s: The workload durations of the broken and fixed variants on two idle cores; 0 if unmeasured.
        core_share: The fraction of a CPU core that each process needs. If the machine has less, the run is slowed down.
    """

    slug: str
    n: int = 0
    title: str = ""
    family: str = CUSTOM_FAMILY
    mechanism: Mechanism = ""
    duration_s: float = 60.0
    summary: str = ""
    must_run_alone: bool = msgspec.field(default=False, name="alone")
    exact_scale: float = 1.0
    typical_durations_s: tuple[float, float] = msgspec.field(default=(0.0, 0.0), name="usual_s")
    core_share: float = 0.0


class OriginalReport(SpecTable, frozen=True):
    """The `[seed]` table: the written account of the failure on which the incident is based.

    Attributes:
        issue: The title.
        situation: The system in which the failure occurred.
        task: The service's objective.
        action: What happened.
        result: The impact.
        patterns: The design flaws that cause the failure.
        fixes: The recommended fixes.
        real_world: Related incidents and reading.
    """

    issue: str = ""
    situation: str = ""
    task: str = ""
    action: str = ""
    result: str = ""
    patterns: tuple[str, ...] = ()
    fixes: tuple[str, ...] = msgspec.field(default=(), name="canonical")
    real_world: tuple[str, ...] = ()


class SettingSpec(SpecTable, frozen=True):
    """A `[[toggle]]` table: one setting, with its values in the `broken` and `fixed` variants.

    Attributes:
        values: The allowed values. By default, these are the broken and the fixed value.
        is_live: Whether it can be changed during a run, with the command `set NAME VALUE`.
        live_caveat: The damage that remains after a live change to the fixed value, such as "old locks never expire".
        patterns: The design flaws in `OriginalReport.patterns` that the broken value reproduces.
        fixes: The fixes in `OriginalReport.fixes` that the fixed value implements.
        configures_failure: Whether the setting configures the failure, such as the length of a pause, rather than the
            service. A trainee in an on-call drill cannot change such a setting.
        unsupported: Known but unsupported values, each with the reason.
        formerly: Maps each former name of a value, which is still accepted, to its current name.
    """

    name: str
    values: tuple[str, ...]
    broken: str
    fixed: str = msgspec.field(name="canonical")
    help: str = ""
    # Processes must read a live setting with `process.setting(name)` on each use. A setting that is passed as an
    # argument (`args = { x = "$name" }`) is read once, so it cannot be live.
    is_live: bool = msgspec.field(default=False, name="hot")
    live_caveat: str = msgspec.field(default="", name="late")
    patterns: tuple[str, ...] = ()
    fixes: tuple[str, ...] = msgspec.field(default=(), name="cures")
    configures_failure: bool = msgspec.field(default=False, name="staged")
    unsupported: dict[str, str] = msgspec.field(default_factory=dict, name="refused")
    formerly: dict[str, str] = msgspec.field(default_factory=dict)

    def value_in(self, variant: str) -> str:
        """Return the setting's value in a variant, "broken" or "canonical"."""
        return {"broken": self.broken, "canonical": self.fixed}[variant]


class Conflict(SpecTable, frozen=True):
    """A `[[conflict]]` table: setting values that cannot be combined, and the reason."""

    settings: dict[str, str] = msgspec.field(name="toggles")
    reason: str = msgspec.field(name="why")


class VerdictRule(SpecTable, frozen=True):
    """The `[verdict]` table.

    Attributes:
        violation_rule: The name of the rule that the broken variant violates, such as "duplicate_charge".
        min_violations: The fewest violations with which a run of the broken variant counts as reproducing the incident.
        max_violations: The most violations that a passing run may have.
    """

    violation_rule: str = msgspec.field(default="", name="bad")
    min_violations: int = msgspec.field(default=1, name="at_least")
    max_violations: int = 0


class Observable(SpecTable, frozen=True):
    """An `[[observable]]` table: what to watch in one of the dashboard's views."""

    view: Literal["topology", "raft", "phi", "gossip", "ledger", "metrics", "events"]
    description: str = msgspec.field(name="what")


class IncidentSpec(SpecTable, frozen=True, kw_only=True):
    """A complete incident spec. Each field is one TOML table or array of tables.

    Attributes:
        report: The original report of the incident (`[seed]`).
        settings: The `[[toggle]]` tables.
        window: The period in which a fault causes violations.
        errata: Corrections to the original report.
    """

    scenario: ScenarioInfo
    report: OriginalReport = msgspec.field(default=OriginalReport(), name="seed")
    processes: tuple[ProcessSpec, ...] = msgspec.field(name="proc")
    backends: dict[str, Backend] = msgspec.field(default_factory=dict, name="backend")
    links: tuple[Link, ...] = msgspec.field(default=(), name="link")
    settings: tuple[SettingSpec, ...] = msgspec.field(name="toggle")
    conflicts: tuple[Conflict, ...] = msgspec.field(default=(), name="conflict")
    matrix: MatrixSpec | None = None
    faults: tuple[Fault, ...] = msgspec.field(default=(), name="fault")
    verdict: VerdictRule = VerdictRule()
    observables: tuple[Observable, ...] = msgspec.field(default=(), name="observable")
    view: View = View()
    window: Window | None = None
    errata: tuple[str, ...] = msgspec.field(default=(), name="erratum")
    drill: DrillSpec = DrillSpec()
    demo: DemoSpec | None = None

    @property
    def slug(self) -> str:
        return self.scenario.slug

    @property
    def has_drill(self) -> bool:
        return self.drill != DrillSpec()

    def variant_settings(self, variant: str) -> dict[str, str]:
        """Return the value of each setting in a variant, "broken" or "canonical"."""
        return {setting.name: setting.value_in(variant) for setting in self.settings}

    @property
    def assignments(self) -> frozenset[str]:
        """Every valid `SETTING=VALUE`."""
        return frozenset(f"{setting.name}={value}" for setting in self.settings for value in setting.values)


# ---- parsing and validation


class Problem(msgspec.Struct, frozen=True):
    """One validation error. `line` is 0 if it concerns the whole file, and `key` is the path of a spec key, or ""."""

    file: str
    line: int
    key: str
    message: str

    def __str__(self) -> str:
        location = f"{self.file}:{self.line}" if self.line else self.file
        return ": ".join(filter(None, (location, self.key, self.message)))


class SpecCheck(msgspec.Struct, frozen=True):
    """The result of validating a spec.

    Attributes:
        spec: The spec as written, with invalid values replaced; None if the text is not TOML.
        spellings: The name that the file uses for each key or table, such as `{"toggle": "setting"}`.
        line_numbers: The line of each key, by its path as the file spells it, such as `setting[0].name`.
    """

    file: str
    spec: IncidentSpec | None
    problems: tuple[Problem, ...]
    spellings: dict[str, str] = {}
    line_numbers: dict[str, int] = {}

    def locate(self, error: str) -> Problem:
        """Convert an error such as "toggle[0].name: ..." to a `Problem`, with its line and the file's own key names."""
        path, _, message = error.partition(": ")
        key = restore_key(path, self.spellings)
        message = _TABLE_REFERENCE.sub(lambda table: restore_key(table[0], self.spellings), message)
        return Problem(self.file, nearest_line(key, self.line_numbers), key, " ".join(message.splitlines()))


def parse_spec(text: str, file: str) -> IncidentSpec:
    """Parse and validate a spec. Raise `UsageError` with all errors, one per line."""
    checked = check_spec(text, file)
    spec = checked.spec
    if spec is None or checked.problems:
        raise UsageError("\n".join(map(str, checked.problems)))
    return msgspec.structs.replace(
        spec,
        scenario=msgspec.structs.replace(spec.scenario, title=" ".join(spec.scenario.title.split()) or spec.slug),
        drill=spec.drill.completed() if spec.has_drill else spec.drill,
        processes=expand_process_counts(spec.processes),
        faults=expand_in_turn_faults(spec.faults, _numbered_process_names(spec)),
    )


def check_spec(text: str, file: str) -> SpecCheck:
    """Find all errors of a spec: unknown and missing keys, wrong types, invalid values and broken references."""
    try:
        document = parse_toml(text)
    except DocumentError as error:
        return SpecCheck(file, None, (Problem(file, error.line, "", error.reason + _syntax_hint(error, text)),))
    spellings = apply_aliases(document)
    for setting in document["toggle"] if isinstance(document.get("toggle"), list) else ():
        if isinstance(setting, dict):
            setting.setdefault("values", [])  # see `_with_default_values`
    errors = list(islice(number_errors(document), ERRORS_SHOWN_MAX))
    spec = None
    if not errors:
        with suppress(msgspec.ValidationError):  # the fast path for a valid spec
            spec = _with_default_values(msgspec.convert(document, IncidentSpec))
    if spec is not None:
        errors = list(islice(_validation_errors(spec), ERRORS_SHOWN_MAX))
    else:
        spec, errors = _repair_and_validate(document, errors)
    checked = SpecCheck(file, spec, (), spellings, line_by_key(text) if errors else {})
    problems = sorted(dict.fromkeys(map(checked.locate, errors)), key=lambda problem: problem.line)
    return msgspec.structs.replace(checked, problems=tuple(problems[:ERRORS_SHOWN_MAX]))


def _repair_and_validate(document: dict[str, Any], errors: list[str]) -> tuple[IncidentSpec, list[str]]:
    """Check a document's types, replace its invalid values, and validate the resulting spec.

    `errors` holds the errors found so far. Return the repaired spec and all errors, including those in `errors`.
    """
    schema = SchemaCheck(without_invalid_numbers(document), IncidentSpec, ERRORS_SHOWN_MAX)
    spec = _with_default_values(msgspec.convert(schema.repaired, IncidentSpec))
    reported = {error.partition(": ")[0] for error in errors}
    for error in islice(_validation_errors(spec), ERRORS_SHOWN_MAX):
        path = error.partition(": ")[0]
        if path not in reported and not schema.is_side_effect(path):
            errors.append(error)
    return spec, [*schema.errors, *errors]


def _with_default_values(spec: IncidentSpec) -> IncidentSpec:
    """Give each setting that lists no values its broken and fixed values."""
    settings = tuple(
        msgspec.structs.replace(setting, values=setting.values or tuple(dict.fromkeys((setting.broken, setting.fixed))))
        for setting in spec.settings
    )
    return msgspec.structs.replace(spec, settings=settings)


def _syntax_hint(error: DocumentError, text: str) -> str:
    """Return the column of a syntax error, and a hint if its line has a look-alike character."""
    if not isinstance(error, TomlSyntaxError):
        return ""
    column = f" (column {error.column})" if error.column else ""
    return column + look_alike_hint(text.split("\n")[error.line - 1])


def _scenario_timing_errors(info: ScenarioInfo) -> Iterator[str]:
    if not 0 < info.duration_s <= 600:
        yield f"scenario.duration_s: expected a number greater than 0 and at most 600, not {info.duration_s:g}"
    if not all(0 <= usual_s <= info.duration_s for usual_s in info.typical_durations_s):
        actual = list(info.typical_durations_s)
        yield f"scenario.usual_s: expected two run times (broken, fixed) between 0 and `duration_s`, not {actual}"
    if not 0.1 <= info.exact_scale <= 100:
        yield f"scenario.exact_scale: expected 0.1 to 100, not {info.exact_scale:g}"
    if not 0 <= info.core_share <= 1:
        yield f"scenario.core_share: expected 0 to 1, not {info.core_share:g}"


def _verdict_errors(verdict: VerdictRule) -> Iterator[str]:
    if verdict.min_violations < 1:
        yield f"verdict.at_least: expected 1 or more, not {verdict.min_violations}"
    if verdict.max_violations < 0:
        yield f"verdict.max_violations: expected 0 or more, not {verdict.max_violations}"


def _validation_errors(spec: IncidentSpec) -> Iterator[str]:
    """Yield the validation errors that the types alone cannot catch, each starting with its key."""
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
    yield from duplicate_errors("toggle", (setting.name for setting in spec.settings))
    for i, setting in enumerate(spec.settings):
        yield from _setting_spec_errors(f"toggle[{i}]", setting, spec.report)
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
    if spec.has_drill:
        yield from drill_errors(spec.drill, (*processes, *servers), spec.assignments)
    if spec.demo is not None:
        yield from demo_errors(spec.demo, spec.view, (*processes, *servers))
    known = _collect_spec_names(spec)
    for i, fault in enumerate(spec.faults):
        yield from fault_errors(f"fault[{i}]", fault, known)


def _collect_spec_names(spec: IncidentSpec) -> SpecNames:
    return SpecNames(
        processes=frozenset(proc.name for proc in expand_process_counts(spec.processes)),
        numbered_processes=_numbered_process_names(spec),
        servers_by_backend={name: server_names(name, backend) for name, backend in spec.backends.items()},
        builtin_clusters=frozenset(
            name for name, backend in spec.backends.items() if backend.kind in BUILTIN_CLUSTER_KINDS
        ),
        links=spec.links,
        setting_names=frozenset(setting.name for setting in spec.settings),
        valid_assignments=spec.assignments,
        shared_settings=frozenset(setting.name for setting in spec.settings if setting.broken == setting.fixed),
    )


def _numbered_process_names(spec: IncidentSpec) -> dict[str, tuple[str, ...]]:
    """Return the process names of each `[[proc]]` that has a `count`."""
    return {proc.name: proc.names for proc in spec.processes if proc.count}


def _setting_spec_errors(key: str, setting: SettingSpec, report: OriginalReport) -> Iterator[str]:
    if not _SETTING_NAME.match(setting.name):
        yield f"{key}.name: invalid name {setting.name!r}; expected one word without '='"
    for variant in ("broken", "canonical"):
        if setting.value_in(variant) not in setting.values:
            yield f"{key}.{variant}: {setting.value_in(variant)!r} is not one of {', '.join(setting.values)}"
    for value in setting.unsupported:
        if value in setting.values:
            yield f"{key}.refused: {value!r} is also listed in `values`; remove one of them"
    for field, texts, known in (
        ("patterns", setting.patterns, report.patterns),
        ("cures", setting.fixes, report.fixes),
    ):
        for text in texts:
            if text not in known:
                yield f"{key}.{field}: {text!r} is not listed in the original report{did_you_mean(text, known)}"


def _setting_reference_errors(spec: IncidentSpec) -> Iterator[str]:
    """Validate the references to settings in the matrix, the backends and the conflicts."""
    known = spec.assignments
    allowed = {setting.name: setting.values for setting in spec.settings}
    if spec.matrix is not None:
        yield from matrix_errors(spec.matrix, allowed)
    yield from backend_errors(spec.backends, allowed, {proc.name for proc in expand_process_counts(spec.processes)})
    for i, conflict in enumerate(spec.conflicts):
        for setting in (f"{name}={value}" for name, value in conflict.settings.items()):
            if setting not in known:
                yield unknown_setting_error(f"conflict[{i}].toggles", setting, known)


def _link_errors(key: str, link: Link, spec: IncidentSpec, processes: Collection[str]) -> Iterator[str]:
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
    for name in ("delay_ms", "jitter_ms"):
        yield from duration_errors(f"{key}.{name}", getattr(link, name), spec.variant_settings("broken"))


# ---- applying settings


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


def resolve_settings(spec: IncidentSpec, variant: str, settings: Iterable[str]) -> dict[str, str]:
    """Return the variant's settings with `NAME=VALUE` overrides. Raise `UsageError` if any is invalid or conflicts."""
    resolved = spec.variant_settings(variant) | dict(parse_setting(spec, text) for text in settings)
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
    value = setting.formerly.get(value_text.strip().lower()) or match_value(value_text, setting.values)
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
