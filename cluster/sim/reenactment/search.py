"""`reenact`: builds the simulation that comes closest to a live run."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.check.outages import Service
from cluster.commands import model
from cluster.commands.script import LINE_TIME_MAX_US
from cluster.commands.settings import bugs_in
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.sim.faults.schedule import format_timed_command
from cluster.sim.reenactment.election_cues import Timeout, find_election_cues
from cluster.sim.reenactment.fidelity import Trial, describe_fidelity
from cluster.sim.reenactment.gossip_cues import TraceReader
from cluster.sim.reenactment.live_commands import LiveCommand, list_commands
from cluster.sim.reenactment.live_places import add_places_commands
from cluster.sim.reenactment.live_run import LiveRun
from cluster.sim.reenactment.start import find_policy, find_start_state, list_window_commands
from cluster.sim.reenactment.window import (
    Subject,
    Window,
    estimate_quick_duration_us,
    find_recent_subject,
    list_active_faults,
    list_windows,
)
from cluster.sim.reenactment_plan import GossipCues, LineOrigin, LiveOutcome, Reenactment
from cluster.sim.setup import Setup, check_setup
from cluster.sim.workload.lab_clients import count_lab_clients
from cluster.telemetry.events import (
    Event,
    FaultBegan,
    LabOpened,
    PlacesChanged,
    RoleReported,
    RumourLearned,
    SuspicionChanged,
)
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR

# Gossip's cost grows with the square of the nodes. Above this, opening takes tens of seconds.
NODES_MAX: Final = 20
PRESENT: Final = -1  # in place of a fault's number: the last seconds of the run
_SEEDS: Final = 8  # a run that matches at all nearly always does so within a few seeds
# A difference before the fault is often a stalled machine, which no seed repeats. A later start avoids it.
_SEEDS_BEFORE_LATER_START: Final = 2
# Seeds that differ from the live run at the same moment, with the same winner, usually share a cause that no seed
# changes, such as a stalled machine. A later seed still matches now and then, so a quick search goes on.
_SAME_DIFFERENCES_MAX: Final = 3
_QUICK_SEARCH_STEPS: Final = 15_000
# The last simulated heartbeat can be earlier than the live one, and a live timer can fire late.
_TIMER_SLACK_HEARTBEATS: Final = 2
LoadTrace = Callable[[Micros, Micros], RecordedRun | None]


def check_can_reenact(lab: LabOpened) -> None:
    """Raise `UsageError` if no run of this lab can be re-enacted."""
    find_policy(LiveRun([lab]), (), 0)
    if len(lab.nodes) > NODES_MAX:
        raise UsageError(f"a re-enactment can have up to {NODES_MAX} nodes, and this lab has {len(lab.nodes)}")


def reenact(
    events: Sequence[Event | HistoryLine],
    *,
    fault_id: int = 0,
    load_trace: LoadTrace | None = None,
    on_progress: Callable[[str], None] = lambda text: None,
) -> Setup:
    """Return the setup of a re-enactment around one fault. Raise `UsageError` if there can be none.

    Args:
        events: The lab's events, as `LiveRun` takes them.
        fault_id: The fault's number, `PRESENT`, or 0 for the latest fault. In a run without faults, 0 is the latest
            rumor, or else `PRESENT` if the lab has zones or settings of single nodes.
        load_trace: Returns the messages between two host times, or None if they were not traced.
    """
    lab = events[0]
    assert isinstance(lab, LabOpened), "every lab begins with this event"
    check_can_reenact(lab)
    began = _choose_fault(events, fault_id)
    run = LiveRun(events, (began or events[-1]).at_us)
    if not run.elections:
        raise UsageError("the cluster has not elected a leader, so there is nothing to re-enact")
    if run.end_us > LINE_TIME_MAX_US:
        raise UsageError("this lab has run for more than a day, which is the limit of a script")
    commands = add_places_commands(run, list_commands(run, includes_startup=True))
    if began is None:
        subject = find_recent_subject(run, commands)
    elif isinstance(began, FaultBegan):
        fault = next(each for each in commands if each.fault_id == began.id)
        subject = Subject(f"fault #{fault.fault_id}", fault.at_us, fault.until_us, fault.at_us)
    else:
        rumor = [each for each in commands if isinstance(each.command, model.Rumour)][-1]
        subject = Subject("the rumor", rumor.at_us, rumor.at_us, rumor.at_us)

    trials = _run_trials(run, commands, subject, load_trace, on_progress)
    best = max(trials, key=lambda trial: trial.matches_until_us)
    fidelity = describe_fidelity(run, commands, best)
    return replace(best.setup, reenactment=replace(best.plan, is_faithful=best.difference is None, fidelity=fidelity))


def _choose_fault(events: Sequence[Event | HistoryLine], fault_id: int) -> FaultBegan | RumourLearned | None:
    """Return the event that begins the subject of the re-enactment, or None for the present."""
    if fault_id == PRESENT:
        return None
    faults = {event.id: event for event in events if isinstance(event, FaultBegan) and event.kind != "every"}
    rumors = [event for event in events if isinstance(event, RumourLearned) and event.node == event.origin]
    if rumors and rumors[-1].text != STARTUP_RUMOUR and not (faults or fault_id):
        return rumors[-1]
    if not (faults or fault_id) and any(isinstance(event, PlacesChanged) for event in events):
        return None
    if not faults:
        raise UsageError("this run has no fault to ask about")
    if fault_id and fault_id not in faults:
        raise UsageError(f"#{fault_id} is not a single fault of this run; the latest is #{max(faults)}")
    return faults[fault_id or max(faults)]


def _run_trials(
    run: LiveRun,
    commands: Sequence[LiveCommand],
    fault: Subject,
    load_trace: LoadTrace | None,
    on_progress: Callable[[str], None],
) -> Iterator[Trial]:
    """Yield attempts until one matches, or until more are not worth the wait."""
    windows = list_windows(run, commands, fault, find_policy(run, commands, fault.at_us))
    attempts = 0
    for window in windows:
        on_progress("reading the live run")
        setup = _build_setup(run, commands, fault, window, load_trace)
        has_reached_fault = False
        failed: list[Trial] = []
        for seed in range(_SEEDS):
            if seed == _SEEDS_BEFORE_LATER_START and not has_reached_fault and window is not windows[-1]:
                break
            attempts += 1
            on_progress(f"simulating, attempt {attempts}")
            trial = Trial(run, window, _with_seed(setup, seed))
            yield trial
            if trial.difference is None:
                return
            has_reached_fault |= trial.matches_until_us > fault.at_us
            failed.append(trial)
            if _is_search_stuck(failed):
                break
        if has_reached_fault:
            return


def _is_search_stuck(failed: Sequence[Trial]) -> bool:
    """Return whether further seeds of a window are unlikely to match, and would also keep the user waiting."""
    if len(failed) < _SAME_DIFFERENCES_MAX or sum(trial.steps for trial in failed) < _QUICK_SEARCH_STEPS:
        return False
    differences = set()
    for trial in failed[-_SAME_DIFFERENCES_MAX:]:
        assert trial.difference is not None, "the attempt has failed"
        simulated = trial.difference.simulated
        winner = "" if simulated is None else simulated.node
        differences.add((trial.difference.at_us, winner))
    return len(differences) == 1


def _with_seed(setup: Setup, seed: int) -> Setup:
    """The first attempt keeps every timer within the policy's range, which makes its explanations the clearest."""
    plan = setup.reenactment
    assert plan is not None
    slack_us = _TIMER_SLACK_HEARTBEATS * plan.start.policy.raft.heartbeat_us if seed else 0
    return replace(setup, seed=seed, reenactment=replace(plan, timer_slack_us=slack_us))


def _build_setup(
    run: LiveRun, commands: Sequence[LiveCommand], fault: Subject, window: Window, load_trace: LoadTrace | None
) -> Setup:
    start = find_start_state(run, commands, window)
    # Reading a trace is slower than simulating, so gossip is left to chance long after the fault has begun.
    traced_us = min(window.known_us, fault.at_us + estimate_quick_duration_us(start.policy, len(start.nodes)) // 2)
    gossip, timeouts = _read_trace(run, window._replace(known_us=traced_us), load_trace)
    zones = run.places_at(window.warm_us).zones
    lines = list_window_commands(run, commands, window, start.policy)
    origins = [
        LineOrigin(line.requested.canonical(), run.election_before(line.at_us).node, line.fault_id, line.startup_us)
        for line in lines
    ]
    plan = Reenactment(
        start_us=window.start_us,
        opens_at_us=min(fault.opens_at_us, window.end_us),
        steered_until_us=window.known_us,
        end_us=window.end_us,
        has_lab_clients=True,
        live=_find_live_outcome(run, commands, window),
        start=start,
        origins=tuple(origins),
        elections=find_election_cues(run, window, start.policy, timeouts),
        gossip=gossip,
    )
    setup = Setup(
        seed=0,
        nodes=len(start.nodes),
        steps=1,
        fault_kinds=(),
        schedule=(),
        injected_bugs=bugs_in(start.policy),
        clients=count_lab_clients(zones),
        uniform_environment=True,
        script=tuple(map(_format_line, lines)),
        keep_going=True,
        reenactment=plan,
        zones=zones,
    )
    check_setup(setup)
    return setup


def _find_live_outcome(run: LiveRun, commands: Sequence[LiveCommand], window: Window) -> LiveOutcome:
    elections = [each for each in run.elections if window.warm_us < each.at_us <= window.known_us]
    suspicions = run.find(SuspicionChanged, window.warm_us, window.known_us)
    service = run.find_service(window.warm_us, window.known_us)
    return LiveOutcome(
        older_faults=[each.fault_id for each in list_active_faults(commands, window.warm_us)],
        elections=[(each.at_us, each.node) for each in elections],
        terms=_list_terms(run, window),
        suspected_at_us=[each.at_us for each in suspicions if each.is_suspected],
        outages=None if service is None else _list_outages(service, window.known_us),
        slow_periods=[] if service is None else list(service.slow_periods),
        write_latencies=run.list_write_latencies(window.warm_us, window.known_us),
        is_service_final=run.is_service_final,
    )


def _list_terms(run: LiveRun, window: Window) -> list[tuple[Micros, int]]:
    terms = [(window.start_us, run.election_before(window.warm_us).term)]
    for role in run.find(RoleReported, window.warm_us, window.known_us):
        if role.term > terms[-1][1]:
            terms.append((role.at_us, role.term))
    return terms


def _list_outages(service: Service, known_us: Micros) -> list[tuple[Micros, Micros]]:
    """List the outages. One that has not ended lasts until the end of what is known, which marks it as unfinished."""
    outages: list[tuple[Micros, Micros]] = list(service.outages)
    if service.is_down:
        outages[-1] = (outages[-1][0], known_us)
    return outages


def _format_line(line: LiveCommand) -> str:
    """In a value or a rumor, a space before `#` would start a comment, so an underscore separates them."""
    return format_timed_command((line.at_us, line.command)).replace(" #", " _#")


def _read_trace(run: LiveRun, window: Window, load_trace: LoadTrace | None) -> tuple[GossipCues, list[Timeout]]:
    recorded = None
    if load_trace is not None:
        recorded = load_trace(run.to_host_time(window.start_us), run.to_host_time(window.known_us))
    if recorded is None:
        return GossipCues(), []
    reader = TraceReader(run, recorded, window)
    return reader.find_gossip_cues(), reader.list_timeouts()
