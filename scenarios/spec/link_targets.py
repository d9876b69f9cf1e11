"""Parses the target of a network fault, which selects the links that the fault affects.

`A > B` is the link from the process A to the process B. `A B | C D` is every link between the two groups, in both
directions.
"""

import re
from collections.abc import Callable, Iterable

import msgspec

DirectedLink = tuple[str, str]  # (source process, destination process)
_TARGET_NAME = re.compile(r"[a-z][a-z0-9]*(?:\.[a-z]+(?:[+.]\d+)?)?\Z")


class LinkTarget(msgspec.Struct, frozen=True):
    """A parsed link target: `A B | C D`, or `A > B` with `one_way` set. `groups` holds the names on each side."""

    groups: tuple[tuple[str, ...], ...]
    one_way: bool


def parse_link_target(target: str) -> LinkTarget | None:
    """Parse a link target, or return None if it is invalid."""
    one_way = ">" in target
    groups = tuple(tuple(part.split()) for part in target.split(">" if one_way else "|"))
    valid = len(groups) == 2 if one_way else len(groups) >= 2
    names = [name for group in groups for name in group]
    if not valid or not all(groups) or not all(map(_TARGET_NAME.match, names)) or len(set(names)) < len(names):
        return None
    return LinkTarget(groups, one_way)


def parse_one_way_link(target: str) -> DirectedLink | None:
    """Parse `A > B` with exactly one name on each side, or return None."""
    link_target = parse_link_target(target)
    if link_target is None or not link_target.one_way or any(len(group) != 1 for group in link_target.groups):
        return None
    return link_target.groups[0][0], link_target.groups[1][0]


def selected_links(link_target: LinkTarget, resolve_target: Callable[[str], Iterable[str]]) -> frozenset[DirectedLink]:
    """Return the directed links that a target selects.

    `resolve_target` returns the processes that a name stands for. For example, `kv` may stand for kv1, kv2 and kv3.
    """
    groups = [{name for word in group for name in resolve_target(word)} for group in link_target.groups]
    forward = {
        (a, b) for i, left in enumerate(groups) for right in groups[i + 1 :] for a in left for b in right if a != b
    }
    return frozenset(forward if link_target.one_way else forward | {(b, a) for a, b in forward})
