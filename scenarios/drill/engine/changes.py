"""Builds the change log that a drill's trainee can consult to see what was recently changed in the service.

It lists the trainee's mitigations and restarts, as well as releases. Releases are found by comparing the settings of
consecutive batches.
"""

import random
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from math import inf

from msgspec.structs import replace

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.drill.trainee.observations import Change
from scenarios.drill.trainee.shell_effects import is_read_only

RELEASE_SPACING_MIN_S = 1.0  # the console shows times to the second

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
        Change(record.at_s, "trainee", record.description, actor=record.actor or "")
        for record in actions
        if record.action.verb == Verb.SHELL and not is_read_only(record.action.argument)
    ]
    for record in setting_changes:
        result = f"rollback of {record.release}; {record.result}" if record.release else record.result
        text = f"{record.action.argument} ({result})"
        changes.append(
            Change(record.at_s, "trainee", text, record.delayed_until_s, record.actor or "", record.previous)
        )
    settings = [(batch.began_s, batch.ended_s, batch.settings) for batch in batches]
    settings += [(running_batch[0], inf, dict(running_batch[1]))] if running_batch is not None else []
    for (last_began_s, last_ended_s, before), (began_s, ended_s, after) in pairwise(settings):
        changed = (f"{name}={value}" for name, value in after.items() if before.get(name) != value)
        set_by_trainee = {record.action.argument for record in setting_changes if record.at_s <= ended_s}
        released = [text for text in changed if text not in set_by_trainee]
        # Deploy between the two batches if there is room. A release applies only from the next batch in any case.
        from_s = last_ended_s if began_s - last_ended_s >= RELEASE_SPACING_MIN_S * len(released) else last_began_s
        changes += [
            Change(at_s, "release", text, began_s, previous=before.get(setting_name(text), ""))
            for text, at_s in _spread(released, from_s, began_s)
        ]
    return tuple(sorted(changes, key=lambda change: change.at_s))


def hide_unlisted_releases(changes: Sequence[Change], settings: Sequence[str]) -> tuple[Change, ...]:
    """Drop the releases of `settings`."""
    return tuple(
        change for change in changes if change.author != "release" or setting_name(change.text) not in settings
    )


def hide_original_values(changes: Sequence[Change]) -> Iterator[Change]:
    """Drop the old value from the trainee's first change of a setting, unless a release has already shown it.

    Otherwise a trainee could apply every fix, and read the cause from the one change that made a difference.
    """
    shown = set[str]()
    for change in changes:
        name = setting_name(change.text)
        yield change if change.author == "release" or name in shown else replace(change, previous="")
        shown.add(name)


def _spread(releases: Sequence[SettingChange], from_s: float, to_s: float) -> Iterator[tuple[SettingChange, float]]:
    """Give each release its own time in a period, in an order that does not reveal which of them matters."""
    shuffled = random.Random(f"{from_s}").sample(releases, len(releases))
    for position, release in enumerate(shuffled):
        yield release, round(from_s + (to_s - from_s) * (position + 0.5) / len(releases), 3)
