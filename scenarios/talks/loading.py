"""Finds, reads and checks a talk's file. An error is one line that names the step, the key and the cause."""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from cluster.commands import model, parse
from cluster.commands.command import check_resolvable
from cluster.commands.dialect import Dialect
from cluster.commands.targets import format_zone
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, NodeId
from cluster.debugger.debug_commands import LabCommand
from cluster.debugger.search.pattern_parser import ROLES
from cluster.debugger.search.patterns import Pattern
from cluster.lab.supervisor.profiles import check_spec, nodes_of
from cluster.sim.branches.staged_run import Request
from cluster.sim.scripting.script_parsing import unsupported_reason
from cluster.telemetry.tracing.input_kinds import list_numeric_fields
from cluster.text.documents import DocumentError, parse_toml
from cluster.text.input_files import read_text
from cluster.text.input_limits import SCRIPT_BYTES_MAX
from cluster.text.schema import SchemaCheck
from scenarios.talks.conditions import Condition
from scenarios.talks.directions import MessageRule, parse_direction
from scenarios.talks.scenes import STEP_TIMEOUT_S
from scenarios.talks.talk import Step, Talk
from scenarios.talks.values import PLACEHOLDER, VALUES, Lookup, Value, fill

SHIPPED_TALKS: Final = ("raft", "raft-safety", "gossip", "phi", "regions")
TEXT_CHARS_MAX: Final = 280  # four lines at 80 columns
_RESERVED_COMMANDS: Final = (model.Freeze, model.Thaw, model.RunTo, model.Messages, model.Keep)
_SIMULATED_VERBS: Final = ("drop", "via")
_LIVE_COMMANDS: Final = (model.Repeat, model.Workload)


def shipped_talk_path(name: str) -> Path:
    return Path(__file__).with_name(f"{name}.toml")


def load_talk(name_or_path: str) -> Talk:
    """Load a shipped talk or a file. Raise `UsageError` if there is none, or if it is invalid."""
    name = name_or_path.strip().lower()
    path = str(shipped_talk_path(name)) if name in SHIPPED_TALKS else name_or_path
    if re.fullmatch(r"[\w-]{0,40}", path) and not Path(path).is_file():
        choices = ", ".join(SHIPPED_TALKS)
        raise UsageError(f"unknown talk {path!r}{did_you_mean(name, SHIPPED_TALKS)}; choose from {choices}, or a file")
    try:
        document = parse_toml(read_text(path, SCRIPT_BYTES_MAX))
    except DocumentError as error:
        raise UsageError(f"{error.location(path)}: {error.reason}") from None
    with _locate_errors(path):
        for key, message in SchemaCheck(document, Talk, errors_max=1).errors:
            place = re.sub(r"^step\[(\d+)\]\.?", lambda match: f"step {int(match[1]) + 1}: ", key)
            raise UsageError(f"{place.removesuffix(': ')}: {message}")
        talk = msgspec.convert(document, Talk)
        _check_talk(talk)
    return talk


@contextmanager
def _locate_errors(place: str) -> Iterator[None]:
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{place}: {error}") from None


def _read_example(name: str) -> Value:
    return VALUES[name].example


def _check_talk(talk: Talk) -> None:
    dialect = talk.dialect
    with _locate_errors("set"):
        spec = talk.build_lab_spec()
    check_spec(spec)
    if not talk.steps:
        raise UsageError("a talk needs at least one [[step]]")
    if talk.seed != Talk(title="", steps=()).seed and not talk.simulated:
        raise UsageError("seed: only a talk with `simulated = true` has a seed")
    nodes = list(nodes_of(spec))
    earlier: dict[str, Lookup] = {}
    for number, step in enumerate(talk.steps, 1):
        if step.part:
            earlier = {}
        with _locate_errors(f"step {number}"):
            with _locate_errors("set"):
                if number - 1 in talk.part_starts:
                    talk.build_policy(number - 1)
                elif step.settings:
                    raise UsageError("only the first step of a part can have settings")
            _check_step(step, nodes, earlier, dialect, is_simulated=talk.simulated)
            if step.id and (step.id.lower() in earlier or not step.id.isidentifier()):
                raise UsageError(f"id: expected a word that no other step of this part uses, not {step.id[:40]!r}")
        if step.id:
            earlier[step.id.lower()] = _read_example


def _check_step(
    step: Step, nodes: list[NodeId], earlier: Mapping[str, Lookup], dialect: Dialect, *, is_simulated: bool
) -> None:
    """Check a step, and append the nodes that it adds to `nodes`."""
    check_line = check_direction if is_simulated else _check_command
    for key, lines in (("prepare", step.prepare), ("do", step.do)):
        for line in lines:
            with _locate_errors(f"{key} {line[:40]!r}"):
                check_line(line, nodes, earlier, dialect)
    if step.rejection:
        with _locate_errors("rejection"):
            _check_text(step.rejection, earlier)
            last = parse_direction(step.do[-1], earlier, dialect) if step.do else None
            if not isinstance(last, LabCommand) or isinstance(last.command, model.Expect):
                raise UsageError("`do` must end with a command such as 'remove n1', not with a request or a wait")
    # A duration includes the time that an `expect` command takes, but the step's timeout starts after it.
    has_waited = not is_simulated and any(
        isinstance(parse(fill(line, earlier), dialect), model.Expect) for line in step.do
    )
    for key, texts in (("until", [step.until] if step.until else []), ("expect", step.expect)):
        for text in texts:
            with _locate_errors(f"{key} {text[:40]!r}"):
                _check_text(text, {**earlier, "": _read_example})
                _check_condition(Condition(text, earlier), nodes, is_until=key == "until", has_waited=has_waited)
    with _locate_errors("peer"):
        _check_node(fill(step.peer, earlier).lower(), nodes)
    with _locate_errors("question"):
        _check_text(step.question, earlier)
    with _locate_errors("caption"):
        _check_text(step.caption, {**earlier, "": _read_example})


def _check_command(line: str, nodes: list[NodeId], earlier: Mapping[str, Lookup], dialect: Dialect) -> None:
    _check_text(line, earlier)
    if line.lower().partition(" ")[0] in _SIMULATED_VERBS:
        raise UsageError("this command needs `simulated = true`")
    command = parse(fill(line, earlier), dialect)
    if isinstance(command.command if isinstance(command, model.Repeat) else command, _RESERVED_COMMANDS):
        raise UsageError("a talk freezes, resumes, traces and stops the lab itself; use `until` to stop at an event")
    if isinstance(command, model.Add):
        nodes += [node for node in command.nodes if node not in nodes]
    elif isinstance(command, model.Replace):
        nodes += [command.node] if command.node not in nodes else []
    elif line == fill(line, earlier):  # example values could make two different nodes look the same
        check_resolvable(command, nodes, dialect.zones)


def check_direction(line: str, nodes: list[NodeId], earlier: Mapping[str, Lookup], dialect: Dialect) -> None:
    """Raise `UsageError` if a simulated talk could never run this line."""
    _check_text(line, {**earlier, "": _read_example})
    match parse_direction(line, earlier, dialect):
        case Condition() as condition:
            _check_condition(condition, nodes, is_until=True)
        case MessageRule(pattern=pattern):
            _check_pattern(pattern, nodes)
        case Request(target=target):
            _check_node(target, [*nodes, "leader", *map(format_zone, dialect.zones.names)])
        case LabCommand(command=command):
            if isinstance(command, _LIVE_COMMANDS):
                raise UsageError(f"a simulated talk has no '{command.verb}'")
            if reason := unsupported_reason(command, nodes):
                raise UsageError(reason.replace("--nodes", "`nodes`"))
            _check_command(line, nodes, earlier, dialect)


def _check_condition(condition: Condition, nodes: list[NodeId], *, is_until: bool, has_waited: bool = False) -> None:
    if is_until and not has_waited and (condition.duration_us or 0) > STEP_TIMEOUT_S * SECOND:
        raise UsageError(f"a step cannot wait longer than {STEP_TIMEOUT_S} s")
    if condition.pattern is None:
        condition.check_comparison(_read_example, nodes)
        return
    if is_until and condition.is_negated:
        raise UsageError("a step cannot stop at the absence of an event; give a duration, and move this to `expect`")
    _check_pattern(condition.pattern, nodes)


def _check_pattern(pattern: Pattern, nodes: list[NodeId]) -> None:
    """Reject a pattern that can never match, whose absence would therefore prove nothing."""
    for target in pattern.nodes:
        _check_node(target, [*nodes, *ROLES])
    for comparison in pattern.conditions:
        fields = list_numeric_fields(*pattern.kinds)
        if comparison.field not in fields:
            kind = pattern.kinds[0] if pattern.kinds else "a message"
            raise UsageError(f"{kind} has no numeric field {comparison.field!r}; it has {', '.join(fields) or 'none'}")


def _check_node(name: str, known: list[NodeId]) -> None:
    if name not in known:
        raise UsageError(f"the lab has no node {name[:40]!r}")


def _check_text(text: str, steps: Mapping[str, Lookup]) -> None:
    filled = fill(" ".join(text.split()), steps)
    if len(filled) > TEXT_CHARS_MAX:
        raise UsageError(f"{len(filled)} characters exceed the limit of {TEXT_CHARS_MAX}")
    if re.search("[{}]", PLACEHOLDER.sub("", text)):
        raise UsageError("a brace has no partner; write a value as {leader}, and a literal brace as {{ or }}")
