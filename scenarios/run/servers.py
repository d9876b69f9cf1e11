"""The servers of one run: prepared before anything is forked, started by the orchestrator, waited for, restarted and given back.

Law 1: a backend that was given by URL has no servers here; one that was given by the name of a program has that one's.
Law 2: every server is told apart by its process name; which kind it is, only its group knows.
"""

from __future__ import annotations

import asyncio
import importlib.util
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from itertools import islice
from pathlib import Path

from cluster.backends.address import read
from cluster.backends.group import STAND_INS, Group, GroupSpec, Launch, Trace, kind_of
from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.faults.plan import LinkFault
from cluster.processes import ports
from cluster.processes.zygote import Report
from cluster.runtime import extras
from scenarios.card.backends import Backend, needed_backends, options, server_names
from scenarios.card.links import Pair, Rule
from scenarios.card.model import holds
from scenarios.records import Params

Urls = Mapping[str, tuple[str, ...]]


def check_urls(backends: Mapping[str, Backend], urls: Urls, slug: str) -> dict[str, tuple[str, ...]]:
    """What was given, a URL a server, as processes take them; or the name of a program. A password is in them, and in no refusal.

    Raises `UsageError` with the right form, and for a backend that the incident does not have. One that a run's toggles do not need is not
    used.
    """
    found: dict[str, tuple[str, ...]] = {}
    for name, given in urls.items():
        if name not in backends:
            known = ", ".join(backends) or "none"
            raise UsageError(f"{slug} has no backend {name!r}{did_you_mean(name, backends)}; backends: {known}")
        backend = backends[name]
        if program := program_of(backend, given):
            found[name] = (program,)
            continue
        form = kind_of(backend.kind).URLS
        if form is None:
            raise UsageError(f"--backend {name}: a backend of kind {backend.kind!r} is built in and cannot be replaced")
        try:
            found[name] = tuple(address.url for text in given for address in read(form, text))
        except UsageError as error:
            programs = "".join(
                f", or {program}"
                for program in STAND_INS.get(backend.kind, ())
                if not any("://" in text for text in given)
            )
            raise UsageError(f"--backend {name}: {error}{programs}") from None
        # Members of a group tell a client of each other; of servers that share nothing it must know every one.
        if backend.kind != "etcd" and len(found[name]) != backend.count:
            wanted = "one URL" if backend.count == 1 else f"{backend.count} comma-separated URLs"
            raise UsageError(f"--backend {name}: expected {wanted}, not {len(found[name])}")
    return found


def program_of(backend: Backend, given: tuple[str, ...]) -> str:
    """Of `--backend kv=etcd`: the program that is to be the run's own server. "" for URLs."""
    text = given[0].strip().lower() if len(given) == 1 else ""
    return text if text in STAND_INS.get(backend.kind, ()) else ""


def preloads(backends: Mapping[str, Backend]) -> tuple[str, ...]:
    """Modules that are slow to import, loaded once for all processes. A kind whose client must not be forked names none."""
    return tuple(dict.fromkeys(module for backend in backends.values() for module in kind_of(backend.kind).PRELOADS))


class PeerLinks:
    """The links between the servers of one group, as an edge of the run (`scenarios.faults.links`): the servers break them themselves."""

    def __init__(self, name: str, group: Group, servers: tuple[str, ...]) -> None:
        self.name = name
        self.pairs = frozenset((a, b) for a in servers for b in servers if a != b)
        self._group = group
        self._tasks: asyncio.TaskGroup
        self._applied: Callable[[str, int], None]
        self._failed: Callable[[str], None]

    def begin(
        self, tasks: asyncio.TaskGroup, applied: Callable[[str, int], None], failed: Callable[[str], None]
    ) -> None:
        """Before the first rule. `applied(name, version)` when all servers act by it, `failed(why)` if they never did."""
        self._tasks = tasks
        self._applied = applied
        self._failed = failed

    def apply(self, version: int, rules: Mapping[Pair, Rule]) -> None:
        self._tasks.create_task(self._apply(version, tuple(rule.fault for _, rule in sorted(rules.items()))))

    async def _apply(self, version: int, links: tuple[LinkFault, ...]) -> None:
        try:
            await self._group.apply(links)
        except EnvironmentFailed as error:
            self._failed(str(error))
        else:
            self._applied(self.name, version)


class Servers:
    """`urls`: backend -> where it is, for all of them, the given ones too. The rest is of those that this run has for itself."""

    def __init__(
        self, groups: dict[str, Group], cards: Mapping[str, Backend], toggles: Mapping[str, str], given: Urls
    ) -> None:
        self._groups = groups
        self._cards = cards
        self._options = {name: options(cards[name], toggles) for name in groups}
        self._backends = {
            server: name for name in groups for server in server_names(name, cards[name])
        }  # process -> backend
        self.edges = tuple(
            PeerLinks(name, group, self._of(name)) for name, group in groups.items() if group.breaks_links
        )
        self.urls = {**{name: group.urls for name, group in groups.items()}, **given}
        # Where servers listen for each other that cannot break their own links.
        self.peers = {name: group.peers for name, group in groups.items() if group.peers}

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(self._backends)

    async def open(self) -> None:
        for group in self._groups.values():
            await group.open()

    def launch(self, name: str, urls: Urls) -> Launch:
        """`urls`: where this server finds the backends, proxies in between."""
        return self._groups[self._backends[name]].launch(name, urls[self._backends[name]])

    async def watch(self) -> None:
        """For ever."""
        async with asyncio.TaskGroup() as tasks:
            for group in self._groups.values():
                tasks.create_task(group.watch())

    async def answers(self, name: str) -> None:
        await self._groups[self._backends[name]].answers(name)

    def turn(self, toggles: Mapping[str, str]) -> None:
        """The run's toggles are these now: those groups whose options hang on one that has changed are told.

        Raises `UsageError` for what only a group of our own can do, and another program stands in for it.
        """
        for name, group in self._groups.items():
            for setting in self._cards[name].own_only:
                if holds(setting, toggles) and not group.breaks_links:
                    raise UsageError(f"{setting} requires the built-in Raft cluster for backend {name}")
        for name, group in self._groups.items():
            now = options(self._cards[name], toggles)
            if now != self._options[name]:
                self._options[name] = now
                group.retune(now)

    def restarts_ms(self, scale: float) -> dict[str, tuple[float, ...]]:
        """Server -> the waits after which it is started again when it has ended by itself."""
        return {
            server: tuple(wait * scale for wait in self._cards[name].restarts_ms)
            for server, name in self._backends.items()
        }

    def has_left(self, name: str, status: int) -> bool:
        """Whether it ended by its own rules, and not because something in it broke."""
        return name in self._backends and status == self._groups[self._backends[name]].leaves_with != 0

    def heard(self, report: Report) -> None:
        if report.name in self._backends:
            self._groups[self._backends[report.name]].heard(report)

    def resolve(self, target: str) -> tuple[str, ...]:
        """`kv.leader` -> the processes that it means now; `kv`: all of them; a process is itself. Raises `UsageError` for nobody's role."""
        name, dot, role = target.partition(".")
        if not dot:
            return self._of(target) or (target,)
        if name not in self._groups:
            raise UsageError(
                f"{target}: this run does not manage a backend named {name!r}{did_you_mean(name, self._groups)}"
            )
        return self._groups[name].resolve(role)

    @property
    def awake(self) -> frozenset[str]:
        """Who runs on while the run stands still."""
        return frozenset(server for server, name in self._backends.items() if self._groups[name].awake)

    async def stand(self) -> None:
        for group in self._groups.values():
            await group.stand()

    async def go_on(self) -> None:
        for group in self._groups.values():
            await group.go_on()

    def _of(self, backend: str) -> tuple[str, ...]:
        return tuple(server for server, owner in self._backends.items() if owner == backend)

    def close(self) -> None:
        for group in self._groups.values():
            group.close()


def prepare(
    backends: Mapping[str, Backend],
    params: Params,
    given: Urls,
    work: Path,
    trace: Trace,
    stack: ExitStack,
    clock: str = "",
) -> Servers:
    """What a run with these toggles needs: ports, folders, configuration. Raises `EnvironmentFailed` with what is missing."""
    wanted = needed_backends(backends, params.toggles)
    check_packages(wanted, given)
    programs = {name: program_of(backend, given.get(name, ())) for name, backend in wanted.items()}
    own = {name: backend for name, backend in wanted.items() if name not in given or programs[name]}
    kinds = {name: kind_of(backend.kind, programs[name]) for name, backend in own.items()}
    allocated = ports.allocate(sum(backend.count * kinds[name].PORTS_EACH for name, backend in own.items()))
    stack.callback(allocated.close)
    free = iter(allocated.ports)
    groups: dict[str, Group] = {}
    for number, (name, backend) in enumerate(own.items()):
        (work / name).mkdir(mode=0o700)
        names = server_names(name, backend)
        spec = GroupSpec(
            names=names,
            ports=tuple(islice(free, len(names) * kinds[name].PORTS_EACH)),
            folder=work / name,
            seed=params.seed * 31 + number,
            scale=params.scale,
            options=options(backend, params.toggles),
            registry=groups[backend.registry].urls if backend.registry in groups else given.get(backend.registry, ()),
            clock=clock,
        )
        groups[name] = kinds[name].prepare(spec, trace)
    return Servers(
        groups, own, params.toggles, {name: urls for name, urls in given.items() if name in wanted and name not in own}
    )


def check_packages(wanted: Mapping[str, Backend], given: Urls) -> None:
    """Raises `EnvironmentFailed` with the first that is missing."""
    for name, backend in wanted.items():
        # Our own group needs nothing; a client of somebody else's servers is a package.
        kind = kind_of(backend.kind, program_of(backend, given.get(name, ())))
        for package in kind.PACKAGES if backend.kind != "etcd" or name in given else ():
            if importlib.util.find_spec(package) is None:
                others = (
                    program
                    for program in STAND_INS.get(backend.kind, ())
                    if package not in kind_of(backend.kind, program).PACKAGES
                )
                instead = "".join(f"; or install {program} and pass --backend {name}={program}" for program in others)
                cure = extras.remedy("incidents")
                raise EnvironmentFailed(f"this incident needs {package} from the 'incidents' extra: {cure}{instead}")
