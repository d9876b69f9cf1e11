"""The `messages` command, which turns message recording for the debugger on or off."""

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line
from cluster.commands.verb import DANGER_NONE, Verb
from cluster.commands.words import invalid_word


class Messages(BaseCommand, frozen=True):
    """Makes all nodes start or stop reporting their steps and messages, for the debugger and the recording."""

    on: bool

    def canonical(self) -> str:
        return f"messages {'on' if self.on else 'off'}"


def _parse_messages(line: Line) -> Messages:
    word = line.take("'on' or 'off'")
    if word.key not in ("on", "off"):
        raise invalid_word(word, "'on' or 'off'")
    return line.end_with(Messages(word.key == "on"))


VERBS = (
    Verb(
        verb="messages",
        read=_parse_messages,
        usage="messages on|off",
        group="lab",
        danger=DANGER_NONE,
        words=("on", "off"),
        help="Also record all messages between nodes, for `faultline debug`.",
        example="messages on",
        simulated_in=(),
    ),
)
