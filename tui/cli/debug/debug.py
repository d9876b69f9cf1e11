"""`faultline debug SEED|REPRO|RECORDING`: step through a run, trace causes, and branch a simulated run.

SEED is the seed of a simulated run, REPRO a failing run saved by `sim`, and RECORDING a file from `live --record`.

Exit codes:
- 0: All debugger commands succeeded, and no invariant violation was found.
- 1: All debugger commands succeeded, and the run violates an invariant or misses an expectation of its script.
- 2: A command is invalid.
- 3: The run does not contain a requested step, message or event, or a repro's replay differs from its stored run.
  Also, as in `sim`, a script line never succeeded.
"""

import os
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import click
import msgspec

from cluster.commands.tuning import TuningChange
from cluster.core.errors import UsageError
from cluster.telemetry.specs import SEED_MAX, LabSpec
from cluster.text.plaintext import mask_controls
from tui.cli.debug.debug_inputs import is_recording, open_target
from tui.cli.debug.debug_options import EPILOG, PROMPT_HELP, debug_options, reject_run_options
from tui.cli.debug.screen import show_debugger, show_live_debugger, supports_full_screen
from tui.cli.debug.text import run_and_report
from tui.cli.exits import GOOD, VIOLATION, print_error
from tui.cli.own.options import ProgramCommand
from tui.cli.share_options import reject_share
from tui.modes.picture.formats import add_drawn_formats
from tui.option_types import given_or_none
lazy from cluster.commands.script import ScriptLine, parse_script_lines
lazy from cluster.debugger.built_in.protocols import PROTOCOLS
lazy from cluster.debugger.debug_commands import ExportSteps, Save, command_name, parse_command
lazy from cluster.lab.supervisor.spec_completion import complete_spec
lazy from cluster.sim.debugging.debugger import Debugger
lazy from cluster.sim.reenactment.saved_branch import find_plan
lazy from cluster.text.output_files import check_output, write_output
lazy from cluster.text.output_marks import OutputKind
lazy from tui.cli.debug.live import run_live_commands  # only a real cluster needs asyncio
lazy from tui.cli.debug.script_debug import (
    derive_script_exit_code,
    format_notices,
    preview_run,
    report_branch,
)

if TYPE_CHECKING:
    from tui.web.settings import ShareSettings

# Runs the debugger with its opening notices and a source of extra JSON fields, and returns the exit code.
_RunDebugger = Callable[[Sequence[str], Callable[[], Mapping[str, object]]], int]


@click.command("debug", cls=ProgramCommand, epilog=EPILOG)
@debug_options
@click.pass_context
def command(
    ctx: click.Context,
    /,
    target: str,
    commands: tuple[str, ...],
    as_json: bool,
    share: ShareSettings | None,
    **options: Any,
) -> int:
    """Step through a run, trace causes, and branch from any step.

    Opens a simulator seed, a repro, a recording, or a log with faultline-state lines. With --live, it starts a real
    cluster and stops it at breakpoints.
    To branch a repro of your own system, also name its PROGRAM or server file. Otherwise nothing is started.
    """
    _check_program(target, options)
    _check_outputs(commands)
    is_interactive = not commands and not as_json and supports_full_screen()
    if not is_interactive:
        reject_share(share, "--do or --json")
    if options["live"]:
        allowed = ("live", "for_us", "nodes", "bugs", "tuning", "zones")
        reject_run_options(ctx, "cannot be used with --live", allowed=allowed)
        nodes = given_or_none(ctx, "nodes") or 0
        spec = _build_lab_spec(target, nodes, options["bugs"], options["tuning"], options["zones"])
        for_us = options["for_us"]
        if is_interactive:
            return show_live_debugger(spec, write_output, for_us, share)
        return run_live_commands(spec, for_us, _require_commands(commands), PROMPT_HELP, write_output, as_json=as_json)
    if not target:
        raise UsageError(
            "nothing to debug: pass a seed (such as 4), a repro file or a recording, or use --live to debug a real "
            "cluster"
        )
    opened = open_target(ctx)
    debugger = opened.debugger
    add_drawn_formats(debugger)

    def run(notices: Sequence[str], extra_json: Callable[[], Mapping[str, object]]) -> int:
        if is_interactive:
            return show_debugger(debugger, opened.source, opened.divergence, share, notices)
        return run_and_report(
            debugger,
            _require_commands(commands),
            target,
            PROMPT_HELP,
            as_json=as_json,
            divergence_warning=opened.divergence,
            extra_json=extra_json,
        )

    if isinstance(debugger, Debugger):
        return _debug_simulation(debugger, opened.script, run, is_plain_text=not (is_interactive or as_json))
    notices = [*(each.text for each in opened.warnings), *opened.notices]
    return run(notices, lambda: {**opened.json_fields, "warnings": msgspec.to_builtins(opened.warnings)})


def _check_program(target: str, options: Mapping[str, Any]) -> None:
    program = options["program"]
    if program and (options["live"] or target.isdigit() or is_recording(target)):
        raise UsageError(f"unexpected argument {program[0]!r}: a program can follow only one of its repro files")
    if not program and (options["watches"] or options["invariants"] or options["param"]):
        raise UsageError(
            "--param, --watch and --invariant need a repro and its program: faultline debug REPRO PROGRAM ..."
        )


def _check_outputs(commands: Sequence[str]) -> None:
    """Raise `UsageError` if an `export` or a `save` would be refused for its file, which a long run may precede."""
    for line in commands:
        if command_name(line) not in ("export", "save"):
            continue
        try:
            parsed = parse_command(line, PROTOCOLS)  # neither command depends on the run's protocols
        except UsageError:
            continue  # it is reported in its turn
        assert isinstance(parsed, ExportSteps | Save)
        if parsed.file != "-" and os.path.exists(parsed.file):
            check_output(line, parsed.file, _choose_output_kind(parsed))


def _choose_output_kind(command: ExportSteps | Save) -> OutputKind:
    if isinstance(command, Save):
        return OutputKind.REPRO
    return OutputKind.PAGE if command.format == "html" else OutputKind.DIAGRAM


def _debug_simulation(
    debugger: Debugger, lines: Sequence[ScriptLine], run: _RunDebugger, *, is_plain_text: bool
) -> int:
    """Call `run`, and then report what the current branch did not run. `lines` is empty for a repro."""
    setup = debugger.run.setup
    if (plan := find_plan(debugger.run)) is not None:
        if is_plain_text:
            print("\n".join(map(mask_controls, plan.fidelity)))
        return run((), lambda: {"reenactment": {"faithful": plan.is_faithful, "fidelity": plan.fidelity}})
    if setup.script and not lines:
        lines = parse_script_lines("\n".join(setup.script))
    code = run(format_notices(preview_run(setup, lines)), lambda: report_branch(debugger.run, lines).document())
    for notice in format_notices(report_branch(debugger.run, lines)):
        print_error(notice, GOOD)
    if code != GOOD:
        return code
    return derive_script_exit_code(debugger.run) if debugger.run.violation is None else VIOLATION


def _require_commands(commands: tuple[str, ...]) -> tuple[str, ...]:
    if not commands:
        raise UsageError(
            "no commands given: use --do 'to role leader' --do why, or --do - to read standard input (see --help)"
        )
    return commands


def _build_lab_spec(
    seed: str, nodes: int, bugs: tuple[str, ...], tuning: tuple[TuningChange, ...], zones: str
) -> LabSpec:
    """Build the spec that `faultline live` would use, with message tracing enabled from the start."""
    if seed and not (seed.isascii() and seed.isdigit() and int(seed) <= SEED_MAX):
        raise UsageError(
            f"{seed!r} is not a valid seed: --live starts a new cluster and accepts only a seed from 0 to {SEED_MAX}"
        )
    spec = LabSpec(nodes=nodes, seed=int(seed) if seed else None, injected_bugs=bugs, tuning=tuning, tracing=True)
    return complete_spec(spec, zones).spec
