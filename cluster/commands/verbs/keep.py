"""The `keep` command, which lets a lab outlive its dashboard."""

from cluster.commands.command import BaseCommand
from cluster.commands.verb import DANGER_NONE, EVERY_LAB, Verb


class Keep(BaseCommand, frozen=True):
    """Keeps the lab running after every dashboard or other controlling program has detached from it."""

    def canonical(self) -> str:
        return "keep"


VERBS = (
    Verb(
        verb="keep",
        read=lambda line: line.end_with(Keep()),
        usage="keep",
        group="lab",
        danger=DANGER_NONE,
        help="Keep the lab running after you quit, like --keep.",
        example="keep",
        labs=EVERY_LAB,
        simulated_in=(),
    ),
)
