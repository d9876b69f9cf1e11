"""The shell's `firewall` command. Each of the lab's network faults is one *rule*, whose number is the fault's ID."""

from collections import defaultdict
from typing import Final

from cluster.commands import parse
from cluster.commands.roster import Pair
from cluster.commands.targets import is_port
from cluster.core.errors import UsageError
from cluster.lab.session.commander import LabCommander
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import ClusterView
from cluster.text.columns import align_columns

# By the fault's stored verb. Any other is shown as that verb, such as LOSS.
_ACTIONS: Final = {
    "cut": "DROP",
    "isolate": "DROP",
    "blackhole": "DROP",
    "refuse": "REJECT",
    "slow": "DELAY",
    "throttle": "LIMIT",
    "dup": "DUPLICATE",
}


def format_rules(view: ClusterView) -> str:
    rows = [("RULE", "ACTION", "FROM", "TO")]
    for number, links in _list_rules(view).items():
        verb = view.faults[number].fault.kind
        action = _ACTIONS.get(verb, verb.upper())
        targets = defaultdict(list)
        for source, target in links:
            if not is_port(source) or (target, source) not in links:  # a rule for a port implies its responses
                targets[name_servers(view, source)].append(name_servers(view, target))
        rows += [(str(number), action, source, ",".join(names)) for source, names in targets.items()]
    return "\n".join(align_columns(rows)) if rows[1:] else "no rules: all traffic is allowed"


async def delete_rule(lab: LabCommander, number: str) -> str:
    numbers = [str(each) for each in _list_rules(lab.view)]
    if number not in numbers:
        raise UsageError(f"there is no rule {number[:40]!r}; the rules are: {', '.join(numbers) or 'none'}")
    await lab.execute(f"heal {number}")
    await lab.wait_until(lambda: int(number) not in lab.view.faults, None)
    return f"deleted rule {number}"


def _list_rules(view: ClusterView) -> dict[int, tuple[Pair, ...]]:
    roster = build_roster(view)
    commands = {number: parse(active.fault.text, view.dialect) for number, active in view.faults.items()}
    return {number: links for number, command in commands.items() if (links := command.affected_links(roster))}
