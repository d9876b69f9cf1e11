"""Classifies the cycles in a dependency graph of transactions (Adya 1999).

The edges are write-write (ww), write-read (wr) and read-write (rw) dependencies. An rw edge is also called an
*anti-dependency*. From most to least severe, the classes are:
- G0: only ww edges.
- G1c: ww and wr edges.
- G-single: exactly one rw edge.
- G-nonadjacent: several rw edges, no two of them consecutive.
- G2: two consecutive rw edges.

`PROCESS` and `REALTIME` edges order transactions in time, and may occur in any class.
"""

from __future__ import annotations

from itertools import pairwise

from cluster.check.workloads.txn.graph import ANTI_DEPENDENCIES, KINDS_BY_ORDER, PROCESS, REALTIME, WR, WW, Edge

CycleEdge = tuple[int, Edge, int]  # (source transaction, edge that leaves it, next transaction on the cycle)

# An automaton reads the edges of a cycle. For each state, it maps the allowed edge kinds to the next state.
Automaton = tuple[dict[int, int], ...]
_START = 0
_AFTER_RW = 1
_G0_KINDS = (WW, PROCESS, REALTIME)
_NON_RW_KINDS = (*_G0_KINDS, WR)
_NON_RW_TO_START = dict.fromkeys(_NON_RW_KINDS, _START)
_RW_TO_AFTER_RW = dict.fromkeys(ANTI_DEPENDENCIES, _AFTER_RW)

# These accept a cycle that leads from `_START` back to `_START`. Each accepts its class and all more severe ones.
G0: Automaton = (dict.fromkeys(_G0_KINDS, _START),)
G1C: Automaton = (_NON_RW_TO_START,)
G_NONADJACENT: Automaton = (_NON_RW_TO_START | _RW_TO_AFTER_RW, _NON_RW_TO_START)
ANY_CYCLE: Automaton = (_NON_RW_TO_START | dict.fromkeys(ANTI_DEPENDENCIES, _START),)
# This accepts a cycle that leads from `_START` to `_AFTER_RW`. Such a cycle has exactly one rw edge.
G_SINGLE: Automaton = (_NON_RW_TO_START | _RW_TO_AFTER_RW, dict.fromkeys(_NON_RW_KINDS, _AFTER_RW))


def count_anti_dependencies(cycle: list[CycleEdge]) -> int:
    return sum(edge[1] in ANTI_DEPENDENCIES for _, edge, _ in cycle)


def classify_cycle(cycle: list[CycleEdge]) -> str:
    """Return the name of the class, with a suffix if the cycle depends on time, such as "G1c-realtime"."""
    kinds = [edge[1] for _, edge, _ in cycle]
    anti_dependencies = count_anti_dependencies(cycle)
    if not anti_dependencies:
        name = "G1c" if WR in kinds else "G0"
    elif anti_dependencies == 1:
        name = "G-single"
    elif any(one in ANTI_DEPENDENCIES and other in ANTI_DEPENDENCIES for one, other in pairwise([*kinds, kinds[0]])):
        name = "G2"
    else:
        name = "G-nonadjacent"
    if PROCESS in kinds:
        return f"{name}-process"
    return name if all(kind in KINDS_BY_ORDER[""] for kind in kinds) else f"{name}-realtime"
