"""`Emphasis`: the messages and log entries that a caption names, so that the picture can make them stand out."""

import re
from functools import lru_cache
from typing import Final, NamedTuple

from cluster.debugger.picture.clip import Flight

_LOST: Final = "✗"


class Emphasis(NamedTuple):
    """What a caption has in parentheses, as in `(nack)`, and the entries that it calls `entry 2` or `x=1`."""

    labels: frozenset[str] = frozenset()
    indexes: frozenset[int] = frozenset()
    contents: frozenset[str] = frozenset()

    def names_message(self, flight: Flight) -> bool:
        """Return whether the message is named. `(no)` includes `no:log`, and `(✗ entry)` names only lost entries."""
        names = [flight.label.text, flight.label.text.partition(":")[0]]
        if flight.lost is not None:
            names = [_LOST, *(_LOST + name for name in names)]
        return not self.labels.isdisjoint(names)

    def names_entry(self, index: int, content: str) -> bool:
        return index in self.indexes or content.lower() in self.contents | self.labels


@lru_cache(maxsize=8)
def read_emphasis(caption: str) -> Emphasis:
    words = caption.lower()
    asides = ",".join(re.findall(r"\(([^()]*)\)", words))
    # allow(prose): a talk's caption names the entries to highlight
    numbers = " ".join(re.findall(r"\bentr(?:y|ies) (#?\d+(?:(?:,| and) #?\d+)*)", words))
    return Emphasis(
        labels=frozenset(filter(None, "".join(asides.split()).split(","))),
        indexes=frozenset(map(int, re.findall(r"\d{1,18}", numbers))),
        contents=frozenset(re.findall(r"\b\w+=\w+", words)),
    )
