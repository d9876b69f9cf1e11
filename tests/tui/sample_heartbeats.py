"""Builds views in which n1 reports the heartbeats of n2, for the φ chart. Times are in ms since the lab opened."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from cluster.commands.tuning import Tuning
from cluster.core.policy import Policy
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.reducers.heartbeat_reports import PeerReport, encode_report
from cluster.telemetry.view import EMPTY, ClusterView
from tests.tui.sample_raft_gossip import MS, ZERO, lab, state, up

DEFAULTS = Tuning.from_policy(Policy())


def at(ms: int) -> int:
    return ZERO + ms * MS


def report(
    at_ms: int, silence_ms: int, ages_ms: Sequence[int] = (), *, alive=True, tuning=DEFAULTS, epoch=1, suspended_ms=0
) -> e.NodeState:
    """Build a report of n1 about n2, whose heartbeat intervals have a mean of 100 ms and a deviation of 10 ms."""
    body = encode_report(tuning, {"n2": PeerReport(alive, silence_ms, 100, 10, list(ages_ms), 0, suspended_ms)})
    return state("n1", at(at_ms), 3, heartbeats=body, epoch=epoch)


def process(at_ms: int, node: str, process_state: str) -> e.ProcessChanged:
    return e.ProcessChanged(at(at_ms), node, process_state, 4_000, 1, "")


def conviction(at_ms: int, observer: str = "n1", peer: str = "n2") -> e.SuspicionChanged:
    return e.SuspicionChanged(observer, at(at_ms), peer, True, 80, "akka", 406 * MS)


def tuned(at_ms: int, cause: str = "tune", by: str = "me", **values: object) -> e.TuningChanged:
    tuning = replace(DEFAULTS, **values)
    changes = tuple((field, tuning.format_value(field)) for field in DEFAULTS.changed_parameters(tuning))
    return e.TuningChanged(at(at_ms), tuning, cause, by, changes)


def view_of(events: Iterable[e.Event], nodes: int = 3) -> ClusterView:
    return fold_all(EMPTY, [replace(lab(nodes, min(nodes, 5)), tuning=DEFAULTS), *up(nodes), *events])
