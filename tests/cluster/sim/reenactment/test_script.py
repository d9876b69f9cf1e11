"""A saved script has the commands of the live run, as they really happened."""

import pytest

from cluster.core.types import SECOND
from cluster.sim.reenactment.script import format_script
from cluster.sim.reenactment.search import reenact
from cluster.telemetry import events as e
from tests.cluster.sim.reenactment.live_runs import list_faults, list_leaders, play


def test_script_has_real_durations_and_the_values_after_undo():
    live = play("at 1 pause n1,n2 5s; at 2 resume n2; at 3 heal; at 4 tune threshold 3; at 5 undo")
    hashtag = e.CommandDone(9 * SECOND, "me", 1, "put tag #raft", True, "written")
    *lines, last = format_script([*live, hashtag]).splitlines()
    commands = [line.split(" ", 2)[2] for line in lines[2:]]
    assert commands == ["pause n1,n2 for 2s", "resume n2", "tune threshold 3", "tune threshold 8"]
    assert last.startswith("# Left out")
    assert reenact([*live, hashtag]).reenactment.is_faithful


@pytest.mark.exhaustive
def test_script_hits_the_leader_again_when_another_node_has_won():
    ((_, leader),) = list_leaders(play("at 1 rumor hello"))
    follower, other = (node for node in ("n1", "n2", "n3") if node != leader)
    live = play(f"at 1 pause {follower} 1s; at 3 partition {leader} | rest for 1s")
    script = format_script(live)
    assert [line.split(" ", 2)[2] for line in script.splitlines()[2:]] == [
        f"pause followers.1 for 1s  # was pause {follower} for 1s",
        f"partition leader | followers.1,followers.2 for 1s  # was partition {leader} | {follower},{other} for 1s",
    ]
    reruns = (play(script.partition("win.\n")[2], seed=seed) for seed in range(20))
    rerun = next(events for events in reruns if list_leaders(events)[0][1] != leader)
    assert len(list_leaders(rerun)) == 2
    assert list_faults(rerun)[1].text.startswith(f"cut {list_leaders(rerun)[0][1]} |")
