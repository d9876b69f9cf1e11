"""The incident screens never rely on colour alone."""

import re

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import ObservedFault
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.panes.test_panes import PANES, UIS, VIEWS, render_rows, text_of
from tui.modes.incidents.panes.run_status import notable_settings
from tui.modes.incidents.view import IncidentView

pytestmark = pytest.mark.exhaustive

# The words or glyphs that must accompany each meaningful style, in the same span or the next.
SAID = {
    "bad": r"✖|FAIL|ERROR|!|×|[Ii]nvalid spec|without a verdict|lost|gone|No verdict",
    "good": r"✓|PASS|passed|none",
    "paused": "‖",
    "dead": "✖",
}


def touched() -> dict[str, IncidentView]:
    """Return the run unchanged, with a changed setting, and with a manual fault."""
    run = incidents_at(1.6).runs["broken"]
    hand = ObservedFault(-1, "cut", "w1 | w2 payd", "hand", None, run.workload_start_ns + 500_000_000)
    card = replace(hand, step=0, trigger="time")
    alone = {"broken": run}
    return {
        "untouched": incidents_at(1.6, ("broken",)),
        "a toggle": replace(
            incidents_at(1.6), runs={"broken": replace(run, settings={**run.settings, "watchdog": "on"})}
        ),
        "by hand": replace(incidents_at(1.6), runs={**alone, "broken": replace(run, faults=(hand,))}),
        "by the card": replace(incidents_at(1.6), runs={**alone, "broken": replace(run, faults=(card,))}),
    }


@pytest.mark.parametrize("name", PANES)
def test_rows_with_equal_text_have_equal_meaning(name: str) -> None:
    meanings = {*SAID, "warn", "accent", "badge.bad"}
    for ui in UIS.values():
        painted: dict[str, tuple[str, ...]] = {}
        for seen, view in {**VIEWS, **touched()}.items():
            for row in render_rows(name, view, replace(ui, colour=False)):
                text = "".join(text for text, _ in row)
                styles = tuple(style for part, style in row if style in meanings and part.strip())
                assert painted.setdefault(text, styles) == styles, (seen, text)


@pytest.mark.parametrize("name", PANES)
def test_meaningful_colours_have_a_word_or_glyph(name: str) -> None:
    for seen, view in {**VIEWS, **touched()}.items():
        rows = render_rows(name, view, UIS["run"])
        whole = " ".join("".join(text for text, _ in row) for row in rows)
        for row in rows:
            text = "".join(text for text, _ in row)
            # Sentences may wrap, and a chart's title covers its bars.
            if name == "incident_narrator" or not re.search(r"\w", text):
                text = whole
            for style in {style for part, style in row if style in SAID and part.strip()}:
                assert re.search(SAID[style], text), (seen, style, text)


def test_manual_fault_and_changed_setting_have_markers() -> None:
    views = touched()
    assert any(line.startswith(" partition w1 (you)") for line in text_of("incident_timeline", views["by hand"]))
    assert not any("(you)" in line for line in text_of("incident_timeline", views["by the card"]))
    assert any(re.match(r"[ ▸] watchdog +on\* ", line) for line in text_of("incident_settings", views["a toggle"]))
    assert not any("*" in line for line in text_of("incident_settings", views["untouched"]))
    assert ("watchdog", "on", True) in notable_settings(views["a toggle"], "broken")
