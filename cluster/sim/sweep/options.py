"""Converts the user's options to the simulator `Setup` that is shared by all seeds of a sweep."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands.normalization import match_name
from cluster.commands.script import ScriptLine
from cluster.commands.settings import bug_settings
from cluster.commands.tuning import TuningChange, separate_bugs
from cluster.commands.zone_options import read_zones
from cluster.sim.scripting.script_parsing import encode_script, parse_simulated_script
from cluster.sim.setup import FAULT_ALIASES, FAULTS, STEPS_DEFAULT, Setup, check_setup

_DEFAULT_NODE_COUNT = 5


class Template(NamedTuple):
    """The setup without its seed, and the lines of its script."""

    setup: Setup
    lines: list[ScriptLine]


def build_template(
    *,
    nodes: int | None,
    steps: int | None,
    faults: str | None,
    bugs: Iterable[str],
    calm: bool,
    tuning: tuple[TuningChange, ...],
    gossip_checks: bool,
    script: tuple[str, str] | None,
    zones: str = "",
    keep_going: bool = False,
) -> Template:
    """Convert the options. Raise `UsageError` if one of them or the script is invalid.

    Args:
        nodes: The number of nodes, or None for those of the zones, or else five.
        steps: The length of the phase with random faults, or None for the default.
        faults: The fault kinds, in the form that `parse_fault_kinds` accepts, or None for the default.
        bugs: The names of the bugs to inject.
        calm: Use a fast, uniform network and fast disks instead of random ones.
        tuning: The initial settings.
        gossip_checks: Make the nodes set and delete gossip keys, and check that their gossip state converges.
        script: The name and the text of the user's script. With one, the default is to inject no random faults, and to
            end the run when the script ends.
        zones: The value of `--zones`.
        keep_going: Continue each run after a violation.
    """
    default_faults = "all" if script is None else "none"
    default_steps = STEPS_DEFAULT if script is None else 1
    injected_bugs, tuning = separate_bugs((match_name(name, bug_settings()) or name for name in bugs), tuning)
    setup = Setup(
        seed=0,
        nodes=_DEFAULT_NODE_COUNT if nodes is None else nodes,
        steps=default_steps if steps is None else steps,
        fault_kinds=parse_fault_kinds(faults or default_faults),
        injected_bugs=injected_bugs,
        uniform_environment=calm,
        gossip_checks=gossip_checks,
        keep_going=keep_going,
    )
    check_setup(setup)

    name, text = script or ("script", "")
    zoned = read_zones(zones, text, name, () if nodes is None else setup.members)
    if zoned.zones:
        setup = replace(setup, zones=zoned.zones, nodes=len(zoned.zones.nodes))
    setup = replace(setup, tuning=tuning)  # the valid values depend on the profile, which the zones choose
    check_setup(setup)
    if script is None:
        return Template(setup, [])
    lines = parse_simulated_script(zoned.text, name, setup.members, setup.zones)
    return Template(replace(setup, script=encode_script(lines)), lines)


def parse_fault_kinds(text: str, every_kind: Sequence[str] = FAULTS) -> tuple[str, ...]:
    """Parse "all", "none" or a list such as "crash,partition" into the fault names that a `Setup` stores.

    Aliases are resolved: for example, "partition" is stored as "cut", and "kill" as "crash". "all" stands for
    `every_kind`, also within a list.
    """
    aliases = FAULT_ALIASES | {"kill": "crash"}  # as in `own --nemesis`
    known = (*FAULTS, *aliases, "all", "none")
    names: list[str] = []
    for word in map(str.strip, text.split(",")):
        name = match_name(word, known) or word
        names += every_kind if name == "all" else [name]
    wanted = tuple(dict.fromkeys(aliases.get(name, name) for name in names))
    return () if wanted == ("none",) else wanted
