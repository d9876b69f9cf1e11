"""`Aims`: decides which request an aimed fault strikes, at which moment, and why it struck none.

A fault such as `crash api after "COMMIT"` waits until one of its targets sends a write that matches its pattern. It
then strikes that target alone, once, before the target can act on the response:

    lose-request                before the request leaves, so the server never sees it
    pause                       as soon as the request is sent
    crash, lose-response        when the response begins, so that even a blocking `BRPOP` has taken its job
    delay-response              likewise; the later responses on that connection wait behind it
    lose-connection             when the response is complete, which the target still receives
    any, with `returns data`    when the response is complete, unless it is empty; the fault then keeps waiting

The idle replies of a point (see `patterns`) work like `returns data`. A lost request gets no response, so only the
earlier replies of its transaction can make it idle.
"""

from collections import Counter, defaultdict
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.commands import model
from cluster.core.types import Micros, NodeId
from cluster.telemetry.applications.work import StruckRequest
from cluster.user_systems.application.interception import Effect, Interception
from cluster.user_systems.application.patterns import Pattern, Write
from cluster.user_systems.application.points import NO_POINT, Point

if TYPE_CHECKING:
    from cluster.user_systems.application.requests import Exchange
    from cluster.user_systems.application.work import WorkTally

WRITES_MAX: Final = 1_000  # of each node; a plain word in a key or a path makes a new shape
_LABELS_LISTED_MAX: Final = 4
_EFFECTS: Final = {
    "pause": Effect.NONE,
    "crash": Effect.DROP,
    "lose-response": Effect.DROP,
    "delay-response": Effect.HOLD,
    "lose-connection": Effect.RESET_AFTER,
}


class Aim(NamedTuple):
    """A fault that waits for its request. `verb` is that of a `model.Aimable`."""

    id: int
    verb: str
    targets: tuple[NodeId, ...]
    pattern: Pattern
    is_random: bool = False

    @property
    def stops_process(self) -> bool:
        return self.verb in ("pause", "crash")

    @property
    def loses_request(self) -> bool:
        return self.verb == "lose-request"

    @property
    def delays_response(self) -> bool:
        return self.verb == "delay-response"


class Strike(NamedTuple):
    """An aim, and the request that it has found."""

    aim: Aim
    write: Write
    exchange: Exchange


# Injects a fault, and returns whether it has begun.
Inject = Callable[[Strike], bool]


def list_candidates(command: model.Aimable) -> tuple[str, ...]:
    """Return the targets to watch. For `any`, the request chooses the node, since a random one may never send it."""
    return ("all",) if command.has_random_target else command.targets


class Aims:
    """For each write, call `find`, then `prepare` if there is an aim, and then `record`."""

    def __init__(self, tally: WorkTally, *, is_old_repro: bool = False, is_repro_13: bool = False) -> None:
        self._tally = tally
        self._matches = Pattern.matches
        if is_old_repro:
            self._matches = Pattern.matches_in_old_repro
        elif is_repro_13:
            self._matches = Pattern.matches_in_repro_13
        self.waiting: list[Aim] = []
        self._matched: set[int] = set()  # the IDs of the waiting aims that any write has matched
        self._counts = defaultdict[NodeId, Counter[Write]](Counter)
        self._sent_us = defaultdict[NodeId, dict[Write, Micros]](dict)  # the least recent write is first

    def arm(self, aim: Aim) -> None:
        self.waiting.append(aim)

    def disarm(self, aim: Aim) -> None:
        self.waiting.remove(aim)
        self._matched.discard(aim.id)

    def find(self, node: NodeId, write: Write, point: Point = NO_POINT) -> Aim | None:
        for aim in self.waiting:
            if node in aim.targets and self._is_match(aim, write, point):
                return aim
        return None

    def list_losses(self, node: NodeId) -> list[Aim]:
        """Return the faults that wait to lose one of this node's requests."""
        return [aim for aim in self.waiting if aim.loses_request and node in aim.targets]

    def _is_match(self, aim: Aim, write: Write, point: Point) -> bool:
        pattern = aim.pattern
        if pattern.point is None:
            return self._matches(pattern, write)
        is_idle = aim.loses_request and point.replies in pattern.idle_replies
        return pattern.matches_point(point) and not is_idle

    def prepare(self, aim: Aim, write: Write, exchanges: list[Exchange], inject: Inject) -> Strike | None:
        """Arrange for `inject` to be called at the response. If the fault is due now, return it for `strike`."""
        if aim.loses_request and exchanges[-1].is_answered_early:
            return None
        self._matched.add(aim.id)
        strike = Strike(aim, write, _choose_exchange(aim.pattern, exchanges))
        if aim.loses_request or (aim.verb == "pause" and not aim.pattern.judges_response):
            return strike
        strike.exchange.interception = Interception(
            begin=partial(self.strike, strike, inject),
            needs_data=aim.pattern.needs_data,
            effect=_EFFECTS[aim.verb],
            idle_replies=aim.pattern.idle_replies,
        )
        return None

    def strike(self, strike: Strike, inject: Inject) -> bool:
        """Begin a fault. Return False if it was cancelled, has struck another request meanwhile, or cannot begin."""
        aim = strike.aim
        if aim not in self.waiting:
            return False
        self.disarm(aim)
        if not inject(strike):
            return False
        strike.exchange.is_discarded = aim.loses_request
        attempt = strike.exchange.attempt
        self._tally.count_strike(attempt)
        if not aim.is_random:
            struck = StruckRequest(
                verb=aim.verb,
                node=attempt.route.source,
                pattern=aim.pattern.format(),
                label=strike.write.label,
                longer_word=aim.pattern.find_longer_word(strike.write),
            )
            self._tally.describe_strike(attempt, struck)
        return True

    def record(self, node: NodeId, write: Write, now_us: Micros) -> None:
        sent_us = self._sent_us[node]
        sent_us.pop(write, None)
        sent_us[write] = now_us
        self._counts[node][write] += 1
        if len(sent_us) > WRITES_MAX:
            oldest = next(iter(sent_us))
            del sent_us[oldest]
            del self._counts[node][oldest]

    def find_last_match_us(self, node: NodeId, pattern: Pattern) -> Micros:
        for write, sent_us in reversed(self._sent_us[node].items()):
            if self._matches(pattern, write):
                return sent_us
        return 0

    def has_seen_targets(self, aim: Aim) -> bool:
        return any(self._counts[node] for node in aim.targets)

    def explain_miss(self, aim: Aim) -> str:
        """Say why a waiting fault has not struck."""
        if not self.has_seen_targets(aim):
            return "its target sent no request that faultline can decode (PostgreSQL, Redis or HTTP/1, without TLS)"
        if aim.id in self._matched:
            lack = "returned data" if aim.pattern.judges_response else "got a response"
            return f"no later request that matched `{aim.pattern.text}` {lack}"
        labels = Counter[str]()
        for node in aim.targets:
            for write, count in self._counts[node].items():
                labels[write.label] += count
        if operation := next((label for label in labels if f"({aim.pattern.text})" in label), None):
            return f"no later request matched `{aim.pattern.text}`; to strike an operation, write `{operation}`"
        listed = [f"`{label}`" for label, _ in labels.most_common(_LABELS_LISTED_MAX)]
        if len(labels) > len(listed):
            listed.append("…")
        sent = ", ".join(listed)
        return f"no later request matched `{aim.pattern.text}`; without their values, its target sent {sent}"


def _choose_exchange(pattern: Pattern, exchanges: list[Exchange]) -> Exchange:
    """Return the request whose response decides. Once the last one has a response, all have taken effect."""
    if pattern.needs_data:  # in a pipeline, the poll need not be the last
        for exchange in exchanges:
            request = exchange.request
            shapes = filter(None, (request.shape, request.unmasked_shape))
            if not request.is_framing and any(pattern.matches_shapes([shape]) for shape in shapes):
                return exchange
    return exchanges[-1]
