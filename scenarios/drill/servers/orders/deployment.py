"""The settings of faultline's own application, and what its releases do to the orders."""

from collections.abc import Mapping, Sequence
from math import inf
from typing import Final, NamedTuple

from cluster.commands.normalization import match_name
from cluster.commands.quantities import parse_duration
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.server_file.errors import quote
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.releases import Deployment, Release

TIMEOUT_MAX_MS: Final = 1_000  # the lab's clients give up after this long
_SWITCH_VALUES: Final = {"on": 1, "true": 1, "yes": 1, "1": 1, "off": 0, "false": 0, "no": 0, "0": 0}


class Setting(NamedTuple):
    """Describes a setting, whose `unit` is "ms", "on/off", or "" for a count."""

    default: int
    lowest: int
    highest: int
    unit: str
    meaning: str

    def format(self, value: int) -> str:
        return ("off", "on")[value] if self.unit == "on/off" else f"{value}{self.unit}"

    def parse(self, text: str) -> int | None:
        if self.unit == "on/off":
            return _SWITCH_VALUES.get(text)
        if self.unit == "ms" and text != "0":
            duration_us = parse_duration(text)
            return None if duration_us is None or duration_us % MS else duration_us // MS
        return next((value for value in range(self.highest + 1) if str(value) == text), None)


SETTINGS: Final = {
    # With an audit's 8 reads, 20 stay below the lab's limit of 32 pending commands.
    "pool": Setting(16, 1, 20, "", "connections in use at once; others queue"),
    "timeout": Setting(TIMEOUT_MAX_MS, 10, TIMEOUT_MAX_MS, "ms", "wait for a connection, then for a response"),
    # These two limits keep the backlog of requests at about a thousand.
    "retries": Setting(0, 0, 20, "", "further attempts after an error or timeout"),
    "backoff": Setting(100, 0, 5_000, "ms", "wait before a retry; doubles, up to 1 s"),
    "idempotency": Setting(1, 0, 1, "on/off", "if on, a retry reuses its order's key"),
}
# The limits are generous, since shedding load with a small pool or a short timeout is a valid repair.
_SAFE_RANGES: Final = {
    "pool": (2, inf, "one slow query blocks every request"),
    "timeout": (100, inf, "an ordinary slow commit fails its request"),
    "retries": (0, 5, "the next slowdown can become a retry storm"),
    "idempotency": (1, 1, "any retry can duplicate an order"),
}


def match_setting(name: str) -> str:
    if (known := match_name(name, list(SETTINGS))) is None:
        suggestion = did_you_mean(name, SETTINGS)
        raise UsageError(f"unknown setting {quote(name)}{suggestion}; choose from {', '.join(SETTINGS)}")
    return known


def parse_settings(texts: Mapping[str, str]) -> dict[str, int]:
    """Raise `UsageError` for an unknown name or an invalid value."""
    values = {}
    for written, text in texts.items():
        name = match_setting(written)
        setting = SETTINGS[name]
        value = setting.parse(text.strip().lower())
        if value is None or not setting.lowest <= value <= setting.highest:
            span = f"{setting.format(setting.lowest)} to {setting.format(setting.highest)}"
            raise UsageError(f"{name}: expected {'on or off' if setting.unit == 'on/off' else span}, not {quote(text)}")
        values[name] = value
    return values


class OrderDeployment(Deployment[int]):
    """Switches between releases without failing a request."""

    def __init__(self, releases: Sequence[Release] = ()) -> None:
        super().__init__(APPLICATION, {name: setting.default for name, setting in SETTINGS.items()}, releases)

    def match_setting(self, name: str) -> str:
        return match_setting(name)

    def parse_settings(self, texts: Mapping[str, str]) -> dict[str, int]:
        return parse_settings(texts)

    def format_value(self, name: str, value: int | None) -> str:
        assert value is not None, "every setting has a default"
        return SETTINGS[name].format(value)

    @property
    def bad_value(self) -> str:
        values = (release.bad_value for release in reversed(self.active_releases))
        return next((value for value in values if value is not None), "")

    @property
    def value_suffix(self) -> str:
        return "".join(f"+{release.new_field}" for release in self.active_releases if release.new_field)

    def find_weakened(self) -> str:
        """Describe an unsafe setting that is worse than the cause left it. Return "" if there is none."""
        for name, (lowest, highest, risk) in _SAFE_RANGES.items():
            inherited = self.inherited_settings[name]
            if not min(lowest, inherited) <= self.settings[name] <= max(highest, inherited):
                return f"{name} is now {SETTINGS[name].format(self.settings[name])}, so {risk}"
        return ""
