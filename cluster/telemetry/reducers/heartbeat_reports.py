"""Stores the recent failure detector statistics of every pair of nodes, so that the dashboard can chart any pair.

An observer tracks the intervals between the heartbeats of each peer. From those intervals it computes φ. For example, a
chart of n1's φ for n2 climbs after n2 crashes.

The data passes through three functions:
1. `encode_report` packs a node's statistics for all peers into one *report*, which the node sends periodically.
2. `with_heartbeat_report` adds the report, still encoded, to the view.
3. `peer_samples` decodes the stored reports for one pair of nodes.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from cluster.commands.tuning import Tuning
from cluster.core.detect.phi import DETECTORS, phi_tenths, silence_limits_us
from cluster.core.errors import UNDECODABLE
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClusterView, HeartbeatReport

# How long reports are kept, on the lab's clock.
HISTORY_US: Final[Micros] = 30 * SECOND
# The total size of the stored reports. Above about 50 nodes, this limit shortens the history.
HISTORY_BYTES_MAX: Final = 2_400_000
# The limit on stored reports per node. It matters when the user slows down the lab's clock: nodes still report at
# their usual real-time rate, so more reports fall within `HISTORY_US`.
REPORTS_MAX: Final = 1_200
# The archive shows how a limit changes. After a fault, a limit needs about 100 s to return.
ARCHIVE_US: Final[Micros] = 180 * SECOND
ARCHIVE_BYTES_MAX: Final = 600_000  # a large cluster archives its reports less often
_ARCHIVED_REPORTS_MAX: Final = 90  # per node: about one for each column of a chart
ARRIVALS_MAX: Final = 8  # heartbeat arrivals per peer in one report
NO_HEARTBEAT: Final = -1
LIMIT_ERROR_MAX_US: Final[Micros] = 5 * MS  # a limit is computed from statistics in whole ms, so it can be this far off

_MILLIS_MAX: Final = 1 << 40  # decades; a larger value means that the report is corrupt
_Millis = Annotated[int, msgspec.Meta(ge=0, le=_MILLIS_MAX)]


class PeerReport(msgspec.Struct, frozen=True, array_like=True, gc=False, omit_defaults=True):
    """The part of a report that describes one peer. Times are in milliseconds on the observer's clock.

    Attributes:
        alive: False if the observer suspects the peer.
        silence_ms: The time since the last heartbeat, or `NO_HEARTBEAT` if none has arrived yet.
        mean_ms, std_ms: The mean and the standard deviation of the recent heartbeat intervals.
        arrival_ages_ms: How long before the report each heartbeat arrived, oldest first.
        uncounted_ms: The time since the last heartbeat that `silence_ms` leaves out, such as the observer's own pauses.
        suspended_ms: For how much longer the observer convicts no peer, because it has just been paused itself.
    """

    alive: bool
    silence_ms: Annotated[int, msgspec.Meta(ge=NO_HEARTBEAT, le=_MILLIS_MAX)]
    mean_ms: _Millis
    std_ms: _Millis
    arrival_ages_ms: Annotated[list[_Millis], msgspec.Meta(max_length=ARRIVALS_MAX)]
    uncounted_ms: _Millis = 0
    suspended_ms: _Millis = 0


class PeerSample(msgspec.Struct, frozen=True):
    """A decoded `PeerReport`, together with the time and the settings of its report.

    Attributes:
        lab_us: The time of the report on the lab's clock.
        epoch: A number that increases when the observer restarts, which resets its statistics.
        silence_us: The time since the last heartbeat, or `NO_HEARTBEAT`. The observer's own pauses do not count.
        mean_us: The mean of the recent heartbeat intervals.
        std_us: Their standard deviation, before the minimum `tuning.std_floor_us` is applied.
        alive: False if the observer suspects the peer.
        arrivals_us: When each heartbeat since the previous report arrived, on the lab's clock.
        tuning: The observer's settings. They select the *active* detector, the algorithm that the observer uses.
        uncounted_us: The time since the last heartbeat that `silence_us` leaves out.
        suspended_us: For how much longer no detector convicts, because the observer has just been paused itself.
    """

    lab_us: Micros
    epoch: int
    silence_us: Micros
    mean_us: Micros
    std_us: Micros
    alive: bool
    arrivals_us: tuple[Micros, ...]
    tuning: Tuning
    uncounted_us: Micros = 0
    suspended_us: Micros = 0

    @property
    def heartbeat_age_us(self) -> Micros:
        """The whole time since the last heartbeat. It is meaningless before the first one."""
        return self.silence_us + self.uncounted_us

    @property
    def phi_tenths(self) -> int:
        """The active detector's φ in tenths at the time of the report, or -1 before the first heartbeat."""
        if self.silence_us == NO_HEARTBEAT:
            return -1
        # Rounding must not put φ on the other side of the threshold than the observer's own decision.
        limit_us = self.limit_us()
        if abs(self.silence_us - limit_us) > LIMIT_ERROR_MAX_US:
            return self.phi_tenths_after(self.silence_us)
        if self.alive:
            return self.phi_tenths_after(min(self.silence_us, limit_us - MS))
        return self.phi_tenths_after(max(self.silence_us, limit_us + MS))

    def phi_tenths_after(self, silence_us: Micros, detector: str = "") -> int:
        """Return the φ in tenths of a detector, by default the active one, after this much silence."""
        tuning = self.tuning
        return phi_tenths(
            detector or tuning.detector,
            tuning.threshold,
            silence_us,
            self.mean_us,
            max(self.std_us, tuning.std_floor_us),
            tuning.acceptable_pause_us,
            tuning.timeout_us,
        )

    @property
    def silence_limits_us(self) -> list[Micros]:
        """The silence after which each detector would suspect the peer, in the order of `phi.DETECTORS`."""
        tuning = self.tuning
        std_us = max(self.std_us, tuning.std_floor_us)
        return silence_limits_us(tuning.threshold, self.mean_us, std_us, tuning.acceptable_pause_us, tuning.timeout_us)

    def limit_us(self, detector: str = "") -> Micros:
        """Return the silence after which a detector, by default the active one, would suspect the peer."""
        return self.silence_limits_us[DETECTORS.index(detector or self.tuning.detector)]


_encoder: Final = msgspec.msgpack.Encoder()
_report_decoder: Final = msgspec.msgpack.Decoder(tuple[Tuning, dict[int, msgspec.Raw]])
_peer_decoder: Final = msgspec.msgpack.Decoder(PeerReport)


def encode_report(tuning: Tuning, peers: Mapping[NodeId, PeerReport]) -> bytes:
    """Encode the value of `NodeState.heartbeats`. Peers are stored by number: 3 for n3."""
    return _encoder.encode((tuning, {int(peer[1:]): report for peer, report in peers.items()}))


def decode_report(body: bytes) -> tuple[Tuning, dict[NodeId, PeerReport]] | None:
    """Decode a whole report. Return None if it is empty or damaged."""
    try:
        tuning, peers = _report_decoder.decode(body)
        return tuning, {f"n{number}": _peer_decoder.decode(peer) for number, peer in peers.items()}
    except UNDECODABLE:
        return None


def with_heartbeat_report(view: ClusterView, state: NodeState) -> ClusterView:
    """Append a node's report to the view's history, and evict the node's reports that exceed a limit."""
    if not state.heartbeats:
        return view
    report = HeartbeatReport(lab_us(view, state.at_us), state.epoch, state.heartbeats)
    reports = (*view.heartbeat_reports.get(state.node, ()), report)
    # A node's reports are all about the same size, so the newest one stands for the rest.
    count_max = max(1, min(REPORTS_MAX, HISTORY_BYTES_MAX // (len(view.nodes) * len(report.body))))
    first = max(0, len(reports) - count_max)
    while reports[first].lab_us < report.lab_us - HISTORY_US:
        first += 1
    view = _with_archived_report(view, state.node, report)
    return replace(view, heartbeat_reports={**view.heartbeat_reports, state.node: reports[first:]})


def _with_archived_report(view: ClusterView, node: NodeId, report: HeartbeatReport) -> ClusterView:
    """Archive the report, unless the node's previous archived report is too recent."""
    archived = view.heartbeat_archive.get(node, ())
    affordable = ARCHIVE_BYTES_MAX // (len(view.nodes) * len(report.body))
    count_max = max(2, min(_ARCHIVED_REPORTS_MAX, affordable))
    if archived and report.lab_us - archived[-1].lab_us < ARCHIVE_US // (count_max - 1):
        return view
    return replace(view, heartbeat_archive={**view.heartbeat_archive, node: (*archived, report)[-count_max:]})


def peer_samples(view: ClusterView, observer: NodeId, peer: NodeId, since_us: Micros | None = None) -> list[PeerSample]:
    """Return the observer's recent samples for a peer, oldest first. Damaged reports are skipped."""
    # A recording from an earlier release has no reports.
    reports = view.heartbeat_reports.get(observer, ())
    if since_us is not None:
        reports = reports[bisect_left(reports, since_us, key=lambda report: report.lab_us) :]
    return list(_decode_samples(reports, peer))


def archived_samples(view: ClusterView, observer: NodeId, peer: NodeId) -> list[PeerSample]:
    """Return a sample for every few seconds of the last `ARCHIVE_US`, and then the latest sample."""
    samples = list(_decode_samples(view.heartbeat_archive.get(observer, ()), peer))
    if latest := latest_sample(view, observer, peer):
        samples.append(latest)
    return samples


def latest_sample(view: ClusterView, observer: NodeId, peer: NodeId) -> PeerSample | None:
    """Return the last of `peer_samples`, if any, without decoding the others."""
    return next(_decode_samples(reversed(view.heartbeat_reports.get(observer, ())), peer), None)


def _decode_samples(reports: Iterable[HeartbeatReport], peer: NodeId) -> Iterator[PeerSample]:
    if not peer[1:].isdecimal():
        return iter(())
    number = int(peer[1:])
    return filter(None, (_decode_sample(report, number) for report in reports))


@lru_cache(maxsize=10 * REPORTS_MAX)  # the Phi screen asks for the same reports of several peers in every frame
def _decode_sample(report: HeartbeatReport, peer_number: int) -> PeerSample | None:
    """Decode one peer's part of a report. Return None if the report lacks the peer or is damaged."""
    try:
        tuning, peers = _report_decoder.decode(report.body)
        if peer_number not in peers or not tuning.is_plausible:
            return None
        peer = _peer_decoder.decode(peers[peer_number])
    except UNDECODABLE:
        return None
    return PeerSample(
        lab_us=report.lab_us,
        epoch=report.epoch,
        silence_us=NO_HEARTBEAT if peer.silence_ms < 0 else peer.silence_ms * MS,
        mean_us=peer.mean_ms * MS,
        std_us=peer.std_ms * MS,
        alive=peer.alive,
        arrivals_us=tuple(report.lab_us - age_ms * MS for age_ms in peer.arrival_ages_ms),
        tuning=tuning,
        uncounted_us=peer.uncounted_ms * MS,
        suspended_us=peer.suspended_ms * MS,
    )
