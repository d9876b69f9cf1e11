"""Connects the gossip explanations to the debugger."""

from __future__ import annotations

from cluster.causes.explainer import Explainer, MessageKind, Traffic
from cluster.telemetry.turns import GOSSIP


class GossipExplainer(Explainer):
    message_kinds = (MessageKind(GOSSIP, Traffic.BACKGROUND),)
