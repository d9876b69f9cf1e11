"""No acknowledged write is lost across membership changes, snapshots, leader transfers, crashes and pauses."""

import json
import random
from pathlib import Path

import pytest

from tests.e2e import cli_process

pytestmark = pytest.mark.processes

# Take a snapshot every 200 entries. The setting applies after a restart.
OPENING = (
    "at 0 set snapshot_every 200",
    "at 0 set snapshot_trailing 50",
    "at 0.2 crash n1,n2",
    "at 0.8 restart all",
    "at 1.2 crash n3",
    "at 1.8 restart all",
    "at 2.2 crash n4,n5",
    "at 2.9 restart all",
)
ACTIONS = (
    "add n6",
    "remove n2",
    "replace n3 n7",
    "add n2",
    "transfer followers.1",
    "transfer followers.2",
    "pause leader 800ms",
    "pause followers.1 700ms",
    "crash leader",
    "crash followers.1",
    "crash leader",
    "cut leader | rest for 1s",
)
INTERVAL_S = 1.6


def script(seed: int) -> tuple[str, float]:
    """Return a script of all actions in seeded order, with a restart after each crash, and its duration in seconds."""
    actions = list(ACTIONS)
    random.Random(seed).shuffle(actions)
    lines = list(OPENING)
    at_s = 4.0
    for action in actions:
        lines.append(f"at {at_s:.1f} {action}")
        if action.startswith("crash"):
            lines.append(f"at {at_s + INTERVAL_S / 2:.1f} restart all")
        at_s += INTERVAL_S
    return "\n".join(lines), at_s + 2


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_no_acked_write_is_lost_and_history_is_linearizable(runtime: Path, seed: int) -> None:
    lines, for_s = script(seed)
    options = ("-n", "5", "--rate", "300", "--seed", str(seed + 1), "--for", f"{for_s:g}s", "--json", "--script", "-")
    done = cli_process.faultline(runtime, "live", "--headless", *options, stdin=lines.encode(), within_s=90.0)
    report = json.loads(done.stdout)
    assert report["acked"] > 500, "the cluster was under load"
    assert len(report["leaders"]) > 3, "leaders changed"
    assert (report["acked_lost"], report["linearizable"], report["invariants"]["violations"]) == (0, True, [])
    assert report["clean_exit"]
