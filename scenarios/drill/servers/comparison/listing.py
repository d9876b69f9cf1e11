"""The items of a listing, and the parser for a listing's output."""

from collections.abc import Mapping
from typing import NamedTuple


class Item(NamedTuple):
    value: str
    hidden: str


class Listing(NamedTuple):
    """The items by name. With an `error`, the script has failed, and an item that it did not print may still exist."""

    items: Mapping[str, Item]
    error: str = ""

    def knows(self, name: str) -> bool:
        """Return whether the listing shows the item, or shows that it does not exist."""
        return name in self.items or not self.error


def parse_items(output: str, *, is_complete: bool = True) -> dict[str, Item]:
    """Join the values of lines with the same name, such as the entries of a list."""
    lines = output.split("\n")
    if not is_complete:
        lines.pop()  # it may be cut off
    items: dict[str, Item] = {}
    for line in lines:
        name, _, rest = line.partition("\t")
        value, _, hidden = rest.partition("\t")
        if earlier := items.get(name):
            value = ", ".join(filter(None, (earlier.value, value)))
            hidden = earlier.hidden + hidden
        if name.strip():
            items[name] = Item(value.strip(), hidden)
    return items
