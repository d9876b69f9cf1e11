"""The arguments, options and help texts of `faultline debug`."""

from collections.abc import Callable
from typing import Any

import click

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.sim.setup import FAULT_ALIASES, STEPS_DEFAULT
from tui.cli.bug_list import break_option
from tui.cli.completers import complete, list_faults
from tui.cli.own.options import invariant_option, watch_option
from tui.cli.share_options import NETWORK_PARAMETERS, share_options
from tui.option_types import Duration, keep_going_option, list_given_options, log_test_option, set_option, zones_option

COMMANDS_HELP = """\
  to TARGET              Go to a step (877), message (m906), time (1.2s),
                         end, violation or a PATTERN
  step [N], back [N]     Go forward or back N steps
  continue [5s]          Run for a duration, or to a breakpoint or the end
  why [SUBJECT]          Explain this step, 877, m906, violation or a PATTERN
  why n3 suspected       Explain a suspicion, or why there is none; add
                         'by n1' to choose the observer
  why no leader|writes   Explain the outage at this step, or the last one
  why slow [from eu]     Split a write's latency into distance and faults
  why rumor [at n7]      Show how a rumor spread, and what delayed it
  find PATTERN           List the matches after this step
  show [NODES] [PART]    Show node state: log, progress, store, phi, gossip
                         or a field, such as term
  show m906              Show a message, with its whole body
  requests [ID|all]      List an application's requests; by default, those
                         of its failure
  drop [m906]            Drop a message in a new branch
  delay [m906] 80ms      Delay a message in a new branch
  crash n3 for 1s        Run a lab command, such as a fault, get, rtt or set,
                         in a new branch
  branches, branch b     List the branches, or switch to one
  undo                   Return to the parent branch
  compare [a]            Compare this branch with another
  what if [CHANGE]       Compare reruns with and without a change, such as
                         'fault lasts 100ms', 'transfer eu' or 'crash us';
                         alone, list the usual ones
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
  role leader of n4, n2 campaign, term 2, vote, rejected, commit 21 of n1,
  truncate, n3 suspected by n1, n3 cleared, rumor at n7,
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
  faultline debug 4 --calm --zones three-regions --do 'why slow'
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

_OPTIONS: tuple[Callable[[Any], Any], ...] = (
    click.argument("target", metavar="SEED|REPRO|RECORDING|LOG", default=""),
    click.argument("program", metavar="[PROGRAM [-- ARGS]]", nargs=-1),
    click.option("--live", is_flag=True, help="Debug a real cluster, which is frozen between commands."),
    click.option(
        "--for",
        "for_us",
        type=Duration(),
        default=10 * SECOND,
        help="With --live, the time limit for the `to` and `continue` commands.  [default: 10s]",
    ),
    click.option("-n", "--nodes", default=5, show_default=True, help="Number of nodes; at most five are voters."),
    click.option(
        "--steps",
        type=int,
        help="Number of simulation steps before all faults are healed. A script always runs to its end.  "
        f"[default: {STEPS_DEFAULT}; with --script, the script's length]",
    ),
    click.option(
        "--faults",
        metavar="LIST",
        shell_complete=complete(list_faults, is_list=True),
        help=f"Random faults to inject: all, none, or a comma-separated list of {', '.join(FAULT_ALIASES)}.  "
        "[default: all; with --calm or --script, none]",
    ),
    break_option,
    set_option,
    zones_option,
    click.option(
        "--gossip", "gossip_checks", is_flag=True, help="Check the gossip invariants, as `sim --gossip` does."
    ),
    click.option("--clients", default=0, help="Number of clients.  [default: random, derived from the seed]"),
    click.option("--calm", is_flag=True, help="Use a fast, low-jitter network and fast disks."),
    click.option(
        "--script",
        default="",
        metavar="FILE",
        help="Run a script with lines such as 'at 1 crash leader', as `sim` does. Use '-' for standard input.",
    ),
    keep_going_option,
    click.option(
        "--rerun",
        is_flag=True,
        help="If a repro file no longer reproduces its recorded run, show the new run instead of the recording.",
    ),
    click.option(
        "--what-if",
        is_flag=True,
        help="Re-enact a recording of the built-in cluster in the simulator, so that it can be branched.",
    ),
    click.option(
        "--at-fault",
        type=click.IntRange(1),
        metavar="N",
        help="Like --what-if, but open at fault N instead of the latest fault.",
    ),
    log_test_option,
    watch_option,
    invariant_option,
    click.option(
        "--param", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the server file. Repeatable."
    ),
    click.option(
        "--do",
        "commands",
        multiple=True,
        metavar="COMMAND",
        help="Run a debugger command (repeatable). Use '-' to read commands from standard input.",
    ),
    click.option("--json", "as_json", is_flag=True, help="Print all command output as one JSON document."),
    share_options(),
)


def debug_options[F: Callable[..., Any]](function: F) -> F:
    for option in reversed(_OPTIONS):
        function = option(function)
    return function


def reject_run_options(ctx: click.Context, reason: str, allowed: tuple[str, ...] = ()) -> None:
    """Raise `UsageError` if the user gave an option that configures a new run, unless it is in `allowed`."""
    if given := list_given_options(
        ctx, ("target", "program", "commands", "as_json", "share", *NETWORK_PARAMETERS, *allowed)
    ):
        raise UsageError(f"{', '.join(given)}: {reason}")
