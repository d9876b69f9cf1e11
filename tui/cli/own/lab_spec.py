"""Turns the command-line options of `faultline own` into a `LabSpec`."""

import os
import re
from typing import Any

import click
from click.core import ParameterSource
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros
from cluster.server_file.addresses import PORT_MAX
from cluster.server_file.arguments import is_address
from cluster.server_file.loading import is_server_file
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.user_systems.programs.options import parse_clients, parse_leader, resolve_command, user_python_path
from cluster.user_systems.targets import kind_of
from tui.cli.exits import GOOD, print_error
from tui.cli.own import options as own_options
from tui.cli.own.examples import find_shipped_server
lazy from cluster.check.workloads.consistency import parse_consistency
lazy from cluster.lab.session.journal import check_recording_path
lazy from cluster.lab.supervisor.profiles import check_spec
lazy from cluster.user_systems.router.invariant_files import load_invariants
lazy from cluster.user_systems.server_spec import build_server_spec

NODE_INIT_TIMEOUT_US: Micros = 10 * SECOND

# The options that apply only to message nodes. Each maps to the advice shown if it is used with a server file.
MESSAGE_NODE_OPTIONS = {
    "node": "set `count` in the server file",
    "nodes_file": "set `count` in the server file",
    "node_count": "set `count` in the server file",
    "node_names": "set `count` in the server file",
    "latency": "use the latency command in a script or the dashboard",
    "latency_dist": "use the latency command in a script or the dashboard",
    "ordered": "its servers use real connections",
    "leader": "add a role probe to the server file",
    "log_net_send": "faultline does not decode server traffic",
    "log_net_recv": "faultline does not decode server traffic",
}


def build_lab_spec(options: dict[str, Any]) -> LabSpec:
    """Build the spec from click's parsed `options`. Raise `UsageError` if they are invalid or conflict."""
    if len(options["program"]) == 1 and not options["binary"] and (path := find_shipped_server(*options["program"])):
        options = options | {"program": (path,)}
    has_server_file = bool(options["program"]) and is_server_file(options["program"][0]) and not options["binary"]
    spec = _build_server_spec(options) if has_server_file else _build_message_node_spec(options)
    check_spec(spec)
    if spec.record:
        check_recording_path(spec.record)
    return spec


def _build_server_spec(options: dict[str, Any]) -> LabSpec:
    path, *arguments = options["program"]
    if arguments and not any(map(is_address, options["program"])):
        raise UsageError(f"unexpected argument {arguments[0][:40]!r} after {path}; set `extra_args` in the server file")
    context = click.get_current_context()
    for option in context.command.params:
        name = option.name or ""
        if name in MESSAGE_NODE_OPTIONS and context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
            raise UsageError(f"{option.opts[-1]} does not apply to a server file; {MESSAGE_NODE_OPTIONS[name]}")
    spec = build_server_spec(
        options["program"],
        workload=options["workload"],
        rate=options["rate"],
        seed=options["seed"],
        record=options["record"],
        keep=options["keep"],
        allow_external=options["allow_external"],
        allow_other_users=options["allow_other_users"],
        params=dict(map(parse_param, options["param"])),
        proxy_ports=dict(map(_parse_proxy_port, options["proxy_port"])),
        ready_timeout_us=options["init_timeout"] or 0,
        options=_add_invariants(parse_shared_options(options, command=()), options["invariants"]),
    )
    assert spec.user_nodes is not None
    with_client = kind_of(spec.user_nodes.servers).count_client_nodes(spec.nodes)
    return replace(spec, clients=parse_clients(options["clients"], with_client))


def _add_invariants(own: UserNodeOptions, paths: tuple[str, ...]) -> UserNodeOptions:
    if not paths:
        return own
    load_invariants(paths)  # so that a mistake in a file is reported before any node starts
    return replace(own, invariant_files=tuple(map(os.path.abspath, dict.fromkeys(paths))))


def _parse_proxy_port(text: str) -> tuple[str, int]:
    name, _, port = text.rpartition("=")
    if not re.fullmatch(r"[0-9]{1,5}", port.strip()) or not 1 <= int(port) <= PORT_MAX:
        raise UsageError(f"--proxy-port: expected [NAME=]PORT with a port from 1 to {PORT_MAX}, got {text[:40]!r}")
    return name.strip().lower(), int(port)


def parse_param(text: str) -> tuple[str, str]:
    name, separator, value = text.partition("=")
    if not separator:
        raise UsageError(f"--param: expected NAME=VALUE, got {text[:40]!r}")
    return name.strip(), value


def _build_message_node_spec(options: dict[str, Any]) -> LabSpec:
    for name in ("allow_external", "allow_other_users", "param", "proxy_port"):
        if options[name]:
            raise UsageError(f"--{name.replace('_', '-')} applies only to a server file (FILE.toml) or an address")
    if options["workload"] == "none":
        raise UsageError("--workload none applies only to a server file (FILE.toml); use --rate 0")
    nodes = own_options.select_nodes(options)
    command = resolve_command([*filter(None, [options["binary"]]), *options["program"]])
    own = _add_invariants(parse_shared_options(options, command), options["invariants"])
    if "partition" in own.nemesis and len(nodes) < 2:
        print_error("ignoring --nemesis partition: it needs at least 2 nodes", GOOD)
        own = replace(own, nemesis=tuple(kind for kind in own.nemesis if kind != "partition"))
    return LabSpec(
        nodes=len(nodes),
        node_names=nodes,
        initial_voters=nodes,
        seed=options["seed"],
        keep=options["keep"],
        record=options["record"],
        workload_rate=options["rate"],
        clients=parse_clients(options["clients"], len(nodes)),
        preloads=("cluster.user_systems.router.process",),
        user_nodes=own,
    )


def parse_shared_options(options: dict[str, Any], command: tuple[bytes, ...]) -> UserNodeOptions:
    """Parse the workload, network and fault options. `command` is the node program, or () for a server file."""
    interval_us = options["nemesis_interval"] or 0
    if interval_us and not 100 * MS <= interval_us <= 3_600 * SECOND:
        raise UsageError(f"--nemesis-interval must be from 100ms to 1h, not {interval_us / SECOND:g}s")
    leader_type, leader_field = parse_leader(options["leader"])
    return UserNodeOptions(
        command=command,
        workload=options["workload"] or "lin-kv",
        python_path=user_python_path(),
        latency_us=options["latency"],
        latency_distribution=options["latency_dist"],
        topology=options["topology"] or "grid",
        availability=own_options.parse_availability(options["availability"]),
        consistency=parse_consistency(options["consistency"]) if options["consistency"] else (),
        key_count=options["key_count"] or 0,
        max_txn_length=options["max_txn_length"] or 4,
        max_writes_per_key=options["max_writes_per_key"] or 0,
        leader_type=leader_type,
        leader_field=leader_field,
        nemesis=own_options.parse_nemesis(options["nemesis"], has_servers=not command),
        nemesis_interval_us=interval_us,
        init_timeout_us=options["init_timeout"] or NODE_INIT_TIMEOUT_US,
        is_strict=options["strict"],
        is_ordered=options["ordered"],
        observes_recovery=True,
    )
