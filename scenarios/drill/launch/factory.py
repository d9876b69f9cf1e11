"""Builds the spec, plan and session (`DrillSession`) of an on-call drill.

There are three kinds of drill: an incident from the catalog, the lab drill, and a server drill.

The *plan* holds the choices made for one seed, such as the candidate root causes that the trainee sees. The *session*
runs the drill.
"""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.runtime.manual import locate_page
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.engine.alerting import AlertMonitor
from scenarios.drill.engine.console import Console
from scenarios.drill.engine.driver import Driver
from scenarios.drill.engine.incident_driver import IncidentDriver
from scenarios.drill.engine.journal import Journal, Listener
from scenarios.drill.engine.pace import SHORT_BASELINE_S, Pace
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.lab.alerts import LabAlertMonitor
from scenarios.drill.lab.driver import QUIET_S, LabDriver
from scenarios.drill.lab.observer import LabObserver
from scenarios.drill.lab.plan import plan_lab_drill
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.lab.truth import build_lab_rubric
from scenarios.drill.launch.selection import SEEDED_SLUGS, pick_cause
from scenarios.drill.model.actions import SERVER_FAMILY, DrillAction, Verb
from scenarios.drill.model.plan import LAB, LEVELS, Plan, plan_incident_drill
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.scoring.effects import is_measured_fix, read_shipped
from scenarios.drill.scoring.impact_units import describe_batch_for_console
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.servers.control import Control
from scenarios.drill.servers.driver import ServerDriver
from scenarios.drill.servers.loading.model import ServerDrill
from scenarios.drill.servers.outcome.measurements import OUTAGE_GAP_S
from scenarios.drill.servers.planning import plan_server_drill
from scenarios.spec.causes import RANDOM_CAUSE, spec_for_cause
from scenarios.spec.model import IncidentSpec
from scenarios.spec.served import require_served


def load_drill_spec(slug: str, seed: int, cause: str = "") -> IncidentSpec:
    """Return the incident spec for a drill. The lab drill's spec is generated from the seed.

    `cause` is the name of a cause, "random" to pick one from the seed, or "" for the spec as it is written. Raise
    `UsageError` if the incident has no drill or no such cause.
    """
    if slug == LAB:
        return build_spec(seed, cause)
    spec = load_incident(slug).spec
    if not spec.drill.diagnoses:
        page = locate_page("docs/reference/incident-spec.md")
        raise UsageError(f"{slug} has no drill: add [[drill.diagnosis]] tables to its spec (see {page})")
    require_served(spec)
    if not cause:
        return spec
    return spec_for_cause(spec, pick_cause(spec, seed) if cause == RANDOM_CAUSE else cause)


def plan_drill(spec: IncidentSpec, seed: int, level: int, batches: int = 0, servers: ServerDrill | None = None) -> Plan:
    """Plan a drill at the difficulty `level`. `batches` limits the number of batches; 0 uses the level's default."""
    if spec.slug == LAB:
        return plan_lab_drill(seed, level, batches, spec.drill.cause_name)
    if spec.scenario.family == SERVER_FAMILY:
        return plan_server_drill(spec, seed, level, batches, servers)
    measured = None if spec.drill.cause_name else read_shipped(spec.slug)
    harmless = measured.harmless if measured is not None else ()
    helpful = measured.helpful_changes if measured is not None else ()
    others = [other for other in load_specs() if other.slug in SEEDED_SLUGS]
    return plan_incident_drill(spec, others, seed, level, batches, harmless, helpful)


def create_session(
    spec: IncidentSpec,
    plan: Plan,
    script: tuple[DrillAction, ...],
    runs: Path,
    scale: float,
    backends: Mapping[str, tuple[str, ...]],
    listener: Listener,
    blind: bool = False,
    servers: ServerDrill | None = None,
    has_short_baseline: bool = False,
    is_responsive: bool = False,
) -> DrillSession:
    """Assemble a drill session that announces its events to `listener`. The lab drill ignores `runs` and `backends`.

    Args:
        script: The trainee's scripted actions, if any.
        runs: The directory under which each run of the incident keeps its files.
        backends: The URLs of external servers, by backend name.
        blind: Whether the incident's name is hidden from the trainee.
        servers: For a server drill, the definition from which `spec` was built.
        has_short_baseline: Whether a lab drill shortens its baseline even at the fixed pace.
        is_responsive: Whether the drill keeps pace with the trainee; see `scenarios.drill.engine.pace`.
    """
    journal = Journal(listener, partial(describe_batch_for_console, spec.slug, spec.drill))
    measured = None if spec.slug == LAB or plan.cause else read_shipped(spec.slug)
    driver: Driver
    server_driver = None
    short_s = SHORT_BASELINE_S / plan.baseline_batches if has_short_baseline or is_responsive else 0.0
    if servers is not None:
        pace = Pace(
            journal,
            is_responsive=is_responsive,
            short_baseline_batch_s=short_s,
            quiet_s=OUTAGE_GAP_S,
            needs_full_batches=servers.cause.needs_full_batches,
        )
        batch_s = LEVELS[plan.level].batch_interval_s * scale
        driver = server_driver = ServerDriver(servers, batch_s, journal, pace, control=Control(servers))
        rubric = build_rubric(spec, plan.level)
    elif spec.slug == LAB:
        rubric = build_lab_rubric(plan.seed, plan.level, plan.cause)
        # Beside the totals of short batches, those of any full batch would look like a surge of traffic.
        observer = LabObserver(counts_requests=not short_s)
        pace = Pace(journal, is_responsive=is_responsive, short_baseline_batch_s=short_s, quiet_s=QUIET_S)
        driver = LabDriver(
            spec,
            plan,
            scale,
            journal,
            observer,
            LabAlertMonitor(),
            requires_faulty_nodes=bool(rubric.detail_question),
            pace=pace,
        )
    else:
        _, fixed_s = spec.scenario.typical_durations_s
        pace = Pace(journal, is_responsive=is_responsive, typical_workload_s=fixed_s)
        monitor = AlertMonitor(spec, scale, journal.page)
        driver = IncidentDriver(spec, plan, runs, scale, backends, journal, monitor, blind=blind)
        rubric = build_rubric(spec, plan.level, measured)
    console = Console(journal, driver, spec.drill.hints, plan, server_driver, pace)
    session = DrillSession(plan, script, scale, journal, driver, console, rubric)
    if server_driver is not None:
        server_driver.perform_line = partial(_perform_from_shell, session, TextPrompt(session, spec, plan))
    if measured is not None:
        session.are_settings_a_fix = partial(is_measured_fix, spec, measured)
    elif plan.cause:
        session.are_settings_a_fix = lambda settings: settings == spec.variant_settings("canonical")
    return session


def _perform_from_shell(session: DrillSession, prompt: TextPrompt, line: str) -> str:
    """Execute a line as the text prompt does, and return a confirmation or a listing."""
    recorded_count = len(session.actions)
    output = prompt.execute(line)
    for record in session.actions[recorded_count:]:
        if record.action.verb == Verb.RESOLVE and not session.has_accepted_resolve:
            raise UsageError(f"resolve: {record.result}")
        # The prompt's other suggestions name commands that the shell lacks.
        detail_question = output if record.action.verb == Verb.DIAGNOSE else []
        output = [f"recorded {record.description}", *detail_question]
    return "\n".join(output)
