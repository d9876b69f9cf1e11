"""Changes the settings and the places of a live lab, for `tune`, `set`, `rtt`, `clients`, `undo` and `reset`.

`tune` changes gossip and failure detector settings, such as the gossip interval, on all nodes at once. `set` changes a
setting only for nodes that start later. The module therefore maintains two policies:
- The *running policy* includes only the `tune` commands. It is the one shown to the user.
- The *start policy* includes both kinds of command. A node receives it when it starts.

Each command is stored as an *edit*, and the policies are computed by applying the edits in order, so a later edit of a
setting overrides an earlier one. `undo` removes one edit other than a `set`, and leaves the others in force.

`set … at`, `rtt` and `clients` edit the lab's `Places` in the same way. Each node puts its own settings on top of the
policy that it has, so they never make a pending `set` take effect.
"""

import msgspec

from cluster.clock.monotonic import now_us
from cluster.commands import display_command, model
from cluster.commands.places import Places, PlacesCommand, describe_command
from cluster.commands.roster import Roster
from cluster.commands.settings import bugs_in, with_setting
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import (
    Tuning,
    TuningChange,
    attributes_changed_by,
    check_interval_fits_timeout,
    with_tuning,
)
from cluster.core.policy import Policy
from cluster.core.types import Micros
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.launcher import ProcessLauncher
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.telemetry.events import PlacesChanged, TuningChanged
from cluster.telemetry.view import UNDOABLE_TUNINGS_MAX


class _TuneEdit(msgspec.Struct, frozen=True, eq=False):
    """A `tune` command. `issuer` names the client, such as a dashboard, that sent it to the lab."""

    changes: tuple[TuningChange, ...]
    issuer: str
    at_us: Micros


class _SetEdit(msgspec.Struct, frozen=True, eq=False):
    """A `set` command."""

    setting: str
    value: str


class _PlacesEdit(msgspec.Struct, frozen=True, eq=False):
    command: PlacesCommand
    issuer: str
    at_us: Micros


_Edit = _TuneEdit | _SetEdit | _PlacesEdit


class Tuner:
    """Keeps the launcher's `policy` (the start policy) and `places`, and the connected nodes, up to date."""

    def __init__(self, members: ProcessLauncher, nodes: ConnectedNodes, event_hub: EventHub) -> None:
        self._members = members
        self._nodes = nodes
        self._event_hub = event_hub
        self._untuned = members.policy  # the initial policy with every `set`, which `reset` returns to
        self._running = members.policy
        self._running_before_edits = self._start_before_edits = members.policy
        self._places_before_edits = members.places
        self._edits: list[_Edit] = []

    def describe(self) -> str:
        """Describe the running policy, and the values in which the start policy differs from it."""
        running = Tuning.from_policy(self._running)
        start = Tuning.from_policy(self._members.policy)
        pending = ", ".join(f"{field} {start.format_value(field)}" for field in running.changed_parameters(start))
        return running.describe() + (f"; nodes that start or restart will use {pending}" if pending else "")

    def tune(self, changes: tuple[TuningChange, ...], issuer: str) -> str:
        """Change only the named settings on all nodes, and describe the result. Raise `UsageError` if invalid."""
        before = Tuning.from_policy(self._running)
        # Validate first, so that an invalid command changes nothing.
        check_interval_fits_timeout(before, Tuning.from_policy(with_tuning(self._running, changes)))
        self._append(_TuneEdit(changes, issuer, now_us()))
        changed = self._apply_edits(changes, "tune", issuer)
        if not changed:
            return ", ".join(f"{field} is already {value}" for field, value in changes)
        return changed + _describe_unused_fields(changes, Tuning.from_policy(self._running).detector)

    def set(self, setting: str, value: str) -> None:
        """Change a setting for nodes that start from now on. Raise `UsageError`, and change nothing, if invalid."""
        self._members.policy = with_setting(self._members.policy, setting, value)
        self._untuned = with_setting(self._untuned, setting, value)
        self._append(_SetEdit(setting, value))
        self._nodes.set_tuning_on_connect(self._members.policy)

    def change_places(self, command: PlacesCommand, roster: Roster, issuer: str) -> str:
        """Execute a resolved command and describe the result. Raise `UsageError`, and change nothing, if invalid."""
        response = describe_command(command, self._members.places, self._members.policy, roster.voters)
        self._append(_PlacesEdit(command, issuer, now_us()))
        self._apply_places("command", issuer, command.canonical())
        if isinstance(command, model.SetAtNodes):
            self._members.started_bugs.update(bugs_in(self._members.places.policy_of(command.targets[0], Policy())))
        return response

    def place_members(self, command: model.Add | model.Replace, roster: Roster) -> None:
        """Give a zone to the nodes that a resolved command brings in. Raise `UsageError` if it names none."""
        placed = self._places_before_edits.with_members(command, roster)
        if placed != self._places_before_edits:
            self._places_before_edits = placed
            self._apply_places("member")

    def last_tuned_us(self, client: str) -> Micros | None:
        """Return the time of the client's newest edit that can be undone, or None if it has none."""
        edit = self._find_newest_tuning(client)
        return None if edit is None else edit.at_us

    def undo(self, client: str) -> str:
        """Revert the client's newest edit, which must exist, and describe the result."""
        edit = self._find_newest_tuning(client)
        assert edit is not None, "the caller checks last_tuned_us first"
        self._edits.remove(edit)
        if isinstance(edit, _PlacesEdit):
            text = edit.command.canonical()
            self._apply_places("undo", client, text)
            return f"reverted {display_command(text)}"
        return f"tuning reverted: {self._apply_edits(edit.changes, 'undo', client) or 'no value changed'}"

    def reset(self, issuer: str) -> None:
        """Revert every `tune` and `set … at`. The caller restarts all nodes, so the values from `set` take effect."""
        places = self._members.places
        places_edits = [edit for edit in self._edits if isinstance(edit, _PlacesEdit)]
        was_edited = len(self._edits) > len(places_edits) or self._running != self._untuned
        self._edits.clear()
        self._places_before_edits = Places(places.zones)
        if places_edits or places.settings:
            self._apply_places("reset", issuer)
        self._running_before_edits = self._start_before_edits = self._untuned
        if was_edited:
            self._apply_edits((), "reset", issuer)

    def _find_newest_tuning(self, client: str) -> _TuneEdit | _PlacesEdit | None:
        for edit in reversed(self._edits):
            if not isinstance(edit, _SetEdit) and edit.issuer == client:
                return edit
        return None

    def _append(self, edit: _Edit) -> None:
        self._edits.append(edit)
        if len(self._edits) > UNDOABLE_TUNINGS_MAX:  # older edits stay in force, but can no longer be undone
            oldest = self._edits.pop(0)
            self._running_before_edits, self._start_before_edits = _apply_edit(
                self._running_before_edits, self._start_before_edits, oldest
            )
            if isinstance(oldest, _PlacesEdit):
                self._places_before_edits = self._places_before_edits.with_command(oldest.command)

    def _apply_places(self, cause: str, issuer: str = "", text: str = "") -> None:
        """Recompute the places from the edits, send them to the nodes and report them."""
        places = self._places_before_edits
        for edit in self._edits:
            if isinstance(edit, _PlacesEdit):
                places = places.with_command(edit.command)
        at_us = now_us()  # before any node can react, so that no effect seems to precede the change
        self._members.places = places
        self._nodes.set_places(places)
        self._event_hub.emit(PlacesChanged(at_us, places, cause, issuer, text))

    def _apply_edits(self, changes: tuple[TuningChange, ...], cause: str, issuer: str) -> str:
        """Recompute both policies from the edits, and send the settings named in `changes` to the nodes.

        Return a description of how the running policy changed.
        """
        before = Tuning.from_policy(self._running)
        running = self._running_before_edits
        start = self._start_before_edits
        for edit in self._edits:
            running, start = _apply_edit(running, start, edit)
        self._running = running
        self._members.policy = start
        self._nodes.set_tuning_on_connect(start)
        self._nodes.tune_connected(running, attributes_changed_by(changes))
        after = Tuning.from_policy(running)
        self._event_hub.emit(TuningChanged(now_us(), after, cause, issuer, changes))
        return before.describe_change(after)


def _apply_edit(running: Policy, start: Policy, edit: _Edit) -> tuple[Policy, Policy]:
    if isinstance(edit, _PlacesEdit):
        return running, start
    if isinstance(edit, _SetEdit):
        return running, with_setting(start, edit.setting, edit.value)
    return with_tuning(running, edit.changes), with_tuning(start, edit.changes)


def _describe_unused_fields(changes: tuple[TuningChange, ...], detector: str) -> str:
    """Return a note that names the changed settings that the active failure detector ignores, or ""."""
    unused = [field for field, _ in changes if detector not in TUNABLE_PARAMETERS[field].used_by]
    return f"; the {detector} detector does not use {' or '.join(unused)}" if unused else ""
