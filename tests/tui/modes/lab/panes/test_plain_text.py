"""Plain-text descriptions contain no symbols that a screen reader would skip."""

import pytest

from cluster.telemetry.view import EMPTY, ClusterView
from tests.tui import sample_views as views
from tui.modes.lab.panes import plain_text

pytestmark = pytest.mark.exhaustive

EVERY = (
    EMPTY,
    views.healthy(),
    views.fifty(),
    views.split_brain(),
    views.no_leader(),
    views.fresh(),
    views.one_way(),
    views.three_sides(),
    views.paused_leader(),
    views.crashed_leader(),
    views.crashed_follower(),
    views.quorum_lost(),
    views.gray_disk(),
    views.false_suspicion(),
    views.violated_check(),
    views.healed(),
    views.isolated_leader(),
    views.frozen_world(),
    views.ring_cut(),
)


@pytest.mark.parametrize(
    ("drawn", "said"),
    [
        ("cut n1,n2 | n3 for 3s", "cut n1, n2 from n3 for 3 seconds"),
        ("partition n1,n2 | n3", "partition n1, n2 from n3"),
        ("slow n1>n2 80ms ±20ms", "slow n1 to n2 80 milliseconds plus or minus 20 milliseconds"),
        ("crash n3  #3 healed", "crash n3  fault 3 healed"),
        ("SIGSTOP (pause #2), fault #2 is over", "SIGSTOP (pause fault 2), fault 2 is over"),
        ("n2 is in term 1, 1s, 9:56 left", "n2 is in term 1, 1 second, 9 minutes 56 seconds left"),
        ("3/5, φ 8.1–8.4 ×3", "3 of 5, phi 8.1 to 8.4, 3 times"),
        ("slow kv1 | kv2 | kv3, ▲ Alert", "slow kv1, kv2, kv3, Alert"),
        ("pace 1/4: all clocks run at 1/4", "pace 1/4: all clocks run at 1/4"),
        ("put key a:b", "put key a:b"),
    ],
)
def test_symbols_become_words(drawn: str, said: str) -> None:
    assert plain_text.spell_out_symbols(drawn) == said


@pytest.mark.parametrize("view", EVERY)
def test_output_has_only_letters_digits_and_punctuation(view: ClusterView) -> None:
    answers = (
        plain_text.describe_status,
        plain_text.describe_problems,
        plain_text.describe_nodes,
        plain_text.describe_faults,
        plain_text.describe_events,
    )
    for line in (line for answer in answers for line in answer(view)):
        assert line.isascii(), line
        assert not set(line) & set("#|>*"), line
        assert line[0].isalnum(), line
        assert line[-1] in ".?", line


def test_stalled_commits_are_explained() -> None:
    said = " ".join(plain_text.describe_problems(views.quorum_lost()))
    assert "Why is there no" in said
    assert "a quorum is 3 of 5" in said


def test_node_description_has_role_and_problems() -> None:
    assert (
        plain_text.describe_node(views.healthy(), "n3")
        == "n3 is the leader in term 8 and has committed up to entry 1204."
    )
    assert "n4 is a stale leader from term 7" in " ".join(plain_text.describe_nodes(views.split_brain()))
    assert "n5 has been down for " in " ".join(plain_text.describe_nodes(views.crashed_follower()))
