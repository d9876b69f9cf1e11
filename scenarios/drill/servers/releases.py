"""The releases of a drill's application, or of one program of a team's own application.

A release builds on the one before it. A setting's value comes from `app set`, or else from the running release.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Final

import msgspec

from scenarios.drill.servers.log_names import APPLICATION

OVERRIDE_SOURCE: Final = "app set"
VARIABLE: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


class Release(msgspec.Struct, frozen=True, kw_only=True):
    """An entry of `releases` in a causes file. Its effects last through the later releases.

    Attributes:
        program: The `[server.NAME]` table of a team's own program.
        changes: What `app diff` says about its code.
        settings: For a program, these are variables of its environment.
        replace: For each of these variables, a text in its value and the text that replaces it.
        fails: A pattern for the HTTP requests to the program that get a 500.
        crashes, hangs: What the program logs before it exits or hangs, at each start.
        bad_value: What the release writes instead of each order's value. With "", it fixes that bug.
        new_field: A word that this release and later ones add to each order's value. Such an order is valid.
    """

    program: str = APPLICATION
    version: str
    notes: str
    changes: tuple[str, ...] = ()
    settings: dict[str, str] = {}
    replace: dict[str, tuple[str, str]] = {}
    fails: str = ""
    crashes: str = ""
    hangs: str = ""
    bad_value: str | None = None
    new_field: str = ""

    @property
    def change(self) -> str:
        """The entry in CHANGES."""
        return f"deploy {self.program} {self.version}: {self.notes}"

    def list_used_keys(self, keys: Sequence[str]) -> list[str]:
        return [key for key in keys if getattr(self, key) != getattr(FIRST_RELEASE, key)]


FIRST_RELEASE: Final = Release(version="1.0", notes="first release")  # of a causes file that lists none
PROGRAM_DEFECT_KEYS: Final = ("replace", "fails", "crashes", "hangs")
ORDER_KEYS: Final = ("bad_value", "new_field")


class Deployment[Value](ABC):
    """The running release and its settings. `on_change` receives a log line after each change.

    Attributes:
        name: That of the application or the program.
        releases: Those that were ever deployed, the oldest first.
        released_settings: The settings without those from `app set`.
        sources: Where each setting's value comes from.
        inherited_release, inherited_settings: What would be in effect without the responder.
    """

    def __init__(self, name: str, defaults: Mapping[str, Value], releases: Sequence[Release]) -> None:
        self.name = name
        self.releases = list(releases) or [FIRST_RELEASE]
        self.running = self.releases[-1]
        self.on_change: Callable[[str], None] = lambda line: None
        self._defaults = defaults
        self._overrides: dict[str, Value] = {}
        self._resolve()
        self.inherited_release = self.running
        self.inherited_settings = dict(self.settings)

    @abstractmethod
    def match_setting(self, name: str) -> str:
        """Return the proper spelling of a typed name. Raise `UsageError` if there is no such setting."""

    @abstractmethod
    def parse_settings(self, texts: Mapping[str, str]) -> dict[str, Value]:
        """Raise `UsageError` for an invalid name or value."""

    @abstractmethod
    def format_value(self, name: str, value: Value | None) -> str:
        """Return the text that anyone may see. `value` is None if the setting is not set."""

    def read_settings(self, release: Release, before: Mapping[str, Value]) -> dict[str, Value]:
        """Return the settings that `release` changes."""
        return self.parse_settings(release.settings)

    @property
    def active_releases(self) -> list[Release]:
        """The running release, and those on which it builds. The oldest is first."""
        return self.releases[: self.releases.index(self.running) + 1]

    def apply_releases(self, defaults: Mapping[str, Value], releases: Sequence[Release]) -> dict[str, Value]:
        settings = dict(defaults)
        for release in releases:
            settings |= self.read_settings(release, settings)
        return settings

    def _resolve(self) -> None:
        self.released_settings = self.apply_releases(self._defaults, self.active_releases)
        self.settings = self.released_settings | self._overrides
        self.sources = dict.fromkeys(self._defaults, "default")
        for release in self.active_releases:
            changed = self.read_settings(release, self.released_settings)
            self.sources |= dict.fromkeys(changed, f"release {release.version}")
        self.sources |= dict.fromkeys(self._overrides, OVERRIDE_SOURCE)

    def _compare(self, before: Mapping[str, Value], after: Mapping[str, Value]) -> Iterator[tuple[str, str, str]]:
        """Yield the name of each setting that differs, with its old and new text."""
        for name in {**before, **after}:
            if before.get(name) != after.get(name):
                yield name, self.format_value(name, before.get(name)), self.format_value(name, after.get(name))

    def compare_release(self, release: Release) -> Iterator[tuple[str, str, str]]:
        before = self.apply_releases(self._defaults, self.releases[: self.releases.index(release)])
        return self._compare(before, self.apply_releases(before, [release]))

    def compare_overrides(self) -> Iterator[tuple[str, str, str]]:
        return self._compare(self.released_settings, self.settings)

    def _apply(self, event: str) -> str:
        before = self.settings
        self._resolve()
        changes = [f"{name} {old} -> {new}" for name, old, new in self._compare(before, self.settings)]
        line = f"{event}: {', '.join(changes) or 'no setting changed'}"
        self.on_change(line)
        return line

    def deploy(self, release: Release) -> str:
        """Switch to a release, and return the log line."""
        if release not in self.releases:
            self.releases.append(release)
        previous, self.running = self.running, release
        return self._apply(f"deployed {release.version} in place of {previous.version}")

    def override(self, values: Mapping[str, Value]) -> str:
        self._overrides |= values
        return self._apply("configured")

    def reset(self, names: Sequence[str]) -> str:
        for name in names:
            self._overrides.pop(name, None)
        return self._apply("configured")

    @contextmanager
    def excuse_changes(self) -> Iterator[None]:
        """Attribute the changes during the block to the drill, and not to the responder."""
        release = self.running
        before = self.settings
        yield
        if self.running != release:
            self.inherited_release = self.running
        self.inherited_settings |= {name: value for name, value in self.settings.items() if value != before.get(name)}
