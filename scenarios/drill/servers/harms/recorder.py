"""`HarmRecorder`: takes the inventories of a running drill, and compares them.

After each command that may change something, it also takes a *checkpoint*. That only serves to name the command after
which a harm appeared.
"""

import asyncio
import re
import shlex
import sqlite3
import sys
import time
from collections.abc import Callable, Mapping
from itertools import count
from pathlib import Path
from typing import NamedTuple

import msgspec

from cluster.clock.monotonic import now_us
from cluster.core.errors import UNDECODABLE
from cluster.core.types import SECOND, NodeId
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.events import Event
from scenarios.drill.servers import comparison
from scenarios.drill.servers.harms.inventory import ITEMS_MAX, Inventory, Part, Right
from scenarios.drill.servers.harms.losses import Loss, find_losses
from scenarios.drill.servers.harms.rights import find_new_rights
from scenarios.drill.servers.harms.writes import WriteLog
from scenarios.drill.servers.loading.causes_file import ListingTable
from scenarios.drill.servers.outcome.inspection import ScriptRunner
from scenarios.drill.servers.shell.shells import IMPORT_ROOT

_LISTER = re.compile(r"\b(list_postgres|(list|track)_redis_\w+|list_etcd_keys)\b")
_CLIENTS = {"postgres": "psql", "redis": "redis-cli"}
_TIMEOUT_S = 30.0  # for `ITEMS_MAX` rows on a busy host
_REPORT_DELAY_S = 0.3  # a proxy reports a request within 0.2 s
_CHECKPOINT_ITEMS_MAX = 50_000  # reading more would slow the application down, and so cost the trainee points
_CHECKPOINTS_MAX = 50  # bounds the disk space, at about 100 MB
_SORT = """
export LC_ALL=C
sort -S 32M -o {path}.items {path}.items
cut -f 1 {path}.items | uniq -c >{path}.counts
"""

Inventories = dict[str, Inventory]  # by store


class Findings(NamedTuple):
    """How the stores differ from their start. `errors` says why a store could not be compared."""

    losses: dict[tuple[str, str], Loss]  # by store and collection
    rights: set[tuple[str, Right]]
    errors: dict[str, str]


class Checkpoint(NamedTuple):
    """Times are those of the drill's clock."""

    began_s: float
    ended_s: float
    inventories: Inventories


class HarmRecorder:
    """Keeps the inventories in `folder`, which is private to the drill.

    Args:
        skipped_table: The table of the orders, which the ledger covers, or "".
        nodes: The server that listens on each port.

    Attributes:
        stores: The names of the listings that can write an inventory.
        injected: A store is missing if it could not be read then, or if a command may have come first.
    """

    def __init__(
        self,
        listings: Mapping[str, ListingTable],
        run: ScriptRunner,
        folder: Path,
        nodes: Mapping[int, NodeId],
        skipped_table: str = "",
    ) -> None:
        self._listings = {name: table for name, table in listings.items() if _LISTER.search(table.script)}
        self._run = run
        self._folder = folder
        self._nodes = nodes
        self._skipped_table = skipped_table
        self._numbers = count()
        self._early_events: list[RequestsLogged] | None = []  # until the servers' protocols are known
        self._protocols: dict[NodeId, str] = {}
        self._start: Inventories = {}
        self._is_checkpoint_due = asyncio.Event()
        self.stores = tuple(self._listings)
        self.writes = WriteLog()
        self.injected: Inventories = {}
        self.checkpoints: list[Checkpoint] = []

    def handle_event(self, event: Event) -> None:
        if not isinstance(event, RequestsLogged):
            return
        if self._early_events is None:
            self.writes.add(event, self._protocols)
        else:
            self._early_events.append(event)

    @property
    def covered_nodes(self) -> set[NodeId]:
        """The servers that the first inventories have read."""
        return set(self._protocols)

    @property
    def clients(self) -> set[str]:
        """The programs with which the shell connects to those servers."""
        return {_CLIENTS[protocol] for protocol in self._protocols.values()}

    def survives_restart(self, store: str) -> bool:
        return self._start[store].survives_restart and self.injected.get(store, self._start[store]).survives_restart

    # ---- taking inventories

    async def record_start(self) -> None:
        self._start = await self.take()
        for part in (part for inventory in self._start.values() for part in inventory.parts):
            if part.port in self._nodes:
                self._protocols[self._nodes[part.port]] = "postgres" if part.database else "redis"
        events, self._early_events = self._early_events, None
        for event in events or ():
            self.handle_event(event)

    async def record_injection(self, has_trainee_acted: Callable[[], bool]) -> None:
        inventories = await self.take([name for name, table in self._listings.items() if table.after_inject])
        if not has_trainee_acted():
            self.injected = {name: inventory for name, inventory in inventories.items() if not inventory.error}

    def request_checkpoint(self) -> None:
        self._is_checkpoint_due.set()

    async def record_checkpoints(self, clock: Callable[[], float]) -> None:
        """Take the requested checkpoints, one at a time. This runs beside the trainee's commands."""
        small = [name for name, each in self._start.items() if sum(each.counts.values()) <= _CHECKPOINT_ITEMS_MAX]
        while small and len(self.checkpoints) < _CHECKPOINTS_MAX:
            await self._is_checkpoint_due.wait()
            self._is_checkpoint_due.clear()
            began_s = clock()
            inventories = await self.take(small)
            self.checkpoints.append(Checkpoint(began_s, clock(), inventories))

    async def take(self, stores: list[str] | None = None) -> Inventories:
        async with asyncio.TaskGroup() as tasks:
            runs = {name: tasks.create_task(self._take(name)) for name in (self.stores if stores is None else stores)}
        return {name: run.result() for name, run in runs.items()}

    async def _take(self, store: str) -> Inventory:
        path = self._folder / f"inventory-{next(self._numbers)}"
        start = self._start.get(store)
        if start is not None and start.error:
            return start
        began_us = now_us()
        result = await self._run(self._build_script(store, path), _TIMEOUT_S)
        inventory = Inventory(path.with_suffix(".items"), began_us=began_us, ended_us=now_us(), error=result.finding)
        if not inventory.error:
            inventory = _read_inventory(inventory)
        if not inventory.error and start is not None and inventory.source_count != start.source_count:
            inventory = inventory._replace(error="the listing did not read the same servers as at the start")
        if inventory.error:
            inventory.items.unlink(missing_ok=True)
        return inventory

    def _build_script(self, store: str, path: Path) -> str:
        folder = Path(comparison.__file__).parent
        start = self._start[store].items.with_suffix("") if store in self._start else path
        arguments = (IMPORT_ROOT, path, start, self._skipped_table, ITEMS_MAX)
        listers = shlex.join(map(str, (folder / "listers.sh", folder, sys.executable)))
        replacements = shlex.join(map(str, (Path(__file__).with_name("listers.sh"), *arguments)))
        listing = f"exec >/dev/null; . {listers}; . {replacements}; (\n{self._listings[store].script}\n)"
        return listing + _SORT.format(path=shlex.quote(str(path)))

    # ---- comparing them

    async def compare(self, end: Inventories, *, counts_injection: bool = False) -> Findings:
        """Compare the stores in `end` with their start. With `counts_injection`, the injection's losses count too."""
        latest_us = max((inventory.ended_us for inventory in end.values()), default=0)
        await asyncio.sleep(_REPORT_DELAY_S - (now_us() - latest_us) / SECOND)
        writes = self.writes.copy()  # the thread must not see it change
        findings = Findings({}, set(), {})
        for store, inventory in end.items():
            start = self._start[store]
            injected = start if counts_injection else self.injected.get(store, start)
            if inventory.error:
                findings.errors[store] = inventory.error
                continue
            servers = {self._nodes[part.port] for part in inventory.parts if part.port in self._nodes}
            try:
                losses = await asyncio.to_thread(find_losses, start, injected, inventory, writes, servers)
            except (OSError, sqlite3.Error) as error:  # the trainee may have filled the disk
                findings.errors[store] = str(error)
                continue
            findings.losses.update(((store, name), loss) for name, loss in losses.items())
            findings.rights.update((store, right) for right in find_new_rights((start, injected), inventory))
        return findings


def _read_inventory(inventory: Inventory) -> Inventory:
    try:
        parts = msgspec.json.Decoder(Part).decode_lines(inventory.items.with_suffix(".parts").read_bytes())
        lines = inventory.items.with_suffix(".counts").read_text(encoding="utf-8", errors="replace").split("\n")
    except (OSError, *UNDECODABLE) as error:
        return inventory._replace(error=f"the inventory cannot be read: {error}")
    if not parts:
        return inventory._replace(error="the listing has read no server")
    counts = {}
    for line in filter(None, lines):
        number, _, collection = line.lstrip().partition(" ")
        counts[collection] = int(number)
    if sum(counts.values()) > ITEMS_MAX:
        return inventory._replace(error=f"it has over {ITEMS_MAX:,} items")
    # The shorter the period, the fewer writes are in doubt. A server's clock may have been set, though.
    offset_us = now_us() - round(time.time() * SECOND)
    times_us = [round(at_s * SECOND) + offset_us for part in parts for at_s in (part.began_s, part.ended_s)]
    if inventory.began_us <= min(times_us) and max(times_us) <= inventory.ended_us:
        inventory = inventory._replace(began_us=min(times_us), ended_us=max(times_us))
    return inventory._replace(counts=counts, parts=tuple(part.qualify() for part in parts))
