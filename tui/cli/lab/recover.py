"""`faultline recover DIR`: build a new cluster from the data directory of one surviving node."""

import sys
from functools import partial
from pathlib import Path

import click
import msgspec

from cluster.text.escaping import quote_path
from tui.cli.lab.damaged_log import describe_log_damage
from tui.cli.launcher_name import with_launcher_name
lazy from cluster.lab.node.disaster_recovery import recover
lazy from cluster.lab.supervisor.data_dir import write_membership
lazy from cluster.telemetry.specs import LabSpec


@click.command("recover")
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option(
    "--to",
    "target",
    type=click.Path(file_okay=False, path_type=Path),
    help="Data directory of the new cluster.  [default: DIRECTORY-recovered]",
)
@click.option(
    "-n",
    "--nodes",
    type=click.IntRange(1, 100),
    default=5,
    show_default=True,
    help="Number of nodes in the new cluster; all are voters.",
)
@click.option(
    "--damaged", is_flag=True, help="Recover from the readable part of a damaged log, and report the lost entries."
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def command(directory: Path, target: Path | None, nodes: int, damaged: bool, as_json: bool) -> int:
    """Rebuild a cluster from one node's data after permanent quorum loss.

    DIRECTORY is the data directory of the surviving node, which must be stopped. After `faultline live --data DATA`,
    that of n1 is DATA/n1.

    Every entry in the surviving node's log is treated as committed. Writes stored only on the lost nodes cannot be
    recovered.
    """
    target = target or directory.with_name(directory.name + "-recovered")
    save_membership = partial(write_membership, target, LabSpec(nodes=nodes, voters=nodes))
    result = recover(directory, target, nodes, damaged=damaged, finish=save_membership)
    if as_json:
        print(msgspec.json.encode(result).decode())
        return 0
    torn = f"; discarded {result.torn_bytes} bytes of a torn write" if result.torn_bytes else ""
    print(
        f"Recovered up to entry {result.index} of term {result.term} "
        f"(keys: {result.keys}, log entries replayed: {result.entries}){torn}"
    )
    for line in describe_log_damage(result.damage, result.index, result.last_seen):
        print(line)
    print(
        with_launcher_name(f"The new cluster is in {target}. To start it: faultline live --data {quote_path(target)}")
    )
    print(
        "Writes stored only on the lost nodes are gone. The recovered data may include unacknowledged writes.",
        file=sys.stderr,
    )
    return 0
