"""The change log of a drill: settings and restarts by the trainee, and settings changed by releases."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from math import inf

from scenarios.drill.observations import Change
from scenarios.drill.scoring import ActionRecord, BatchResult

# The start time of a batch and its settings.
Settings = tuple[float, Mapping[str, str]]


def list_changes(
    batches: Sequence[BatchResult], deeds: Sequence[ActionRecord], at_work: Settings | None = None
) -> tuple[Change, ...]:
    """List all changes in time order. `at_work` describes the batch that is still running, if any.

    A setting that differs from the previous batch is attributed to a release unless the trainee set it.
    """
    own = [done for done in deeds if done.deed.verb == "set"]
    found = [
        Change(done.at_s, "trainee", f"restarted {done.deed.what}") for done in deeds if done.deed.verb == "restart"
    ]
    found += [Change(done.at_s, "trainee", f"{done.deed.what} ({done.effect})", done.since_s) for done in own]
    settings = [(batch.began_s, batch.ended_s, batch.toggles) for batch in batches]
    settings += [(at_work[0], inf, dict(at_work[1]))] if at_work is not None else []
    for (_, _, before), (began_s, ended_s, after) in pairwise(settings):
        changed = (f"{name}={value}" for name, value in after.items() if before.get(name) != value)
        mine = {done.deed.what for done in own if done.at_s <= ended_s}
        found += [Change(began_s, "release", text) for text in changed if text not in mine]
    return tuple(sorted(found, key=lambda change: change.at_s))
