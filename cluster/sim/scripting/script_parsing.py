"""Parses a user's script for the simulator, and rejects the commands that only a live lab can run."""

from collections.abc import Sequence

from cluster.commands import display_command, model
from cluster.commands.command import BaseCommand
from cluster.commands.dialect import LabKind, zoned_dialect
from cluster.commands.script import ScriptLine, parse_script_lines, reject_bad_lines
from cluster.commands.verbs import can_simulate
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.types import NodeId
from cluster.sim.faults.commands import added_nodes
from cluster.sim.faults.schedule import format_timed_command

_UNSUPPORTED_REASONS = {
    model.Freeze: "only a live lab can be frozen",
    model.Thaw: "without a node, this command unfreezes a live lab; to resume a paused node, use 'resume NODE'",
    model.SetPace: "a simulation runs in virtual time, so its speed cannot be changed",
    model.StepPace: "a simulation runs in virtual time, so its speed cannot be changed",
    model.Keep: "a simulation cannot keep running after its script ends",
    model.RunTo: "only a live lab can be frozen",
}


def parse_simulated_script(text: str, name: str, nodes: Sequence[NodeId], zones: Zones = NO_ZONES) -> list[ScriptLine]:
    """Parse a script. Raise a `UsageError` that lists the lines that cannot be simulated, if there are any.

    `name` is the script's name in error messages.
    """
    lines = parse_script_lines(text, name, nodes, zoned_dialect(zones))
    in_file_order = sorted(lines, key=lambda line: line.number)
    reject_bad_lines(
        [f"{name}:{line.number}:1: {why}" for line in in_file_order if (why := unsupported_reason(line.command, nodes))]
    )
    return lines


def encode_script(lines: Sequence[ScriptLine]) -> tuple[str, ...]:
    """Format parsed lines as text, one string per line, for storing in the simulation's `Setup.script`."""
    return tuple(format_timed_command((line.at_us, line.command)) for line in lines)


def compile_script(text: str, name: str, nodes: Sequence[NodeId], zones: Zones = NO_ZONES) -> tuple[str, ...]:
    """Parse a script and encode it with `encode_script`. Raise `UsageError` if a line cannot be simulated."""
    return encode_script(parse_simulated_script(text, name, nodes, zones))


def unsupported_reason(command: BaseCommand, nodes: Sequence[NodeId]) -> str:
    """Return the reason why a command cannot be simulated, or "" if it can."""
    if isinstance(command, model.Repeat):
        return unsupported_reason(command.command, nodes)
    if not can_simulate(command, LabKind.BUILT_IN):
        why = _UNSUPPORTED_REASONS.get(type(command), "it needs a live lab")
        return f"{display_command(command.verb)} cannot be simulated: {why}"
    if missing := [node for node in added_nodes(command) if node not in nodes]:
        return f"a simulation cannot create nodes: increase --nodes to include {', '.join(missing)}"
    return ""
