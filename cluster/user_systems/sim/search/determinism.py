"""Verifies that a run repeats exactly in fresh processes, and explains a difference."""

import os
from binascii import a2b_base64
from collections import Counter
from itertools import zip_longest
from typing import Any

import msgspec
from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.core.errors import UNDECODABLE, EnvironmentFailed, UsageError
from cluster.core.types import SECOND
from cluster.failure_story.diagnosis import HANG
from cluster.server_file.log_secrets import mask_output
from cluster.server_file.passwords import mask_passwords
from cluster.user_systems.sim.disk.machine import list_first
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Output, ProgramOutcome, RunListener, format_hang
from cluster.user_systems.sim.run.state_options import StateOptions
from cluster.user_systems.sim.search.changed_paths import is_own_output, list_changed_paths
from cluster.user_systems.targets import TargetKind

_SHOWN_BYTES_MAX = 200
_ORDER_CAUSE = (
    "iteration over a set or map whose order depends on memory addresses or a random hash; sort it before use"
)
_VALUE_CAUSE = (
    "a value from outside the simulation, such as /dev/urandom, an object's address, a clock read by native code, "
    "or a file that an earlier run left"
)
_SERVER_CAUSE = "a file outside {data} that changed between the runs, or a random number from the CPU"


class Divergence(msgspec.Struct, frozen=True):
    """The first difference between two runs of one seed.

    `first` and `second` describe the output at that position in each run. They are empty if the run that differed kept
    no output, and did not differ again. `changed` has the paths whose change during the sweep explains the difference.
    """

    seed: int
    cause: str
    node: str = ""
    at_s: float = 0.0
    first: str = ""
    second: str = ""
    changed: tuple[str, ...] = ()


def find_divergence(
    launcher: Launcher, outcome: ProgramOutcome, listener: RunListener | None = None, is_thorough: bool = True
) -> Divergence | None:
    """Compare two runs in fresh processes. `listener` receives the events of the first repetition.

    Unless `is_thorough`, one fresh run that matches `outcome` is enough, even if the nodes of `outcome` were forked.
    """
    fresh = launcher._replace(is_fresh=True)
    setup = outcome.setup
    first: list[Output] = []
    if outcome.find((UNKNOWN, HANG)):  # real time decides this, so a slow node may hang in only one of the runs
        run_program(fresh._replace(turns_before_hang=outcome.turns), setup, listener)
        return None
    repeated = run_program(fresh, setup, listener, first)
    if hang := repeated.find((UNKNOWN, HANG)):
        raise EnvironmentFailed(format_hang(setup.seed, hang))
    is_same = repeated.trace_hash == outcome.trace_hash
    if is_same and not (is_thorough and launcher.kind.may_be_forked):
        return None
    for other in (fresh,) if is_same else (fresh, launcher):
        second: list[Output] = []
        latest = run_program(other, setup, outputs=second)
        if first != second:
            divergence = _describe(setup.seed, first, second, launcher.kind)
            changed = _list_changes(launcher, outcome, latest)
            # The change may have come between these two runs. The next one then repeats the second.
            if changed and run_program(other, setup).trace_hash == latest.trace_hash:
                return _blame_changes(divergence, changed)
            return divergence
    if is_same and launcher.state_options.watches:
        unwatched = run_program(launcher._replace(state_options=StateOptions()), setup)
        if unwatched.trace_hash != outcome.trace_hash:
            raise UsageError("a --watch expression changes the run; it must only read the program's variables")
    if is_same:
        return None
    cause = _VALUE_CAUSE if launcher.kind.has_messages else _SERVER_CAUSE
    divergence = Divergence(setup.seed, f"{cause}; or another machine's runtime")
    changed = _list_changes(launcher, outcome, repeated)
    return _blame_changes(divergence, changed) if changed else divergence


def _list_changes(launcher: Launcher, earlier: ProgramOutcome, later: ProgramOutcome) -> list[str]:
    if not launcher.opened_ns:
        return []
    changed = list_changed_paths({*earlier.imports, *later.imports}, launcher.opened_ns)
    if all(map(is_own_output, changed)):
        # A program can also test whether a file exists, which is not reported.
        folder = os.path.dirname(launcher.runtime.program)
        nearby = [path for path in list_changed_paths([folder], launcher.opened_ns) if not is_own_output(path)]
        return nearby or changed
    return changed


def _blame_changes(divergence: Divergence, paths: list[str]) -> Divergence:
    advice = "leave the programs' files alone during a sweep, and run it again"
    if all(map(is_own_output, paths)):
        advice = "a program lists that folder, so save the repros elsewhere with --out"
    shown = [path.encode(errors="replace").decode() for path in paths]
    return replace(divergence, cause=f"the change to {list_first(shown)}; {advice}", changed=tuple(shown))


def _describe(seed: int, first: list[Output], second: list[Output], kind: TargetKind) -> Divergence:
    one, other = next(pair for pair in zip_longest(first, second) if pair[0] != pair[1])
    earliest = min(filter(None, (one, other)))
    contents = [
        Counter(_sort_values(each.line) for each in outputs if each[:2] == earliest[:2]) for outputs in (first, second)
    ]
    cause = _ORDER_CAUSE if contents[0] == contents[1] else _VALUE_CAUSE
    secrets = kind.list_secrets()
    if kind.has_messages:
        one, other = (each and _mask_message(each, secrets) for each in (one, other))
    else:
        cause = _SERVER_CAUSE
        one, other = (each and _decode_packet(each, secrets) for each in (one, other))
    pairs = zip_longest(one.line, other.line) if one and other else ()
    shared_bytes = next((index for index, pair in enumerate(pairs) if pair[0] != pair[1]), 0)
    return Divergence(
        seed=seed,
        cause=cause,
        node=earliest.node,
        at_s=earliest.at_us / SECOND,
        first=_format_output(one, shared_bytes),
        second=_format_output(other, shared_bytes),
    )


def _mask_message(output: Output, secrets: tuple[str, ...]) -> Output:
    text = mask_passwords(output.line.decode(errors="surrogateescape"), secrets)
    return output._replace(line=text.encode(errors="surrogateescape"))


def _decode_packet(output: Output, secrets: tuple[str, ...]) -> Output:
    """Make a packet readable. `servers.networking.host` describes the format."""
    if output.is_summary:
        return output
    kind, socket, *words = output.line.decode().split(" ")
    text = f"{kind} on socket {socket}"
    if kind in ("data", "datagram", "stdout"):
        payload = mask_passwords(a2b_base64(words[1]).decode(errors="surrogateescape"), secrets)
        words = [repr(mask_output(payload).encode(errors="surrogateescape")).removeprefix("b")]
    return output._replace(line=" ".join((text, *words)).encode())


def _sort_values(line: bytes) -> str:
    """Return a text that is equal for messages that differ only in the order of their items, or in their `msg_id`."""

    def sort(value: Any) -> Any:
        if isinstance(value, dict):
            return sorted((key, repr(sort(item))) for key, item in value.items() if key != "msg_id")
        return sorted(repr(sort(item)) for item in value) if isinstance(value, list) else value

    try:
        return repr(sort(msgspec.json.decode(line)))
    except UNDECODABLE:
        return repr(line)


def _format_output(output: Output | None, shared_bytes: int) -> str:
    """Describe an output. Shorten a long line around its first difference, which follows `shared_bytes`."""
    if output is None:
        return "no further output"
    start = 0 if len(output.line) <= _SHOWN_BYTES_MAX else max(0, shared_bytes - _SHOWN_BYTES_MAX // 2)
    end = start + _SHOWN_BYTES_MAX
    text = output.line[start:end].decode(errors="replace")
    return f"{output.node} at {output.at_us / SECOND:.6f} s: {'…' * (start > 0)}{text}{'…' * (end < len(output.line))}"
