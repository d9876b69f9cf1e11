"""What a person has settled for good, and where each value comes from.

Law 1: an option, the environment, `config.toml`, what was chosen last, the default: the first that has a say.
Law 2: a wrong line costs itself, never the start: it is told with its place and with what was expected.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.runtime.platform import clipboard_command
from cluster.text.documents import DocumentError, TomlSyntaxError, parse_toml
from cluster.text.input_files import read_json, read_text
from cluster.text.input_limits import SETTINGS_BYTES_MAX, STATE_BYTES_MAX
from cluster.text.plaintext import look_alike_hint
from tui.state import HISTORY_MAX

FILE_NAME = "config.toml"
CHOICES_NAME = "choices.json"
COMPLAINTS_MAX = 20
OSC52 = "osc52"
AUTO = "auto"
# Among the choices: a command was given once; the lines that were given at command lines, the newest last.
GAVE_A_COMMAND = "begun"
LINES = "lines"


class Setting(NamedTuple):
    """`read(text)`: the value as it is used; raises `UsageError` or returns "" for none."""

    default: str
    expected: str
    read: Callable[[str], str]


def _one_of(*values: str) -> Setting:
    return Setting(
        values[0], " or ".join(f'"{value}"' for value in values), lambda text: text if text in values else ""
    )


SETTINGS = {
    "theme": Setting(AUTO, f'"{AUTO}" or a theme name (press T to list them)', lambda text: _theme_named(text)),
    "signs": _one_of("unicode", "ascii"),
    "motion": _one_of("full", "reduced"),
    "leave": _one_of("ask", "at-once"),
    "mouse": _one_of("on", "off"),
    "title": _one_of("on", "off"),
    "clipboard": Setting(
        clipboard_command() or OSC52, f'"{OSC52}" or a command that reads standard input, such as "wl-copy"', str.strip
    ),
}


def _theme_named(text: str) -> str:
    from textual.theme import BUILTIN_THEMES  # with half of Textual: other settings are read before it is there

    from tui.widgets.themes import THEMES, theme_named

    return theme_named(text, {*BUILTIN_THEMES, *(theme.name for theme in THEMES), AUTO})


class Value(msgspec.Struct, frozen=True):
    """`source`: where it is from, in words; `chosen`: nobody has settled it, so that a choice may replace it."""

    text: str
    source: str
    chosen: bool


class Config(msgspec.Struct, frozen=True):
    """`config.of("leave")`. `complaints`: lines that could not be used. `newcomer`: no command of this person is known.
    `lines`: what was given at command lines before."""

    values: dict[str, Value] = {}
    complaints: tuple[str, ...] = ()
    newcomer: bool = False
    lines: tuple[str, ...] = ()

    def of(self, name: str) -> str:
        return self.values[name].text if name in self.values else SETTINGS[name].default


def merged_config(
    options: Mapping[str, str],
    environment: Mapping[str, str],
    file: Path | None,
    home: Path | None,
    names: Collection[str] = tuple(SETTINGS),
) -> Config:
    """`options`: as given at the command line, "" for none, checked by whoever uses them. `home`: where choices are kept."""
    settled, complaints = _settings_from_file(file, names) if file is not None else ({}, [])
    kept = _saved_choices(home)
    values = {}
    for name in names:
        setting = SETTINGS[name]
        values[name] = Value(setting.default, "default", chosen=True)
        if chosen := _accepted_value(setting, kept.get(name)):
            values[name] = Value(chosen, "last choice", chosen=True)
        if name in settled:
            values[name] = settled[name]
        variable = f"FAULTLINE_{name.upper()}"
        if given := environment.get(variable, ""):
            if said := _accepted_value(setting, given):
                values[name] = Value(said, variable, chosen=False)
            else:
                complaints.append(f"{variable}={given}: expected {setting.expected}")
        if options.get(name):
            values[name] = Value(options[name], "option", chosen=False)
    before = kept.get(LINES)
    lines = tuple(line for line in before if isinstance(line, str)) if isinstance(before, list) else ()
    return Config(
        values, tuple(complaints[:COMPLAINTS_MAX]), newcomer=GAVE_A_COMMAND not in kept, lines=lines[-HISTORY_MAX:]
    )


def _accepted_value(setting: Setting, value: object) -> str:
    try:
        return setting.read(value) if isinstance(value, str) else ""
    except UsageError:
        return ""


# ---- the file -----------------------------------------------------------------------------------------------------


def _settings_from_file(path: Path, names: Collection[str]) -> tuple[dict[str, Value], list[str]]:
    try:
        if not path.is_file():  # a pipe would never end
            return {}, [f"{path} is not a regular file; ignoring it"] if path.exists() else []
        lines = read_text(str(path), SETTINGS_BYTES_MAX).splitlines()
    except UsageError as error:
        return {}, [str(error)]
    except OSError as error:
        return {}, [f"{path}: {error.strerror}"]
    document, complaints = _parse_without_bad_lines(lines, path)
    values: dict[str, Value] = {}
    for name, value in document.items():
        if name not in SETTINGS and len(complaints) >= COMPLAINTS_MAX:
            continue
        place = f"{path}:{_line_of(name, lines)}"
        if name not in SETTINGS:
            complaints.append(
                f"{place}: unknown setting {name!r}{did_you_mean(name, SETTINGS)} (choose from {', '.join(SETTINGS)})"
            )
        elif name not in names:
            continue
        elif text := _accepted_value(SETTINGS[name], value):
            values[name] = Value(text, place, chosen=False)
        else:
            complaints.append(
                f"{place}: {name} is {json.dumps(value, default=str)}: expected {SETTINGS[name].expected}"
            )
    return values, complaints


def _parse_without_bad_lines(lines: list[str], path: Path) -> tuple[dict[str, object], list[str]]:
    """The document without the lines that are none, and a word on each of these."""
    complaints: list[str] = []
    lines = [*lines]
    while True:
        try:
            return parse_toml("\n".join(lines)), complaints
        except DocumentError as error:
            if len(complaints) >= COMPLAINTS_MAX:
                return {}, complaints
            if not isinstance(error, TomlSyntaxError):
                return {}, [*complaints, f"{path}:{error.line}: {error.reason}; ignoring the file"]
            number = error.line
            line = lines[number - 1]
            expected = f'expected NAME = "VALUE", once per setting{look_alike_hint(line)}'
            complaints.append(f"{path}:{number}: cannot parse {line.strip()[:60]!r}: {expected}")
            lines[number - 1] = ""


def _line_of(name: str, lines: list[str]) -> int:
    begins = re.compile(rf"""\s*\[*\s*["']?{re.escape(name)}\b""")
    return next((number for number, line in enumerate(lines, 1) if begins.match(line)), 1)


# ---- what was chosen last -----------------------------------------------------------------------------------------


def _saved_choices(home: Path | None) -> dict[str, object]:
    """Nobody writes this file by hand: one that cannot be read is none."""
    try:
        return read_json(home / CHOICES_NAME, dict[str, object], STATE_BYTES_MAX) if home is not None else {}
    except (OSError, UsageError):
        return {}


def choose(config: Config, home: Path | None, name: str, value: str) -> str:
    """Keep a choice for the next time, unless somebody has settled it. Returns what the person is told."""
    now = config.values.get(name)
    if now is not None and not now.chosen:
        source = "the command line" if now.source == "option" else now.source
        return f"{name} {value} (this session only: {source} sets {now.text})"
    if home is None:
        return f"{name} {value} (this session only)"
    try:
        _keep(home, name, value)
    except OSError as error:
        return f"{name} {value} (this session only: {home / CHOICES_NAME}: {error.strerror})"
    return f"{name} {value} (saved)"


def keep_lines(home: Path | None, before: Sequence[str], lines: Sequence[str]) -> None:
    """So that ↑ finds them the next time. Where they cannot be kept nobody misses them now."""
    if home is not None and tuple(lines) != tuple(before):
        with suppress(OSError):
            _keep(home, LINES, list(lines))


def _keep(home: Path, name: str, value: str | list[str]) -> None:
    path = home / CHOICES_NAME
    unfinished = path.with_suffix(".part")
    unfinished.write_text(json.dumps({**_saved_choices(home), name: value}), encoding="utf-8")
    unfinished.replace(path)
