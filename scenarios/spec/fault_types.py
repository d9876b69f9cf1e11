"""One descriptor for each type of incident fault, from which its validation, its names and its narration derive."""

from typing import Final, Literal, NamedTuple

FaultType = Literal[
    "pause",
    "kill",
    "term",
    "restart",
    "delay",
    "skew",
    "partition",
    "latency",
    "loss",
    "reset",
    "drop_response",
    "hold_response",
]
# The types that have another name in run records and in JSON, and the reverse.
RECORDED_FAULT_TYPES: Final = {"partition": "cut", "latency": "slow"}
FAULT_NAMES: Final = {recorded: name for name, recorded in RECORDED_FAULT_TYPES.items()}


class FaultTypeInfo(NamedTuple):
    """What a type of fault accepts in a spec, and how screens describe it.

    Attributes:
        imperative, past: The words before the target, as in "pause w1" and "paused w1".
        present: The words after one target and after several, as in "w1 is paused".
        required, optional: The keys that the `[[fault]]` table must and may have, besides the common ones.
        short_name: The name in narrow columns, if the full name is long.
        on_links: Whether the target is a set of links rather than a process.
        at_failpoint: Whether a failpoint can trigger the fault.
    """

    imperative: str
    past: str
    present: tuple[str, str] | None = None
    required: tuple[str, ...] = ()
    optional: tuple[str, ...] = ("duration_ms",)
    short_name: str = ""
    on_links: bool = False
    at_failpoint: bool = False


_SIGNAL_KEYS = ("duration_ms", "hold", "where", "hits", "in_turn")
_DOWN = ("is down", "are down")

# By the type that run records use.
FAULT_TYPES: Final[dict[str, FaultTypeInfo]] = {
    "pause": FaultTypeInfo(
        "pause",
        "paused",
        ("is paused", "are paused"),
        required=("duration_ms",),
        optional=_SIGNAL_KEYS,
        at_failpoint=True,
    ),
    "kill": FaultTypeInfo("kill", "killed", _DOWN, optional=_SIGNAL_KEYS, at_failpoint=True),
    "term": FaultTypeInfo("terminate", "terminated", _DOWN, optional=_SIGNAL_KEYS, at_failpoint=True),
    "restart": FaultTypeInfo("restart", "restarted", optional=()),
    "delay": FaultTypeInfo(
        "delay",
        "delayed",
        ("delays requests", "delay requests"),
        required=("duration_ms",),
        optional=("where", "hits"),
        at_failpoint=True,
    ),
    "skew": FaultTypeInfo(
        "skew the clock of", "skewed the clock of", ("has a skewed clock", "have skewed clocks"), required=("skew_ms",)
    ),
    "cut": FaultTypeInfo("partition", "partitioned", ("is partitioned", "are partitioned"), on_links=True),
    "slow": FaultTypeInfo(
        "add latency to",
        "added latency to",
        ("has added latency", "have added latency"),
        required=("delay_ms",),
        optional=("jitter_ms", "duration_ms"),
        on_links=True,
    ),
    "loss": FaultTypeInfo(
        "drop messages on",
        "dropped messages on",
        ("drops messages", "drop messages"),
        required=("percent",),
        on_links=True,
    ),
    "reset": FaultTypeInfo(
        "reset connections on",
        "reset connections on",
        ("has its connections reset", "have their connections reset"),
        on_links=True,
    ),
    "drop_response": FaultTypeInfo(
        "drop", "dropped", required=("where",), optional=("method", "hits"), short_name="drop", on_links=True
    ),
    "hold_response": FaultTypeInfo(
        "delay",
        "delayed",
        required=("where", "duration_ms"),
        optional=("method", "hits"),
        short_name="hold",
        on_links=True,
    ),
}
