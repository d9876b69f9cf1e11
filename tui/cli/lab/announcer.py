"""Describes what happens in a cluster as sentences, for screen readers and braille displays (the `--lines` option).

Faults and command results are announced at once, as in "Fault 1: crash n3."

The *status* is a sentence that summarizes the cluster's state, such as which node leads. To avoid flooding the user, a
new status is delayed until the state has *settled*, that is, stayed the same for a short time. If the cluster briefly
had no leader or several leaders, this is announced once, afterward.
"""

from collections.abc import Hashable, Iterable

from cluster.commands import display_command, find_leading_verb
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, Event, PlacesChanged, TuningChanged
from cluster.telemetry.reducers.log_lines import display_end_reason
from cluster.telemetry.view import ClusterView, PastFault
from tui.cli.own import plain_text as own_plain_text
from tui.modes.lab.panes.narrator import sentence_for_screen_reader, situation_key
from tui.modes.lab.panes.plain_text import spell_out_symbols, with_full_stop, with_typed_hints
from tui.modes.lab.panes.recent_events import describe_recent_leader_change

SETTLED_US: Micros = 300 * MS  # a state has settled once it has lasted this long
MAX_DELAY_US: Micros = 2 * SECOND  # the status is announced after this delay even if the state has not settled
OUTCOME_LABELS: dict[str, str] = {
    CommandOutcome.MISSED: "Missed",
    CommandOutcome.UNDECIDED: "Undecided",
    CommandOutcome.FAILED: "Failed",
    CommandOutcome.NEEDLESS: "No effect",
}


def describe_command_results(batch: Iterable[Event], client_name: str) -> list[str]:
    """Describe the results of the commands that the client `client_name` sent.

    Also describe any changes that other clients made to the settings or the zones.
    """
    lines = []
    for event in batch:
        if isinstance(event, CommandDone) and event.client_name == client_name:
            lines.append(_describe_result(event))
        elif isinstance(event, TuningChanged) and event.by != client_name:
            action = "changed" if event.cause == "tune" else "reverted"
            lines.append(f"Gossip settings {action} by {event.by}. The values are now: {event.tuning.describe()}.")
        elif isinstance(event, PlacesChanged) and event.text and event.by != client_name:
            action = "Reverted" if event.cause == "undo" else "Changed"
            lines.append(f"{action} by {event.by}: {display_command(event.text)}.")
    return [spell_out_symbols(line) for line in lines if line]


def _describe_result(done: CommandDone) -> str:
    verb = find_leading_verb(done.text)
    command = display_command(done.text)
    if done.outcome in OUTCOME_LABELS:
        return f"{OUTCOME_LABELS[done.outcome]}: {command}: {done.answer}."
    if not done.ok:
        return f"Rejected: {done.answer or command}."
    # The command started a fault, which the `Announcer` reports.
    if verb is not None and verb.lasts:
        return ""
    return f"Done: {command}: {done.answer}." if done.answer else f"Done: {command}."


def _describe_fault_end(past: PastFault) -> str:
    reason = display_end_reason(past.reason)
    residue = f", {past.residue}" if past.residue else ""
    no_effect = f" No effect: {past.no_effect}." if past.no_effect else ""
    return f"Fault {past.fault.id} ended: {reason}{residue}.{no_effect}"


def _identify_state(view: ClusterView) -> Hashable:
    """Return a key for detecting state changes. It ignores counters, so that counting alone causes no announcement."""
    return own_plain_text.identify_state(view) if view.has_user_nodes else situation_key(view)


class Announcer:
    """Produces announcements from successive snapshots of the cluster. Call `poll` after every change.

    With `suggest_commands`, the status may end with a command that the user could run next.
    """

    def __init__(self, *, suggest_commands: bool = False) -> None:
        self._suggest_commands = suggest_commands
        self._announced: Hashable = None  # the cluster state that was announced last
        self._pending: Hashable = None  # the cluster state that has not settled yet
        self._last_just_now = ""  # the leader gap or overlap that was announced last
        self._pending_since_us = 0
        self._changed_us = 0  # when the cluster state first differed from the announced one
        self._last_fault_id = 0  # of the latest announced fault
        self._last_fault_end_us = 0  # time of the latest announced fault end
        self._new_fault_ids: list[int] = []  # ids of the faults announced since the last sentence

    def poll(self, view: ClusterView, at_us: Micros) -> list[str]:
        """Return the sentences that are due now. `at_us` is the current time on any monotonic clock."""
        lines = self._announce_fault_changes(view)
        if (past := describe_recent_leader_change(view)) and past != self._last_just_now:
            lines.append(f"Just now: {past}.")
        self._last_just_now = past or self._last_just_now
        lines = [name_servers(view, line) for line in lines]
        return [spell_out_symbols(line) for line in [*lines, *self._announce_settled_status(view, at_us)]]

    def mark_announced(self, view: ClusterView) -> None:
        """Mark the current status as announced. Call this after printing the status at the user's request."""
        self._announced = _identify_state(view)
        self._pending = None

    def _announce_fault_changes(self, view: ClusterView) -> list[str]:
        active = [fault.fault for fault in view.faults.values()]
        finished = sorted(
            (past for past in view.past_faults if past.ended_us > self._last_fault_end_us),
            key=lambda past: past.ended_us,
        )
        started = sorted(
            {f.id: f for f in (*active, *(past.fault for past in finished)) if f.id > self._last_fault_id}.items()
        )
        lines = [f"Fault {number}: {display_command(fault.text)}." for number, fault in started]
        self._new_fault_ids += [number for number, _ in started]
        lines += map(_describe_fault_end, finished)
        self._last_fault_id = max([self._last_fault_id, *(number for number, _ in started)])
        self._last_fault_end_us = max([self._last_fault_end_us, *(past.ended_us for past in finished)])
        return lines

    def _announce_settled_status(self, view: ClusterView, at_us: Micros) -> list[str]:
        """Return the status sentence if the state has changed and settled."""
        current = _identify_state(view)
        if current == self._announced:
            self._pending = None
            return []
        if self._pending is None:
            self._changed_us = at_us
        if current != self._pending:
            self._pending = current
            self._pending_since_us = at_us
        is_final = view.frozen or view.closed  # no further events will arrive
        if not is_final and at_us - self._pending_since_us < SETTLED_US and at_us - self._changed_us < MAX_DELAY_US:
            return []
        self._announced = current
        self._pending = None
        if view.has_user_nodes:
            self._new_fault_ids = []
            return [own_plain_text.describe_state(view)]
        text = sentence_for_screen_reader(view, self._new_fault_ids)
        self._new_fault_ids = []
        return [with_typed_hints(text, view) if self._suggest_commands else with_full_stop(text)]
