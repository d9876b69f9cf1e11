"""With the same hashes, our registers, cells, bits and errors match datasketch and pyprobables (see `peers`)."""

import json

import pytest

from scenarios.kit.sketch.bloom import Bloom, shape_for
from scenarios.kit.sketch.count_min import CountMin, Shape
from scenarios.kit.sketch.hyperloglog import HyperLogLog, merge_sketches
from tests.scenarios.kit.sketch.peers import COUNTED, ERROR_RATE, EXPECTED, ITEMS, KEPT, PRECISIONS, TABLES, digest

pytestmark = pytest.mark.exhaustive

PEERS = json.loads(KEPT.read_text(encoding="utf-8"))


def counted(precision: int, seed: int) -> HyperLogLog:
    sketch = HyperLogLog(precision, seed)
    for item in ITEMS:
        sketch.add(item)
    return sketch


@pytest.mark.parametrize("precision", PRECISIONS)
def test_hyperloglog_matches_the_reference(precision: int) -> None:
    theirs, one, other = PEERS["cardinalities"][str(precision)], counted(precision, 1), counted(precision, 2)
    both = merge_sketches([one, other], check_seeds=False)
    assert (digest(one.registers), digest(both.registers)) == (theirs["registers"], theirs["merged with another seed"])
    # Same registers, different estimator: the reference corrects its bias with tables.
    assert one.estimate == pytest.approx(theirs["estimate"], rel=one.error)
    assert both.estimate == pytest.approx(theirs["estimate of both"], rel=one.error)
    assert theirs["estimate of both"] > 1.9 * len(ITEMS)  # a merge that ignores the hash counts every item twice


@pytest.mark.parametrize("shape", TABLES, ids=str)
def test_count_min_matches_the_reference(shape: Shape) -> None:
    theirs, sketch = PEERS["counts"][f"{shape.width}x{shape.depth}"], CountMin(shape)
    for number, item in enumerate(COUNTED):
        for _ in range(number % 50 + 1):
            sketch.add(item)
    estimates = [sketch.estimate(item) for item in COUNTED]
    assert (max(estimates), sketch.total) == (theirs["largest"], theirs["total"])
    assert digest(json.dumps(estimates).encode()) == theirs["estimates"]


def test_bloom_filter_matches_the_reference() -> None:
    theirs, shape = PEERS["seen"], shape_for(EXPECTED, ERROR_RATE)
    filled = Bloom(shape)
    for item in ITEMS[:EXPECTED]:
        filled.add(item)
    assert (shape.bits, shape.hashes, filled.fill) == (theirs["bits"], theirs["hashes"], theirs["fill"])
    assert sum(item in filled for item in ITEMS[EXPECTED:]) == theirs["wrong"]
