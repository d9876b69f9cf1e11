"""`faultline debug SEED|REPRO|RECORDING`: step through a run, trace causes, and branch a simulated run.

SEED is the seed of a simulated run, REPRO a failing run saved by `sim`, and RECORDING a file from `live --record`.

Exit codes:
- 0: All debugger commands succeeded, and no invariant violation was found.
- 1: All debugger commands succeeded, and the run violates an invariant or misses an expectation of its script.
- 2: A command is invalid.
- 3: The run does not contain a requested step, message or event, or a repro's replay differs from its stored run.
  Also, as in `sim`, a script line never succeeded.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
import msgspec

from cluster.commands.tuning import TuningChange
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.sim.setup import FAULT_ALIASES, STEPS_DEFAULT, Setup, check_setup
from cluster.telemetry.specs import SEED_MAX, LabSpec
from cluster.text.escaping import quote_path
from cluster.text.input_files import RECORDING_MAGIC, read_input, read_script, starts_with
from cluster.text.plaintext import GZIP_MAGIC, mask_controls
from tui.cli.bug_list import break_option
from tui.cli.completers import complete, list_faults
from tui.cli.debug.screen import show_debugger, show_live_debugger, supports_full_screen
from tui.cli.debug.text import run_and_report
from tui.cli.exits import GOOD, VIOLATION, print_error
from tui.cli.own.options import ProgramCommand, invariant_option, watch_option
from tui.cli.script_report import print_warnings
from tui.cli.share_options import NETWORK_PARAMETERS, reject_share, share_options
from tui.modes.picture.formats import add_drawn_formats
from tui.option_types import Duration, keep_going_option, list_given_options, log_test_option, set_option
lazy from cluster.commands.script import parse_script_lines
lazy from cluster.debugger.debugger import ReadOnlyDebugger
lazy from cluster.debugger.user_systems.requests.debugger import RequestDebugger
lazy from cluster.debugger.user_systems.run import ObservedRun
lazy from cluster.lab.session.recorded_reenactment import reenact_recording
lazy from cluster.lab.session.recorded_trace import load_observed_run, load_recorded_run
lazy from cluster.lab.session.recording import Recording
lazy from cluster.lab.session.recording_format import HEADER_PREFIX
lazy from cluster.lab.supervisor.profiles import check_spec
lazy from cluster.reports.skips import INCOMPLETE_FILE, RunWarning
lazy from cluster.sim.debugging.debugger import Debugger
lazy from cluster.sim.reenactment.saved_branch import find_plan
lazy from cluster.sim.repros.repro import Repro, is_same_run, try_replay
lazy from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
lazy from cluster.sim.scripting.script_parsing import encode_script, parse_simulated_script
lazy from cluster.sim.sweep.options import build_template
lazy from cluster.telemetry.event_types.traffic import KIND_USER_NODES
lazy from cluster.telemetry.events import LabOpened
lazy from cluster.text.output_files import write_output
lazy from cluster.user_systems.logs.debugging import LogDebugger, LogRun
lazy from cluster.user_systems.logs.files import open_input
lazy from cluster.user_systems.sim.debugger.program import ProgramDebugger
lazy from cluster.user_systems.sim.repros.repro import check_replay, check_servers, explain_difference
lazy from cluster.user_systems.sim.run.state_options import parse_state_options
lazy from cluster.user_systems.sim.search.sweep import open_program, open_servers
lazy from cluster.user_systems.targets import kind_of
lazy from tui.cli.debug.live import run_live_commands  # only a real cluster needs asyncio
lazy from tui.cli.debug.repro_files import (
    decode_any_repro,
    divergence_note,
    has_usable_recording,
    open_stored_recording,
)
lazy from tui.cli.debug.script_debug import (
    derive_script_exit_code,
    fit_step_limit,
    format_notices,
    preview_run,
    report_branch,
)
lazy from tui.cli.debug.sim_servers import load_server_argument
lazy from tui.cli.own.lab_spec import parse_param

if TYPE_CHECKING:
    from cluster.commands.script import ScriptLine
    from cluster.user_systems.sim.repros.repro import Program, ProgramRepro
    from tui.web.settings import ShareSettings

# Runs the debugger with its opening notices and a source of extra JSON fields, and returns the exit code.
_RunDebugger = Callable[[Sequence[str], Callable[[], Mapping[str, object]]], int]
COMMANDS_HELP = """\
  to TARGET              Go to a step (877), message (m906), time (1.2s),
                         end, violation or a PATTERN
  step [N], back [N]     Go forward or back N steps
  continue [5s]          Run for a duration, or to a breakpoint or the end
  why [SUBJECT]          Explain this step, 877, m906, violation or a PATTERN
  why n3 suspected       Explain a suspicion, or why there is none; add
                         'by n1' to choose the observer
  why no leader|writes   Explain the outage at this step, or the last one
  why rumor [at n7]      Show how a rumor spread, and what delayed it
  find PATTERN           List the matches after this step
  show [NODES] [PART]    Show node state: log, progress, store, phi, gossip
                         or a field, such as term
  show m906              Show a message, with its whole body
  requests [ID|all]      List an application's requests; by default, those
                         of its failure
  drop [m906]            Drop a message in a new branch
  delay [m906] 80ms      Delay a message in a new branch
  crash n3 for 1s        Run a fault, put, rumor, tune or set in a new branch
  branches, branch b     List the branches, or switch to one
  undo                   Return to the parent branch
  compare [a]            Compare this branch with another
  what if [CHANGE]       Compare reruns with and without a change, such as
                         'fault lasts 100ms'; alone, list the usual ones
  blame                  Find where an injected bug caused the violation
  experiment 1           Undo a cause of your program's failure, in a branch
  drop fault 1           Rerun without that fault, in a new branch
  pdb, gdb               Stop in your own code at this step
  save FILE              Save this branch for sim --repro
  export FORMAT FILE     Export as shiviz, chrome, mermaid or svg, or as html:
                         a page that replays the events around this step
With --live, faults and drops apply to the running cluster:
  break on PATTERN       Freeze the cluster at every match
  break off              Clear all breakpoints"""
PATTERNS_HELP = """\
A PATTERN matches a message or an event:
  RequestVote from n4 to n1, Heartbeat lost, AppendEntries with term > 1
  role leader of n4, term 2, vote, rejected, commit 21 of n1, truncate,
  n3 suspected by n1, n3 cleared, rumor at n7,
  timer, disk, request, get k0, start, crash, pause, fault, partition
If your own nodes report state, also any field: total, total 7, n1 total > 7
In an application, also a request: request, R1059, POST from worker, lost"""
EPILOG = f"""\b
Examples:
  faultline debug 4 --calm          Open the message timeline of seed 4
  faultline debug 4 --calm --do -   Read commands from standard input
  faultline debug lab.flt           Open a recording made with --messages
  faultline debug lab.flt --what-if Re-enact a recording, to branch it
  faultline debug 4 --calm --do 'to role leader' --do why
  faultline debug 4 --calm --do 'to VoteResponse' --do drop --do compare
  faultline debug 4 --calm --script pause.txt --do 'why n3 suspected'
  faultline debug repro-17.json --do 'why violation' --do blame
  faultline debug repro.json ./node.py --do 'to m7' --do drop --do compare
  faultline debug repro.json ./node.py --do 'to m7' --do pdb
  faultline debug repro.json etcd.toml --do 'to containing elected' --do gdb
  faultline debug --live --do 'crash leader' --do 'to RequestVote'

\b
Commands for --do:
{COMMANDS_HELP}

\b
{PATTERNS_HELP}
"""
PROMPT_HELP = f"{COMMANDS_HELP}\n{PATTERNS_HELP}"


@click.command("debug", cls=ProgramCommand, epilog=EPILOG)
@click.argument("target", metavar="SEED|REPRO|RECORDING|LOG", default="")
@click.argument("program", metavar="[PROGRAM [-- ARGS]]", nargs=-1)
@click.option("--live", is_flag=True, help="Debug a real cluster, which is frozen between commands.")
@click.option(
    "--for",
    "for_us",
    type=Duration(),
    default=10 * SECOND,
    help="With --live, the time limit for the `to` and `continue` commands.  [default: 10s]",
)
@click.option("-n", "--nodes", default=5, show_default=True, help="Number of nodes; at most five are voters.")
@click.option(
    "--steps",
    type=int,
    help="Number of simulation steps before all faults are healed. A script always runs to its end.  "
    f"[default: {STEPS_DEFAULT}; with --script, the script's length]",
)
@click.option(
    "--faults",
    metavar="LIST",
    shell_complete=complete(list_faults, is_list=True),
    help=f"Random faults to inject: all, none, or a comma-separated list of {', '.join(FAULT_ALIASES)}.  "
    "[default: all; with --calm or --script, none]",
)
@break_option
@set_option
@click.option("--gossip", "gossip_checks", is_flag=True, help="Check the gossip invariants, as `sim --gossip` does.")
@click.option("--clients", default=0, help="Number of clients.  [default: random, derived from the seed]")
@click.option("--calm", is_flag=True, help="Use a fast, low-jitter network and fast disks.")
@click.option(
    "--script",
    default="",
    metavar="FILE",
    help="Run a script with lines such as 'at 1 crash leader', as `sim` does. Use '-' for standard input.",
)
@keep_going_option
@click.option(
    "--rerun",
    is_flag=True,
    help="If a repro file no longer reproduces its recorded run, show the new run instead of the recording.",
)
@click.option(
    "--what-if",
    is_flag=True,
    help="Re-enact a recording of the built-in cluster in the simulator, so that it can be branched.",
)
@click.option(
    "--at-fault",
    type=click.IntRange(1),
    metavar="N",
    help="Like --what-if, but open at fault N instead of the latest fault.",
)
@log_test_option
@watch_option
@invariant_option
@click.option("--param", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the server file. Repeatable.")
@click.option(
    "--do",
    "commands",
    multiple=True,
    metavar="COMMAND",
    help="Run a debugger command (repeatable). Use '-' to read commands from standard input.",
)
@click.option("--json", "as_json", is_flag=True, help="Print all command output as one JSON document.")
@share_options()
@click.pass_context
def command(
    ctx: click.Context,
    target: str,
    program: tuple[str, ...],
    live: bool,
    for_us: Micros,
    nodes: int,
    steps: int | None,
    faults: str | None,
    bugs: tuple[str, ...],
    tuning: tuple[TuningChange, ...],
    gossip_checks: bool,
    clients: int,
    calm: bool,
    script: str,
    keep_going: bool,
    rerun: bool,
    what_if: bool,
    at_fault: int | None,
    watches: tuple[str, ...],
    invariants: tuple[str, ...],
    param: tuple[str, ...],
    commands: tuple[str, ...],
    as_json: bool,
    share: ShareSettings | None,
    test: str = "",
) -> int:
    """Step through a run, trace causes, and branch from any step.

    Opens a simulator seed, a repro, a recording, or a log with faultline-state lines. With --live, it starts a real
    cluster and stops it at breakpoints.
    To branch a repro of your own system, also name its PROGRAM or server file. Otherwise nothing is started.
    """
    _check_program(program, target, live=live, has_state_options=bool(watches or invariants or param))
    is_interactive = not commands and not as_json and supports_full_screen()
    if not is_interactive:
        reject_share(share, "--do or --json")
    if live:
        _reject_options(ctx, "cannot be used with --live", allowed=("live", "for_us", "nodes", "bugs", "tuning"))
        if is_interactive:
            return show_live_debugger(_build_lab_spec(target, nodes, bugs, tuning), write_output, for_us, share)
        return run_live_commands(
            _build_lab_spec(target, nodes, bugs, tuning),
            for_us,
            _require_commands(commands),
            PROMPT_HELP,
            write_output,
            as_json=as_json,
        )
    if not target:
        raise UsageError(
            "nothing to debug: pass a seed (such as 4), a repro file or a recording, or use --live to debug a real "
            "cluster"
        )
    debugger: ReadOnlyDebugger[Any]
    source = target
    warning = ""
    lines: Sequence[ScriptLine] = ()
    recording_warnings: Sequence[RunWarning] = ()
    notices: list[str] = []
    extra_fields: dict[str, object] = {}
    if what_if or at_fault:
        _reject_options(ctx, "cannot be used with --what-if", ("what_if", "at_fault"))
        debugger = Debugger(_reenact(target, at_fault or 0), write_output)
    elif _is_recording(target):
        _reject_options(ctx, "cannot be used with a recording")
        debugger, recording_warnings = _open_recording(Recording(target), target)
    elif target.isascii() and target.isdigit() and len(target) < 19:
        _warn_of_ignored_options(ctx)
        template = build_template(
            nodes=nodes,
            steps=steps,
            faults=faults or ("none" if calm else None),
            bugs=bugs,
            calm=calm,
            tuning=tuning,
            gossip_checks=gossip_checks,
            has_script=bool(script),
            keep_going=keep_going,
        )
        setup, lines = _add_script(msgspec.structs.replace(template, seed=int(target), clients=clients), script)
        check_setup(setup)
        debugger = Debugger(fit_step_limit(setup, lines), write_output)
        source = f"seed {target}"
    elif not program and (log := _open_log(target, test)):
        _reject_options(ctx, "cannot be used with a log", ("test",))
        debugger = LogDebugger(log, write_output)
        notices = _mention_other_failures(log)
        extra_fields["liveness"] = log.test.document_stall()
        debugger.step = 0 if log.violation else log.step_at_host_time(log.build_story().lines[-1].at_us)
        debugger.read_only_reason = "a log cannot be run again"
        source = " ".join(filter(None, (target, mask_controls(log.test.test))))
        recording_warnings = [RunWarning(INCOMPLETE_FILE, log.notice)] if log.notice else []
    else:
        allowed = ("rerun", "watches", "invariants", "param")
        _reject_options(ctx, "cannot be used with a repro file, which contains its own settings", allowed)
        debugger, warning = _open_repro(ctx, target, program, rerun=rerun)
    add_drawn_formats(debugger)

    def run(notices: Sequence[str], extra_json: Callable[[], Mapping[str, object]]) -> int:
        if is_interactive:
            return show_debugger(debugger, source, warning, share, notices)
        return run_and_report(
            debugger,
            _require_commands(commands),
            target,
            PROMPT_HELP,
            as_json=as_json,
            divergence_warning=warning,
            extra_json=extra_json,
        )

    if isinstance(debugger, Debugger):
        return _debug_simulation(debugger, lines, run, is_plain_text=not (is_interactive or as_json))
    extra_fields["warnings"] = msgspec.to_builtins(recording_warnings)
    return run([*(each.text for each in recording_warnings), *notices], lambda: extra_fields)


def _warn_of_ignored_options(ctx: click.Context) -> None:
    for option in {"--for", "--rerun", "--test"}.intersection(list_given_options(ctx, allowed=("target",))):
        print_error(f"{option}: ignored, because it does not apply to a seed", GOOD)


def _check_program(program: Sequence[str], target: str, *, live: bool, has_state_options: bool) -> None:
    if program and (live or target.isdigit() or _is_recording(target)):
        raise UsageError(f"unexpected argument {program[0]!r}: a program can follow only one of its repro files")
    if has_state_options and not program:
        raise UsageError(
            "--param, --watch and --invariant need a repro and its program: faultline debug REPRO PROGRAM ..."
        )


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


def _build_lab_spec(seed: str, nodes: int, bugs: tuple[str, ...], tuning: tuple[TuningChange, ...]) -> LabSpec:
    """Build the spec that `faultline live` would use, with message tracing enabled from the start."""
    if seed and not (seed.isascii() and seed.isdigit() and int(seed) <= SEED_MAX):
        raise UsageError(
            f"{seed!r} is not a valid seed: --live starts a new cluster and accepts only a seed from 0 to {SEED_MAX}"
        )
    spec = LabSpec(nodes=nodes, seed=int(seed) if seed else None, injected_bugs=bugs, tuning=tuning, tracing=True)
    check_spec(spec)
    return spec


def _add_script(setup: Setup, path: str) -> tuple[Setup, list[ScriptLine]]:
    """Return the setup with the script at `path`, if there is one, and the script's lines."""
    if not path:
        return setup, []
    name, text = read_script(path)
    lines = parse_simulated_script(text, name, setup.members)
    return msgspec.structs.replace(setup, script=encode_script(lines)), lines


# ---- recordings -----------------------------------------------------------------------------------------------------


def _is_recording(path: str) -> bool:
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
    if not _is_recording(path) and (path.isdigit() or is_other_file):
        raise UsageError("--what-if needs a recording of `faultline live`; a seed or a repro has branches without it")
    with closing(Recording(path)) as recording:
        print_warnings([each for each in recording.list_warnings() if each.code == INCOMPLETE_FILE])
        try:
            return reenact_recording(recording, fault_id, show_progress)
        except UsageError as error:
            raise UsageError(f"--what-if: {error}") from error


def _open_log(path: str, test: str) -> LogRun | None:
    """Return None unless `path` is a file with state lines. A repro is one JSON document, which can quote some."""
    if not Path(path).is_file():
        return None
    with open_input(path) as source:
        return LogRun(source, test) if not source.may_be_repro and source.has_state_lines else None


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


def _reject_options(ctx: click.Context, reason: str, allowed: tuple[str, ...] = ()) -> None:
    """Raise `UsageError` if the user gave an option that configures a new run, unless it is in `allowed`."""
    if given := list_given_options(
        ctx, ("target", "program", "commands", "as_json", "share", *NETWORK_PARAMETERS, *allowed)
    ):
        raise UsageError(f"{', '.join(given)}: {reason}")
