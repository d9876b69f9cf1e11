"""Checks that deleted gossip keys stay deleted.

Each key belongs to the gossip state of one node, its *owner*. Once a peer's copy has reached the version at which the
owner deleted a key, the copy must never contain the key again.

A deletion is detected when a key disappears from its owner's periodic report (a `GossipSample`). The check relies on
the key workload (`cluster.core.gossip.key_workload`), which never sets a key twice.
"""

from collections.abc import Mapping
from typing import NamedTuple

from cluster.check.invariants.gossip_sample import EndpointView, GossipSample
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.gossip_invariants import DELETED_KEYS
from cluster.telemetry.event_types.violations import ViolationDetail

DELETIONS_KEPT_MAX = 256  # per node


class _Deletion(NamedTuple):
    """A key's deletion, with the version and time of the owner's first sample that lacks the key.

    The deletion itself happened between two samples, so its exact version is `version` or lower.
    """

    version: int
    at_us: Micros


class _ProcessRecord:
    """One node process's latest gossip state, its own deletions, and the highest version it has seen of each peer."""

    def __init__(self, sample: GossipSample) -> None:
        self.epoch = sample.epoch
        self.views = sample.views
        self.deletions: dict[str, _Deletion] = {}  # of its own keys
        self.highest: dict[NodeId, tuple[int, int]] = {}  # the highest (generation, version) that it had of each node


class DeletedKeysStayDeleted(Monitor):
    """Compares each node's copies with the owners' deletions. `checked` counts deletions that reached a peer."""

    name = DELETED_KEYS
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._processes: dict[NodeId, _ProcessRecord] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {GossipSample: self._on_sample}

    def _on_sample(self, sample: GossipSample) -> Violation | None:
        process = self._processes.get(sample.node)
        if process is None or sample.epoch > process.epoch:
            process = self._processes[sample.node] = _ProcessRecord(sample)
            forget_oldest(self._processes, NODES_KEPT_MAX)
        elif sample.epoch < process.epoch:
            return None  # a late report from the previous process
        previous_views = process.views
        process.views = sample.views
        violation = None
        for subject, view in sample.views.items():
            before = previous_views.get(subject, view)
            if not (view.keys or before.keys or view.gc_version):
                continue
            removed = _removed_keys(before, view)
            if subject == sample.node:
                process.deletions.update(dict.fromkeys(removed, _Deletion(view.version, sample.at_us)))
                forget_oldest(process.deletions, DELETIONS_KEPT_MAX)
            else:
                self.checked += len(removed)
            # A reset lowers the version of a copy, but must not bring a key back.
            process.highest[subject] = max(process.highest.get(subject, (0, 0)), (view.generation, view.version))
            violation = violation or self._check_keys(sample, subject, process.highest[subject][1])
        return violation

    def _check_keys(self, sample: GossipSample, subject: NodeId, reached_version: int) -> Violation | None:
        """Check the sample's copy of the state that `subject` owns.

        The copy must contain no key that `subject` deleted at or before `reached_version`.
        """
        view = sample.views[subject]
        owner = self._processes.get(subject)
        if owner is None or owner.views[subject].generation != view.generation:
            return None
        for key in view.keys:
            deletion = owner.deletions.get(key)
            if deletion is not None and deletion.version <= reached_version:
                return self._violated(
                    sample.at_us,
                    f"{sample.node} holds key {key} of {subject} after reaching version {reached_version}, "
                    f"although {subject} had deleted it by version {deletion.version}",
                    Observation(subject, deletion.at_us, f"has deleted {key}, and is at version {deletion.version}"),
                    sample.cite_view(subject, f", with key {key}"),
                    detail=ViolationDetail((sample.node, subject), key, (str(deletion.version), str(reached_version))),
                )
        return None


def _removed_keys(before: EndpointView, after: EndpointView) -> list[str]:
    """Return the keys that are in `before` but not in `after`, or none if the owner restarted in between."""
    return [key for key in before.keys if key not in after.keys] if before.generation == after.generation else []
