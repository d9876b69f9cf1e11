"""The protocols that the nodes of the built-in lab and of the simulator run."""

from __future__ import annotations

from typing import Final

from cluster.causes.detector.explainer import DetectorExplainer
from cluster.causes.gossip.explainer import GossipExplainer
from cluster.causes.protocol_set import ProtocolSet
from cluster.causes.raft.explainer import RaftExplainer

PROTOCOLS: Final = ProtocolSet(RaftExplainer(), DetectorExplainer(), GossipExplainer())
