"""Completion and command previews in the on-call console."""

import pytest

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.actions import VERBS, parse_action, to_display_name
from scenarios.drill.model.plan import plan_incident_drill
from scenarios.drill.prompt.completion import complete_line, explain_line

CARD = load_incident("stale-lock-holder").spec
PLAN = plan_incident_drill(CARD, load_specs(), 7, 2)
FILES = ("ledger/payd", "history/w1", "history/w2")


@pytest.mark.parametrize(
    ("text", "offered"),
    [
        ("di", ("diagnose",)),
        ("log w", ("log w1", "log w2")),
        ("pin h", ("pin history/w1", "pin history/w2")),
        ("set fen", ("set fencing",)),
        ("set fencing o", ("set fencing off", "set fencing on")),
        ("take x", ()),
        ("ac", ("ack",)),
        ("reso", ("resolve",)),
        ("mitigate fencing o", ("mitigate fencing off", "mitigate fencing on")),
    ],
)
def test_next_words_are_offered(text: str, offered: tuple[str, ...]) -> None:
    assert complete_line(text, CARD, PLAN, ("payd", "w1", "w2"), FILES) == offered


def test_every_action_is_offered_and_explained() -> None:
    assert {*map(to_display_name, VERBS)} - {*complete_line("", CARD, PLAN, (), ())} == {"shell"}
    for verb in {*VERBS} - {"shell"}:
        assert explain_line(verb, CARD, PLAN)[0].startswith(to_display_name(verb))


def test_preview_shows_the_parsed_command_or_the_error() -> None:
    assert explain_line("diagnose holder paused", CARD, PLAN) == (f"diagnose {PLAN.root_cause}",)
    assert "off, on" in explain_line("set fencing maybe", CARD, PLAN)[1]
    assert explain_line("xyz", CARD, PLAN)[0].split(" · ") == [*complete_line("", CARD, PLAN, (), ())]
    assert (
        explain_line("set fencing on", CARD, PLAN)
        == explain_line("mitigate fencing on", CARD, PLAN)
        == ("mitigate fencing=on",)
    )


def test_free_text_is_kept_unchanged() -> None:
    assert parse_action('note "w1 slept,  w2 took over"', CARD, PLAN.choices).argument == "w1 slept, w2 took over"
