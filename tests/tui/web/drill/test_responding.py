"""Replying to the stakeholder and rolling back a release, in the consoles of a team drill."""

from tests.tui.web.drill.consoles import open_console, press, text_of
from tests.tui.web.drill.stepped import ANN, BOB, SteppedDrill


async def test_everyone_sees_the_question_and_only_the_commander_replies(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    await drill.wait_until(lambda: drill.shared.view.open_questions)
    ann = open_console(drill, ANN)
    bob = open_console(drill, BOB)
    press(bob, "R")
    assert "Stakeholder: Since when" in text_of(bob)
    assert "only the incident commander" in text_of(bob)
    press(ann, "R", *"batch 3", "enter")
    assert [record.description for record in drill.session.actions] == ["[Ann] answer: batch 3"]
    assert not drill.shared.view.open_questions


async def test_responder_rolls_back_the_selected_release(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    release, change = [*drill.session.releases.items()][-1]
    bob = open_console(drill, BOB)
    press(bob, "b")
    assert drill.session.actions == []
    press(bob, "b")
    (record,) = drill.session.actions
    assert (record.actor, record.release) == ("Bob", release)
    assert record.action.argument.endswith(f"={change.previous}")
