"""Every batch of an incident reuses the same IDs, yet a search shows each ID's history only once."""

import re
from functools import cache

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.drill.trainee.observer import observe_run
from scenarios.records import Records
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.drill.prompt.test_queries import CARD, PLAN
from tui.modes.demo.recordings import find_shipped_pair, open_run_dir

# The log field that holds the ID of what each incident harms. "req" is the request ID, for incidents with no other.
ID_FIELDS = {
    "2pc-in-doubt": "txn",
    "bloom-skips-urls": "url",
    "cms-collateral": "req",
    "double-refund": "order",
    "election-storm": "value",
    "gc-false-positive": "key",
    "gossip-storm": "req",
    "hll-bad-merge": "req",
    "idempotency-key-collision": "intent",
    "local-quorum-divergence": "key",
    "lock-leak-crash": "purchase",
    "lww-lost-update": "req",
    "one-quorum-stale": "cart",
    "ot-divergence": "req",
    "outbox-double-publish": "order",
    "pn-counter-oversell": "order",
    "rate-limit-bypass": "req",
    "retry-double-charge": "payment",
    "saga-no-compensation": "booking",
    "seed-bootstrap": "key",
    "split-brain-scheduler": "req",
    "stale-config-read": "service",
    "stale-lock-holder": "order",
    "token-bucket-burst": "req",
}
# Their broken runs harm every ID, so an unharmed one has to come from the fixed run.
HARM_EVERY_ID = ("local-quorum-divergence", "stale-lock-holder")
REFERENCE = re.compile(r"  (\d+):(\S+:\d+) ")


@cache
def load_recording(slug: str) -> tuple[BatchObservation, set[str], set[str]]:
    """Return the log of an incident's recording, the words of its violations, and the lines that they cite."""
    incident = load_incident(slug)
    broken, fixed = find_shipped_pair(slug)
    with open_run_dir(fixed if slug in HARM_EVERY_ID else broken) as run_dir:
        records = Records(run_dir)
        violations = incident.oracle.judge(records, records.params()).violations
        observation = observe_run(run_dir, incident.spec)
    words = {word for each in violations for word in (*re.findall(r"[\w/.-]+", each.text), *(each.subjects or ()))}
    cited = {record.replace(".jsonl", "") for each in violations for record in each.records}
    return observation, words, cited


def prompt_after(observation: BatchObservation, violations: tuple[int, ...]) -> tuple[TextPrompt, FakeSession]:
    """Return a prompt after one batch for each count of `violations`, all with the same log."""
    session = FakeSession(CARD, PLAN)
    prompt = TextPrompt(session, CARD, PLAN)
    for number, count in enumerate(violations, 1):
        result = BatchResult(number, True, 20 * number, 20 * number + 5, "FAIL" if count else "PASS", count, {}, "")
        session.journal.add_batch(result, observation)
    return prompt, session


def list_references(output: list[str]) -> list[tuple[int, str]]:
    return [(int(found[1]), found[2]) for found in map(REFERENCE.match, output) if found]


@pytest.mark.exhaustive
@pytest.mark.parametrize("slug", [spec.slug for spec in load_specs()])
def test_search_for_an_unharmed_id_shows_no_harm(slug: str) -> None:
    observation, harmed, cited = load_recording(slug)
    ids = {name for line in observation.lines for name in re.findall(rf" {ID_FIELDS[slug]}=(\S+)", line.message)}
    # The shortest ID is the most likely to be the beginning of a harmed one.
    for name in sorted(ids - harmed, key=lambda name: (len(name), name)):
        whole = re.compile(rf"\b{re.escape(name)}\b")
        history = [f"{line.file}:{line.number}" for line in observation.lines if whole.search(line.message)]
        if cited.isdisjoint(history):
            break
    else:
        pytest.fail("the recording has no unharmed ID")
    prompt, _ = prompt_after(observation, (1, 1))
    output = prompt.execute(f"find {name}")
    assert list_references(output) == [(2, line) for line in history[-20:]]
    assert any(line.startswith(f"  matches: {len(history)},") for line in output)


@pytest.fixture
def refunds() -> BatchObservation:
    observation, _, _ = load_recording("double-refund")
    return replace(observation, lines=tuple(line for line in observation.lines if line.kind == "refunded"))


@pytest.mark.parametrize(
    ("violations", "option", "listed"),
    [((0, 3, 3, 0), "", 3), ((0, 0), "", 2), ((0, 3, 3, 0), "--batch 1", 1), ((0, 3, 3, 0), "--batch=4", 4)],
)
def test_search_lists_the_latest_batch_with_impact_or_the_requested_one(refunds, violations, option, listed) -> None:
    prompt, _ = prompt_after(refunds, violations)
    output = prompt.execute(f"find order-1001 {option} shipping")
    others = ", ".join(str(number) for number in range(1, len(violations) + 1) if number != listed)
    assert [batch for batch, _ in list_references(output)] == [listed]
    assert output[0].startswith(f"  batch {listed}, ")
    assert output[-2].startswith(f"  other batches with matches: {others}; the first match of all is at 0:2")


def test_search_still_shows_a_duplicate_refund(refunds) -> None:
    _, harmed, _ = load_recording("double-refund")
    order = min(word for word in harmed if re.fullmatch(r"order-\d+", word))
    prompt, _ = prompt_after(refunds, (3, 3))
    assert [batch for batch, _ in list_references(prompt.execute(f"find {order} goods"))] == [2, 2]


def test_search_lists_every_batch_of_a_service_that_keeps_running(refunds) -> None:
    prompt, session = prompt_after(refunds, (0, 3))
    session.pace.quiet_s = 1.0
    assert [batch for batch, _ in list_references(prompt.execute("find order-1001 shipping"))] == [1, 2]


@pytest.mark.parametrize(
    ("option", "problem"),
    [("--batch", "needs the number"), ("--batch 0", "needs the number"), ("--batch 9", "batch 9 has not started")],
)
def test_search_rejects_an_unknown_batch(refunds, option, problem) -> None:
    prompt, _ = prompt_after(refunds, (3,))
    with pytest.raises(UsageError, match=problem):
        prompt.execute(f"find order {option}")
