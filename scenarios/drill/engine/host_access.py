"""Lists all that a browser may do in a server drill, where only the *operator*, in the host's terminal, runs commands.

`DrillSession` applies these lists to every member, whatever the role. A new action or fault is denied until it is
listed here.
"""

from typing import Final

from cluster.commands import find_leading_verb
from cluster.text.phrases import join_words
from scenarios.drill.model.actions import Verb, to_display_name
from scenarios.drill.model.team import NotPermitted

OPERATOR: Final = "operator"  # the actor of whatever is typed on the host
OPERATOR_ONLY: Final = "only the operator, in the host's terminal, can do this"
# These only read the journal or add to it. `restart` is a shell command.
BROWSER_VERBS: Final = frozenset(
    {
        Verb.STATUS,
        Verb.ACKNOWLEDGE,
        Verb.PIN,
        Verb.UNPIN,
        Verb.DIAGNOSE,
        Verb.DETAIL,
        Verb.NOTE,
        Verb.HINT,
        Verb.SEVERITY,
        Verb.UPDATE,
        Verb.ANSWER,
        Verb.RESOLVE,
    }
)
# These only signal a server or change its network. In contrast, `action` runs a command of the server file, `heal` and
# `undo` can run that action's undo command, and `disk` and `wipe` change files.
_BROWSER_FAULTS: Final = ("pause", "crash", "partition", "isolate", "latency", "loss", "throttle")


def authorize_action(verb: str) -> None:
    """Raise `NotPermitted` unless a browser may perform the action."""
    if verb not in BROWSER_VERBS:
        raise NotPermitted(f"{to_display_name(verb)}: {OPERATOR_ONLY}")


def authorize_fault(line: str) -> None:
    """Raise `NotPermitted` unless a browser may inject the fault."""
    verb = find_leading_verb(line)
    if verb is None or verb.name not in _BROWSER_FAULTS:
        raise NotPermitted(f"inject: use {join_words(_BROWSER_FAULTS, 'or')}")
