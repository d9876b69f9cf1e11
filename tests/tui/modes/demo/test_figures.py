"""The lessons that are figures, as they appear at 80x24, checked against the raw records of their shipped runs."""

import re
import shutil
from collections import Counter

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.trainee.observer import observe_run
from scenarios.kit.sketch import bloom, count_min
from scenarios.watch.description import load_updates
from scenarios.watch.picture.figure import build_figure
from scenarios.watch.picture.warnings import list_picture_warnings
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tests.tui.builders import ui_state
from tests.tui.modes.demo.shipped_runs import moments_of, shipped_run, views_of
from tests.tui.modes.demo.test_playlist import BARS_HEIGHT, each_variant, read, render
from tests.tui.row_text import lines
from tui.modes.demo.panes import stage
from tui.modes.incidents.panes.drawings.picture import render_comparison, render_picture

pytestmark = pytest.mark.exhaustive

SITE = "https://site.example"
VISITOR = "198.18.0.28"


def read_lesson(slug, variant):
    """Return the text beside each label of one run's figure."""
    *_, view = views_of(slug, "broken")
    screen = "\n".join(render(stage, view, "lesson", 80, 24 - BARS_HEIGHT))
    broken, fixed = screen.split(" FIXED ")
    half = broken if variant == "broken" else fixed
    shown = {}
    for rule in view.runs[variant].view_spec.picture.row:
        if found := re.search(rf"^ {re.escape(rule.label)} +[▸✖✓]?(.*(\n  .*)*)", half, re.MULTILINE):
            shown[rule.label] = found[1].strip()
    return shown


def numbers(text):
    return [int(each.replace(",", "")) for each in re.findall(r"\d+(?:,\d{3}\b)*", text)]


def is_excerpt(excerpt, document):
    parts = re.sub(r"[][]", "", excerpt).split("...")
    return re.search(".+".join(map(re.escape, parts)), document)


def check_ot(shown, run_dir, settings):
    heard_ns = read(run_dir, "trace/alice.jsonl", event="text.heard")[0]["mono_ns"]
    texts = read(run_dir, "trace/alice.jsonl", event="text.shown")
    before = [each["text"] for each in texts if each["mono_ns"] < heard_ns][-1]
    after = next(each["text"] for each in texts if each["mono_ns"] > heard_ns)
    word = read(run_dir, "history/bob.jsonl", type="invoke")[0]["value"]["word"]
    length, sent_at = numbers(shown["Slow network"])
    used_at = numbers(shown["Her editor"])[-1]
    assert shown["Bob deletes"].endswith(f"[{word} ]")
    assert numbers(shown["Alice types"]) == [before.index(word) - sent_at]
    assert is_excerpt(shown["Alice types"].partition("]")[0], before)
    assert after == before[:used_at] + before[used_at + length :]
    assert f"[{before[used_at : used_at + length]}]" in shown["It deletes"]
    assert is_excerpt(shown["It deletes"], before)
    assert is_excerpt(shown["Alice has"], after)
    assert (word in shown["Alice has"]) == (settings["client_buffer"] == "off")


def check_bloom(shown, run_dir, settings):
    shape = bloom.shape_for(int(settings["expected_n"]), 0.01)
    url = SITE + re.search(r"/\d+", shown["Crawler"])[0]
    bits = numbers(shown["New URL's bits"])
    values = numbers(shown["Their values"])
    assert bits == sorted(bloom.positions(url, shape))
    for bit, value, setter in zip(bits, values, shown["Set by other URL"].split(), strict=True):
        assert value == (bit in bloom.positions(SITE + setter, shape))
    is_seen = any(url in ok["value"]["seen"] for ok in read(run_dir, "history/c*", type="ok", f="offer"))
    assert all(values) == is_seen == ("was seen" in shown["Filter says"])
    assert shown["Crawler"].startswith("fetches") == bool(read(run_dir, "ledger/site.jsonl", url=url))
    percent, entries, _ = numbers(shown["Filter bits set"])
    level = next(each for each in read(run_dir, "trace/filter*", event="filter.level") if each["entries"] >= entries)
    assert percent == pytest.approx(100 * level["fill"], abs=1)


def check_cms(shown, run_dir, settings):
    shape = count_min.Shape(*numbers(settings["sketch"]))
    sent = Counter()
    for request in read(run_dir, "history/*", type="invoke"):
        if request["process"] != "partners" or settings["allowlist"] == "sketched":
            sent[request["value"]["user"]] += len(request["value"]["requests"])
    traced = read(run_dir, "trace/edge.jsonl", event="sketch.row")[-shape.depth :]
    counters = shown["Visitor's counters"].splitlines()
    for row, column in enumerate(count_min.positions(VISITOR, shape)):
        total, own, others = numbers(counters[row])
        assert own == sent[VISITOR]
        assert total == own + others == traced[row]["stands_at"]
        assert total <= sum(count for ip, count in sent.items() if count_min.positions(ip, shape)[row] == column)
    assert shape.width in numbers(shown["Sketch"])
    served = sum(len(each["requests"]) for each in read(run_dir, "ledger/origin.jsonl", user=VISITOR))
    assert shown["Rate limiter"].endswith("rejected") == (served < sent[VISITOR])


def check_hll(shown, run_dir, _settings):
    for name in ("shard 1", "shard 3"):
        sketch = read(run_dir, "trace/s*", row=name)[-1]
        assert numbers(shown[f"Sketch of {name}"]) == [2 ** sketch["precision"], sketch["seed"]]
    merged = [each["cells"] for each in read(run_dir, "trace/merger.jsonl", event="hll.row")]
    assert ("drops" in shown["The merge reads"]) == any(each["used"] < len(each["levels"]) for each in merged)
    (published,) = read(run_dir, "ledger/merger.jsonl", kind="published")
    assert numbers(shown["Sum of 10 shards"]) == [published["parts"]]
    assert numbers(shown["Merged total"]) == [published["users"]]


def first_count(text):
    return 0 if "none" in text else numbers(text)[0]


def count_rejected(run_dir, since_ns=0):
    responses = [ok["value"] for ok in read(run_dir, "history/users.jsonl", type="ok") if ok["time"] >= since_ns]
    return sum(each["refused"] for each in responses if each["user"] == "mallory")


def check_token_bucket(shown, run_dir, settings):
    burst_ns = read(run_dir, "trace/users.jsonl", event="users.burst")[0]["mono_ns"]
    levels = [each for each in read(run_dir, "trace/gateway*", event="bucket.level") if each["mono_ns"] < burst_ns]
    later = [each["value"] for each in read(run_dir, "history/users*", type="invoke") if each["time"] >= burst_ns]
    assert numbers(shown["Bucket capacity"]) == [int(settings["capacity"])]
    assert numbers(shown["Saved while idle"]) == [levels[-1]["tokens"]]
    assert numbers(shown["Mallory sends"]) == [
        sum(len(each["requests"]) for each in later if each["user"] == "mallory")
    ]
    assert first_count(shown["Gateway rejects"]) == count_rejected(run_dir, burst_ns)
    assert first_count(shown["Fraud check drops"]) == len(read(run_dir, "ledger/fraud.jsonl", kind="dropped"))


def check_rate_limit(shown, run_dir, settings):
    served = Counter(each["gateway"] for each in read(run_dir, "ledger/downstream*", user="mallory"))
    counts = [served.total()]
    if settings["limiter"] == "local":
        counts = [served[gateway] for gateway in sorted(served)]
    assert shown["Each one checks"].count("[") == len(counts)
    assert shown["Quota used"].split() == [f"{count}/1000" for count in counts]
    assert first_count(shown["Rejected"]) == count_rejected(run_dir)
    assert first_count(shown["Served"]) == served.total()


def check_election(shown, run_dir, settings):
    fault = load_incident("election-storm").spec.faults[0]
    one_way_ms = (fault.delay_ms - fault.jitter_ms, fault.delay_ms + fault.jitter_ms)
    assert read(run_dir, "faults.jsonl", step=0, phase="landed")
    assert numbers(shown["Slow network"]) == [2 * each for each in one_way_ms]
    assert first_count(shown["Election timeout"]) == int(settings["election_ms"])
    term = max(each["term"] for each in read(run_dir, "trace/kv*", event="raft.role"))
    assert numbers(shown["Elections"]) == [term]
    won = read(run_dir, "trace/kv*", event="raft.role", role="leader")
    assert ("stays leader" in shown["Nodes"]) == (len(won) == 1)
    assert first_count(shown["Writes"]) == len(read(run_dir, "history/*", type="fail", f="put"))


def check_gossip(shown, run_dir, settings):
    knows = {each["look"]: each["knows"] for each in read(run_dir, "ledger/rollout*", kind="map", node="n1")}
    during = read(run_dir, "ledger/rollout*", kind="looked", rolling=True)[-1]
    later = read(run_dir, "ledger/rollout*", kind="looked", rolling=False)[:9][-1]
    assert numbers(shown["Rolling restart"]) == [len(read(run_dir, "trace/rollout*", event="restart"))]
    assert numbers(shown["Gossip message"]) == numbers(settings["payload"])
    assert first_count(shown["Node n1 knows"]) == knows[during["look"]]
    assert first_count(shown["Later it knows"]) == knows[later["look"]]
    assert first_count(shown["Nodes up to date"]) == later["right"]


CHECKS = {
    "ot-divergence": check_ot,
    "bloom-skips-urls": check_bloom,
    "cms-collateral": check_cms,
    "hll-bad-merge": check_hll,
    "token-bucket-burst": check_token_bucket,
    "rate-limit-bypass": check_rate_limit,
    "election-storm": check_election,
    "gossip-storm": check_gossip,
}
each_figure = pytest.mark.parametrize("slug", CHECKS)


@pytest.mark.preflight
def test_every_built_in_figure_is_checked():
    assert {spec.slug for spec in load_specs() if spec.view.picture.row} == set(CHECKS)


@each_figure
@each_variant
def test_lesson_agrees_with_the_raw_records(slug, variant):
    with shipped_run(slug, variant) as run_dir:
        CHECKS[slug](read_lesson(slug, variant), run_dir, moments_of(slug, variant)[-1].settings)


@each_figure
@pytest.mark.parametrize(("variant", "tones"), [("broken", {"cause", "harm"}), ("canonical", {"good"})])
def test_every_row_is_on_the_screen_at_80x24(slug, variant, tones):
    run = moments_of(slug, variant)[-1]
    shown = read_lesson(slug, variant)
    rows = build_figure(run)
    assert {row.rule.tone for row in rows} - {""} == tones
    for row in rows:
        for text in ("".join(row.text_parts), *row.cells):
            assert text.strip() in shown[row.rule.label]
    assert list(list_picture_warnings(run)) == []


@each_figure
def test_lesson_has_an_ascii_form(slug):
    *_, view = views_of(slug, "broken")
    assert "".join(lines(render_comparison(view, ui_state(ascii=True), 80, 14))).isascii()


def test_earlier_moment_does_not_show_the_outcome():
    *_, view = views_of("hll-bad-merge", "broken")
    moment = moments_of("hll-bad-merge", "broken")[2]
    screen = "".join(lines(render_picture(view, "broken", ui_state(), 80, 18, moment)))
    assert "Sketch of shard 1" in screen
    assert "Merged total" not in screen


@pytest.mark.parametrize(("variant", "verdict"), [("broken", "PASS"), ("canonical", "FAIL")])
def test_figure_that_contradicts_the_verdict_is_not_drawn(variant, verdict):
    *_, view = views_of("bloom-skips-urls", "broken")
    run = view.runs[variant]
    run = replace(run, outcome=replace(run.outcome, verdict=verdict))
    rows = render_picture(replace(view, runs={variant: run}), variant, ui_state(), 80, 18)
    assert "Filter says" not in "".join(lines(rows))
    assert any("view.picture.row: not drawn" in each for each in list_picture_warnings(run))


@pytest.mark.parametrize(
    ("slug", "step"),
    [("ot-divergence", "Her copy loses"), ("bloom-skips-urls", "look “seen”"), ("cms-collateral", "filled every ◆")],
)
def test_drills_and_older_recordings_do_without_the_records_of_a_figure(slug, step, tmp_path):
    spec = load_incident(slug).spec
    with shipped_run(slug, "broken") as run_dir:
        older_dir = shutil.copytree(run_dir, tmp_path / "older")
        shutil.rmtree(older_dir / "picture")
        assert observe_run(run_dir, spec) == observe_run(older_dir, spec)
    *_, view = views_of(slug, "broken")
    view = replace(view, runs={"broken": apply_updates(RunView(), load_updates(spec, older_dir))})
    assert step in "".join(render(stage, view, "broken", 80, 18))
