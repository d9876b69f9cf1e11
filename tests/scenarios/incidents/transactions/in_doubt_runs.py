"""Synthetic run directories for 2pc-in-doubt. Times are in ms; the coordinator is down from 1000 to 9000."""

from pathlib import Path
from typing import Any

import msgspec

from scenarios.incidents.transactions._2pc_in_doubt import oracle
from scenarios.records import OracleResult, Records, RunParams
from tests.scenarios.run_dirs import write_ledger, write_lines

CRASH_MS, RESTART_MS = 1_000, 9_000
OPEN = tuple(f"t{number}" for number in range(1, 6))
CENTS = 7
OutcomeByTransfer = dict[str, str]


def prepared(txn: str, at_ms: float, sign: int) -> dict[str, Any]:
    return _line("prepared", txn, at_ms, sign)


def ended(txn: str, at_ms: float, sign: int, kind: str = "aborted", by: str = "c1") -> dict[str, Any]:
    return {**_line(kind, txn, at_ms, sign), "by": by}


def stepped(txn: str, at_ms: float, sign: int, step: str) -> dict[str, Any]:
    return {**_line("stepped", txn, at_ms, sign), "step": step, "account": "B1" if step == "give" else "A1"}


def refused(txn: str, at_ms: float, sign: int) -> dict[str, Any]:
    return {**_line("refused", txn, at_ms, sign), "reason": "no such account"}


def _line(kind: str, txn: str, at_ms: float, sign: int) -> dict[str, Any]:
    return {
        "kind": kind,
        "txn": txn,
        "account": "A1" if sign < 0 else "B1",
        "cents": sign * CENTS,
        "at_ns": round(at_ms * 1e6),
    }


def both(line: Any, *args: Any, **more: Any) -> dict[str, list[dict[str, Any]]]:
    """Build the same record for both banks, at the same time."""
    return {bank: [line(*args, sign, **more)] for bank, sign in (("banka", -1), ("bankb", 1))}


def resolved(at_ms: float, kind: str = "aborted") -> dict[str, list[dict[str, Any]]]:
    """Build five transfers prepared at 900 and later resolved, plus an earlier, a later and a rejected one."""
    lines: dict[str, list[dict[str, Any]]] = {"banka": [], "bankb": []}
    for bank, sign in (("banka", -1), ("bankb", 1)):
        lines[bank] += [prepared("t8", 100, sign), ended("t8", 101, sign, "committed")]
        lines[bank] += [prepared(txn, 900, sign) for txn in OPEN]
        lines[bank] += [ended(txn, at_ms, sign, kind) for txn in OPEN]
        lines[bank] += [prepared("t6", 9_500, sign), ended("t6", 9_501, sign, "committed")]
    lines["bankb"].append(refused("t7", 9_600, 1))
    return lines


def run_oracle(
    root: Path,
    lines: dict[str, list[dict[str, Any]]],
    reported: OutcomeByTransfer | None = None,
    scale: float = 1.0,
    kill_point: str = "all_votes_yes",
    end_ms: float = 20_000,
) -> OracleResult:
    """Run the oracle. `reported` maps transfers to the customers' outcomes, and `end_ms` is the end of the run."""
    params = RunParams("2pc-in-doubt", "broken", {"protocol": "two-phase", "kill_point": kill_point}, 1, scale)
    root.mkdir(parents=True, exist_ok=True)
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    workload = [{"id": f"t{number}", "source": "A1", "target": "B1", "cents": CENTS} for number in range(1, 10)]
    (root / "truth.json").write_bytes(msgspec.json.encode({"workload": workload}))
    events = [("started", 1, {}), ("exited", CRASH_MS, {"status": -9}), ("started", RESTART_MS, {})]
    supervisor = [{"mono_ns": round(at * 1e6), "event": event, "process": "c1", **more} for event, at, more in events]
    write_lines(root / "supervisor.jsonl", supervisor)
    write_lines(root / "phases.jsonl", [{"mono_ns": round(end_ms * 1e6), "phase": "ending", "done": True}])
    history = [
        {"type": kind, "f": "transfer", "value": {"id": txn, "cents": CENTS, "status": 200}}
        for txn, kind in (reported or {}).items()
    ]
    write_lines(root / "history" / "payer.jsonl", history)
    for bank, ledger in lines.items():
        opened = {"kind": "opened", "accounts": {f"{bank[-1].upper()}1": 10_000}, "at_ns": 0}
        write_ledger(root / "ledger" / f"{bank}.jsonl", [opened, *ledger])
    return oracle.judge(Records(root), params)


def rules(judgement: OracleResult) -> dict[str, int]:
    """Return the violations by rule."""
    result: dict[str, int] = {}
    for evidence in judgement.violations:
        result[evidence.rule] = result.get(evidence.rule, 0) + 1
    return result
