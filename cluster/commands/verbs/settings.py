"""The commands that change settings.

- `set` changes any protocol setting of a lab; each node applies it when it next starts. In an incident run, it changes
  one of the incident's settings.
- `tune` changes gossip and failure detector settings on running nodes.
"""

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS, require_parameter
from cluster.commands.tuning import TuningChange, parse_change
from cluster.commands.verb import DANGER_REVERSIBLE, Verb
from cluster.core.errors import UsageError


class SetSetting(BaseCommand, frozen=True):
    """Changes a setting. In a lab, each node applies it when it next starts."""

    setting: str
    value: str

    def canonical(self) -> str:
        return f"set {self.setting} {self.value}"


class Tune(BaseCommand, frozen=True):
    """Changes gossip and failure detector settings on all nodes at once. Without changes, it shows the settings."""

    changes: tuple[TuningChange, ...] = ()

    def canonical(self) -> str:
        return " ".join(("tune", *(word for change in self.changes for word in change)))


def _parse_tune(line: Line) -> Tune:
    changes: dict[str, str] = {}
    while line.words:
        name = line.words.pop(0).text
        if line.words and (name.lower(), line.words[0].key) in (("acceptable", "pause"), ("fan", "out")):
            name += f"-{line.words.pop(0).text}"
        field = require_parameter(name)
        if field.name in changes:
            raise UsageError(f"{field.name} is given twice: give each field one value")
        value = line.take(f"a value for {field.name}: {field.valid_values}")
        changes[field.name] = parse_change(field.name, value.text)[1]
    return Tune(tuple(changes.items()))


def _parse_set(line: Line) -> SetSetting:
    setting = line.take("a setting")
    value = line.take("a value")
    return line.end_with(SetSetting(*line.dialect.check_setting(setting, value)))


VERBS = (
    Verb(
        verb="set",
        read=_parse_set,
        usage="set NAME VALUE",
        group="protocol",
        danger=DANGER_REVERSIBLE,
        help="Change a protocol setting. Takes effect on each node at its next start.",
        example="set pre_vote off",
        undo="restore the old value and restart",
        simulated_in=(),
    ),
    Verb(
        verb="tune",
        read=_parse_tune,
        usage="tune [FIELD VALUE …]",
        group="protocol",
        danger=DANGER_REVERSIBLE,
        help=f"Tune all running nodes. Fields: {', '.join(TUNABLE_PARAMETERS)}.",
        example="tune threshold 12",
        undo="restore the previous values",
    ),
)
