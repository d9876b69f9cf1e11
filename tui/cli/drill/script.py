"""`DrillScript`: the file of `drill --script`. It is read once, because it may be standard input."""

from typing import TYPE_CHECKING, NamedTuple

from cluster.core.errors import UsageError
from cluster.text.input_files import read_script
from cluster.text.input_limits import DRILL_LINE_CHARS_MAX
from tui.cli.incident.options import print_progress
lazy from cluster.commands.script import SCRIPT_LINES_MAX
lazy from scenarios.drill.model.actions import Verb, parse_drill_script
lazy from scenarios.drill.servers.loading.files import has_causes_file
lazy from scenarios.drill.servers.planning import build_spec, plan_server_drill

if TYPE_CHECKING:
    from scenarios.drill.model.actions import DrillAction
    from scenarios.drill.model.plan import Plan
    from scenarios.drill.servers.loading.model import ServerDrill
    from scenarios.spec.model import IncidentSpec


class DrillScript(NamedTuple):
    name: str
    text: str

    @classmethod
    def read(cls, path: str) -> DrillScript:
        """Raise `UsageError` if the script is unreadable or too large."""
        name, text = read_script(path)
        for number, line in enumerate(text.splitlines(), 1):
            if number > SCRIPT_LINES_MAX:
                raise UsageError(f"{name}: the script exceeds the limit of {SCRIPT_LINES_MAX:,} lines")
            if len(line) > DRILL_LINE_CHARS_MAX:
                raise UsageError(
                    f"{name}:{number}: the line is longer than the limit of {DRILL_LINE_CHARS_MAX:,} characters"
                )
        return cls(name, text)

    def parse(self, spec: IncidentSpec, plan: Plan) -> tuple[DrillAction, ...]:
        """Raise one `UsageError` that lists all invalid lines."""
        actions = parse_drill_script(self.text, self.name, spec, plan.choices)
        if not actions:
            print_progress(f"warning: {self.name}: the drill script has no commands, so no actions will be taken")
        return actions

    def check_before_baseline(self, draft: ServerDrill, level: int) -> None:
        """Raise `UsageError` for the lines that are invalid whatever the application's baseline turns out to be."""
        lines = self.text.splitlines()
        if not has_causes_file(draft.source):  # the baseline decides which diagnoses exist, and their texts
            lines = ["" if _is_diagnosis(line) else line for line in lines]
        spec = build_spec(draft)
        plan = plan_server_drill(spec, draft.seed, level, drill=draft)
        parse_drill_script("\n".join(lines), self.name, spec, plan.choices)


def _is_diagnosis(line: str) -> bool:
    return Verb.DIAGNOSE in line.lower().split()[:3]  # the verb may follow a time, as in `at 25 diagnose`
