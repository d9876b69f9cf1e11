"""Line pins, details, severities and status updates: parsing, recording, pausing and resuming."""

import re
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.actions import parse_action
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.report import history
from scenarios.drill.saved import resumable, saved_drill
from scenarios.drill.scoring.scorer import score_drill
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession

SPEC = load_incident("stale-lock-holder").spec
PLAN = plan_drill(SPEC, 7, 2)
TEXTS = ("charged order-1", "charged order-2", "charged order-1 again")


def observe(batch: BatchResult) -> BatchObservation:
    """Return three lines for batch 1, and only the first two for later batches."""
    texts = TEXTS if batch.number == 1 else TEXTS[:2]
    lines = tuple(ObservedLine(number, "ledger/payd", text, number=number) for number, text in enumerate(texts, 1))
    return BatchObservation(lines=lines, files=("ledger/payd",))


def paged_session(announced: list[str] | None = None) -> FakeSession:
    session = FakeSession(SPEC, PLAN, listener=(announced if announced is not None else []).append)
    session.interactive = True
    session.driver.load_observation = observe  # type: ignore[method-assign]
    for number in (1, 2):
        truth = GroundTruth({"ledger/payd": (1,)}, ("order-1",))
        batch = BatchResult(number, True, 0.0, 0.0, "FAIL", 1, {}, "/nowhere", truth=truth)
        session.journal.add_batch(batch, observe(batch))
    session.journal.page(AlertFired("Alert", 0.0, 1, ""))
    return session


def enter(session: FakeSession, *lines: str) -> None:
    for line in lines:
        session.perform(parse_action(line, SPEC, PLAN.choices))


@pytest.mark.parametrize("line", ["severity 2", "sev2", "SEV-2", "sev 2", "severity SEV2"])
def test_severity_has_several_spellings(line: str) -> None:
    action = parse_action(line, SPEC, PLAN.choices)
    assert (action.verb, action.argument) == ("severity", "2")


@pytest.mark.parametrize(
    "line", ["sev4", "sev2 now", "severity", "update", "detail", "pin 4:payd:1", f"update {'x' * 501}"]
)
def test_invalid_argument_is_rejected(line: str) -> None:
    with pytest.raises(UsageError):
        parse_action(line, SPEC, PLAN.choices)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("pin ledger/payd ORDER-1", {"2:ledger/payd:1": TEXTS[0]}),
        ('pin ledger/payd "order-1 again"', {"1:ledger/payd:3": TEXTS[2]}),
        ("pin 1:ledger/payd:2", {"1:ledger/payd:2": TEXTS[1]}),
        ("pin ledger/payd.jsonl", {"ledger/payd": ""}),
    ],
)
def test_pin_finds_the_most_recent_match_and_unpin_removes_it(line: str, expected: dict[str, str]) -> None:
    session = paged_session()
    enter(session, line)
    assert session.pins == expected
    enter(session, f"un{line}")
    assert session.pins == {}


@pytest.mark.parametrize(
    "line", ["pin 2:ledger/payd:3", "pin 9:ledger/payd:1", "pin ledger/payd refund", "unpin ledger/payd"]
)
def test_missing_line_is_rejected_and_not_recorded(line: str) -> None:
    session = paged_session()
    with pytest.raises(UsageError):
        enter(session, line)
    assert session.actions == []


@pytest.mark.parametrize("line", ["sev1", "update Investigating"])
def test_communication_before_the_page_is_rejected(line: str) -> None:
    with pytest.raises(UsageError):
        enter(FakeSession(SPEC, PLAN), line)


def test_announcements_do_not_reveal_whether_an_answer_is_right() -> None:
    announced: list[str] = []
    session = paged_session(announced)
    enter(session, "pin 2:ledger/payd:1", "detail order-1")
    right = announced[-2:]
    enter(session, "pin 2:ledger/payd:2", "detail order-2")
    assert announced[-2:] == [text.replace("1", "2") for text in right]


def test_hold_pauses_the_scoring_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    session = FakeSession(SPEC, PLAN)
    for at_s, hold in ((10.0, True), (20.0, True), (70.0, False), (80.0, False), (90.0, True)):
        monkeypatch.setattr(session.journal, "now_s", lambda at_s=at_s: at_s)
        session.set_paused(hold)
    monkeypatch.setattr(session.journal, "now_s", lambda: 100.0)
    assert session.log().elapsed_s(0, 100) == 30


def test_rejected_mitigation_names_no_setting_that_configures_the_failure() -> None:
    named: dict[str, set[str]] = {}
    for spec in (spec for spec in load_specs() if spec.drill.diagnoses):
        hidden = {setting.name for setting in spec.settings if setting.configures_failure}
        for conflict in spec.conflicts:
            session = FakeSession(spec, plan_drill(spec, 1, 3))
            for name in conflict.settings.keys() - hidden:
                try:
                    session.driver.apply_mitigation(f"{name}={conflict.settings[name]}")
                except UsageError as error:
                    named.setdefault(spec.slug, set()).update(hidden & set(re.findall(r"(\w+)=", str(error))))
    assert "2pc-in-doubt" in named
    assert {slug: names for slug, names in named.items() if names} == {}


def test_resumed_drill_keeps_pins_detail_severity_and_updates() -> None:
    session = paged_session()
    enter(session, "pin ledger/payd again", "detail order-1", "sev1", "update Investigating")
    log = msgspec.json.decode(msgspec.json.encode(session.log()), type=type(session.log()))
    resumed = paged_session()
    resumed.restore(resumable.ClaimedCheckpoint(Path("/nowhere"), log, resumable.ResumeState(1.0, {}), blind=True))
    assert (resumed.pins, resumed.detail_answer, resumed.severity) == ({"1:ledger/payd:3": TEXTS[2]}, "order-1", 1)
    assert resumed.status_updates == session.status_updates != []


def test_saved_drill_is_rescored_from_its_own_contents(tmp_path: Path) -> None:
    session = paged_session()
    enter(session, "ack", "pin 1:ledger/payd:1", "diagnose expired_lock", "mitigate ttl_ms 500")
    saved = history.score_and_save(session.log(), SPEC, tmp_path, blind=False, trainee="Ada")
    (loaded,), errors = history.load_all(tmp_path)
    assert (loaded, loaded.trainee, loaded.spec, loaded.log.rules_version, errors) == (saved, "Ada", SPEC, 3, [])
    assert score_drill(loaded.log) == saved.score
    for log in (replace(saved.log, rules_version=4), replace(saved.log, actions=())):
        with pytest.raises(UsageError):
            saved_drill.from_document(saved_drill.to_document(replace(saved, log=log)), type(saved), "drill.json")
