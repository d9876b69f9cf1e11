"""Bounds what one participant of a team drill can add to its log, or make the host compute."""

from cluster.core.errors import UsageError
from scenarios.drill.engine.console import Console
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.actions import (
    TEXT_CHARS_MAX,
    DrillAction,
    Verb,
    to_display_name,
)
from scenarios.drill.model.team import Member

MEMBER_ACTIONS_MAX = 500  # per responder in a team drill, not counting the commander's final `resolve`


def enforce_member_limits(
    member: Member, action: DrillAction, journal: Journal, console: Console, *, has_ended: bool
) -> None:
    """Raise `UsageError` if a team member's action comes too late or exceeds a resource limit."""
    command = to_display_name(action.verb)
    if has_ended and action.verb != Verb.NOTE:  # the summary is written during the unmitigated rerun
        raise UsageError(f"{command}: the drill has ended")
    if action.verb == Verb.NOTE and (length := len(action.argument)) > TEXT_CHARS_MAX:
        raise UsageError(f"{command}: the text has {length:,} characters; shorten it to {TEXT_CHARS_MAX}")
    if action.verb in (Verb.PIN, Verb.UNPIN) and " " in action.argument:
        # Finding a phrase can read every batch, which would stop all consoles for seconds.
        raise UsageError(f"{command}: in a team drill, search with /, then select the line and press e")
    if sum(record.actor == member.name for record in journal.actions) < MEMBER_ACTIONS_MAX:
        return
    if action.verb != Verb.RESOLVE:
        raise UsageError(f"{command}: you have reached the limit of {MEMBER_ACTIONS_MAX} actions in one drill")
    # Only the commander can end the drill, so `resolve` must still work. To keep the log bounded, let through only
    # the one that will be accepted.
    if console.has_accepted_resolve:
        raise UsageError(f"{command}: already accepted; the drill ends once the recovery is confirmed")
    if not console.would_accept_resolve:
        raise UsageError(f"{command}: the service has not recovered yet; wait until it shows no impact")
