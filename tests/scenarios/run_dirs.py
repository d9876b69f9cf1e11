"""Synthetic run directories for a stale-lock-holder run with two orders."""

from pathlib import Path
from typing import Any

import msgspec

from scenarios.record_writer import GENESIS_HASH, digest, encode
from scenarios.records.reader import DELAYS_FILE, RUNNER

SECOND_NS = 1_000_000_000
ORDERS = ("order-1", "order-2")
TOGGLES = {"fencing": "off", "lock": "redis", "ttl_ms": "1000", "watchdog": "off", "check_before_write": "off"}


def write_lines(path: Path, lines: list[dict[str, Any]]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"".join(map(encode, lines)))


def write_ledger(path: Path, lines: list[dict[str, Any]]) -> None:
    """Write records with a ledger's hash chain."""
    before, chained = GENESIS_HASH, []
    for number, line in enumerate(lines):
        chained.append({"seq": number, "mono_ns": number, "prev_sha": before, **line})
        before = digest(encode(chained[-1]))
    write_lines(path, chained)


def write_ending(root: Path, *, done: bool) -> None:
    """Write the runner's record of whether all clients had finished when the run ended."""
    write_lines(
        root / "phases.jsonl", [{"mono_ns": 1, "phase": "running"}, {"mono_ns": 2, "phase": "ending", "done": done}]
    )


def charged(order: str, caller: str, kind: str = "charged") -> dict[str, Any]:
    return {
        "kind": kind,
        "order": order,
        "cents": 1,
        "token": 1 if caller == "w1" else 2,
        "caller": caller,
        "request": 1,
    }


CHARGED_ONCE = [charged(order, "w2") for order in ORDERS]
CHARGED_TWICE = CHARGED_ONCE + [charged(order, "w1") for order in ORDERS]


def with_delays(root: Path, *delays: tuple[str, float, float], done: bool = True, partial: bool = False) -> Path:
    """Add delays, each as (process, start, length) in seconds, to a run whose workload lasts from 10 s to 20 s."""
    lines = [
        {
            "process": process,
            "since_ns": round(at_s * SECOND_NS),
            "delay_ns": round(duration_s * SECOND_NS),
            "mono_ns": round((at_s + duration_s) * SECOND_NS),
        }
        for process, at_s, duration_s in ((RUNNER, 0, 0), *delays)
    ]
    write_lines(root / DELAYS_FILE, lines)
    ending = {"mono_ns": 20 * SECOND_NS, "phase": "ending", "done": done, "partial": partial}
    write_lines(root / "phases.jsonl", [{"mono_ns": 10 * SECOND_NS, "phase": "running"}, ending])
    return root


def stale_lock_run(
    root: Path, ledger: list[dict[str, Any]], fencing: str = "off", *, late: bool = True, done: bool = True
) -> Path:
    """Build records in which w1 takes both locks and is paused from 100 to 200, and w2 takes the locks at 150.

    w1 sends at 210 if `late`, otherwise at 90. `done` means that the clients finished in time.
    """
    params = {
        "slug": "stale-lock-holder",
        "variant": "broken",
        "toggles": {**TOGGLES, "fencing": fencing},
        "seed": 1,
        "scale": 1.0,
    }
    root.mkdir(parents=True, exist_ok=True)
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    (root / "truth.json").write_bytes(
        msgspec.json.encode({"workload": [{"id": order, "cents": 1} for order in ORDERS]})
    )
    stops = [("stopped", 100), ("continued", 200)]
    write_lines(root / "supervisor.jsonl", [{"mono_ns": at, "event": event, "process": "w1"} for event, at in stops])
    for worker, at, end in (("w1", 10, "lock.lost"), ("w2", 150, "lock.released")):
        taken = [{"mono_ns": at, "process": worker, "event": "lock.acquired", "order": order} for order in ORDERS]
        ended = [{"mono_ns": at + 205, "process": worker, "event": end, "order": order} for order in ORDERS]
        write_lines(root / "trace" / f"{worker}.jsonl", taken + ended)
    sent = [
        {"time": 210 if late else 90, "type": "invoke", "f": "charge", "value": {"order": order}} for order in ORDERS
    ]
    write_lines(root / "history" / "w1.jsonl", sent)
    write_ending(root, done=done)
    write_ledger(root / "ledger" / "payd.jsonl", ledger)
    return root
