"""A seed for each kind of lab drill fault, on one node and on several."""

from scenarios.drill.lab.faults import pick_fault

SEED_COUNT: dict[str, int] = {}
for _seed in range(100):
    _trouble = pick_fault(_seed)
    SEED_COUNT.setdefault(f"{_trouble.cause.id}-{len(_trouble.nodes)}", _seed)
