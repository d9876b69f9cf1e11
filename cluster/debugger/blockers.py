"""Chooses the faults that a conclusion names, and words them.

A node times out after a *wait*, such as 200 ms for a heartbeat. A *blocker* is something that accounts for a part of
the wait: a stopped process, lost or delayed messages, a disk or a clock. The evidence of an answer lists every fault
that touched the nodes, but its conclusion names only those that the wait needed.

They are found without reruns, by leaving out one fault after another, the weakest first. A fault stays if the others
account for clearly less of the wait without it. For example, n1 is paused for 2 s while the clock of n2 runs three
times as fast, and n2 suspects n1 after 400 ms on that clock. The clock accounts for 267 ms and the pause for 133 ms.
But the pause outlasts the whole wait, so it is the cause, and the clock only made the suspicion come sooner.
"""

import re
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.text.phrases import join_words

# Blockers that account for less of a wait than this are a coincidence: it is about the time between two heartbeats,
# for which a healthy node waits too.
_SHARE_MIN: Final = 0.2
# A fault is needed if it adds this share of a wait, which is less than a heartbeat interval. In a long wait it is
# needed if it adds the time in which some node usually times out and wins an election.
_NEEDED_SHARE: Final = 0.12
_NEEDED_US: Final[Micros] = 100 * MS
_ORIGINS_MAX: Final = 8  # a sentence with more faults would not be read, and each one adds to the time of a search

# The clause for one fault, and for several.
_NETWORK_TEXTS: Final = {
    "cut": ("a partition{fault} blocked", "partitions{fault} blocked"),
    "loss": ("packet loss{fault} dropped", "packet loss{fault} dropped"),
    "throttle": ("a throttled link{fault} held up", "throttled links{fault} held up"),
    "dropped": ("the user dropped", ""),
    "delay": ("a slow link{fault} delayed", "slow links{fault} delayed"),
}
# The clause for one node, and for several.
_NODE_TEXTS: Final = {
    "down": ("{nodes} was down{fault}", "{nodes} were down{fault}"),
    "paused": ("{nodes} was paused{fault}", "{nodes} were paused{fault}"),
    "restarted": ("{nodes} crashed{fault} and restarted as a follower", ""),
    "stepped_down": ("{nodes} stepped down", ""),
    "fast_clock": ("{nodes}'s clock ran fast{fault}", "the clocks of {nodes} ran fast{fault}"),
    "slow_clock": ("{nodes}'s clock ran slow{fault}", "the clocks of {nodes} ran slow{fault}"),
    "clock_jump": ("{nodes}'s clock jumped ahead{fault}", "the clocks of {nodes} jumped ahead{fault}"),
    "slow_disk": ("{nodes}'s disk was slow{fault}", "the disks of {nodes} were slow{fault}"),
    "hung_disk": ("{nodes}'s disk hung{fault}", "the disks of {nodes} hung{fault}"),
    "failed_disk": ("{nodes}'s disk failed{fault}", "the disks of {nodes} failed{fault}"),
}
_NODE_NAME: Final = re.compile(r"n\d")
CLOCK_GAINS: Final = ("fast_clock", "clock_jump")


class Cause(NamedTuple):
    """A clause or a sentence, and the numbers of the faults that it gives as the cause.

    `setting_steps` are the steps of the commands that it quotes, such as `set … at` and `rtt`.
    """

    text: str = ""
    faults: frozenset[int] = frozenset()
    setting_steps: frozenset[int] = frozenset()

    def within(self, before: str, after: str = "") -> Cause:
        return self._replace(text=f"{before}{self.text}{after}")

    def introduced_by(self, words: str) -> Cause:
        """Put words before the text, unless it is empty."""
        return self.within(words) if self.text else self

    def then(self, separator: str, other: Cause) -> Cause:
        """Join two causes, unless one is empty."""
        if not self.text or not other.text:
            return other if other.text else self
        text = f"{self.text}{separator}{other.text}"
        return Cause(text, self.faults | other.faults, self.setting_steps | other.setting_steps)


_NO_CAUSE: Final = Cause()


class Blocker(NamedTuple):
    """`cause` is a key of `_NODE_TEXTS` or, if `node` is "", of `_NETWORK_TEXTS`. `fault` is 0 if none caused it."""

    cause: str
    node: NodeId = ""
    fault: int = 0

    @property
    def origin(self) -> int | Blocker:
        """What an explanation keeps or leaves out as a whole: a fault with all of its effects, or this blocker."""
        return self.fault or self


class Hindrance(NamedTuple):
    """A period in which a blocker held up messages.

    Attributes:
        strength: The fraction of the period that it accounts for. It is below 1 for partial faults, such as 30% loss.
        is_total: Whether nothing at all can get through.
        link: The two nodes that a network fault separates, in either direction.
    """

    blocker: Blocker
    start_us: Micros
    end_us: Micros
    strength: float = 1.0
    is_total: bool = False
    link: frozenset[NodeId] = frozenset()


class ClockGain(NamedTuple):
    """The time that a fault added to the clock of a waiting node. `rate` is the gain per second, or 0 for a jump."""

    blocker: Blocker
    gain_us: Micros
    rate: float = 0.0


def add_strengths(hindrances: Iterable[Hindrance]) -> float:
    return min(1.0, sum(hindrance.strength for hindrance in hindrances))


class Wait(NamedTuple):
    """A period in which a node received nothing that it waited for.

    Attributes:
        limit_us: The wait after which the node times out, by its own clock, or 0 if it has no timer.
        gains: What the faults of that clock added to the wait.
        usual_us: The longest wait without any hindrance, such as the time between two heartbeats.
        weigh: Returns how far simultaneous hindrances block the messages, from 0 to 1. The default is for one route.
    """

    start_us: Micros
    end_us: Micros
    hindrances: Sequence[Hindrance]
    limit_us: Micros = 0
    gains: Sequence[ClockGain] = ()
    usual_us: Micros = 0
    weigh: Callable[[Sequence[Hindrance]], float] = add_strengths

    @property
    def length_us(self) -> Micros:
        """The time that an explanation must account for."""
        return max(1, self.limit_us or self.end_us - self.start_us)

    def list_blockers(self) -> list[Blocker]:
        """Return the blockers that were present during the wait."""
        present = [each for each in self.hindrances if each.start_us < self.end_us and each.end_us > self.start_us]
        return [*(each.blocker for each in present), *(gain.blocker for gain in self.gains)]

    def share_of(self, origins: Collection[int | Blocker]) -> float:
        """Return the fraction of the wait that these faults account for."""
        hindrances = [each for each in self.hindrances if each.blocker.origin in origins]
        blocked_us = 0.0
        for start_us, end_us, weight in self._weigh_slices(hindrances):
            blocked_us += weight * max(0, min(end_us, self.end_us) - max(start_us, self.start_us))
        total_us = blocked_us
        for gain in self.gains:
            if gain.blocker.origin in origins:
                # A fast clock only stretches the silence that there would be.
                total_us += min(gain.gain_us, gain.rate * (blocked_us + self.usual_us)) if gain.rate else gain.gain_us
        return min(1.0, total_us / self.length_us)

    def is_outlasted_by(self, origins: Collection[int | Blocker]) -> bool:
        """Check whether these faults block every message for the whole limit, from a time within the wait or before."""
        if not self.limit_us:
            return False
        hindrances = [each for each in self.hindrances if each.is_total and each.blocker.origin in origins]
        blocked_since_us = None
        for start_us, end_us, weight in self._weigh_slices(hindrances):
            if weight < 1:
                blocked_since_us = None
                continue
            if blocked_since_us is None:
                blocked_since_us = max(start_us, self.start_us)
            if blocked_since_us < self.end_us and end_us - blocked_since_us >= self.limit_us:
                return True
        return False

    def _weigh_slices(self, hindrances: Sequence[Hindrance]) -> list[tuple[Micros, Micros, float]]:
        times_us = sorted({time_us for each in hindrances for time_us in (each.start_us, each.end_us)})
        return [
            (start_us, end_us, self.weigh([each for each in hindrances if each.start_us <= start_us < each.end_us]))
            for start_us, end_us in pairwise(times_us)
            if end_us > self.start_us
        ]


class Findings(NamedTuple):
    """The blockers that some waits needed, and those that only made them end sooner."""

    causes: tuple[Blocker, ...] = ()
    hasteners: tuple[Blocker, ...] = ()


def find_blockers(
    waits: Sequence[Wait], count: int = 1, needed_us: Micros = _NEEDED_US, *, is_last_resort: bool = False
) -> Findings:
    """Find the fewest faults that explain `count` of the waits. Find none if the faults explain fewer waits.

    `needed_us` is the shortest time without any blocker in which the wait would probably have ended. As a last resort
    for a timeout that nothing else explains, half of the usual share is enough.
    """
    if not 0 < count <= len(waits):
        return Findings()

    def measure(origins: Collection[int | Blocker], *, counts_future: bool) -> float:
        shares = [1.0 if counts_future and wait.is_outlasted_by(origins) else wait.share_of(origins) for wait in waits]
        return sorted(shares)[-count]

    blockers = list(dict.fromkeys(blocker for wait in waits for blocker in wait.list_blockers()))
    origins = sorted(dict.fromkeys(each.origin for each in blockers), key=lambda origin: _rank(waits, origin))
    origins = origins[-_ORIGINS_MAX:]
    share_min = _SHARE_MIN / 2 if is_last_resort else _SHARE_MIN
    if measure(origins, counts_future=True) < share_min:
        return Findings()
    margin = min(_NEEDED_SHARE, needed_us / max(wait.length_us for wait in waits))
    target = measure(origins, counts_future=False) - margin
    kept = set(origins)
    for origin in origins:
        if measure(kept - {origin}, counts_future=True) > max(0, target):
            kept.remove(origin)
    share = measure(kept, counts_future=False)
    hasteners = [origin for origin in origins if measure(kept | {origin}, counts_future=False) > share + margin]
    return Findings(
        causes=tuple([blocker for blocker in blockers if blocker.origin in kept]),
        hasteners=tuple([blocker for blocker in blockers if blocker.origin in hasteners]),
    )


def _rank(waits: Sequence[Wait], origin: int | Blocker) -> tuple[bool, float, bool, bool, bool, Micros]:
    """Return a sort key that is lowest for the weakest fault and, among equals, for the one that came last."""
    hindrances = [each for wait in waits for each in wait.hindrances if each.blocker.origin == origin]
    share = sum(wait.share_of({origin}) for wait in waits) / len(waits)
    start_us = min((each.start_us for each in hindrances), default=waits[0].end_us)
    # In a state that lasts, a node that is down matters more than its links. A timer is set off by what came first.
    is_down = not waits[0].limit_us and any(each.blocker.cause == "down" for each in hindrances)
    # A fault that was well on its way to causing the timeout is the cause, even if another one then hastened it.
    is_fault = isinstance(origin, int)
    suffices = is_fault and share >= _SHARE_MIN and all(wait.is_outlasted_by({origin}) for wait in waits)
    is_total = any(each.is_total for each in hindrances)
    # A partition drops a message before packet loss can.
    is_loss = any(each.blocker.cause == "loss" for each in hindrances)
    return suffices, round(share, 2), is_total, is_down, not is_loss, -start_us


# ---- wording ---------------------------------------------------------------------------------------------------------


def describe_blockers(blockers: Iterable[Blocker], messages: str | Callable[[set[Blocker]], str]) -> Cause:
    """Return a clause such as `n1 and n2 were paused (fault #2)`, or `a partition (fault #1) blocked` + `messages`.

    If the network faults differ in the messages that they affect, `messages` returns those of one clause's blockers.
    """
    groups: dict[tuple[str, int], set[Blocker]] = {}
    for blocker in sorted(blockers, key=lambda blocker: blocker.fault):
        # Network faults of one kind share a clause, because it does not say which links each of them affects.
        groups.setdefault((blocker.cause, blocker.fault if blocker.node else 0), set()).add(blocker)
    cause = Cause()
    last_messages = None
    for position, ((kind, _), group) in enumerate(groups.items(), start=1):
        faults = frozenset([blocker.fault for blocker in group if blocker.fault])
        if kind in _NETWORK_TEXTS:
            affected = messages if isinstance(messages, str) else messages(group)
            pronoun = "them" if affected.endswith("s") else "it"
            action = _NETWORK_TEXTS[kind][len(faults) > 1].format(fault=_cite(faults))
            text = f"{action} {pronoun if affected == last_messages else affected}"
            last_messages = affected
        else:
            nodes = join_words(sorted_by_number(blocker.node for blocker in group))
            text = _NODE_TEXTS[kind][len(group) > 1].format(nodes=nodes, fault=_cite(faults))
        continues_list = _NODE_NAME.match(cause.text.rpartition(" ")[2]) and _NODE_NAME.match(text)  # "n4, n5 was"
        cause = cause.then(", and " if position == len(groups) or continues_list else ", ", Cause(text, faults))
    return cause


def _cite(faults: Collection[int]) -> str:
    numbers = join_words([f"#{fault}" for fault in sorted(faults)])
    return f" (fault{'s' if len(faults) > 1 else ''} {numbers})" if faults else ""


def describe_silence(blockers: Sequence[Blocker], sender: NodeId, duration: str, setting: Cause = _NO_CAUSE) -> Cause:
    """Say why no heartbeat of `sender` arrived, as in `n1 was paused (fault #1) and silent for 406 ms`.

    `setting` is a clause about a setting that made this silence too long, or caused it.
    """
    if setting.text and not blockers:
        return setting.within(f"no heartbeat from {sender} arrived for {duration}, and ")
    if setting.text:
        return describe_silence(blockers, sender, duration).then(". Also, ", setting)
    if not blockers:
        return Cause(f"no heartbeat from {sender} arrived for {duration}; the trace does not show why")
    cause = describe_blockers(blockers, f"{sender}'s heartbeats")
    if all(blocker.cause in CLOCK_GAINS for blocker in blockers):
        return cause.within("", f", only {duration} after {sender}'s last heartbeat")
    if len({blocker.origin for blocker in blockers}) == 1:
        first = blockers[0]
        if first.cause == "restarted":
            return cause
        if first.cause in ("down", "paused") and {blocker.node for blocker in blockers} == {sender}:
            return cause.within("", f" and silent for {duration}")
        if not first.node:
            return cause.within("", f" and none arrived for {duration}")
    return cause.within("", f", so no heartbeat from {sender} arrived for {duration}")


def describe_hasteners(hasteners: Sequence[Blocker], messages: str) -> Cause:
    """Return the sentence about the faults that only changed the timing. It gives no fault as the cause."""
    if not hasteners:
        return Cause()
    return Cause(f"It only came sooner because {describe_blockers(hasteners, messages).text}")


def capitalize_unless_node(text: str) -> str:
    """Begin a sentence with a capital letter, unless it begins with the name of a node."""
    return text if _NODE_NAME.match(text) else text[:1].upper() + text[1:]
