"""An in-process proxy for tests, in front of an RPC server or a raw byte server."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

from msgspec.structs import replace

from cluster.faults.plan import LinkFault
from scenarios.card.links import AnswerFault, Rule
from scenarios.kit.process import Process
from scenarios.kit.proxy import Proxy
from scenarios.process_messages import Caught, Route, Routed, Word

HEALTHY = Rule(LinkFault("a", "b"))
CUT = Rule(LinkFault("a", "b", cut=True))


class Lived:
    """A fake `Process` with the members that a proxy uses."""

    name = "x1"

    def __init__(self, args: dict[str, Any], tasks: asyncio.TaskGroup) -> None:
        self.args = args
        self.tasks = tasks
        self.rng = random.Random(1)
        self.said: list[Word] = []
        self.traced: list[str] = []
        self.caught = asyncio.Event()

    def say(self, word: Word) -> None:
        self.said.append(word)
        if isinstance(word, Caught):
            self.caught.set()

    def trace(self, event: str, **_fields: Any) -> None:
        self.traced.append(event)


class Between:
    """A running proxy with its messages and trace. `there` and `back` are the rules for a > b and b > a."""

    def __init__(self, args: dict[str, Any], tasks: asyncio.TaskGroup) -> None:
        self.lived = Lived(args, tasks)
        self.proxy = Proxy(cast(Process, self.lived))
        self._version = 0

    def obey(self, there: Rule = HEALTHY, back: Rule = HEALTHY) -> None:
        self.obey_all(there, replace(back, fault=replace(back.fault, source="b", target="a")))

    def obey_all(self, *rules: Rule) -> None:
        self._version += 1
        self.proxy.obey(Route(self._version, rules))
        assert self.lived.said[-1] == Routed("x1", self._version)

    @property
    def caught(self) -> list[tuple[int, str]]:
        return [(word.step, word.value) for word in self.lived.said if isinstance(word, Caught)]


class Over(Exception):
    pass


@asynccontextmanager
async def running(args: dict[str, Any]) -> AsyncIterator[tuple[Between, asyncio.TaskGroup]]:
    try:
        async with asyncio.TaskGroup() as tasks:
            made = Between(args, tasks)
            await made.proxy.open()
            yield made, tasks
            made.proxy.close()
            for _ in range(4):  # let both ends of every connection close
                await asyncio.sleep(0)
            raise Over
    except* Over:
        for _ in range(2):  # and the connections that were only just accepted
            await asyncio.sleep(0)


@asynccontextmanager
async def between(
    root: Path, *, calls: bool, delay_ms: float = 0.0
) -> AsyncIterator[tuple[Between, asyncio.TaskGroup]]:
    """Run a proxy that listens on `root/x1` and forwards to `root/s`."""
    ends = {"src": "a", "dst": "b", "listen": str(root / "x1"), "target": str(root / "s")}
    async with running({**ends, "calls": calls, "delay_ms": delay_ms, "jitter_ms": 0.0}) as made:
        yield made


def eats(*values: str, hold_ms: float | None = None, hits: int = 1) -> Rule:
    return Rule(LinkFault("a", "b"), (AnswerFault(0, "payment", values, hits, "", hold_ms),))
