"""`faultline completion SHELL`: print the shell completion script."""

# allow-file(prose): edits the scripts that Click generates

import os
import shlex

import click
from click.shell_completion import get_completion_class

from tui.cli.launcher_name import LAUNCHER_PATH_VARIABLE
lazy from tui.cli import faultline

EPILOG = """\b
To enable it:
  bash   source <(faultline completion bash)
  zsh    source <(faultline completion zsh) # after compinit
  fish   faultline completion fish | source
"""


@click.command("completion", epilog=EPILOG)
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def command(shell: str) -> int:
    """Print the shell completion script."""
    completion = get_completion_class(shell)
    assert completion is not None
    script = completion(faultline, {}, "faultline", "_FAULTLINE_COMPLETE").source()
    if launcher := os.environ.get(LAUNCHER_PATH_VARIABLE):
        # Click's scripts for zsh and fish look for the program on PATH, where a checkout is not.
        script = script.replace("    (( ! $+commands[faultline] )) && return 1\n", "")
        script = script.replace(" faultline)", f" {shlex.quote(os.path.abspath(launcher))})")
    print(script.replace('string split ","', 'string split --max 1 ","'))  # or fish cuts a list at its first comma
    return 0
