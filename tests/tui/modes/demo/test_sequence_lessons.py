"""The lessons that are drawn as sequences, from their shipped runs."""

import re
from collections import Counter

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_specs
from tests.tui.builders import ui_state
from tests.tui.modes.demo.shipped_runs import views_of
from tests.tui.row_text import lines
from tui.modes.demo.panes import stage
from tui.modes.demo.state import DemoState
from tui.modes.incidents.panes.drawings.picture import prepare_scene
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS

pytestmark = pytest.mark.exhaustive

STAGE_SIZE = (80, 18)  # of a terminal with 24 rows
SLUGS = [spec.slug for spec in load_specs() if spec.view.picture.form == "sequence"]


def load_view(slug):
    *_, view = views_of(slug, BROKEN)
    return view


def find_sequence(view, variant):
    return prepare_scene(view, variant).picture.sequence


def render(view, step, size=STAGE_SIZE):
    ui = ui_state(DemoState((view.slug,), step=step), screen="demo", has_lab=False)
    return "\n".join(lines(stage.rows(view, ui, *size)))


def list_missing_steps(sequence, screen):
    """Return the essential steps, and the faults before the outcome, that have no label of their own on the screen."""
    outcome = next(index for index, step in enumerate(sequence.steps) if step.tone in ("harm", "good"))
    faults = [step for step in sequence.steps[:outcome] if step.tone in ("paused", "down", "network")]
    essential = [step for step in sequence.steps if step.is_essential]
    assert sequence.steps[outcome] in essential
    assert len(essential) > 1, "the picture must declare the reason too"
    distinct = {(step.text, step.sender, step.receiver) for step in (*faults, *essential)}
    missing = []
    for text, count in Counter(text for text, _, _ in distinct).items():
        # No word may adjoin the label, or "charge again" would pass for "charge".
        labels = re.findall(rf"(?<![a-z,]) {re.escape(text)}(?: (?!\w)|$)", screen, re.MULTILINE)
        if len(labels) < count:
            missing.append(text)
    return missing


@pytest.mark.parametrize("slug", SLUGS)
def test_essential_steps_are_on_the_screen_at_80x24(slug):
    view = load_view(slug)
    common, *parts = re.split(r"^ (?:BROKEN|FIXED) .*", render(view, "lesson"), flags=re.MULTILINE)
    for variant, part in zip(VARIANTS, parts, strict=True):
        sequence = find_sequence(view, variant)
        assert list_missing_steps(sequence, common + part) == [], variant
        assert list_missing_steps(sequence, render(view, variant)) == [], variant


@pytest.mark.parametrize("slug", SLUGS)
def test_no_label_or_card_is_clipped(slug):
    view = load_view(slug)
    for step in (*VARIANTS, "lesson"):
        assert "…" not in render(view, step)
        assert "…" not in render(view, step, (120, 24))


@pytest.mark.parametrize("slug", SLUGS)
def test_both_runs_have_the_same_actors(slug):
    view = load_view(slug)
    broken, fixed = (find_sequence(view, variant).actors for variant in VARIANTS)
    assert [actor.id for actor in broken] == [actor.id for actor in fixed]


def test_paused_node_is_suspected_in_the_fixed_run_too_but_only_marked_down():
    texts = [step.text for step in find_sequence(load_view("gc-false-positive"), FIXED).steps]
    assert texts.index("no heartbeat: suspected") < texts.index("marked down, not removed")


@pytest.mark.parametrize("slug", SLUGS)
def test_actor_that_is_down_or_paused_during_an_essential_step_has_a_step_that_says_so(slug):
    view = load_view(slug)
    for variant in VARIANTS:
        announced = set()
        for step in find_sequence(view, variant).steps:
            announced.add((step.receiver, step.tone))
            for actor in find_sequence(view, variant).actors:
                condition = step.conditions.get(actor.id)
                if step.is_essential and condition in ("down", "paused"):
                    assert (actor.id, condition) in announced, step


def test_copy_reaches_a_replica_only_after_the_lesson_has_healed_the_partition():
    fixed = render(load_view("one-quorum-stale"), "lesson").partition("FIXED")[2]
    assert fixed.index("the partition heals") < fixed.index("gets v2")


@pytest.mark.parametrize("variant", VARIANTS)
def test_writes_of_the_two_regions_race_in_both_runs(variant):
    steps = find_sequence(load_view("lww-lost-update"), variant).steps
    first, second = (step.at_s for step in steps if step.receiver == "store")
    assert second - first < 0.3  # the latency between the regions


def test_wrong_clock_is_corrected_before_the_fixed_run_writes():
    texts = [step.text for step in find_sequence(load_view("lww-lost-update"), FIXED).steps]
    assert (
        texts.index("its clock is set wrong") < texts.index("NTP has corrected its clock") < texts.index("phone only")
    )


def test_clock_skew_of_a_slowed_run_is_shown_at_normal_speed():
    view = load_view("lww-lost-update")
    assert view.runs[BROKEN].scale >= 1.5
    skew_s = float(re.search(r"clock (\S+) s ahead", render(view, BROKEN))[1])
    assert 1.5 < skew_s <= 2  # the measurement falls short by the write's latency


@pytest.mark.parametrize(
    ("slug", "settings"),
    [
        ("lock-leak-crash", "ttl=2s   heartbeat=on   owner_token=on"),
        ("saga-no-compensation", "compensation=on +1"),
        ("lww-lost-update", "cas=email   granularity=column"),
        ("double-refund", "idempotency=on   key=saga+step+kind +1"),
    ],
)
def test_top_row_does_not_pass_off_a_wrong_fix_as_the_whole_fix(slug, settings):
    top_row = render(load_view(slug), FIXED).splitlines()[0]
    assert top_row.endswith(f"  {settings}")


def test_top_row_names_the_fix_in_a_rehearsal_of_an_older_fixed_variant():
    view = load_view("gc-false-positive")
    older = replace(view.runs[FIXED], settings={**view.runs[FIXED].settings, "phi": "8"})
    top_row = render(replace(view, runs={**view.runs, FIXED: older}), FIXED).splitlines()[0]
    assert top_row.endswith(" phi=8   on_suspect=mark_down")
