"""Explains the outcome of a run of servers: lists its notes, and chooses the hint for a vacuous run."""

import os

from msgspec.structs import replace

from cluster.server_file.model import ServerFile
from cluster.telemetry.verdict import Verdict
from cluster.text.dead_threads import DeadThreads
from cluster.user_systems.checking.checkers import UserNodeCheckers
from cluster.user_systems.checking.vacuity import VacuityCode
from cluster.user_systems.sim.run.outcome import DEAD_THREAD_NOTE, Extension, ProgramOutcome
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.pacing import Pacer
from cluster.user_systems.sim.servers.stated_roles import StatedRoles
from cluster.user_systems.sim.servers.verdicts.vacuity import explain_no_election, suggest_next_step


def list_server_notes(
    verdict: Verdict, file: ServerFile, engine: ServerEngine, dead_threads: DeadThreads
) -> dict[str, str]:
    """Return the notes that only servers can have, by the keys under which a sweep groups them."""
    notes = {}
    if text := engine.cluster.exceptions.describe(includes_fault_symptoms=verdict is Verdict.VACUOUS):
        notes["exception"] = text
        if death := dead_threads.find_unexpected():
            notes[DEAD_THREAD_NOTE] = death.describe([text])
    has_probes = any(server.client or server.role or server.members for server in file.servers)
    if not (has_probes or engine.states.is_active or file.is_application):
        notes["no state"] = "no valid state line arrived; if the servers print any, use stderr or flush each line"
    if os.geteuid() == 0 and any(program.user for program in file.programs) and not file.is_application:
        notes["user"] = "simulated servers see the account nobody, but keep root's permissions despite `user`"
    if verdict is Verdict.VACUOUS and engine.common_error:
        notes["common error"] = engine.common_error
    return notes


def add_vacuity_hint(
    outcome: ProgramOutcome,
    checkers: UserNodeCheckers,
    engine: ServerEngine,
    roles: StatedRoles,
    pacer: Pacer,
    *,
    had_leader: bool,
) -> ProgramOutcome:
    """Add the next step to the outcome if the run is vacuous."""
    vacuity = checkers.vacuity
    if vacuity is None or outcome.verdict is not Verdict.VACUOUS:
        return outcome
    if vacuity.code is VacuityCode.MISSED_REQUEST:  # the reason already explains the miss
        return outcome
    if vacuity.hint:
        return replace(outcome, hint=vacuity.hint)
    has_waited = Extension.NO_SERVICE in outcome.extensions
    lacks_election = has_waited and roles.is_raft and bool(roles.describe_idleness())
    if lacks_election or vacuity.code is VacuityCode.NO_ELECTION:
        hint = explain_no_election(outcome, engine, roles)
        return replace(outcome, hint=hint, lacks_election=lacks_election)
    failures = checkers.successes.last_failures
    has_stopped = any(outage.is_lasting for outage in checkers.recovery.find_outages().values())
    hint = suggest_next_step(outcome, engine, pacer, failures, had_leader=had_leader, has_stopped=has_stopped)
    return replace(outcome, hint=hint)
