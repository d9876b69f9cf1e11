"""The application of one region. At first the two regions change another field of each profile at the same moment; later both change the
e-mail address, Europe a second after America and having read what America wrote. After each round Europe's users look at their profiles.

Args: `users` (the workload), `region`, `node`, `field` (changed at first), `first_ms` and `later_ms` (when the two rounds begin),
`every_ms`, `behind_ms` (how long Europe waits in the second round), `first_look_ms` and `later_look_ms` (Europe's alone).
"""

from __future__ import annotations

import asyncio
from functools import partial

from cluster.core.ringstore.stamps import NTP
from cluster.workload.run_clock import wall_us
from scenarios.convergence.lww_lost_update.profiles import Profiles
from scenarios.convergence.lww_lost_update.timeserver import keep_time
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
from scenarios.kit.store import Store

BACKEND = "db"
REGISTERS = "kv"
EUROPE = "eu"
_LOOK_AGAIN_S = 0.05


async def main(process: Process) -> None:
    clock = process.toggle("clock")
    store = Store(process, BACKEND, clock)
    kv = await open_kv(process, REGISTERS) if process.toggle("cas") != "none" else None
    region = Region(process, Profiles(store, process.args["node"], kv))
    await process.go()
    keeping = (
        process.tasks.create_task(keep_time(process, "timed", partial(setattr, store.stamps, "offset_us")))
        if clock == NTP
        else None
    )
    await region.work()
    if keeping is not None:
        keeping.cancel()


class Region:
    def __init__(self, process: Process, profiles: Profiles) -> None:
        self._process = process
        self._profiles = profiles
        self._region: str = process.args["region"]

    async def work(self) -> None:
        args = self._process.args
        began_s = asyncio.get_running_loop().time()
        async with asyncio.TaskGroup() as changing:
            for round_, start in ((1, "first_ms"), (2, "later_ms")):
                for number, user in enumerate(args["users"]):
                    await _until(began_s + (args[start] + number * args["every_ms"]) / 1_000)
                    changing.create_task(
                        self._first_round(user["user"]) if round_ == 1 else self._second_round(user["user"])
                    )
                if self._region == EUROPE:
                    await _until(began_s + args["first_look_ms" if round_ == 1 else "later_look_ms"] / 1_000)
                    for user in args["users"]:
                        changing.create_task(self._record_what_is_left(user["user"], round_))

    async def _first_round(self, user: str) -> None:
        await self._change(user, self._process.args["field"], f"{self._region}-1", 1)

    async def _second_round(self, user: str) -> None:
        if self._region == EUROPE:
            await asyncio.sleep(self._process.args["behind_ms"] / 1_000)
            await self._until_read(user, "us-2")
        await self._change(user, "email", f"{self._region}-2", 2)

    async def _until_read(self, user: str, address: str) -> None:
        while True:
            if await self._profiles.read(user, "email", self._process.toggle("granularity")) == address:
                return
            await asyncio.sleep(_LOOK_AGAIN_S)

    async def _record_what_is_left(self, user: str, round_: int) -> None:
        """What is left of what was confirmed: for the eye; the verdict goes by the disks."""
        history = self._process.history
        granularity = self._process.toggle("granularity")
        index = history.invoke("see", {"user": user, "round": round_})
        found = {
            field: await self._profiles.read(user, field, granularity) or "nothing" for field in ("email", "phone")
        }
        history.ok(index, "see", {"user": user, "round": round_, **found})

    async def _change(self, user: str, field: str, value: str, round_: int) -> None:
        process = self._process
        what = {"user": user, "field": field, "value": value, "round": round_}
        index = process.history.invoke("set", what)
        conditional = process.toggle("cas") == field
        asked_us = wall_us()
        reply = await self._profiles.change(user, field, value, process.toggle("granularity"), conditional=conditional)
        # For the eye alone: how far the stamp is before or behind the true time at which it can have been made.
        ahead_us = max(0, reply.stamp - wall_us()) + min(0, reply.stamp - asked_us)
        process.history.ok(index, "set", {**what, "acks": list(reply.nodes), "ahead_s": round(ahead_us / 1e6, 1)})


async def _until(due_s: float) -> None:
    await asyncio.sleep(max(0.0, due_s - asyncio.get_running_loop().time()))
