"""`StagedRun`: a branch that moves only when its owner advances it, and takes actions between any two steps.

Invariants:
- An action takes no simulated time. A command is a step of its own, so no other event shares its step.
- The same setup and the same actions at the same steps give the same run. A fork relies on that.
- Queries, such as the debugger's, never advance the run.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from heapq import heappush
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.roster import resolve_one
from cluster.commands.settings import SAFEGUARDS, bugs_in
from cluster.commands.zones import Zones
from cluster.core.effects import START_TIMER, OperatorCommand
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import Micros
from cluster.debugger.debug_commands import DelayMessage, Drop, LabCommand
from cluster.scripts.preconditions import check_transfer
from cluster.sim.branches.branch import RECORDED_STEPS_MAX, Branch
from cluster.sim.faults.commands import USER_ISSUER
from cluster.sim.machines.network import Link
from cluster.sim.scripting.expectations import OpenExpectations
from cluster.sim.scripting.overrides import apply_step_action
from cluster.sim.scripting.script_commands import execute_immediate
from cluster.sim.setup import StagedSetup
from cluster.sim.workload.script_clients import StagedClient, to_client_operation
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.command_outcome import AlreadySatisfied
from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.tracing.turns import SentMessage
from cluster.telemetry.view import EMPTY, ClusterView

_BEFORE_ALL_CALLBACKS: Final = 0  # the ids of other callbacks start at 1


class Request(NamedTuple):
    """A client's request to `target`, which is a node or a role."""

    command: model.Put | model.Get
    target: str = "leader"


class _Alarm(NamedTuple):
    """Schedules an empty step, so that the run can stop at an exact time."""

    delay_us: Micros


class _StateCheck(NamedTuple):
    """A call of `check_states`."""


class StartTimers(NamedTuple):
    """Turns `election_timers` on, without the restart that `set` needs."""


Action = LabCommand | Request | Drop | DelayMessage | StartTimers
StepListener = Callable[["StagedRun"], None]  # it may raise an exception to abandon the run


class StagedRun(Branch):
    """A run at its step 0. A method that raises `UsageError` leaves it unusable, so act on a fork."""

    setup: StagedSetup

    def __init__(self, setup: StagedSetup, on_step: StepListener | None = None) -> None:
        self._on_step = on_step
        self._events: list[Event | HistoryLine] = []
        self._view = EMPTY  # without `_events`, which are folded in only on demand
        self._actions: list[tuple[int, Action | _Alarm | _StateCheck]] = []  # each with the step that it followed
        super().__init__("a", setup, run_listener=self._events.append)
        self._world = self._stepped_run.world
        self._world.housekeeper.stopped = True

    @property
    def over(self) -> bool:
        return True

    @property
    def has_failed(self) -> bool:
        """Whether a violation has made it impossible for a node to continue."""
        return self._stepped_run.is_finished

    @property
    def now_us(self) -> Micros:
        return self._world.now

    def fork(self, step: int, on_step: StepListener | None = None) -> StagedRun:
        """Return a copy that ends at `step`. The messages that were dropped or delayed by then remain so."""
        copy = StagedRun(self.setup, on_step)
        for after_step, action in self._actions:
            if after_step + isinstance(action, LabCommand | Request | StartTimers) <= step:
                copy._advance(after_step - copy.steps_available)
                copy.act(action)
        copy._advance(step - copy.steps_available)
        return copy

    def check_states(self) -> None:
        """Pass the nodes' current states to the checkers and to the view, which otherwise sample them periodically."""
        if not self.has_failed:
            self.act(_StateCheck())

    def read_view(self) -> ClusterView:
        """Return the cluster as the dashboard would show it."""
        for event in self._events:
            if not isinstance(event, HistoryLine):
                self._view = fold(self._view, event)
        self._events.clear()
        return self._view

    def list_in_flight(self) -> Iterator[SentMessage]:
        """Yield the messages that are on their way, and have not been dropped."""
        for _, number, callback, _ in sorted(self._world.callback_queue, key=lambda entry: entry[1]):
            link = getattr(callback, "__self__", None)
            if isinstance(link, Link) and callback != link.lose and (message := self.trace.find_message(number)):
                yield message.sent

    def list_drops(self) -> tuple[tuple[int, int], ...]:
        """Return the step and the id of each dropped message. The trace has its loss only when the message is due."""
        return tuple((step, action.message_id) for step, action in self._actions if isinstance(action, Drop))

    # ---- time -------------------------------------------------------------------------------------------------------

    def run_for(self, duration_us: Micros) -> Iterator[int]:
        """Run one step per iteration and yield its number, until exactly `duration_us` has passed or a node fails."""
        end_us = self.now_us + duration_us
        self.act(_Alarm(duration_us))
        while not self.has_failed and self._world.callback_queue[0][0] <= end_us:
            self._advance(1)
            yield self.steps_available

    def _advance(self, steps: int) -> None:
        if self.steps_available + steps >= RECORDED_STEPS_MAX:
            raise UsageError(f"the simulation has reached its limit of {RECORDED_STEPS_MAX:,} events")
        for _ in range(steps):
            self._stepped_run.advance(1)
            self._record_violations()
            if self._on_step is not None:
                self._on_step(self)

    def _record_violations(self) -> None:
        self._stepped_run.record_deferred_violations()
        self._turn_recorder.flush()

    # ---- actions ----------------------------------------------------------------------------------------------------

    def act(self, action: Action | _Alarm | _StateCheck) -> None:
        """Apply an action now. Raise `UsageError` if the cluster's state does not allow it."""
        world = self._world
        if self.has_failed:
            check = display_check(self._stepped_run.violations[-1][1].check_name)
            raise UsageError(f"the simulation cannot continue, because a node has failed its own check: {check}")
        self._actions.append((self.steps_available, action))
        if isinstance(action, _Alarm):
            world.call_later(action.delay_us, lambda _: None, None)
        elif isinstance(action, _StateCheck):
            world.checker.check_all_states(world.hosts.values())
            self._record_violations()
        elif isinstance(action, Drop | DelayMessage):
            apply_step_action(world, action)
        else:
            callbacks: dict[type, Callable[..., None]] = {Request: self._send_request, StartTimers: self._start_timers}
            callback = callbacks.get(type(action), self._execute)
            heappush(world.callback_queue, (world.now, _BEFORE_ALL_CALLBACKS, callback, action))
            self._advance(1)

    def _execute(self, action: LabCommand) -> None:
        world = self._world
        command = action.command
        roster = world.roster()
        with suppress(AlreadySatisfied):
            if isinstance(command, model.Transfer):  # the leader knows the current voters
                check_transfer(command.resolved(roster), replace(roster, voters=roster.nodes))
            execute_immediate(world, command, roster, USER_ISSUER, OpenExpectations(world, lambda: EMPTY))

    def _start_timers(self, _: StartTimers) -> None:
        self._world.tuner.set(model.SetSetting("election_timers", "on"))
        for host in self._world.hosts.values():
            replica = host.replica
            if replica is not None and not (replica.raft and replica.raft.state.policy.election_timers):
                host.deliver(OperatorCommand(START_TIMER, ""))

    def _send_request(self, request: Request) -> None:
        roster = self._world.roster()
        node = resolve_one(request.target, roster)
        if node in roster.down:
            raise UsageError(f"a request goes to one running node, which {request.target} is not")
        StagedClient(self._world, node).send_operation(to_client_operation(request.command))


def start_staged_run(
    seed: int, nodes: int, voters: int, policy: Policy, zones: Zones, on_step: StepListener | None = None
) -> StagedRun:
    setup = StagedSetup(
        seed=seed,
        nodes=nodes,
        voter_count=voters,
        policy=policy,
        zones=zones,
        injected_bugs=tuple(bug for bug in bugs_in(policy) if bug not in SAFEGUARDS),
        steps=RECORDED_STEPS_MAX,
        schedule=(),
        uniform_environment=True,
        keep_going=True,
    )
    return StagedRun(setup, on_step)
