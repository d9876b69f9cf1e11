"""Builds the change log that a drill's trainee can consult to see what was recently changed in the service.

It lists the trainee's mitigations and restarts, as well as releases. Releases are found by comparing the settings of
consecutive batches.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from math import inf

from scenarios.drill.engine.action_records import ActionRecord
from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.trainee.actions import Verb
from scenarios.drill.trainee.observations import Change

# The start time of the running batch, and its settings.
RunningBatch = tuple[float, Mapping[str, str]]


def list_changes(
    batches: Sequence[BatchResult], actions: Sequence[ActionRecord], running_batch: RunningBatch | None = None
) -> tuple[Change, ...]:
    """List all changes in time order. `running_batch` describes the batch that is still running, if any.

    A setting that differs from the previous batch is attributed to a release unless the trainee set it.
    """
    setting_changes = [record for record in actions if record.action.verb == Verb.MITIGATE]
    changes = [
        Change(record.at_s, "trainee", f"restarted {record.action.argument}", actor=record.actor or "")
        for record in actions
        if record.action.verb == Verb.RESTART
    ]
    changes += [
        Change(
            record.at_s,
            "trainee",
            f"{record.action.argument} ({record.result})",
            record.delayed_until_s,
            record.actor or "",
        )
        for record in setting_changes
    ]
    settings = [(batch.began_s, batch.ended_s, batch.settings) for batch in batches]
    settings += [(running_batch[0], inf, dict(running_batch[1]))] if running_batch is not None else []
    for (_, _, before), (began_s, ended_s, after) in pairwise(settings):
        changed = (f"{name}={value}" for name, value in after.items() if before.get(name) != value)
        set_by_trainee = {record.action.argument for record in setting_changes if record.at_s <= ended_s}
        changes += [Change(began_s, "release", text) for text in changed if text not in set_by_trainee]
    return tuple(sorted(changes, key=lambda change: change.at_s))
