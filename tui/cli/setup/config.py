"""`faultline config`: print the dashboard settings and their sources."""

import os

import click

from tui.cli.exits import GOOD, USAGE, print_error
from tui.cli.launcher_name import with_launcher_name
lazy from scenarios.packs.registry import missing_directory_errors
lazy from tui.cli.user_paths import config_file, pack_directories, state_home
lazy from tui.shell.config import load_config

_VALUE_WIDTH_MIN = 16

EPILOG = """\b
Settings in config.toml, with their defaults:
  theme = "auto"       # match the terminal; press T to list themes
  glyphs = "unicode"   # "ascii": draw with ASCII characters only
  motion = "full"      # "reduced": fewer updates, no animation
  quit = "ask"         # "at-once": q quits without confirmation
  mouse = "on"         # "off": leave text selection to the terminal
  title = "on"         # "off": do not set the terminal title
  clipboard = "osc52"  # or a command that reads stdin, such as "wl-copy"
  packs = []           # directories with your own incidents

On macOS the default clipboard is "pbcopy", except over ssh.

Command-line options override environment variables such as FAULTLINE_THEME, which override the file.
"""


@click.command("config", epilog=EPILOG)
def command() -> int:
    """Print the dashboard settings and the source of each value."""
    file = config_file()
    config = load_config({}, os.environ, file, state_home())
    width = max(_VALUE_WIDTH_MIN, *(len(value.text) for value in config.values.values()))
    for name, value in config.values.items():
        print(f"{name:<10} {value.text or 'none':<{width}} {value.source}")
    if file is not None and not file.exists():
        print(with_launcher_name(f"{file} does not exist\nsee `faultline config --help` for its format"))
    for error in missing_directory_errors(pack_directories()):
        print_error(f"warning: {error}", GOOD)
    for warning in config.warnings:
        print_error(warning, USAGE)
    return USAGE if config.warnings else GOOD
