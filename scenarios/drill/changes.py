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
    batches: Sequence[BatchResult], actions: Sequence[ActionRecord], running_batch: Settings | None = None
) -> tuple[Change, ...]:
    """List all changes in time order. `running_batch` describes the batch that is still running, if any.

    A setting that differs from the previous batch is attributed to a release unless the trainee set it.
    """
    setting_changes = [record for record in actions if record.deed.verb == "set"]
    changes = [
        Change(record.at_s, "trainee", f"restarted {record.deed.what}")
        for record in actions
        if record.deed.verb == "restart"
    ]
    changes += [
        Change(record.at_s, "trainee", f"{record.deed.what} ({record.effect})", record.since_s)
        for record in setting_changes
    ]
    settings = [(batch.began_s, batch.ended_s, batch.toggles) for batch in batches]
    settings += [(running_batch[0], inf, dict(running_batch[1]))] if running_batch is not None else []
    for (_, _, before), (began_s, ended_s, after) in pairwise(settings):
        changed = (f"{name}={value}" for name, value in after.items() if before.get(name) != value)
        set_by_trainee = {record.deed.what for record in setting_changes if record.at_s <= ended_s}
        changes += [Change(began_s, "release", text) for text in changed if text not in set_by_trainee]
    return tuple(sorted(changes, key=lambda change: change.at_s))
