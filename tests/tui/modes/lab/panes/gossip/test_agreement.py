"""In simulated runs with overlapping faults, every part of the screen says what the nodes really have."""

import re
from itertools import permutations
from random import Random

import pytest
from msgspec.structs import replace

from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold
from cluster.telemetry.queries import reach
from cluster.telemetry.reducers import rumours
from cluster.telemetry.view import EMPTY
from tests.tui.builders import MODES
from tests.tui.row_text import joined_text, lines
from tui.state import UiState

pytestmark = pytest.mark.exhaustive

TEXT = "tea"
SEEDS = range(12)
WORDS = {
    "cut off": "cut off by the partition",
    "down": "down",
    "paused": "paused",
    "no source": "for a paused node",
    "not yet": "not received it yet",
}


def build_setup(seed):
    rng = Random(seed)
    nodes = [f"n{number}" for number in range(1, rng.choice((3, 5, 5)) + 1)]
    script = [f"at 0.3 rumor from n1 {TEXT}"]
    for _ in range(6):
        first, second = rng.sample(nodes, 2)
        at_s = rng.uniform(0.1, 0.8)
        faults = [f"partition {first},{second} | rest", f"partition {first} > rest", f"partition {first} | {second}"]
        faults += [f"crash {first}", f"pause {first}"] * 2
        if first != "n1" or at_s > 0.3:  # the origin must be running
            script.append(f"at {at_s:.3f} {rng.choice(faults)} for {rng.randrange(100, 700)}ms")
    text = "\n".join([*sorted(script), "at 1.8 heal"])
    compiled = compile_script(text, "script", tuple(nodes))
    return Setup(seed=seed, nodes=len(nodes), fault_kinds=(), steps=1, clients=1, think_us=500_000, script=compiled)


def list_frames(seed):
    """Yield the view, the simulated hosts, each node's latest sender, and the cut links, after each relevant step."""
    events = []
    run = SteppedRun(build_setup(seed), events.append)
    view, senders, cuts = EMPTY, {}, set()
    while not run.is_finished:
        run.advance(1)
        has_changed = False
        for event in filter(lambda each: isinstance(each, e.Event), events):
            view = fold(view, event)
            has_changed |= isinstance(event, e.RumourLearned | e.ProcessChanged | e.FaultPlanChanged)
            if isinstance(event, e.RumourLearned):
                senders[event.node] = event.sender
            elif isinstance(event, e.FaultPlanChanged):
                cuts = {frozenset((link.source, link.target)) for link in event.plan.links if link.cut}
        events.clear()
        if senders and has_changed:
            yield view, run.world.hosts, senders, cuts


def find_truth(hosts, cuts):
    """Return the nodes whose memory has the rumor, and why each other node lacks it."""
    alive = {node for node, host in hosts.items() if host.replica}
    running = {node for node in alive if not hosts[node].paused}
    holders = {node for node in alive if TEXT in hosts[node].replica.gossip.keys_of("n1").values()}

    def flood(sources):
        reached = set(sources)
        for _ in hosts:
            relays = set(sources) | reached & running
            reached |= {b for a, b in permutations(hosts, 2) if a in relays and {a, b} not in cuts}
        return reached

    def explain(node):
        if node not in running:
            return "paused" if node in alive else "down"
        if holders and node not in flood(holders):
            return "cut off"
        return "not yet" if node in flood(holders & running) else "no source"

    return holders, {node: explain(node) for node in hosts if node not in holders}


def read_tree(rows):
    """Return each holder's sender, by following the drawn arrows backwards."""
    senders = {}
    for y, row in enumerate(rows):
        for tile in re.finditer(r"[◉‖] (n\d)(?! paused)", row):
            if (arrowhead := row.rfind("▶", 0, tile.start())) < 0:
                senders[tile[1]] = tile[1]
                continue
            x = arrowhead - 1
            fork = {y}
            for step, joints in ((-1, "┃┗┛┻┣┫╋"), (1, "┃┏┓┳┣┫╋")):
                end = y
                while rows[end][x] in joints:
                    end += step
                    fork.add(end)
            (sender_y,) = (each for each in fork if rows[each][x] in "━┓┛┳┻┫╋")
            senders[tile[1]] = re.findall(r"n\d", rows[sender_y][:x])[-1]
    return senders


def check_frame(view, hosts, senders, cuts):
    """Return the situations that the frame shows."""
    pane = {
        name: MODES.load_renderer(name)(view, UiState(), 120, height)
        for name, height in (("wave", 24), ("pulse", 1), ("topology", 16), ("gossipnarrator", 2), ("story", 60))
    }
    picture, bar, cards = lines(pane["wave"]), joined_text(pane["pulse"]), lines(pane["topology"])
    sentence = " ".join(joined_text(pane["gossipnarrator"]).split())
    tree = picture[1 : next(y for y, row in enumerate(picture) if "SPREAD" in row)]
    holders, missing = find_truth(hosts, cuts)
    drawn_missing = dict(re.findall(rf"(n\d) ({'|'.join(WORDS)})", "\n".join(tree)))
    (card_row,) = [row for row in cards if "◉" in row or "○ no" in row] or [""]
    if "withdrawn" in bar:
        assert hosts["n1"].epoch > 1
        assert "n1" not in holders
        assert (read_tree(tree), drawn_missing, card_row) == ({}, {}, "")
        assert "n1 restarted with an empty one" in sentence
        return {"withdrawn"}
    total = f"{len(holders)} of {len(hosts)}"
    assert re.search(rf"rumor.* {total}", bar)
    assert any(row.endswith(f" {total}") for row in picture)
    assert read_tree(tree) == {node: senders[node] for node in holders}
    assert drawn_missing == missing
    names = next(found for row in cards[1:] if len(found := re.findall(r"\b(n\d)(?: term| t\d|  )", row)) == len(hosts))
    assert dict(zip(names, re.findall("[◉○]", card_row), strict=True)) == {n: "○◉"[n in holders] for n in hosts}
    for listed in re.findall(r"○ (.*) lacks? it", joined_text(pane["story"])):
        assert set(re.findall(r"n\d", listed)) <= missing.keys()
    check_sentence(sentence, holders, missing)
    return {*missing.values(), *(["relearned"] if "got it again" in sentence else [])}


def check_sentence(sentence, holders, missing):
    if not holders or not missing:
        assert sentence.startswith(f"All {len(holders)} nodes have" if holders else "The rumor is lost")
        return
    assert sentence.startswith(f"{len(holders)} of {len(holders) + len(missing)} nodes")
    clauses = sentence.partition(": ")[2].partition(".")[0].split("; ")
    assert len(clauses) == len(set(missing.values()))
    for reason in missing.values():
        nodes = sorted(node for node in missing if missing[node] == reason)
        (clause,) = (each for each in clauses if re.search(rf"(?<!for a) {WORDS[reason]}", each))
        assert re.findall(r"n\d", clause) == nodes or clause.startswith(f"{len(nodes)} ")


def check_runs():
    return {shown for seed in SEEDS for frame in list_frames(seed) for shown in check_frame(*frame)}


def test_tree_bar_cards_and_sentence_agree_with_the_nodes():
    assert check_runs() == {*WORDS, "withdrawn", "relearned"}


def ignore_late_receipts(view, event, with_receipt=rumours.with_receipt):
    view = with_receipt(view, event)
    return replace(view, rumours=tuple(replace(each, learned_late=()) for each in view.rumours))


@pytest.mark.parametrize(
    ("module", "name", "bug"),
    [
        (rumours, "with_receipt", ignore_late_receipts),
        (rumours, "with_crash", lambda view, node, at_us: view),
        (reach, "_find_separated", lambda view, nodes, sources: frozenset()),
    ],
    ids=["restarted node is not counted", "crash keeps the rumor", "partition is ignored"],
)
def test_planted_bug_is_caught(monkeypatch, module, name, bug):
    monkeypatch.setattr(module, name, bug)
    with pytest.raises(AssertionError):
        check_runs()
