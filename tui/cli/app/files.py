"""`TableFiles`: writes the repros, the pages and a failed baseline's log. No error here ends the table."""

import os
import re
from contextlib import suppress
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.failure_story.diagnosis import Diagnosis
from cluster.server_file.passwords import mask_passwords
from cluster.sim.repros.failure_files import FailureFiles
from cluster.telemetry.display.check_names import display_check
from cluster.text.output_files import check_output, require_writable, save_output
from cluster.text.output_marks import LOG_HEADER, OutputKind
from cluster.user_systems.app_cells.runs import Run, Runner
from cluster.user_systems.app_cells.table import Failure, Table
from cluster.user_systems.sim.run.shared_values import VariableRedactor
from cluster.user_systems.targets import kind_of
from tui.browser.run_page.page import Page
from tui.browser.run_page.timeline import Timeline
from tui.cli.app.commands import Commands
from tui.cli.app.page import render_table_page
from tui.cli.exits import GOOD, print_error
from tui.cli.launcher_name import with_public_launcher_name
from tui.cli.own.pages import name_repro, read_server_file

_STEM_CHARS_MAX = 40


class TableFiles:
    """`page` replaces the usual path of the table's page, unless it is "". `is_partial` is true with `--only`."""

    def __init__(self, runner: Runner, commands: Commands, out: Path, page: str, *, is_partial: bool) -> None:
        self._runner = runner
        self._commands = commands
        self._out = out
        self._stem = _name_application(runner.file.path)
        self._named_page = page
        suffix = ".only.html" if is_partial else ".html"  # a repeated cell must not replace the whole table
        self._page = Path(page) if page else out / f"app-{self._stem}{suffix}"
        self._repros = FailureFiles()
        self._errors: list[str] = []

    def check_paths(self) -> None:
        """Raise `UsageError` if a file cannot be written. After the table, that would lose its work."""
        try:
            self._out.mkdir(parents=True, exist_ok=True)
            require_writable(str(self._out / f"repro-{self._stem}.json"))
        except OSError as error:
            raise UsageError(f"--out: cannot write in {self._out}: {error.strerror}") from error
        if self._named_page:
            with suppress(OSError):  # the check reports it
                self._page.parent.mkdir(parents=True, exist_ok=True)
            check_output("--page", self._named_page, OutputKind.PAGE)

    def save_failure(self, failure: Failure, run: Run, diagnosis: Diagnosis) -> None:
        suffix, content = self._runner.encode_failure(run, diagnosis)
        name = _to_file_name(f"repro {self._stem} {display_check(failure.check)}")
        repro = self._out / f"{name}{suffix}"
        try:
            repro = self._repros.save(repro, content, failure.repro)
        except OSError as error:
            self._errors.append(f"cannot save {repro}: {error.strerror}")
            failure.repro = ""
            failure.page = ""
            return
        if failure.page and not os.path.exists(failure.repro):  # an earlier command's repro has taken its place
            with suppress(OSError):
                Path(failure.page).unlink()
        failure.repro = str(repro)
        command = self._commands.format_again(failure.example)
        if run.outcome:
            replay = self._commands.format_replay(name_repro(repro))
            command = f"# Repeat this run exactly:\n{replay}\n# Or its cell:\n{command}"
        kind = kind_of(self._runner.file)
        variables = kind.list_variables()
        redact = VariableRedactor(variables).redact
        sources = {"Command": mask_passwords(command, variables), **read_server_file(self._runner.file)}
        details = [("cell", mask_passwords(failure.example.describe(), variables))]
        timeline = Timeline(redact(run.items))
        secrets = kind.list_private_values()
        page = Page(timeline, run.verdict, details, sources, secrets, redact(diagnosis), with_public_launcher_name)
        failure.page = self._write(repro.with_suffix(".html"), page.render().encode())

    def save_exit_log(self, table: Table) -> None:
        if log := table.exit_log:
            path = self._out / f"app-{self._stem}-{_to_file_name(log.program.name)}.log"
            text = "".join(f"{line}\n" for line in log.lines)
            table.exit_log_path = self._write(path, LOG_HEADER + text.encode(errors="replace"))

    def save_table(self, table: Table) -> str:
        """Return the page's path, or "" if it was not written."""
        return self._write(self._page, render_table_page(table, self._commands, self._page).encode())

    def print_errors(self) -> None:
        for error in dict.fromkeys(self._errors):
            print_error(error, GOOD)

    def _write(self, path: Path, content: bytes) -> str:
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            return str(save_output(path, content))
        except OSError as error:
            self._errors.append(f"cannot save {path}: {error.strerror}")
            return ""


def _name_application(path: str) -> str:
    """Return `shop` for `shop.toml`, and also for `shop/app.toml`."""
    file = Path(path).absolute()
    stem = file.parent.name if file.stem == "app" else file.stem
    return _to_file_name(stem[:_STEM_CHARS_MAX]) or "app"


def _to_file_name(text: str) -> str:
    return "-".join(re.findall(r"\w+", text, re.ASCII))
