"""An in-process fake of the `Process` that the kit's apps use."""

import asyncio
import random
from pathlib import Path
from typing import Any

from scenarios.kit.history import History


class FakeProcess:
    """A fake process. It calls `hit` with the name of each failpoint, and records trace events in `traced`."""

    def __init__(
        self, root: Path, args: dict[str, Any], tasks: asyncio.TaskGroup, settings: dict[str, str] | None = None
    ) -> None:
        self.name = "payd"
        self.args = args
        self.tasks = tasks
        self.work_dir = root
        self.ledger_path = root / "ledger" / "payd.jsonl"
        self.history = History("client", root / "history" / "client.jsonl")
        self.rng = random.Random(1)
        self.settings = settings or {}
        self.traced: list[tuple[str, dict[str, Any]]] = []
        self.dies_at = ""

    def setting(self, name: str, default: str | None = None) -> str:
        return self.settings[name] if default is None else self.settings.get(name, default)

    def trace(self, event: str, **fields: Any) -> None:
        self.traced.append((event, fields))

    async def failpoint(self, name: str, **_fields: Any) -> None:
        await asyncio.sleep(0)  # yield to other tasks, like a real process
        if name == self.dies_at:
            raise SimulatedCrash

    def socket_path(self, process: str) -> str:
        return str(self.work_dir / f"{process}.sock")


class SimulatedCrash(Exception):
    """Simulates SIGKILL: nothing runs after the line that raises it."""


class Over(Exception):
    pass
