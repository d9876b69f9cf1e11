"""Operator commands and their text grammar, shared by the dashboard's `:` prompt, scripts and remote clients.

- `parse` turns a line into a `Command`, and the command's `canonical` method turns it back.
- `resolve` maps roles such as `leader` to nodes.
- `predict_loss_warning` warns about dangerous commands.
- `complete` provides tab completion.
- `parse_script` reads timed commands, and `unrolled` expands their repetitions.
- `VERBS` is the table from which help is generated.

A command's first word is its *verb*. A *target* is what it acts on: a node, or a role such as `leader`. A *script* is a
file of timed commands.
"""

from cluster.commands.completion import complete
from cluster.commands.grammar import parse
from cluster.commands.loss_warnings import predict_loss_warning
from cluster.commands.model import Command, Fault, active_duration_us
from cluster.commands.roster import Roster, resolve
from cluster.commands.script import parse_script, unrolled
from cluster.commands.verb import Verb
from cluster.commands.verbs import BY_STORED_NAME, VERBS, display_command, find_leading_verb

__all__ = [
    "BY_STORED_NAME",
    "VERBS",
    "Command",
    "Fault",
    "Roster",
    "Verb",
    "active_duration_us",
    "complete",
    "display_command",
    "find_leading_verb",
    "parse",
    "parse_script",
    "predict_loss_warning",
    "resolve",
    "unrolled",
]
