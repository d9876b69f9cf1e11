"""Warnings about a command's consequences, computed from node state, voters and connectivity."""

import msgspec
import pytest

from cluster.commands.grammar import parse
from cluster.commands.loss_warnings import predict_loss_warning
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError

FIVE = Roster(nodes=("n1", "n2", "n3", "n4", "n5"), voters=("n1", "n2", "n3", "n4", "n5"), leader="n3")
SEVEN = msgspec.structs.replace(FIVE, nodes=(*FIVE.nodes, "n6", "n7"))
FIFTY = Roster(nodes=tuple(f"n{n}" for n in range(1, 51)), voters=tuple(f"n{n}" for n in range(1, 51)), leader="n7")


def _lost(after: int, voters: int = 5, needed: int = 3, back: str = "the fault ends") -> str:
    return (
        f"Quorum will be lost: at most {after} of {voters} voters will stay connected, and {needed} are needed. "
        f"No write can commit until {back}."
    )


def _unstored(after: int, back: str = "the fault ends") -> str:
    count = f"Only {after} of" if after else "None of the"
    return f"{count} 5 voters will be able to write to disk, and 3 are needed. No write can commit until {back}."


@pytest.mark.parametrize(
    ("roster", "asked", "sentence"),
    [
        (FIVE, "crash minority", None),
        (FIVE, "crash majority", _lost(2, back="enough nodes restart")),
        (FIVE, "pause n1 n2 n3", _lost(2)),
        (FIVE, "pause n1 n2", None),
        (FIVE, "disk n1,n2,n4 hang", _unstored(2)),
        (FIVE, "disk n1,n2,n4 slow 1s", None),
        (FIVE, "disk all fail", _unstored(0)),
        (
            FIVE,
            "pause all",
            "Quorum will be lost: no voters will be available, and 3 are needed. "
            "No write can commit until the fault ends.",
        ),
        (FIVE, "cut minority | rest", None),
        (FIVE, "cut n1 n2 | n3 n4 | n5", _lost(2)),
        (FIVE, "cut ring", None),  # each keeps its own majority
        (FIVE, "cut bridge", None),
        (FIVE, "isolate leader", None),
        (FIVE, "isolate majority", _lost(2)),
        (FIVE, "cut n1 n2 > n3 n4 n5", None),  # the three still reach each other
        (FIVE, "cut n1 > n3,n4 ", None),
        (FIVE, "loss all 100%", _lost(1)),
        (FIVE, "loss all 99%", None),
        (FIVE, "slow all 1h", None),
        (FIVE, "freeze", None),
        (FIVE, "heal", None),
        (FIVE, "undo", None),
        (FIVE, "transfer n1", None),
        (FIVE, "add n6", None),
        (FIVE, "remove n1 n2", None),
        (SEVEN, "crash n6 n7", None),  # they are not voters
        (SEVEN, "cut n1 n2 n6 n7 | n3 n4 n5", None),
        (FIFTY, "crash minority", None),
        (FIFTY, "crash minority n45", _lost(25, 50, 26, "enough nodes restart")),
    ],
    ids=lambda value: value[:24] if isinstance(value, str) else "",
)
def test_quorum_loss_is_predicted(roster: Roster, asked: str, sentence: str | None) -> None:
    assert predict_loss_warning(parse(asked), roster) == sentence


def test_existing_faults_are_taken_into_account() -> None:
    two_down = msgspec.structs.replace(FIVE, down=("n1",), paused=("n2",))
    assert predict_loss_warning(parse("crash n3"), two_down) == _lost(2, back="enough nodes restart")
    two_hang = msgspec.structs.replace(FIVE, diskless=("n1", "n2"))
    assert predict_loss_warning(parse("disk n4 hang"), two_hang) == _unstored(2)
    assert predict_loss_warning(parse("crash n4"), two_hang) == _unstored(2, back="enough nodes restart")
    assert predict_loss_warning(parse("disk n1 fail"), two_hang) is None
    cut_off = tuple((a, b) for a in ("n1", "n2") for b in ("n3", "n4", "n5"))
    assert predict_loss_warning(parse("crash n3"), msgspec.structs.replace(FIVE, severed=cut_off)) == _lost(
        2, back="enough nodes restart"
    )


def test_membership_needs_a_quorum_without_the_removed_nodes() -> None:
    two_down = msgspec.structs.replace(FIVE, down=("n1",), paused=("n2",))
    assert predict_loss_warning(parse("remove n1 n2"), two_down) is None
    assert predict_loss_warning(parse("remove n5"), two_down) == (
        "Quorum will be lost (remaining voters: 4, running: 2, needed: 3)."
    )


def test_no_warning_if_the_quorum_is_already_lost() -> None:
    three_down = msgspec.structs.replace(FIVE, down=("n1", "n2", "n3"), leader=None)
    assert predict_loss_warning(parse("crash n4"), three_down) is None


@pytest.mark.parametrize(
    ("asked", "part"),
    [
        ("wipe n1", "Erases the log, term and vote of n1. After a restart, the node may vote twice in one term"),
        ("wipe n1 n2", "Erases the logs, terms and votes of n1, n2. After a restart, a node may vote twice"),
        ("wipe n1 n2 n4", "Erases the disks of n1, n2, n4, a quorum (3 of 5 voters). Acknowledged writes will be lost"),
        ("wipe n6", "Erases the disk of n6. This cannot be undone."),
        ("wipe n6 n7", "Erases the disks of n6, n7. This cannot be undone."),
        ("reset", "Deletes all data on every node"),
    ],
)
def test_data_loss_is_described(asked: str, part: str) -> None:
    sentence = predict_loss_warning(parse(asked), SEVEN)
    assert sentence is not None
    assert sentence.startswith(part)
    assert sentence.endswith("cannot be undone.")


def test_unresolvable_command_has_no_consequence() -> None:
    with pytest.raises(UsageError, match="there is no leader"):
        predict_loss_warning(parse("crash leader"), msgspec.structs.replace(FIVE, leader=None))
