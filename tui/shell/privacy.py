"""Hides PIDs, user names and directories while the dashboard is shown to an audience. No event is removed."""

import re

from msgspec.structs import replace

from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.view import ClusterView

_DIRECTORY_PREFIX = re.compile(r"(?<![^\s('\"=])~?/(?:[^\s/:]+/)*")


def redact_view(view: ClusterView) -> ClusterView:
    """Return `view` without PIDs and user names."""
    return replace(
        view,
        nodes={name: replace(node, pid=0) for name, node in view.nodes.items()},
        faults={number: replace(active, fault=replace(active.fault, by="")) for number, active in view.faults.items()},
        past_faults=tuple(replace(past, fault=replace(past.fault, by="")) for past in view.past_faults),
        log=tuple(map(_redact_line, view.log)),
    )


def _redact_line(line: LogLine) -> LogLine:
    return replace(line, text=line.public_text or line.text, pid=0) if line.public_text or line.pid else line


def redact_paths(text: str) -> str:
    """Strip the directories from paths: `saved to /home/user/copied.txt` becomes `saved to copied.txt`."""
    return _DIRECTORY_PREFIX.sub("", text)
