"""A backend's servers, whatever they are: what a run asks of them, so that the runner knows no kind by name.

A kind is a module (`KINDS`) with `prepare(spec, trace) -> Group` and five constants: `PACKAGES` (what must be installed),
`PRELOADS` (modules to be imported once, before processes are forked), `URLS` (how somebody else's server is named that may stand in
its place; None where none can), `CHECK` ("module:function", which says whether a run can use such a one: `cluster.backends.probe`) and
`PORTS_EACH` (that a server needs; the first of each server's come first in `GroupSpec.ports`).

Law 1: `prepare` starts nothing and opens nothing: it writes configuration, or raises `EnvironmentFailed` with what is missing.
Law 2: a server is up when it answers (`answers`), not when its port is open.
Law 3: the runner starts, signals and reaps the processes; a group hears of it (`heard`) and never signals by itself.
"""

from __future__ import annotations

import importlib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Protocol, cast

import msgspec

from cluster.backends.address import AddressForm
from cluster.core.errors import UsageError
from cluster.faults.plan import LinkFault
from cluster.processes.zygote import Report

KINDS = {
    "redis": "cluster.backends.redis.embedded",
    "etcd": "cluster.backends.etcd.embedded",
    "mqtt": "cluster.backends.mqtt.embedded",
    "ringstore": "cluster.backends.ringstore.embedded",
}

# Kind -> program that can stand in for the run's own servers -> the module that starts it. A program is asked for by its name.
STAND_INS = {
    "redis": {"redis-server": "cluster.backends.redis.local"},
    "etcd": {"etcd": "cluster.backends.etcd.local"},
    "mqtt": {"mosquitto": "cluster.backends.mqtt.local"},
}

# (process, event, fields): a line in the trace of one server, for display and coverage.
Trace = Callable[[str, str, Mapping[str, Any]], None]


class GroupSpec(msgspec.Struct, frozen=True):
    """What a run wants of a kind. `names[i]` is a process of its own, with `ports[i]` on 127.0.0.1; `folder` is the backend's alone.

    `options` are the card's, toggles filled in; durations (`_ms`) follow the scale already. `registry`: the URLs of another backend, in
    which these servers look each other up. `clock`: the page of the run's time (`run_clock`), where that can stand still.
    """

    names: tuple[str, ...]
    ports: tuple[int, ...]
    folder: Path
    seed: int
    scale: float = 1.0
    options: dict[str, Any] = {}
    registry: tuple[str, ...] = ()
    clock: str = ""


class Launch(msgspec.Struct, frozen=True):
    """What the zygote is told: `entry` ("module:function") and its payload."""

    entry: str
    payload: bytes


def pid_file(folder: Path, name: str) -> Path:
    """Where a server of a group with `peers` leaves its PID: who calls is known by whose connection it is."""
    return folder / f"{name}.pid"


class Group:
    """Servers that belong together. A kind overrides what it has; what is here is true of servers that know nothing of each other."""

    # One a server, in the order of its names: what `process.backends[NAME]` of every process is.
    urls: tuple[str, ...]
    # Whether its servers talk to each other over links that they can break (`apply`).
    breaks_links = False
    # Of servers that talk to each other and can break no link by themselves: where each listens for the others. A proxy stands before each.
    peers: tuple[str, ...] = ()
    # Whether they run on while the run stands still: servers that cannot stop their own time, and are told to keep it (`stand`).
    awake = False
    # The status with which a server ends that leaves by its own rules, and may be started again. 0: none does.
    leaves_with = 0

    async def open(self) -> None:
        """Before the first process: whatever they need of this one."""

    def launch(self, name: str, urls: tuple[str, ...] = ()) -> Launch:
        """How to start a server, at first or again: with what it had on disk.

        `urls`: where it is to find the group's servers (at `peers`, where there are any), if not at their own addresses, because proxies
        lie between.
        """
        raise NotImplementedError

    async def answers(self, name: str) -> None:
        """Until it serves. For ever, if it never does: the caller has the deadline, and hears if the process ends."""
        raise NotImplementedError

    def heard(self, report: Report) -> None:
        """What the kernel says of one of its processes."""

    async def watch(self) -> None:
        """What is to be asked of them as long as the run lasts."""

    def retune(self, options: Mapping[str, Any]) -> None:
        """Other options while it runs. Those of servers that read theirs once, at the start, do not change."""

    def resolve(self, role: str) -> tuple[str, ...]:
        """`leader`, `followers`, … -> processes, as of now. Raises `UsageError` where there is none."""
        raise UsageError(f"this backend has no role {role!r}")

    async def apply(self, links: tuple[LinkFault, ...]) -> None:
        """Put in force, between its own servers, all link faults there are (not a change of them), by process names.

        Returns when every server that runs has confirmed. What is not between two of its servers is not its business.
        """

    async def stand(self) -> None:
        """The run stands still: nothing of what they keep may grow old."""

    async def go_on(self) -> None:
        """It goes on: everything is as old as it was."""

    def close(self) -> None:
        """After the last process: give back sockets and files."""


class Kind(Protocol):
    """A module of `KINDS`."""

    PACKAGES: tuple[str, ...]
    PRELOADS: tuple[str, ...]
    URLS: AddressForm | None
    CHECK: str
    PORTS_EACH: int

    def prepare(self, spec: GroupSpec, trace: Trace) -> Group: ...


def kind_of(name: str, program: str = "") -> Kind:
    return cast(Kind, importlib.import_module(STAND_INS[name][program] if program else KINDS[name]))
