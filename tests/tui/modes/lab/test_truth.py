"""In every frame of a simulated run, the parts of the home screen agree with each other and with the simulator.

The claims are read from the words on the screen. The ground truth comes from the simulator's hosts and links, never
from telemetry.
"""

import re
from contextlib import suppress

import pytest
from msgspec.structs import replace

from cluster.core.types import Role
from cluster.sim.checking.run_checker import ViolationFound
from cluster.sim.setup import Setup
from cluster.sim.world import World
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.queries.quorum import current_leader
from cluster.telemetry.view import EMPTY
from tests.tui.row_text import lines
from tui.modes.lab.panes import narrator, summary_bar, why
from tui.modes.lab.panes.live.topology import LabSceneBuilder
from tui.modes.lab.panes.status import status_rows
from tui.modes.lab.summary import summarize_lab
from tui.state import UiState

pytestmark = pytest.mark.exhaustive

STEPS_PER_FRAME = 25
# These combine partitions with membership changes (0, 91, 187) or hung disks (36, 61).
QUICK_SEEDS = (0, 36, 61, 91, 187)
PAUSED_LEADER_WITHOUT_QUORUM = ("at 1 partition followers.1,followers.2 | rest for 3s", "at 2 pause leader 2s")


class Truth:
    """What the simulator knows at one step."""

    def __init__(self, world):
        self.hosts = world.hosts
        self.rafts = {name: host.replica.raft for name, host in world.hosts.items() if host.replica}
        self.running = {name for name in self.rafts if not world.hosts[name].paused}
        self.leaders = {name for name in self.running if world.hosts[name].replica.role is Role.LEADER}
        self.broken_disks = {each.node for each in world.active_faults.plan().nodes if each.disk in ("hang", "fail")}

    def reached_by(self, node):
        links = self.hosts[node].links
        return {
            peer for peer in self.running if peer == node or not (links[peer].cut or self.hosts[peer].links[node].cut)
        }

    def has_majority(self, node, among):
        """Judge by the node's own configuration, as Raft does."""
        voter_sets = self.rafts[node].state.config.voter_sets
        return all(2 * len(among.intersection(voters)) > len(voters) for voters in voter_sets)

    def can_commit(self, node):
        return node in self.leaders and self.has_majority(node, self.reached_by(node) - self.broken_disks)

    def has_connected_majority(self):
        """Accept any node's configuration, because they differ during a membership change."""
        groups = [self.reached_by(node) - self.broken_disks for node in self.running - self.broken_disks]
        return any(self.has_majority(node, group) for node, raft in self.rafts.items() if raft for group in groups)

    def can_be_elected(self, nodes):
        voters = {node for node in self.running - self.broken_disks if self.rafts[node]}
        ends = {node: (self.rafts[node].state.log.last_term, self.rafts[node].state.log.last_index) for node in voters}
        return any(
            self.has_majority(node, {peer for peer in self.reached_by(node) & voters if ends[peer] <= ends[node]})
            for node in voters.intersection(nodes)
        )


class Frame:
    """The words of the home screen."""

    def __init__(self, view):
        self.status = lines(status_rows(view, UiState(), 200))[0]
        scene = LabSceneBuilder(view, UiState()).build()
        self.sides = [(side.heading.wordings[0], {node.id for node in side.nodes}) for side in scene.sides]
        self.headings = " | ".join(heading for heading, _ in self.sides)
        self.cards = {
            node.id: " ".join([node.role.wordings[0], *(note.wordings[0] for note in node.notes)])
            for side in scene.sides
            for node in side.nodes
        }
        self.bar = lines(summary_bar.rows(view, UiState(), 300, 1))[0].split("φ")[0].strip()
        self.narration = narrator.current_sentence(view)[0]
        self.why = " ".join(text for block in why.explain_problems(view) for text, _ in block)
        self.title = summarize_lab(view)
        self.leaders = self.cards_with("★")
        self.can_write = "✓ QUORUM" in self.headings

    def cards_with(self, text):
        return {node for node, card in self.cards.items() if text in card}

    def says(self, pattern):
        return re.search(pattern, self.narration)

    def __str__(self):
        return "\n".join(map(str, (self.bar, self.headings, self.cards, self.narration, self.why)))


def check_agreement(frame):
    assert set(re.findall(r"★ (n\d+) leads", frame.bar)) == frame.leaders
    assert set(re.findall(r"leader (n\d+)", frame.title)) == frame.leaders
    assert ("no writes" not in frame.bar and bool(frame.leaders)) == frame.can_write
    assert frame.cards_with("writes/s") <= (frame.leaders if frame.can_write else set())
    assert not (frame.can_write and frame.leaders & frame.cards_with("cannot commit"))
    for heading, nodes in frame.sides:
        if "NO LEADER" in heading:
            assert not frame.leaders & nodes, "NO LEADER above a leader's card"
        elif "NO QUORUM" not in heading:
            assert frame.leaders & nodes
    if not frame.leaders:
        assert not frame.cards_with("in sync")
    is_quorum_lost = all("NO QUORUM" in heading for heading, _ in frame.sides)
    assert bool(frame.says("Quorum lost")) == ("no quorum" in frame.bar) == is_quorum_lost, (
        "the narration and the headings disagree"
    )
    if frame.says("Healthy|and can commit|tolerates|one more failure|catching up"):
        assert frame.can_write
    if frame.says("Writes are stalled|and cannot commit\\. [IW]|can be elected|No leader"):
        assert not frame.can_write
    if frame.says("No leader"):
        assert not frame.leaders
    if named := frame.says(r"[Ll]eader (n\d+)|(n\d+) is the leader"):
        assert (named[1] or named[2]) in (frame.cards_with("PAUSED") if frame.says(r"\) is paused") else frame.leaders)
    if stale := frame.says(r"(n\d+) is a stale leader"):
        assert stale[1] in frame.cards_with("◆")
    if re.search("can elect a leader|form a quorum", frame.why):
        assert not is_quorum_lost
    if "No problems" in frame.why:
        assert frame.can_write


def check_truth(frame, truth):
    assert frame.leaders | frame.cards_with("◆") == truth.leaders
    assert frame.cards_with("DOWN") == frame.cards.keys() - truth.rafts.keys()
    assert frame.cards_with("PAUSED") == truth.rafts.keys() - truth.running
    for heading, nodes in frame.sides:
        if "✓ QUORUM" in heading:
            assert all(map(truth.can_commit, frame.leaders))
        if "NO QUORUM" in heading:
            assert not truth.can_be_elected(nodes)
    if frame.says("starts? an election"):  # it can still fail, if the best-connected voters have short logs
        assert truth.has_connected_majority()
    if frame.says("elect a new leader"):
        assert truth.can_be_elected(truth.running), "no election can succeed"
    if frame.says("No leader can be elected|no other can be elected") and "hang" not in frame.bar:
        assert not truth.can_be_elected(truth.running)
    if reach := frame.says(r"(n\d+)(?: \(term \d+\)| is a stale .* It) reaches (?:only )?(\d+)"):
        # During a membership change, the nodes have different configurations.
        voter_sets = [voters for raft in truth.rafts.values() if raft for voters in raft.state.config.voter_sets]
        assert int(reach[2]) in [len(truth.reached_by(reach[1]).intersection(voters)) for voters in voter_sets]
    if term := re.search(r"(n\d+) leads term (\d+)", frame.bar):
        assert truth.rafts[term[1]].term == int(term[2])


def check_run(setup):
    """Check each frame of a run, and return the frames."""
    view = EMPTY

    def on_event(event):
        nonlocal view
        view = view if isinstance(event, HistoryLine) else fold(view, event)

    world = World(setup, on_event)
    world.begin()
    frames = []
    while world.steps < setup.steps:
        with suppress(ViolationFound):  # of the injected bug
            world.run(STEPS_PER_FRAME)
        if not view.leader_terms:
            continue
        frames.append(Frame(view))
        try:
            check_agreement(frames[-1])
            check_truth(frames[-1], Truth(world))
        except AssertionError as error:
            error.add_note(f"seed {setup.seed}, step {world.steps}:\n{frames[-1]}")
            raise
    return frames


def run_schedule(schedule, **options):
    setup = Setup(seed=1, steps=4_000, schedule=schedule, uniform_environment=True, clients=1, think_us=50_000)
    return check_run(replace(setup, **options))


def build_setup(seed):
    """Vary the cluster's size. Without check-quorum, a leader stays stale for as long as it is cut off."""
    bugs = ("check_quorum",) if seed % 3 == 0 else ()
    return Setup(
        seed=seed,
        nodes=(5, 3, 7, 4)[seed % 4],
        steps=8_000,
        injected_bugs=bugs,
        keep_going=True,
        clients=1,
        think_us=50_000,
    )


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=[] if seed in QUICK_SEEDS else pytest.mark.slow)
        for seed in sorted({*range(60), *QUICK_SEEDS})
    ],
)
def test_screen_is_true_under_random_overlapping_faults(seed):
    assert check_run(build_setup(seed))


def test_paused_leader_without_a_quorum_promises_no_election():
    frame = next(frame for frame in run_schedule(PAUSED_LEADER_WITHOUT_QUORUM) if frame.cards_with("PAUSED"))
    assert frame.narration == (
        "Quorum lost: the largest connected group has 2 of 5 voters, 3 needed. No leader can be elected."
    )


def test_false_promise_of_an_election_is_caught(monkeypatch):
    def promise_election(view):
        leader = current_leader(view)
        if leader is None or view.nodes[leader.node].process != "paused":
            return None
        return f"Leader {leader.node} (term {leader.term}) is paused. The followers elect a new leader.", "warn"

    monkeypatch.setattr(narrator, "RULES", (promise_election, *narrator.RULES))
    with pytest.raises(AssertionError, match="the narration and the headings disagree"):
        run_schedule(PAUSED_LEADER_WITHOUT_QUORUM)
    monkeypatch.setitem(globals(), "check_agreement", lambda frame: None)
    with pytest.raises(AssertionError, match="no election can succeed"):
        run_schedule(PAUSED_LEADER_WITHOUT_QUORUM)


def test_deaf_leader_leads_without_writes_and_its_whole_outage_is_reported():
    frames = run_schedule(("at 5 partition rest > leader for 9s",), election_us=(1_500_000, 3_000_000), steps=7_000)
    frame = next(frame for frame in frames if not frame.can_write)
    (leader,) = frame.leaders
    assert frame.headings == f"✗ NO WRITES  1 of 5 voters, no majority responds to {leader}"
    assert frame.bar == f"★ {leader} leads term 1, no writes: no majority responds to {leader}"
    outage = next(filter(None, (re.search(r"no working leader for ([\d.]+) s", frame.status) for frame in frames)))
    assert 3 + 1.5 - 0.5 <= float(outage[1]) <= 3 + 3  # the leader's timeout, and then that of a follower
