"""What somebody at a keyboard does to the links of a run: the operators' verbs upon its edges, logged like the card's own steps.

Law 1: only what can be broken is: where no proxy stands and no peers talk, one clear line says so.
Law 2: several at once compose with each other and with the card's, and each ends by itself.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from cluster.commands.model import Command, Cut, DropResponse, HoldResponse, Isolate, Links, Slow, Spoil
from cluster.core.errors import UsageError
from scenarios.card.faults import Fault, Verb
from scenarios.card.links import Pair, Sides, pairs_of
from scenarios.faults.links import LinkFaults
from scenarios.faults.log import Step
from scenarios.records import HAND
from scenarios.records.outcome import fault_name

LINKS_TOLD = 4  # of those that can be broken, to whoever asked for another

Adopt = Callable[..., Step]


class _LinkFaultRequest(msgspec.Struct, frozen=True):
    """A fault, and the links that it is meant for."""

    do: Verb
    target: str
    pairs: frozenset[Pair]
    for_us: int
    delay_us: int = 0
    jitter_us: int = 0
    chance: float = 0.0
    hits: int = 1  # of answers: how many
    where: dict[str, tuple[str, ...]] = {}  # and of which calls


class LinksByHand:
    """`adopt`: a step with a number of its own; `members`: who is meant by a name; `streams`: links that carry bytes, of which none can
    be lost; `calls`: (caller, called) of links whose answers a proxy knows."""

    def __init__(
        self,
        edges: LinkFaults,
        adopt: Adopt,
        members: Callable[[str], Iterable[str]],
        streams: frozenset[Pair],
        calls: frozenset[Pair],
    ) -> None:
        self._edges = edges
        self._adopt = adopt
        self._calls = calls
        self._members = members
        self._streams = streams
        self._begun: list[tuple[Step, frozenset[Pair]]] = []

    def _breakable_links_hint(self) -> str:
        """List the first few links of this run that support faults, as a suffix for an error message."""
        links = sorted({tuple(sorted(pair)) for pair in self._edges.pairs})
        told = [" | ".join(link) for link in links[:LINKS_TOLD]]
        return f"; supported links: {', '.join(told)}{', …' if len(links) > LINKS_TOLD else ''}" if told else ""

    def obey(self, command: Command) -> str:
        """What is being done; "" when it is no matter of links. Raises `UsageError`."""
        meant = self._request_of(command)
        if meant is None:
            return ""
        described = f"{fault_name(meant.do).replace('_', '-')} {meant.target}"
        if meant.pairs.isdisjoint(self._edges.pairs):
            raise UsageError(f"{described}: none of these links supports faults{self._breakable_links_hint()}")
        if meant.chance and meant.pairs & self._edges.pairs & self._streams:
            raise UsageError(f"{described}: a byte stream cannot lose messages; use partition or latency")
        step = self._step(meant)
        self._begun.append((step, meant.pairs))
        self._edges.begin(step, meant.pairs)
        return described

    def _request_of(self, command: Command) -> _LinkFaultRequest | None:
        match command:
            case Cut(sides=sides, one_way=one_way, for_us=for_us):
                joined = (" > " if one_way else " | ").join(" ".join(side) for side in sides)
                return _LinkFaultRequest("cut", joined, pairs_of(Sides(sides, one_way), self._members), for_us)
            case Isolate(targets=targets, for_us=for_us):
                return _LinkFaultRequest("cut", f"{' '.join(targets)} | all others", self._links_of(targets), for_us)
            case Slow(links=links, for_us=for_us, delay_us=delay_us, jitter_us=jitter_us):
                return _LinkFaultRequest(
                    "slow", _links_in_words(links), self._links_between(links), for_us, delay_us, jitter_us
                )
            case DropResponse(caller=caller, called=called):
                return self._of_answers(command, "drop_response", caller, called)
            case HoldResponse(caller=caller, called=called, hold_us=hold_us):
                return self._of_answers(command, "hold_response", caller, called, hold_us)
            case Spoil(verb="loss", links=links, for_us=for_us, chance=chance):
                return _LinkFaultRequest(
                    "loss", _links_in_words(links), self._links_between(links), for_us, chance=chance
                )
        return None

    def _of_answers(
        self, command: DropResponse | HoldResponse, do: Verb, caller: str, called: str, hold_us: int = 0
    ) -> _LinkFaultRequest:
        if (caller, called) not in self._calls:
            known = ", ".join(f"{a} > {b}" for a, b in sorted(self._calls)) or "none"
            raise UsageError(
                f"{do.replace('_', '-')} {caller} > {called}: this link has no RPC proxy; supported links: {known}"
            )
        where = {command.field: command.values} if command.field else {}
        target = f"{caller} > {called}"
        return _LinkFaultRequest(do, target, frozenset({(caller, called)}), hold_us, hits=command.hits, where=where)

    def _links_between(self, links: Links) -> frozenset[Pair]:
        if not links.target:
            return self._links_of(links.source)
        return pairs_of(Sides((links.source, links.target), one_way=True), self._members)

    def _links_of(self, words: Iterable[str]) -> frozenset[Pair]:
        """Every link from and to them."""
        names = {name for word in words for name in self._members(word)}
        return frozenset(pair for pair in self._edges.pairs if names & {*pair})

    def _step(self, meant: _LinkFaultRequest) -> Step:
        fault = Fault(
            do=meant.do, target=meant.target, on=HAND, percent=meant.chance * 100, hits=meant.hits, where=meant.where
        )
        ms = meant.for_us / 1_000 if meant.for_us else None
        return self._adopt(fault, ms=ms, delay_ms=meant.delay_us / 1_000, jitter_ms=meant.jitter_us / 1_000)

    def heal(self, targets: tuple[str, ...]) -> str:
        """Those made by hand from, to or between them, or all; "" when there is none."""
        names = {name for word in targets for name in self._members(word)}
        over = [step for step, pairs in self._begun if not names or any(names & {*pair} for pair in pairs)]
        healed = [step for step in over if self._edges.end(step)]
        self._begun = [(step, pairs) for step, pairs in self._begun if step not in over]
        return f"heal {', '.join(step.fault.target for step in healed)}" if healed else ""


def _links_in_words(links: Links) -> str:
    return " > ".join(" ".join(side) for side in (links.source, links.target) if side)
