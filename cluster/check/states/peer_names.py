"""`PeerNames`: finds the server that a program's own name for a peer stands for.

The server file gives each server's name and ports. Any other name is never guessed from its form, because `1` and
`node-1` can each mean the first server or the second. A server reveals its name in `ID_FIELD`, or else by
winning an election with a vote for that name. Until then the name is *unmatched*, and a vote for it is shown as
`ID 2`. That is enough to compare one server's votes with each other.

An unmatched name may also be the program's value for nobody, such as 0 or 999. If that counted as a vote, the next
real vote would be a double vote, so a name that looks like such a *blank* counts as no vote.
"""

import re
import string
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from cluster.check.invariants.monitor import forget_oldest
from cluster.check.states.fields import read_name
from cluster.check.states.log import InvalidState, format_value
from cluster.core.types import NodeId, Role
from cluster.telemetry.event_types.reported_state import ID_FIELD

ADD_ID: Final = f'report each server\'s own ID as "{ID_FIELD}"'

_NAMES_MAX: Final = 1_000
_NAME_CHARS_MAX: Final = 64
_PORT: Final = re.compile(r"(?::|, |port\W{1,3})(\d{4,5})\b", re.IGNORECASE)
# An object's fields, address or hash code can differ between two reports of the same vote.
_OBJECT: Final = re.compile(r"[{<]|, \w+=|^0x[0-9a-f]{10,12}$|[A-Z]\w*@[0-9a-f]{5,8}$")


class Ballot(NamedTuple):
    """A server's role and term, and the name in its `voted_for`, which is "" for nobody."""

    role: str = ""
    term: int = -1
    name: str = ""


class PeerNames:
    """`aliases` has the servers by their lower-case names and their ports. `ballots` has each one's last report."""

    def __init__(self, aliases: Mapping[str, NodeId], first_node: NodeId) -> None:
        self._first_node = first_node
        self.ballots: dict[NodeId, Ballot] = {}
        self.own_names: dict[NodeId, str] = {}
        self._aliases = dict(aliases)
        self._votes: dict[tuple[NodeId, str], tuple[int, str | None]] = {}  # by voter and name, with the last term
        self._initial_names: set[str] = set()  # from before any election
        self._candidate_names: dict[str, NodeId] = {}  # the first candidate that chose each name
        self._has_election = False
        self._has_other_blank = False  # than 0

    def find(self, name: str) -> NodeId | None:
        owners = {node for node, own in self.own_names.items() if own == name}
        if not owners:
            owners = {self._aliases[each] for each in (name.lower(), *_PORT.findall(name)) if each in self._aliases}
        return owners.pop() if len(owners) == 1 else None

    def learn(self, node: NodeId, name: str) -> None:
        self.own_names[node] = name
        stem = name.lower().rstrip(string.digits)
        if stem and not stem.endswith(":") and self._aliases.get(name.lower()) != node:
            # A program that counts from n0 means another server by n1 than the server file does.
            self._aliases = {
                alias: each for alias, each in self._aliases.items() if alias.rstrip(string.digits) != stem
            }

    def read_vote(self, node: NodeId, role: str, term: int, value: Any) -> str | None:
        """Return the server or the unmatched name that `value` is a vote for. Raise `InvalidState` if it is no name."""
        name = read_name(value)
        if not self.find(name) and (len(name) > _NAME_CHARS_MAX or _OBJECT.search(name) or isinstance(value, bool)):
            raise InvalidState(f"expected null, or a server's ID or address, got {format_value(value)}")
        before = self.ballots.get(node, Ballot())
        ballot = self.ballots[node] = Ballot(role, term, name)
        # A program can start with null, and later clear its vote with 0.
        self._has_other_blank |= not name and (term > 0 or str(value) == "-1")
        self._observe_election(node, before, ballot)
        if not name:
            return None
        last_term, vote = self._votes.pop((node, name), (None, None))
        # A vote that has not changed keeps its value, even if its name has been matched since.
        if last_term != term and before.name != name:
            vote = self.find(name) or (None if self._is_blank(before, ballot) else f"ID {name}")
        self._votes[node, name] = (term, vote)
        forget_oldest(self._votes, _NAMES_MAX)
        return vote

    def _observe_election(self, node: NodeId, before: Ballot, ballot: Ballot) -> None:
        role, term, name = ballot
        is_running = role in (Role.CANDIDATE, Role.LEADER)
        self._has_election |= is_running
        # Terms start at 0 or 1.
        if before == Ballot() and not self._has_election and term <= 1:
            self._initial_names.add(name)
        if not is_running or not name or name in self._initial_names:
            return
        if name != before.name:
            self._candidate_names.setdefault(name, node)
            forget_oldest(self._candidate_names, _NAMES_MAX)
        # A candidate can show another's name halfway through a change, and a leader if it does not record its own vote.
        has_won = role == Role.LEADER and before == Ballot(Role.CANDIDATE, term, name)
        is_own = has_won and self._candidate_names.get(name) == node
        # Only the first server can have the ID 0.
        if is_own and node not in self.own_names and (name != "0" or node == self._first_node):
            self.learn(node, name)

    def _is_blank(self, before: Ballot, ballot: Ballot) -> bool:
        if ballot.name in self._initial_names:
            return True
        if ballot.name == "0":
            return not self._has_other_blank
        # A candidate votes for itself before any other server does, and a new term is where programs clear the vote.
        is_unclaimed = bool(self._candidate_names) and ballot.name not in self._candidate_names
        return is_unclaimed and ballot.term != before.term

    def describe_unmatched(self) -> str:
        """Return a note about the names that no server has claimed, or ""."""
        names = sorted({name for _, name in self._votes if not self.find(name)})
        blanks = {name for (_, name), (_, vote) in self._votes.items() if vote is None}
        is_complete = self.own_names.keys() >= self.ballots.keys()
        effects = []
        if counted := [name for name in names if name not in blanks]:
            effects.append(f"{counted[0]} matches no server, so such votes were only compared with each other")
        if skipped := [name for name in names if name in blanks and not (is_complete and name == "0")]:
            effects.append(f"{skipped[0]} was read as no vote")
        return f"voted_for {', and '.join(effects)}; {ADD_ID}, and no vote as null" if effects else ""
