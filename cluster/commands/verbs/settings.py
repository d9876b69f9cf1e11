"""The `set` command, which changes a protocol setting in a lab or an incident's setting in a run."""

from __future__ import annotations

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line
from cluster.commands.verb import Verb


class SetToggle(BaseCommand, frozen=True):
    """Changes a setting. In a lab, each node applies it when it next starts."""

    toggle: str
    value: str

    def canonical(self) -> str:
        return f"set {self.toggle} {self.value}"


def _set(line: Line) -> SetToggle:
    setting = line.take("a setting")
    value = line.take("a value")
    return line.end_with(SetToggle(*line.dialect.check_setting(setting, value)))


VERBS = (
    Verb(
        verb="set",
        read=_set,
        usage="set NAME VALUE",
        group="protocol",
        danger="reversible",
        help="Change a protocol setting. Each node applies it when it next starts.",
        example="set pre_vote off",
        undo="restore the old value and restart",
    ),
)
