"""The protocols that the debugger can explain on faultline's built-in nodes, whether real or simulated."""

from copy import copy
from functools import lru_cache
from typing import Final

from cluster.commands.dialect import zoned_dialect
from cluster.commands.zones import Zones
from cluster.debugger.detector.explainer import DetectorExplainer
from cluster.debugger.gossip.explainer import GossipExplainer
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.raft.explainer import RaftExplainer

PROTOCOLS: Final = ProtocolSet(RaftExplainer(), DetectorExplainer(), GossipExplainer())


@lru_cache(maxsize=8)  # searches cache their work by the identity of the result
def find_protocols(zones: Zones) -> ProtocolSet:
    """Return `PROTOCOLS`, with commands that also accept the names of these zones."""
    if not zones:
        return PROTOCOLS
    protocols = copy(PROTOCOLS)
    protocols.dialect = zoned_dialect(zones)
    return protocols
