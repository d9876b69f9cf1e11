"""Previews and confirmation dialogs name the nodes that the supervisor will target."""

import re

import pytest

from cluster.commands import parse
from cluster.core.errors import UsageError
from cluster.core.types import sorted_by_number
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import EMPTY, ClusterView
from tests.tui import sample_views as sample
from tests.tui.modes.lab.test_controller import Bench
from tui.state import PreviewLine

pytestmark = pytest.mark.exhaustive

VIEWS = {
    "empty": EMPTY,
    **{
        name: getattr(sample, name)()
        for name in (
            "healthy",
            "split_brain",
            "no_leader",
            "fresh",
            "one_way",
            "three_sides",
            "paused_leader",
            "crashed_leader",
            "crashed_follower",
            "quorum_lost",
            "gray_disk",
            "false_suspicion",
            "healed",
            "isolated_leader",
            "frozen_world",
            "ring_cut",
        )
    },
    "fifty": sample.fifty(cut=False),
    "observers": sample.healthy(9, 5),
}
ROLES = ("leader", "followers", "followers.1", "followers.2", "leader+1", "minority", "majority", "n2,followers.1")


def typed(view: ClusterView, text: str) -> tuple[PreviewLine, ...]:
    """Return the preview above the command line after typing `text`."""
    bench = Bench(view)
    bench.press("colon")
    bench.type(text)
    return bench.store.ui.prompt.preview


@pytest.mark.parametrize("seen", VIEWS)
@pytest.mark.parametrize("role", ROLES)
def test_previewed_sides_match_applied_partition(seen: str, role: str) -> None:
    view, text = VIEWS[seen], f"cut {role} | rest"
    shown, reason, side = typed(view, text), "", []
    try:
        struck = parse(text).resolved(build_roster(view, draw=4711))  # as the supervisor does it, with its own luck
        side = sorted_by_number(struck.sides[0])  # type: ignore[union-attr]
    except UsageError as refusal:
        reason = str(refusal)
    if reason:
        assert PreviewLine(reason, "warning") in shown
        return
    if shown[0].tone == "warning" or view.plan.links or len(side) > 12:
        return  # the dialog speaks, or an older cut has a part in the sides
    sides = [re.findall(r"n\d+", line.split("voters")[0]) for line, _ in shown if re.match(r"[A-Z]  n", line)]
    assert side in [sorted_by_number(names) for names in sides]


@pytest.mark.parametrize("seen", VIEWS)
@pytest.mark.parametrize(
    "text", ["crash majority", "wipe leader", "wipe followers.1", "pause followers", "crash minority"]
)
def test_confirmed_command_names_its_targets(seen: str, text: str) -> None:
    bench = Bench(VIEWS[seen])
    bench.press("colon")
    bench.type(text)
    dashboard = bench.press("enter")
    for command, sentence, _ in dashboard.confirmed:
        struck = parse(text).resolved(build_roster(VIEWS[seen], draw=4711)).targets  # type: ignore[union-attr]
        assert parse(command).targets == struck  # type: ignore[union-attr]
        assert set(re.findall(r"\bn\d+", sentence)) <= {*struck}


def test_random_target_is_not_named() -> None:
    assert (
        typed(sample.healthy(), "cut any | rest")[0].text
        == "when the command runs, 'any' picks a random node from n1 n2 n3 n4 n5"
    )
    assert not re.search(r"\bn\d", typed(sample.healthy(), "wipe any")[0].text)


def test_random_target_needs_confirmation_if_quorum_is_at_risk() -> None:
    view = sample.build(sample.ClusterSpec(count=7, voters=5, dead=("n4", "n5")))
    dashboard = Bench(view).press("colon", *"crash", "space", *"any", "enter")
    ((text, sentence, _),) = dashboard.confirmed
    assert text == "crash any"
    assert sentence.startswith("'any' picks a random node. Worst case: Quorum will be lost")
    assert Bench(sample.healthy()).press("colon", *"crash", "space", *"any", "enter").sent == ["crash any"]
