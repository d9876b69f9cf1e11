"""No statement on the screens is false, no two screens disagree, and planted errors fail the audit."""

import re
from collections import defaultdict

import pytest
from msgspec.structs import replace

from cluster.faults.plan import FaultPlan
from cluster.telemetry.view import FaultView
from tests.audits.screens.audit import DISAGREEMENT, Findings, audit, choose_run, format_report, judge_history
from tests.audits.screens.reading import PANES, read_screens
from tests.audits.screens.truth import record_history

pytestmark = pytest.mark.exhaustive

# The later seeds each have a rare error that was fixed: a false lag, a total loss, a skewed disk wait, a stale leader,
# a restarted observer, two with a fast clock, a pause of two nodes, and φ at the threshold.
QUICK_SEEDS = (*range(8), 35, 36, 34, 375, 222, 331, 406, 328, 350, 40_077, 50_188)
QUICK_SEEDS_WITH_PLACES = (35, 100)  # a region is isolated; a node has its own election timeout
FULL_SEEDS_WITH_PLACES = range(40_000, 40_100)
FULL_SEEDS = range(40_000, 40_300)
# A little above the shares at present, so that a screen cannot pass by being reworded.
UNJUDGED_SHARES_MAX = {"live": 0.15, "raft": 0.2, "gossip": 0.1, "faults": 0.35, "detector": 0.27}


def reword(pane, pattern, replacement):
    def read(view, rng):
        for source in read_screens(view, rng):
            yield source._replace(text=re.sub(pattern, replacement, source.text)) if source.pane == pane else source

    return read


def distort(change):
    return lambda view, rng: read_screens(change(view), rng)


def ignore_pauses(view):
    nodes = {name: replace(node, process="up") for name, node in view.nodes.items() if node.process == "paused"}
    return replace(view, nodes=view.nodes | nodes)


def keep_ended_faults(view):
    return replace(view, faults=view.faults | {past.fault.id: FaultView(past.fault) for past in view.past_faults})


def add_one(found):
    return str(int(found[0]) + 1)


# Each planted error, and the screen and the claim that must object.
PLANTED = {
    "gives the wrong term": (reword("pulse", r"(?<=leads term )\d+", add_one), "live", "leads_and_runs"),
    "counts one voter too many": (reword("narrator", r"(?<=reaches )\d", add_one), "live", "reaches"),
    "takes a paused node for running": (distort(ignore_pauses), "live", "has_state"),
    "ignores blocked links": (distort(lambda view: replace(view, plan=FaultPlan())), "live", "has_status"),
    "advises to heal an ended fault": (distort(keep_ended_faults), "raft", "can_heal"),
    "exaggerates a lag": (reword("raftnarrator", "lags by ", "lags by 1"), "raft", "lag"),
    "miscounts the rumor's holders": (reword("gossipnarrator", r"^\d(?= of)", add_one), "gossip", "count_holders"),
    "calls a cut-off peer reachable": (
        reword("wave", r"\(cut off\)", "(but reachable)"),
        "gossip",
        "are_peers_in_state",
    ),
    "delays an election": (reword("faultlist", r"(?<=\+)\d(?=\d\d ms ★)", add_one), "faults", "was_elected"),
    "adds a second to a silence": (reword("phipicture", r"(?<=silent )\d(?=\.)", add_one), "detector", "is_silent_for"),
    "calls a crash a pause": (reword("phipicture", "crashed", "only paused"), "detector", "is_peer_in_state"),
    "differs from another screen": (reword("cards", "suspects", "trusts"), DISAGREEMENT, "suspects"),
}


PLANTED_WITH_PLACES = {
    "halves the commit time": (reword("cards", "commits in ≥80", "commits in ≥40"), "commits_in"),
    "delays an acknowledgement": (reword("cards", "acks in ≥", "acks in ≥1"), "acknowledges_in"),
    "takes a spare follower for required": (reword("cards", "not needed", "in quorum"), "is_in_quorum"),
    "misstates a median": (reword("cards", r"(?<=write )\d", add_one), "has_median"),
    "prolongs a zone's outage": (reword("cards", r"(?<=no service for )\d", add_one), "is_unserved"),
}


@pytest.fixture(scope="module")
def histories_with_places():
    return {seed: record_history(choose_run(seed, with_places=True)) for seed in QUICK_SEEDS_WITH_PLACES}


@pytest.fixture(scope="module")
def findings():
    """Judge the real screens and the planted errors together, because they share each run's history."""
    found = defaultdict(Findings)
    for seed in QUICK_SEEDS:
        run = choose_run(seed)
        history = record_history(run)
        found["real"].scripts[seed] = run.branch.setup.script
        judge_history(seed, history, found["real"])
        for name, (read, _, _) in PLANTED.items():
            if not list_caught(found, name):
                judge_history(seed, history, found[name], read)
    return found


def list_caught(findings, name):
    _, screen, claim = PLANTED[name]
    errors = set(findings[name].errors) - set(findings["real"].errors)
    return [error for error in errors if (error.screen, error.claim) == (screen, claim)]


def report_on(findings, screen):
    errors = [error for error in findings.errors if error.screen == screen]
    return format_report(Findings(findings.scripts, errors, findings.judged, findings.unjudged))


@pytest.mark.parametrize("screen", [*PANES, DISAGREEMENT])
def test_screen_has_no_error(findings, screen):
    real = findings["real"]
    assert not any(error.screen == screen for error in real.errors), report_on(real, screen)


@pytest.mark.parametrize("screen", PANES)
def test_most_statements_are_judged(findings, screen):
    real = findings["real"]
    assert real.unjudged_share(screen) <= UNJUDGED_SHARES_MAX[screen], report_on(real, screen)


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(findings, name):
    assert list_caught(findings, name)


def test_screens_with_places_have_no_error(histories_with_places):
    found = Findings()
    for seed, history in histories_with_places.items():
        judge_history(seed, history, found)
    assert not found.errors
    assert found.unjudged_share("live") <= UNJUDGED_SHARES_MAX["live"]


@pytest.mark.parametrize("name", PLANTED_WITH_PLACES)
def test_planted_error_about_zones_fails_the_audit(histories_with_places, name):
    read, claim = PLANTED_WITH_PLACES[name]

    def read_cards(view, rng):
        return [next(source for source in read(view, rng) if source.pane == "cards")]

    found = Findings()
    for seed, history in histories_with_places.items():
        judge_history(seed, history, found, read_cards)
    assert claim in {error.claim for error in found.errors}


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_screens_of_100_runs_with_places_are_true():
    found = audit(FULL_SEEDS_WITH_PLACES, with_places=True)
    assert not found.errors, format_report(found)


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_screens_of_300_runs_are_true():
    found = audit(FULL_SEEDS)
    assert not found.errors, format_report(found)
