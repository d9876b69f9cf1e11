"""Repeats the essentials of a mirrored screen as plain text, for a phone, on which the screen itself is tiny.

The text comes from the renderers of the dashboard's own bars, so the two cannot disagree.
"""

from typing import Final

from msgspec.structs import replace

from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.modes.debugger.panes.causality import why_conclusion
from tui.modes.debugger.view import DebugView
from tui.modes.lab.mode import LabMode
from tui.modes.lab.panes.fault_selection import Fault, name_fault
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode_set import ModeSet
from tui.shell.painting.painter import Painter
from tui.shell.store import Store
from tui.state import Row, UiState
from tui.web.messages import Fact, Page
from tui.widgets.drawing.spans import text_of

_WIDTH: Final = 1_000  # enough that no text is cut
_HEIGHT: Final = 4
_FAULTS_MAX: Final = 4  # more would push the sentence off a phone's screen


class CaptionWriter:
    """Builds the page around the mirror from the dashboard's state."""

    def __init__(self, store: Store, modes: ModeSet) -> None:
        self._store = store
        self._modes = modes
        self._painter = Painter(modes)

    def build_page(self) -> Page:
        ui = replace(self._store.ui, observer=True)  # viewers cannot follow a suggestion to change the lab
        if isinstance(self._modes.current(ui), LabMode):
            return self._describe_lab(self._store.view, ui)
        screen = self._modes.load_screen(ui.screen)
        view = self._store.view if screen.VIEW is None else self._store.mode_view(screen.VIEW)
        if isinstance(view, DebugView) and view.command and (conclusion := why_conclusion(view, ui)):
            return Page(caption=mask_controls(ui.hide_secrets(conclusion)))
        return Page(caption=_join_words(self._painter.rows(screen.NARRATION_BAR_ID, view, ui, _WIDTH, _HEIGHT)))

    def _describe_lab(self, view: ClusterView, ui: UiState) -> Page:
        if ui.silent_s:
            return Page(caption=f"No data from the lab for {ui.silent_s} s: this screen is out of date.")
        summary = self._painter.rows(LabScreen.SUMMARY_BAR_ID, view, ui, _WIDTH, 1)
        sentence = self._painter.rows(LabScreen.NARRATION_BAR_ID, view, ui, _WIDTH, _HEIGHT)
        facts = (Fact("Cluster", _list_answers(summary)), Fact("Faults", _list_faults(view, ui)))
        return Page(caption=_join_words(sentence), facts=facts)


def _list_answers(summary: list[Row]) -> tuple[str, ...]:
    """Return the summary bar's answers, without those that report nothing, such as "no rumor yet"."""
    answers = [span for row in summary for span in row if span.text.strip()]
    notable = [answer for answer in answers if not answer.style.startswith("dim")]
    return tuple(mask_controls(answer.text.strip()) for answer in notable or answers[:1])


def _list_faults(view: ClusterView, ui: UiState) -> tuple[str, ...]:
    """Name the active faults, newest first."""
    names = []
    for _, active in sorted(view.faults.items(), reverse=True):
        label = name_fault(view, Fault(active.fault))
        names.append(ui.hide_secrets(label.wordings[0]))
    if len(names) > _FAULTS_MAX:
        shown = _FAULTS_MAX - 1
        names[shown:] = [f"and {len(names) - shown} more"]
    return tuple(names) or ("none",)


def _join_words(rows: list[Row]) -> str:
    return mask_controls(" ".join(text_of(rows).split()))
