"""Reads from a live run's message trace when each node gossiped, with whom, and which messages were slow or lost."""

from bisect import bisect_left
from typing import Final

from cluster.core.gossip.messages import GossipMessage, Syn
from cluster.core.raft.messages import RequestVote
from cluster.core.raft.ready import Tick
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.sim.reenactment.election_cues import Timeout
from cluster.sim.reenactment.live_run import LiveRun
from cluster.sim.reenactment.window import Window
from cluster.sim.reenactment_plan import GossipCues, GossipDelay, GossipRound, HeartbeatHistory
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from cluster.telemetry.tracing.turns import Turn

# A shorter delay hardly moves a suspicion. Leaving those out keeps a repro small.
_DELAY_US_MIN: Final[Micros] = 5 * MS


class TraceReader:
    """Reads the cues of one window from `recorded`."""

    def __init__(self, run: LiveRun, recorded: RecordedRun, window: Window) -> None:
        self._run = run
        self._recorded = recorded
        self._window = window
        self._host_times = range(run.to_host_time(window.start_us), run.to_host_time(window.known_us) + 1)
        first_us = recorded.to_trace_time(self._host_times[0])
        last_us = recorded.to_trace_time(self._host_times[-1])
        self._turns = [turn for turn in recorded.trace.turns if first_us <= turn.at_us <= last_us]

    def _to_clock(self, trace_us: Micros) -> Micros:
        position = bisect_left(self._host_times, trace_us, key=self._recorded.to_trace_time)
        return self._run.to_clock(self._host_times.start + position)

    def list_timeouts(self) -> list[Timeout]:
        timeouts = []
        for turn in self._turns:
            if not isinstance(turn.input, Tick):
                continue
            term = turn.change("term")
            if term is not None and isinstance(term.after, int):
                timeouts.append(Timeout(self._to_clock(turn.at_us), turn.node, term.after))
            elif any(isinstance(sent.message, RequestVote) for sent in turn.sent):
                timeouts.append(Timeout(self._to_clock(turn.at_us), turn.node, 0))
        return timeouts

    def find_gossip_cues(self) -> GossipCues:
        rounds: dict[NodeId, list[GossipRound]] = {}
        delays: list[GossipDelay] = []
        for turn in self._turns:
            if peers := tuple(sent.receiver for sent in turn.sent if isinstance(sent.message, Syn)):
                rounds.setdefault(turn.node, []).append(GossipRound(self._to_clock(turn.at_us), peers))
            delays += self._list_delays(turn)
        return GossipCues(rounds, delays, self._find_histories())

    def _list_delays(self, turn: Turn) -> list[GossipDelay]:
        delays = []
        for sent in turn.sent:
            message = self._recorded.trace.find_message(sent.number)
            if message is None or not isinstance(sent.message, GossipMessage):
                continue
            due_us = turn.at_us + self._find_distance_us(sent.sender, sent.receiver, turn.at_us)
            if message.received is not None and message.received.at_us - due_us >= _DELAY_US_MIN:
                arrived_us = self._to_clock(message.received.at_us)
            elif message.lost is not None and message.lost.cause == "loss":
                arrived_us = None
            else:
                continue
            kind = type(sent.message).__name__
            delays.append(GossipDelay(self._to_clock(turn.at_us), sent.sender, sent.receiver, kind, arrived_us))
        return delays

    def _find_distance_us(self, sender: NodeId, receiver: NodeId, trace_us: Micros) -> Micros:
        if not self._run.dialect.zones:
            return 0  # converting the time of every message is slow
        return self._run.find_distance_us(sender, receiver, self._to_clock(trace_us))

    def _find_histories(self) -> dict[NodeId, list[HeartbeatHistory]]:
        """Return each detector's first full report in the warm-up."""
        warm_us = self._recorded.to_trace_time(self._run.to_host_time(self._window.warm_us))
        histories: dict[NodeId, list[HeartbeatHistory]] = {}
        for turn in self._turns:
            if turn.at_us > warm_us or not self._window.is_late:
                break
            for report in turn.reports:
                if isinstance(report, DetectorUpdate) and report.is_complete and turn.node not in histories:
                    histories[turn.node] = [
                        HeartbeatHistory(each.subject, each.samples, each.mean_us, each.std_us)
                        for each in report.subjects
                    ]
        return histories
