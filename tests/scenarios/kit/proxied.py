"""An in-process proxy for tests, in front of an RPC server or a raw byte server."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

from msgspec.structs import replace

from cluster.faults.plan import LinkFault
from scenarios.kit.process import Process
from scenarios.kit.proxy import Proxy
from scenarios.process_messages import ProcessMessage, ResponseIntercepted, RulesApplied, SetLinkRules
from scenarios.spec.link_rules import LinkRule, ResponseFault

HEALTHY = LinkRule(LinkFault("a", "b"))
CUT = LinkRule(LinkFault("a", "b", cut=True))


class FakeProxyProcess:
    """A fake `Process` with the members that a proxy uses."""

    name = "x1"

    def __init__(self, args: dict[str, Any], tasks: asyncio.TaskGroup) -> None:
        self.args = args
        self.tasks = tasks
        self.rng = random.Random(1)
        self.said: list[ProcessMessage] = []
        self.traced: list[str] = []
        self.caught = asyncio.Event()

    def send_to_runner(self, word: ProcessMessage) -> None:
        self.said.append(word)
        if isinstance(word, ResponseIntercepted):
            self.caught.set()

    def trace(self, event: str, **_fields: Any) -> None:
        self.traced.append(event)


class RunningProxy:
    """A running proxy with its messages and trace. `there` and `back` are the rules for a > b and b > a."""

    def __init__(self, args: dict[str, Any], tasks: asyncio.TaskGroup) -> None:
        self.lived = FakeProxyProcess(args, tasks)
        self.proxy = Proxy(cast(Process, self.lived))
        self._version = 0

    def obey(self, there: LinkRule = HEALTHY, back: LinkRule = HEALTHY) -> None:
        self.obey_all(there, replace(back, impairment=replace(back.impairment, source="b", target="a")))

    def obey_all(self, *rules: LinkRule) -> None:
        self._version += 1
        self.proxy.replace_rules(SetLinkRules(self._version, rules))
        assert self.lived.said[-1] == RulesApplied("x1", self._version)

    @property
    def caught(self) -> list[tuple[int, str]]:
        return [
            (word.fault_index, word.operation_id) for word in self.lived.said if isinstance(word, ResponseIntercepted)
        ]


class Over(Exception):
    pass


@asynccontextmanager
async def running(args: dict[str, Any]) -> AsyncIterator[tuple[RunningProxy, asyncio.TaskGroup]]:
    try:
        async with asyncio.TaskGroup() as tasks:
            made = RunningProxy(args, tasks)
            made.proxy.open()
            yield made, tasks
            made.proxy.front_end.close()
            for _ in range(4):  # let both ends of every connection close
                await asyncio.sleep(0)
            raise Over
    except* Over:
        for _ in range(2):  # and the connections that were only just accepted
            await asyncio.sleep(0)


@asynccontextmanager
async def between(
    root: Path, *, calls: bool, delay_ms: float = 0.0
) -> AsyncIterator[tuple[RunningProxy, asyncio.TaskGroup]]:
    """Run a proxy that listens on `root/x1` and forwards to `root/s`."""
    ends = {"src": "a", "dst": "b", "listen": str(root / "x1"), "target": str(root / "s")}
    async with running({**ends, "calls": calls, "delay_ms": delay_ms, "jitter_ms": 0.0}) as made:
        yield made


def response_fault_rule(*values: str, hold_ms: float | None = None, hits: int = 1) -> LinkRule:
    return LinkRule(LinkFault("a", "b"), (ResponseFault(0, "payment", values, hits, "", hold_ms),))
