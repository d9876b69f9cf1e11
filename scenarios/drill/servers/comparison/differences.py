"""Compares the three runs of a listing: before the incident, just after its injection, and at the end.

An item that ends as the injection left it is not the trainee's, and is omitted. One that ends as it was before the
incident is *reverted*. For example, a cause raises `min-replicas-to-write` from 0 to 2. At the end, 2 is omitted, 0 is
reverted, and 1 is a change.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from scenarios.drill.servers.comparison.listing import Item, Listing


class Difference(NamedTuple):
    """An item that has changed. `old` is None if it was added, and `new` is None if it was removed.

    Attributes:
        is_reverted: Whether the item is again as it was before the incident.
        is_doubtful: Whether the injection may have made the change, because the item was not listed after it.
        parts: The differences that were added or removed together with this one.
    """

    listing: str
    name: str
    old: Item | None
    new: Item | None
    is_reverted: bool = False
    is_doubtful: bool = False
    parts: tuple[Difference, ...] = ()


def compare(listing: str, before: Listing, injected: Listing, after: Listing) -> Iterator[Difference]:
    """Yield the differences in the order of the listing. A failed run never makes an item look added or removed."""
    for name in {**after.items, **injected.items, **before.items}:
        baseline = injected if injected.knows(name) else before
        if not baseline.knows(name) or not after.knows(name):
            continue
        old = baseline.items.get(name)
        new = after.items.get(name)
        if old != new:
            is_reverted = before.knows(name) and new == before.items.get(name)
            yield Difference(listing, name, old, new, is_reverted, is_doubtful=baseline is not injected)


def fold_parts(differences: Sequence[Difference]) -> list[Difference]:
    """Report each change once: a new table without its columns, and an edited file only by its changed settings."""
    by_name = {each.name: each for each in differences}
    parts: dict[str, list[Difference]] = {}
    explained: set[str] = set()
    separate = []
    for each in differences:
        wholes = [by_name[name] for name in _list_wholes(each.name) if name in by_name]
        wholes = [whole for whole in wholes if whole.is_reverted == each.is_reverted]
        if outermost := next((whole for whole in wholes if whole.old is None or whole.new is None), None):
            parts.setdefault(outermost.name, []).append(each)
            continue
        separate.append(each)
        explained.update(whole.name for whole in wholes if _differs_only_in_content(whole))
    return [each._replace(parts=tuple(parts.get(each.name, ()))) for each in separate if each.name not in explained]


def _list_wholes(name: str) -> Iterator[str]:
    """Yield the names of which `name` can be a part, the outermost first."""
    for index, character in enumerate(name[:-1]):
        if character == "/":
            yield name[: index + 1]
        elif name.startswith(", ", index):
            yield name[:index]


def _differs_only_in_content(difference: Difference) -> bool:
    return difference.old is not None and difference.new is not None and difference.old.value == difference.new.value
