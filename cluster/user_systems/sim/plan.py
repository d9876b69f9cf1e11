"""`SweepPlan`, the user's options for a sweep, and the setup that each seed chooses from it.

Each seed has its own mix of faults, latency and load (swarm testing). A bug that needs a harsh network and a bug that
needs a calm one are therefore both found with the default options.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.dialect import LabKind
from cluster.commands.script import ScriptLine
from cluster.commands.verbs import list_random_kinds, select_verbs
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.lab.supervisor.profiles import USER_NODE_CLIENTS_MAX
from cluster.scripts.schedule import base_run_length_us, default_run_length_us
from cluster.sim.rng import SeededRng
from cluster.sim.setup import display_fault_kind
from cluster.sim.sweep.options import parse_fault_kinds
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.recovery import SIMULATED_RECOVERY_US
from cluster.user_systems.maelstrom.ordering import UNORDERED_FAULTS, check_ordered_verbs
from cluster.user_systems.nemesis import Nemesis
from cluster.user_systems.sim.explore.choices import Exploration
from cluster.user_systems.sim.explore.episodes import OUTAGE_KINDS, EpisodePlanner, list_trigger_kinds
from cluster.user_systems.sim.setup import (
    DURATION_MAX_US,
    PlannedOperation,
    ProgramSetup,
    check_setup,
    explain_unsupported,
)
from cluster.user_systems.targets import kind_of

# `all` omits power loss, which only a node that calls fsync survives.
FAULT_KINDS: Final = tuple(kind for kind in list_random_kinds(LabKind.MESSAGE_NODES) if kind != "power")
SERVER_KINDS: Final = list_random_kinds(LabKind.SERVERS)
# The other kinds need two nodes.
_MACHINE_KINDS: Final = select_verbs(lambda verb: verb.group != "network")
DEFAULT_DURATION_US: Final[Micros] = 20 * SECOND
OPERATIONS_MAX: Final = 100_000

_SERVICE_TIMEOUT_US: Micros = 60 * SECOND  # two attempts at an election of 30 s
_SERVICE_TIMEOUT_MAX_US: Micros = 600 * SECOND  # faults are planned for the whole wait, and a script has a size limit
_FAILOVERS_MAX_US: Micros = 240 * SECOND  # three such elections, with split votes and other faults between them
_RATES = (5, 10, 20, 40)  # operations per second
_LATENCIES = (
    (0, "constant"),
    (1 * MS, "exponential"),
    (5 * MS, "uniform"),
    (10 * MS, "constant"),
    (20 * MS, "exponential"),
    (50 * MS, "exponential"),
    (100 * MS, "exponential"),
)
_LOW_LATENCIES = _LATENCIES[1:5]
_STRIKE_SHARE = 0.7  # of the seeds
_STRIKE_DURATION_MIN_US: Micros = 10 * SECOND
_KINDS_REPLACED_BY_STRIKES = ("partition", "latency")
_FAULT_DURATIONS_MS = (500, 2_000, 5_000, 8_000)
_FAULT_GAPS_MS = (300, 1_000, 3_000)
_POWER_CYCLE_MS = 400
_PARTITION_CHANCE = 0.8  # only a partition leaves a node serving clients while it falls behind
# Short runs try more mixes, and long ones reach more states. High rates keep requests in flight when a fault strikes.
_EXPLORED_DURATIONS_S = (10, 10, 10, 15, 15, 30)
_EXPLORED_RATES = (10, 20, 40, 40, 100)
_EXPLORED_OPERATIONS_MAX = 1_000  # a long and busy run would take the time of ten others
_KIND_CHANCE = 0.5  # every mix is as likely, because one kind can keep another from finding its bug
_COSTLY_ACTION_CHANCE = 0.75  # in a file with milestones, of which the rarest usually need such an action
_MEMBER_ACTION_CHANCE = 0.15  # they need long calm stretches, which leave little time for anything else
_EPISODE_SHARES = {LabKind.SERVERS: 0.8, LabKind.MESSAGE_NODES: 0.3}  # strikes at messages already overlap
_POINT_SHARE = 0.6  # of those seeds; a server that always crashes in a rare step never shows what follows it
_TRIGGER_SHARE = 0.7  # of those seeds, for the same reason
_CATCH_UP_US: Micros = 3 * SECOND  # enough to reconnect and to transfer a snapshot
_BACKGROUND_SHARE = 0.3  # of those seeds; loss, clock faults and disk errors mostly slow the search


class SweepPlan(msgspec.Struct, frozen=True, kw_only=True):
    """What all seeds of a sweep share. Each seed chooses its own rate if `rate` is None."""

    nodes: tuple[NodeId, ...]
    clients: int
    options: UserNodeOptions
    duration_us: Micros
    is_adaptive: bool = False  # whether each run of servers can extend `duration_us`
    rate: float | None
    varies_latency: bool
    fault_kinds: tuple[str, ...]
    script: tuple[str, ...]
    numbers_repetitions: bool = True
    heals_by_listed_id: bool = True
    exploration: Exploration | None = None
    named_kinds: tuple[str, ...] = ()  # those of `fault_kinds` that the user chose, and so some seed must inject


def build_plan(
    options: UserNodeOptions,
    nodes: tuple[NodeId, ...],
    clients: int,
    *,
    rate: float | None = None,
    varies_latency: bool = True,
    duration_us: Micros | None = None,
    faults: str | None = None,
    script: Sequence[ScriptLine] = (),
    exploration: Exploration | None = None,
) -> SweepPlan:
    """Fill in the defaults, and raise `UsageError` if an option is invalid.

    Args:
        varies_latency: Whether each seed chooses a latency, instead of using that of `options`.
        faults: "all", "none" or a list such as "partition,crash". With a script, the default is "none".
        script: The result of `parse_commands`.
    """
    largest = exploration.find_largest_cluster(nodes) if exploration else nodes
    if faults is not None:
        kinds = _parse_faults(faults, options, largest)
    elif exploration and options.servers and not options.availability:
        kinds = (*_parse_faults("all", options, largest), *exploration.actions)
    else:
        # No node can respond while it is paused, so a pause would violate any availability requirement.
        defaults = _list_possible(list_random_kinds(kind_of(options.servers).lab_kind, only_defaults=True), largest)
        kinds = tuple(kind for kind in defaults if kind not in _MACHINE_KINDS or not options.availability)
    plan = SweepPlan(
        nodes=nodes,
        clients=clients,
        options=replace(
            options,
            command=(),
            python_path=b"",
            observes_recovery=True,
            recovery_min_us=max(options.recovery_min_us, SIMULATED_RECOVERY_US),
        ),
        duration_us=duration_us or (_choose_duration_us(script, rate) if script else DEFAULT_DURATION_US),
        # Longer faults would lower a correct system's availability.
        is_adaptive=bool(options.servers) and not (duration_us or script or options.availability),
        rate=rate if options.workload or (exploration and exploration.workloads) else 0,
        varies_latency=varies_latency,
        fault_kinds=() if script and faults is None else kinds,
        script=tuple(line.text for line in script),
        exploration=exploration,
        named_kinds=_select_named(faults, options, largest),
    )
    check_plan(plan)
    return plan


def _select_named(faults: str | None, options: UserNodeOptions, nodes: Sequence[NodeId]) -> tuple[str, ...]:
    words = [word for word in (faults or "").split(",") if word.strip() not in ("", "all")]
    return _parse_faults(",".join(words), options, nodes) if words else ()


def _choose_duration_us(script: Sequence[ScriptLine], rate: float | None) -> Micros:
    """Outlast the script's faults, unless that would exceed the limits of a simulated run."""
    length_us = default_run_length_us(script)
    fits = length_us <= DURATION_MAX_US and (rate or max(_RATES)) * length_us / SECOND <= OPERATIONS_MAX
    return length_us if fits else base_run_length_us(script)


def _list_possible(kinds: Sequence[str], nodes: Sequence[NodeId]) -> list[str]:
    return [kind for kind in kinds if len(nodes) > 1 or kind in _MACHINE_KINDS]


def list_possible_faults(plan: SweepPlan) -> list[str]:
    """Return the kinds of fault that `--faults` could have chosen."""
    kinds = _list_possible(list_random_kinds(kind_of(plan.options.servers).lab_kind), plan.nodes)
    return [kind for kind in kinds if not (plan.options.is_ordered and kind in UNORDERED_FAULTS)]


def _parse_faults(text: str, options: UserNodeOptions, nodes: Sequence[NodeId]) -> tuple[str, ...]:
    possible = _list_possible(SERVER_KINDS, nodes) if options.servers else FAULT_KINDS
    every_kind = [kind for kind in possible if not (options.is_ordered and kind in UNORDERED_FAULTS)]
    words = dict.fromkeys(map(str.strip, text.split(",")))
    actions = [word for word in words if word in kind_of(options.servers).actions]
    others = [word for word in words if word not in actions] or ["none"]
    return (*map(display_fault_kind, parse_fault_kinds(",".join(others), every_kind)), *actions)


def check_plan(plan: SweepPlan) -> None:
    """Raise `UsageError` if a plan is invalid."""
    check_setup(_build_empty_setup(plan, 0))
    file = plan.options.servers
    target = kind_of(file)
    known = (*list_random_kinds(target.lab_kind), *target.actions)
    for kind in plan.fault_kinds:
        if kind not in known:
            hint = did_you_mean(kind, known) or f" (choose from {', '.join(known)})"
            raise UsageError(f"--faults: {kind[:40]!r} is not a fault for {target.subject}{hint}")
        if kind in target.actions and (reason := explain_unsupported(model.Action((), name=kind), "", file)):
            raise UsageError(f"--faults: {reason}")
    if plan.exploration and not all(plan.exploration.params.values()):
        raise UsageError("an explored parameter has no values")
    if plan.exploration and not plan.duration_us:
        raise UsageError("an explored run must last longer than 0s")
    if plan.options.is_ordered:
        check_ordered_verbs(plan.fault_kinds)
    rate = max(_RATES) if plan.rate is None else plan.rate
    if not 0 <= rate * plan.duration_us / SECOND <= OPERATIONS_MAX:
        raise UsageError(f"a simulated run can have at most {OPERATIONS_MAX:,} operations; lower --rate or --for")


def _build_empty_setup(plan: SweepPlan, seed: int) -> ProgramSetup:
    return ProgramSetup(
        seed=seed,
        nodes=plan.nodes,
        clients=plan.clients,
        options=plan.options,
        duration_us=plan.duration_us,
        script=plan.script,
        numbers_repetitions=plan.numbers_repetitions,
        heals_by_listed_id=plan.heals_by_listed_id,
    )


def choose_setup(plan: SweepPlan, seed: int) -> ProgramSetup:
    """Return the setup of one seed. In most seeds, strikes replace the timed partitions and slow links."""
    if plan.exploration is not None:
        return _choose_explored_setup(narrow_plan(plan, seed), seed)
    if plan.options.servers is not None:
        return _choose_server_setup(plan, seed)
    setup = choose_timed_setup(plan, seed)
    rng = SeededRng(seed, "schedule")
    if not _allows_strikes(plan) or not rng.chance(_STRIKE_SHARE):
        return setup
    # Strikes follow the clients' progress, so a busy and fast cluster gets the most of them.
    if plan.rate is None:
        setup = choose_timed_setup(replace(plan, rate=max(_RATES)), seed)
    if plan.varies_latency:
        setup = replace(setup, options=_choose_latency(plan.options, _LOW_LATENCIES, rng))
    faults = _generate_faults(plan, SeededRng(seed, "faults"), omitted=_KINDS_REPLACED_BY_STRIKES)
    return replace(setup, faults=tuple(faults), strike_kinds=plan.fault_kinds)


def narrow_plan(plan: SweepPlan, seed: int) -> SweepPlan:
    """Return the plan in which all seeds have this seed's workload and parameters. Its own setup stays the same."""
    exploration, file = plan.exploration, plan.options.servers
    if exploration is None or file is None:
        return plan
    workload = SeededRng(seed, "workloads").choice(exploration.workloads or [plan.options.workload])
    params = {name: (SeededRng(seed, "param", name).choice(values),) for name, values in exploration.params.items()}
    for name, [value] in params.items():
        file = replace(file, servers=exploration.layouts.get(f"{name}={value}", file.servers))
    return replace(
        plan,
        nodes=file.nodes,
        options=replace(plan.options, workload=workload, servers=replace(file, workload=workload)),
        exploration=replace(exploration, workloads=(), params=params, layouts={}),
    )


def _choose_explored_setup(plan: SweepPlan, seed: int) -> ProgramSetup:
    exploration = plan.exploration
    assert exploration is not None
    rng = SeededRng(seed, "explore")
    plan = replace(plan, exploration=None, fault_kinds=_choose_kinds(plan, exploration, rng))
    if exploration.varies_duration:
        plan = replace(plan, duration_us=rng.choice(_EXPLORED_DURATIONS_S) * SECOND)
    if exploration.varies_clients:
        plan = replace(plan, clients=min(plan.clients * rng.choice((1, 2)), USER_NODE_CLIENTS_MAX))
    if plan.rate is None and plan.options.servers:
        rate = min(rng.choice(_EXPLORED_RATES), _EXPLORED_OPERATIONS_MAX * SECOND // plan.duration_us)
        plan = replace(plan, rate=max(rate, min(_RATES)))
    # Overlapping outages would lower a correct system's availability.
    if rng.chance(_EPISODE_SHARES[kind_of(plan.options.servers).lab_kind]) and not plan.options.availability:
        setup = _choose_episode_setup(plan, exploration, seed)
    else:
        cheap = tuple(kind for kind in plan.fault_kinds if kind not in exploration.costly_actions)
        setup = choose_setup(replace(plan, fault_kinds=cheap), seed)
    return replace(setup, is_explored=True, params={name: value for name, [value] in exploration.params.items()})


def _choose_kinds(plan: SweepPlan, exploration: Exploration, rng: SeededRng) -> tuple[str, ...]:
    """Return some of the plan's faults and actions, with an outage among them if possible."""
    chances = dict.fromkeys(exploration.member_actions, _MEMBER_ACTION_CHANCE if len(plan.nodes) > 1 else 0)
    if exploration.milestones:
        chances = dict.fromkeys(exploration.costly_actions, _COSTLY_ACTION_CHANCE) | chances
    chances["partition"] = _PARTITION_CHANCE
    possible = {*_list_possible(plan.fault_kinds, plan.nodes), *kind_of(plan.options.servers).actions}
    offered = [kind for kind in plan.fault_kinds if kind in possible]
    outage = rng.choice([kind for kind in offered if kind in OUTAGE_KINDS] or offered or [""])
    return tuple(kind for kind in offered if rng.chance(chances.get(kind, _KIND_CHANCE)) or kind == outage)


def _choose_episode_setup(plan: SweepPlan, exploration: Exploration, seed: int) -> ProgramSetup:
    rng = SeededRng(seed, "episodes")
    target = kind_of(plan.options.servers)
    # Such a run waits for a slow start, but not for failovers.
    wait_us = _find_service_timeout_us(plan) if plan.is_adaptive else 0
    horizon_us = min(plan.duration_us + wait_us, _find_horizon_us(plan))
    setup = choose_setup(replace(plan, fault_kinds=(), is_adaptive=False, duration_us=horizon_us), seed)
    planner = EpisodePlanner(plan.fault_kinds, plan.nodes, target, exploration, rng)
    timed = planner.plan(horizon_us // MS)
    if rng.chance(_BACKGROUND_SHARE) or not timed:
        others = tuple(kind for kind in plan.fault_kinds if kind not in (*OUTAGE_KINDS, *target.actions))
        timed += _time_faults(replace(plan, fault_kinds=others), rng)
    return replace(
        setup,
        duration_us=plan.duration_us,
        duration_max_us=horizon_us if wait_us else 0,
        service_timeout_us=wait_us,
        faults=tuple(_format_faults([each for each in timed if each[0] * MS < horizon_us])),
        point_kinds=plan.fault_kinds if target.servers and rng.chance(_POINT_SHARE) else (),
        trigger_kinds=list_trigger_kinds(plan.fault_kinds, target, exploration) if rng.chance(_TRIGGER_SHARE) else (),
        strikes_from_us=_choose_calm_us(planner.costly_end_ms * MS, rng) if exploration.milestones else 0,
    )


def _choose_calm_us(costly_end_us: Micros, rng: SeededRng) -> Micros:
    """Return how long strikes wait. They often keep a costly action from running, or a server from catching up."""
    return costly_end_us and rng.choice((0, *[costly_end_us, costly_end_us + _CATCH_UP_US] * 2))


def _choose_server_setup(plan: SweepPlan, seed: int) -> ProgramSetup:
    rng = SeededRng(seed, "schedule")
    if plan.varies_latency:  # a server's default timeouts assume a local network
        plan = replace(plan, options=_choose_latency(plan.options, _LATENCIES[:4], rng), varies_latency=False)
    if plan.rate is None:  # strikes wait for writes
        plan = replace(plan, rate=rng.choice(_RATES[1:]))
    setup = choose_timed_setup(plan, seed)
    if plan.is_adaptive:
        setup = replace(
            setup, duration_max_us=_find_horizon_us(plan), service_timeout_us=_find_service_timeout_us(plan)
        )
    possible = [kind for kind in _list_possible(plan.fault_kinds, plan.nodes) if kind in OUTAGE_KINDS]
    if not possible:
        return setup
    faults = _generate_faults(plan, SeededRng(seed, "faults"), omitted=OUTAGE_KINDS)
    kinds = [kind for kind in possible if rng.chance(0.7)] or possible  # a run has room for only a few strikes
    if kind_of(plan.options.servers).is_application:  # but for many faults at requests
        kinds = possible
    return replace(setup, faults=tuple(faults), strike_kinds=tuple(kinds), keeps_lock_files="power" in kinds)


def _find_service_timeout_us(plan: SweepPlan) -> Micros:
    return min(max(_SERVICE_TIMEOUT_US, plan.options.init_timeout_us), _SERVICE_TIMEOUT_MAX_US)


def _find_horizon_us(plan: SweepPlan) -> Micros:
    """Return the longest possible length of a run, up to which its operations and faults are planned."""
    if not plan.is_adaptive:
        return plan.duration_us
    return min(_find_service_timeout_us(plan) + _FAILOVERS_MAX_US, int(OPERATIONS_MAX / (plan.rate or 1)) * SECOND)


def _allows_strikes(plan: SweepPlan) -> bool:
    # Strikes leave no time without a fault, so a correct program could miss an availability target or an `expect`.
    if plan.options.availability or plan.script:
        return False
    # Strikes wait for acknowledged writes, so a short or quiet run could end without any fault.
    if plan.duration_us < _STRIKE_DURATION_MIN_US or (plan.rate is not None and plan.rate < min(_RATES)):
        return False
    return len(plan.nodes) > 1 and any(kind in plan.fault_kinds for kind in _KINDS_REPLACED_BY_STRIKES)


def _choose_latency(options: UserNodeOptions, choices: Sequence[tuple[Micros, str]], rng: SeededRng) -> UserNodeOptions:
    latency_us, distribution = rng.choice(choices)
    return replace(options, latency_us=latency_us, latency_distribution=distribution)


def choose_timed_setup(plan: SweepPlan, seed: int) -> ProgramSetup:
    """Return a setup in which all faults begin at random times."""
    options = plan.options
    if plan.varies_latency:
        options = _choose_latency(options, _LATENCIES, SeededRng(seed, "latency"))
    return replace(
        _build_empty_setup(plan, seed),
        options=options,
        stalls_threads=SeededRng(seed, "threads").chance(0.5),
        faults=tuple(_generate_faults(plan, SeededRng(seed, "faults"))),
        operations=tuple(_generate_operations(plan, SeededRng(seed, "operations"))),
    )


def _generate_operations(plan: SweepPlan, rng: SeededRng) -> Iterator[PlannedOperation]:
    rate = rng.choice(_RATES) if plan.rate is None else plan.rate
    # Races need concurrent requests, which a low rate rarely produces by itself.
    burst_max = rng.choice((1, 1, 3, 6))
    horizon_us = _find_horizon_us(plan)
    at_us = 0
    while rate:
        burst = rng.between(1, burst_max)
        at_us += 1 + int(2 * rng.random() * burst * SECOND / rate)
        for _ in range(burst):
            at_us += rng.between(1, 200) if burst > 1 else 0
            if at_us >= horizon_us:
                return
            yield PlannedOperation(at_us, rng.randrange(plan.clients), rng.randrange(1 << 30))


def _generate_faults(plan: SweepPlan, rng: SeededRng, omitted: Sequence[str] = ()) -> list[str]:
    return _format_faults(_time_faults(plan, rng, omitted))


def _format_faults(timed: Sequence[tuple[int, str]]) -> list[str]:
    return [f"at {at_ms / 1000:.3f} {command}" for at_ms, command in sorted(timed)]


def _time_faults(plan: SweepPlan, rng: SeededRng, omitted: Sequence[str] = ()) -> list[tuple[int, str]]:
    """Return the faults with their times in ms. Each kind has its own sequence, so kinds can overlap."""
    possible = [
        kind
        for kind in _list_possible(plan.fault_kinds, plan.nodes)
        if kind in list_random_kinds(LabKind.MESSAGE_NODES) + SERVER_KINDS
    ]
    kinds = [kind for kind in possible if rng.chance(_PARTITION_CHANCE if kind == "partition" else 0.3)]
    timed: list[tuple[int, str]] = []
    duration_ms = plan.duration_us // MS
    for kind in kinds or ([rng.choice(possible)] if possible else []):
        if kind in omitted:
            continue
        typical_ms = min(rng.choice(_FAULT_DURATIONS_MS), duration_ms // 2 + 1)
        gap_ms = rng.choice(_FAULT_GAPS_MS) * (1 if kind == "partition" else 3)
        sequence = _generate_commands(kind, plan, rng)
        if kind == "power":
            typical_ms = min(typical_ms, _POWER_CYCLE_MS)
        at_ms = rng.between(0, duration_ms // 3)
        while at_ms < _find_horizon_us(plan) // MS:
            length_ms = rng.between(typical_ms // 2 + 1, typical_ms * 3 // 2)
            timed += [(at_ms, f"{command} for {length_ms}ms") for command in next(sequence)]
            # A bad recovery, such as one that leaves a torn record in a log, shows only at the next restart.
            repeats_soon = kind == "power" and rng.chance(0.5)
            at_ms += length_ms + rng.between(1, 2 * (_POWER_CYCLE_MS if repeats_soon else gap_ms))
    return [*timed, *_generate_actions(plan, rng)]


def _generate_actions(plan: SweepPlan, rng: SeededRng) -> Iterator[tuple[int, str]]:
    """Yield one action after another, with its time in ms. Every seed has some, because the user has named them."""
    target = kind_of(plan.options.servers)
    if not (names := [kind for kind in target.omit_undos(plan.fault_kinds) if kind in target.actions]):
        return
    at_ms = rng.between(0, plan.duration_us // MS // 3)
    while at_ms < _find_horizon_us(plan) // MS:
        name, length_ms = rng.choice(names), rng.choice(_FAULT_DURATIONS_MS)
        yield at_ms, target.add_duration(f"action {name} {rng.choice(target.list_owners(name))}", length_ms)
        at_ms += length_ms + rng.choice(_FAULT_GAPS_MS)


def _generate_commands(kind: str, plan: SweepPlan, rng: SeededRng) -> Iterator[list[str]]:
    """Yield the commands of one fault after another."""
    nemesis = Nemesis(("partition",), plan.nodes, rng)
    leader = "leader" if kind_of(plan.options.servers).can_find_leader else "any"
    isolates_leaders = rng.chance(0.25)
    while True:
        node = rng.choice((leader, "any"))
        links = rng.choice((node, "all"))
        match kind:
            case "partition":
                yield ["isolate leader"] if isolates_leaders else nemesis.next_fault("leader")
            case "latency":
                delay_ms = rng.choice((20, 100, 400))
                yield [f"latency {links} {delay_ms}ms ±{delay_ms}ms"]
            case "pause" | "crash":
                yield [f"{kind} {node}"]
            case "power":
                yield [f"power {links}"]
            case "skew":  # from a step by NTP to more than a usual lease
                yield [f"skew {node} {rng.choice('+-')}{rng.choice((200, 5_000, 120_000))}ms"]
            case "drift":
                yield [f"drift {node} {rng.choice((0.5, 0.9, 1.1, 2))}"]
            case "disk":
                yield [f"disk {node} {rng.choice(('slow 50ms', 'slow 500ms', 'hang', 'fail', 'full'))}"]
            case _:
                yield [f"{kind} {links} {rng.choice((5, 20, 50))}%"]
