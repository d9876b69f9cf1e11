"""The narrator's rules and their priority."""

import pytest

from cluster.commands import display_command
from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView
from tests.marks import exhaustive_except
from tests.tui import sample_views as views
from tests.tui.row_text import lines
from tests.tui.simulated_lab import SimulatedLab
from tui.modes.lab.panes import narrator, why
from tui.state import UiState


@pytest.mark.parametrize(
    ("view", "said", "style"),
    [
        (views.violated_check(), "The client history is not linearizable: k3", "bad"),
        (views.frozen_world(), "The lab is frozen. Leader n3 (term 8)", "warn"),
        (views.fresh(), "The nodes are starting", "dim"),
        (views.quorum_lost(), "2 of 5 voters running, 3 needed", "bad"),
        (views.no_leader(), "No leader. The first voter whose election timeout expires", "warn"),
        (
            views.split_brain(),
            "n4 is a stale leader from term 7. It reaches 3 of 12 voters and needs 7",
            "warn",
        ),
        (views.build(views.ClusterSpec(paused=("n3",))), "Leader n3 (term 8) is paused", "warn"),
        (views.crashed_follower(), "is down. 4 of 5 voters are running: the cluster tolerates 1 more failure.", "warn"),
        (views.gray_disk(), "n3 has a stalled disk", "warn"),
        (views.one_way(), "n3 (term 8) reaches only 1 of 5 voters", "warn"),
        (views.build(views.ClusterSpec(one_way=(("n1", "n2"),))), "messages from n1 to n2 are dropped", "warn"),
        (views.healed(), "n3 is the leader in term 8", "good"),
        (
            views.healthy(),
            "Healthy: n3 is the leader in term 8. Every acknowledged write is on at least 3 disks.",
            "good",
        ),
    ],
    ids=[
        "red",
        "frozen",
        "fresh",
        "quorum lost",
        "no leader",
        "stale leader",
        "paused leader",
        "crashed follower",
        "gray disk",
        "mute leader",
        "one way",
        "healed",
        "healthy",
    ],
)
def test_highest_priority_rule_wins(view: ClusterView, said: str, style: str) -> None:
    text, loud = narrator.current_sentence(view)
    assert said in text
    assert loud == style


def test_partition_names_both_sides() -> None:
    text, _ = narrator.current_sentence(views.build(views.ClusterSpec(sides=(("n1", "n2", "n3"), ("n4", "n5")))))
    assert text == (
        "Network partition. Leader n3 (term 8) reaches 3 voters and can commit. "
        "n4 and n5 cannot elect a leader or commit."
    )


def read_after(commands: list[str]) -> str:
    lab = SimulatedLab(1)
    for command in commands:
        lab.run(command, 0.02)
    return "".join(lines(narrator.rows(lab.view, UiState(), 80, 2))).strip()


@pytest.mark.parametrize(
    ("commands", "said"),
    [
        (
            ["isolate n5", "pause n4 15s"],
            "Network partition: n5 is cut off and n4 is paused. Leader n3 (term 1) reaches 3 voters and can commit. "
            "One more failure stops all writes.",
        ),
        (["crash n3"], "starts an election. n3 is down."),
        (["crash n1", "pause n2 15s"], "one more failure stops all writes. n1 is down."),
        (["skew n1 +5s", "crash n2"], "tolerates 1 more failure. Also active: skew n1 +5s."),
        (["dup n1 10%", "drift n3 2", "isolate n5"], "commit. Also active: dup n1 10% and drift n3 2."),
        (["dup n1 10%", "drift n3 2", "skew n4 +1s", "isolate n5"], "Also active: dup, drift and skew."),
        (
            ["dup n1 10%", "drift n3 2", "skew n4 +1s", "reorder n1 10%", "isolate n5"],
            "Also active: 4 other faults.",
        ),
    ],
)
def test_sentence_accounts_for_every_fault_in_80_columns(commands: list[str], said: str) -> None:
    assert said in read_after(commands)


def test_minority_leader_cannot_commit() -> None:
    text, _ = narrator.current_sentence(views.build(views.ClusterSpec(sides=(("n3", "n1"), ("n2", "n4", "n5")))))
    assert text.startswith("Leader n3 (term 8) reaches only 2 of 5 voters and cannot commit")


@pytest.mark.parametrize("kind", [kind for kind, display in FAULT_DISPLAYS.items() if display.narration])
def test_degrading_fault_describes_its_effect(kind: str) -> None:
    text, _ = narrator.current_sentence(
        views.build(views.ClusterSpec(faults=(views.fault(4, kind, f"{kind} n1", ("n1",)),)))
    )
    assert text.startswith(f"Active fault: {display_command(kind)} n1. ")
    assert text.count(".") == 2


def test_lagging_follower_is_named_after_faults_end() -> None:
    text, style = narrator.current_sentence(views.build(views.ClusterSpec(behind={"n2": 400, "n4": 20})))
    assert "n2 is catching up: 400 entries behind leader n3" in text
    assert style == "good"


def test_lost_writes_precede_other_violations() -> None:
    lights = [e.CheckStatusChanged(1, name, "violated", f"why {name}", 3) for name in ("linearizable", "acked")]
    assert narrator.current_sentence(fold_all(views.split_brain(), lights))[0] == "Data loss: why acked"


@pytest.mark.parametrize("width", exhaustive_except([60, 80, 120, 200], [60]))
def test_narration_takes_at_most_two_rows(width: int) -> None:
    for view in (
        views.split_brain(),
        views.fifty(),
        views.three_sides(),
        views.ring_cut(),
        views.isolated_leader(),
        views.crashed_leader(),
    ):
        said = lines(narrator.rows(view, UiState(), width, 2))
        assert 1 <= len(said) <= 2
        assert all(len(line) <= width for line in said)


def test_hint_key_is_shown_only_if_allowed() -> None:
    def said(ui: UiState) -> str:
        return " ".join(lines(narrator.rows(views.crashed_follower(), ui, 120, 2)))

    assert said(UiState()).endswith("Press r to restart n5.")
    assert said(UiState(observer=True)) == f" {narrator.current_sentence(views.crashed_follower())[0]}"


def test_hung_disks_prevent_election() -> None:
    view = views.build(
        views.ClusterSpec(leader=None, lost_at_us=views.NOW - 900_000, disks={"n1": "hang", "n2": "hang", "n4": "hang"})
    )
    text, style = narrator.current_sentence(view)
    assert "only 2 of 5 voters can write their vote to disk" in text
    assert style == "bad"
    said = [text for block in why.explain_problems(view) for text, _ in block]
    assert "Votes must be persisted, but only n3 and n5 can write to disk. A quorum is 3 of 5." in said
