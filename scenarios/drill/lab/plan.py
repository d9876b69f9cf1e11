"""Plans the lab drill.

Invariant: the same seed and level give the same plan.
"""

import random
from math import comb
from zlib import crc32

from cluster.text.phrases import join_words
from scenarios.drill.lab import causes
from scenarios.drill.lab.faults import NODES, TEMPLATES, LabFault, pick_fault
from scenarios.drill.model.choices import Choice
from scenarios.drill.model.plan import DETAIL_LEVEL_MIN, LAB, LEVELS, Batch, Plan


def plan_lab_drill(seed: int, level: int, batches: int = 0, cause_option: str = "") -> Plan:
    """Plan a lab drill at the difficulty `level`.

    `batches` limits the number of batches. 0 uses the level's default.
    """
    fault = pick_fault(seed, cause_option)
    difficulty = LEVELS[level]
    rng = random.Random(f"{seed}/{LAB}/{level}")
    baseline_batches = rng.randint(2, 3)
    count = max(batches or difficulty.max_batches, baseline_batches + 1)
    _skip_draws(fault, rng)
    choices = _build_choices(fault, seed, level)
    rng.shuffle(choices)
    batch_list = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > baseline_batches) for k in range(1, count + 1))
    return Plan(
        slug=LAB,
        seed=seed,
        level=level,
        batches=batch_list,
        choice_texts=tuple(choice.text for choice in choices),
        root_cause=fault.description,
        decoys=(),
        choices=tuple(choices),
        root_cause_id=fault.cause.id,
        cause=cause_option,
    )


def _skip_draws(fault: LabFault, rng: random.Random) -> None:
    """Advance `rng` by two shuffles. People share seeds, and the order of a seed's menu depends on these draws."""
    cause_count = sum(1 for template in TEMPLATES.values() if len(fault.nodes) == 1 or template.plural_text)
    node_set_count = comb(len(NODES), len(fault.nodes))
    for count in (cause_count, node_set_count):
        rng.shuffle(list(range(count - 1)))


def _build_choices(fault: LabFault, seed: int, level: int) -> list[Choice]:
    """Return the menu of root causes, the true one first."""
    wrong = [cause for cause in fault.menu if cause != fault.cause]
    suffix = ""
    if level < DETAIL_LEVEL_MIN:  # the trainee need not find the faulty nodes, so every choice names them
        suffix = f" ({join_words(fault.nodes)})"
        wrong = [cause for cause in wrong if len(fault.nodes) == 1 or cause != causes.SLOW_LEADER]
    sampled = random.Random(f"{seed}/{LAB}/{level}/choices").sample(wrong, LEVELS[level].choice_count - 1)
    return [Choice(cause.id, cause.text + suffix) for cause in (fault.cause, *sampled)]
