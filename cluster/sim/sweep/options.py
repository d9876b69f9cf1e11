"""Converts the user's options to the simulator `Setup` that is shared by all seeds of a sweep."""

from collections.abc import Iterable, Sequence

from cluster.commands.normalization import match_name
from cluster.commands.settings import bug_settings
from cluster.commands.tuning import TuningChange
from cluster.sim.setup import FAULT_ALIASES, FAULTS, STEPS_DEFAULT, Setup, check_setup


def build_template(
    *,
    nodes: int,
    steps: int | None,
    faults: str | None,
    bugs: Iterable[str],
    calm: bool,
    tuning: tuple[TuningChange, ...],
    gossip_checks: bool,
    has_script: bool,
    keep_going: bool = False,
) -> Setup:
    """Return the setup without its seed and script. Raise `UsageError` if an option is invalid.

    `has_script` is set if the user supplied a script of commands to run. The default is then to inject no random faults
    and to end the run when the script ends.

    Args:
        nodes: The number of nodes.
        steps: The length of the phase with random faults, or None for the default.
        faults: The fault kinds, in the form that `parse_fault_kinds` accepts, or None for the default.
        bugs: The names of the bugs to inject.
        calm: Use a fast, uniform network and fast disks instead of random ones.
        tuning: The initial gossip and failure detector settings.
        gossip_checks: Make the nodes set and delete gossip keys, and check that their gossip state converges.
        keep_going: Continue each run after a violation.
    """
    default_faults = "none" if has_script else "all"
    default_steps = 1 if has_script else STEPS_DEFAULT
    template = Setup(
        seed=0,
        nodes=nodes,
        steps=default_steps if steps is None else steps,
        fault_kinds=parse_fault_kinds(faults or default_faults),
        injected_bugs=tuple(match_name(name, bug_settings()) or name for name in bugs),
        uniform_environment=calm,
        tuning=tuning,
        gossip_checks=gossip_checks,
        keep_going=keep_going,
    )
    check_setup(template)
    return template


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
