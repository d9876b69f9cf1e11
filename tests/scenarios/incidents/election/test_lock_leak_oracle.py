"""Unit tests of the lock-leak-crash oracle on synthetic records."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import Outcome, compute_verdict
from tests.scenarios.run_dirs import write_ledger, write_lines

S = 1_000_000_000
DEAD, LIVE = "w1/11", "w2/22"
FIXED = {
    "ttl": "2s",
    "heartbeat": "on",
    "crash_cleanup": "off",
    "owner_token": "on",
    "atomic": "on",
    "crash": "kill",
}
CRASH = 1 * S
REQUEST_TIMES = [5 * S + i for i in range(10)]


def line(at_ns: int, kind: str, unit: str, owner: str, purchase: str = "") -> dict[str, Any]:
    return {"mono_ns": at_ns, "kind": kind, "unit": unit, "owner": owner, "purchase": purchase}


def refused(at_ns: int) -> dict[str, Any]:
    return {"mono_ns": at_ns, "kind": "refused", "sku": "sku3", "purchase": "p-9", "left": 5}


def key(unit: str, owner: str) -> dict[str, Any]:
    return {"mono_ns": 12 * S, "kind": "key", "key": f"hold:{unit}", "value": owner, "left_ms": -1}


HELD = [line(900_000_000 + i, "held", f"sku3.u{i}", f"{DEAD}/{i}", f"p-{i}") for i in range(1, 6)]
LONG = [line(2 * S, "held", "sku5.u1", f"{LIVE}/1", "p-6"), line(7 * S, "sold", "sku5.u1", f"{LIVE}/1", "p-6")]


def leak_run(
    root: Path,
    more: list[dict[str, Any]] | None = None,
    *,
    held: list[dict[str, Any]] = HELD,
    long: list[dict[str, Any]] = LONG,
    keys: list[dict[str, Any]] | None = None,
    confirmed: tuple[str, ...] = ("p-6",),
    request_times: list[int] = REQUEST_TIMES,
    outcome_types: dict[str, str] | None = None,
    fault_injected: bool = True,
    dumped: bool = True,
) -> Path:
    """Build a run in which w1 crashes at 1 s with five holds, and w2 has a 5 s checkout.

    `outcome_types` maps purchases to outcome types ("" for none); those in `confirmed` are "ok". `more` extends
    the inventory's ledger.
    """
    outcomes = dict.fromkeys(confirmed, "ok") | (outcome_types or {})
    params = {"slug": "lock-leak-crash", "variant": "canonical", "toggles": FIXED, "seed": 1, "scale": 1.0}
    root.mkdir(parents=True, exist_ok=True)
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    (root / "truth.json").write_bytes(msgspec.json.encode({"workload": [{"id": purchase} for purchase in outcomes]}))
    write_lines(
        root / "supervisor.jsonl", [{"mono_ns": CRASH, "event": "exited", "process": "w1", "pid": 11, "status": -9}]
    )
    landed = {"mono_ns": CRASH, "do": "kill", "target": "w1", "on": "failpoint:inv.after_hold@w1", "phase": "landed"}
    write_lines(root / "faults.jsonl", [landed] if fault_injected else [])
    write_lines(root / "trace" / "w1.jsonl", [{**taken, "event": "hold.taken"} for taken in held])
    invokes = [
        {
            "index": i,
            "time": at,
            "type": "invoke",
            "f": "purchase",
            "value": {"sku": "sku3", "purchase": f"p-{i + 100}"},
        }
        for i, at in enumerate(request_times)
    ]
    for i, (purchase, kind) in enumerate(outcomes.items(), 200):
        invoke = {
            "index": i,
            "time": 2 * S,
            "type": "invoke",
            "f": "purchase",
            "value": {"sku": "sku5", "purchase": purchase},
        }
        invokes += [invoke, {**invoke, "time": 8 * S, "type": kind}] if kind else [invoke]
    write_lines(root / "history" / "shopper.jsonl", invokes)
    write_ledger(
        root / "ledger" / "inventory.jsonl",
        sorted([*held, *long, *(more or [])], key=lambda entry: int(entry["mono_ns"])),
    )
    dump_summary = [{"mono_ns": 12 * S, "kind": "dumped", "keys": 0}] if dumped else []
    write_ledger(root / "ledger" / "dump.jsonl", [*(keys or []), *dump_summary])
    return root


def judged(run_dir: Path) -> Outcome:
    return compute_verdict(load_incident("lock-leak-crash"), run_dir, 1.0)


def test_released_units_and_rejections_just_after_the_crash_pass(tmp_path: Path) -> None:
    again = [line(4 * S, "held", "sku3.u1", f"{LIVE}/2", "p-7"), line(5 * S, "sold", "sku3.u1", f"{LIVE}/2", "p-7")]
    outcome = judged(leak_run(tmp_path, [refused(2 * S), *again], confirmed=("p-6", "p-7")))
    assert (outcome.verdict, outcome.violations.count) == ("PASS", 0)
    assert (outcome.metrics["sold"], outcome.metrics["refused"]) == (2, 1)


def test_leftover_key_is_a_violation_only_if_its_owner_exited(tmp_path: Path) -> None:
    outcome = judged(leak_run(tmp_path, keys=[key("sku3.u1", f"{DEAD}/1"), key("sku5.u2", f"{LIVE}/9")]))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"stranded_unit": 1})
    assert outcome.violations.evidence[0].records == ("ledger/dump.jsonl:1",)


def test_rejection_counts_only_while_a_unit_is_stranded(tmp_path: Path) -> None:
    taken = [line(6 * S + i, "held", f"sku3.u{i}", f"{LIVE}/{i + 1}") for i in range(1, 6)]
    outcome = judged(leak_run(tmp_path, [refused(3 * S), refused(5 * S), *taken, refused(7 * S)]))
    assert outcome.violations.by_rule == {"refused_for_a_stranded_unit": 1}


def test_reaped_unit_is_not_stranded(tmp_path: Path) -> None:
    reaped = [line(2 * S, "reaped", f"sku3.u{i}", f"{DEAD}/{i}") for i in range(1, 6)]
    assert judged(leak_run(tmp_path, [*reaped, refused(5 * S)])).verdict == "PASS"


def test_double_hold_and_double_sale_are_violations(tmp_path: Path) -> None:
    other = [line(4 * S, "held", "sku5.u1", "w3/33/1", "p-7"), line(5 * S, "sold", "sku5.u1", "w3/33/1", "p-7")]
    outcome = judged(leak_run(tmp_path, other, confirmed=("p-6", "p-7")))
    assert outcome.violations.by_rule == {"sold_twice": 1, "held_twice": 1}


@pytest.mark.parametrize(("kind", "verdict"), [("fail", "FAIL"), ("info", "FAIL"), ("", "VACUOUS")])
def test_sale_not_confirmed_to_the_shopper_is_a_violation(tmp_path: Path, kind: str, verdict: str) -> None:
    outcome = judged(leak_run(tmp_path, confirmed=(), outcome_types={"p-6": kind}))
    assert (outcome.verdict, outcome.violations.by_rule) == (verdict, {"sale_without_a_buyer": 1} if kind else {})
    assert outcome.labelled_coverage()["every purchase has a recorded outcome"] is bool(kind)


def test_unrequested_sale_is_a_violation(tmp_path: Path) -> None:
    assert judged(leak_run(tmp_path, confirmed=())).violations.by_rule == {"sale_without_a_buyer": 1}


def test_confirmed_sale_missing_from_the_ledger_is_a_violation(tmp_path: Path) -> None:
    outcome = judged(leak_run(tmp_path, confirmed=("p-6", "p-8")))
    assert outcome.violations.by_rule == {"sale_without_a_line": 1}


@pytest.mark.parametrize(
    "changed",
    [
        {"fault_injected": False},
        {"held": HELD[:4]},
        {"held": [*HELD, line(950_000_000, "held", "sku1.u1", f"{DEAD}/6")]},
        {"long": [LONG[0], {**LONG[1], "mono_ns": 6 * S}]},
        {"long": LONG[:1], "confirmed": ()},
        {"request_times": REQUEST_TIMES[:9]},
        {"dumped": False},
    ],
    ids=["no fault", "four units", "six units", "four seconds", "never ended", "nine requests", "no dump"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, changed: dict[str, Any]) -> None:
    assert judged(leak_run(tmp_path, **changed)).verdict == "VACUOUS"
