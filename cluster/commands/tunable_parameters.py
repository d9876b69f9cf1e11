"""The gossip and failure detector parameters that a user can tune, with their spellings and valid values.

For example, `tune acceptable-pause 500ms` changes a parameter on running nodes, and `--set acceptable-pause=500ms`
changes it at startup. Help and error messages call a parameter a FIELD.
"""

from __future__ import annotations

import msgspec

from cluster.commands.normalization import match_name
from cluster.commands.quantities import ambiguous_readings, read_duration, read_number, write_duration, write_number
from cluster.commands.settings import DETECTOR_NAMES
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS, NODES_MAX, SECOND

ParameterValue = str | int | float


class TunableField(msgspec.Struct, frozen=True, kw_only=True):
    """One parameter that can be tuned.

    Attributes:
        name: The name that the user types, such as "detector".
        tuning_attribute: The attribute of `Tuning` that reports its value.
        policy_attribute: The attribute of `GossipPolicy` or `DetectPolicy` that nodes read, such as "decider".
        kind: "choice", "number", "integer" or "duration" (in microseconds).
        minimum, maximum: The inclusive limits of a numeric parameter.
        examples: Typical values in ascending order, for completion. For a choice, all valid values.
        used_by: The failure detectors whose decisions depend on the parameter.
    """

    name: str
    attribute: str
    setting: str
    kind: str
    help: str
    examples: tuple[str, ...]
    minimum: float = 0
    maximum: float = 0
    used_by: tuple[str, ...] = DETECTOR_NAMES

    def parse(self, text: str) -> ParameterValue:
        """Parse a value. Raise `UsageError`, with the valid values, if it is invalid."""
        value = match_name(text, self.examples) if self.kind == "choice" else self._parse_quantity(text)
        if value is None:
            spellings = " or ".join(ambiguous_readings(text))
            hint = f" (write {spellings})" if spellings else ""
            raise UsageError(f"invalid {self.name} {quote_input(text)}: expected {self.valid_values}{hint}")
        return value

    def _parse_quantity(self, text: str) -> int | float | None:
        number = read_number(text)
        if self.kind == "duration" and number != 0:  # only zero needs no unit
            number = read_duration(text.strip())
        if number is None or not self.minimum <= number <= self.maximum:
            return None
        if self.kind == "number":
            return number
        return int(number) if number == int(number) else None

    def format(self, value: ParameterValue) -> str:
        """Format a value so that `parse` returns it."""
        if isinstance(value, str):
            return value
        if self.kind == "duration":
            return write_duration(int(value)) if value else "0ms"
        return write_number(value)

    @property
    def valid_values(self) -> str:
        """The valid values, for errors and help: "a number from 0.1 to 1000"."""
        if self.kind == "choice":
            return f"{', '.join(self.examples[:-1])} or {self.examples[-1]}"
        noun = {"number": "a number", "integer": "a whole number", "duration": "a duration"}[self.kind]
        return f"{noun} from {self.format(self.minimum)} to {self.format(self.maximum)}"


_PARAMETERS = (
    TunableField(
        name="detector",
        attribute="detector",
        setting="decider",
        kind="choice",
        help="The failure detector that decides whether a node is suspected.",
        examples=DETECTOR_NAMES,
    ),
    TunableField(
        name="threshold",
        attribute="threshold",
        setting="threshold",
        kind="number",
        help="The φ value at which the akka, normal and cassandra detectors suspect a node.",
        examples=("1", "2", "4", "8", "12", "16"),
        minimum=0.1,
        maximum=1_000,
        used_by=("akka", "normal", "cassandra"),
    ),
    TunableField(
        name="acceptable-pause",
        attribute="acceptable_pause_us",
        setting="acceptable_pause_us",
        kind="duration",
        help="The extra heartbeat delay that the akka and normal detectors tolerate.",
        examples=("0ms", "150ms", "500ms", "1s", "3s"),
        maximum=600 * SECOND,
        used_by=("akka", "normal"),
    ),
    TunableField(
        name="timeout",
        attribute="timeout_us",
        setting="timeout_us",
        kind="duration",
        help="How long the timeout detector waits for a heartbeat before suspecting a node.",
        examples=("500ms", "1s", "2s", "5s"),
        minimum=10 * MS,
        maximum=600 * SECOND,
        used_by=("timeout",),
    ),
    TunableField(
        name="fanout",
        attribute="fanout",
        setting="fanout",
        kind="integer",
        help="The number of peers that a node gossips with in each round.",
        examples=("1", "2", "3", "5"),
        minimum=1,
        maximum=NODES_MAX,
    ),
    TunableField(
        name="interval",
        attribute="interval_us",
        setting="interval_us",
        kind="duration",
        help="The time between gossip rounds, and therefore between heartbeats.",
        examples=("50ms", "100ms", "250ms", "500ms", "1s"),
        minimum=20 * MS,
        maximum=10 * SECOND,
    ),
)

TUNABLE_FIELDS: dict[str, TunableField] = {parameter.name: parameter for parameter in _PARAMETERS}
# Every accepted spelling of a parameter. `match_name` also ignores case and the choice of "-" or "_".
_SPELLINGS: dict[str, TunableField] = {
    **{parameter.setting: parameter for parameter in _PARAMETERS},
    **TUNABLE_FIELDS,
    "fan-out": TUNABLE_FIELDS["fanout"],
    "pause": TUNABLE_FIELDS["acceptable-pause"],
    "gossip-interval": TUNABLE_FIELDS["interval"],
}


def quote_input(text: str) -> str:
    """Quote user input for an error message, shortened so that the message stays one line."""
    return repr(text if len(text) <= 30 else f"{text[:29]}…")


def match_field(name: str) -> TunableField | None:
    """Return the parameter with this name, under any of its spellings, or None."""
    spelling = match_name(name, _SPELLINGS)
    return None if spelling is None else _SPELLINGS[spelling]


def require_parameter(name: str) -> TunableField:
    """Return the parameter with this name. Raise `UsageError`, with the valid choices, if there is none."""
    parameter = match_field(name)
    if parameter is None:
        choices = ", ".join(TUNABLE_FIELDS)
        raise UsageError(
            f"unknown field {quote_input(name)}{did_you_mean(name, TUNABLE_FIELDS)}; choose from {choices}"
        )
    return parameter
