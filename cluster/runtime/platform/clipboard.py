"""Chooses the command that copies text to the system clipboard."""

import os

from cluster.runtime.platform.system import IS_MACOS


def clipboard_command() -> str:
    """Return the command that copies its standard input to the clipboard, or "" to use the terminal (OSC 52)."""
    # Terminal.app ignores OSC 52. Over ssh, though, `pbcopy` would fill the clipboard of the remote machine.
    return "pbcopy" if IS_MACOS and "SSH_CONNECTION" not in os.environ else ""


def clipboard_environment() -> dict[str, str]:
    """Return the environment for a clipboard command that is sent UTF-8. `pbcopy` decodes according to the locale."""
    return {**os.environ, "LC_ALL": "en_US.UTF-8"} if IS_MACOS else dict(os.environ)
