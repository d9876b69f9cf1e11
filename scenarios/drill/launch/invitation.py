"""Invitations to an on-call drill, from an instructor who has chosen an incident and waits for a trainee.

A drill's random seed determines its incident. The invitation holds such a seed, so that the trainee does not see
the incident's name.

An invitation is encoded in the name of a socket (`cluster.runtime.platform.named_sockets`), so it disappears with the
instructor's process.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import msgspec

from cluster.runtime.platform.named_sockets import named_socket
from scenarios.drill.launch.attach import match_named_sockets

_SOCKET_NAME_TEMPLATE: Final = "faultline-on-call-{uid}-{pid}-{seed}-{level}-{batches}"


class Invitation(msgspec.Struct, frozen=True):
    """The offered drill. `level` is its difficulty. `batches` limits the number of batches; 0 uses the default.

    `cause_number` is the position of the cause among the incident's causes, from 1; 0 uses the spec as it is written.
    """

    seed: int
    level: int
    batches: int
    cause_number: int = 0


@contextmanager
def publish_invitation(invitation: Invitation) -> Iterator[None]:
    """Publish the invitation for the duration of the block. Raise `OSError` if a sandbox forbids the socket."""
    fields = msgspec.structs.asdict(invitation)
    suffix = f"-{invitation.cause_number}" if invitation.cause_number else ""
    with named_socket(_SOCKET_NAME_TEMPLATE.format(uid=os.getuid(), pid=os.getpid(), **fields) + suffix):
        yield


def list_invitations() -> list[Invitation]:
    """Return this user's open invitations, ordered by pid. Raise `EnvironmentFailed` if they cannot be listed."""
    number = r"(\d+)"
    name = _SOCKET_NAME_TEMPLATE.format(uid=os.getuid(), pid=number, seed=number, level=number, batches=number)
    found = ([int(group or 0) for group in groups] for groups in match_named_sockets(f"{name}(?:-{number})?"))
    return [Invitation(*numbers) for _, *numbers in sorted(found)]
