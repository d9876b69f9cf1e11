"""`faultline own`: run a user's Maelstrom-protocol nodes, or real servers such as etcd, under faults."""

import os
import sys
from collections.abc import Callable
from typing import Any

import click
from msgspec.structs import replace

from cluster.commands.dialect import NO_USER_ZONES
from cluster.commands.script import ScriptLine, parse_script_lines
from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, SECOND, Micros
from cluster.runtime.manual import locate_page
from cluster.runtime.standard_streams import TerminalText
from cluster.telemetry.specs import SEED_MAX, LabSpec, UserNodeOptions
from cluster.text.input_files import read_script
from cluster.user_systems.targets import Servers
from cluster.user_systems.workloads import WORKLOADS
from cluster.user_systems.workloads.topology import TOPOLOGIES
from tui.cli.completers import THEME_OPTION, complete
from tui.cli.exits import GOOD, VIOLATION, print_error
from tui.cli.handover import HANDOVER
from tui.cli.metrics_option import METRICS_OPTION
from tui.cli.option_groups import SHARE_FLAGS
from tui.cli.own import options as own_options
from tui.cli.own.examples import SERVER_NAMES
from tui.cli.own.lab_spec import build_lab_spec
from tui.cli.own.sim_command import format_sim_command
from tui.cli.share_options import reject_share, share_options
from tui.option_types import Duration, OperationsPerSecond
lazy from cluster.user_systems.maelstrom.ordering import check_ordered_script
lazy from cluster.user_systems.server_spec import dialect_of
lazy from tui.cli.dashboard import print_notice
lazy from tui.cli.lab.dashboard import start_and_show_lab
lazy from tui.cli.lab.live import headless_duration_us
lazy from tui.cli.menu.recordings import prepare_recording
lazy from tui.cli.own.headless import OutputOptions, run_own_headless
lazy from tui.cli.own.pages import load_story, save_run, with_kept_files
lazy from tui.cli.report_style import ReportStyle

HEADLESS_RUN_US: Micros = 20 * SECOND
# The options that imply a headless run: parameter name -> flag.
_HEADLESS_OPTIONS = {
    "as_json": "--json",
    "details": "--details",
    "test_count": "--test-count",
    "log_stderr": "--log-stderr",
    "log_net_send": "--log-net-send",
    "log_net_recv": "--log-net-recv",
}
# Jepsen's options that have no use here, and why. Those in `_IGNORED_FLAGS` take no value.
_IGNORED_FLAGS = {
    "--leave-db-running": "use --keep to leave the lab running",
    "--logging-json": "use --json for a JSON report",
    "--no-ssh": "all nodes run on this machine",
    "--strict-host-key-checking": "all nodes run on this machine",
}
_IGNORED_OPTIONS = dict.fromkeys(("--username", "--password", "--ssh-private-key"), "all nodes run on this machine")
OWN_OPTIONS_ADVICE = "Put the program's own options after --, and faultline's before it"
_OPTION_GROUPS = {
    "Common options": "--workload --node --nemesis --script --for --seed --headless",
    "Real servers": "--param --proxy-port --allow-other-users --allow-external",
    "Nodes": "--bin --node-count --nodes --nodes-file --init-timeout --leader",
    "Workload": "--rate --clients --topology --key-count --max-txn-length --max-writes-per-key",
    "Network and faults": "--latency --latency-dist --ordered --nemesis-interval",
    "Checks": "--consistency --availability --invariant --strict --test-count",
    "Output": "--details --json --record --page --metrics --log-stderr --log-net-send --log-net-recv",
    "Sharing": SHARE_FLAGS,
}
EPILOG = f"""\b
Examples:
  faultline own ./echo.py -w echo -n 1
  faultline own go run . -n 3 -w broadcast -- --verbose
  faultline own ./raft.py --nemesis partition --headless --for 60s
  faultline own ./raft.py --headless --script faults.txt --json
  faultline own db=127.0.0.1:5432 --proxy-port 6432
  faultline own db=5432 cache=redis://localhost:6379/0
  faultline own etcd
  faultline own ./servers.toml --headless --nemesis partition

Each node is one process of PROGRAM, which exchanges JSON messages on stdin and stdout as in Maelstrom. Node IDs start
at n0. Put the program's own options after `--`. You can replace `maelstrom test` with `faultline own`.

A FILE.toml describes real servers, which faultline starts behind its proxies. SERVER is a shipped
file: {", ".join(SERVER_NAMES)}. [NAME=]ADDRESS puts a proxy in front of a server that is already running: give
HOST:PORT, a URL or NAME=PORT. To copy the examples into lab/, run `faultline examples lab`.

\b
Guide to servers: {locate_page("docs/guides/servers.md")}

\b
Exit codes:
  0  passed
  1  violation, protocol error, missed expectation, or a warning with --strict
  2  usage error
  3  inconclusive, or too little activity to check (vacuous)
  4  node or server startup failure or environment failure
"""


class _OwnCommand(own_options.ProgramCommand):
    """A command that answers an unknown option by explaining how to pass options to the user's program."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if error.option_name == "--watch":
                raise UsageError(
                    "--watch needs `faultline sim`; in real time, nodes write faultline-state lines"
                ) from error
            if error.option_name == "--zones":
                raise UsageError(f"--zones: {NO_USER_ZONES}") from error
            raise UsageError(f"{error.format_message()} {OWN_OPTIONS_ADVICE}") from error


def _add_ignored_options(function: Callable[..., int]) -> Callable[..., int]:
    for flag in _IGNORED_FLAGS | _IGNORED_OPTIONS:
        function = click.option(flag, is_flag=flag in _IGNORED_FLAGS, hidden=True)(function)
    return function


@click.command("own", cls=_OwnCommand, groups=_OPTION_GROUPS, epilog=EPILOG)
@click.argument(
    "program",
    nargs=-1,
    type=click.UNPROCESSED,
    metavar="PROGRAM... [-- ARGS] | SERVER | FILE.toml | ADDRESS...",
    shell_complete=complete(lambda _: SERVER_NAMES, files=True),
)
@click.option(
    "--bin",
    "binary",
    default="",
    metavar="FILE",
    shell_complete=complete(files=True),
    help="The node program to run. The remaining arguments are passed to it.",
)
@click.option(
    "-w",
    "--workload",
    type=click.Choice([*WORKLOADS, "none"], case_sensitive=False),
    metavar="NAME",
    help=f"Workload to run: {', '.join(WORKLOADS)}. A server file also accepts 'none'.  "
    "[default: lin-kv, or as in FILE.toml]",
)
@click.option("-n", "--node", multiple=True, metavar="N|ID", help="Number of nodes, or one node's ID.  [default: 5]")
@click.option("--node-count", type=click.IntRange(1, NODES_MAX), help="Number of nodes. Overrides any node IDs.")
@click.option("--nodes", "node_names", default="", metavar="N|IDS", help="Number of nodes, or their IDs: n1,n2,n3.")
@click.option("--nodes-file", type=click.Path(), default="", metavar="FILE", help="A file with one node ID per line.")
@click.option(
    "--rate", type=OperationsPerSecond(0, 100_000), default=20.0, show_default=True, help="Operations per second."
)
@click.option(
    "--clients",
    "--concurrency",
    default="2n",
    show_default=True,
    metavar="N",
    help="Number of clients. The suffix n means per node, so 2n is two clients per node.",
)
@click.option(
    "--latency",
    type=own_options.Latency(),
    default="0",
    help="Mean latency of messages between nodes and services. The default unit is ms.  [default: 0]",
)
@click.option(
    "--latency-dist",
    type=click.Choice(["constant", "uniform", "exponential"], case_sensitive=False),
    default="constant",
    show_default=True,
    help="Latency distribution.",
)
@click.option(
    "--ordered",
    is_flag=True,
    help="Deliver each link's messages in order and at most once, as TCP does. Faults can still lose messages.",
)
@click.option(
    "--topology", type=click.Choice(TOPOLOGIES, case_sensitive=False), help="Broadcast topology.  [default: grid]"
)
@click.option("--availability", default="", metavar="total|RATIO", help="Fraction of operations that must succeed.")
@click.option(
    "--consistency",
    "--consistency-models",
    metavar="MODELS",
    help="Comma-separated consistency models for transactions.  [default: strict-serializable]",
)
@click.option("--key-count", type=click.IntRange(1, 500), help="Number of keys in use at a time.")
@click.option("--max-txn-length", type=click.IntRange(1, 100), help="Operations per transaction.  [default: 4]")
@click.option(
    "--max-writes-per-key",
    type=click.IntRange(1, 2**63 - 1),
    metavar="N",
    help="Number of writes to a key before the workload switches to a new key.  [default: 16; kafka: 128]",
)
@click.option(
    "--leader",
    default="",
    metavar="TYPE[.FIELD]",
    help="Message type that only a leader sends, and the field that holds its term.  [default: append_entries.term]",
)
@click.option(
    "--nemesis",
    default="",
    metavar="partition,pause,crash",
    shell_complete=complete(lambda _: (*Servers.nemesis_kinds, "crash", "all"), is_list=True),
    help="Inject faults until a check fails: all, or a list. Servers also accept blackhole, disk and their actions.",
)
@click.option(
    "--nemesis-interval",
    type=Duration(),
    help="Duration of each fault, and of the interval between faults.  [default: 8s faults, 3s intervals]",
)
@click.option(
    "--init-timeout",
    "--ready-timeout",
    "init_timeout",
    type=Duration(),
    help="How long to wait for a node to acknowledge init, or for a server to become ready.  "
    "[default: 10s; servers: as in FILE.toml, or 30s; ADDRESS: 3s]",
)
@own_options.invariant_option
@click.option("--strict", is_flag=True, help="Fail the run on a warning, such as a second response.")
@click.option("--param", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the server file. Repeatable.")
@click.option(
    "--proxy-port",
    multiple=True,
    metavar="[NAME=]PORT",
    help="Port on which a server's proxy listens. Repeatable.  [default: a free port]",
)
@click.option("--allow-other-users", is_flag=True, help="Let every user of this machine connect to the proxies.")
@click.option("--allow-external", is_flag=True, help="Allow server addresses other than loopback.")
@click.option(
    "--for",
    "--time-limit",
    "for_us",
    type=Duration(),
    help="How long to run before the final reads and checks.  "
    "[default: 20s if headless, or until 3s after the script and its faults end]",
)
@click.option(
    "--seed", type=click.IntRange(0, SEED_MAX), help="Seed for the workload, latencies and nemesis.  [default: random]"
)
@click.option("--script", type=click.Path(), default="", help="Run a script of timed commands (- for standard input).")
@click.option("--record", type=click.Path(dir_okay=False), default="", help="Write a recording for `faultline replay`.")
@own_options.page_option
@click.option("--keep", is_flag=True, help="Keep the lab running after you quit. Reattach with `faultline attach`.")
@click.option("--headless", is_flag=True, help="Run without the dashboard and print a report.")
@click.option("--details", is_flag=True, help="After a violation, print the full headless report instead of its story.")
@click.option("--json", "as_json", is_flag=True, help="Print the headless report as JSON.")
@click.option(
    "--test-count",
    type=click.IntRange(1, 10_000),
    help="Number of headless runs. Stops at the first run that does not pass.",
)
@click.option("--log-stderr", is_flag=True, help="Print the nodes' stderr or the servers' logs (headless).")
@click.option("--log-net-send", is_flag=True, help="Print each message when it is sent (headless).")
@click.option("--log-net-recv", is_flag=True, help="Print each message when it is delivered (headless).")
@METRICS_OPTION
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only.")
@share_options()
@_add_ignored_options
def command(**options: Any) -> int:
    """Test your own distributed system (in any language) or real servers such as etcd by injecting faults.

    The run is headless if there is no terminal, or if you pass a headless-only option.
    """
    spec = build_lab_spec(options)
    assert spec.user_nodes is not None
    steps = _load_script(options["script"], spec)
    for_us = _headless_duration_us(options["for_us"], steps)
    warn_about_unused_options(options, spec.user_nodes)
    has_headless_option = options["headless"] or any(options[name] for name in _HEADLESS_OPTIONS)
    is_headless = has_headless_option or not _has_terminal(options["script"])
    # Even a run that is shorter than the nemesis interval must have a fault.
    own = replace(spec.user_nodes, first_fault_max_us=(for_us if is_headless else options["for_us"] or 0) // 2)
    if is_headless:
        reject_share(options["share"], "--headless or its options")
        runs = options["test_count"] or 1
        if runs > 1 and (spec.record or spec.keep):
            raise UsageError("--test-count cannot be combined with --record or --keep")
        output = OutputOptions(
            options["as_json"],
            options["log_stderr"],
            options["log_net_send"],
            options["log_net_recv"],
            options["details"],
        )
        return run_own_headless(replace(spec, user_nodes=own), steps, for_us, runs, output)

    if HANDOVER.previous_entry:  # the menu runs `own SERVER`
        spec = replace(spec, record=prepare_recording(HANDOVER.previous_entry.split()[-1]))
    spec = replace(spec, user_nodes=replace(own, duration_us=options["for_us"] or 0))
    with with_kept_files(spec) as spec:
        code = start_and_show_lab(
            spec,
            steps,
            theme=options["theme"],
            ascii_only=options["ascii_only"],
            reads_stdin=options["script"] == "-",
            share=options["share"],
        )
    if code == VIOLATION and (story := load_story(spec)):
        print(TerminalText("\n".join(ReportStyle(sys.stdout).format_story(story))))
    for label, path in save_run(spec, steps, code).items():
        if path and path != spec.record:
            print_notice(f"{label}: {path}")
    if code == VIOLATION and (sim_command := format_sim_command(spec)):
        print(f"to search for a repeatable failure: {sim_command}")
    return code


def warn_about_unused_options(options: dict[str, Any], own: UserNodeOptions) -> None:
    """Name the options that have no effect. They are not errors, because Maelstrom accepts them."""
    names = {name for workload in WORKLOADS.values() for name in workload.option_names}
    for name in sorted(names, key=lambda name: (name != "topology", name)):  # the released order
        workloads = [each for each, workload in WORKLOADS.items() if name in workload.option_names]
        if options[name] is not None and own.workload not in workloads:
            option = f"--{name.replace('_', '-')}"
            print_error(
                f"ignoring {option}: it applies to {', '.join(workloads)}, not to {own.workload or 'none'}", GOOD
            )
    for flag, reason in (_IGNORED_FLAGS | _IGNORED_OPTIONS).items():
        if options[flag.removeprefix("--").replace("-", "_")]:
            print_error(f"ignoring {flag}: {reason}", GOOD)
    if own.nemesis_interval_us and not options["nemesis"]:
        print_error("ignoring --nemesis-interval: it needs --nemesis", GOOD)


def _has_terminal(script: str) -> bool:
    has_input = script == "-" or sys.stdin.isatty()
    return has_input and sys.stdout.isatty() and os.environ.get("TERM") not in ("dumb", "unknown")


def _load_script(path: str, spec: LabSpec) -> list[ScriptLine]:
    if not path:
        return []
    name, text = read_script(path)
    lines = parse_script_lines(text, name, spec.node_names, dialect_of(spec))
    if spec.user_nodes is not None and spec.user_nodes.is_ordered:
        check_ordered_script(lines)
    return lines


def _headless_duration_us(for_us: Micros | None, steps: list[ScriptLine]) -> Micros:
    return headless_duration_us(for_us, steps) if for_us or steps else HEADLESS_RUN_US
