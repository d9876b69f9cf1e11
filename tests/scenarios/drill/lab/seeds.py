"""A seed for each kind of lab drill fault, on one node and on several."""

from __future__ import annotations

from scenarios.drill.lab.faults import pick_fault

SEEDS: dict[str, int] = {}
for _seed in range(100):
    _trouble = pick_fault(_seed)
    SEEDS.setdefault(f"{_trouble.kind}-{len(_trouble.nodes)}", _seed)
