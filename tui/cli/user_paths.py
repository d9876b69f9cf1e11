"""Locates the user's state and configuration files for the command-line commands.

The `*_home` functions have a side effect: they create the user's state directory if it is missing.
"""

import os
from pathlib import Path

lazy import platformdirs

from cluster.processes.state_dir import runs_home as runs_home
from cluster.processes.state_dir import state_home as state_home
from cluster.processes.state_dir import user_dir
lazy from tui.shell.config import CONFIG_FILE_NAME, load_config


def drills_home() -> Path | None:
    """Return the path of the directory of saved drills, or None without a state directory."""
    home = state_home()
    return home / "drills" if home is not None else None


def effects_home() -> Path | None:
    """Return the directory for the results of `faultline matrix --save`, or None without a state directory.

    That command measures the effect of each mitigation of an incident.
    """
    home = state_home()
    return home / "effects" if home is not None else None


def config_file() -> Path | None:
    """Return the path of the configuration file, which faultline never creates, or None without a home directory."""
    folder = user_dir(platformdirs.user_config_path)
    return folder / CONFIG_FILE_NAME if folder is not None else None


def pack_directories() -> list[Path]:
    """Return the directories of user-supplied incidents (*packs*), from `$FAULTLINE_PACKS` or the configuration."""
    text = load_config({}, os.environ, config_file(), None, ["packs"]).of("packs")
    return [Path(os.path.expanduser(entry)) for entry in text.split(os.pathsep) if entry]
