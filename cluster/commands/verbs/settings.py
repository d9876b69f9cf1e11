"""The commands that change settings.

- `set` changes any protocol setting of a lab; each node applies it when it next starts. In an incident run, it changes
  one of the incident's settings.
- `set … at TARGET` changes a setting of some nodes, at once.
- `tune` changes gossip and failure detector settings on running nodes.
"""

from cluster.commands.command import BaseCommand, NodeCommand
from cluster.commands.line_reader import Line, take_targets
from cluster.commands.settings import SHARED, is_client_setting, require_setting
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


class SetAtNodes(NodeCommand, frozen=True):
    """Gives the targets their own value of a setting, at once. They keep it when they restart.

    The value `SHARED` removes their own value.
    """

    setting: str
    value: str

    def canonical(self) -> str:
        return f"set {self.setting} {self.value} at {self.targets_text}"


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


def _parse_set(line: Line) -> SetSetting | SetAtNodes:
    name = line.take("a setting")
    word = line.take("a value")
    is_removal = word.key == SHARED and not line.dialect.is_incident and line.words and line.words[0].key == "at"
    setting, value = (require_setting(name, word), SHARED) if is_removal else line.dialect.check_setting(name, word)
    if line.dialect.is_incident or not line.words or line.words[0].key != "at":
        return line.end_with(SetSetting(setting, value))
    if is_client_setting(setting):
        raise UsageError(f"{setting} is a setting of the clients, so it cannot be set at a node")
    line.words.pop(0)
    return line.end_with(SetAtNodes(take_targets(line), setting, value))


VERBS = (
    Verb(
        verb="set",
        read=_parse_set,
        usage="set NAME VALUE [at T]",
        group="protocol",
        danger=DANGER_REVERSIBLE,
        help="Change a protocol setting of T at once. Without 'at', each node takes it at its next start.",
        example="set pre_vote off",
        undo="with 'at', restore the previous value",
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
