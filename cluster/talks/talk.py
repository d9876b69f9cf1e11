"""`Talk`: the contents of a talk's file. `docs/talks.md` describes the keys."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.commands.tunable_parameters import require_parameter
from cluster.telemetry.specs import LabSpec


class Step(msgspec.Struct, frozen=True, kw_only=True):
    """One step. `part` is the title of the part that it begins, or ""."""

    caption: str
    part: str = ""
    id: str = ""
    question: str = ""
    prepare: tuple[str, ...] = ()
    do: tuple[str, ...] = ()
    until: str = ""
    expect: tuple[str, ...] = ()
    view: Literal["raft", "rumor", "suspicion", "nodes", "logs", "spread", "phi", "events"] = "raft"
    peer: str = "n1"


class Talk(msgspec.Struct, frozen=True, kw_only=True):
    """A talk, and the lab that it runs on."""

    title: str
    steps: tuple[Step, ...] = msgspec.field(name="step")
    nodes: int = 5
    voters: int = 0
    profile: str = "lan"
    settings: dict[str, str | int | float] = msgspec.field(default_factory=dict, name="set")
    retries: bool = True

    @property
    def part_starts(self) -> list[int]:
        """The index of each part's first step."""
        return [index for index, step in enumerate(self.steps) if step.part or not index]

    def start_of_part(self, index: int) -> int:
        return max(start for start in self.part_starts if start <= index)

    def part_title(self, index: int) -> str:
        return self.steps[self.start_of_part(index)].part or self.title

    def build_lab_spec(self, record: str = "") -> LabSpec:
        """Return a traced lab whose clients are idle, so that the only writes are those of the talk."""
        return LabSpec(
            nodes=self.nodes,
            voters=self.voters,
            profile=self.profile,
            tuning=tuple((require_parameter(name).name, str(value)) for name, value in self.settings.items()),
            workload_rate=0,
            clients=1,
            resends_commands=self.retries,
            tracing=True,
            record=record,
        )
