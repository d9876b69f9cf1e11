"""Opens what `faultline debug` is given: a seed, a recording, a log or a repro."""

import sys
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager, closing
from pathlib import Path
from typing import Any, NamedTuple

import click
import msgspec

from cluster.core.errors import UsageError
from cluster.sim.setup import Setup, check_setup
from cluster.text.escaping import quote_path
from cluster.text.input_files import RECORDING_MAGIC, read_input, read_script, starts_with
from cluster.text.plaintext import GZIP_MAGIC, mask_controls
from tui.cli.debug.debug_options import reject_run_options
from tui.cli.exits import GOOD, print_error
from tui.cli.script_report import print_warnings
from tui.option_types import given_or_none, list_given_options
lazy from cluster.commands.script import ScriptLine
lazy from cluster.debugger.debugger import ReadOnlyDebugger
lazy from cluster.debugger.user_systems.requests.debugger import RequestDebugger
lazy from cluster.debugger.user_systems.run import ObservedRun
lazy from cluster.lab.session.recorded_reenactment import reenact_recording
lazy from cluster.lab.session.recorded_trace import load_observed_run, load_recorded_run
lazy from cluster.lab.session.recording import Recording
lazy from cluster.lab.session.recording_format import HEADER_PREFIX
lazy from cluster.reports.skips import INCOMPLETE_FILE, RunWarning
lazy from cluster.sim.debugging.debugger import Debugger
lazy from cluster.sim.repros.repro import Repro, is_same_run, try_replay
lazy from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
lazy from cluster.sim.sweep.options import build_template
lazy from cluster.telemetry.event_types.traffic import KIND_USER_NODES
lazy from cluster.telemetry.events import LabOpened
lazy from cluster.text.output_files import write_output
lazy from cluster.user_systems.logs.debugging import LogDebugger, LogRun
lazy from cluster.user_systems.logs.files import open_input
lazy from cluster.user_systems.sim.debugger.program import ProgramDebugger
lazy from cluster.user_systems.sim.repros.repro import (
    Program,
    ProgramRepro,
    check_replay,
    check_servers,
    explain_difference,
)
lazy from cluster.user_systems.sim.run.state_options import parse_state_options
lazy from cluster.user_systems.sim.search.sweep import open_program, open_servers
lazy from cluster.user_systems.targets import kind_of
lazy from tui.cli.debug.repro_files import (
    decode_any_repro,
    divergence_note,
    has_usable_recording,
    open_stored_recording,
)
lazy from tui.cli.debug.script_debug import (
    fit_step_limit,
)
lazy from tui.cli.debug.sim_servers import load_server_argument
lazy from tui.cli.own.lab_spec import parse_param

_SEED_DIGITS_MAX = 18  # a seed must fit into 63 bits


class DebugInput(NamedTuple):
    """An opened input.

    Attributes:
        source: Its name on the screen.
        divergence: A warning that a repro's replay differs from its stored run, or "".
        script: The lines of `--script`.
        warnings: Those about an incomplete file.
        notices: Further lines to show when the screen opens.
        json_fields: Further fields for `--json`.
    """

    debugger: ReadOnlyDebugger[Any]
    source: str
    divergence: str = ""
    script: Sequence[ScriptLine] = ()
    warnings: Sequence[RunWarning] = ()
    notices: Sequence[str] = ()
    json_fields: Mapping[str, object] = {}


def open_target(ctx: click.Context) -> DebugInput:
    """Open the command's target. Raise `UsageError` if it is invalid, or an option does not apply to it."""
    options = ctx.params
    target = options["target"]
    if options["what_if"] or options["at_fault"]:
        reject_run_options(ctx, "cannot be used with --what-if", ("what_if", "at_fault"))
        return DebugInput(Debugger(_reenact(target, options["at_fault"] or 0), write_output), target)
    if is_recording(target):
        reject_run_options(ctx, "cannot be used with a recording")
        debugger, warnings = _open_recording(Recording(target), target)
        return DebugInput(debugger, target, warnings=warnings)
    if target.isascii() and target.isdigit() and len(target) <= _SEED_DIGITS_MAX:
        return _open_seed(ctx, target)
    if not options["program"] and (log := _read_log(target, options.get("test", ""))):
        reject_run_options(ctx, "cannot be used with a log", ("test",))
        return _open_log(log, target)
    allowed = ("rerun", "watches", "invariants", "param")
    reject_run_options(ctx, "cannot be used with a repro file, which contains its own settings", allowed)
    debugger, divergence = _open_repro(ctx, target, options["program"], rerun=options["rerun"])
    return DebugInput(debugger, target, divergence)


# ---- seeds ----------------------------------------------------------------------------------------------------------


def _open_seed(ctx: click.Context, seed: str) -> DebugInput:
    for option in {"--for", "--rerun", "--test"}.intersection(list_given_options(ctx, allowed=("target",))):
        print_error(f"{option}: ignored, because it does not apply to a seed", GOOD)
    options = ctx.params
    template, lines = build_template(
        nodes=given_or_none(ctx, "nodes"),
        steps=options["steps"],
        faults=options["faults"] or ("none" if options["calm"] else None),
        bugs=options["bugs"],
        calm=options["calm"],
        tuning=options["tuning"],
        gossip_checks=options["gossip_checks"],
        script=read_script(options["script"]) if options["script"] else None,
        zones=options["zones"],
        keep_going=options["keep_going"],
    )
    setup = msgspec.structs.replace(template, seed=int(seed), clients=options["clients"])
    check_setup(setup)
    return DebugInput(Debugger(fit_step_limit(setup, lines), write_output), f"seed {seed}", script=lines)


# ---- recordings -----------------------------------------------------------------------------------------------------


def is_recording(path: str) -> bool:
    return starts_with(path, HEADER_PREFIX)


def _open_recording(
    recording: Recording, path: str, *, is_repro: bool = False
) -> tuple[ReadOnlyDebugger[Any], list[RunWarning]]:
    """Load a recording into a debugger, and close it. Print and return its warnings.

    Raise `UsageError` if the recording has no messages.
    """
    try:
        # Shrinking removes operations on purpose, so a repro gets no warning about what it did not test.
        warnings = [each for each in recording.list_warnings() if not is_repro or each.code == INCOMPLETE_FILE]
        print_warnings(warnings)
        opened = recording.event(0)
        is_own = isinstance(opened, LabOpened) and opened.kind == KIND_USER_NODES
        run = load_observed_run(recording) if is_own else load_recorded_run(recording)
        if run.gap_warning:
            warnings.append(RunWarning(INCOMPLETE_FILE, f"{path}: {run.gap_warning}"))
            print_warnings(warnings[-1:])
        if isinstance(run, ObservedRun):
            return RequestDebugger(run, write_output), warnings
        run.add_step_views(recording.events(0, recording.event_count))
        return ReadOnlyDebugger(run, write_output), warnings
    finally:
        recording.close()


def _reenact(path: str, fault_id: int) -> Setup:
    def show_progress(text: str) -> None:
        if sys.stderr.isatty():
            print_error(f"{text} …", GOOD)

    is_other_file = Path(path).is_file() and not starts_with(path, GZIP_MAGIC)  # `Recording` says that it is compressed
    if not is_recording(path) and (path.isdigit() or is_other_file):
        raise UsageError("--what-if needs a recording of `faultline live`; a seed or a repro has branches without it")
    with closing(Recording(path)) as recording:
        print_warnings([each for each in recording.list_warnings() if each.code == INCOMPLETE_FILE])
        try:
            return reenact_recording(recording, fault_id, show_progress)
        except UsageError as error:
            raise UsageError(f"--what-if: {error}") from error


# ---- logs -----------------------------------------------------------------------------------------------------------


def _read_log(path: str, test: str) -> LogRun | None:
    """Return None unless `path` is a file with state lines. A repro is one JSON document, which can quote some."""
    if not Path(path).is_file():
        return None
    with open_input(path) as source:
        return LogRun(source, test) if not source.may_be_repro and source.has_state_lines else None


def _open_log(log: LogRun, path: str) -> DebugInput:
    debugger = LogDebugger(log, write_output)
    notices = _mention_other_failures(log)
    json_fields = {"liveness": log.test.document_stall()}
    debugger.step = 0 if log.violation else log.step_at_host_time(log.build_story().lines[-1].at_us)
    debugger.read_only_reason = "a log cannot be run again"
    source = " ".join(filter(None, (path, mask_controls(log.test.test))))
    warnings = [RunWarning(INCOMPLETE_FILE, log.notice)] if log.notice else []
    return DebugInput(debugger, source, warnings=warnings, notices=notices, json_fields=json_fields)


def _mention_other_failures(log: LogRun) -> list[str]:
    others = [failure for failure in log.other_failures if failure.summary]
    if not others:
        return []
    subject = mask_controls(others[0].name) or "another test"
    if len(others) > 1:
        subject += f" and {len(others) - 1} more"
    return [f"{subject} also failed: open it with --test {others[0].line}"]


# ---- repros ---------------------------------------------------------------------------------------------------------


def _open_repro(
    ctx: click.Context, path: str, program: Sequence[str], *, rerun: bool
) -> tuple[ReadOnlyDebugger[Any], str]:
    """Open a repro at its violation. Return the debugger, and a warning if the replay differs from the stored run."""
    data = read_input(path, REPRO_BYTES_MAX)
    if data.startswith(RECORDING_MAGIC) and starts_with(path, GZIP_MAGIC):
        raise UsageError(f"{path} is a recording, but it is compressed: decompress it first with gunzip")
    repro = decode_any_repro(data, path)
    if not isinstance(repro, Repro):
        return _open_program_repro(ctx, repro, path, program, rerun=rerun)
    if program:
        raise UsageError(f"unexpected argument {program[0]!r}: {path} is a repro of the built-in cluster")
    outcome = try_replay(repro)
    same = is_same_run(repro, outcome)
    shows_recording = not same and not rerun and has_usable_recording(repro)
    warning = "" if same else divergence_note(repro, path, shows_recording=shows_recording)
    debugger: ReadOnlyDebugger[Any]
    if shows_recording:
        debugger, _ = _open_recording(open_stored_recording(repro, path), path, is_repro=True)
        has_violation = debugger.run.violation is not None
    elif outcome is None:
        raise UsageError(warning)
    else:
        debugger = Debugger(repro.setup, write_output)
        has_violation = outcome.violation is not None
    if has_violation:
        debugger.go_to_violation()
    return debugger, warning


def _open_program_repro(
    ctx: click.Context, repro: ProgramRepro, path: str, argv: Sequence[str], *, rerun: bool
) -> tuple[ReadOnlyDebugger[Any], str]:
    """Run the program that the user named, or else open the repro's recording. Return the debugger and a warning."""
    kind = kind_of(repro.setup.options.servers)
    debugger: ReadOnlyDebugger[Any]
    warning = ""
    if argv:
        program = ctx.with_resource(_open_named_program(ctx, repro, argv))
        check_servers(repro, program)
        debugger = ProgramDebugger(program, repro, write_output)
        check_replay(repro, program, debugger.run.outcome)
        if difference := explain_difference(repro, program, debugger.run.outcome):
            warning = f"{path}: this run differs from the stored one, because {difference}"
    elif rerun:
        raise UsageError(f"--rerun needs the {kind.noun}: faultline debug {quote_path(path)} {kind.argument}")
    else:
        debugger, _ = _open_recording(open_stored_recording(repro, path), path, is_repro=True)
        debugger.run.set_diagnosis(repro.diagnosis)
        debugger.read_only_reason = f"branches need the {kind.noun}: faultline debug {quote_path(path)} {kind.argument}"
    if debugger.run.violation is not None:
        debugger.go_to_violation()
    return debugger, warning


def _open_named_program(
    ctx: click.Context, repro: ProgramRepro, argv: Sequence[str]
) -> AbstractContextManager[Program]:
    ctx.params.update(runtime="auto", repro=ctx.params["target"])  # load the file as `sim --repro` does
    file = load_server_argument(ctx, repro.setup.options.workload or "none")
    state_options = parse_state_options(ctx.params["watches"], ctx.params["invariants"])
    if file is None:
        return open_program(argv, state_options, repro.program.runtime_choice)
    return open_servers(file, dict(map(parse_param, ctx.params["param"])), state_options)
