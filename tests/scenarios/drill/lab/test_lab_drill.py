"""Drills on a real cluster: every fault raises an alert, the baseline raises none, and a mitigation ends the drill."""

from pathlib import Path

import pytest

from scenarios.drill.lab.faults import pick_fault
from tests.scenarios.drill.lab.seeds import SEED_COUNT
from tests.scenarios.faultline_runs import faultline

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(300)]

OPTIONS = ("drill", "--lab", "--scale", "0.4", "--json")


@pytest.fixture(autouse=True)
def _own_state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEED_COUNT.values(), ids=SEED_COUNT)
def test_each_fault_raises_an_alert_and_persists(seed: int, tmp_path: Path) -> None:
    script = tmp_path / "nothing.txt"
    script.write_text("")
    code, found = faultline(*OPTIONS, "--seed", str(seed), "--batches", "6", "--script", str(script))
    batches, alerts = found["log"]["batches"], found["log"]["alerts"]
    struck_s = next(batch["began_s"] for batch in batches if batch["struck"])
    assert code == 1, found
    assert alerts
    assert all(alert["at_s"] > struck_s for alert in alerts)
    assert [batch["violations"] for batch in batches if not batch["struck"]] == [0] * sum(
        not batch["struck"] for batch in batches
    )
    assert all(batch["violations"] for batch in batches if batch["struck"])


def run_script(tmp_path: Path, seed: int, *lines: str) -> tuple[int, dict[str, object]]:
    script = tmp_path / "cure.txt"
    trouble = pick_fault(seed)
    script.write_text("\n".join(("at 4 ack", f"at 8 diagnose {trouble.description}", *lines)))
    return faultline(*OPTIONS, "--seed", str(seed), "--script", str(script))


@pytest.mark.slow
def test_repair_of_the_faulty_component_fixes_it(tmp_path: Path) -> None:
    seed = SEED_COUNT["stalled_disk-3"]
    code, found = run_script(tmp_path, seed, f"at 9 detail {' '.join(pick_fault(seed).nodes)}", "at 12 set repair yes")
    assert code == 0, found
    assert found["score"]["parts"]["recovered"] == 20  # type: ignore[index]
    assert found["log"]["deeds"][-1]["effect"] == "repair crew: fault repaired"  # type: ignore[index]


@pytest.mark.slow
def test_repair_of_another_component_finds_nothing(tmp_path: Path) -> None:
    seed = SEED_COUNT["stalled_disk-1"]
    other = next(name for name in ("n1", "n2") if name not in pick_fault(seed).nodes)
    script = tmp_path / "wrong.txt"
    script.write_text(f"at 4 take\nat 8 diagnose stalled_disk\nat 9 detail {other}\nat 10 set repair yes")
    code, found = faultline(*OPTIONS, "--seed", str(seed), "--batches", "6", "--script", str(script))
    assert code == 1, found
    assert not found["score"]["recovered"]
    assert found["log"]["deeds"][-1]["effect"] == "repair crew: diagnosed fault not found"


def test_repair_needs_the_right_nodes(tmp_path: Path) -> None:
    seed = SEED_COUNT["crashed_process-1"]
    (node,) = pick_fault(seed).nodes
    other = next(name for name in ("n1", "n2") if name != node)
    repair = "mitigate repair yes"
    lines = (f"at 9 {repair}", f"at 10 detail {other}", f"at 11 {repair}", f"at 25 detail {node}", f"at 26 {repair}")
    code, found = run_script(tmp_path, seed, *lines)
    outcomes = [record["outcome"] for record in found["log"]["deeds"] if record["deed"]["verb"] == "set"]  # type: ignore[index]
    assert (code, outcomes) == (0, ["wrong_repair", "repaired"]), found


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "lever"),
    [
        ("hung_process-1", "restart"),
        ("crashed_process-1", "restart"),
        ("slow_leader-1", "set transfer"),
        ("stalled_disk-1", "set replace"),
    ],
)
def test_alternative_mitigations_also_work(tmp_path: Path, kind: str, lever: str) -> None:
    node = pick_fault(SEED_COUNT[kind]).nodes[0]
    target = next(other for other in ("n1", "n2") if other != node) if lever == "set transfer" else node
    code, found = run_script(tmp_path, SEED_COUNT[kind], f"at 9 detail {node}", f"at 12 {lever} {target}")
    assert code == 0, found


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEED_COUNT.values(), ids=SEED_COUNT)
def test_each_fault_pages_and_is_repaired_at_the_responsive_pace(seed: int, tmp_path: Path) -> None:
    fault = pick_fault(seed)
    script = tmp_path / "repair.txt"
    script.write_text(f"at 1 diagnose {fault.cause.id}\nat 1 detail {' '.join(fault.nodes)}\nat 2 mitigate repair yes")
    code, found = faultline("drill", "--lab", "--json", "--pace=responsive", f"--seed={seed}", f"--script={script}")
    assert code == 0, found


@pytest.mark.alone  # an overloaded host gets no score
@pytest.mark.parametrize(
    ("seed", "cause", "zone"), [pytest.param(0, "slow_region", "eu", marks=pytest.mark.slow), (3, "lost_region", "us")]
)
def test_regional_fault_pages_until_it_is_repaired(tmp_path: Path, seed: int, cause: str, zone: str) -> None:
    script = tmp_path / "repair.txt"
    script.write_text(f"at 2 ack\nat 3 diagnose {cause}\nat 4 detail {zone}\nat 5 set repair yes")
    code, found = faultline(*OPTIONS, "--cause", "regions", "--seed", str(seed), "--script", str(script))
    batches = found["log"]["batches"]
    assert code == 0, found
    assert not any(batch["violations"] for batch in batches if not batch["struck"])
    assert any(f"{zone}: " in alert["says"] for alert in found["log"]["alerts"])
    assert found["log"]["deeds"][-1]["effect"] == "repair crew: fault repaired"
