"""`faultline live`: start a cluster with the dashboard, the line-based client or a headless script."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click
from msgspec.structs import replace

from cluster.commands.dialect import zoned_dialect
from cluster.commands.script import ScriptLine, parse_script_lines
from cluster.commands.targets import ROLES
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import TuningChange
from cluster.commands.verbs import VERBS
from cluster.commands.verbs.scripting import NODE_STATES
from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, SECOND, Micros, NodeId
from cluster.telemetry.specs import SEED_MAX, LabSpec
from cluster.text.input_files import read_script
from cluster.text.wrapping import wrap_words
from tui.cli.bug_list import break_option
from tui.cli.completers import THEME_OPTION
from tui.cli.exits import GOOD, print_error
from tui.cli.lab.damaged_log import describe_log_damage
from tui.cli.metrics_option import METRICS_OPTION
from tui.cli.share_options import reject_share, share_options
from tui.option_types import Duration, OperationsPerSecond, corrected_spelling, set_option, zones_option
lazy from cluster.commands.settings import bug_settings
lazy from cluster.lab.node.log_repair import repair_log
lazy from cluster.lab.node.segments import has_log
lazy from cluster.lab.session.journal import check_recording_path
lazy from cluster.lab.supervisor.profiles import PROFILES, nodes_of
lazy from cluster.lab.supervisor.spec_completion import complete_spec
lazy from cluster.scripts.schedule import default_run_length_us, first_result_due_us
lazy from tui.cli.dashboard import is_dumb_terminal  # a headless run starts faster without the dashboard
lazy from tui.cli.lab.dashboard import start_and_show_lab
lazy from tui.cli.lab.headless import run_headless
lazy from tui.cli.lab.lines import run_line_client

if TYPE_CHECKING:
    from tui.web.settings import ShareSettings

# A larger lab is traced only on request, because each node reports its view of every other node.
ROLLING_TRACE_NODES_MAX = 9
_NO_BREAK = "\0"  # placeholder for a non-breaking space


def _format_command_list() -> str:
    """List the script commands by group, for the help text.

    Only the first usage form of each command is shown, except for `every` and `expect`, which show all forms.
    """
    groups: dict[str, list[str]] = {}
    for verb in VERBS:
        forms = verb.usage.split(" · ")
        groups.setdefault(verb.group, []).extend(forms if verb.verb in ("every", "expect") else forms[:1])
    lines: list[str] = []
    for group, forms in groups.items():
        text = " · ".join(form.replace(" ", _NO_BREAK) for form in forms)
        lines += wrap_words(text, 76, first_prefix=f"  {group:<10}", next_prefix=" " * 12, split_long=True)
    return "\n".join(lines).replace(_NO_BREAK, " ")


def _format_tunable_parameters() -> str:
    return "\n".join(f"  {field.name:<18}{field.valid_values}" for field in TUNABLE_PARAMETERS.values())


EPILOG = f"""\b
Examples:
  faultline live -n 7 --profile lan
  faultline live --zones three-regions
  faultline live --record run.flt --script faults.txt
  faultline live --headless --json --script - <<< 'at 3 crash leader'
  faultline live --break ack_before_fsync   inject a protocol bug
  faultline live --set detector=timeout --set timeout=2s

A script has one command per line. Time 0 is when all nodes are up and a leader is elected:

\b
  at 3.0 pause leader 2s
  at 6   partition leader,followers.1 | rest for 3s
  at 6   expect leader within 2s   # exit code 1 if not met
  every 5s pause any 1s            # until `heal` or the end of the run

\b
Commands (the same as on the dashboard's command line):
{_format_command_list()}

A target T is a node (n2), a list (n2,n3), a zone, a role, or one member of a role (followers.1).
Roles are resolved when the line runs: {", ".join(ROLES)}.

Node states for `expect`: {", ".join(NODE_STATES)}.

Add `for 3s` to set a fault's duration. By default a pause ends after 10 s and other faults after 10 min.
`heal` ends all faults.

`tune` changes gossip and failure detection on running nodes, and `--set` does so at startup. `undo` and `reset` revert
these changes; `heal` does not. `set` changes any setting: with `at T` at once, and otherwise for nodes that start
later. `--set` also takes every setting. Fields for `tune`:

\b
{_format_tunable_parameters()}

The report lists the outcome of every line, and every unexpected process exit with its cause. An unexpected node
crash counts as a violation. A process that is killed externally does not affect the verdict.

\b
Exit codes:
  0  passed
  1  violation or missed expectation
  2  usage error
  3  a check is inconclusive, or a script line never succeeded
  4  environment failure
"""


@click.command("live", epilog=EPILOG)
@click.option(
    "-n",
    "--nodes",
    type=click.IntRange(1, NODES_MAX),
    help="Number of nodes.  [default: 5, or the number in --zones or --data]",
)
@click.option("--voters", type=click.IntRange(1, NODES_MAX), help="Number of voting nodes.  [default: min(nodes, 5)]")
@click.option(
    "--profile",
    default="",
    metavar="demo|lan|wan",
    help="Timing profile (heartbeats and timeouts).  [default: demo, or one that suits --zones]",
)
@zones_option
@click.option("--seed", type=click.IntRange(0, SEED_MAX), help="Seed for all random choices.  [default: random]")
@click.option(
    "--rate",
    type=OperationsPerSecond(0, 100_000),
    default=40.0,
    show_default=True,
    help="Client operations per second.",
)
@break_option
@set_option
@click.option("--record", type=click.Path(dir_okay=False), default="", help="Write a recording for `faultline replay`.")
@click.option(
    "--messages/--no-messages",
    default=None,
    help="Trace messages from the start, and include them in --record. By default, the dashboard traces a lab of up to "
    f"{ROLLING_TRACE_NODES_MAX} nodes for the W key, but does not record its messages.",
)
@click.option("--script", type=click.Path(), default="", help="Run a script of timed commands (- for standard input).")
@click.option(
    "--data",
    type=click.Path(file_okay=False),
    default="",
    help="Directory for node data, which is reused on the next start.",
)
@click.option(
    "--damaged",
    is_flag=True,
    help="Start from the readable part of damaged logs in --data, and report the lost entries.",
)
@click.option(
    "--port",
    "base_port",
    type=click.IntRange(1024, 65_000),
    help="Port of the first node; the others use consecutive ports.",
)
@click.option("--keep", is_flag=True, help="Keep the lab running after you quit. Reattach with `faultline attach`.")
@click.option("--headless", is_flag=True, help="Run without the dashboard and print a report.")
@click.option("--lines", is_flag=True, help="Plain-text interface for screen readers and braille displays.")
@click.option(
    "--for",
    "for_us",
    type=Duration(),
    default=None,
    help="Length of a headless run.  [default: 10s, or until 3s after the script and its faults end]",
)
@click.option("--json", "as_json", is_flag=True, help="Print the headless report as JSON.")
@METRICS_OPTION
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only.")
@share_options()
def command(
    nodes: int | None,
    voters: int | None,
    profile: str,
    zones: str,
    seed: int | None,
    rate: float,
    bugs: tuple[str, ...],
    tuning: tuple[TuningChange, ...],
    record: str,
    messages: bool | None,
    script: str,
    data: str,
    damaged: bool,
    base_port: int | None,
    keep: bool,
    headless: bool,
    lines: bool,
    for_us: Micros | None,
    as_json: bool,
    theme: str,
    ascii_only: bool,
    share: ShareSettings | None,
) -> int:
    """Start a Raft cluster, and break it from a dashboard.

    This is the default command. In the dashboard, ? shows the keys, and q quits. With --headless, run a script and
    print a report instead.
    """
    if not headless and not lines:
        lines = is_dumb_terminal()
    is_script_optional = not script
    if lines and not sys.stdin.isatty():  # piped input is a script
        headless = True
        script = script or "-"
    _check_output_options(headless=headless, lines=lines, as_json=as_json, for_us=for_us)
    if headless or lines:
        reject_share(share, "--headless or --lines")
    if damaged and not data:
        raise UsageError("--damaged requires --data")
    if messages and not record and (headless or lines):
        raise UsageError("--messages requires --record when used with --headless or --lines")
    spec = LabSpec(
        nodes=nodes or 0,
        voters=voters or 0,
        seed=seed,
        profile=corrected_spelling(profile, PROFILES),
        injected_bugs=tuple(corrected_spelling(name, bug_settings()) for name in bugs),
        keep=keep,
        record=record,
        tracing=bool(messages),
        data_dir=data,
        base_port=base_port or 0,
        workload_rate=rate,
        tuning=tuning,
    )
    script_name, script_text = read_script(script) if script else ("script", "")
    spec, timed_text = complete_spec(spec, zones, script_text, script_name)
    if record:
        check_recording_path(record)
    steps = []
    if script_text or not is_script_optional:  # without `--script`, empty standard input means no script
        steps = parse_script_lines(timed_text, script_name, nodes_of(spec), zoned_dialect(spec.zones))
    _check_data_dir(data, nodes_of(spec), damaged=damaged)
    if headless:
        return run_headless(spec, steps, headless_duration_us(for_us, steps), as_json=as_json, lines=lines)
    if lines:
        return run_line_client(spec, steps)
    spec = replace(spec, rolling_trace=messages is None and len(nodes_of(spec)) <= ROLLING_TRACE_NODES_MAX)
    return start_and_show_lab(spec, steps, theme=theme, ascii_only=ascii_only, reads_stdin=script == "-", share=share)


def _check_output_options(*, headless: bool, lines: bool, as_json: bool, for_us: Micros | None) -> None:
    """Raise `UsageError` if the output options conflict."""
    if not headless and (as_json or for_us is not None):
        raise UsageError("--for and --json require --headless")
    if lines and as_json:
        raise UsageError("--json cannot be combined with --lines")


def _check_data_dir(data: str, nodes: tuple[NodeId, ...], *, damaged: bool) -> None:
    """Inspect the existing node data in `--data`: repair damaged logs if requested, and warn about missing ones."""
    if damaged:
        _repair_damaged_logs(Path(data), nodes)
    if data:
        _warn_about_missing_logs(Path(data), nodes)


def _repair_damaged_logs(data: Path, nodes: tuple[NodeId, ...]) -> None:
    """Replace each damaged log with its readable part, and report what is lost."""
    for node in nodes:
        if (data / node).exists():
            found, kept = repair_log(data / node)
            for line in describe_log_damage(found.damage, found.recovered_log.last[0], found.last_seen):
                print_error(f"{node}: {line}", GOOD)
            if kept is not None:
                print_error(f"{node}: the damaged files were saved in {kept}", GOOD)


def _warn_about_missing_logs(data: Path, nodes: tuple[NodeId, ...]) -> None:
    """Warn about each node that has no log. Such a node has forgotten its votes, and may vote twice in one term.

    There is no warning if no node has a log: either the lab is new, or the checkers will report the data loss.
    """
    emptied = [node for node in nodes if not has_log(data / node)]
    for node in emptied if len(emptied) < len(nodes) else ():
        print_error(f"{node} has no log in {data / node}: it starts empty, with no record of its earlier votes", GOOD)


def headless_duration_us(for_us: Micros | None, steps: list[ScriptLine]) -> Micros:
    """Return the length of a headless run. Raise `UsageError` if `--for` is too short for the script `steps`."""
    if for_us is None:
        return default_run_length_us(steps)
    last = max(steps, key=first_result_due_us, default=None)
    if last is not None and (last_us := first_result_due_us(last)) > for_us:
        what = f"a line at {last.at_us / SECOND:g} s" + (
            f" with a deadline at {last_us / SECOND:g} s" if last_us > last.at_us else ""
        )
        raise UsageError(f"the script has {what}, but the run ends at {for_us / SECOND:g} s: increase --for")
    return for_us
