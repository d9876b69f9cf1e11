"""The protocols that the debugger can explain on faultline's built-in nodes, whether real or simulated."""

from typing import Final

from cluster.debugger.detector.explainer import DetectorExplainer
from cluster.debugger.gossip.explainer import GossipExplainer
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.raft.explainer import RaftExplainer

PROTOCOLS: Final = ProtocolSet(RaftExplainer(), DetectorExplainer(), GossipExplainer())
