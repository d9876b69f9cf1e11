"""Derives the spec of one cause of a drill, and validates the `[[drill.cause]]` tables.

A *cause* is one of several root causes behind the same page. A duplicate refund, for example, can come from a new
idempotency key per attempt, or from results that are kept in memory. The other causes of the incident are its
*siblings*. The *original* cause is the one that the rest of the spec describes.

Invariants:
- A derived spec is an ordinary spec, whose broken variant is the cause and whose fixed variant adds the cause's fix.
  The rest of a drill therefore needs no special case for causes.
- Siblings share the diagnoses, the alert rules and the detail question, so none of these identifies the cause.
"""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.spec.diagnoses import Diagnosis, id_errors
from scenarios.spec.drill import ActionItem, Cause, DrillSpec, impact_errors, shared_table_errors
from scenarios.spec.evidence import detail_errors, evidence_errors
from scenarios.spec.messages import format_choices
from scenarios.spec.model import IncidentSpec
from scenarios.spec.parts import duplicate_errors, unknown_setting_error
from scenarios.spec.settings import resolve_settings

RANDOM_CAUSE = "random"  # the value of `--cause` that lets the seed choose
CAUSES_MAX = 8  # every cause is on the menu of diagnoses, which has the letters A to H
_SHARED_INNOCENT_KEY = "drill.all_causes.innocent"


def cause_names(spec: IncidentSpec) -> tuple[str, ...]:
    """Return the names of a drill's causes. Without `[[drill.cause]]` tables, there is only the original cause."""
    return tuple(cause.name for cause in spec.drill.causes) or (spec.drill.root_cause.id,)


def spec_for_cause(spec: IncidentSpec, name: str) -> IncidentSpec:
    """Return the spec of a drill with the cause `name`. Raise `UsageError` if there is no such cause."""
    assert not spec.drill.cause_name, "a derived spec has lost the original variants"
    names = cause_names(spec)
    if name not in names:
        raise UsageError(f"{spec.slug} has no cause {name!r}{format_choices(name, (*names, RANDOM_CAUSE))}")
    if not spec.drill.causes:
        return spec
    cause = spec.drill.causes[names.index(name)]
    broken = _cause_settings(spec, cause)
    fixed = broken | parse_assignments(cause.fix)
    drill = _derive_drill(spec.drill, cause)
    is_original = name == spec.drill.root_cause.id
    return replace(
        spec,
        scenario=spec.scenario if is_original else replace(spec.scenario, title=drill.root_cause.text),
        settings=tuple(replace(item, broken=broken[item.name], fixed=fixed[item.name]) for item in spec.settings),
        drill=drill,
    )


def parse_assignments(assignments: Iterable[str]) -> dict[str, str]:
    """Convert valid `SETTING=VALUE` strings to a dict."""
    return dict(assignment.split("=", 1) for assignment in assignments)


def list_shared_innocent(spec: IncidentSpec, cause: Cause) -> tuple[str, ...]:
    """Return the entries of `[drill.all_causes] innocent` that a drill with `cause` can release.

    That excludes the settings that are part of the cause, and the values that conflict with its other settings.
    """
    involved = parse_assignments((*cause.fix, *cause.previous))
    current = spec.variant_settings("broken") if spec.drill.cause_name else _cause_settings(spec, cause)
    return tuple(
        f"{name}={value}"
        for name, value in parse_assignments(spec.drill.all_causes.innocent).items()
        if name not in involved
        and not any(conflict.settings.items() <= (current | {name: value}).items() for conflict in spec.conflicts)
    )


def _cause_settings(spec: IncidentSpec, cause: Cause) -> dict[str, str]:
    return spec.variant_settings("canonical" if cause.base == "fixed" else "broken") | parse_assignments(cause.settings)


def _derive_drill(drill: DrillSpec, cause: Cause) -> DrillSpec:
    shared = drill.all_causes
    is_original = cause.name == drill.root_cause.id
    detail = shared.detail or drill.detail
    key_evidence = cause.key_evidence or drill.key_evidence
    action_items = drill.action_items
    if not is_original:
        general_items = (item for item in drill.action_items if not item.settings)
        action_items = (ActionItem(text=cause.remedy, settings=cause.fix), *(shared.action_items or general_items))
    served = drill.served
    if served is not None and cause.served is not None:
        served = replace(served, fixed_variant_value=cause.served)
    derived = replace(
        drill,
        cause_name=cause.name,
        baseline_variant="fixed" if cause.previous else "broken",
        alert_rules=shared.alert_rules or drill.alert_rules,
        impact=cause.impact or shared.impact or drill.impact,
        served=served,
        detail=cause.detail or detail,
        diagnoses=tuple(_derive_diagnoses(drill, cause, key_evidence)),
        evidence_rules=(*cause.evidence_rules, *(drill.evidence_rules if is_original else ())),
        key_evidence=key_evidence,
        trigger=cause.trigger or drill.trigger,
        severity=cause.severity or drill.severity,
        hints=cause.hints or drill.hints,
        lesson=cause.lesson or drill.lesson,
        action_items=action_items,
    )
    return derived.with_both_diagnosis_forms()


def _derive_diagnoses(drill: DrillSpec, active: Cause, key_evidence: str) -> Iterator[Diagnosis]:
    """Yield a diagnosis for each cause, and then the diagnoses that are never right."""
    texts = {diagnosis.id: diagnosis.text for diagnosis in drill.diagnoses}
    for cause in drill.causes:
        why_not = f"with that cause, {cause.key_evidence or drill.key_evidence}; here, {key_evidence}"
        is_right = cause is active
        text = cause.diagnosis or texts[cause.name]
        yield Diagnosis(
            id=cause.name, text=text, right=is_right, why_not="" if is_right else why_not, formerly=cause.formerly
        )
    omitted = {*(cause.name for cause in drill.causes), *drill.all_causes.omitted_diagnoses}
    is_broken_variant = active.base == "broken" and not active.settings  # which is what the spec's `why_not` describes
    for diagnosis in drill.diagnoses:
        if diagnosis.id not in omitted:
            yield diagnosis if is_broken_variant else replace(diagnosis, why_not=f"the logs show that {key_evidence}")


# ---- validation


def cause_errors(spec: IncidentSpec, processes: tuple[str, ...]) -> Iterator[str]:
    """Validate `[[drill.cause]]` and `[drill.all_causes]`. `processes` includes the backend servers."""
    drill = spec.drill
    if drill.cause_name:
        yield "drill.cause_name: only a saved drill has this key; remove it, and select a cause with --cause"
    if not drill.causes:
        if drill.all_causes != DrillSpec().all_causes:
            yield "drill.all_causes: applies only to [[drill.cause]] tables; add them or remove this table"
        return
    original = next((diagnosis.id for diagnosis in drill.diagnoses if diagnosis.right), "")
    if not original:
        yield "drill.cause[0]: requires [[drill.diagnosis]] tables, one of them with `correct = true`"
        return
    if original not in (cause.name for cause in drill.causes):
        yield f"drill.cause[0]: the original cause needs a table too; add one with name = {original!r}"
    if len(drill.causes) > CAUSES_MAX:
        yield f"drill.cause[{CAUSES_MAX}]: expected at most {CAUSES_MAX} causes, not {len(drill.causes)}"
    yield from duplicate_errors("drill.cause", (cause.name for cause in drill.causes))
    yield from shared_table_errors(drill, processes, spec.assignments)
    if unknown := list(_assignment_errors(_SHARED_INNOCENT_KEY, drill.all_causes.innocent, spec)):
        yield from unknown
        return
    seen: list[dict[str, str]] = []
    for i, cause in enumerate(drill.causes):
        key = f"drill.cause[{i}]"
        yield from _text_errors(key, cause, drill, is_original=cause.name == original)
        yield from _record_errors(key, cause, drill, processes)
        if unknown := list(_unknown_setting_errors(key, cause, spec)):
            yield from unknown
            continue
        yield from _setting_errors(key, cause, spec)
        if (settings := _cause_settings(spec, cause)) in seen:
            yield f"{key}.settings: another cause has the same settings"
        seen.append(settings)


def _text_errors(key: str, cause: Cause, drill: DrillSpec, *, is_original: bool) -> Iterator[str]:
    yield from id_errors(f"{key}.name", cause.name)
    if cause.name == RANDOM_CAUSE:
        yield f"{key}.name: {RANDOM_CAUSE!r} is reserved for `--cause {RANDOM_CAUSE}`; choose another name"
    if not cause.diagnosis.strip() and cause.name not in (diagnosis.id for diagnosis in drill.diagnoses):
        yield f"{key}.diagnosis: required, because no [[drill.diagnosis]] has the id {cause.name!r}"
    if is_original:
        if cause.remedy:
            yield f"{key}.remedy: the original cause uses the [[drill.action_item]] tables; remove this key"
        return
    required = {
        "key_evidence": cause.key_evidence.strip(),
        "evidence": cause.evidence_rules,
        "hints": cause.hints,
        "remedy": cause.remedy.strip(),
    }
    for name, value in required.items():
        if not value:
            yield f"{key}.{name}: required for every cause except the original one"


def _record_errors(key: str, cause: Cause, drill: DrillSpec, processes: tuple[str, ...]) -> Iterator[str]:
    for i, rule in enumerate(cause.evidence_rules):
        yield from evidence_errors(f"{key}.evidence[{i}]", rule, processes)
    if cause.impact is not None:
        yield from impact_errors(f"{key}.impact", cause.impact, processes)
    if cause.served is not None and cause.served <= 0:
        yield f"{key}.served: expected a positive number, not {cause.served:g}"
    shared = drill.all_causes.detail or drill.detail
    if cause.detail is not None:
        yield from detail_errors(cause.detail, "fixed", processes, f"{key}.detail")
        if shared is None or cause.detail.question != shared.question:
            yield f"{key}.detail.question: must be the same for all causes, or it would reveal the cause"
    detail = cause.detail or shared
    if detail is not None and detail.answer_kind == "release" and not cause.previous:
        yield f"{key}.previous: required, because the detail question asks for the release that caused the incident"


def _unknown_setting_errors(key: str, cause: Cause, spec: IncidentSpec) -> Iterator[str]:
    lists = {"settings": cause.settings, "fix": cause.fix, "previous": cause.previous, "innocent": cause.innocent}
    for field, assignments in lists.items():
        yield from _assignment_errors(f"{key}.{field}", assignments, spec, may_configure_failure=field == "settings")


def _assignment_errors(
    key: str, assignments: tuple[str, ...], spec: IncidentSpec, *, may_configure_failure: bool = False
) -> Iterator[str]:
    hidden = {setting.name for setting in spec.settings if setting.configures_failure}
    names = [assignment.partition("=")[0] for assignment in assignments]
    for name, assignment in zip(names, assignments, strict=True):
        if assignment not in spec.assignments:
            yield unknown_setting_error(key, assignment, spec.assignments)
        elif names.count(name) > 1:
            yield f"{key}: {name} has more than one value"
        elif name in hidden and not may_configure_failure:
            yield f"{key}: {name} configures the failure, so neither a release nor a trainee can change it"


def _setting_errors(key: str, cause: Cause, spec: IncidentSpec) -> Iterator[str]:
    current = [f"{name}={value}" for name, value in _cause_settings(spec, cause).items()]
    if not cause.fix:
        yield f"{key}.fix: must not be empty"
    if not cause.previous and not spec.faults and not any(process.baseline_args for process in spec.processes):
        yield f"{key}.previous: required, because the spec has no fault that could expose a latent cause"
    for field, assignments in (("fix", cause.fix), ("previous", cause.previous), ("innocent", cause.innocent)):
        for assignment in (assignment for assignment in assignments if assignment in current):
            yield f"{key}.{field}: the cause already has {assignment}; give a different value"
    for name in parse_assignments(cause.innocent):
        if name in parse_assignments((*cause.fix, *cause.previous)):
            yield f"{key}.innocent: {name} is part of the cause, because `fix` or `previous` changes it"
    shared = list_shared_innocent(spec, cause)
    for assignment in (assignment for assignment in shared if assignment in current):
        yield f"{_SHARED_INNOCENT_KEY}: {cause.name} already has {assignment}; give a different value"
    # Innocent releases are sampled, so each must be valid alone as well as with all the others.
    combinations = [(f"{key}.settings", ()), (f"{key}.fix", cause.fix), (f"{key}.previous", cause.previous)]
    for path, releases in ((f"{key}.innocent", cause.innocent), (_SHARED_INNOCENT_KEY, shared)):
        for innocent in (releases, *((assignment,) for assignment in releases)):
            combinations += [(path, innocent), (path, (*cause.previous, *innocent))]
    for path, changes in combinations:
        try:
            resolve_settings(spec, "broken", (*current, *changes))
        except UsageError as error:
            yield f"{path}: {error}"
            return
