"""Plants the bugs of `planted_bugs.toml` in copies of the example nodes."""

from __future__ import annotations

from pathlib import Path

import msgspec

from cluster.external.sim.plan import SweepPlan, build_plan
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.output_files import write_atomically

_EXAMPLES = Path(__file__).parents[3] / "cluster" / "examples"


class PlantedBug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A bug, and the options of the sweep that searches for it.

    Attributes:
        trigger: The event that makes the bug fail a run.
        edits: Pairs of a text that occurs once in `program`, and its replacement.
        faults: The value of `--faults`, if the default faults cannot trigger the bug.
    """

    description: str
    trigger: str
    edits: tuple[tuple[str, str], ...]
    program: str = "raft.py"
    workload: str = "lin-kv"
    nodes: int = 3
    faults: str | None = None

    def write_program(self, directory: Path) -> Path:
        """Write the buggy program and its library to a directory, and return the program's path."""
        source = (_EXAMPLES / self.program).read_text(encoding="utf-8")
        for old, new in self.edits:
            assert source.count(old) == 1, f"{self.program} must contain {old!r} exactly once"
            source = source.replace(old, new)
        write_atomically(directory / "node.py", (_EXAMPLES / "node.py").read_bytes())
        path = directory / self.program
        write_atomically(path, source.encode())
        return path

    def build_plan(self) -> SweepPlan:
        nodes = tuple(f"n{number}" for number in range(self.nodes))
        options = UserNodeOptions(command=(), workload=self.workload)
        return build_plan(options, nodes, 2 * len(nodes), faults=self.faults)


def load_bugs() -> dict[str, PlantedBug]:
    return msgspec.toml.decode(Path(__file__).with_suffix(".toml").read_bytes(), type=dict[str, PlantedBug])
