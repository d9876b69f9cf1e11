"""Saved drills, and the spaced repetition that selects the next incident."""

from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.report.history import load_all, save
from scenarios.drill.report.practice import next_due_incident, next_due_s
from scenarios.drill.saved.resumable import DAY_S
from scenarios.drill.saved.saved_drill import FORMAT, SavedDrill, read
from scenarios.drill.scoring.scorer import score_drill
from tests.scenarios.drill.scoring.test_scoring import CURE, log

CARDS = load_specs()


def drill(day: float, slug: str = "stale-lock-holder", *, well: bool = True) -> SavedDrill:
    played = log("..✖✖✓✓", *CURE) if well else log("..✖✖✖✖")
    played = msgspec.structs.replace(played, plan=msgspec.structs.replace(played.plan, slug=slug))
    return SavedDrill(FORMAT, day * DAY_S, True, played, score_drill(played))


def test_saved_drill_round_trips(tmp_path: Path) -> None:
    had = drill(20_000)
    path = save(tmp_path / "drills", had)
    assert read(path) == had
    assert path.name.endswith("-stale-lock-holder.json")


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b'{"format": 13, "speed": 1}', r"drill version 13\b.* 12\b.*upgrade faultline"),
        (b'{\n "format": 1,\n "at_s": 17', "drill.json:3: not a saved drill: unexpected end of file"),
        (b'{\n "format": 1,\n "at_s" 17}', "drill.json:3: not a saved drill: JSON is malformed"),
        (b'{"format": 1}', "drill.json: not a saved drill: Object missing required field"),
    ],
)
def test_invalid_file_is_rejected_in_one_line(tmp_path: Path, content: bytes, why: str) -> None:
    path = tmp_path / "drill.json"
    path.write_bytes(content)
    with pytest.raises(UsageError, match=why) as refused:
        read(path)
    assert "\n" not in str(refused.value)


def test_one_damaged_drill_does_not_hide_the_others(tmp_path: Path) -> None:
    newer, older = drill(20_001), drill(20_000, "stale-config-read")
    save(tmp_path, newer)
    save(tmp_path, older)
    (tmp_path / "20200101-000000-x.json").write_bytes(b"{")
    found, wrong = load_all(tmp_path)
    assert (found, len(wrong)) == ([older, newer], 1)
    assert load_all(None) == ([], [])


def test_interval_grows_after_success_and_resets_after_failure() -> None:
    drills = [drill(0), drill(1), drill(4), drill(11, well=False), drill(12)]
    waits = [(next_due_s(drills[:count]) - drills[count - 1].at_s) / DAY_S for count in range(1, 6)]
    assert waits == [1, 3, 7, 1, 1]


def test_success_with_hints_is_due_tomorrow() -> None:
    helped = [drill(0), drill(1)]
    helped[-1] = msgspec.structs.replace(helped[-1], score=msgspec.structs.replace(helped[-1].score, hints=1))
    assert (next_due_s(helped) - helped[-1].at_s) / DAY_S == 1


def test_due_incident_comes_first_and_then_another_family() -> None:
    now_s = 100.0 * DAY_S
    drills = [drill(90, "stale-config-read"), drill(99.5, "stale-lock-holder")]
    assert next_due_incident(CARDS, drills, now_s, 5).slug == "stale-config-read"
    new = {next_due_incident(CARDS, drills[1:], now_s, draw).scenario.family for draw in range(30)}
    assert len(new) > 3
    assert load_incident("stale-lock-holder").spec.scenario.family not in new
    assert len({next_due_incident(CARDS, [], now_s, draw).slug for draw in range(60)}) > 20


def test_successes_displace_only_successes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("scenarios.drill.report.history.SAVED_DRILLS_MAX", 2)
    (tmp_path / "0-my-notes.json").touch()
    failed = save(tmp_path, drill(20_000, well=False))
    solved = [save(tmp_path, drill(20_001 + day)) for day in range(3)]
    assert sorted(tmp_path.iterdir()) == [tmp_path / "0-my-notes.json", failed, *solved[1:]]
