"""`StateOptions`: the user's code that a simulation runs beside the program, from `--watch` and `--invariant`."""

import os
from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.check.states.fields import FIELD_NAME, normalize_name
from cluster.core.errors import UsageError
from cluster.telemetry.event_types.reported_state import FIELDS_MAX
from cluster.user_systems.router.invariant_files import load_invariants

_WATCH_BYTES_MAX: Final = 8_000  # of all expressions, which are part of a request to the fork server


class StateOptions(NamedTuple):
    """`watches` has the name and the Python expression of each field.

    The watches and the files are code. They must come from the user's command, and never from a repro. `cwd` is the
    directory of that command, which a Dask worker does not share.
    """

    watches: tuple[tuple[str, str], ...] = ()
    invariant_files: tuple[str, ...] = ()
    cwd: str = ""
    invariant_names: tuple[str, ...] = ()  # as checks

    @property
    def invariant_paths(self) -> list[str]:
        return [os.path.join(self.cwd, path) for path in self.invariant_files]

    def list_arguments(self) -> tuple[str, ...]:
        """Return the command-line arguments that give these options."""
        pairs = [("--watch", f"{name}={expression}") for name, expression in self.watches]
        pairs += [("--invariant", path) for path in self.invariant_files]
        return tuple(word.encode(errors="replace").decode() for pair in pairs for word in pair)


def parse_state_options(watches: Sequence[str], invariant_files: Sequence[str]) -> StateOptions:
    """Parse the values of `--watch` and `--invariant`. Raise `UsageError` if one is invalid."""
    expressions: dict[str, str] = {}
    for name, expression in map(_parse_watch, watches):
        if expressions.setdefault(name, expression) != expression:
            raise UsageError(f"--watch: {name} has two expressions")
    if len(expressions) > FIELDS_MAX or len(ascii(expressions)) > _WATCH_BYTES_MAX:
        raise UsageError(f"--watch: the limits are {FIELDS_MAX} fields and {_WATCH_BYTES_MAX:,} characters in all")
    paths = tuple(invariant_files)
    names = tuple(each.name for each in load_invariants(paths))
    return StateOptions(tuple(expressions.items()), paths, os.getcwd(), names)


def _parse_watch(text: str) -> tuple[str, str]:
    name, _, expression = (part.strip() for part in text.partition("="))
    if not FIELD_NAME.fullmatch(name) or not expression or expression.startswith("="):
        raise UsageError(f"--watch: expected NAME=EXPRESSION, such as term=raft.current_term, got {text[:60]!r}")
    try:
        compile(expression, "<watch>", "eval")
    except (SyntaxError, ValueError, RecursionError) as error:
        reason = error.msg if isinstance(error, SyntaxError) else error
        raise UsageError(f"--watch {name}: {expression[:60]!r} is not a Python expression: {reason}") from None
    return normalize_name(name), expression
