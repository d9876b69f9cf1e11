"""`IncidentView`: comparable pairs, and the settings and seed of the next run."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.next_run import fix_settings_to_carry_over, seed_to_reuse, were_overrides_applied
from tui.modes.incidents.runs import IncidentRuns, RunDefaults


def test_run_with_skipped_faults_is_not_compared_with_a_faulted_run() -> None:
    over = incidents_at()
    spared = replace(over.runs["broken"], answers=("nothing",))
    assert over.comparable_outcomes is not None
    assert replace(over, runs={**over.runs, "broken": spared}).comparable_outcomes is None


def test_setting_counts_as_tried_once_its_run_ends() -> None:
    over = incidents_at()
    toggles = over.runs["broken"].settings | {"fencing": "on"}
    chosen = replace(over, overrides={"broken": {"fencing": "on"}})
    assert not were_overrides_applied(chosen, "broken")
    assert were_overrides_applied(
        replace(chosen, runs={**over.runs, "broken": replace(over.runs["broken"], settings=toggles)}), "broken"
    )
    assert not were_overrides_applied(over, "broken")


def test_rerun_with_a_changed_setting_keeps_the_seed() -> None:
    over = incidents_at(sides=("broken",))
    opened = over.runs["broken"].description
    assert opened is not None
    turned = replace(over, overrides={"broken": {"fencing": "on"}})
    assert seed_to_reuse(turned, ("broken",)) == opened.seed
    assert seed_to_reuse(over, ("canonical",)) == opened.seed
    assert seed_to_reuse(over, ("broken",)) == 0, "the same once more shows something only with another one"
    assert seed_to_reuse(turned, ("broken", "canonical")) == 0
    assert seed_to_reuse(replace(turned, session_run_dirs=frozenset()), ("broken",)) == 0, (
        "it was there before this session"
    )


def test_manual_partial_fix_is_kept_when_another_part_is_chosen() -> None:
    over = incidents_at()
    assert over.incident is not None
    over = replace(over, incident=replace(over.incident, minimal_fix=("fencing=on", "lock=raft")))
    turned = replace(
        over.runs["broken"], settings=over.runs["broken"].settings | {"fencing": "on"}, answers=("as it happened",)
    )
    by_hand = replace(over, runs={**over.runs, "broken": turned})
    assert fix_settings_to_carry_over(by_hand, "broken", "lock") == {"fencing": "on"}
    assert fix_settings_to_carry_over(by_hand, "broken", "ttl_ms") == {}, "which is no part of it"
    assert (
        fix_settings_to_carry_over(replace(by_hand, overrides={"broken": {"fencing": "off"}}), "broken", "lock") == {}
    ), "somebody chose since"
    assert fix_settings_to_carry_over(over, "broken", "lock") == {}


def test_next_run_includes_the_manual_partial_fix(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "tui.modes.incidents.runs.fix_settings_to_carry_over",
        lambda _, side, toggle: {"fencing": "on"} if toggle == "lock" else {},
    )
    runs = IncidentRuns(tmp_path, lambda _: None, lambda *_: None, RunDefaults())
    runs.select("stale-lock-holder")
    runs.override_setting("stale-lock-holder", "broken", "lock", "raft")
    assert runs.view.overrides == {"broken": {"fencing": "on", "lock": "raft"}}
