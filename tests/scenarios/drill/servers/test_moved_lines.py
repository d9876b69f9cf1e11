"""A script's pins keep their meaning, whether it was written for the log numbering of 0.8.0 or for the current one."""

from itertools import combinations
from pathlib import Path

import pytest

from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.factory import create_session, plan_drill
from scenarios.drill.scoring.rules.evidence import assess_pins
from scenarios.drill.servers.changes import plan_changes
from scenarios.drill.servers.loading.definition import build_spec, load_server_drill
from scenarios.drill.servers.moved_lines import list_old_changes
from scenarios.drill.trainee.actions import parse_action, parse_drill_script
from scenarios.drill.trainee.log_lines import ObservedLine
from scenarios.drill.trainee.observations import BatchObservation
from tests.programs import needs
from tests.scenarios.drill.servers.files import CHANGED_CAUSES, write_drill

pytestmark = [needs("redis-server", "redis-cli"), pytest.mark.exhaustive]

TRIGGER = "config rollout: require a replica"
KEYS = "config rollout: rotate the keys"
WORDING = "new wording on receipts"
RELEASE = "deploy app 2.0: new logo"
RELEASE_CAUSES = CHANGED_CAUSES + 'releases = [{ version = "2.0", notes = "new logo" }]\n'
# The change logs of 0.8.0, by seed.
OLD_ORDERS = {
    0: [TRIGGER, WORDING, KEYS],
    1: [WORDING, TRIGGER, KEYS],
    2: [WORDING, KEYS, TRIGGER],
    3: [TRIGGER, KEYS, WORDING],
    4: [TRIGGER, WORDING, KEYS],
    5: [TRIGGER, KEYS, WORDING],
    6: [KEYS, WORDING, TRIGGER],
    7: [TRIGGER, WORDING, KEYS],
}
OLD_ORDERS_WITH_RELEASE = {
    0: [TRIGGER, KEYS, RELEASE],
    1: [RELEASE, TRIGGER, WORDING],
    2: [KEYS, RELEASE, TRIGGER],
    3: [TRIGGER, WORDING, RELEASE],
    4: [TRIGGER, RELEASE, WORDING],
    5: [TRIGGER, RELEASE, KEYS],
    6: [WORDING, RELEASE, TRIGGER],
    7: [TRIGGER, KEYS, RELEASE],
}


@pytest.fixture
def load(tmp_path):
    return lambda seed, causes=CHANGED_CAUSES: load_server_drill(write_drill(tmp_path, causes), seed)


def log_changes(texts):
    """Return a line for each text, at 100 ns, 200 ns and so on."""
    return [ObservedLine(100 * number, "trace/changes", text, number=number) for number, text in enumerate(texts, 1)]


def run_pins(drill, lines, *, onset=None, is_scripted=True):
    """Perform the lines after the third batch, whose log is `onset` or the planned changes. Return the pins."""
    spec = build_spec(drill)
    plan = plan_drill(spec, drill.seed, 3, 0)
    script = tuple(parse_action(line, spec, plan.choices) for line in lines)
    session = create_session(spec, plan, script, Path(), 1, {}, lambda text: None, servers=drill)
    changes = plan_changes(drill)
    logs = {2: log_changes(changes.earlier), 3: onset or log_changes([*changes.own, *changes.later])}
    for number, logged in logs.items():
        if logged:
            session._journal.batches.append(BatchResult(number, number == 3, number, number + 1, "PASS", 0, {}, ""))
            session._journal.observations.append(BatchObservation(lines=tuple(logged)))
    perform = session._console.perform_scripted if is_scripted else session.perform
    for action in script:
        perform(action)
    return session.pins


def pin_changes(*numbers):
    return [f"pin 3:trace/changes:{number}" for number in numbers]


def precision(texts):
    return texts.count(TRIGGER) / max(1, len(texts))


@pytest.mark.parametrize("seed", OLD_ORDERS)
@pytest.mark.parametrize(
    ("causes", "orders"),
    [(CHANGED_CAUSES, OLD_ORDERS), (RELEASE_CAUSES, OLD_ORDERS_WITH_RELEASE)],
    ids=["plain", "release"],
)
def test_any_set_of_ids_is_exactly_as_precise_as_in_its_better_release(load, causes, orders, seed):
    drill = load(seed, causes)
    assert list_old_changes(drill) == orders[seed]
    plan = plan_changes(drill)
    onset = [*plan.own, *plan.later]
    for count in (1, 2, 3):
        for numbers in combinations((1, 2, 3), count):
            old = [orders[seed][number - 1] for number in numbers]
            current = [onset[number - 1] for number in numbers if number <= len(onset)]
            pins = run_pins(drill, pin_changes(*numbers))
            assert list(pins.values()) == max(current, old, key=precision), numbers


@pytest.mark.parametrize("line", [*pin_changes(1, 2), "pin changes require"])
def test_trigger_is_recorded_under_its_current_id(load, line):
    assert run_pins(load(1), [line]) == {"3:trace/changes:1": TRIGGER}


def test_typed_pin_means_the_line_on_the_screen(load):
    assert run_pins(load(1), pin_changes(2), is_scripted=False) == {"3:trace/changes:2": WORDING}


def test_phrase_of_several_changes_still_selects_the_trigger(load):
    drill = load(1)
    lines = ["pin changes re"]  # in "require" and "receipts"
    assert list(run_pins(drill, lines, is_scripted=False).values()) == [WORDING]
    assert list(run_pins(drill, lines).values()) == [TRIGGER]


@pytest.mark.parametrize("removed", ["3:trace/changes:1", "3:trace/changes:2", "changes wording"])
def test_unpin_uses_the_numbering_of_the_pins(load, removed):
    assert run_pins(load(1), [*pin_changes(1, 2), f"unpin {removed}"]) == {"3:trace/changes:1": TRIGGER}


def test_irrelevant_pin_counts_before_its_change_is_logged(load):
    drill = load(1)
    lines = pin_changes(2, 3)
    early = run_pins(drill, lines, onset=log_changes([TRIGGER]))
    assert len(early) == 2
    assert early == run_pins(drill, lines)


@pytest.mark.parametrize("line_id", ["3:trace/changes:4", "4:trace/changes:2", "3:trace/cache:2", "3:trace/app:2"])
def test_line_of_neither_numbering_is_rejected(load, line_id):
    assert run_pins(load(1), [f"pin {line_id}"]) == {}


@pytest.mark.parametrize(
    ("number", "pinned"),
    [
        pytest.param(2, 2, id="irrelevant in both"),
        pytest.param(3, 5, id="old"),
        pytest.param(5, 5, id="relevant in both"),
        pytest.param(7, 7, id="current"),
    ],
)
def test_old_numbering_omits_the_requests_between_the_causes_changes(load, number, pinned):
    requests = [
        (101, "deployed 2.0"),
        (130, "ok"),
        (160, "ok"),
        (210, "ok"),
        (220, "failed"),
        (230, "failed"),
        (240, "failed"),
    ]
    onset = log_changes([RELEASE, TRIGGER])
    for position, (at_ns, text) in enumerate(requests, 1):
        level = "ERROR" if text == "failed" else "INFO"
        onset.append(ObservedLine(at_ns, "trace/app", text, number=position, level=level))
    drill = load(1, RELEASE_CAUSES)
    pin = f"pin 3:trace/app:{number}"
    assert list(run_pins(drill, [pin], onset=onset)) == [f"3:trace/app:{pinned}"]
    assert run_pins(drill, [pin, f"un{pin}"], onset=onset) == {}


@pytest.mark.processes
async def test_old_id_is_relevant_evidence_on_a_real_server(load):
    drill = load(1)
    spec = build_spec(drill)
    plan = plan_drill(spec, drill.seed, 3, 4)
    script = parse_drill_script("batch 4 pin 3:trace/changes:2", "script", spec, plan.choices)
    session = create_session(spec, plan, script, Path(), 0.25, {}, lambda text: None, servers=drill)
    (pin,) = assess_pins(await session.run())
    assert (pin.target, pin.relevant) == ("3:trace/changes:1", True)
