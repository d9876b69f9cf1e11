"""A picture says what the records say, also when a run departs from its script."""

import random
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident
from scenarios.spec.parser import parse_spec
from scenarios.watch.description import load_updates
from scenarios.watch.messages import RecordLines
from scenarios.watch.picture.builder import build_picture
from scenarios.watch.picture.moments import list_moments
from scenarios.watch.picture.warnings import list_picture_warnings
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions
from scenarios.watch.run_view import RunView
from tests.scenarios.manual_runs import run_with_answer
from tests.scenarios.real_runs import SEED
from tests.scenarios.spec.test_model import TEXT
from tests.scenarios.watch.pictures import check_picture
from tests.tui.incident_views import run_of
from tests.tui.modes.demo.shipped_runs import shipped_run

pytestmark = pytest.mark.exhaustive

SLUG = "stale-lock-holder"


def lock(ms, process, token, event="lock.acquired", order="a"):
    return f"trace/{process}", {"ms": ms, "event": event, "process": process, "order": order, "token": token}


def charge(ms, caller, token, order="a"):
    return "ledger/payd", {"ms": ms, "kind": "charged", "caller": caller, "order": order, "token": token}


def fault(ms, kind, target, phase="landed"):
    return "faults", {"ms": 0, "mono_ns": (10_000 + ms) * 10**6, "do": kind, "target": target, "phase": phase}


def process(ms, name, event):
    return "supervisor", {"ms": ms, "process": name, "event": event}


def draw(lines, now_ms, preferred=""):
    return build_picture(run_of(SLUG, [process(0, "w1", "started"), *lines], now_ms), preferred)


def texts(picture):
    return [step.text for step in picture.sequence.steps]


@pytest.mark.parametrize(
    ("later", "now_ms", "expected"),
    [
        ([], 900, []),
        ([], 1_200, ["w1's lock expires after 1 s"]),
        ([lock(500, "w1", 1, "lock.released")], 5_000, []),
        ([lock(1_090, "w2", 2)], 1_500, ["w1's lock expires after 1 s", "lock, token 2"]),
        ([lock(300, "w2", 2)], 500, ["lock, token 2"]),  # as after a failover of the lock service
    ],
)
def test_lease_expires_only_after_its_time(later, now_ms, expected):
    assert texts(draw([lock(100, "w1", 1), *later], now_ms))[1:] == expected


def test_changed_setting_applies_from_its_time_on():
    lines = [lock(0, "w1", 1), fault(50, "set", "ttl_ms=500"), lock(2_000, "w2", 2)]
    assert [text for text in texts(draw(lines, 4_000)) if "lock," not in text] == [
        "set ttl_ms=500",
        "w1's lock expires after 1 s",
        "w2's lock expires after 0.5 s",
    ]


def test_manual_crash_is_drawn_and_a_card_says_so_until_the_restart():
    lines = [lock(0, "w1", 1), fault(200, "kill", "w1"), process(200, "w1", "exited")]
    down = draw(lines, 300).sequence
    assert (down.steps[-1].text, down.actors[0].condition) == ("CRASHES", "down")
    up = draw([*lines, process(400, "w1", "started")], 500).sequence
    assert (up.steps[-1].text, up.actors[0].condition) == ("restarts", "")


def test_process_resumes_before_its_next_record_even_if_the_log_lags():
    pause = [fault(200, "pause", "w1"), process(200, "w1", "stopped"), process(905, "w1", "continued")]
    lines = [charge(100, "w2", 2), *pause, charge(900, "w1", 1)]
    assert texts(draw(lines, 1_000))[-2:] == ["resumes", "charge again, token 1: accepted"]


def test_fault_on_a_process_without_a_column_is_a_banner():
    step = draw([lock(0, "w1", 1), fault(200, "pause", "redis")], 300).sequence.steps[-1]
    assert (step.text, step.receiver) == ("redis: PAUSED", "")


def test_partition_names_its_sides_and_heals_only_during_the_run():
    lines = [lock(0, "w1", 1), fault(100, "cut", "w1 redis | w2 payd")]
    ended = fault(600, "cut", "w1 redis | w2 payd", "ended")
    assert texts(draw([*lines, ended], 700))[1:] == ["PARTITION  worker 1 ╳ worker 2, payments", "the partition heals"]
    assert texts(draw([*lines, ended, ("phases", {"ms": 605, "phase": "ending"})], 700))[-1].startswith("PARTITION")


def test_one_way_partition_names_its_direction():
    lines = [lock(0, "w1", 1), fault(100, "cut", "w1 > payd")]
    assert texts(draw(lines, 200))[-1] == "PARTITION  w1 cannot reach payd"


def test_picture_follows_the_harmed_subject_whichever_is_preferred():
    lines = [charge(100, "w1", 1, "a"), charge(200, "w1", 1, "b"), charge(250, "w1", 1, "c")]
    assert draw(lines, 300).subject == "a"
    assert draw(lines, 300, "c").subject == "c"
    assert draw([*lines, charge(280, "w2", 2, "b")], 300, "c").subject == "b"


def test_order_of_the_files_does_not_matter_and_each_moment_adds_a_step():
    with shipped_run(SLUG, "broken") as run_dir:
        first, *updates = load_updates(load_incident(SLUG).spec, run_dir)
    whole = apply_updates(RunView(), [first, *updates])
    files = sorted({each.file for each in updates if isinstance(each, RecordLines)})
    random.Random(1).shuffle(files)
    shuffled = sorted(updates, key=lambda each: files.index(each.file) if isinstance(each, RecordLines) else len(files))
    assert build_picture(apply_updates(RunView(), [first, *shuffled])) == build_picture(whole)
    moments = list_moments([first, *updates])
    assert [build_picture(whole, until_ns=each.now_ns).sequence.happened_count for each in moments] == [*range(1, 8)]


def test_default_picture_marks_the_record_that_the_oracle_cites():
    spec = load_incident(SLUG).spec
    with shipped_run(SLUG, "broken") as run_dir:
        picture = check_picture(replace(spec, view=replace(spec.view, picture=None)), run_dir)
    steps = [(step.sender, step.receiver, step.text, step.tone) for step in picture.sequence.steps]
    assert steps[-3:] == [("w2", "payd", "charged", ""), ("", "w1", "resumes", ""), ("w1", "payd", "charged", "harm")]


@pytest.mark.parametrize(
    ("variant", "old", "new"),
    [
        ("canonical", 'where = { charges = "> 0" }', 'where = { charges = "0" }'),  # harm without a violation
        ("broken", 'tone = "harm"', 'tone = ""'),
        ("broken", "charge, token {token}", "charge, token {tokn}"),
    ],
)
def test_check_catches_a_false_picture(variant, old, new):
    assert old in TEXT
    with shipped_run(SLUG, variant) as run_dir:
        check_picture(parse_spec(TEXT, "incident.toml"), run_dir)
        with pytest.raises(AssertionError):
            check_picture(parse_spec(TEXT.replace(old, new), "incident.toml"), run_dir)


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ('to = "payd"', 'to = "pay"', "'pay' is neither a process nor a key of `actors` (did you mean"),
        ('tone = "harm"', 'tone = "bad"', "tone: expected one of"),
        ("{setting.ttl_ms:s}", "{setting.ttl:s}", "unknown setting in {setting.ttl}"),
        ("charge, token {token}", "charge, token {token.real}", "invalid placeholder"),
        ('charges = "> 0"', 'charges = "=> 0"', "where.charges: invalid comparison '=> 0'"),
        ('add = { charges = "1" }', 'add = { charges = "l" }', "add.charges: expected a number"),
        ('source = "trace:lock.released"', 'source = "lock.released"', "invalid record source"),
        ('from = "locks"\nlease_ms = "0"', 'lease_ms = "0"', "from: required with `lease_ms`"),
        ('follow = "order"', 'minor_faults = ["pause w2"]', "minor_faults: 'pause w2' matches no [[fault]]"),
        ('follow = "order"', 'groups = { w1 = ["w9"] }', "groups.w1: 'w9' is not a process"),
        ('follow = "order"', 'groups = { all = ["w1"] }', "groups.all: expected a key of `actors`"),
        ('follow = "order"', 'groups = { w1 = ["w2"], w2 = ["w2"] }', "'w2' is already in the group 'w1'"),
    ],
)
def test_mistake_in_a_picture_is_named(old, new, error):
    with pytest.raises(UsageError) as raised:
        parse_spec(TEXT.replace(old, new), "incident.toml")
    assert error in str(raised.value)


def load_shipped(variant, old, new):
    assert old in TEXT
    with shipped_run(SLUG, variant) as run_dir:
        return apply_updates(RunView(), load_updates(parse_spec(TEXT.replace(old, new), "incident.toml"), run_dir))


@pytest.mark.parametrize(
    ("old", "new", "warning"),
    [
        ('follow = "order"', 'follow = "odrer"', "no step matches a record"),
        ('charges = "> 0"', 'chrges = "> 0"', 'no step with tone = "harm" matches'),
    ],
)
def test_picture_names_the_violation_that_its_rules_miss(old, new, warning):
    broken = load_shipped("broken", old, new)
    last = build_picture(broken).sequence.steps[-1]
    assert (last.text, last.tone) == ("violation: duplicate charge", "harm")
    assert warning in next(list_picture_warnings(broken))
    assert "harm" not in {step.tone for step in build_picture(load_shipped("canonical", old, new)).sequence.steps}


def test_missed_violation_is_shown_on_the_subject_that_it_blames():
    run = load_shipped("broken", 'tone = "harm"', 'tone = ""')
    assert build_picture(run).subject in run.outcome.violations.evidence[0].subjects


def test_passing_run_has_no_mark_of_harm_whatever_its_rules_say():
    run = load_shipped("canonical", 'where = { charges = "> 0" }', 'where = { charges = "0" }')
    assert "harm" in {step.tone for step in build_picture(replace(run, outcome=None)).sequence.steps}
    assert "harm" not in {step.tone for step in build_picture(run).sequence.steps}


def test_misspelled_field_gives_a_warning_with_its_record():
    (warning,) = list_picture_warnings(load_shipped("broken", "charge, token {token}", "charge, token {tokn}"))
    assert "ledger/payd.jsonl:" in warning
    assert "'charge, token ?'" in warning
    assert not list(list_picture_warnings(load_shipped("broken", "", "")))


def test_lock_without_an_expiry_is_still_drawn_after_its_holder_is_back():
    run = load_shipped("broken", 'text = "lock, token {token}"', 'text = "lock"\nlocked = { "{process}" = true }')
    conditions = {step.text: step.conditions["w1"] for step in build_picture(run).sequence.steps}
    assert (conditions["PAUSED 2.5 s"], conditions["resumes"]) == ("paused", "lease")


def test_minor_fault_has_no_step_but_stays_on_the_lifeline():
    run = load_shipped("broken", 'follow = "order"', 'follow = "order"\nminor_faults = ["pause w1"]')
    steps = build_picture(run).sequence.steps
    assert all(step.record for step in steps)
    assert [step.conditions["w1"] for step in steps[-2:]] == ["paused", ""]


def test_manual_fault_is_drawn_even_if_the_planned_one_is_minor():
    assert texts(build_picture(run_of("one-quorum-stale", [fault(100, "kill", "db3")], 200))) == ["CRASHES"]


def test_group_is_on_a_side_of_a_partition_only_if_all_of_its_members_are():
    lines = [fault(100, "cut", "kv5 | kv1 kv2 kv3 kv4"), fault(200, "cut", "kv5 kv4 | kv1 kv2 kv3")]
    picture = build_picture(run_of("stale-config-read", lines, 300))
    assert texts(picture) == ["PARTITION  servers 1-4 ╳ server 5", "PARTITION"]


def test_bank_holds_its_lock_from_its_vote_until_the_decision():
    vote = {"ms": 100, "kind": "prepared", "txn": "t1", "account": "A1"}
    decision = {"ms": 200, "kind": "committed", "txn": "t1", "by": "c1"}
    run = run_of("2pc-in-doubt", [("ledger/banka", vote), ("ledger/banka", decision)], 300)
    assert [step.conditions["banka"] for step in build_picture(run).sequence.steps] == ["lease", ""]


def test_renewed_lock_expires_after_its_last_renewal():
    taken = {"event": "hold.taken", "process": "w1", "unit": "u", "owner": "o"}
    renewed = {"event": "hold.renewed", "process": "w1", "unit": "u"}
    lines = [
        fault(0, "set", "ttl=2s"),
        ("trace/w1", {"ms": 10, **taken}),
        *(("picture/w1", {"ms": ms, **renewed}) for ms in (700, 1_400)),
    ]
    assert texts(build_picture(run_of("lock-leak-crash", lines, 3_300)))[-1] == "renewed for 2 s"
    last = build_picture(run_of("lock-leak-crash", lines, 3_500)).sequence.steps[-1]
    assert (last.text, last.at_s) == ("not renewed for 2 s: lock expires", pytest.approx(3.4))


def test_process_that_crashes_during_a_pause_does_not_resume():
    pause = [fault(200, "pause", "w1"), process(200, "w1", "stopped")]
    crash = [fault(300, "kill", "w1"), process(300, "w1", "exited"), process(400, "w1", "started")]
    assert texts(draw([lock(0, "w1", 1), *pause, *crash], 500))[1:] == ["PAUSED", "CRASHES", "restarts"]


def test_manual_fault_is_drawn_after_the_harm():
    lines = [charge(100, "w1", 1), charge(200, "w2", 2), fault(900, "kill", "w2")]
    assert texts(draw(lines, 1_000))[-1] == "CRASHES"


@pytest.mark.processes
async def test_real_run_shows_the_fault_that_the_user_chose_instead(real_runs):
    run = await run_with_answer(real_runs, RunOptions(seed=SEED, is_manual=True), "kill w1")
    picture = build_picture(run)
    assert [(step.receiver, step.text) for step in picture.sequence.steps if step.tone in ("paused", "down")] == [
        ("w1", "CRASHES")
    ]
    check_picture(load_incident(SLUG).spec, Path(run.outcome.run_dir))


def test_picture_admits_that_it_omits_later_records():
    lines = [charge(ms, "w1", 1, f"order-{ms}") for ms in range(4_001)]
    assert texts(draw(lines, 5_000))[-1] == "only the first 4,000 records are drawn"


def test_lock_that_passes_on_after_the_only_charge_is_drawn():
    lines = [lock(0, "w1", 1), charge(2_500, "w1", 1), lock(2_510, "w1", 1, "lock.lost"), lock(3_200, "w2", 2)]
    picture = draw(lines, 3_300)
    assert texts(picture)[-1] == "lock, token 2"
    assert picture.sequence.actors[0].belief == "lost the lock"
