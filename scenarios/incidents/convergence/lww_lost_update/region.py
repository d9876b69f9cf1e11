"""One region's application, which updates user profiles in two rounds.

Runs as the processes `europe` and `america`.

In round 1, the regions update different fields of each profile concurrently. In round 2, both update the email address.
America writes first. Europe writes a second later, once it has read America's value. Europe reads the profiles back
after each round.

Broken variant: whole profiles are written with skewed wall-clock timestamps. Fixed variant: each field is a column,
clocks are synchronized, and email updates are conditional.

Process args:
    users: The workload.
    region, node: The region's name and its coordinator node.
    field: The field that this region updates in round 1.
    first_ms: The start time of round 1.
    every_ms: The interval between users.
    behind_ms: Europe's delay in round 2.
    later_ms, first_look_ms, later_look_ms: Optional. The earliest times for round 2 and for reading the profiles back.
"""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial

from cluster.core.ringstore.timestamps import NTP
from cluster.lab.workload.run_clock import wall_us
from scenarios.incidents.convergence.lww_lost_update.profiles import ROW_GRANULARITY, ProfileStore
from scenarios.incidents.convergence.lww_lost_update.timeserver import poll_clock_offset
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
from scenarios.kit.store import RingStoreClient

PROFILE_BACKEND = "db"  # the last-write-wins store
REGISTER_BACKEND = "kv"  # the Raft store, which provides compare-and-set for the conditional updates
EUROPE = "eu"
FIRST_DUMP_PROCESS = "noon"
_POLL_S = 0.05
_REPLICATION_S = 1.0  # from the last update of a round until Europe reads the profiles back


async def main(process: Process) -> None:
    clock = process.setting("clock")
    store = RingStoreClient(process, PROFILE_BACKEND, clock)
    kv = await open_kv(process, REGISTER_BACKEND) if process.setting("cas") != "none" else None
    region = Region(process, ProfileStore(store, process.args["node"], kv))
    await process.wait_for_start()
    clock_sync = None
    if clock == NTP:
        set_offset = partial(setattr, store.timestamps, "offset_us")
        clock_sync = process.tasks.create_task(poll_clock_offset(process, "timed", set_offset))
    await region.run()
    if clock_sync is not None:
        clock_sync.cancel()


class Region:
    """Runs one region's profile updates and records them in the history."""

    def __init__(self, process: Process, profiles: ProfileStore) -> None:
        self._process = process
        self._profiles = profiles
        self._region: str = process.args["region"]
        self._started_s = 0.0

    async def run(self) -> None:
        """Run both rounds of updates. Europe also reads the profiles back."""
        self._started_s = asyncio.get_running_loop().time()
        await self._sleep_until_time_of("first_ms")
        await self._run_round(1, self._run_first_round)
        # Round 2 overwrites the email addresses, which would look lost to a later dump of round 1.
        while True:
            if self._is_first_round_dumped():
                break
            await asyncio.sleep(_POLL_S)
        await self._sleep_until_time_of("later_ms")
        await self._run_round(2, self._run_second_round)

    async def _sleep_until_time_of(self, argument: str) -> None:
        await _sleep_until(self._started_s + self._process.args.get(argument, 0) / 1_000)

    def _is_first_round_dumped(self) -> bool:
        ledger = self._process.ledger_path.with_stem(FIRST_DUMP_PROCESS)
        return ledger.exists() and ledger.stat().st_size > 0

    async def _run_round(self, round_number: int, update: Callable[[str], Coroutine[None, None, None]]) -> None:
        args = self._process.args
        start_s = asyncio.get_running_loop().time()
        async with asyncio.TaskGroup() as updates:
            for number, user in enumerate(args["users"]):
                await _sleep_until(start_s + number * args["every_ms"] / 1_000)
                updates.create_task(update(user["user"]))
        if self._region == EUROPE:
            await asyncio.sleep(_REPLICATION_S * self._process.scale)
            await self._sleep_until_time_of("first_look_ms" if round_number == 1 else "later_look_ms")
            await asyncio.gather(*(self._read_back(user["user"], round_number) for user in args["users"]))
            self._process.trace(f"round{round_number}.done")

    async def _run_first_round(self, user: str) -> None:
        """Update the field of a user's profile that only this region writes in round 1."""
        await self._update_field(user, self._process.args["field"], f"{self._region}-1", 1)

    async def _run_second_round(self, user: str) -> None:
        """Update a user's email address. Europe first waits until it has read America's update."""
        if self._region == EUROPE:
            await asyncio.sleep(self._process.args["behind_ms"] / 1_000)
            await self._wait_for_value(user, "email", "us-2")
        await self._update_field(user, "email", f"{self._region}-2", 2)

    async def _wait_for_value(self, user: str, field: str, value: str) -> None:
        while True:
            if await self._profiles.read_field(user, field, self._process.setting("granularity")) == value:
                return
            await asyncio.sleep(_POLL_S)

    async def _read_back(self, user: str, round_number: int) -> None:
        """Read a profile back, only for display in the dashboard. The checker reads the replicas' disks instead."""
        history = self._process.history
        granularity = self._process.setting("granularity")
        index = history.invoke("see", {"user": user, "round": round_number})
        profile = {
            field: await self._profiles.read_field(user, field, granularity) or "nothing"
            for field in ("email", "phone")
        }
        history.ok(index, "see", {"user": user, "round": round_number, **profile})

    async def _update_field(self, user: str, field: str, value: str, round_number: int) -> None:
        """Update one field of a profile and record the write in the history."""
        process = self._process
        details = {"user": user, "field": field, "value": value, "round": round_number}
        index = process.history.invoke("set", details)
        conditional = process.setting("cas") == field
        if conditional and field == "email" and round_number == 1 and process.setting("granularity") == ROW_GRANULARITY:
            # Whole profiles survive only if the plain phone update precedes the slower conditional one (see `play.py`).
            # Keep that order on a busy machine too.
            await self._wait_for_value(user, "phone", "us-1")
        sent_us = wall_us()
        reply = await self._profiles.update_field(
            user, field, value, process.setting("granularity"), conditional=conditional
        )
        # For display only: how far the timestamp lies outside the real time interval of the write.
        ahead_us = max(0, reply.stamp - wall_us()) + min(0, reply.stamp - sent_us)
        ahead_s = round(ahead_us / 1e6 / process.scale, 1)  # a slowed run also stretches the clock skew
        process.history.ok(index, "set", {**details, "acks": list(reply.nodes), "ahead_s": ahead_s})


async def _sleep_until(due_s: float) -> None:
    await asyncio.sleep(max(0.0, due_s - asyncio.get_running_loop().time()))
