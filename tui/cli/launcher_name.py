"""Adapts the commands that faultline suggests in its messages, so that the user can run them as printed.

For example, if the user started the launcher script as `./faultline`, `faultline attach` becomes `./faultline attach`.
"""

import os
import re
import shlex
import shutil
from pathlib import PurePath

lazy from tui.cli import LazyCommandGroup

LAUNCHER_PATH_VARIABLE = "FAULTLINE_STARTED_AS"  # path by which the launcher script was invoked
_PROGRAM_NAME_IN_COMMAND = re.compile(r"(?<![\w./:=-])faultline(?=`| +(--?[a-z]|[a-z]+\b))")


def with_launcher_name(text: str) -> str:
    """Replace `faultline` in commands with the launcher's path, unless `faultline` is on PATH.

    Only an occurrence followed by a subcommand, an option or a closing backquote counts as a command.
    """
    return _replace_program_name(text, os.environ.get(LAUNCHER_PATH_VARIABLE, ""))


def with_public_launcher_name(text: str) -> str:
    """Like `with_launcher_name`, for a page. Others read it, so a path that names a user's directory is not used."""
    name = os.environ.get(LAUNCHER_PATH_VARIABLE, "")
    if "/" not in name:
        return text
    path = PurePath(os.path.relpath(name))
    if not set(path.parent.parts) <= {os.pardir, "faultline"}:
        return text
    return _replace_program_name(text, str(path) if path.parent.parts else f"./{path}")


def _replace_program_name(text: str, name: str) -> str:
    if "/" not in name or "faultline" not in text or shutil.which("faultline"):
        return text
    name = shlex.quote(name)
    commands = {*LazyCommandGroup.HELP, "help"}
    return _PROGRAM_NAME_IN_COMMAND.sub(
        lambda found: name if (found[1] or "-")[0] == "-" or found[1] in commands else found[0], text
    )
