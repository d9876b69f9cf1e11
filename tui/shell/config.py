"""Loads the user's settings, records the source of each value, and saves choices made in the dashboard.

Precedence, highest first: command-line option, environment variable, `config.toml`, saved choice, default. A *saved
choice* is a value that the user selected in the dashboard, such as a theme. It is stored in `choices.json`.

Invariant: an invalid line never prevents startup. It is skipped and reported with its location and the expected value.
"""

import json
import os
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
lazy from textual.theme import BUILTIN_THEMES  # a slow import, which reading the other settings must not trigger

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.runtime.platform.clipboard import clipboard_command
from cluster.text.documents import DocumentError, TomlSyntaxError, parse_toml
from cluster.text.input_files import read_json, read_text
from cluster.text.input_limits import SETTINGS_BYTES_MAX, STATE_BYTES_MAX
from cluster.text.output_files import write_atomically
from tui.state import COMMAND_HISTORY_MAX
lazy from tui.widgets.themes import THEMES, find_theme

CONFIG_FILE_NAME = "config.toml"
CHOICES_FILE_NAME = "choices.json"
WARNINGS_MAX = 20
OSC52 = "osc52"  # the clipboard setting that copies through the terminal instead of a command
AUTO = "auto"
# Keys in the choices file: whether the user has ever sent a command, and the command history, oldest first.
SENT_COMMAND_KEY = "begun"
HISTORY_KEY = "lines"


class Setting(NamedTuple):
    """A setting's definition.

    Attributes:
        expected: A description of the valid values, for warnings.
        parse: Normalizes a value. It raises `UsageError` or returns "" if the value is invalid.
    """

    default: str
    expected: str
    parse: Callable[[str], str]


def _choice_setting(*values: str) -> Setting:
    return Setting(
        values[0], " or ".join(f'"{value}"' for value in values), lambda text: text if text in values else ""
    )


SETTINGS = {
    "theme": Setting(AUTO, f'"{AUTO}" or a theme name (press T to list them)', lambda text: _parse_theme(text)),
    "glyphs": _choice_setting("unicode", "ascii"),
    "motion": _choice_setting("full", "reduced"),
    "quit": _choice_setting("ask", "at-once"),
    "mouse": _choice_setting("on", "off"),
    "title": _choice_setting("on", "off"),
    "clipboard": Setting(
        clipboard_command() or OSC52, f'"{OSC52}" or a command that reads standard input, such as "wl-copy"', str.strip
    ),
    "packs": Setting("", 'a directory or a list of directories, such as ["~/incidents"]', str.strip),
}
# The keys that a `config.toml` of an earlier release has for these settings. If it has both, the current one wins.
_RENAMED_KEYS = {"signs": "glyphs", "leave": "quit"}


def list_theme_names() -> set[str]:
    return {*BUILTIN_THEMES, *(theme.name for theme in THEMES), AUTO}


def _parse_theme(text: str) -> str:
    return find_theme(text, list_theme_names())


class SettingValue(msgspec.Struct, frozen=True):
    """The effective value of a setting.

    Attributes:
        source: Where the value came from, for display.
        replaceable: Whether it is a default or a saved choice, which a new choice in the dashboard may replace.
    """

    text: str
    source: str
    replaceable: bool


class Config(msgspec.Struct, frozen=True):
    """The effective settings and the state saved by earlier sessions.

    Attributes:
        warnings: Warnings about settings that were ignored.
        is_new_user: Whether the user has never sent a command.
        history: The command history, oldest first.
    """

    values: dict[str, SettingValue] = {}
    warnings: tuple[str, ...] = ()
    is_new_user: bool = False
    history: tuple[str, ...] = ()

    def of(self, name: str) -> str:
        """Return the value of a setting."""
        return self.values[name].text if name in self.values else SETTINGS[name].default


def load_config(
    options: Mapping[str, str],
    environment: Mapping[str, str],
    file: Path | None,
    state_dir: Path | None,
    names: Collection[str] = tuple(SETTINGS),
) -> Config:
    """Load the settings in `names` from all sources.

    `options` maps setting names to their command-line values, which the caller has validated. An option that was not
    given has the value "". `file` is the path of `config.toml`, and `state_dir` is the directory of `choices.json`.
    """
    from_file, complaints = _read_settings_file(file, names) if file is not None else ({}, [])
    saved = _read_saved_choices(state_dir)
    values = {}
    for name in names:
        setting = SETTINGS[name]
        values[name] = SettingValue(setting.default, "default", replaceable=True)
        # Only the user's own configuration may name code.
        if name != "packs" and (chosen := _parse_or_empty(setting, saved.get(name))):
            values[name] = SettingValue(chosen, "last choice", replaceable=True)
        values[name] = from_file.get(name, values[name])
        variable = f"FAULTLINE_{name.upper()}"
        given = environment.get(variable, "")
        if given and (accepted := _parse_or_empty(setting, given)):
            values[name] = SettingValue(accepted, variable, replaceable=False)
        elif given:
            complaints.append(f"{variable}={given}: expected {setting.expected}")
        if options.get(name):
            values[name] = SettingValue(options[name], "option", replaceable=False)
    saved_history = saved.get(HISTORY_KEY)
    lines = tuple(line for line in saved_history if isinstance(line, str)) if isinstance(saved_history, list) else ()
    return Config(
        values,
        tuple(complaints[:WARNINGS_MAX]),
        is_new_user=SENT_COMMAND_KEY not in saved,
        history=lines[-COMMAND_HISTORY_MAX:],
    )


def _parse_or_empty(setting: Setting, value: object) -> str:
    try:
        return setting.parse(value) if isinstance(value, str) else ""
    except UsageError:
        return ""


# ---- config.toml --------------------------------------------------------------------------------------------------


def _read_settings_file(path: Path, names: Collection[str]) -> tuple[dict[str, SettingValue], list[str]]:
    """Read the settings in `names` from `config.toml`. Return their valid values, and the warnings."""
    try:
        if not path.is_file():  # reading a FIFO could block forever
            return {}, [f"{path} is not a regular file; ignoring it"] if path.exists() else []
        lines = read_text(str(path), SETTINGS_BYTES_MAX).splitlines()
    except UsageError as error:
        return {}, [str(error)]
    except OSError as error:
        return {}, [f"{path}: {error.strerror}"]
    document, complaints = _parse_without_bad_lines(lines, path)
    values: dict[str, SettingValue] = {}
    for key, value in document.items():
        name = _RENAMED_KEYS.get(key, key)
        if name not in SETTINGS and len(complaints) >= WARNINGS_MAX:
            continue
        location = f"{path}:{_find_line_number(key, lines)}"
        if name not in SETTINGS:
            complaints.append(
                f"{location}: unknown setting {key!r}{did_you_mean(key, SETTINGS)} (choose from {', '.join(SETTINGS)})"
            )
        elif name not in names or (key != name and name in document):
            continue
        elif name == "packs" and (joined := _join_directories(value, path.parent)) is not None:
            values[name] = SettingValue(joined, location, replaceable=False)
        elif text := _parse_or_empty(SETTINGS[name], value):
            values[name] = SettingValue(text, location, replaceable=False)
        else:
            complaints.append(
                f"{location}: {key} is {json.dumps(value, default=str)}: expected {SETTINGS[name].expected}"
            )
    return values, complaints


def _join_directories(value: object, base: Path) -> str | None:
    """Join a directory, or a list of them, into one string in the format of `PATH`.

    Relative directories are resolved against `base`. Return None if `value` is not a string or a list of strings.
    """
    entries: list[Any] = value if isinstance(value, list) else [value]
    if not all(isinstance(entry, str) for entry in entries):
        return None
    parts = [part for entry in entries for part in entry.split(os.pathsep) if part.strip()]
    return os.pathsep.join(str(base / os.path.expanduser(part)) for part in parts)


def _parse_without_bad_lines(lines: list[str], path: Path) -> tuple[dict[str, object], list[str]]:
    """Parse TOML, skipping lines with syntax errors. Return the document and a warning for each skipped line."""
    complaints: list[str] = []
    lines = [*lines]
    while True:
        try:
            return parse_toml("\n".join(lines)), complaints
        except DocumentError as error:
            if len(complaints) >= WARNINGS_MAX:
                return {}, complaints
            if not isinstance(error, TomlSyntaxError):
                return {}, [*complaints, f"{error.location(str(path))}: {error.reason}; ignoring the file"]
            number = error.line
            line = lines[number - 1]
            expected = f'expected one NAME = "VALUE" line per setting{error.hint}'
            complaints.append(f"{path}:{number}: cannot parse {line.strip()[:60]!r}: {expected}")
            lines[number - 1] = ""


def _find_line_number(name: str, lines: list[str]) -> int:
    pattern = re.compile(rf"""\s*\[*\s*["']?{re.escape(name)}\b""")
    return next((number for number, line in enumerate(lines, 1) if pattern.match(line)), 1)


# ---- saved choices ------------------------------------------------------------------------------------------------


def _read_saved_choices(state_dir: Path | None) -> dict[str, object]:
    """Read the choices file. Users do not edit it, so an unreadable file is silently treated as empty."""
    try:
        return (
            read_json(state_dir / CHOICES_FILE_NAME, dict[str, object], STATE_BYTES_MAX)
            if state_dir is not None
            else {}
        )
    except OSError, UsageError:
        return {}


def save_choice(config: Config, state_dir: Path | None, name: str, value: str) -> str:
    """Save a choice for later sessions, unless another source overrides it. Return the message for the user."""
    changed = f"{name} set to {value}"
    current = config.values.get(name)
    if current is not None and not current.replaceable:
        source = "the command line" if current.source == "option" else current.source
        return f"{changed} for this session; not saved, because {source} sets it to {current.text}"
    if state_dir is None:
        return f"{changed} for this session"
    try:
        _write_choice(state_dir, name, value)
    except OSError as error:
        return f"{changed} for this session; cannot save it in {state_dir / CHOICES_FILE_NAME}: {error.strerror}"
    return f"{changed} and saved"


def save_history(state_dir: Path | None, saved_history: Sequence[str], lines: Sequence[str]) -> None:
    """Save the command history if it differs from `saved_history`. Write errors are ignored."""
    if state_dir is not None and tuple(lines) != tuple(saved_history):
        with suppress(OSError):
            _write_choice(state_dir, HISTORY_KEY, list(lines))


def _write_choice(state_dir: Path, name: str, value: str | list[str]) -> None:
    choices = {**_read_saved_choices(state_dir), name: value}
    write_atomically(state_dir / CHOICES_FILE_NAME, json.dumps(choices).encode())
