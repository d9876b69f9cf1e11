"""`Interception`: what an aimed fault attaches to its request. It needs no protocol decoder, so neither does `aims`."""

from collections.abc import Callable
from enum import Enum, auto
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from cluster.user_systems.decoding.model import RequestEvent


class Effect(Enum):
    """What a fault does to the response at which it begins."""

    NONE = auto()
    DROP = auto()  # the connection is reset in its place
    HOLD = auto()  # it arrives when the fault ends
    RESET_AFTER = auto()  # it arrives, and then the connection is reset


class Interception(NamedTuple):
    """A fault that waits for a response. `begin` starts it, and returns False if it no longer applies."""

    begin: Callable[[], bool]
    needs_data: bool
    effect: Effect
    idle_replies: tuple[str, ...] = ()

    def is_due(self, event: RequestEvent, replies: str) -> bool:
        """`replies` is the digest of the transaction's replies, up to this one."""
        if self.idle_replies:
            return event.kind == "answered" and replies not in self.idle_replies
        if self.needs_data:
            return event.kind == "answered" and event.outcome == "ok" and not event.request.is_framing
        return event.kind == "answered" or self.effect is not Effect.RESET_AFTER
