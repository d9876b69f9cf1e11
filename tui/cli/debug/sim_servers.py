"""The options of `faultline sim` for a server file, including `--log-dir`."""

import os
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO

import click

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND
from cluster.server_file.loading import is_server_file
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.traffic import StderrLine, StderrLogged
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.output_files import open_growing_output
from cluster.text.output_marks import LOG_HEADER
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import ProgramOutcome, RunListener
from cluster.user_systems.sim.servers.files import load_simulated_servers
from cluster.user_systems.sim.servers.variants import apply_params
from cluster.user_systems.sim.setup import ProgramSetup
from tui.cli.debug.sim_single_run import run_with_progress
from tui.cli.own.examples import find_shipped_server
from tui.cli.own.lab_spec import MESSAGE_NODE_OPTIONS, parse_param
from tui.cli.own.options import SERVER_OPTIONS
from tui.cli.own.pages import save_log
from tui.option_types import reject_options

_ADVICE_BY_OPTION = {
    **{name: MESSAGE_NODE_OPTIONS[name] for name in ("node_count", "ordered", "leader")},
    "nodes": MESSAGE_NODE_OPTIONS["node_count"],
    "watches": "have the servers print faultline-state lines",
    "pdb": "open the repro with `faultline debug`, and use its `pdb` command",
}


def load_server_argument(ctx: click.Context, workload: str | None) -> ServerFile | None:
    """Return the server file that the command names, or None for a program. Reject the options that do not apply."""
    name, *arguments = ctx.params["program"]
    path = find_shipped_server(name, "sim") or name
    if not is_server_file(path):
        reject_options(ctx, SERVER_OPTIONS, "applies only to a server file (FILE.toml)")
        return None
    for option, advice in _ADVICE_BY_OPTION.items():
        reject_options(ctx, (option,), f"does not apply to a server file; {advice}")
    if ctx.params["runtime"] == "shim":
        raise UsageError("--runtime shim does not apply to a server file; servers use the native runtime")
    params = dict(map(parse_param, ctx.params["param"]))
    file = load_simulated_servers(path, workload, params)
    if arguments:
        raise UsageError(
            f"unexpected argument {arguments[0][:40]!r} after {name}; "
            "faults belong in --faults, and a server's arguments in `extra_args`"
        )
    return file


def run_with_logs(
    launcher: Launcher, setup: ProgramSetup, log_dir: str, listener: RunListener = lambda _: None
) -> ProgramOutcome:
    """Run a setup, and write each server's and setup step's output to NAME.log, with the times that a witness uses."""

    def write_line(line: StderrLine) -> None:
        logs[line.node].write(f"{line.at_us / SECOND:.6f} {line.text}\n".encode(errors="replace"))

    def write(event: Event | HistoryLine) -> None:
        listener(event)
        for line in event.lines if isinstance(event, StderrLogged) else ():
            write_line(line)

    file = apply_params(launcher, setup).servers
    assert file is not None
    logs: dict[str, BinaryIO] = {}
    try:
        os.makedirs(log_dir, exist_ok=True)
        with ExitStack() as stack:
            for each in (*file.servers, *file.setups):
                path = save_log(Path(log_dir, f"{each.name}.log"), b"")
                logs[each.node] = stack.enter_context(open_growing_output(path, LOG_HEADER))
            launcher = launcher._replace(log_setup_step=write_line)
            return run_with_progress(launcher, setup, write, f"saving the logs of seed {setup.seed}")
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {error.filename or log_dir}: {error.strerror}") from error
