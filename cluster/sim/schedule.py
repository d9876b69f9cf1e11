"""Which faults happen when: drawn from the seed, or read from a repro; in the operators' own grammar.

Law 1: what is drawn depends on the seed alone, never on what the cluster does: roles are computed when a fault begins.
Law 2: a schedule that was written down and read back is the same schedule.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from types import MappingProxyType

from cluster.commands import Command, parse, parse_script
from cluster.commands.quantities import write_duration
from cluster.core.types import MS, SECOND, Micros
from cluster.sim.dice import SeededDice
from cluster.sim.setup import Setup, Surroundings

Timed = tuple[Micros, Command]
# A drawn fault may be a short story: commands with the time between their beginnings.
FaultSequence = list[tuple[Micros, str]]
# The cluster may find its first leader in peace.
_FIRST_US: Micros = 600 * MS


def schedule_of(setup: Setup, surroundings: Surroundings) -> Iterator[Timed]:
    """Faults in time order; without end when they are drawn."""
    if setup.schedule is not None:
        yield from parse_script("\n".join(setup.schedule), "schedule")
    elif surroundings.faults:
        yield from _draw_faults(setup, surroundings)


def written(timed: Timed) -> str:
    """One line of a schedule."""
    at_us, command = timed
    return f"at {at_us // SECOND}.{at_us % SECOND:06d} {command.canonical()}"


def _draw_faults(setup: Setup, surroundings: Surroundings) -> Iterator[Timed]:
    dice = SeededDice(setup.seed, "faults")
    now: Micros = _FIRST_US
    while True:
        now += dice.tailed_us(surroundings.gap_us)
        kind = dice.choice(surroundings.faults)
        at_us = now
        for wait_us, text in FAULT_SEQUENCES[kind](_FaultWriter(dice, setup.nodes, surroundings.fault_us)):
            at_us += wait_us
            yield at_us, parse(text)
        now = at_us


class _FaultWriter:
    """What stories are written with."""

    def __init__(self, dice: SeededDice, nodes: int, typical_us: Micros) -> None:
        self.dice = dice
        self.nodes = nodes
        self.typical_us = typical_us

    def lasting(self) -> str:
        return f"for {write_duration(max(MS, self.dice.tailed_us(self.typical_us)) // MS * MS)}"

    def node(self) -> str:
        return f"n{1 + self.dice.randrange(self.nodes)}"

    def one_target(self) -> str:
        """Leaders more often than chance would: most of what can go wrong goes wrong with them."""
        return self.dice.choice(("leader", "leader", "followers.1", "any", self.node()))

    def several_targets(self) -> str:
        return self.dice.choice(("minority", "majority", "all", "followers", f"{self.node()},{self.node()}"))

    def links(self) -> str:
        return self.dice.choice(("all", "all", self.one_target(), f"{self.node()} > rest", f"leader > {self.node()}"))


def _crash(writer: _FaultWriter) -> FaultSequence:
    whom = writer.dice.choice(
        (writer.one_target(), writer.one_target(), writer.one_target(), writer.several_targets(), "all")
    )
    return [(0, f"crash {whom} {writer.lasting()}")]


def _cut(writer: _FaultWriter) -> FaultSequence:
    dice = writer.dice
    if dice.chance(0.4):
        return _short_lived_leaders(writer)
    shapes = [
        f"isolate {writer.one_target()}",
        f"cut {writer.node()},{writer.node()} | rest",
        "cut leader,followers.1 | rest",
        "cut minority | rest",
        f"cut {writer.one_target()} > rest",
        f"cut rest > {writer.one_target()}",
        "cut bridge" if writer.nodes >= 3 else "isolate n1",
        "cut ring" if writer.nodes >= 4 else "isolate n1",
    ]
    return [(0, f"{dice.choice(shapes)} {writer.lasting()}")]


def _short_lived_leaders(writer: _FaultWriter) -> FaultSequence:
    """Leaders that reach few or none, and end with what they wrote: figure 8 is made of these."""
    dice = writer.dice
    story: FaultSequence = []
    for _ in range(dice.between(2, 6)):
        heard_by = dice.choice(("leader", "leader,followers.1", "leader,followers.2", "leader,followers.1,followers.2"))
        reign_us = dice.between(20, 250) * MS
        story.append((dice.between(150, 500) * MS, f"cut {heard_by} | rest for {write_duration(reign_us + 30 * MS)}"))
        story.append((reign_us, f"crash leader for {write_duration(dice.between(200, 1_200) * MS)}"))
    return story


def _pause(writer: _FaultWriter) -> FaultSequence:
    return [
        (0, f"pause {writer.one_target() if writer.dice.chance(0.7) else writer.several_targets()} {writer.lasting()}")
    ]


def _slow(writer: _FaultWriter) -> FaultSequence:
    if writer.dice.chance(0.25):
        return _leader_hears_late(writer)
    delay_ms = writer.dice.choice((5, 20, 60, 150))
    return [(0, f"slow {writer.links()} {delay_ms}ms ±{delay_ms * 4 // 5}ms {writer.lasting()}")]


def _leader_hears_late(writer: _FaultWriter) -> FaultSequence:
    """A leader that hears everything late, then is heard no more: late answers keep it in office while others elect and commit.

    Answers have to come within its election timeout. A lease that counts from when a broadcast was *sent* is over long before a
    successor writes; one that counts from an answer, or lasts longer, is not (dissertation §6.4.1).
    """
    dice = writer.dice
    delay_ms = dice.choice((100, 150, 200))
    hears_late_us = dice.between(100, 400) * MS
    mute_us = dice.between(300, 900) * MS
    lasting = write_duration(hears_late_us + mute_us)
    return [
        (0, f"slow rest > leader {delay_ms}ms ±{delay_ms // 5}ms for {lasting}"),
        (hears_late_us, f"cut leader > rest for {write_duration(mute_us)}"),
    ]


def _spoil(verb: str) -> Callable[[_FaultWriter], FaultSequence]:
    return lambda writer: [(0, f"{verb} {writer.links()} {writer.dice.choice((2, 10, 30, 60))}% {writer.lasting()}")]


def _throttle(writer: _FaultWriter) -> FaultSequence:
    return [(0, f"throttle {writer.links()} {writer.dice.choice((2, 8, 30))}kB/s {writer.lasting()}")]


def _disk(writer: _FaultWriter) -> FaultSequence:
    dice = writer.dice
    whom = writer.one_target() if dice.chance(0.6) else writer.several_targets()
    mode = dice.choice(("hang", "fail", "slow 20ms", "slow 100ms", "slow 300ms"))
    if dice.chance(0.2):
        # The power goes while disks are busy: what was promised too early is gone.
        down = f"crash {dice.choice(('all', 'all', 'majority', 'followers'))} for {write_duration(dice.between(50, 500) * MS)}"
        return [
            (0, f"disk {dice.choice(('all', 'majority', 'followers'))} {mode} for 500ms"),
            (dice.between(20, 450) * MS, down),
        ]
    return [(0, f"disk {whom} {mode} {writer.lasting()}")]


def _skew(writer: _FaultWriter) -> FaultSequence:
    sign = writer.dice.choice(("+", "-"))
    return [(0, f"skew {writer.one_target()} {sign}{writer.dice.choice((30, 200, 900, 5_000))}ms {writer.lasting()}")]


def _drift(writer: _FaultWriter) -> FaultSequence:
    return [
        (0, f"drift {writer.one_target()} {writer.dice.choice(('0.5', '0.9', '1.1', '1.5', '2'))} {writer.lasting()}")
    ]


def _transfer(writer: _FaultWriter) -> FaultSequence:
    return [(0, f"transfer {writer.dice.choice(('followers.1', 'followers.2', writer.node()))}")]


def _group(writer: _FaultWriter) -> FaultSequence:
    """Who leaves comes back some time, so that there is a group to break."""
    dice = writer.dice
    story = list[tuple[Micros, str]]()
    for _ in range(dice.between(1, 3)):
        one = writer.node()
        other = writer.node()
        texts = (
            f"remove {one}",
            f"remove {one},{other}",
            f"add {one}",
            f"add {one},{other}",
            f"add {one} learner",
            f"replace {one} {other}",
        )
        story.append((dice.between(20, 400) * MS, dice.choice(texts)))
    everyone = ",".join(f"n{number}" for number in range(1, min(writer.nodes, 5) + 1))
    return [*story, (dice.between(100, 1_500) * MS, f"add {everyone}")]


FAULT_SEQUENCES: Mapping[str, Callable[[_FaultWriter], FaultSequence]] = MappingProxyType(
    {
        "crash": _crash,
        "cut": _cut,
        "pause": _pause,
        "slow": _slow,
        "loss": _spoil("loss"),
        "dup": _spoil("dup"),
        "reorder": _spoil("reorder"),
        "throttle": _throttle,
        "disk": _disk,
        "skew": _skew,
        "drift": _drift,
        "transfer": _transfer,
        "group": _group,
    }
)
