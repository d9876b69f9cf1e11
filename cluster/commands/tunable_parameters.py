"""The gossip and failure detector parameters that a user can tune, with their spellings and valid values.

For example, `tune acceptable-pause 500ms` changes a parameter on running nodes, and `--set acceptable-pause=500ms`
changes it at startup. Help and error messages call a parameter a FIELD.
"""

import msgspec

from cluster.commands.normalization import match_name
from cluster.commands.quantities import (
    ambiguous_readings,
    format_exact_duration,
    format_number,
    parse_duration,
    parse_number,
)
from cluster.commands.settings import DETECTOR_NAMES
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS, NODES_MAX, SECOND
from cluster.text.phrases import join_words, shorten

ParameterValue = str | int | float


class TunableParameter(msgspec.Struct, frozen=True, kw_only=True):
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
    tuning_attribute: str
    policy_attribute: str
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
        number = parse_number(text)
        if self.kind == "duration" and number != 0:  # only zero needs no unit
            number = parse_duration(text.strip())
        if number is None or not self.minimum <= number <= self.maximum:
            return None
        if self.kind == "number":
            return number
        return int(number) if number == int(number) else None

    def format(self, value: ParameterValue) -> str:
        """Format a value as a user would type it. This is the inverse of `parse`."""
        if isinstance(value, str):
            return value
        if self.kind == "duration":
            return format_exact_duration(int(value)) if value else "0ms"
        return format_number(value)

    @property
    def valid_values(self) -> str:
        """The valid values, for errors and help: "a number from 0.1 to 1000"."""
        if self.kind == "choice":
            return join_words(self.examples, "or")
        noun = {"number": "a number", "integer": "a whole number", "duration": "a duration"}[self.kind]
        return f"{noun} from {self.format(self.minimum)} to {self.format(self.maximum)}"


_PARAMETERS = (
    TunableParameter(
        name="detector",
        tuning_attribute="detector",
        policy_attribute="decider",
        kind="choice",
        help="The failure detector that decides whether a node is suspected.",
        examples=DETECTOR_NAMES,
    ),
    TunableParameter(
        name="threshold",
        tuning_attribute="threshold",
        policy_attribute="threshold",
        kind="number",
        help="The φ value at which the akka, normal and cassandra detectors suspect a node.",
        examples=("1", "2", "4", "8", "12", "16"),
        minimum=0.1,
        maximum=1_000,
        used_by=("akka", "normal", "cassandra"),
    ),
    TunableParameter(
        name="acceptable-pause",
        tuning_attribute="acceptable_pause_us",
        policy_attribute="acceptable_pause_us",
        kind="duration",
        help="The extra heartbeat delay that the akka and normal detectors tolerate.",
        examples=("0ms", "150ms", "500ms", "1s", "3s"),
        maximum=600 * SECOND,
        used_by=("akka", "normal"),
    ),
    TunableParameter(
        name="timeout",
        tuning_attribute="timeout_us",
        policy_attribute="timeout_us",
        kind="duration",
        help="How long the timeout detector waits for a heartbeat before suspecting a node.",
        examples=("500ms", "1s", "2s", "5s"),
        minimum=10 * MS,
        maximum=600 * SECOND,
        used_by=("timeout",),
    ),
    TunableParameter(
        name="fanout",
        tuning_attribute="fanout",
        policy_attribute="fanout",
        kind="integer",
        help="The number of peers that a node gossips with in each round.",
        examples=("1", "2", "3", "5"),
        minimum=1,
        maximum=NODES_MAX,
    ),
    TunableParameter(
        name="interval",
        tuning_attribute="interval_us",
        policy_attribute="interval_us",
        kind="duration",
        help="The time between gossip rounds, and therefore between heartbeats.",
        examples=("50ms", "100ms", "250ms", "500ms", "1s"),
        minimum=20 * MS,
        maximum=10 * SECOND,
    ),
)

TUNABLE_PARAMETERS: dict[str, TunableParameter] = {parameter.name: parameter for parameter in _PARAMETERS}
# Every accepted spelling of a parameter. `match_name` also ignores case and the choice of "-" or "_".
_SPELLINGS: dict[str, TunableParameter] = {
    **{parameter.policy_attribute: parameter for parameter in _PARAMETERS},
    **TUNABLE_PARAMETERS,
    "fan-out": TUNABLE_PARAMETERS["fanout"],
    "pause": TUNABLE_PARAMETERS["acceptable-pause"],
    "gossip-interval": TUNABLE_PARAMETERS["interval"],
}


def quote_input(text: str) -> str:
    """Quote user input for an error message, shortened so that the message stays one line."""
    return repr(shorten(text, 30))


def find_parameter(name: str) -> TunableParameter | None:
    """Return the parameter with this name, under any of its spellings, or None."""
    spelling = match_name(name, _SPELLINGS)
    return None if spelling is None else _SPELLINGS[spelling]


def require_parameter(name: str) -> TunableParameter:
    """Return the parameter with this name. Raise `UsageError`, with the valid choices, if there is none."""
    parameter = find_parameter(name)
    if parameter is None:
        choices = ", ".join(TUNABLE_PARAMETERS)
        raise UsageError(
            f"unknown field {quote_input(name)}{did_you_mean(name, TUNABLE_PARAMETERS)}; choose from {choices}"
        )
    return parameter
