"""The protocols that the debugger can explain on faultline's built-in nodes, whether real or simulated."""

from __future__ import annotations

from typing import Final

from cluster.causes.detector.explainer import DetectorExplainer
from cluster.causes.gossip.explainer import GossipExplainer
from cluster.causes.protocol_set import ProtocolSet
from cluster.causes.raft.explainer import RaftExplainer

PROTOCOLS: Final = ProtocolSet(RaftExplainer(), DetectorExplainer(), GossipExplainer())
