"""Evaluates many failure detector settings on one recording of heartbeat arrivals.

The time between two heartbeats is a *silence*. A detector *convicts* the peer (marks it down) when a silence reaches a
limit. For example, with a limit of 500 ms, a silence of 600 ms is a conviction.

The limit depends on the detector's settings (a *policy*), and on the mean and standard deviation of the recent
heartbeat intervals. Those statistics are the same for every detector and threshold. Each silence is therefore recorded
once, with its statistics, and then tested against each policy.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from cluster.core.detect.phi import silence_limit_us
from cluster.core.detect.window import ArrivalWindow
from cluster.core.policy import DetectPolicy
from cluster.core.types import Micros, NodeId


class Silence(NamedTuple):
    """The length of a silence, and the mean and standard deviation of the heartbeat intervals that preceded it."""

    length_us: Micros
    mean_us: Micros
    deviation_us: Micros


class SilenceRecorder:
    """Tracks the heartbeats that one observer receives, with the same rules as `FailureDetector`."""

    def __init__(self, policy: DetectPolicy) -> None:
        self._policy = policy
        self._windows: dict[NodeId, ArrivalWindow] = {}
        self._arrivals_us: dict[NodeId, Micros] = {}
        self._resumed_us: Micros | None = None

    def record_heartbeat(self, peer: NodeId, now_us: Micros) -> Silence | None:
        """Record a heartbeat, and return the silence that it ends, or None for the peer's first heartbeat."""
        silence = None
        if peer in self._windows:
            resumed_us = self._resumed_us
            if resumed_us is not None and now_us < resumed_us + self._policy.local_pause_us:
                # After its own pause, the observer convicts no peer for a short grace period. The silence therefore
                # counts only up to the moment at which the observer resumed.
                silence = self.silence_at(peer, resumed_us)
            else:
                silence = self.silence_at(peer, now_us)
            self._windows[peer].add(now_us - self._arrivals_us[peer])
        else:
            self._windows[peer] = ArrivalWindow(self._policy.window, self._policy.first_estimate_us)
        self._arrivals_us[peer] = now_us
        return silence

    def record_local_pause(self, duration_us: Micros, resumed_us: Micros) -> None:
        """Record that the observer itself was paused, so that the pause does not count as a silence of its peers."""
        self._arrivals_us = {peer: arrival_us + duration_us for peer, arrival_us in self._arrivals_us.items()}
        self._resumed_us = resumed_us

    def silence_at(self, peer: NodeId, at_us: Micros) -> Silence:
        """Return the silence from the peer's latest heartbeat until `at_us`.

        Its length is negative if that heartbeat arrived after `at_us`.
        """
        window = self._windows[peer]
        return Silence(at_us - self._arrivals_us[peer], window.mean_us, window.std_us)


def conviction_limit_us(silence: Silence, policy: DetectPolicy) -> Micros:
    """Return how long `silence` must last for `policy` to convict the peer."""
    return silence_limit_us(
        policy.decider,
        policy.threshold,
        silence.mean_us,
        max(silence.deviation_us, policy.std_floor_us),
        policy.acceptable_pause_us,
        policy.timeout_us,
    )


def count_convictions(silences: Sequence[Silence], policies: Iterable[DetectPolicy]) -> list[int]:
    """Return, for each policy, the number of silences in which it convicts the peer.

    `policies` must be ordered from the shortest limit to the longest.
    """
    counts = []
    for policy in policies:
        silences = [silence for silence in silences if silence.length_us >= conviction_limit_us(silence, policy)]
        counts.append(len(silences))
    return counts


def detection_times_us(silences_at_crashes: Iterable[Silence], policy: DetectPolicy) -> list[Micros]:
    """Return the time from each crash to its conviction, given each observer's silence at the moment of the crash."""
    return [max(0, conviction_limit_us(silence, policy) - silence.length_us) for silence in silences_at_crashes]
