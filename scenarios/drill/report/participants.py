"""Describes who took part in a team drill and what each participant did, for reports and post-mortems."""

from collections import Counter

import msgspec

from cluster.text.phrases import format_count
from scenarios.drill.engine.host_access import OPERATOR
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import Verb, to_display_name
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.team import Role

# The singular and plural noun for each command, in the order of a typical response.
_RESPONDER_NOUNS = {
    to_display_name(Verb.ACKNOWLEDGE): ("acknowledgment", "acknowledgments"),
    to_display_name(Verb.SEVERITY): ("severity declaration", "severity declarations"),
    to_display_name(Verb.UPDATE): ("status update", "status updates"),
    to_display_name(Verb.ANSWER): ("stakeholder answer", "stakeholder answers"),
    to_display_name(Verb.PIN): ("pin", "pins"),
    to_display_name(Verb.UNPIN): ("pin removal", "pin removals"),
    to_display_name(Verb.HINT): ("hint request", "hint requests"),
    to_display_name(Verb.DIAGNOSE): ("diagnosis", "diagnoses"),
    to_display_name(Verb.DETAIL): ("detail answer", "detail answers"),
    to_display_name(Verb.MITIGATE): ("change", "changes"),
    to_display_name(Verb.RESTART): ("restart", "restarts"),
    to_display_name(Verb.SHELL): ("shell command", "shell commands"),
    to_display_name(Verb.NOTE): ("summary", "summaries"),
    to_display_name(Verb.RESOLVE): ("request to resolve", "requests to resolve"),
}
_INSTRUCTOR_NOUNS = {
    "hint": ("hint", "hints"),
    "note": ("note", "notes"),
    "inject": ("injected fault", "injected faults"),
    "pause": ("pause", "pauses"),
}


class Participant(msgspec.Struct, frozen=True):
    """A team member and how often they used each command, such as `{"ack": 1, "pin": 2}`."""

    name: str
    role: Role
    commands: dict[str, int]

    @property
    def role_label(self) -> str:
        return "incident commander" if self.role == Role.COMMANDER else self.role.value

    @property
    def activity(self) -> str:
        """The commands as a phrase, such as `1 acknowledgment, 2 pins`."""
        nouns = _INSTRUCTOR_NOUNS if self.role == Role.INSTRUCTOR else _RESPONDER_NOUNS
        counts = [format_count(self.commands[name], *noun) for name, noun in nouns.items() if name in self.commands]
        return ", ".join(counts) or "no actions"


def list_participants(log: DrillLog) -> list[Participant]:
    """Return the members of a drill's team, ordered by role. A solo drill has none."""
    commands = [(record.actor, to_display_name(record.action.verb)) for record in log.actions]
    commands += [(remark.actor, remark.kind) for remark in log.remarks]
    commands += [(pause.actor, "pause") for pause in log.pauses]
    members = [(member.name, member.role) for member in log.members]
    if OPERATOR not in dict(members) and any(record.actor == OPERATOR for record in log.actions):
        members.append((OPERATOR, Role.RESPONDER))
    return [
        Participant(name, role, dict(Counter(command for actor, command in commands if actor == name)))
        for name, role in sorted(members, key=lambda member: [*Role].index(member[1]))
    ]


def format_actor(record: ActionRecord | None) -> str:
    """Return the suffix that names the responder who performed an action, such as ` (by Ann)`; "" in a solo drill."""
    return f" (by {record.actor})" if record is not None and record.actor else ""
