"""`Striker`: injects *strikes*, which are random faults that the nodes' own messages trigger.

A fault at a random time rarely hits the few milliseconds in which a protocol is vulnerable. Strikes aim at two moments:

- A *round* ends when the nodes have acknowledged a few writes. The busiest node, which is usually the leader, is then
  cut off, and the previous round's target returns with its stale state. Because a round needs progress, the rounds
  adapt to the program's timeouts.
- A message is *rare* if its sender has sent none of its type for a while, as in an election. If the sender reports
  that it is a candidate, a strike can also split the vote.

Invariants:
- Each strike is recorded as a timed fault, and a setup with these faults gives the same run. Shrinking and repros
  therefore do not depend on this module.
- A strike uses only the kinds of fault in `setup.strike_kinds`.

Check any change with `faultline bench search`.
"""

from bisect import insort
from collections import deque
from collections.abc import Callable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.script import ScriptLine
from cluster.commands.targets import is_client_name
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.sim.rng import SeededRng
from cluster.user_systems.protocol.message import Message
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines

FIRST_ROUND_WRITES = 6  # so that the run is not vacuous
_ROUND_WRITES = (1, 1, 1, 2, 4, 12)
_ROUND_MIN_US: Micros = 500 * MS
_ROUNDS_MAX = 200
_RARE_AFTER_US: Micros = SECOND
_RARE_STRIKES_PER_ROUND = 2
_SPLIT_VOTE_CHANCE = 0.3
_RECENT_SENDERS = 12
# Nodes may already have received messages in the current microsecond, so a replay could not start most faults in it.
_NEXT_STEP_US: Micros = 1


class _Tactic(NamedTuple):
    """A way to strike, and the kinds of fault that it uses."""

    name: str
    kinds: tuple[str, ...]
    needs_peer_message: bool = True


_HOLD_AND_ISOLATE = _Tactic("hold_and_isolate", ("latency", "partition"))
_ROUND_TACTICS = (
    _Tactic("partition", ("partition",), needs_peer_message=False),
    _HOLD_AND_ISOLATE,
    _HOLD_AND_ISOLATE,  # twice as likely: timed faults almost never produce it
    _Tactic("slow_sender", ("latency",)),
    _Tactic("late_copies", ("dup", "latency")),
    _Tactic("restart", ("crash",), needs_peer_message=False),
)
_SPLIT_VOTE = _Tactic("split_vote", ("latency",))
_RARE_TACTICS = (
    _Tactic("hold", ("latency",)),
    _Tactic("slow_receiver", ("latency",)),
)


class _Strike(NamedTuple):
    line: ScriptLine
    is_exclusive: bool  # it lasts only until the next exclusive strike


class StrikeQueue:
    """Begins and records the strikes of a subclass. Call `advance` at `next_due_us`. Times are on the setup's scale.

    Args:
        inject: Begins a fault, and returns its ID.
        end_early: Ends the fault with this ID, if it is still active.
    """

    def __init__(
        self, setup: ProgramSetup, inject: Callable[[ScriptLine], int], end_early: Callable[[int], None]
    ) -> None:
        self._setup = setup
        self._inject = inject
        self._end_early = end_early
        self._rng = SeededRng(setup.seed, "strikes")
        self._now_us: Micros = 0
        self._pending: list[_Strike] = []
        self._lines: list[ScriptLine] = []
        self._exclusive: tuple[int, int] | None = None  # the fault's ID, and its index in `_lines`
        self.find_leader: Callable[[], NodeId | None] = lambda: None  # for a leader that the roster does not know

    def admit_fault(self, line: ScriptLine) -> bool:
        """Return whether to inject one of the setup's timed faults, which is due."""
        return True

    def resolve_setup(self) -> ProgramSetup:
        """Return the setup with the strikes so far as timed faults."""
        setup = self._setup
        if not setup.strike_kinds:
            return setup
        lines = sorted([*parse_lines(setup, setup.faults), *self._lines], key=lambda line: line.at_us)
        return replace(setup, faults=tuple(line.text for line in lines), strike_kinds=())

    @property
    def next_due_us(self) -> Micros | None:
        return self._pending[0].line.at_us if self._pending else None

    def advance(self, now_us: Micros) -> None:
        while self._pending and self._pending[0].line.at_us <= now_us:
            strike = self._pending.pop(0)
            if strike.is_exclusive:
                self._end_exclusive(now_us)
            fault_id = self._inject(strike.line)
            if strike.is_exclusive:
                self._exclusive = (fault_id, len(self._lines))
            self._lines.append(strike.line)

    def _end_exclusive(self, now_us: Micros) -> None:
        if self._exclusive is not None:
            fault_id, index = self._exclusive
            self._end_early(fault_id)
            self._lines[index] = shorten_fault(self._lines[index], now_us)

    def _schedule(self, after_us: Micros, command: str, *, is_exclusive: bool = False) -> None:
        [line] = parse_lines(self._setup, [f"at {(self._now_us + after_us) / SECOND:.6f} {command}"])
        insort(self._pending, _Strike(line, is_exclusive), key=lambda strike: strike.line.at_us)


class Striker(StrikeQueue):
    """Call `observe` before each message is sent. `is_candidate` returns whether a node has reported that role."""

    def __init__(
        self,
        setup: ProgramSetup,
        inject: Callable[[ScriptLine], int],
        end_early: Callable[[int], None],
        is_candidate: Callable[[NodeId], bool] = lambda _: False,
    ) -> None:
        super().__init__(setup, inject, end_early)
        self._is_candidate = is_candidate
        self._round_tactics = self._list_allowed(_ROUND_TACTICS)
        self._rare_tactics = self._list_allowed(_RARE_TACTICS)
        self._rare_chance = self._rng.choice((0, 0.15, 0.4)) if self._rare_tactics else 0
        self._type_sent_us: dict[tuple[NodeId, str], Micros] = {}
        self._node_sent_us: dict[NodeId, Micros] = {}
        self._senders: deque[NodeId] = deque(maxlen=_RECENT_SENDERS)
        self._target = ""
        self._target_until_us: Micros = 0
        self._round_start_us: Micros = 0
        self._writes_left = FIRST_ROUND_WRITES
        self._rare_strikes_left = _RARE_STRIKES_PER_ROUND
        self._tactic: _Tactic | None = None  # set once the round can end

    def _list_allowed(self, tactics: Sequence[_Tactic]) -> list[_Tactic]:
        return [tactic for tactic in tactics if set(tactic.kinds) <= set(self._setup.strike_kinds)]

    # ---- triggers ---------------------------------------------------------------------------------------------------

    def observe(self, message: Message, now_us: Micros, *, answers_read: bool = False) -> None:
        sender = message.sender
        if sender not in self._setup.nodes:
            return
        self._now_us = now_us
        is_to_peer = message.dest in self._setup.nodes and message.dest != sender
        # In a replay, a fault that begins now also applies to what the node has already sent in this microsecond.
        is_first = self._node_sent_us.get(sender, 0) < now_us
        is_rare = is_to_peer and self._record_peer_message(message)
        if sender == self._target and now_us < self._target_until_us:
            return
        self._senders.append(sender)
        if is_client_name(message.dest) and message.type not in ("read_ok", "error") and not answers_read:
            self._count_write()
        if not is_first:
            return
        tactic = self._tactic
        if tactic and (is_to_peer or not tactic.needs_peer_message) and sender == self._find_busiest():
            self._begin_round()
            self._strike(tactic, message)
        elif is_rare and self._rare_strikes_left and self._should_split_vote(sender):
            self._rare_strikes_left -= 1
            self._strike(_SPLIT_VOTE, message)
        elif is_rare and self._rare_strikes_left and self._rng.chance(self._rare_chance):
            self._rare_strikes_left -= 1
            self._strike(self._rng.choice(self._rare_tactics), message)

    def _should_split_vote(self, sender: NodeId) -> bool:
        is_possible = len(self._setup.nodes) > 2 and self._is_candidate(sender) and self._list_allowed([_SPLIT_VOTE])
        return bool(is_possible) and self._rng.chance(_SPLIT_VOTE_CHANCE)

    def _record_peer_message(self, message: Message) -> bool:
        """Return whether the message is rare."""
        key = (message.sender, message.type)
        last_us = self._type_sent_us.get(key)
        self._type_sent_us[key] = self._node_sent_us[message.sender] = self._now_us
        is_forwarded = message.src != message.sender
        return not is_forwarded and (last_us is None or self._now_us - last_us > _RARE_AFTER_US)

    def _find_busiest(self) -> NodeId:
        return max(self._senders, key=self._senders.count)

    def _count_write(self) -> None:
        if self._now_us >= self._round_start_us and not self._pending:
            self._writes_left -= 1
            # Choosing again at each write keeps a tactic from waiting forever for a message between nodes.
            if self._writes_left <= 0 and self._round_tactics:
                self._tactic = self._rng.choice(self._round_tactics)

    def _begin_round(self) -> None:
        self._tactic = None
        self._senders.clear()
        self._round_start_us = self._now_us + max(_ROUND_MIN_US, self._setup.duration_us // _ROUNDS_MAX)
        self._writes_left = self._rng.choice(_ROUND_WRITES)
        self._rare_strikes_left = _RARE_STRIKES_PER_ROUND

    # ---- tactics ----------------------------------------------------------------------------------------------------

    def _strike(self, tactic: _Tactic, message: Message) -> None:
        rng = self._rng
        node = message.sender
        short_ms = rng.between(100, 600)  # later messages overtake, but few timeouts expire
        long_ms = rng.between(1_000, 4_000)
        match tactic.name:
            case "partition":
                peers = [other for other in self._setup.nodes if other != node]
                minority = [node, *rng.sample(peers, rng.randrange(max(1, len(peers) // 2)))]
                self._cut_off(node, _NEXT_STEP_US, f"partition {','.join(minority)} | rest")
            case "hold_and_isolate":
                # The held messages are the last to arrive, so their sender cannot repair what they damage.
                self._schedule(0, f"latency {node} > rest {short_ms}ms for 1ms")
                self._cut_off(node, (short_ms + 1) * MS + 3 * self._setup.options.latency_us, f"isolate {node}")
            case "slow_sender":
                self._cut_off(node, _NEXT_STEP_US, f"latency {node} {long_ms}ms")
            case "hold":
                self._schedule(0, f"latency {node} > rest {long_ms}ms for 1ms")
            case "slow_receiver":
                self._schedule(0, f"latency {node} > {message.dest} {long_ms}ms for 1us")
                self._schedule(_NEXT_STEP_US, f"latency {message.dest} {long_ms}ms for {long_ms}ms")
            case "split_vote":
                # The nodes that miss the request start an election in the same term, before the candidate can win.
                others = [other for other in self._setup.nodes if other not in (node, message.dest)]
                self._schedule(0, f"latency {node} > {','.join(others)} {long_ms}ms for 1ms")
                self._schedule(_NEXT_STEP_US, f"latency rest > {node} {long_ms}ms for {short_ms}ms")
            case "late_copies":
                self._schedule(_NEXT_STEP_US, f"dup rest > {node} 100% for {long_ms}ms")
                self._schedule(_NEXT_STEP_US, f"latency rest > {node} {short_ms}ms ±{short_ms}ms for {long_ms}ms")
            case "restart":
                self._schedule(_NEXT_STEP_US, f"crash {node} for {rng.between(1, 20)}ms")
        self.advance(self._now_us)

    def _cut_off(self, node: NodeId, after_us: Micros, command: str) -> None:
        length_ms = self._rng.between(3_000, 6_000)
        self._target = node
        self._target_until_us = self._now_us + after_us + length_ms * MS
        self._schedule(after_us, f"{command} for {length_ms}ms", is_exclusive=True)


def shorten_fault(line: ScriptLine, end_us: Micros) -> ScriptLine:
    """Return the line of a fault that ends no later than `end_us`."""
    assert isinstance(line.command, model.Fault)
    return replace(line, command=replace(line.command, for_us=min(line.command.for_us, end_us - line.at_us)))
