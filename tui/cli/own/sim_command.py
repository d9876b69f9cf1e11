"""Formats the `faultline sim` command that `faultline own` suggests after a violation."""

import os
import shlex

import click

from cluster.runtime.platform.system import is_x86_64_linux
from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import mask_credentials
from cluster.server_file.tokens import mask_arguments
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.user_systems.targets import MessageNodes, Servers
from tui.cli.launcher_name import with_launcher_name
lazy from cluster.user_systems.sim.runtimes.choice import has_shim


def format_sim_command(spec: LabSpec) -> str:
    """Return the command that simulates the same program with the same checks, or "" if it cannot be simulated."""
    own = spec.user_nodes
    if own is None:
        return ""
    if own.servers is not None:
        return _format_for_servers(own, own.servers)
    argv = [os.fsdecode(word) for word in own.command]
    if not has_shim(argv) and not is_x86_64_linux():
        return ""
    argv = mask_arguments(argv, MessageNodes(argv, os.environ).list_secrets())
    first_option = next((index for index, word in enumerate(argv) if word.startswith("-")), len(argv))
    words = [*argv[:first_option], "-w", own.workload, "-n", str(spec.nodes), *_list_options(own)]
    if first_option < len(argv):
        words += ["--", *argv[first_option:]]
    return f"{with_launcher_name('faultline sim')} {shlex.join(words)}"


def _format_for_servers(own: UserNodeOptions, file: ServerFile) -> str:
    if not is_x86_64_linux() or any(server.is_attached for server in file.servers):
        return ""
    given = click.get_current_context().params
    params = [f"--param={mask_credentials(param, Servers(file).list_secrets())}" for param in given["param"]]
    words = [given["program"][0], "-w", own.workload or "none", *params, *_list_options(own)]
    return f"{with_launcher_name('faultline sim')} {shlex.join(words)}"


def _list_options(own: UserNodeOptions) -> list[str]:
    """Return the options that decide what is checked. Each seed chooses its own load, latency and faults."""
    values = {
        "--topology": "" if own.topology == "grid" else own.topology,
        "--consistency": ",".join(own.consistency),
        "--availability": f"{own.availability:g}" if own.availability else "",
        "--leader": f"{own.leader_type}.{own.leader_field}".removesuffix(".") if own.leader_type else "",
        "--faults": "partition,latency,loss,pause,crash" if "kill" in own.nemesis and not own.servers else "",
    }
    flags = {"--ordered": own.is_ordered, "--strict": own.is_strict}
    words = [word for option, value in values.items() if value for word in (option, value)]
    words += [word for path in own.invariant_files for word in ("--invariant", path)]
    return words + [flag for flag, is_set in flags.items() if is_set]
