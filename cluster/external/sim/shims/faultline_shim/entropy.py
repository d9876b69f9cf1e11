"""Derives random numbers, UUIDs and the PID from the seed, and hashes tasks and threads without their addresses."""

from __future__ import annotations

import asyncio
import concurrent.futures
import itertools
import os
import random
import threading
import uuid
from typing import Any

from . import patch

_rng = random.Random(0)
_real_seed = random.Random.seed
_hashes = itertools.count(1)


def _seed(rng: random.Random, a: Any = None, version: int = 2) -> None:
    _real_seed(rng, _rng.getrandbits(64) if a is None else a, version)


def _hash_by_first_use(instance: Any) -> int:
    """Number the instance, so that a set of them, such as the result of `asyncio.wait`, has a repeatable order."""
    try:
        number: int = instance._faultline_hash
    except AttributeError:
        number = instance._faultline_hash = next(_hashes)
    return number


def install() -> None:
    patch(os, urandom=_rng.randbytes)
    patch(random.Random, seed=_seed)
    patch(random, _urandom=_rng.randbytes, seed=vars(random)["_inst"].seed)
    patch(threading.Thread, __hash__=_hash_by_first_use)
    patch(concurrent.futures.Future, __hash__=_hash_by_first_use)
    # asyncio's classes are written in C and cannot be changed, so subclasses replace them.
    future = type("Future", (asyncio.Future,), {"__hash__": _hash_by_first_use, "__slots__": ()})
    task = type("Task", (asyncio.Task, future), {"__hash__": _hash_by_first_use, "__slots__": ()})
    gathering = type("_GatheringFuture", (vars(asyncio.tasks)["_GatheringFuture"], future), {})
    patch(asyncio, Future=future, Task=task)
    patch(asyncio.futures, Future=future)
    patch(asyncio.tasks, Task=task, _GatheringFuture=gathering)


def set_seed(seed: int) -> None:
    _rng.seed(f"entropy {seed}")
    random.seed()
    pid = _rng.randrange(1_000, 4_000_000)
    patch(os, getpid=lambda: pid)
    patch(uuid, _generate_time_safe=None, _node=1 << 40)  # one MAC address, as for real processes on one machine
