"""Commands for leadership transfer, membership changes and gossip rumors.

Each class is a parsed command, such as `transfer n2`. Its `canonical` method formats it as a command line again. A
`NodeCommand` has the field `targets`, which names the nodes that the command acts on.
"""

from __future__ import annotations

from cluster.commands.command import BaseCommand, NodeCommand
from cluster.commands.line_reader import Line, parse_target_list, take_targets
from cluster.commands.targets import Targets, format_targets
from cluster.commands.verb import (
    ANY_NON_VOTER,
    ANY_TARGET,
    DANGER_NONE,
    Verb,
)
from cluster.commands.words import incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, is_node_id

_RUMOUR_CHARS_MAX = 200


class Transfer(NodeCommand, frozen=True):
    """Transfers leadership to the node that `targets` names."""

    def canonical(self) -> str:
        return f"transfer {self.targets_text}"


class Add(BaseCommand, frozen=True):
    """Adds nodes to the cluster, and starts those that do not exist yet.

    The nodes become voters once they have caught up with the log. With `learner`, they remain non-voting learners.
    """

    nodes: Targets
    learner: bool = False

    def canonical(self) -> str:
        return f"add {format_targets(self.nodes)}" + (" learner" if self.learner else "")


class Remove(NodeCommand, frozen=True):
    """Removes nodes from the cluster membership. Their processes keep running."""

    def canonical(self) -> str:
        return f"remove {self.targets_text}"


class Replace(NodeCommand, frozen=True):
    """Replaces the voter that `targets` names with the new node `node`, in a single membership change."""

    node: str

    def canonical(self) -> str:
        return f"replace {self.targets_text} {self.node}"


class Rumour(BaseCommand, frozen=True):
    """Sends a text to one node, which spreads it by gossip."""

    text: str = ""

    def canonical(self) -> str:
        return f"rumour {self.text}".rstrip()


def _parse_transfer(line: Line) -> Transfer:
    return line.end_with(Transfer(take_targets(line)))


def _parse_add(line: Line) -> Add:
    nodes: list[str] = []
    while line.words and not (nodes and line.words[0].key == "learner"):
        nodes += [node for node in _take_node_ids(line) if node not in nodes]
    if not nodes:
        raise incomplete_command(line.text, "a node such as n6")
    learner = bool(line.words) and line.words.pop(0).key == "learner"
    return line.end_with(Add(tuple(nodes), learner))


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


def _parse_replace(line: Line) -> Replace:
    old = parse_target_list(line, line.take(line.dialect.target_noun))
    if line.words and line.words[0].key in ("with", "by"):
        line.words.pop(0)
    new = _take_node_ids(line)
    if len(new) > 1:
        raise UsageError(f"'replace' takes one new node, got {len(new)}")
    return line.end_with(Replace(old, new[0]))


def _parse_rumour(line: Line) -> Rumour:
    text = line.remainder()
    if len(text) > _RUMOUR_CHARS_MAX:
        raise UsageError(f"rumor too long: {len(text)} characters (maximum {_RUMOUR_CHARS_MAX})")
    return Rumour(text)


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
    ),
    Verb(
        verb="add",
        read=_parse_add,
        usage="add N [learner]",
        group="protocol",
        words=(ANY_NON_VOTER, "learner"),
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
        verb="rumour",
        display_name="rumor",
        read=_parse_rumour,
        usage="rumor [TEXT]",
        group="protocol",
        danger=DANGER_NONE,
        help="Send a rumor to one node and watch it spread by gossip.",
        example="rumor deploy v2",
    ),
)
