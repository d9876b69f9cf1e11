"""The wording of what happens to a node, shared by every screen and report: "is killed", "becomes leader of term 3"."""

import re

from cluster.text.phrases import pluralize

# The singular and the plural predicate, by a fault's verb or by the event.
PREDICATES = {
    "pause": ("is paused", "are paused"),
    "crash": ("is killed", "are killed"),
    "stop": ("is stopped", "are stopped"),
    "power": ("loses power", "lose power"),
    "wipe": ("has its data wiped", "have their data wiped"),
    "isolate": ("is isolated", "are isolated"),
    "cut": ("is partitioned from the rest", "are partitioned from the rest"),
    "down": ("is down", "are down"),
    "start": ("starts", "start"),
    "restart": ("restarts", "restart"),
    "resume": ("resumes", "resume"),
    "reconnect": ("is reconnected", "are reconnected"),
    "step down": ("steps down", "step down"),
}
# The event by which a node runs again, by the state of its process.
RECOVERIES = {"down": "restart", "paused": "resume"}


def format_predicate(event: str, node_count: int = 1) -> str:
    """Return `is killed` or `are killed` for a key of `PREDICATES`."""
    return pluralize(node_count, *PREDICATES[event])


def format_election(term: int = 0) -> str:
    """Return `becomes leader of term 3`. Unlike "is elected", this is also true of a server that was promoted."""
    return f"becomes leader of term {term}" if term else "becomes leader"


def shorten_elections(text: str) -> str:
    """Omit the terms of the elections in `text`, for a row that has no room for them."""
    return re.sub(r"(?<=becomes leader) of term \d+", "", text)  # allow(prose): shortens this module's own phrase
