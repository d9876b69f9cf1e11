"""`keep`: what becomes of a lab when everybody has left it."""

from __future__ import annotations

from cluster.commands.command import BaseCommand
from cluster.commands.verb import Verb


class Keep(BaseCommand, frozen=True):
    """The lab outlives its operators' seats from now on."""

    def canonical(self) -> str:
        return "keep"


VERBS = (
    Verb(
        verb="keep",
        read=lambda line: line.end_with(Keep()),
        usage="keep",
        group="lab",
        danger="none",
        help="Keep the lab running after all clients detach, like --keep.",
        example="keep",
    ),
)
