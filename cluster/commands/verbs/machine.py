"""The commands that inject clock faults (`skew`, `drift`) and disk faults (`disk`), with their parsers and help.

In every command, `for_us` is the fault's duration. 0 selects the default, which `cluster.commands.model` defines.
"""

from cluster.commands.command import NodeCommand, duration_suffix
from cluster.commands.dialect import LabKind
from cluster.commands.line_reader import Line, invalid_quantity, parse_duration_word, take_targets
from cluster.commands.quantities import format_exact_duration, format_number, parse_duration, parse_number
from cluster.commands.verb import (
    ANY_DISK_MODE,
    ANY_TARGET,
    BUILT_IN_AND_SERVERS,
    Choice,
    FaultDisplay,
    Verb,
)
from cluster.commands.words import invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId

_SKEW_MAX_US = 3_600 * SECOND


class Skew(NodeCommand, frozen=True, kw_only=True):
    """Makes the nodes' clocks jump forward or back by `skew_us`."""

    skew_us: Micros
    for_us: Micros = 0

    def canonical(self) -> str:
        sign = "+" if self.skew_us > 0 else ""
        return f"skew {self.targets_text} {sign}{format_exact_duration(self.skew_us)}{duration_suffix(self.for_us)}"


class Drift(NodeCommand, frozen=True, kw_only=True):
    """Runs the nodes' clocks at `factor` times the normal rate."""

    factor: float
    for_us: Micros = 0

    def canonical(self) -> str:
        return f"drift {self.targets_text} {format_number(self.factor)}{duration_suffix(self.for_us)}"


class Disk(NodeCommand, frozen=True, kw_only=True):
    """A disk fault. `mode` is "slow" (each write takes `delay_us` longer), "hang", "fail" or "full"."""

    mode: str
    delay_us: Micros = 0
    for_us: Micros = 0

    def canonical(self) -> str:
        delay = f" {format_exact_duration(self.delay_us)}" if self.delay_us else ""
        return f"disk {self.targets_text} {self.mode}{delay}{duration_suffix(self.for_us)}"

    def nodes_with_failed_disk(self) -> tuple[NodeId, ...]:
        return self.targets if self.mode in ("hang", "fail") else ()


def _parse_skew(line: Line) -> Skew:
    targets = take_targets(line)
    word = line.take("a signed duration such as +500ms")
    skew = parse_duration(word.text)
    if not skew or abs(skew) > _SKEW_MAX_US:
        raise invalid_quantity(word, "a signed duration such as +500ms (at most 1h)", "ms", "s")
    return line.end_with(Skew(targets=targets, skew_us=skew, for_us=line.for_us))


def _parse_drift(line: Line) -> Drift:
    targets = take_targets(line)
    word = line.take("a factor such as 1.02")
    factor = parse_number(word.text)
    if factor is None or not 0.1 <= factor <= 10:
        raise invalid_word(word, "a factor between 0.1 and 10, such as 1.02")
    return line.end_with(Drift(targets=targets, factor=factor, for_us=line.for_us))


def _parse_disk(line: Line) -> Disk:
    targets = take_targets(line)
    modes = line.dialect.disk_modes
    expected = f"{', '.join(map(repr, modes[:-1]))} or {modes[-1]!r}"
    word = line.take(expected)
    if word.key == "full" and word.key not in modes:
        raise UsageError(f"a full disk is supported only {LabKind.SERVERS.value}; use {expected}")
    if word.key not in modes:
        raise invalid_word(word, expected, modes)
    delay_us = (
        parse_duration_word(line.take("a delay such as 200ms"), "a delay such as 200ms") if word.key == "slow" else 0
    )
    return line.end_with(Disk(targets=targets, mode=word.key, delay_us=delay_us, for_us=line.for_us))


VERBS = (
    Verb(
        verb="skew",
        read=_parse_skew,
        usage="skew T +500ms",
        group="clock",
        lasts=True,
        words=(ANY_TARGET,),
        help="Step the nodes' clocks forward or back.",
        undo="remove the clock skew",
        example="skew n2 +500ms",
        simulated_in=BUILT_IN_AND_SERVERS,
        random_in=BUILT_IN_AND_SERVERS,
        ends_with_time=True,
        fault=FaultDisplay(
            "◷",
            "c",
            "clock skew",
            narration="Raft and φ use elapsed time, so they ignore a clock offset but not a forward jump",
            choices=(Choice("clock", "s", "skew", "skew {T} +500ms"),),
        ),
    ),
    Verb(
        verb="drift",
        read=_parse_drift,
        usage="drift T 1.02",
        group="clock",
        lasts=True,
        words=(ANY_TARGET,),
        help="Run the nodes' clocks faster (factor above 1) or slower.",
        undo="restore the normal clock rate",
        example="drift n2 1.02",
        simulated_in=BUILT_IN_AND_SERVERS,
        random_in=BUILT_IN_AND_SERVERS,
        fault=FaultDisplay(
            "◷",
            "c",
            "drift",
            narration="the node's timeouts fire earlier or later than those of its peers",
            choices=(Choice("clock", "d", "drift", "drift {T} 1.05"),),
        ),
    ),
    Verb(
        verb="disk",
        read=_parse_disk,
        usage="disk T slow 200ms | hang | fail | full",
        group="disk",
        lasts=True,
        words=(ANY_TARGET, ANY_DISK_MODE),
        help="Make the nodes' disks slow, hang or fail. Only a server's disk can be full.",
        undo="restore the disks",
        example="disk leader hang",
        labs=BUILT_IN_AND_SERVERS,
        random_in=BUILT_IN_AND_SERVERS,
        ends_with_time=True,
        fault=FaultDisplay(
            "▤",
            "d",
            "disk fault",
            narration="the node must persist writes before acknowledging them, so it responds late or not at all",
            choices=(
                Choice("disk", "s", "slow", "disk {T} slow 200ms"),
                Choice("disk", "h", "hang", "disk {T} hang"),
                Choice("disk", "f", "fail", "disk {T} fail"),
                Choice("disk", "u", "full", "disk {T} full", labs=(LabKind.SERVERS,)),
            ),
        ),
    ),
)
