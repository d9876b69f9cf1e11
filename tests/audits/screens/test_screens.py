"""No statement on the screens is false, no two screens disagree, and planted errors fail the audit."""

import random
import re

import pytest
from msgspec.structs import replace

from cluster.faults.plan import FaultPlan
from cluster.telemetry.view import FaultView
from tests.audits.screens.audit import DISAGREEMENT, Findings, audit, choose_run, format_report, judge_sample
from tests.audits.screens.reading import PANES, read_screens
from tests.audits.screens.sample import Sample
from tests.audits.screens.truth import record_history

pytestmark = pytest.mark.exhaustive

# The later seeds each have a rare error that was fixed: a false lag, a total loss, a skewed disk wait, a stale leader,
# a restarted observer, two with a fast clock, a pause of two nodes, φ at the threshold, advice for a pause that ended
# in a partition, a clock that jumps, a suspicion just after a report, and a restart of every node.
QUICK_SEEDS = (0, 35, 36, 34, 375, 222, 331, 406, 328, 350, 40_077, 50_188, 84_031, 84_013, 85_030, 85_111)
QUICK_SEEDS_WITH_PLACES = (35, 100)  # a region is isolated; a node has its own election timeout
FULL_SEEDS_WITH_PLACES = range(40_000, 40_100)
FULL_SEEDS = range(40_000, 40_300)
UNJUDGED_SHARE_MAX = 0.08  # so that a screen cannot pass by being reworded


def reword(pane, pattern, replacement):
    """Return a function that rewords a pane, and keeps only its screen. It keeps nothing if the pattern is absent."""

    def plant(view, texts):
        screens = {each.screen for each in texts if each.pane == pane and re.search(pattern, each.text)}
        for source in (each for each in texts if each.screen in screens):
            yield source._replace(text=re.sub(pattern, replacement, source.text)) if source.pane == pane else source

    return plant


def distort(change):
    def plant(view, texts):
        changed = change(view)
        return read_screens(changed, random.Random(0)) if changed != view else ()

    return plant


def read_history(history):
    return {at_us: list(read_screens(view, random.Random(at_us))) for at_us, view in history.views.items()}


def is_caught(history, texts_by_time, plant, screen, claim):
    """Return whether the claim objects to the planted error. Another test shows that it accepts the real screens."""
    found = Findings()
    for at_us, texts in texts_by_time.items():
        judge_sample(Sample(history, at_us), plant(history.views[at_us], texts), 0, found)
        if any((error.screen, error.claim) == (screen, claim) for error in found.errors):
            return True
    return False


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
# More of them, by the claim that must object: the pane, a pattern, and its replacement.
REWORDINGS = {
    "is_moderate": ("narrator", r"acceptable-pause \d", "acceptable-pause 7"),
    "removes_suspicion": ("narrator", r"acceptable-pause \d", "acceptable-pause 0"),
    "has_cost": ("narrator", r"(?<=a crash in )\d", add_one),
    "are_all_mentioned": ("narrator", r" Also active: .*", ""),
    "is_active": ("narrator", r"Also active: \w+", "Also active: reorder"),
    "are_cut_off_from_leader": ("narrator", r"Leader (n\d)", r"\1 is cut off. Leader \1"),
    "is_no_rumor_spreading": ("pulse", r"◉ rumor \d/\d", "no rumor"),
    "has_write_rate": ("cards", r"\d+ writes/s", "90 writes/s"),
    "has_link_faults": ("cards", r"\d+% loss", "12% loss"),
    "has_skew": ("cards", r"clock \+", "clock -"),
    "has_drift": ("cards", r"clock ×", "clock ×1"),
    "has_clock_fault": ("cards", "in sync", "clock!"),
    "has_faulty_disk": ("cards", "in sync", "disk!"),
    "is_process_in_state": ("inspector", "process running", "process paused"),
    "has_role": ("inspector", "role follower", "role candidate"),
    "voted_for": ("inspector", r"voted for n\d", "has not voted"),
    "voted_for_itself": ("inspector", r"voted for n\d", "voted for itself"),
    "has_applied": ("inspector", "applied ", "applied 9"),
    "count_uncommitted": ("inspector", r"(?=1 entry not)", "9"),
    "has_election_timer": ("inspector", r"(?<=timeout in )\d", add_one),
    "is_stopped": ("inspector", "timer election.*", "timer stopped: the process is not running"),
    "is_disk_idle": ("inspector", "disk write pending", "disk idle"),
    "has_fsync_median": ("inspector", "disk idle", "disk idle, fsync 0 µs (median)"),
    "count_cleared": ("story", r"(?=\d+ suspicions cleared)", "9"),
    "was_elected_in_second": ("story", r"\+\d+ ms ★", "\n00:59 ★"),
    "stepped_down_in_second": ("story", r"\+\d+ ms ▾", "\n00:59 ▾"),
    "changed_opinions_in_second": ("story", r"\+\d+ ms φ", "\n00:59 φ"),
    "count_gaps": ("leaders", r"\d(?= gap)", add_one),
    "had_gap": ("leaders", r"(?<=o leader for )\d", add_one),
    "is_commit_held": ("progress", r"on \d nodes", "on 6 nodes"),
    "will_be_overwritten": ("raftnarrator", r"Uncommitted (entry|entries) \d+", r"Uncommitted \1 1"),
    "has_committed_entry": ("raftnarrator", r"(?<=committed entry )(\d+) \(term ", r"\1 (term 9"),
    "discarded": ("raftnarrator", r"(?<=leader of term )\d", add_one),
    "diverge_at": ("raft_logs", r"diverge at \d+", "diverge at 1"),
    "has_begun": ("faultlist", r"\d+%", "12%"),
    "was_followed_by_election": ("faultlist", "measuring…", "new leader"),
    "was_followed_by_suspicion": ("faultlist", "measuring…", "suspected"),
    "caused_no_outage": ("faultlist", r"[\d.]+ s outage", "no outage"),
    "has_peak_rate": ("faultlist", "peak ", "peak 1"),
    "count_unexplained": ("faultlist", "measuring…", "Cause unclear: 99 suspicions from +1.0 s on."),
    "has_measured_no_fault": ("faultnarrator", "No outage was seen", "No requests have been measured during a fault"),
    "convicted": ("phipicture", "SUSPECTED at ", "SUSPECTED at 1"),
    "tolerated": ("phipicture", "timeout would suspect.*", "timeout would tolerate it"),
    "kept_trusting": ("phipicture", r"(WHY n\d) SUSPECTED", r"\1 TRUSTED"),
    "reached_level": ("phipicture", r"reached 99\+", "reached 1.0"),
    "ended_ago": ("phipicture", "just now", "5 s ago"),
    "has_time_left": ("phipicture", r"(?<=timeout )\d(?=\d\d ms left)", add_one),
    "noticed_later": ("phinarrator", "noticed ", "noticed 1"),
    "noticed_sooner": ("phinarrator", " later", " sooner"),
    "measured_silence": ("phinarrator", "measured ", "measured 1"),
    "has_fewer_false_alarms": ("philearning", "alarms: timeout", "alarms: φ"),
}
SCREEN_BY_PANE = {pane: screen for screen, panes in PANES.items() for pane in panes}
PLANTED |= {claim: (reword(*change), SCREEN_BY_PANE[change[0]], claim) for claim, change in REWORDINGS.items()}


PLANTED_WITH_PLACES = {
    "halves the commit time": (reword("cards", "commits in ≥80", "commits in ≥40"), "commits_in"),
    "delays an acknowledgement": (reword("cards", "acks in ≥", "acks in ≥1"), "acknowledges_in"),
    "takes a spare follower for required": (reword("cards", "not needed", "in quorum"), "is_in_quorum"),
    "misstates a median": (reword("cards", r"(?<=write )\d", add_one), "has_median"),
    "prolongs a zone's outage": (reword("cards", r"(?<=no service for )\d", add_one), "is_unserved"),
}


def read_runs(seeds, with_places=False):
    """Return each seed's history and its texts. The real screens and the planted errors share them."""
    histories = {seed: record_history(choose_run(seed, with_places)) for seed in seeds}
    return {seed: (history, read_history(history)) for seed, history in histories.items()}


def judge_runs(runs):
    found = Findings()
    for seed, (history, texts_by_time) in runs.items():
        found.scripts[seed] = history.setup.script
        for at_us, texts in texts_by_time.items():
            judge_sample(Sample(history, at_us), texts, seed, found)
    return found


@pytest.fixture(scope="module")
def runs():
    return read_runs(QUICK_SEEDS)


@pytest.fixture(scope="module")
def runs_with_places():
    return read_runs(QUICK_SEEDS_WITH_PLACES, with_places=True)


@pytest.fixture(scope="module")
def findings(runs):
    return judge_runs(runs)


def report_on(findings, screen):
    errors = [error for error in findings.errors if error.screen == screen]
    return format_report(Findings(findings.scripts, errors, findings.judged, findings.unjudged))


@pytest.mark.parametrize("screen", [*PANES, DISAGREEMENT])
def test_screen_has_no_error(findings, screen):
    assert not any(error.screen == screen for error in findings.errors), report_on(findings, screen)


@pytest.mark.parametrize("screen", PANES)
def test_most_statements_are_judged(findings, screen):
    assert findings.unjudged_share(screen) <= UNJUDGED_SHARE_MAX, report_on(findings, screen)


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(runs, name):
    assert any(is_caught(*run, *PLANTED[name]) for run in runs.values())


def test_silence_includes_the_pause_of_an_observer_that_already_suspected_the_peer():
    """n2 is down for 2 s, and n3 is paused for half of that time."""
    runs = read_runs([126_090])
    _, texts_by_time = runs[126_090]
    narrations = [each.text for texts in texts_by_time.values() for each in texts if each.pair == ("n3", "n2")]
    assert any(text.startswith("n2 was down, and silent for 2.0 s") for text in narrations)
    assert judge_runs(runs).errors == []


def test_screens_with_places_have_no_error(runs_with_places):
    found = judge_runs(runs_with_places)
    assert not found.errors, format_report(found)
    assert found.unjudged_share("live") <= UNJUDGED_SHARE_MAX, format_report(found)


@pytest.mark.parametrize("name", PLANTED_WITH_PLACES)
def test_planted_error_about_zones_fails_the_audit(runs_with_places, name):
    plant, claim = PLANTED_WITH_PLACES[name]
    assert any(is_caught(*run, plant, "live", claim) for run in runs_with_places.values())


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
