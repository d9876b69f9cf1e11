"""The numbers and the sentence of a `what if` answer, for observations that are written by hand."""

import pytest

from cluster.core.types import MS, SECOND
from cluster.sim.questions import measures
from cluster.sim.questions.observation import Observation, Period
from cluster.sim.questions.pair import choose_pair, list_chance_differences
from cluster.sim.questions.real_run import RealRun
from cluster.sim.questions.sentence import build_sentence
from cluster.sim.questions.zone_writes import ZoneWrites

END_US = 5 * SECOND
RERUNS = 20  # enough for an effect that only some of the reruns show


def pair_up(changed):
    return [(seen, seen) for seen in changed]


def build_real_run(winners):
    return RealRun({measures.ELECTIONS: len(winners)}, (), END_US, is_live=False, winners=winners, failed_checks=[])


def build_reruns(elected_count):
    elected = Observation(start_us=0, end_us=END_US, elected_at_us=[SECOND])
    quiet = Observation(start_us=0, end_us=END_US)
    return [elected] * elected_count + [quiet] * (RERUNS - elected_count)


@pytest.mark.parametrize(
    ("before", "after", "clause"),
    [
        (0, 20, "there is an election"),
        (0, 12, "there is an election in 12 of 20 reruns instead of 0"),
        (8, 20, "there is an election in 20 of 20 reruns instead of 8"),
        (20, 0, "there is no election"),
    ],
)
def test_reruns_with_an_election_are_counted_unless_each_side_is_unanimous(before, after, clause):
    original = build_reruns(before)
    changed = build_reruns(after)
    compared = measures.compare_sides(original, changed, END_US)
    sentence = build_sentence(
        "with the change", compared, 0, pair_up(changed), real={measures.ELECTIONS: 0}, shortest=changed[0]
    )
    assert sentence == f"With the change, {clause}."


@pytest.mark.parametrize(
    ("start_s", "end_s", "counted_s"),
    [
        pytest.param(1, 3, 2, id="within"),
        pytest.param(4, 9, 1, id="across the end"),
        pytest.param(6, 9, 0, id="after the end"),
    ],
)
def test_period_counts_only_up_to_the_end_of_the_comparison(start_s, end_s, counted_s):
    period = Period(start_s * SECOND, end_s * SECOND)
    seen = Observation(start_us=0, end_us=2 * END_US, client_outages=[period], stale_leaders=[period])
    values = measures.measure(seen, END_US)
    assert values[measures.OUTAGE] == values[measures.TWO_LEADERS] == counted_s * SECOND


def build_rerun(outage_ms, *, has_election=False):
    outages = [Period(0, outage_ms * MS)] if outage_ms else []
    return Observation(
        start_us=0,
        end_us=END_US,
        client_outages=outages,
        elected_at_us=[SECOND] * has_election,
        winners=["n1"] * has_election,
    )


def compare_outages(before_ms, after_ms):
    original = [build_rerun(each) for each in before_ms]
    changed = [build_rerun(each) for each in after_ms]
    return changed, measures.compare_sides(original, changed, END_US)


@pytest.mark.parametrize(
    ("before_ms", "after_ms", "clause"),
    [
        (200, 0, ", and the outage disappears"),
        (0, 200, ", and there is an outage of 200 ms"),
        (1_090, 150, ", and the outage lasts 150 ms instead of 1.1 s"),
        (5_000, 150, ", and the outage lasts 150 ms instead of at least 5.0 s"),
    ],
)
def test_outage_is_worded_with_the_figures_of_the_lanes(before_ms, after_ms, clause):
    changed, compared = compare_outages([before_ms] * 5, [after_ms] * 5)
    sentence = build_sentence(
        "with it", compared, 0, pair_up(changed), real={measures.ELECTIONS: 0}, shortest=changed[0]
    )
    assert sentence == f"With it, there is still no election{clause}."


@pytest.mark.parametrize(
    ("before_ms", "after_ms", "is_effect"),
    [(100, 110, False), (100, 120, True), (900, 950, False), (4_000, 4_200, True)],
)
def test_difference_in_time_must_be_noticeable(before_ms, after_ms, is_effect):
    _, compared = compare_outages([before_ms] * 5, [after_ms] * 5)
    assert compared[measures.OUTAGE].is_effect == is_effect


def test_lanes_do_not_differ_where_the_table_has_no_effect():
    elections = [(True, False), (False, True), (True, True), (False, False), (True, False)]
    pairs = [(build_rerun(0, has_election=first), build_rerun(0, has_election=second)) for first, second in elections]
    compared = measures.compare_sides(*zip(*pairs, strict=True), END_US)
    assert list_chance_differences(compared, 0) == [measures.ELECTIONS]
    assert choose_pair(pairs, compared, build_real_run(["n1"])) == 2
    assert choose_pair(pairs, compared, build_real_run([])) == 3


def test_rare_short_outage_is_worded_by_its_longest():
    changed, compared = compare_outages([1_000] * 5, [0, 0, 0, 0, 102])
    sentence = build_sentence(
        "with it", compared, 0, pair_up(changed), real={measures.ELECTIONS: 0}, shortest=changed[0]
    )
    assert sentence.endswith("the outage lasts at most 102 ms instead of 1.0 s.")


def build_sentence_about(original, changed, zones=()):
    compared = measures.compare_sides(original, changed, END_US)
    pairs = list(zip(original, changed, strict=True))
    return build_sentence("with it", compared, 0, pairs, real={measures.ELECTIONS: 0}, shortest=changed[0], zones=zones)


def test_several_outages_are_not_worded_as_one():
    twice = Observation(start_us=0, end_us=END_US, client_outages=[Period(0, 200 * MS), Period(SECOND, 1_300 * MS)])
    sentence = build_sentence_about([build_rerun(150)] * 5, [twice] * 5)
    assert sentence.endswith("2 outages last 500 ms in all instead of 150 ms.")


def test_difference_that_may_be_chance_follows_the_effects():
    changed = [build_rerun(300, has_election=index > 2) for index in range(5)]
    assert build_sentence_about([build_rerun(0)] * 5, changed) == (
        "With it, there is an outage of 300 ms, and there is an election in 2 of 5 reruns instead of 0, "
        "which may be chance."
    )


@pytest.mark.parametrize(
    ("medians_us", "clause"),
    [
        ((None,) * 5, "clients in eu get no service"),
        ((None,) * 4 + (200 * MS,), "a write takes 200 ms or none from eu (was 80 ms)"),
    ],
)
def test_zone_gets_no_service_only_if_it_gets_none_in_every_rerun(medians_us, clause):
    zone = ZoneWrites(zone="eu", real=(), original=(80 * MS,) * 5, changed=medians_us, is_effect=True)
    assert build_sentence_about([build_rerun(0)] * 5, [build_rerun(0)] * 5, [zone]) == f"With it, {clause}."


def test_lane_is_typical_of_its_side_even_if_the_other_side_is_far_longer():
    before = [build_rerun(4_500 + 10 * index) for index in range(5)]
    after = [build_rerun(each) for each in (150, 180, 326, 170, 190)]
    compared = measures.compare_sides(before, after, END_US)
    assert choose_pair(list(zip(before, after, strict=True)), compared, build_real_run([])) == 1
