"""The measured effects of mitigations, and the minimal fix."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import NewerFormat, UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.scoring.effects import (
    FORMAT,
    Effects,
    Measurement,
    changes_to_fixed_variant,
    find_minimal_fix,
    load_effects,
    read_local,
    read_shipped,
    save,
)
from scenarios.drill.scoring.rating import Rating
from scenarios.records import Records
from scenarios.verdict.metrics import evaluate_metric
from tests.scenarios.synthetic_runs import run_dir

SHIPPED_WITH = [found for card in load_specs() if (found := read_shipped(card.slug)) is not None]
UNTOUCHED = Measurement((), "FAIL", 10, 1.0)
FOUND = Effects(FORMAT, "retry-double-charge", 7, UNTOUCHED, (), ("a=1", "b=1"))


@pytest.mark.parametrize(
    ("violations", "served", "does"),
    [
        (10, 1.0, Rating.NONE),
        (7, 1.0, Rating.MITIGATES),
        (13, 1.0, Rating.WORSENS),
        (0, 0.1, Rating.WORSENS),
        (0, 0.6, Rating.MITIGATES),
        (0, 1.0, Rating.FIXES),
    ],
)
def test_effect_of_a_setting_is_derived_from_its_metrics(violations: int, served: float, does: Rating) -> None:
    assert FOUND.classify(Measurement(("c=1",), "FAIL" if violations else "PASS", violations, served)) == does


def test_change_that_trades_violations_for_side_effects_reduces_the_impact() -> None:
    assert FOUND.classify(Measurement(("c=1",), "FAIL", 10, 0.9, side_effects=10)) == Rating.MITIGATES
    assert FOUND.classify(Measurement(("c=1",), "FAIL", 20, 1.0, side_effects=10)) == Rating.WORSENS


def test_throughput_is_shown_with_the_violations() -> None:
    """A protocol can cause no violations and still serve only some requests."""
    in_doubt = replace(FOUND, unmitigated=Measurement((), "FAIL", 7, 0.41))
    told = {
        served: in_doubt.describe_served(Measurement(("c=1",), "PASS", 0, served)) for served in (0.97, 0.71, 0.42, 0.0)
    }
    assert told == {
        0.97: "97% served, 41% without it",
        0.71: "71% served, 41% without it",
        0.42: "",
        0.0: "0% served, 41% without it",
    }
    assert in_doubt.describe_served(Measurement(("c=1",), "FAIL", 7, 0.46)) == "", "nothing came of it"


def test_setting_that_helps_only_in_combination_is_part_of_the_fix() -> None:
    assert FOUND.classify(Measurement(("a=1",), "FAIL", 10, 1.0)) == Rating.PART_OF_FIX


def test_no_effect_means_no_change_in_impact_throughput_or_fix() -> None:
    alone = (
        Measurement(("a=1",), "FAIL", 10, 1.0),
        Measurement(("c=1",), "FAIL", 10, 0.99),
        Measurement(("d=1",), "FAIL", 9, 1.0),
        Measurement(("e=1",), "FAIL", 10, 0.9),
        Measurement(("f=1",), "PASS", 0, 1.0),
    )
    assert replace(FOUND, single_change_runs=(*alone, Measurement(("b=2",), "FAIL", 10, 1.0))).decoy_candidates == (
        "c=1",
    )


@pytest.mark.parametrize(
    ("violations", "does"),
    [(15, Rating.NONE), (12, Rating.NONE), (18, Rating.WORSENS), (9, Rating.NONE), (8, Rating.MITIGATES)],
)
def test_random_variation_is_not_attributed_to_a_setting(violations: int, does: Rating) -> None:
    varying = replace(FOUND, unmitigated=Measurement((), "FAIL", 11, 1.0), repeat_violations=(14, 15, 12))
    one = Measurement(("c=1",), "FAIL", violations, 1.0)
    assert varying.classify(one) == does
    assert replace(varying, single_change_runs=(one,)).decoy_candidates == (("c=1",) if 11 <= violations <= 15 else ())


def test_local_measurements_override_the_shipped_ones(tmp_path: Path) -> None:
    slug = "stale-lock-holder"
    there = load_effects(tmp_path, slug)
    assert there is not None
    assert not there.measured_locally
    save(tmp_path, replace(there, seed=8, measured_locally=True))
    here = load_effects(tmp_path, slug)
    assert here is not None
    assert (here.seed, here.measured_locally) == (8, True)


@pytest.mark.parametrize("found", SHIPPED_WITH, ids=[found.slug for found in SHIPPED_WITH])
def test_shipped_effects_match_the_spec(found: Effects) -> None:
    """After renaming or removing a setting, run `faultline matrix SLUG --seed 7 --save` again."""
    card = load_incident(found.slug).spec
    levers = {toggle.name: toggle for toggle in card.settings if not toggle.configures_failure}
    for one in found.single_change_runs:
        name, _, value = one.changes[0].partition("=")
        assert value in levers[name].values
    assert (found.unmitigated.verdict, bool(found.minimal_fix)) == ("FAIL", True)
    assert {*found.minimal_fix} <= {*changes_to_fixed_variant(card)}
    assert {*found.harmless} <= {*found.decoy_candidates}


def test_unpublished_total_counts_as_no_service(tmp_path: Path) -> None:
    """A total that is never published cannot be wrong, but that is not a fix."""
    card = load_incident("hll-bad-merge").spec
    found = []
    for kind, users in (("published", 58_900), ("refused", 0)):
        root = run_dir(
            tmp_path / kind, card.slug, "broken", {}, [], ledger_merger=[{"kind": kind, "users": users, "mono_ns": 5}]
        )
        found.append(
            evaluate_metric(card.drill.served.expression, Records(root)) / card.drill.served.fixed_variant_value
            if card.drill.served
            else None
        )
    assert found == [pytest.approx(0.98, abs=0.01), 0]


def test_minimal_fix_omits_unneeded_settings() -> None:
    assert find_minimal_fix(("a", "b", "c", "d"), lambda settings: {"b", "d"} <= {*settings}) == ("b", "d")
    assert find_minimal_fix(("a", "b", "c"), lambda settings: "a" in settings or {"b", "c"} <= {*settings}) == ("a",)
    assert find_minimal_fix(("a",), lambda settings: True) == ("a",)
    assert find_minimal_fix(("a", "b"), lambda settings: False) == ()


def test_only_settings_available_on_call_are_considered() -> None:
    card = load_incident("retry-double-charge").spec
    assert {one.partition("=")[0] for one in changes_to_fixed_variant(card)} == {
        "client_key",
        "server_idem",
        "store",
        "concurrent",
    }


def test_saved_effects_are_read_back(tmp_path):
    save(tmp_path, FOUND)
    assert read_local(tmp_path, FOUND.slug) == FOUND
    assert read_local(tmp_path, "double-refund") is None
    assert read_local(None, FOUND.slug) is None


@pytest.mark.parametrize(
    ("content", "error"), [('{"format": 2, "new": []}', NewerFormat), ("{", UsageError), ("[" * 1_000, UsageError)]
)
def test_unusable_effects_file_is_reported_and_the_shipped_one_is_used(tmp_path, content, error):
    path = save(tmp_path, FOUND)
    path.write_text(content)
    with pytest.raises(error):
        read_local(tmp_path, FOUND.slug)
    warnings = []
    assert load_effects(tmp_path, FOUND.slug, warnings.append) == read_shipped(FOUND.slug)
    (warning,) = warnings
    assert warning.startswith(str(path))
