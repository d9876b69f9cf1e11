"""Hides PIDs, user names, directories and typed secrets from an audience. No event is removed."""

import re

from msgspec.structs import replace
from rich.highlighter import Highlighter
from rich.text import Text

from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.view import ClusterView
from tui.state import UiState

_DIRECTORY_PREFIX = re.compile(r"(?<![^\s('\"=])~?/(?:[^\s/:]+/)*")


class SecretHider(Highlighter):
    """Hides the secrets in what one of Textual's text fields draws. The field's value keeps them."""

    def __init__(self, ui: UiState) -> None:
        self._ui = ui

    def highlight(self, text: Text) -> None:
        text.plain = self._ui.hide_secrets(text.plain)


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
