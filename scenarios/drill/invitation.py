"""An instructor waits for somebody to be on call, and has chosen the incident: whoever sits down learns a seed, and no name.

Law 1: an invitation is encoded in the name of a socket, so it ends with its process (`cluster.runtime.platform.named_socket`).
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import msgspec

from cluster.runtime.platform import named_socket
from scenarios.drill.seats import names_of_sockets

_NAME: Final = "faultline-on-call-{uid}-{pid}-{seed}-{level}-{batches}"


class Invitation(msgspec.Struct, frozen=True):
    """`batches`: how many at most; 0: as the level has it."""

    seed: int
    level: int
    batches: int


@contextmanager
def invited(invitation: Invitation) -> Iterator[None]:
    """As long as it stands. Raises `OSError` where a sandbox forbids it."""
    asked = msgspec.structs.asdict(invitation)
    with named_socket(_NAME.format(uid=os.getuid(), pid=os.getpid(), **asked)):
        yield


def invitations() -> list[Invitation]:
    """Return the invitations of this user's waiting instructors, ordered by pid. Raises `EnvironmentFailed` if they cannot be listed."""
    number = r"(\d+)"
    found = names_of_sockets(_NAME.format(uid=os.getuid(), pid=number, seed=number, level=number, batches=number))
    return [Invitation(*numbers) for _, *numbers in sorted(tuple(map(int, one)) for one in found)]
