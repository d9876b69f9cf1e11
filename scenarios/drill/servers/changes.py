"""Chooses the entries of a server drill's CHANGES pane."""

from __future__ import annotations

import random

from scenarios.drill.servers.definition import ServerDrill

CHANGES_SHOWN = 3


def list_changes(drill: ServerDrill) -> list[str]:
    """Mix the cause's change and releases with harmless ones. Neither their order nor their number gives it away."""
    rng = random.Random(f"{drill.seed}/{drill.cause_name}/changes")
    deployments = [release.change for release in drill.cause.releases]
    own = [text for text in dict.fromkeys([drill.cause.change, *deployments]) if text]
    earlier = [release.change for release in drill.file.releases] if deployments else []
    others = [text for text in drill.file.other_changes if text not in (*earlier, *deployments)]
    texts = [*own, *rng.sample(others, len(others))][: max(CHANGES_SHOWN, len(own))]
    rng.shuffle(texts)
    in_order = iter(deployments)
    return [next(in_order) if text in deployments else text for text in texts]
