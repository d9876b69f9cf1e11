"""Declares the screenshots that `faultline screenshots` generates, and the cluster runs from which they are taken.

Every `size` is a terminal size in (columns, rows), and `keys` are pressed before the capture.

The scripts of the runs have the syntax of `faultline live --script`. They refer to Raft voters by role, as in
`followers.1` (the first follower), because the leader differs between runs. They refer to non-voters by name.
"""

from typing import NamedTuple

from cluster.core.types import SECOND, Micros
from tui.tools.screenshots import conditions
from tui.tools.screenshots.conditions import Condition
from tui.tools.screenshots.terminal_recording import SCRIPT_FILE, Cue, TerminalShot

MEDIUM = (120, 36)
SMALL = (80, 24)
LARGE = (200, 50)


class LabRun(NamedTuple):
    """A lab that runs `script` and is recorded for `duration_s`. Several screenshots can share the recording."""

    name: str
    node_count: int
    voter_count: int
    duration_s: int
    script: str = ""


class LabShot(NamedTuple):
    """A screenshot of the dashboard, taken from the recording of a `LabRun`.

    Attributes:
        run_name: The name of the `LabRun`.
        condition: The state of the cluster to wait for.
        delay_us: The delay between the condition first holding and the capture.
        keys: The keys to press before the capture.
        labels: Regular expressions for the parts of the screen that get a number.
    """

    name: str
    run_name: str
    size: tuple[int, int]
    condition: Condition
    delay_us: Micros = 0
    keys: tuple[str, ...] = ()
    labels: tuple[str, ...] = ()


RUNS = (
    LabRun("calm", 5, 5, 14, "at 1 workload 80"),
    LabRun("pause", 5, 5, 11, "at 6 pause followers.1 3s"),
    LabRun("rumor", 5, 5, 14, "at 7 cut leader,followers.1 | rest\nat 9 rumor from leader deploy"),
    LabRun("cut", 5, 5, 14, "at 1 workload 120\nat 8 cut leader,followers.1 | rest for 6s\nat 8 pause followers.1 5s"),
    LabRun(
        "faults",
        12,
        7,
        16,
        "at 1 workload 60\n"
        "at 2 pause followers.2 2s\n"
        "at 3 slow leader>followers.1 60ms for 2s\n"
        "at 7 disk followers.3 slow 40ms for 9s\n"
        "at 7.2 loss followers.4 10% for 8s\n"
        "at 8 cut leader,followers.1,followers.2,followers.3,n8,n9,n10 | rest for 7s\n"
        "at 8.1 crash n12\n"
        "at 9 rumour the bridge is out",
    ),
    LabRun(
        "crowd",
        50,
        5,
        18,
        "at 1 workload 120\n"
        "at 6 rumour the bridge is out\n"
        "at 7 cut leader,followers.1,n10,n11,n12,n13,n14,n15,n16,n17,n18,n19,n20 | rest for 10s\n"
        "at 7.1 pause n30,n31 9s\n"
        "at 7.2 crash n40",
    ),
)

# The parts of the home screen, from top to bottom.
_PARTS = (
    r"\d nodes",
    r"★ n\d leads term \d+",
    "✓ QUORUM[^─]*(?= ─)",
    "★ LEADER",
    "◉ origin",
    r"SUSPECTED BY|SUSP\. BY",
    "EVENTS[^─]*(?= ─)",
    "METRICS",
    r"\S(?=\s+target n\d)",
    r"target n\d.*\S",
)

SHOTS = (
    LabShot("healthy", "calm", MEDIUM, conditions.is_healthy),
    LabShot("cut", "cut", MEDIUM, conditions.has_failed_over, SECOND),
    LabShot("parts", "rumor", MEDIUM, conditions.rumour_stopped_by_partition, SECOND, labels=_PARTS),
    LabShot("raft", "cut", MEDIUM, conditions.has_conflicting_entries, SECOND // 2, ("2",)),
    LabShot("gossip", "faults", MEDIUM, conditions.rumour_stopped_by_partition, SECOND // 2, ("3",)),
    LabShot("faults", "faults", MEDIUM, conditions.has_many_faults, SECOND, ("6",)),
    LabShot("phi", "pause", MEDIUM, conditions.fault_has_ended, SECOND, ("7",)),
    LabShot("small", "cut", SMALL, conditions.has_failed_over, SECOND),
    LabShot("large", "crowd", LARGE, conditions.has_detected_partition, SECOND // 2),
)


class IncidentShot(NamedTuple):
    """A screenshot of the incident named `slug`.

    The incident's buggy and fixed variants run with the same seed. The screen is captured once both have a verdict.
    """

    name: str
    slug: str
    size: tuple[int, int]
    seed: int
    screen: str = "run"
    keys: tuple[str, ...] = ()


INCIDENT_SHOTS = (IncidentShot("incident", "stale-lock-holder", MEDIUM, 7),)

_HAS_LEADER = r"(?s)★ LEADER.*q Quit"
# The texts at which the speaker presses `n`, up to the lesson, which shows both runs.
_DEMO_STOPS = ("the broken run", "fixes · this run has finished", "the fixed run", "lesson · this run has finished")
# The texts at which the speaker presses `n`, up to the step in which n5 is rejected.
_FIGURE_8_STOPS = ("‖ end", "find out", r"\(b\) ", "n1 leads term 4", "#2(.*x=2){3}", "find out", r"\(c\) ")
# The README's steps: pause the leader, and ask why it was suspected.
_ASK_WHY = (
    Cue(r"(?s)5 of 5.*Healthy.*q Quit", 2, ":pause leader 2s\r"),
    Cue(r"φ n\d suspected"),
    Cue("no suspects", 1, "W"),
    Cue(r"suspected n\d because", 0.5),
)
_DOWN = "\x1b[B"

TERMINAL_SHOTS = (
    TerminalShot("why", "live", _ASK_WHY, size=(100, 30)),
    TerminalShot(
        "what-if",
        "live",
        (
            *_ASK_WHY,
            Cue(keys="I"),
            Cue("with a pause of 100 ms", 0.5, _DOWN + "\r"),
            Cue("RERUNS EACH", 0.5),
        ),
        size=(100, 22),
    ),
    TerminalShot(
        "zones",
        "live --zones three-regions",
        (Cue(_HAS_LEADER, 2, ":transfer us\r"), Cue("q Quit", 12)),  # until the clients' medians follow the transfer
        size=(100, 26),
    ),
    TerminalShot("menu", "menu", (Cue(r"1 of \d+", 3),)),
    TerminalShot("drill", "drill stale-lock-holder --seed 7", (Cue("PAGE", 1),)),
    TerminalShot("server-drill", "drill postgres --cause bad_release --seed 1", (Cue("PAGE", 3),)),
    TerminalShot("server-failure", "sim redis", (Cue("verdict +VIOLATION", 1),), size=(100, 17)),
    TerminalShot(
        "demo",
        "demo --only stale-lock-holder",
        (*(Cue(text, 1, "n") for text in _DEMO_STOPS), Cue(r"The fix \(", 1)),
        size=(120, 32),
    ),
    TerminalShot(
        "talk",
        "talk raft-safety --at 3",
        (*(Cue(text, keys="n") for text in _FIGURE_8_STOPS), Cue("n4 rejects n5", 0.4)),
    ),
    TerminalShot(
        "debug",
        "debug 4 --calm",
        (
            Cue("q Quit", 1, ":to 1s\r"),
            Cue("1.0000 s", 0.5, ":partition leader,followers.1 | rest\r"),
            Cue("branch b", 1, ":to role leader\r"),
            Cue("n1 is a stale leader", 0.5, "w"),
            Cue("became leader", 0.5),
        ),
    ),
    TerminalShot(
        "replay",
        "replay run.flt",
        (Cue("q Quit", 1, "nnnn"), Cue("5 of 6", 0.5)),
        script="at 1 pause leader 2s\nat 4 partition leader,followers.1 | rest for 3s",
        prepare=f"live --headless --script {SCRIPT_FILE} --record run.flt",
    ),
    TerminalShot(
        "own",
        "own nodes/gossip.py -w broadcast",
        (Cue("q Quit", 4, "p"), Cue("enter", 0, "\r"), Cue(r"(?s)reached [123] of 5.*dropped: \d{3}")),
        prepare="examples nodes",
    ),
    TerminalShot(
        "own-state",
        "own nodes/raft.py",
        (Cue(_HAS_LEADER, 2, "p"), Cue("enter", 0, "\r"), Cue("Stale leader", 1, "2"), Cue("RAFT LOGS", 1)),
        prepare="examples nodes",
    ),
    TerminalShot(
        "consul",
        "own lab/consul.toml",
        (Cue(_HAS_LEADER, 8, "p"), Cue("enter", 0, "\r"), Cue("(?s)★ LEADER.*(says failed.*){4}", 1.5)),
        prepare="examples lab",
    ),
)

# Commands choose the nodes by role. With the first leader cut off and the second one paused, three voters remain.
ANIMATION = TerminalShot(
    "live",
    "live -n 5",
    (
        Cue(r"(?s)5 of 5.*data safe.*\d\d writes/s.*Healthy.*q Quit", 3, caption="Five real processes run Raft"),
        Cue(keys=":partition leader | rest", caption="1. Partition the leader"),
        Cue(r"leader \| rest", 1.2, "\r"),
        Cue(r"(?s)φ n\d suspected.*★ LEADER", 4, caption="1. Partition the leader: the majority elects a new one"),
        Cue(keys=":pause leader for 30s", caption="2. Pause the new leader"),
        Cue("leader for 30s", 1.2, "\r"),
        Cue(r"(?s)φ n\d n\d suspected.*★ LEADER", 4, caption="2. Pause the new leader: three of five can still write"),
        Cue(keys=":rumor from leader hello", caption="3. Start a rumor"),
        Cue("leader hello", 1.2, "\r"),
        Cue("reached 3 of 5", 4, caption="3. Start a rumor: gossip reaches only those three"),
        Cue(keys="H", caption="4. Heal"),
        Cue("no suspects.*5 of 5.*data safe", 3, caption="4. Heal: every node catches up, and the data is safe"),
    ),
    size=(100, 30),  # as wide as a README's column, so that a browser does not shrink the text
)
