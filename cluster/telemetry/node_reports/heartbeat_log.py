"""Collects the arrival times of peers' heartbeats, which a node includes in its periodic state report.

The UI uses them to chart φ, the failure detector's suspicion level for each peer.
"""

from collections import defaultdict, deque
from collections.abc import Iterable
from functools import partial

from cluster.commands.tuning import Tuning
from cluster.core.detect.events import SubjectSnapshot
from cluster.core.detect.phi import DETECTORS
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.reducers.heartbeat_reports import ARRIVALS_MAX, NO_HEARTBEAT, PeerReport, encode_report


class HeartbeatLog:
    """The newest `ARRIVALS_MAX` arrivals per peer since the last report. All times are on the node's own clock.

    Attributes:
        tuning: The settings that the node's failure detector uses. Each report includes them.
    """

    def __init__(self, tuning: Tuning) -> None:
        self.tuning = tuning
        self._arrivals: defaultdict[NodeId, deque[Micros]] = defaultdict(partial(deque, maxlen=ARRIVALS_MAX))

    def record(self, peers: Iterable[NodeId], now: Micros) -> None:
        """Record that a new heartbeat of each of `peers` has arrived."""
        for peer in peers:
            self._arrivals[peer].append(now)

    def take_report(self, snapshots: Iterable[SubjectSnapshot], now: Micros) -> bytes:
        """Encode the arrivals together with the detector's statistics, and start a new log."""
        peers = {
            peer.subject: PeerReport(
                not peer.convicted[DETECTORS.index(peer.decider)],
                NO_HEARTBEAT if peer.heartbeat_age_us < 0 else _round_silence_ms(peer),
                _round_ms(peer.mean_us),
                _round_ms(peer.std_us),
                [_round_ms(now - arrival) for arrival in self._arrivals.get(peer.subject, ())],
                _round_ms(peer.heartbeat_age_us - peer.silence_us) if peer.heartbeat_age_us > peer.silence_us else 0,
                -(-peer.suspended_us // MS),  # rounded up, since 0 means that it is over
            )
            for peer in snapshots
        }
        self._arrivals.clear()
        return encode_report(self.tuning, peers)


def _round_silence_ms(peer: SubjectSnapshot) -> int:
    """Never round up to a limit, because the detector would then seem to have convicted the peer."""
    rounded_ms = _round_ms(peer.silence_us)
    if any(peer.silence_us < limit_us <= rounded_ms * MS for limit_us in peer.silence_limits_us):
        return rounded_ms - 1
    return rounded_ms


def _round_ms(duration_us: Micros) -> int:
    return (duration_us + MS // 2) // MS
