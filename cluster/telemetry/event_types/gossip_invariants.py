"""The names of the gossip and failure detector invariants. Events, reports and repro files store them.

In a violation of any of them, `ViolationDetail.nodes` is (observer, subject): the node whose view is wrong, and the
node that the view is about.
"""

from typing import Final

MONOTONIC_VERSIONS: Final = "monotonic gossip versions"
CONVERGENCE: Final = "gossip convergence"
DELETED_KEYS: Final = "deleted keys stay deleted"
SILENT_SUSPECTED: Final = "silent nodes are suspected"
LOCAL_PAUSE: Final = "no conviction after a local pause"
MARKED_UP: Final = "live nodes are marked up"

GOSSIP_INVARIANTS: Final = (MONOTONIC_VERSIONS, CONVERGENCE, DELETED_KEYS)
DETECTOR_INVARIANTS: Final = (SILENT_SUSPECTED, LOCAL_PAUSE, MARKED_UP)
