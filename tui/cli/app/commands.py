"""`Commands`: the command lines that a table's report and pages suggest. They have no passwords."""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.user_systems.app_cells.plan import Cell
from tui.cli.own.options import remove_options
from tui.cli.own.pages import format_command


class Commands(NamedTuple):
    """`arguments` are all those of `faultline app`. `path` and `params` are among them."""

    arguments: Sequence[str]
    path: str
    params: Sequence[str]
    secrets: Sequence[str]

    def _format(self, *words: str) -> str:
        params = [word for param in self.params for word in ("--param", param)]
        return format_command([*words, *params], self.secrets)

    def format_table(self) -> str:
        return format_command(["app", *self.arguments], self.secrets)

    def format_again(self, cell: Cell) -> str:
        kept = remove_options(self.arguments, ("--only", "--stop", "--page"))
        return format_command(["app", *kept, "--only", cell.describe()], self.secrets)

    def format_debug(self, repro: str) -> str:
        if repro.endswith(".flt"):
            return format_command(["replay", repro], self.secrets)
        return self._format("debug", repro, self.path)

    def format_replay(self, repro: str) -> str:
        return self._format("sim", "--repro", repro, self.path)

    def format_run_without_faults(self) -> str:
        return self._format("own", self.path)
