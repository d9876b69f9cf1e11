"""Plants the bugs of `planted_bugs.toml` in copies of the example nodes."""

import ast
from pathlib import Path
from typing import Final

import msgspec

from cluster.telemetry.specs import UserNodeOptions
from cluster.text.output_files import write_atomically
from cluster.user_systems.sim.plan import SweepPlan, build_plan

FAULTY_LINE_MARK: Final = "the faulty line runs"
_FAULTY_PLACE = "\0"
_EXAMPLES = Path(__file__).parents[3] / "cluster" / "examples"


class PlantedBug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A bug, and the options of the sweep that searches for it.

    Attributes:
        trigger: The event that makes the bug fail a run.
        edits: Pairs of a text that occurs once in `program`, and its replacement.
        faulty_edit: The index of the edit that has the faulty line.
        faults: The value of `--faults`, if the default faults cannot trigger the bug.
    """

    description: str
    trigger: str
    edits: tuple[tuple[str, str], ...]
    faulty_edit: int = 0
    program: str = "raft.py"
    workload: str = "lin-kv"
    nodes: int = 3
    faults: str | None = None

    @property
    def can_report_state(self) -> bool:
        return self.program == "raft.py"

    def write_program(self, directory: Path, *, marks_faulty_line: bool = False) -> Path:
        """Write the buggy program and its library to a directory, and return the program's path.

        With `marks_faulty_line`, the program writes `FAULTY_LINE_MARK` to stderr whenever it runs that line.
        """
        source = (_EXAMPLES / self.program).read_text(encoding="utf-8")
        for index, (old, new) in enumerate(self.edits):
            assert source.count(old) == 1, f"{self.program} must contain {old!r} exactly once"
            source = source.replace(old, _FAULTY_PLACE + new if index == self.faulty_edit else new)
        offset = source.index(_FAULTY_PLACE)
        source = source.replace(_FAULTY_PLACE, "")
        if marks_faulty_line:
            source = _mark_statement(source, offset)
        write_atomically(directory / "node.py", (_EXAMPLES / "node.py").read_bytes())
        path = directory / self.program
        write_atomically(path, source.encode())
        return path

    def build_plan(self) -> SweepPlan:
        nodes = tuple(f"n{number}" for number in range(self.nodes))
        options = UserNodeOptions(command=(), workload=self.workload)
        return build_plan(options, nodes, 2 * len(nodes), faults=self.faults)


def _mark_statement(source: str, offset: int) -> str:
    """Insert a line that prints the mark before the innermost statement that contains `offset`."""
    line = source.count("\n", 0, offset) + 1
    statements = (each for each in ast.walk(ast.parse(source)) if isinstance(each, ast.stmt))
    first_line = max(each.lineno for each in statements if each.lineno <= line <= (each.end_lineno or 0))
    lines = source.split("\n")
    text = lines[first_line - 1]
    lines.insert(first_line - 1, f"{text.removesuffix(text.lstrip())}os.write(2, b'{FAULTY_LINE_MARK}\\n')")
    return "\n".join(lines)


def load_bugs() -> dict[str, PlantedBug]:
    return msgspec.toml.decode(Path(__file__).with_suffix(".toml").read_bytes(), type=dict[str, PlantedBug])
