"""What a run can do to servers that are somebody else's (`--backend NAME=URL`): break the way to them, and nothing else. To a program
that stands in for its own (`--backend kv=etcd`) it can do nearly all that it can do to its own: their links lose no single messages.

Law 1: a fault that could never land is refused before the run, not waited for in it.
Law 2: so is a server that cannot be used, with the reason.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping

from cluster.backends.etcd.policy import lease_ms
from cluster.backends.group import STAND_INS
from cluster.backends.probe import ProbeRequest, ask
from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.card.backends import Backend, needed_backends, options, server_names
from scenarios.card.faults import ON_LINKS, Fault
from scenarios.card.links import pairs_of, read_sides
from scenarios.card.model import PEERS, Card, holds
from scenarios.run.servers import check_packages, program_of

Urls = Mapping[str, tuple[str, ...]]


def probe_external_servers(card: Card, urls: Urls, runs: Iterable[Mapping[str, str]], scale: float) -> float:
    """Before runs with these toggles: whether the servers that they need can be used. Returns the scale at which they can.

    An etcd counts the lives of leases in whole seconds, and has a least number of them. Where a run asks for less, a lock would live on
    into what is to happen after its end; so all times of the run are stretched until its leases live as long as it asks.
    Raises `UsageError` as `check_external_servers` does, and `EnvironmentFailed` for a server that does not answer or refuses us.
    """
    runs = list(runs)
    for toggles in runs:
        check_external_servers(card, toggles, urls)
    used = {
        name: backend
        for toggles in runs
        for name, backend in needed_backends(card.backend, toggles).items()
        if name in urls
    }
    check_packages(used, urls)
    theirs = {name: backend for name, backend in used.items() if not program_of(backend, urls[name])}
    found = (
        ask(
            {name: ProbeRequest(backend.kind, urls[name], _servers_needed(backend)) for name, backend in theirs.items()}
        )
        if theirs
        else {}
    )
    for name, finding in found.items():
        if finding.refused:
            raise EnvironmentFailed(f"--backend {name}: {finding.refused}")
    least_ms = {
        name: found[name].least_ms if name in found else 0 for name, backend in used.items() if backend.kind == "etcd"
    }
    return max(
        (
            _scale_for_leases(card.backend[name], toggles, scale, least_ms[name])
            for name in least_ms
            for toggles in runs
        ),
        default=scale,
    )


def _servers_needed(backend: Backend) -> int:
    """How many of its servers must answer. Members of one etcd stand for each other; of servers that share nothing a majority decides."""
    return 1 if backend.kind == "etcd" else backend.count if backend.replicate else backend.count // 2 + 1


def _scale_for_leases(backend: Backend, toggles: Mapping[str, str], scale: float, least_ms: int) -> float:
    asked_ms = lease_ms(options(backend, toggles)) * scale
    return scale * max(1_000 * math.ceil(asked_ms / 1_000), least_ms) / asked_ms if asked_ms else scale


def check_they_can_stand(card: Card, toggles: Mapping[str, str], urls: Urls) -> None:
    """A run by hand stands still as a whole: raises `UsageError` for servers whose leases and lives would pass meanwhile."""
    for name, backend in needed_backends(card.backend, toggles).items():
        if name in urls and program_of(backend, urls[name]) in ("", "etcd"):
            raise UsageError(
                f"--backend {name}: a manual run freezes all servers, but these servers cannot be frozen; omit the option"
            )


def check_external_servers(card: Card, toggles: Mapping[str, str], urls: Urls) -> None:
    """Raises `UsageError` for what a run with these toggles wants of the servers that are given, and they cannot do."""
    for name, given in urls.items():
        program = program_of(card.backend[name], given)
        if wanted := next(_impossible_wishes(card, toggles, name, program), ""):
            whose = (
                "the built-in Raft cluster"
                if program
                else f"servers that the run starts{_stand_in_hint(card, toggles, name)}"
            )
            raise UsageError(f"--backend {name}: {wanted} requires {whose}")


def _impossible_wishes(card: Card, toggles: Mapping[str, str], name: str, program: str) -> Iterator[str]:
    backend = card.backend[name]
    if settings := [*backend.policy, *(timer for timer in backend.timers_ms if timer != "lease")]:
        yield f"{card.slug} configures {', '.join(settings)}, which"
    for setting in backend.own_only:
        if holds(setting, toggles):
            yield setting
    for i, fault in enumerate(card.fault):
        # Between members that are not ours run streams of bytes: they lose nothing.
        possible = program and not (fault.do == "loss" and backend.kind in PEERS)
        if not possible and _acts_within(fault, name, server_names(name, backend)):
            yield f"fault[{i}] of {card.slug} ({fault.do})"


def _stand_in_hint(card: Card, toggles: Mapping[str, str], name: str) -> str:
    """The run's own may be of another make."""
    programs = [
        program
        for program in STAND_INS.get(card.backend[name].kind, ())
        if not why_unusable(card, toggles, {name: (program,)})
    ]
    return "".join(f" (try --backend {name}={program})" for program in programs)


def why_unusable(card: Card, toggles: Mapping[str, str], urls: Urls) -> str:
    """Why the servers that are given are none for a run with these toggles; "" if they may be."""
    try:
        check_external_servers(card, toggles, urls)
    except UsageError as error:
        return str(error)
    return ""


def _acts_within(fault: Fault, name: str, servers: tuple[str, ...]) -> bool:
    def members(word: str) -> tuple[str, ...]:
        return servers if word.partition(".")[0] == name else (word,)

    if fault.do not in ON_LINKS:
        return not {*members(fault.target)}.isdisjoint(servers)
    sides = read_sides(fault.target)
    assert sides is not None, "a card that was checked"
    return any(a in servers and b in servers for a, b in pairs_of(sides, members))
