"""Derives random numbers and UUIDs from the seed, and hashes tasks and threads without their addresses."""

from __future__ import annotations

import asyncio
import concurrent.futures
import itertools
import os
import random
import sys
import threading
import uuid
from collections.abc import Collection, Iterable
from typing import Any

from . import patch, wrap
from .scheduler import SCHEDULER

_WINDOW_US = 250_000
_shared_rng: random.Random = vars(random)["_inst"]
_rng = random.Random(0)
_real_seed = random.Random.seed
_hashes = itertools.count(1)


def _seed(rng: random.Random, a: Any = None, version: int = 2) -> None:
    if rng is _shared_rng and a is not None:
        SCHEDULER.on_tick = None  # the program expects this seed's sequence
    _real_seed(rng, _rng.getrandbits(64) if a is None else a, version)


def _set_shared_state(state: Any) -> None:
    SCHEDULER.on_tick = None
    _shared_rng.setstate(state)


def _get_shared_state() -> Any:
    SCHEDULER.on_tick = None
    return _shared_rng.getstate()


def _hash_by_first_use(instance: Any) -> int:
    """Number the instance, so that a set of them, such as the result of `asyncio.wait`, has a repeatable order."""
    try:
        number: int = instance._faultline_hash
    except AttributeError:
        number = instance._faultline_hash = next(_hashes)
    return number


def _deduplicate(awaitables: Iterable[object] = ()) -> Collection[object]:
    """Replace `set` in asyncio, whose `as_completed` would start coroutines in the order of their addresses."""
    items = list(awaitables)
    if all(map(asyncio.isfuture, items)):
        return set(items)
    return dict.fromkeys(items)


def install() -> None:
    patch(os, urandom=_rng.randbytes)
    wrap(os, ("getrandom",), lambda _: lambda size, flags=0: _rng.randbytes(size))
    wrap(sys.modules.get("ssl"), ("RAND_bytes",), lambda _: _rng.randbytes)  # asyncio has imported it, if it exists
    patch(random.Random, seed=_seed)
    patch(
        random, _urandom=_rng.randbytes, seed=_shared_rng.seed, getstate=_get_shared_state, setstate=_set_shared_state
    )
    patch(threading.Thread, __hash__=_hash_by_first_use)
    patch(concurrent.futures.Future, __hash__=_hash_by_first_use)
    patch(concurrent.futures._base, id=hash)  # the order in which `wait` locks futures
    # asyncio's classes are written in C and cannot be changed, so subclasses replace them.
    future = type("Future", (asyncio.Future,), {"__hash__": _hash_by_first_use, "__slots__": ()})
    task = type("Task", (asyncio.Task, future), {"__hash__": _hash_by_first_use, "__slots__": ()})
    gathering = type("_GatheringFuture", (vars(asyncio.tasks)["_GatheringFuture"], future), {})
    patch(asyncio, Future=future, Task=task)
    patch(asyncio.futures, Future=future)
    patch(asyncio.tasks, Task=task, _GatheringFuture=gathering, set=_deduplicate)
    wrap(asyncio, ("eager_task_factory",), lambda _: vars(asyncio)["create_eager_task_factory"](task))


def set_seed(seed: int) -> None:
    global _hashes  # noqa: PLW0603 - a fork has hashed the main thread, and a fresh process has not
    _hashes = itertools.count(1)
    patch(threading.main_thread(), _faultline_hash=0)
    _rng.seed(f"entropy {seed}")
    random.seed()
    patch(uuid, _generate_time_safe=None, _node=1 << 40)  # one MAC address, as for real processes on one machine


def reseed_periodically(seed: int) -> None:
    """Make `random` depend on the time, so that one more call in a changed run does not shift all later values."""
    window = -1

    def reseed() -> None:
        nonlocal window
        if window != SCHEDULER.tick_us // _WINDOW_US:
            window = SCHEDULER.tick_us // _WINDOW_US
            _real_seed(_shared_rng, seed << 32 | window)

    SCHEDULER.on_tick = reseed


def choose_process_number() -> int:
    return _rng.randrange(1_000, 4_000_000)
