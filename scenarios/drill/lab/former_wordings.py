"""The lab drill's root causes as earlier releases worded them.

This is compatibility data and is never displayed: released drill scripts select a root cause by these words. Do not
reword it.
"""

from __future__ import annotations

from collections.abc import Sequence

# Fault kind (see `faults.KINDS`) -> its wording for one node and for several.
_TEMPLATES = {
    "stopped": (
        "the process of {nodes} is there and stands still",
        "the processes of {nodes} are there and stand still",
    ),
    "killed": (
        "the process of {nodes} has died, and nobody starts it again",
        "the processes of {nodes} have died, and nobody starts them again",
    ),
    "hung": ("the disk of {nodes} finishes no write", "the disks of {nodes} finish no write"),
    "apart": ("{nodes} is cut off from all others", "{nodes} are cut off from {others}"),
    "far": ("all links of {nodes} are slow, and it leads", ""),
}


def former_wordings(kind: str, nodes: Sequence[str], healthy_nodes: Sequence[str]) -> tuple[str, ...]:
    """Return the released wordings of a fault on `nodes`; none for a kind that was added later."""
    if kind not in _TEMPLATES:
        return ()
    one, several = _TEMPLATES[kind]
    return (
        (one if len(nodes) == 1 else several).format(
            nodes=_join_node_names(nodes), others=_join_node_names(healthy_nodes)
        ),
    )


def _join_node_names(nodes: Sequence[str]) -> str:
    return nodes[0] if len(nodes) == 1 else f"{', '.join(nodes[:-1])} and {nodes[-1]}"
