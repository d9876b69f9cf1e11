"""The releases and settings of a server drill's application.

A release builds on the one before it. A setting's value comes from `app set`, or else from the running release.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from math import inf
from typing import Final, NamedTuple

import msgspec

from cluster.commands.normalization import match_name
from cluster.commands.quantities import parse_duration
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.server_file.errors import quote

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


class Release(msgspec.Struct, frozen=True, kw_only=True):
    """An entry of `releases` in a causes file.

    Attributes:
        bad_value: What the release writes instead of each order's value. With "", it fixes that bug.
        new_field: A word that this release and later ones add to each order's value. Such an order is valid.
    """

    version: str
    notes: str
    settings: dict[str, str] = {}
    bad_value: str | None = None
    new_field: str = ""

    @property
    def change(self) -> str:
        """The entry in CHANGES."""
        return f"deploy app {self.version}: {self.notes}"


FIRST_RELEASE: Final = Release(version="1.0", notes="first release")  # of a causes file that lists none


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


class Deployment:
    """The running release and its settings. `on_change` receives a log line after each change.

    Attributes:
        releases: Those that were ever deployed, the oldest first.
        released_settings: The settings without those from `app set`.
        sources: Where each setting's value comes from.
    """

    def __init__(self, releases: Sequence[Release] = ()) -> None:
        self.releases = list(releases) or [FIRST_RELEASE]
        self.running = self.releases[-1]
        self.on_change: Callable[[str], None] = lambda line: None
        self._overrides: dict[str, int] = {}
        self._resolve()
        self._inherited = dict(self.settings)

    def _resolve(self) -> None:
        self.settings: dict[str, int] = {name: setting.default for name, setting in SETTINGS.items()}
        self.sources = dict.fromkeys(SETTINGS, "default")
        self.bad_value = self.value_suffix = ""
        for release in self.releases[: self.releases.index(self.running) + 1]:
            values = parse_settings(release.settings)
            self.settings |= values
            self.sources |= dict.fromkeys(values, f"release {release.version}")
            if release.bad_value is not None:
                self.bad_value = release.bad_value
            if release.new_field:
                self.value_suffix += f"+{release.new_field}"
        self.released_settings = dict(self.settings)
        self.settings |= self._overrides
        self.sources |= dict.fromkeys(self._overrides, "app set")

    def _apply(self, event: str) -> str:
        before = self.settings
        self._resolve()
        changes = [
            f"{name} {SETTINGS[name].format(before[name])} -> {SETTINGS[name].format(value)}"
            for name, value in self.settings.items()
            if value != before[name]
        ]
        line = f"{event}: {', '.join(changes) or 'no setting changed'}"
        self.on_change(line)
        return line

    def deploy(self, release: Release) -> str:
        """Switch to a release without failing a request, and return the log line."""
        if release not in self.releases:
            self.releases.append(release)
        previous, self.running = self.running, release
        return self._apply(f"deployed {release.version} in place of {previous.version}")

    def override(self, values: Mapping[str, int]) -> str:
        self._overrides |= values
        return self._apply("configured")

    def reset(self, names: Sequence[str]) -> str:
        for name in names:
            self._overrides.pop(name, None)
        return self._apply("configured")

    @contextmanager
    def excuse_changes(self) -> Iterator[None]:
        """Attribute the changes during the block to the cause, and not to the responder."""
        before = self.settings
        yield
        self._inherited |= {name: value for name, value in self.settings.items() if value != before[name]}

    def find_weakened(self) -> str:
        """Describe an unsafe setting that is worse than the cause left it. Return "" if there is none."""
        for name, (lowest, highest, risk) in _SAFE_RANGES.items():
            inherited = self._inherited[name]
            if not min(lowest, inherited) <= self.settings[name] <= max(highest, inherited):
                return f"{name} is now {SETTINGS[name].format(self.settings[name])}, so {risk}"
        return ""
