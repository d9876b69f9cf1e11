"""Guesses why a run of servers proved nothing, and names the next step."""

from collections.abc import Mapping

from cluster.core.types import SECOND, Role
from cluster.telemetry.history.history_line import NOT_SUPPORTED, HistoryLine
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.pacing import Pacer
from cluster.user_systems.sim.servers.stated_roles import StatedRoles
from cluster.user_systems.targets import kind_of

_READ_LOGS = "read the servers' logs (--log-dir)"


def suggest_next_step(
    outcome: ProgramOutcome,
    engine: ServerEngine,
    pacer: Pacer,
    failures: Mapping[str, HistoryLine],
    *,
    had_leader: bool,
    has_stopped: bool,
) -> str:
    """Return the hint for a vacuous run.

    `failures` has the last result of each operation type that never succeeded. `has_stopped` means that another type
    worked at first, and then failed until the end.
    """
    setup = outcome.setup
    failures = {name: line for name, line in failures.items() if line.error != NOT_SUPPORTED}  # those are optional
    if "unsupported" in outcome.warnings:
        return "the adapter lacks an operation; add it, or choose another --workload"
    if "exception" in outcome.notes and failures:
        return f"the logged exception probably fails the requests; {_READ_LOGS}"
    if engine.exited_adapters and failures:
        return "the adapter exits; make it respond with an error when a request fails"
    if failures and pacer.served_us is None:
        return _explain_no_write(outcome, engine, lacks_leader=pacer.has_roles and not had_leader)
    if outcome.downtime_us:
        return f"the service was still down at the end; {_READ_LOGS}, or raise `ready_timeout` to wait longer"
    # With so few requests, even a healthy service can miss the minimum or an operation type.
    if setup.options.workload and len(outcome.started) < 2 * SUCCESSES_MIN:
        return "the clients sent too few requests; raise --rate or --for"
    servers = kind_of(setup.options.servers).servers
    if failures and has_stopped:
        return f"some operations stopped working during the run; {_READ_LOGS}"
    if failures and not any(server.client and server.client.kind == "adapter" for server in servers):
        return f"the servers fail every {min(failures)}; check their settings, and {_READ_LOGS}"
    if failures:
        optional = "; without cas, respond with error 10" if "cas" in failures else ""
        return f"other operations work, so check how the client sends {min(failures)}{optional}"
    if setup.options.workload and outcome.succeeded < SUCCESSES_MIN:
        return "the faults probably left the service too little time; raise --for, or choose fewer --faults"
    return (
        _explain_silence(outcome, engine)
        or "the run may be too short for its faults to have an effect; raise --for, or choose other --faults"
    )


def _explain_no_write(outcome: ProgramOutcome, engine: ServerEngine, *, lacks_leader: bool) -> str:
    if not outcome.setup.service_timeout_us:
        return (
            f"the servers may need over {outcome.ended_us / SECOND:g} s to accept writes; "
            "raise --for, or omit it and --script, so that the run waits for them"
        )
    if silence := _explain_silence(outcome, engine):
        return silence
    if lacks_leader:
        return f"no server became the leader; {_READ_LOGS}, or raise `ready_timeout` to wait longer"
    if not engine.cluster.workload.gateway.responders:
        return "no request got a response; check the client's port, and that an adapter sets in_reply_to and flushes"
    return f"every write failed even before the first fault; check the client's port and requests, and {_READ_LOGS}"


def explain_no_election(outcome: ProgramOutcome, engine: ServerEngine, roles: StatedRoles) -> str:
    """Return the hint for a run whose state lines never named a leader."""
    if not roles.has_known_role:
        return 'report each role as "follower", "candidate" or "leader", not as a number'
    if "exception" in outcome.notes:
        return f"the logged exception probably prevents an election; {_READ_LOGS}"
    if idleness := roles.describe_idleness():
        if engine.count_traffic().node_messages:  # these may be the requests of an election
            return f"{idleness}, but the servers exchanged data; check the election timer, and report each new role"
        return (
            f"{idleness}, and the servers exchanged no data, so no election began; "
            "check the election timer, or raise `ready_timeout` if it is that slow"
        )
    if roles.seen == {Role.FOLLOWER}:
        return "the term changed, but every state line showed a follower; print one after each change of the role"
    return (
        _explain_silence(outcome, engine)
        or "check that the winner prints a state line, and that the servers draw different election timeouts"
    )


def _explain_silence(outcome: ProgramOutcome, engine: ServerEngine) -> str:
    is_silent = len(outcome.setup.nodes) > 1 and not engine.count_traffic().node_messages
    return "the servers never exchanged data; check the peer addresses in their commands" if is_silent else ""
