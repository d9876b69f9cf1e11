"""Nearly all conclusions of `why` pass the audit, and planted errors fail it."""

import re
from collections import defaultdict
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.debugger import blockers
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.raft import outages
from cluster.sim.branches.branch import Branch
from cluster.sim.setup import Setup
from cluster.telemetry.events import FaultBegan
from tests.audits.runs import GeneratedRun, generate_run
from tests.audits.why import live
from tests.audits.why.audit import ask, audit, format_report, judge_run
from tests.audits.why.clauses import find_false_clauses
from tests.audits.why.events import KINDS, Event, list_events
from tests.audits.why.experiments import Experiments
from tests.audits.why.omissions import find_omissions

pytestmark = pytest.mark.exhaustive

RIGHT_SHARE_MIN = 0.97
QUICK_SEEDS = range(16)
PLACES_SEEDS = (2, 5)
CAUGHT_ENOUGH = 4  # more than the audit of the quick seeds allows, so a planted error need not be tried further
FULL_SEEDS = range(30_000, 30_750)  # no explanation was fixed against these
CALM = {"nodes": 3, "clients": 1, "think_us": 20 * MS, "uniform_environment": True}
RECORDING = Path(__file__).parents[2] / "released" / "39103c26" / "recording-1-messages.flt"


def name_every_fault(run, event):
    answer = ask(run, event)
    faults = [number for number, start in run.faults.items() if start.step <= answer.step]
    return replace(answer, faults=tuple(faults))


def name_no_fault(run, event):
    return replace(ask(run, event), faults=())


def reword(pattern, replacement):
    def ask_and_reword(run, event):
        answer = ask(run, event)
        return replace(answer, conclusion=re.sub(pattern, replacement, answer.conclusion))

    return ask_and_reword


def patch(owner, name, value):
    def ask_with_bug(run, event):
        with pytest.MonkeyPatch.context() as patcher:
            patcher.setattr(owner, name, value)
            return ask(run, event)

    return ask_with_bug


# Each planted error, and the complaint that it must cause.
PLANTED = {
    "names every fault": (name_every_fault, "which is innocent"),
    "names no fault": (name_no_fault, "which is needed"),
    "ignores clocks": (patch(Conditions, "list_clock_gains", lambda self, node: []), "which is needed"),
    "keeps too few faults": (patch(blockers, "_SHARE_MIN", 1.1), "which is needed"),
    "gives the node's own reading": (reword(r" by its clock, but really for \d+ ms", ""), "false clause"),
    "mistakes a pause for a crash": (reword("paused", "down"), "false clause"),
    "adds 100 ms to a silence": (reword(r"(?<=silent for )\d", lambda digit: str(int(digit[0]) + 1)), "false clause"),
    "adds words without a check": (reword(r"\.$", ", as usual."), "unchecked words: as usual"),
    "hides why a campaign fails": (reword(r" n\d has not been elected.*", ""), "is not elected"),
    "miscounts copies": (reword(r"(?<=on disk at )\d", lambda digit: str(int(digit[0]) + 1)), "false clause"),
    "invents a rival": (reword(r"timed out first", "timed out first; n9 lost because it was late"), "false clause"),
}


@pytest.fixture(scope="module")
def judgements():
    """Judge the real answers and the planted ones about each run together, because they share its reruns."""
    found = defaultdict(list)
    for seed in QUICK_SEEDS:
        run = generate_run(seed)
        real = list(judge_run(run))
        found["real"] += real
        for name, (ask_wrongly, complaint) in PLANTED.items():
            if len(found[name]) < CAUGHT_ENOUGH:
                for planted, original in zip(judge_run(run, ask_wrongly), real, strict=True):
                    if not original.errors and any(complaint in error for error in planted.errors):
                        found[name].append(planted)
    return found


def right_share(judgements):
    return sum(not judgement.errors for judgement in judgements) / len(judgements)


def test_conclusions_are_right(judgements):
    real = judgements["real"]
    assert {judgement.event.kind for judgement in real} == set(KINDS)
    assert right_share(real) >= RIGHT_SHARE_MIN, format_report(real)
    assert [error for judgement in real for error in judgement.errors if not error.startswith(("omits", "names"))] == []


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(judgements, name):
    assert len(judgements[name]) > (1 - RIGHT_SHARE_MIN) * len(judgements["real"])


def test_conclusions_about_zones_and_settings_are_right():
    found = audit(PLACES_SEEDS, with_places=True)
    assert any("'set " in judgement.conclusion for judgement in found)
    assert any("round trip" in judgement.conclusion for judgement in found)
    assert right_share(found) == 1, format_report(found)


def test_campaign_that_began_before_an_election_is_not_blamed_on_the_winner():
    """n3 times out while the votes for n1 are still crossing the regions."""
    run = generate_run(82_030, with_places=True)
    [step_down] = [event for event in list_events(run, run.rerun(run.faults), "step-down") if event.at_us < 4 * SECOND]
    answer = ask(run, step_down)
    assert answer.conclusion.endswith(
        "n3 had started its own election before n1 won. "
        "The previous leader was lost because n4 was down (fault #1) and silent for 1.1 s."
    )
    assert find_false_clauses(run, answer) == []
    blame_voter = reword("n3 had started", "n2 had started")
    errors = find_false_clauses(run, blame_voter(run, step_down))
    assert errors == ["false clause: n2 had started its own election before n1 won"]


def test_fault_that_only_moved_the_leader_into_a_zone_is_not_needed():
    """n3 crashes, n2 is elected, and then a partition cuts off n2's zone."""
    run = generate_run(89_053, with_places=True)
    step_down = list_events(run, run.rerun(run.faults), "step-down")[0]
    experiments = Experiments(run, step_down, step_down.step)
    assert experiments.find_errors({2}, set()) == []


def judge_uncommitted_entry(seed, ask=ask):
    return next(each for each in judge_run(generate_run(seed), ask) if each.event.kind == "uncommitted")


def test_each_network_fault_is_named_with_its_own_links():
    """A ring separates the leader n1 from n3 and n4, and the link from n2 loses packets."""
    clauses = "blocked n1's traffic with n3 and n4, and packet loss (fault #3) dropped n1's traffic with n2."
    assert judge_uncommitted_entry(70_051).conclusion.endswith(clauses)


def test_link_that_a_fault_does_not_affect_fails_the_audit():
    """The first fault isolates only n3."""
    blame_partition = reword(r"packet loss \(fault #2\) dropped", "a partition (fault #1) blocked")
    errors = judge_uncommitted_entry(70_085, blame_partition).errors
    assert "false clause: (fault #1) blocked n2's traffic with n1 and n3" in errors


@pytest.mark.parametrize(
    ("seed", "with_places", "kind", "cause"),
    [
        (2_122, False, "step-down", "a partition (fault #3) blocked n2's traffic"),
        (2_392, False, "campaign", "n1 has not been elected: the disks of n2 and n3 hung (fault #1)"),
        (2_581, False, "no writes", "no node with a recent enough log could reach a majority"),
        (82_003, True, "election", "n2 was down (fault #1)"),
        (82_037, True, "candidacy", "packet loss (fault #3) dropped n1's traffic"),
        (82_131, True, "suspicion", "a slow link (fault #2) delayed"),
        (83_144, True, "violation", "n1, n2 and n5 were down (fault #1)"),
        (
            85_236,
            False,
            "violation",
            "only after a long wait. Leader n1 had to wait for a majority to store entry 31: a throttled link",
        ),
        (85_236, False, "suspicion", "n1 was paused (fault #3)"),
        (89_025, True, "no leader", "n5's disk hung (fault #3)"),
        (89_056, True, "uncommitted", "with n3 and n4, and the round trip to n5 in ap takes 150 ms"),
        (84_027, False, "uncommitted", "n3's disk failed (fault #2)"),
        (84_044, False, "step-down", "n2 had been elected during that fault, because n3 "),
    ],
)
def test_rare_cause_is_named(seed, with_places, kind, cause):
    run = generate_run(seed, with_places=with_places)
    events = [event for event in list_events(run, run.rerun(run.faults), kind) if event.at_us > SECOND]
    answers = [ask(run, event) for event in events]
    assert any(cause in answer.conclusion for answer in answers)
    assert [error for answer in answers for error in find_false_clauses(run, answer)] == []


def generate_scripted_run(*script, until_us, **options):
    setup = Setup(steps=until_us // 100, fault_kinds=(), script=script, **options)
    branch = Branch("a", setup)
    branch.step_at(until_us)
    starts = [record for record in branch.trace.events if isinstance(record.event, FaultBegan)]
    return GeneratedRun(branch, {record.event.id: record for record in starts}, until_us)


def test_split_vote_in_which_a_candidate_had_a_majority_fails_the_audit():
    run = generate_scripted_run("at 1 crash leader for 3s", until_us=2 * SECOND, seed=37, clients=1)
    election = list_events(run, run.rerun(run.faults), "election")[-1]
    assert find_false_clauses(run, ask(run, election)) == []
    call_it_split = reword(r"n1 had a majority.*", "n1 and n2 split the vote in term 2.")
    errors = find_false_clauses(run, call_it_split(run, election))
    assert errors == ["false clause: n1 and n2 split the vote in term 2"]


def test_fault_that_is_left_out_of_a_missing_majority_fails_the_audit():
    run = generate_scripted_run("at 0.5 pause n1 7s", "at 1 crash n3", until_us=2 * SECOND, seed=1, **CALM)
    outage = Event("no leader", run.faults[2].event.at_us + 100 * MS, "no leader")
    answer = ask(run, outage)
    assert find_omissions(run, outage, answer) == []
    errors = find_omissions(run, outage, replace(answer, faults=(2,)))
    assert errors == ["leaves out a fault that keeps a majority from forming"]


def test_rejected_candidate_that_is_said_to_ask_for_votes_fails_the_audit():
    script = ("at 1 isolate followers.1 for 2s", "at 3 crash leader for 4s")
    run = generate_scripted_run(*script, until_us=4 * SECOND, seed=4, **CALM)
    outage = Event("no leader", 3_300 * MS, "no leader")
    assert find_omissions(run, outage, ask(run, outage)) == []
    hide_rejection = reword(r"n3 rejected.*", "n2 is asking for votes.")
    errors = find_omissions(run, outage, hide_rejection(run, outage))
    assert errors == ["leaves out that n2 has been rejected, and cannot win"]


def test_conclusions_about_a_live_recording_are_right():
    found = live.audit([live.load_run(RECORDING)])
    assert {"election", "no leader", "no writes"} <= {judgement.event.kind for judgement in found}
    assert right_share(found) == 1, format_report(found)


def test_shutdown_that_is_blamed_for_an_outage_fails_the_audit():
    blame_shutdown = patch(outages, "_exclude_shutdown", lambda trace, step, at_us: (step, at_us))
    found = list(live.judge_end(live.load_run(RECORDING), blame_shutdown))
    assert [bool(judgement.errors) for judgement in found] == [True, True]


@pytest.mark.slow
@pytest.mark.processes
def test_conclusions_about_new_live_recordings_are_right():
    found = live.audit(map(live.record_run, range(12)))
    assert right_share(found) >= RIGHT_SHARE_MIN, format_report(found)


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_conclusions_about_500_runs_are_right():
    found = audit(FULL_SEEDS)
    assert len({judgement.seed for judgement in found}) >= 500
    assert right_share(found) >= RIGHT_SHARE_MIN, format_report(found)
