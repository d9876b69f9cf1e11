"""Commands in our own words, as they can be typed here: who started `./faultline` in a checkout has no `faultline` on the path."""

from __future__ import annotations

import os
import re
import shlex
import shutil

STARTED_AS = "FAULTLINE_STARTED_AS"  # the start script, as somebody called it
_COMMAND = re.compile(r"(?<![\w./:=-])faultline(?=`| +(--?[a-z]|[a-z]+\b))")


def as_typed(text: str) -> str:
    """The same text. The name of the product stays: a command follows it, an option, or a closing backquote."""
    name = os.environ.get(STARTED_AS, "")
    if "/" not in name or "faultline" not in text or shutil.which("faultline"):
        return text
    from tui.cli import Commands

    name = shlex.quote(name)
    return _COMMAND.sub(
        lambda found: name if (found[1] or "-")[0] == "-" or found[1] in Commands.HELP else found[0], text
    )
