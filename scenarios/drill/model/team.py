"""The participants of a team drill, and the actions that each role may perform.

A solo drill has an empty team, and its actions are not attributed to a participant.

Invariants:
- Names are printable, at most `NAME_CHARS_MAX` characters long, and unique within a team whatever their case.
- A team has at most one commander.
- A member is never removed, because the drill's log refers to members by name.
"""

import unicodedata
from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import Final

import msgspec

from cluster.core.errors import UsageError
from scenarios.drill.model.actions import Verb, to_display_name

NAME_CHARS_MAX: Final = 24
RESPONDERS_MAX: Final = 8  # including the commander
MEMBERS_MAX: Final = 32


class Role(StrEnum):
    """A participant's role. The commander is the responder who leads the response."""

    COMMANDER = "commander"
    RESPONDER = "responder"
    INSTRUCTOR = "instructor"
    OBSERVER = "observer"


_RESPONDER_VERBS: Final = frozenset(
    {
        Verb.STATUS,
        Verb.ACKNOWLEDGE,
        Verb.PIN,
        Verb.UNPIN,
        Verb.DIAGNOSE,
        Verb.DETAIL,
        Verb.NOTE,
        Verb.HINT,
        Verb.MITIGATE,
        Verb.ROLLBACK,
        Verb.RESTART,
    }
)
# Every role may use `status`, which is read-only. The instructor-only commands are in `instructor`.
ALLOWED_VERBS: Final[Mapping[Role, frozenset[Verb]]] = {
    Role.COMMANDER: _RESPONDER_VERBS | {Verb.SEVERITY, Verb.UPDATE, Verb.ANSWER, Verb.RESOLVE},
    Role.RESPONDER: _RESPONDER_VERBS,
    Role.INSTRUCTOR: frozenset({Verb.STATUS}),
    Role.OBSERVER: frozenset({Verb.STATUS}),
}


class NotPermitted(UsageError):
    """A participant attempted a command that their role does not allow."""


class Member(msgspec.Struct, frozen=True):
    name: str
    role: Role

    @property
    def is_responder(self) -> bool:
        """Whether the member works on the incident, as the commander or as another responder."""
        return self.role in (Role.COMMANDER, Role.RESPONDER)

    def may_perform(self, verb: str) -> bool:
        """Return whether the member's role allows an action. `verb` is the value of a `Verb`."""
        return verb in ALLOWED_VERBS[self.role]


def normalize_name(name: str) -> str:
    """Return a name in NFC with its spaces collapsed. Raise `UsageError` if it is empty, too long or not printable."""
    normalized = unicodedata.normalize("NFC", " ".join(name.split()))
    if len(normalized) > NAME_CHARS_MAX:
        raise UsageError(f"the name has {len(normalized):,} characters; shorten it to {NAME_CHARS_MAX}")
    if not normalized.isprintable():
        raise UsageError(f"the name {normalized!a} contains a control or invisible character; use plain text")
    if not any(character.isalnum() for character in normalized):
        raise UsageError(f"the name {normalized!r} must contain a letter or a digit")
    return normalized


class Team:
    """The participants of a drill, in the order in which they were added."""

    def __init__(self, members: Iterable[Member] = ()) -> None:
        """Raise `UsageError` if the members do not form a valid team."""
        self._members: dict[str, Member] = {}
        for member in members:
            self.add(member.name, member.role)

    @property
    def members(self) -> tuple[Member, ...]:
        return tuple(self._members.values())

    @property
    def commander(self) -> Member | None:
        return next((member for member in self.members if member.role == Role.COMMANDER), None)

    def find(self, name: str) -> Member | None:
        """Return the member with a name, ignoring case and spacing."""
        return self._members.get(_name_key(name))

    def add(self, name: str, role: Role) -> Member:
        """Add a member. Raise `UsageError` if the name is invalid or in use, or if the role or the team is full."""
        member = Member(normalize_name(name), role)
        if self.find(member.name) is not None:
            raise UsageError(f"the name {member.name!r} is already in use; give each participant a different name")
        if role == Role.COMMANDER and (commander := self.commander) is not None:
            raise UsageError(f"{commander.name} is already the incident commander; a team has only one")
        if member.is_responder and sum(other.is_responder for other in self.members) == RESPONDERS_MAX:
            raise UsageError(f"cannot add {member.name}: a team has at most {RESPONDERS_MAX} responders")
        if len(self._members) == MEMBERS_MAX:
            raise UsageError(f"cannot add {member.name}: a drill has at most {MEMBERS_MAX} named participants")
        self._members[_name_key(member.name)] = member
        return member

    def authorize(self, member: Member, verb: str) -> None:
        """Raise `NotPermitted` unless `member` may perform the action `verb`.

        A responder must belong to the team. Observers and instructors need not, since they can only read the status.
        """
        command = to_display_name(verb)
        if member.is_responder and self.find(member.name) != member:
            raise NotPermitted(f"{command}: {member.name!r} is not a {member.role} in this drill")
        if member.may_perform(verb):
            return
        if not member.is_responder:
            raise NotPermitted(f"{command}: an {member.role} cannot perform responder actions")
        commander = f" ({self.commander.name})" if self.commander is not None else ""
        raise NotPermitted(f"{command}: only the incident commander{commander} can do this")


def _name_key(name: str) -> str:
    return unicodedata.normalize("NFKC", " ".join(name.split())).casefold()
