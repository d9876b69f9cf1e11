"""Reference results from third-party sketches with our hashes: `python -m tests.scenarios.kit.sketch.peers`.

Regenerating them needs datasketch and pyprobables, which are not test dependencies because one of them requires scipy.
The output file records their versions.
"""

import hashlib
import json
import warnings
from importlib import import_module, metadata
from pathlib import Path
from typing import Any

from scenarios.kit.sketch import bloom, count_min
from scenarios.kit.sketch.hyperloglog import HASH_BITS, hash_item

KEPT = Path(__file__).with_suffix(".json")
ITEMS = [f"item {number}" for number in range(20_000)]
PRECISIONS = (10, 14)
# Item n is counted n % 50 + 1 times.
TABLES = (count_min.Shape(256, 2), count_min.Shape(2_048, 4))
COUNTED = ITEMS[:1_500]
EXPECTED, ERROR_RATE = 4_000, 0.01


def digest(content: bytes | bytearray) -> str:
    return hashlib.sha256(content).hexdigest()


def _cardinalities(precision: int) -> dict[str, Any]:
    """Convert the hash: datasketch ranks by the highest set bit, while we and Redis use the lowest."""
    peer = import_module("datasketch").HyperLogLogPlusPlus

    def counted(seed: int) -> Any:
        rest = HASH_BITS - precision

        def turned(item: bytes) -> int:
            bits = hash_item(item.decode(), seed)
            return int(f"{bits >> precision:0{rest}b}"[::-1], 2) << precision | bits & (1 << precision) - 1

        sketch = peer(p=precision, hashfunc=turned)
        for item in ITEMS:
            sketch.update(item.encode())
        return sketch

    one, other = counted(1), counted(2)
    found = {"registers": digest(bytes(one.reg.tolist())), "estimate": round(one.count())}
    one.merge(other)  # checks the precision but not the hash
    return {
        **found,
        "merged with another seed": digest(bytes(one.reg.tolist())),
        "estimate of both": round(one.count()),
    }


def _counts(shape: count_min.Shape) -> dict[str, Any]:
    sketch = import_module("probables").CountMinSketch(
        width=shape.width, depth=shape.depth, hash_function=lambda item, _depth: list(count_min.positions(item, shape))
    )
    for number, item in enumerate(COUNTED):
        sketch.add(item, number % 50 + 1)
    estimates = [sketch.check(item) for item in COUNTED]
    return {
        "estimates": digest(json.dumps(estimates).encode()),
        "largest": max(estimates),
        "total": sketch.elements_added,
    }


def _seen() -> dict[str, Any]:
    shape = bloom.shape_for(EXPECTED, ERROR_RATE)
    peer = import_module("probables").BloomFilter(
        est_elements=EXPECTED,
        false_positive_rate=ERROR_RATE,
        hash_function=lambda item, _depth: bloom.positions(item, shape),
    )
    for item in ITEMS[:EXPECTED]:
        peer.add(item)
    wrong = sum(peer.check(item) for item in ITEMS[EXPECTED:])
    return {
        "bits": peer.number_bits,
        "hashes": peer.number_hashes,
        "wrong": wrong,
        "fill": peer._cnt_number_bits_set() / peer.number_bits,
    }


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    figures = {
        "versions": {name: metadata.version(name) for name in ("datasketch", "pyprobables")},
        "cardinalities": {str(precision): _cardinalities(precision) for precision in PRECISIONS},
        "counts": {f"{shape.width}x{shape.depth}": _counts(shape) for shape in TABLES},
        "seen": _seen(),
    }
    KEPT.write_text(json.dumps(figures, indent=2) + "\n", encoding="utf-8")
