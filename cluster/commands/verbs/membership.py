"""Commands for elections, leadership transfer, membership changes and gossip.

Each class is a parsed command, such as `transfer n2`. Its `canonical` method formats it as a command line again. A
`NodeCommand` has the field `targets`, which names the nodes that the command acts on.
"""

import re
from typing import Self

import msgspec

from cluster.commands.command import BaseCommand, NodeCommand
from cluster.commands.line_reader import Line, parse_target_list, parse_zone, take_targets
from cluster.commands.roster import Roster, resolve, resolve_one
from cluster.commands.targets import Targets, find_zone_name, format_targets, format_zone
from cluster.commands.verb import ANY_NON_VOTER, ANY_TARGET, ANY_ZONE, BUILT_IN_ONLY, DANGER_NONE, Verb
from cluster.commands.words import Word, incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, is_node_id

_RUMOUR_CHARS_MAX = 200
_ONE_NODE = r"n[1-9][0-9]*|leader(?:\+[0-9]+)?|followers\.[0-9]+|follower"
# The origin comes first, so that a text such as "hello from n1" is never taken apart.
# A comma can follow the origin, but a list such as "from n1, n2" is text.
_ORIGIN = re.compile(rf"from\s+(?P<origin>{_ONE_NODE}|any)(?:\s+|\Z|,(?!\s*(?:{_ONE_NODE})\b)\s*)", re.IGNORECASE)
_MISPLACED_ORIGIN = re.compile(rf"(?:(?:(?P<text>.*)\s+)?(?:from|at|on)\s+)?(?P<origin>{_ONE_NODE})", re.IGNORECASE)


class Transfer(NodeCommand, frozen=True):
    """Transfers leadership to the node that `targets` names, or to a voter in that zone."""

    def canonical(self) -> str:
        return f"transfer {self.targets_text}"

    def resolved(self, roster: Roster) -> Self:
        nodes = resolve(self.targets, roster)
        if len(self.targets) == 1 and find_zone_name(self.targets[0]):
            is_leader_there = roster.leader is not None and roster.leader in nodes
            nodes = resolve(("leader",), roster) if is_leader_there else (resolve_one(self.targets[0], roster),)
        return msgspec.structs.replace(self, targets=nodes)


class Timeout(NodeCommand, frozen=True):
    """Makes the election timers of `targets` expire now."""

    def canonical(self) -> str:
        return f"timeout {self.targets_text}"


class Add(BaseCommand, frozen=True):
    """Adds nodes to the cluster, and starts those that do not exist yet.

    The nodes become voters once they have caught up with the log. With `learner`, they remain non-voting learners.
    """

    nodes: Targets
    learner: bool = False
    zone: str = ""

    def canonical(self) -> str:
        text = f"add {format_targets(self.nodes)}"
        if self.learner:
            text += " learner"
        return f"{text} in {format_zone(self.zone)}" if self.zone else text

    def resolved(self, roster: Roster) -> Self:
        if self.zone:
            roster.zones.require(self.zone)
        return self


class Remove(NodeCommand, frozen=True):
    """Removes nodes from the cluster membership. Their processes keep running."""

    def canonical(self) -> str:
        return f"remove {self.targets_text}"


class Replace(NodeCommand, frozen=True):
    """Replaces the voter that `targets` names with the new node `node`, in a single membership change."""

    node: str

    def canonical(self) -> str:
        return f"replace {self.targets_text} {self.node}"


class Forget(NodeCommand, frozen=True):
    """Removes crashed non-members from gossip and from the lab, like Cassandra's `nodetool removenode`."""

    def canonical(self) -> str:
        return f"forget {self.targets_text}"


class Rumour(BaseCommand, frozen=True):
    """Sends a text to one node, which spreads it by gossip. `origin` is that node, or "" for a random one."""

    text: str = ""
    origin: str = ""

    def canonical(self) -> str:
        # `from any` keeps a text that itself starts with "from n5" from being read as an origin.
        origin = self.origin or ("any" if _ORIGIN.match(self.text) else "")
        return " ".join(filter(None, ("rumour", origin and f"from {origin}", self.text)))

    def target_expressions(self) -> tuple[Targets, ...]:
        return ((self.origin,),) if self.origin else ()

    def resolved(self, roster: Roster) -> Self:
        if not self.origin:
            return self
        (node,) = resolve((self.origin,), roster)
        return msgspec.structs.replace(self, origin=node)

    @property
    def origin_hint(self) -> str:
        """A note to append to the response if the text looks like an attempt to choose the origin, or ""."""
        found = None if self.origin else _MISPLACED_ORIGIN.fullmatch(self.text)
        if found is None:
            return ""
        command = " ".join(filter(None, ("rumor from", found["origin"], found["text"])))
        return f" (to choose the origin, use '{command}')"


def _parse_transfer(line: Line) -> Transfer:
    return line.end_with(Transfer(take_targets(line)))


def _parse_timeout(line: Line) -> Timeout:
    return line.end_with(Timeout(take_targets(line)))


def _parse_add(line: Line) -> Add:
    nodes: list[str] = []
    while line.words and not (nodes and line.words[0].key in ("learner", "in")):
        nodes += [node for node in _take_node_ids(line) if node not in nodes]
    if not nodes:
        raise incomplete_command(line.text, "a node such as n6")
    learner = False
    zone = ""
    while line.words:
        if line.words[0].key == "learner" and not learner:
            learner = True
            line.words.pop(0)
        elif line.words[0].key == "in" and not zone:
            line.words.pop(0)
            zone = parse_zone(line, line.take("a zone"))
        else:
            break
    return line.end_with(Add(tuple(nodes), learner, zone))


def _take_node_ids(line: Line) -> list[str]:
    """Consume a comma-separated list of node ids, which need not exist yet."""
    word = line.take("a node such as n6")
    nodes = [node.strip() for node in word.key.split(",")]
    for node in nodes:
        if not is_node_id(node):
            raise invalid_word(word, "a node such as n6")
        if int(node[1:]) > NODES_MAX:
            raise invalid_word(word, f"a node from n1 to n{NODES_MAX}")
    return nodes


def _parse_remove(line: Line) -> Remove:
    return line.end_with(Remove(take_targets(line)))


def _parse_forget(line: Line) -> Forget:
    return line.end_with(Forget(take_targets(line)))


def _parse_replace(line: Line) -> Replace:
    old = parse_target_list(line, line.take(line.dialect.target_noun))
    if line.words and line.words[0].key in ("with", "by"):
        line.words.pop(0)
    new = _take_node_ids(line)
    if len(new) > 1:
        raise UsageError(f"'replace' takes one new node, got {len(new)}")
    return line.end_with(Replace(old, new[0]))


def _parse_rumour(line: Line) -> Rumour:
    origin = ""
    text = line.remainder()
    if found := _ORIGIN.match(text):
        (origin,) = parse_target_list(line, Word(found["origin"], line.words[1].column))
        text = text[found.end() :]
    if len(text) > _RUMOUR_CHARS_MAX:
        raise UsageError(f"rumor too long: {len(text)} characters (maximum {_RUMOUR_CHARS_MAX})")
    return Rumour(text, "" if origin == "any" else origin)


VERBS = (
    Verb(
        verb="transfer",
        read=_parse_transfer,
        usage="transfer T",
        group="protocol",
        words=(ANY_TARGET,),
        danger=DANGER_NONE,
        help="Transfer leadership to T.",
        example="transfer followers.1",
        random_in=BUILT_IN_ONLY,
    ),
    Verb(
        verb="timeout",
        read=_parse_timeout,
        usage="timeout T",
        group="protocol",
        words=(ANY_TARGET,),
        danger=DANGER_NONE,
        help="Make the election timer of T expire now. With pre-vote, a healthy leader stays.",
        example="timeout followers.1",
    ),
    Verb(
        verb="add",
        read=_parse_add,
        usage="add N [learner] [in ZONE]",
        group="protocol",
        words=(ANY_NON_VOTER, "learner", "in", ANY_ZONE),
        help="Add N as a voter (once it has caught up) or as a learner. Starts N if it is new.",
        undo="remove the node",
        example="add n6",
    ),
    Verb(
        verb="remove",
        read=_parse_remove,
        usage="remove T",
        group="protocol",
        words=(ANY_TARGET,),
        help="Remove nodes from the cluster membership; their processes keep running.",
        undo="add the nodes again",
        example="remove n3",
    ),
    Verb(
        verb="replace",
        read=_parse_replace,
        usage="replace T N",
        group="protocol",
        words=(ANY_TARGET, ANY_NON_VOTER),
        help="Replace voter T with N in one membership change (joint consensus).",
        undo="swap the nodes back",
        example="replace n3 n6",
    ),
    Verb(
        verb="forget",
        read=_parse_forget,
        usage="forget T",
        group="protocol",
        words=(ANY_TARGET,),
        help="Remove crashed nodes from gossip and from the lab, after 'remove'.",
        undo="add the nodes again",
        example="forget n5",
    ),
    Verb(
        verb="rumour",
        display_name="rumor",
        read=_parse_rumour,
        usage="rumor [from T] [TEXT]",
        group="protocol",
        danger=DANGER_NONE,
        help="Send a rumor to T, or to a random node, and watch it spread by gossip.",
        example="rumor deploy v2",
    ),
)
