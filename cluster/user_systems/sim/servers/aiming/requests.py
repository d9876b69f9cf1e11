"""Follows the requests of a simulated application, and strikes between a request and its response.

A fault at a random time rarely falls there, where a lock is held or a commit is not yet known. Every shape of request
(see `cluster.user_systems.decoding`) gets its turn, so polling cannot crowd out a rare `COMMIT`.

Invariant: each random strike becomes a line such as `at 1.2 crash n2 for 80ms after "COMMIT"` in the outcome's setup,
which gives the same run. The line still finds its request after shrinking has moved that a little.
"""

from collections.abc import Callable
from functools import partial
from typing import Final

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.script import ScriptLine
from cluster.commands.targets import CLIENT
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.scripts.schedule import Execution, executed_command
from cluster.server_file.model import ServerFile
from cluster.server_file.tokens import add_parts
from cluster.sim.rng import SeededRng
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, CrashObserved
from cluster.telemetry.events import Event, FaultBegan, FaultEnded
from cluster.user_systems.application.aims import WRITES_MAX, Aim, Aims, Inject, Strike
from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.patterns import Pattern, Write
from cluster.user_systems.application.requests import Exchange, RequestLog
from cluster.user_systems.checking.idle_faults import IdleFaults
from cluster.user_systems.sim.run.commands import CommandRunner
from cluster.user_systems.sim.run.outcome import MISSED_POINT_NOTE
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker, find_warm_up_us
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.servers.networking.tcp import Endpoint
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines
from cluster.user_systems.targets import kind_of

# The verb that each kind of random fault contributes. A partition that begins during a request loses its response too.
_VERBS: Final = {"pause": "pause", "crash": "crash", "partition": "lose-response"}
# A library sends many shapes only when it starts. Waiting for several at once wastes less of a run on those.
_SHAPES_PER_CANDIDATE: Final = 5
_PATIENCE_US: Final[Micros] = SECOND  # for the chosen shapes, which may never come again
_LEAD_MAX_US: Final[Micros] = SECOND  # how much sooner a request can come in a shrunk run
_FRUITFUL_CHANCE: Final = 0.9  # of waiting for a poll that finds work; an empty one only tests the reconnection
_CRASH_MS: Final = (100, 600)
_PAUSES_MS: Final = (1_500, 3_000, 6_000)  # longer than the usual request timeouts, and than short leases
# Just over the usual leases of 30 s, 1 and 2 minutes. Such a pause makes a run several times as costly, so each run
# has at most one, and the longer ones are rare. It comes first: after a crash, all workers may only poll for a lock.
_LONG_PAUSES_MS: Final = (0, 35_000, 35_000, 35_000, 35_000, 35_000, 70_000, 130_000)
PAUSE_LENGTHS_US: Final = tuple(sorted({each * MS for each in (*_PAUSES_MS, *_LONG_PAUSES_MS) if each}))
_AFTER_LONG_PAUSE_US: Final[Micros] = 8 * SECOND  # extends the run further, for the quick faults
_REST_MS: Final = (100, 600)  # mostly shorter than the rest of the other strikes, which last far longer


class _Aimer:
    """Chooses the random faults of one run. Times are on the setup's scale."""

    def __init__(self, setup: ProgramSetup) -> None:
        self._rng = SeededRng(setup.seed, "requests")
        self.verbs = [_VERBS[kind] for kind in setup.point_kinds or setup.strike_kinds if kind in _VERBS]
        self._horizon_us = setup.duration_max_us or setup.duration_us
        self._long_pause_us = self._rng.choice(_LONG_PAUSES_MS) * MS
        self._turns: dict[str, int] = {}  # how often each label was chosen
        self._labels: list[str] = []  # the first of these to be sent is struck
        self._choose_at_us: Micros = find_warm_up_us(setup)

    def record(self, label: str) -> None:
        if len(self._turns) < WRITES_MAX:
            self._turns.setdefault(label, 0)

    def wants_long_pause(self, now_us: Micros) -> bool:
        return bool(self._long_pause_us) and now_us < self._horizon_us - self._long_pause_us

    def choose_pattern(self, label: str, *, is_poll: bool) -> Pattern:
        return Pattern(label, needs_data=is_poll and self._rng.chance(_FRUITFUL_CHANCE))

    def choose_fault(self, label: str, verbs: list[str], now_us: Micros) -> tuple[str, Micros] | None:
        """Return the verb and the length of the fault that follows this request, if any."""
        if now_us >= self._choose_at_us:
            labels = self._rng.sample(list(self._turns), len(self._turns))
            labels.sort(key=self._turns.__getitem__)
            self._labels = labels[: 1 + len(labels) // _SHAPES_PER_CANDIDATE]
            self._choose_at_us = now_us + _PATIENCE_US
            for each in self._labels:
                self._turns[each] += 1
        if label not in self._labels:
            return None
        if self.wants_long_pause(now_us) and "pause" in verbs:
            verb, length_us, self._long_pause_us = "pause", self._long_pause_us, 0
        elif (verb := self._rng.choice(verbs)) == "pause":
            length_us = self._rng.choice(_PAUSES_MS) * MS
        else:
            length_us = self._rng.between(*_CRASH_MS) * MS if verb == "crash" else 0
        for each in self._labels:
            self._turns[each] -= each != label  # the others have not had their turn
        self._labels = []
        self._choose_at_us = now_us + length_us + self._rng.between(*_REST_MS) * MS
        return verb, length_us


class RequestStriker:
    """Create it before the servers start. Call `begin` and `stop` around the workload, and `end_turn` after a turn.

    Args:
        file: The whole file. The setup has only its outline, without the secrets.
        may_strike: Returns whether a random fault may now strike a server.
        report: Receives the point of each fault. Without it, no request is recorded.

    Attributes:
        spared_us: How much sooner than planned the delays have ended, because their callers stopped waiting.
    """

    def __init__(
        self,
        setup: ProgramSetup,
        file: ServerFile,
        engine: ServerEngine,
        fleet: ServerFleet,
        commands: CommandRunner[ServerStriker],
        aims: Aims,
        may_strike: Callable[[NodeId], bool],
        report: Callable[[CrashObserved], None] | None,
    ) -> None:
        self._setup = setup
        self._fleet = fleet
        self._commands = commands
        self._aims = aims
        self._loop = engine.loop
        self._clock = engine.loop.clock
        self._may_strike = may_strike
        self._report = report
        self._kind = kind_of(file)
        self._aimer = _Aimer(setup)
        self._began_us: Micros | None = None
        self._pause: tuple[Strike, Inject] | None = None
        self._delays: dict[int, Endpoint] = {}  # the caller's end, by the ID of the `delay-response`
        self.spared_us: Micros = 0
        self._chosen: list[ScriptLine] = []
        self.log = RequestLog(
            engine.tally,
            aims,
            is_recording=report is not None,
            keeps_values=file.keeps_request_values,
            passwords=_list_request_secrets(file, setup),
        )
        if file.is_application:
            engine.network.on_connect = self._count_responses
            fleet.on_connect = self._follow

    def begin(self) -> None:
        self._began_us = self._clock.lab_us

    def handle_event(self, event: Event) -> None:
        if isinstance(event, FaultBegan | FaultEnded):
            self.log.tally.handle_fault(event)
        if isinstance(event, FaultEnded) and event.id in self._delays:
            self._loop.call_soon(self._delays.pop(event.id).release_response)

    def end_turn(self) -> None:
        """Pause a program that has sent its request in this turn, and end the delays for which nobody waits."""
        if self._pause is not None:
            pause, self._pause = self._pause, None
            self._aims.strike(*pause)
        if self._delays:
            self._end_abandoned_delays()

    def _end_abandoned_delays(self) -> None:
        faults = self._commands.faults
        for fault_id, endpoint in list(self._delays.items()):
            if endpoint.receiver is None:
                [fault] = faults.table.find(fault_id)
                self.spared_us += fault.until_us - self._clock.lab_us
                faults.end([fault], "done")

    def _inject(self, endpoint: Endpoint, strike: Strike) -> bool:
        node = strike.exchange.attempt.route.source
        fault_id = self._commands.faults.table.next_id
        has_begun = self._commands.strike(strike.aim, node)
        if has_begun and strike.aim.delays_response:
            self._delays[fault_id] = endpoint
        if has_begun and self._report is not None:
            point = strike.write.describe_point()
            self._report(CrashObserved(self._clock.lab_us, node, point, request=strike.exchange.id))
        return has_begun

    def stop(self, idle_faults: IdleFaults) -> None:
        """Give up the faults that still wait, and report the script's lines that have never struck."""
        self._began_us = None
        for aim, aimed in list(self._commands.aimed.items()):
            miss = self._aims.explain_miss(aim)
            if aimed.execution.is_random and aimed.execution.line not in self._chosen:
                self._fleet.notes.setdefault(MISSED_POINT_NOTE, f"'{aimed.command.verb}' never struck: {miss}")
            self._commands.give_up(aim, miss)
        for result in self._commands.results.snapshot():
            command = executed_command(result.line.command)
            if isinstance(command, model.Aimable) and result.overall.outcome is CommandOutcome.CANCELLED:
                idle_faults.record_aimed(command.canonical(), result.overall.detail)

    def resolve_setup(self, setup: ProgramSetup) -> ProgramSetup:
        """Return `setup` with the strikes so far."""
        if not self._chosen:
            return setup
        lines = sorted([*parse_lines(setup, setup.faults), *self._chosen], key=lambda line: line.at_us)
        return replace(setup, faults=tuple(line.text for line in lines))

    def _count_responses(self, endpoint: Endpoint) -> None:
        """Count the work of the workload's clients, and of a program that calls itself. No fault is aimed at those."""
        if endpoint.machine == CLIENT:
            endpoint.reader = self.log.open_undecoded(Route(ALL_CLIENTS, endpoint.remote))
        elif endpoint.machine in self._setup.nodes:
            endpoint.reader = self.log.open_undecoded(Route(endpoint.machine, endpoint.remote))

    def _follow(self, endpoint: Endpoint) -> None:
        """Decode a connection from one program to another, instead."""
        route = Route(endpoint.machine, endpoint.remote)
        if route.target != route.source and route.target in self._setup.nodes:
            endpoint.reader = self.log.open(route, partial(self._visit, endpoint))

    def _visit(self, endpoint: Endpoint, write: Write, exchanges: list[Exchange]) -> None:
        node = endpoint.machine
        program = self._fleet.find_program(node)
        is_stopping = program is None or program.has_exited or self._fleet.machines[node].is_struck
        if self._began_us is None or self._pause is not None or is_stopping:
            return
        now_us = self._clock.lab_us - self._began_us
        last = exchanges[-1]
        aim = self._aims.find(node, write, last.point) or self._choose(node, write, last, now_us)
        inject = partial(self._inject, endpoint)
        if aim and (strike := self._aims.prepare(aim, write, exchanges, inject)):
            if aim.loses_request or last.is_answered_early:  # the latter is not found in its caller's turn
                self._aims.strike(strike, inject)
            else:
                self._pause = strike, inject
        self._aims.record(node, write, now_us)

    def _choose(self, node: NodeId, write: Write, last: Exchange, now_us: Micros) -> Aim | None:
        verbs = [verb for verb in self._aimer.verbs if verb == "lose-response" or node not in self._kind.drivers]
        if not verbs or not self._fleet.is_ready(node):
            return None
        label = write.label
        self._aimer.record(label)
        if "pause" in verbs and self._aimer.wants_long_pause(now_us):  # the other strikes wait for it
            self._commands.striker.rest_after(now_us + _PATIENCE_US)
        if not self._may_strike(node) or not (fault := self._aimer.choose_fault(label, verbs, now_us)):
            return None
        verb, for_us = fault
        if verb == "crash" and node in self._commands.striker.list_suspects():
            return None
        pattern = self._aimer.choose_pattern(label, is_poll=last.attempt.is_poll)
        # The line must begin to wait after the previous request that it would match.
        previous_us = self._aims.find_last_match_us(node, pattern)
        if previous_us == now_us:
            return None
        at_us = now_us - min((now_us - previous_us) // 2, _LEAD_MAX_US)
        command = _build_command(verb, node, for_us, pattern)
        line = ScriptLine(0, at_us, command)
        self._commands.striker.rest_after(now_us + for_us)
        if for_us > self._setup.duration_us:  # a long pause extends the run, which would otherwise cut it short
            self._commands.striker.pacer.await_rejoin(now_us + for_us + _AFTER_LONG_PAUSE_US)
        self._chosen.append(line)
        return self._commands.arm(command, Execution(at_us, 0, line, is_random=True))


def _build_command(verb: str, node: NodeId, for_us: Micros, pattern: Pattern) -> model.Aimable:
    if verb == "lose-response":
        return model.LoseResponse((node,), after=pattern.format())
    fault_type = model.Pause if verb == "pause" else model.Crash
    return fault_type((node,), for_us=for_us, after=pattern.format())


def _list_request_secrets(file: ServerFile, setup: ProgramSetup) -> tuple[str, ...]:
    """Return what the decoders mask. An older repro's faults name the shapes that its own release has left."""
    kind = kind_of(file)
    if setup.masked_in_shapes == "secrets":
        return add_parts(kind.list_secrets())
    unmasked = kind.list_tokens() if setup.has_tokens_in_shapes else ()
    return tuple(secret for secret in kind.list_private_values() if secret not in unmasked)
