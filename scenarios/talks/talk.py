"""`Talk`: the contents of a talk's file. `docs/guides/new-talk.md` describes the keys."""

from typing import Literal

import msgspec

from cluster.commands import model
from cluster.commands.dialect import Dialect, zoned_dialect
from cluster.commands.settings import describe_unknown_setting, find_setting, list_setting_names, with_setting
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS, find_parameter
from cluster.commands.tuning import with_tuning
from cluster.commands.zone_options import parse_zones
from cluster.commands.zones import Zones
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import NODES_MAX
from cluster.lab.supervisor.profiles import policy_of
from cluster.telemetry.specs import LabSpec

Settings = dict[str, bool | str | int | float]


class Step(msgspec.Struct, frozen=True, kw_only=True):
    """One step. `part` is the title of the part that it begins, or "", and `settings` are that part's."""

    caption: str
    part: str = ""
    id: str = ""
    question: str = ""
    prepare: tuple[str, ...] = ()
    do: tuple[str, ...] = ()
    until: str = ""
    rejection: str = ""
    expect: tuple[str, ...] = ()
    view: Literal["raft", "rumor", "suspicion", "nodes", "logs", "spread", "phi", "events"] = "raft"
    peer: str = "n1"
    settings: Settings = msgspec.field(default_factory=dict, name="set")

    @property
    def accepted_commands(self) -> tuple[str, ...]:
        """`do`, without its last command if the step expects a `rejection` of that command."""
        return self.do[:-1] if self.rejection else self.do


class Talk(msgspec.Struct, frozen=True, kw_only=True):
    """A talk, and the lab that it runs on."""

    title: str
    steps: tuple[Step, ...] = msgspec.field(name="step")
    nodes: int = 5
    voters: int = 0
    profile: str = "lan"
    settings: Settings = msgspec.field(default_factory=dict, name="set")
    zones: str = ""
    retries: bool = True
    simulated: bool = False
    seed: int = 1

    def build_zones(self) -> Zones:
        """Raise `UsageError` if the zones are invalid."""
        return parse_zones(self.zones, [f"n{number}" for number in range(1, min(self.nodes, NODES_MAX) + 1)], "zones")

    @property
    def dialect(self) -> Dialect:
        return zoned_dialect(self.build_zones())

    @property
    def part_starts(self) -> list[int]:
        """The index of each part's first step."""
        return [index for index, step in enumerate(self.steps) if step.part or not index]

    def start_of_part(self, index: int) -> int:
        return max(start for start in self.part_starts if start <= index)

    def part_title(self, index: int) -> str:
        return self.steps[self.start_of_part(index)].part or self.title

    def list_part_commands(self, part_start: int) -> list[model.Tune | model.SetSetting]:
        """Return the commands that give a lab of `build_lab_spec` the settings of a part."""
        shared = [each for each in _convert_settings(self.settings) if isinstance(each, model.SetSetting)]
        return [*shared, *_convert_settings(self.steps[part_start].settings)]

    def build_policy(self, part_start: int) -> Policy:
        """Return the protocol settings of a part. Raise `UsageError` if one is invalid."""
        policy = policy_of(self.build_lab_spec())
        for command in self.list_part_commands(part_start):
            if isinstance(command, model.Tune):
                policy = with_tuning(policy, command.changes)
            else:
                policy = with_setting(policy, command.setting, command.value)
        return policy

    def build_lab_spec(self, record: str = "") -> LabSpec:
        """Return a traced lab whose clients are idle, so that the only writes are those of the talk."""
        tunes = [each for each in _convert_settings(self.settings) if isinstance(each, model.Tune)]
        return LabSpec(
            nodes=self.nodes,
            voters=self.voters,
            profile=self.profile,
            zones=self.build_zones(),
            tuning=tuple(change for tune in tunes for change in tune.changes),
            workload_rate=0,
            clients=1,
            resends_commands=self.retries,
            tracing=True,
            record=record,
        )


def _convert_settings(settings: Settings) -> list[model.Tune | model.SetSetting]:
    commands: list[model.Tune | model.SetSetting] = []
    for name, value in settings.items():
        text = ("on" if value else "off") if isinstance(value, bool) else str(value)
        if (parameter := find_parameter(name)) is not None:
            commands.append(model.Tune(((parameter.name, text),)))
        elif (setting := find_setting(name)) is not None:
            commands.append(model.SetSetting(setting, text))
        else:
            untunable = [each for each in list_setting_names() if find_parameter(each) is None]
            raise UsageError(describe_unknown_setting(name, [*TUNABLE_PARAMETERS, *untunable]))
    return commands
