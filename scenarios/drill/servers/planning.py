"""Derives the spec and the plan that the drill engine needs from a `ServerDrill`."""

import random
from typing import Final

from scenarios.drill.model.actions import SERVER_FAMILY
from scenarios.drill.model.choices import FALSE_ALARM, Choice
from scenarios.drill.model.plan import LEVELS, Batch, Plan
from scenarios.drill.servers.loading.cause_choice import sample_seeded_diagnoses
from scenarios.drill.servers.loading.causes_file import (
    RUNBOOK_FILE,
)
from scenarios.drill.servers.loading.model import BASELINE_BATCHES, ServerDrill
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.orders.application import OBJECTIVE
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX
from scenarios.spec.diagnoses import Diagnosis
from scenarios.spec.drill import ActionItem, Component, DrillSpec, ImpactUnit, ServiceOverview
from scenarios.spec.evidence import DetailQuestion
from scenarios.spec.model import IncidentSpec, OriginalReport, ScenarioInfo
from scenarios.spec.processes import ProcessSpec

_DRIVERS_OBJECTIVE: Final = f"{1 - FAILED_SHARE_MAX:.0%} of requests succeed in time, and background work keeps up"
RECOVERY_TARGET_S: Final = 300.0  # typing commands takes longer than choosing from a menu


def build_spec(drill: ServerDrill) -> IncidentSpec:
    """Return the texts of a drill in the form that the console and the reports use. The spec contains no scripts."""
    cause = drill.cause
    failure = "failed or slow request" if drill.baseline is None else "failed, slow or missed request"
    # A team's own application may page for a worker that no customer misses, so SEV1 is no safe default there.
    severity = cause.severity or (1 if drill.baseline is None else "measured")
    return IncidentSpec(
        scenario=ScenarioInfo(drill.slug, title=cause.diagnosis, family=SERVER_FAMILY),
        report=OriginalReport(goal=OBJECTIVE if drill.baseline is None else _DRIVERS_OBJECTIVE),
        processes=tuple(ProcessSpec(name, "server") for name in drill.servers.names),
        settings=(),
        drill=DrillSpec(
            diagnoses=_list_diagnoses(drill),
            key_evidence=cause.key_evidence,
            hints=cause.hints,
            lesson=cause.lesson,
            target_recover_s=RECOVERY_TARGET_S,
            service=_describe_service(drill),
            trigger=cause.trigger,
            severity=None if severity == "measured" else severity,
            impact=ImpactUnit(one=failure, many=f"{failure}s"),
            detail=DetailQuestion(question=drill.file.question) if cause.detail else None,
            action_items=tuple(ActionItem(text=text) for text in cause.action_items),
        ).with_both_diagnosis_forms(),
    )


def _list_diagnoses(drill: ServerDrill) -> tuple[Diagnosis, ...]:
    causes = (
        Diagnosis(id=name, text=cause.diagnosis, right=name == drill.cause_name)
        for name, cause in drill.file.cause.items()
    )
    others = (Diagnosis(id=f"other-{number}", text=text) for number, text in enumerate(drill.file.other_diagnoses, 1))
    return (*causes, *others)


def _list_components(drill: ServerDrill) -> list[Component]:
    """Return the customers' component, which has no process, and one for each `[server.NAME]` table."""
    servers = drill.servers.servers
    components = []
    if drill.baseline is None:
        called = tuple(dict.fromkeys(server.group for server in servers if server.client))
        role = "stores orders and reads them back"
        components.append(Component(name=APPLICATION, processes=(), role=role, calls=called))
    routes = drill.baseline.routes if drill.baseline else {}
    used = (name for route in routes for name in route)  # from the customers inwards
    for group in dict.fromkeys([*used, *(server.group for server in servers)]):
        names = tuple(server.name for server in servers if server.group == group)
        role = drill.file.roles.get(group, "")
        if drill.baseline is not None and group in drill.baseline.drivers:
            names = ()
            role = role or "stands for the customers"
        calls = tuple(route.target for route in routes if route.caller == group != route.target)
        components.append(Component(name=group, processes=names, role=role, calls=calls))
    return components


def _describe_service(drill: ServerDrill) -> ServiceOverview:
    components = _list_components(drill)
    runbook = f" To read your team's runbook, run `less {RUNBOOK_FILE}` in the shell." if drill.runbook else ""
    summary = f"{drill.file.summary}{runbook}".strip()
    return ServiceOverview(name=drill.file.service, summary=summary, components=tuple(components))


def plan_server_drill(
    spec: IncidentSpec, seed: int, level: int, batches: int = 0, drill: ServerDrill | None = None
) -> Plan:
    """Plan the drill of a spec from `build_spec`. With `batches` 0, it lasts twice as long as other drills can."""
    right = Choice.from_diagnosis(spec.drill.root_cause)
    wrong = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if not diagnosis.right]
    if drill is None or not drill.code:
        wrong = sample_seeded_diagnoses(spec.slug, wrong, seed)
    rng = random.Random(f"{seed}/{spec.slug}/{level}")
    shuffled = rng.sample(wrong, len(wrong))
    if drill is not None and drill.family:  # the trainee can rule out the other families, so they come last
        related = drill.file.list_family(drill.family)
        shuffled.sort(key=lambda choice: choice.id not in related)
    menu = [right, *shuffled, FALSE_ALARM][: LEVELS[level].choice_count]
    rng.shuffle(menu)
    count = max(batches or 2 * LEVELS[level].max_batches, BASELINE_BATCHES + 1)
    return Plan(
        spec.slug,
        seed,
        level,
        tuple(Batch(number, seed, number > BASELINE_BATCHES) for number in range(1, count + 1)),
        tuple(choice.text for choice in menu),
        right.text,
        choices=tuple(menu),
        root_cause_id=right.id,
        cause=right.id,
    )
