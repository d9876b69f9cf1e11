"""What a lab says of the machine and its user, left out: for a screen that a whole room looks at.

Law 1: what happened stays; only PIDs, users and folders go.
"""

from __future__ import annotations

import re

from msgspec.structs import replace

from cluster.telemetry.view import ClusterView, LogLine

_FOLDERS = re.compile(r"(?<![^\s('\"=])~?/(?:[^\s/:]+/)*")


def public(view: ClusterView) -> ClusterView:
    """The same lab, told by nobody in particular."""
    return replace(
        view,
        nodes={name: replace(node, pid=0) for name, node in view.nodes.items()},
        faults={number: replace(held, fault=replace(held.fault, by="")) for number, held in view.faults.items()},
        past_faults=tuple(replace(past, fault=replace(past.fault, by="")) for past in view.past_faults),
        log=tuple(map(_public_line, view.log)),
    )


def _public_line(line: LogLine) -> LogLine:
    return replace(line, text=line.public_text or line.text, pid=0) if line.public_text or line.pid else line


def public_text(text: str) -> str:
    """`copied into /home/user/copied.txt` -> `copied into copied.txt`."""
    return _FOLDERS.sub("", text)
