"""Services that start one after another and read their configuration once, each on its own connection.

Runs as the process `fleet`, which starts once version 2 is committed.

The store has five members, kv1 to kv5, one per rack. The `admin` process writes configuration version 1, and then
version 2 while kv5 is partitioned. Each service records the version that it starts with, for the oracle.

Broken variant: a service uses a serializable read, which kv5 serves from its stale state. Fixed variant: it uses a
linearizable read.

Process args:
    services: The services to start. Each item has these keys:
        - `service`: The service's name.
        - `member`: The store member in the service's rack, such as 5 for kv5.
        - `told`: The minimum configuration version that the service was deployed with.
    from_ms, every_ms: The time of the first start and the interval between starts.
    timeout_ms: The read timeout.

Settings:
    read: The read mode.
        - "serializable": The member responds from its local state.
        - "at_least_told": The same, but the service tries the next member if the version is below its minimum.
        - "lease": The read relies on the leader's lease, and therefore on its clock.
        - "linearizable": The leader confirms the read with a quorum.
    asks: The members that a service contacts. It starts with the one in its own rack, if that one is included.
        - "nearest": All five.
        - "others": Only kv1 to kv4. Services in rack 5 start with kv1.
"""

import asyncio
from typing import Any

from cluster.core.kv.ops import LEASE
from scenarios.backends.etcd.interface import LINEARIZABLE, SERIALIZABLE, KeyValue, Refused
from scenarios.incidents.quorum.stale_config_read.admin import BACKEND, KEY
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process

READ_MODE_BY_SETTING = {
    "serializable": SERIALIZABLE,
    "at_least_told": SERIALIZABLE,
    "lease": LEASE,
    "linearizable": LINEARIZABLE,
}
MEMBER_COUNT = 5
_RETRY_S = 0.05


async def main(process: Process) -> None:
    fleet = Fleet(process)
    # Load the store's client modules now, so that the first service does not wait for the import.
    await (await open_kv(process, BACKEND)).close()
    await process.wait_for_start()
    loop = asyncio.get_running_loop()
    start_s = loop.time()
    async with asyncio.TaskGroup() as startups:
        for number, service in enumerate(process.args["services"]):
            await asyncio.sleep(
                max(0.0, start_s + (process.args["from_ms"] + number * process.args["every_ms"]) / 1_000 - loop.time())
            )
            startups.create_task(fleet.start_service(service))


class Fleet:
    """Starts the services and records the configuration version that each one reads."""

    def __init__(self, process: Process) -> None:
        self._process = process

    async def start_service(self, service: dict[str, Any]) -> None:
        """Start one service: read its configuration and record the version in the history."""
        process = self._process
        read_mode = process.setting("read")
        endpoints = process.setting("asks")
        member_count = MEMBER_COUNT if endpoints == "nearest" else MEMBER_COUNT - 1
        first = (service["member"] - 1) % member_count + 1
        min_version = service["told"] if read_mode == "at_least_told" else 0
        details = {"service": service["service"], "asks": f"{BACKEND}{first}"}
        index = process.history.invoke("get", {**details, "rack": service["member"], "told": min_version})
        try:
            entry = await self._read_config(first, member_count, READ_MODE_BY_SETTING[read_mode], min_version)
        except Refused as error:
            process.history.fail(index, "get", {**details, "error": str(error)})
        else:
            process.history.ok(index, "get", {**details, "version": 0 if entry is None else int(entry.value)})

    async def _read_config(self, first_member: int, member_count: int, mode: str, min_version: int) -> KeyValue | None:
        """Read the configuration, retrying until a member returns at least `min_version`.

        The members numbered 1 to `member_count` are tried in rotation, starting at `first_member`. Raise `Refused` if a
        read fails.
        """
        while True:
            kv = await open_kv(
                self._process,
                BACKEND,
                timeout_ms=self._process.args["timeout_ms"],
                first_server=first_member,
                known_servers=member_count,
            )
            try:
                entry = await kv.get(self._process.key_prefix + KEY, mode)
            finally:
                await kv.close()
            if entry is not None and int(entry.value) >= min_version:
                return entry
            first_member = first_member % member_count + 1
            await asyncio.sleep(_RETRY_S)
