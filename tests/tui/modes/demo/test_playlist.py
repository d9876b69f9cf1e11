"""The demos of the default playlist, checked against the raw records of their shipped runs."""

import json
import re

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident, load_specs
from scenarios.watch.demo import due_captions, format_headline_number, headline_number
from tests.scenarios.watch.pictures import check_picture
from tests.tui.builders import ui_state
from tests.tui.modes.demo.shipped_runs import moments_of, shipped_run, views_of
from tests.tui.row_text import lines
from tui.cli.incident.demo import PLAYLIST
from tui.modes.demo.panes import narrator, stage
from tui.modes.demo.state import DemoState
from tui.modes.incidents.state import VARIANTS

pytestmark = pytest.mark.exhaustive

SIZES = ((80, 24), (100, 30), (120, 36))
BARS_HEIGHT = 6
each_demo = pytest.mark.parametrize("slug", PLAYLIST)
each_variant = pytest.mark.parametrize("variant", VARIANTS)


def read(run_dir, pattern, **fields):
    records = [json.loads(line) for path in sorted(run_dir.glob(pattern)) for line in path.read_text().splitlines()]
    return [record for record in records if fields.items() <= record.items()]


def count_double_charges(run_dir):
    orders = [charge["order"] for charge in read(run_dir, "ledger/payd.jsonl", kind="charged")]
    return len({order for order in orders if orders.count(order) > 1})


def count_lost_writes(run_dir):
    stored = {cell[0] for dump in read(run_dir, "ledger/auditor.jsonl", kind="held") for cell in dump["cells"]}
    return sum(write["value"]["key"] not in stored for write in read(run_dir, "history/w*.jsonl", type="ok"))


def count_duplicate_emails(run_dir):
    emails = [
        (batch["job"], batch["slot"], recipient)
        for batch in read(run_dir, "ledger/mailer.jsonl", kind="delivered")
        for recipient in range(batch["first"], batch["last"] + 1)
    ]
    return len(emails) - len(set(emails))


def longest_lock_s(run_dir):
    spans = []
    for bank in ("ledger/banka.jsonl", "ledger/bankb.jsonl"):
        since = {record["txn"]: record["at_ns"] for record in read(run_dir, bank, kind="prepared")}
        ends = read(run_dir, bank, kind="committed") + read(run_dir, bank, kind="aborted")
        spans += [end["at_ns"] - since[end["txn"]] for end in ends if end["txn"] in since]
    return max(spans) / 1e9


def count_versions(run_dir):
    shown = {record["process"]: record["text"] for record in read(run_dir, "trace/*.jsonl", event="text.shown")}
    return len(set(shown.values()))


def convergence_s(run_dir):
    moved_ns = read(run_dir, "ledger/rollout.jsonl", kind="moved")[-1]["mono_ns"]
    maps = read(run_dir, "ledger/rollout.jsonl", kind="map")
    last_stale_look = max(record["look"] for record in maps if record["knows"] < 50)
    return (next(record["mono_ns"] for record in maps if record["look"] > last_stale_look) - moved_ns) / 1e9


def count_responses(run_dir, process, accepts):
    return sum(map(accepts, read(run_dir, f"history/{process}.jsonl", type="ok")))


# For each demo: what its question asks, computed from the records, and the range that its correct answer stands for.
ANSWERS = {
    "stale-lock-holder": (count_double_charges, 10, 10),
    "gc-false-positive": (count_lost_writes, 24, 99),
    "split-brain-scheduler": (count_duplicate_emails, 2000, 2100),
    "election-storm": (lambda run: max(s["term"] for s in read(run, "trace/kv*", event="raft.state")), 20, 200),
    "2pc-in-doubt": (longest_lock_s, 8, 10),
    "stale-config-read": (lambda run: count_responses(run, "fleet", lambda ok: ok["value"]["version"] == 1), 20, 25),
    "rate-limit-bypass": (lambda run: len(read(run, "ledger/downstream*", kind="served", user="mallory")), 4995, 4995),
    "pn-counter-oversell": (lambda run: count_responses(run, "customers", lambda ok: ok["f"] == "buy"), 35, 35),
    "ot-divergence": (count_versions, 3, 3),
    "gossip-storm": (convergence_s, 10, 30),
}


def render(pane, view, step, width, height):
    ui = ui_state(DemoState((view.incident.slug,), step=step), screen="demo", has_lab=False)
    return lines(pane.rows(view, ui, width, height))


@each_demo
@each_variant
def test_headline_number_answers_the_question(slug, variant):
    measure, lowest, highest = ANSWERS[slug]
    definition = load_incident(slug).spec.demo.headline_number
    run = moments_of(slug, variant)[-1]
    with shipped_run(slug, variant) as run_dir:
        expected = measure(run_dir) / (run.description.scale if definition.is_seconds else 1)
    assert headline_number(run, definition) == pytest.approx(expected, abs=0.05)  # half of the last digit shown
    assert (lowest <= expected <= highest) == (variant == "broken")


@each_demo
def test_last_caption_of_the_broken_run_states_the_headline_number(slug):
    *_, view = views_of(slug, "broken")
    number = format_headline_number(view.runs["broken"], view.incident.demo.headline_number)
    assert f"✖ {number} " in render(stage, view, "broken", 120, 30)[0]
    assert re.search(rf"\b{number}\b", " ".join(render(narrator, view, "broken", 200, 2)))


@each_demo
@pytest.mark.parametrize(
    ("step", "width", "height"), [*((each, 80, 24) for each in (*VARIANTS, "lesson")), ("lesson", 120, 30)]
)
def test_final_picture_is_not_clipped(slug, step, width, height):
    *_, view = views_of(slug, "broken")
    assert not [line for line in render(stage, view, step, width, height - BARS_HEIGHT) if "…" in line]


@each_demo
@each_variant
def test_picture_agrees_with_the_shipped_run(slug, variant):
    with shipped_run(slug, variant) as run_dir:
        check_picture(load_incident(slug).spec, run_dir)


def test_no_built_in_caption_has_a_second_count():
    captions = [caption.text for spec in load_specs() if spec.demo for caption in spec.demo.captions]
    assert [text for text in captions if "{bad}" in text] == []


@each_demo
@each_variant
def test_captions_name_only_servers_and_processes_of_the_run(slug, variant):
    run = moments_of(slug, variant)[-1]
    text = " ".join(caption.text for caption in due_captions(run, load_incident(slug).spec.demo))
    assert set(re.findall(r"\b[a-z]{1,2}\d\b", text)) <= set(run.processes)
    for server, prefix in (("Redis", "redis"), ("Raft", "kv")):
        assert server not in text or any(name.startswith(prefix) for name in run.processes)


@each_demo
def test_every_caption_is_shown_in_full_at_80_columns(slug):
    shown = {
        " ".join(" ".join(render(narrator, view, variant, 80, 2)).split())
        for variant in VARIANTS
        for view in views_of(slug, variant)
    }
    for caption in load_incident(slug).spec.demo.captions:
        pattern = re.escape(caption.text).replace(re.escape("{number}"), r"[\d,.]+")
        assert any(re.fullmatch(pattern, text) for text in shown), caption.text


@each_demo
@pytest.mark.parametrize(("width", "height"), SIZES)
def test_question_answers_and_labels_are_complete(slug, width, height):
    *_, view = views_of(slug, "broken")
    demo = view.incident.demo
    question = " ".join(" ".join(render(stage, view, "question", width, height - BARS_HEIGHT)).split())
    assert all(text in question for text in (demo.summary, demo.question, demo.correct_answer, *demo.wrong_answers))
    lesson = " ".join(render(stage, view, "lesson", width, height - BARS_HEIGHT))
    assert len(re.findall(re.escape(demo.headline_number.title).replace(r"\(s\)", "s?"), lesson)) >= 2


@each_variant
@pytest.mark.parametrize(("width", "height"), SIZES)
def test_status_texts_never_touch_the_ring(variant, width, height):
    for view in views_of("gc-false-positive", variant):
        for line in render(stage, view, variant, width, height - BARS_HEIGHT):
            assert not re.search(r"by db\d\S|(suspected| s|\d ✖)[\d○●]|\d[○●✖‖]db\d [a-z]", line), line


def test_number_is_unknown_until_the_oracle_has_counted_and_after_an_inconclusive_run():
    definition = load_incident("gc-false-positive").spec.demo.headline_number
    *_, running, over = moments_of("gc-false-positive", "broken")
    vacuous = replace(over, outcome=replace(over.outcome, verdict="VACUOUS"))
    assert [format_headline_number(run, definition) for run in (running, vacuous)] == ["?", "?"]


def test_misspelled_metric_is_named_on_screen():
    *_, view = views_of("2pc-in-doubt", "broken")
    demo = replace(view.incident.demo, headline_number=replace(view.incident.demo.headline_number, metric="longest"))
    view = replace(view, incident=replace(view.incident, demo=demo))
    assert "no metric named longest" in "\n".join(render(stage, view, "broken", 80, 18))
