"""Oracle: check the inventory's ledger and the Redis key dump against the supervisor's process exits.

Violations:
- A unit is still held at the end by a process that exited more than three seconds earlier (the time allowed for holds
  to expire).
- A purchase is rejected while a unit is stranded in that way.
- A unit is sold twice, or held by two running owners at once.
- The ledger and the shopper disagree about a sale.

Coverage: w1 exited with exactly five holds, one checkout took more than twice the TTL, and w1's product was requested
repeatedly afterwards.
"""

from __future__ import annotations

from cluster.check.once import repeats
from scenarios.records import Evidence, Judgement, Line, Params, Records

VICTIM = "w1"
SKU = "sku3"
UNITS = 5
LIMIT_NS = 3_000_000_000  # time allowed for the holds of an exited process to expire
TTL_NS = 2_000_000_000
LATE_REQUESTS_MIN = 10
_ENDS = ("sold", "released", "lost", "reaped")
_NEVER = 2**63


def judge(records: Records, params: Params) -> Judgement:
    """Check that no hold leaked after the crash and that no unit was held or sold twice."""
    ledger = records.ledger("inventory")
    dump = records.ledger("dump")
    limit_ns = round(LIMIT_NS * params.scale)
    exit_times = _exit_times(records)
    spans = _hold_spans(ledger)
    violations = (
        *_stranded(dump, exit_times, limit_ns),
        *_rejected_for_stranded_unit(ledger, spans, exit_times, limit_ns),
        *_sold_twice(ledger),
        *_held_twice(spans, exit_times),
        *_mismatched_sales(records.history("shopper"), ledger),
    )
    exited_ns = _first_death(records)
    late = [
        line for line in records.history("shopper") if line["type"] == "invoke" and line["time"] > exited_ns + limit_ns
    ]
    coverage = {
        "w1 exited holding exactly the five units of sku3": _units_held_at_death(records, exited_ns) == _units(),
        "a checkout took more than twice the hold TTL": any(
            span.length_ns > 2 * TTL_NS * params.scale for span in spans
        ),
        "sku3 was requested well after the crash": sum(line["value"]["sku"] == SKU for line in late)
        >= LATE_REQUESTS_MIN,
        "the remaining Redis keys were recorded": any(line["kind"] == "dumped" for line in dump),
    }
    metrics = {
        "sold": sum(line["kind"] == "sold" for line in ledger),
        "refused": sum(line["kind"] == "refused" for line in ledger),
        "keys_at_end": sum(line["kind"] == "key" for line in dump),
    }
    expected = {purchase["id"] for purchase in records.truth()["workload"]}
    finished = {"every purchase has a recorded outcome": expected <= _outcomes(records.history("shopper")).keys()}
    return Judgement(violations, coverage, metrics, finished=finished)


class _HoldSpan:
    """The interval of one hold in the ledger, from its "held" record to the record that ended it, if any."""

    def __init__(self, held: Line) -> None:
        self.held = held
        self.unit = held["unit"]
        self.owner = held["owner"]
        self.from_ns = held["mono_ns"]
        self.until_ns = _NEVER

    @property
    def length_ns(self) -> int:
        return 0 if self.until_ns == _NEVER else self.until_ns - self.from_ns


def _hold_spans(ledger: list[Line]) -> list[_HoldSpan]:
    spans: list[_HoldSpan] = []
    active: dict[tuple[str, str], _HoldSpan] = {}
    for line in ledger:
        if line["kind"] == "held":
            spans.append(_HoldSpan(line))
            active[line["unit"], line["owner"]] = spans[-1]
        elif line["kind"] in _ENDS and (line["unit"], line["owner"]) in active:
            active.pop((line["unit"], line["owner"])).until_ns = line["mono_ns"]
    return spans


def _exit_times(records: Records) -> dict[str, int]:
    """Map each worker process (`w1/4711`) to the time at which the supervisor recorded its exit."""
    return {
        f"{line['process']}/{line['pid']}": line["mono_ns"]
        for line in records.supervisor()
        if line["event"] == "exited"
    }


def _died_ns(owner: str, exit_times: dict[str, int]) -> int:
    return exit_times.get(owner.rpartition("/")[0], _NEVER)


def _first_death(records: Records) -> int:
    """Return the victim's first exit time, or `_NEVER` if no fault was injected into it."""
    was_faulted = any(line["target"] == VICTIM and line["phase"] == "landed" for line in records.faults())
    ends = records.deaths(VICTIM)
    return ends[0] if was_faulted and ends else _NEVER


def _units_held_at_death(records: Records, exited_ns: int) -> set[str]:
    """Return the units that the victim had acquired but not sold before its first exit."""
    taken = {line["unit"] for line in records.trace(VICTIM, "hold.taken") if line["mono_ns"] < exited_ns < _NEVER}
    sold = {
        line["unit"] for line in records.ledger("inventory") if line["kind"] == "sold" and line["mono_ns"] < exited_ns
    }
    return taken - sold


def _units() -> set[str]:
    return {f"{SKU}.u{number}" for number in range(1, UNITS + 1)}


def _stranded(dump: list[Line], exit_times: dict[str, int], limit_ns: int) -> list[Evidence]:
    """Return a violation for each remaining hold whose owner exited more than `limit_ns` before the dump."""
    return [
        Evidence(
            "stranded_unit",
            (line.where,),
            f"{line['key']}: held by exited process {line['value']} (PTTL {line['left_ms']})",
            subjects=(line["key"].removeprefix("hold:"),),
        )
        for line in dump
        if line["kind"] == "key"
        and line["key"].startswith("hold:")
        and line["mono_ns"] - _died_ns(line["value"], exit_times) > limit_ns
    ]


def _rejected_for_stranded_unit(
    ledger: list[Line], spans: list[_HoldSpan], exit_times: dict[str, int], limit_ns: int
) -> list[Evidence]:
    violations = []
    for line in ledger:
        if line["kind"] != "refused":
            continue
        span = next(
            (span for span in spans if _blocks_shopper(span, spans, line, _died_ns(span.owner, exit_times) + limit_ns)),
            None,
        )
        if span is not None:
            text = (
                f"{line['purchase']}: purchase of {line['sku']} rejected "
                f"while {span.unit} was held by exited process {span.owner}"
            )
            violations.append(Evidence("refused_for_a_stranded_unit", (line.where, span.held.where), text, subjects=()))
    return violations


def _blocks_shopper(span: _HoldSpan, spans: list[_HoldSpan], rejection: Line, from_ns: int) -> bool:
    """Return whether a dead owner's hold blocked a purchase: it had not ended, and the unit was not held again."""
    now_ns = rejection["mono_ns"]
    if not span.unit.startswith(f"{rejection['sku']}.") or not from_ns < now_ns < span.until_ns:
        return False
    return not any(other.unit == span.unit and span.from_ns < other.from_ns < now_ns for other in spans)


def _sold_twice(ledger: list[Line]) -> list[Evidence]:
    sold = (line for line in ledger if line["kind"] == "sold")
    return [
        Evidence(
            "sold_twice",
            (first.where, duplicate.where),
            f"{first['unit']}: sold by {first['owner']}, and again by {duplicate['owner']}",
            subjects=(first["unit"],),
        )
        for first, duplicate in repeats(sold, lambda line: line["unit"])
    ]


def _held_twice(spans: list[_HoldSpan], exit_times: dict[str, int]) -> list[Evidence]:
    """Return a violation for each hold that began while a running owner still held the same unit."""
    violations = []
    for i, span in enumerate(spans):
        until_ns = min(span.until_ns, _died_ns(span.owner, exit_times))
        for other in spans[i + 1 :]:
            if other.unit == span.unit and other.from_ns < until_ns:
                text = f"{span.unit}: held by {other.owner} while {span.owner} was running and had not released it"
                violations.append(
                    Evidence("held_twice", (span.held.where, other.held.where), text, subjects=(span.unit,))
                )
    return violations


def _outcomes(history: list[Line]) -> dict[str, Line]:
    """Map each purchase to its completion record, including unknown outcomes. Purchases are not retried."""
    requested = {line["index"]: line["value"]["purchase"] for line in history if line["type"] == "invoke"}
    return {
        requested[line["index"]]: line for line in history if line["type"] != "invoke" and line["index"] in requested
    }


def _mismatched_sales(history: list[Line], ledger: list[Line]) -> list[Evidence]:
    """Compare the shoppers' responses with the ledger's sales. Purchases that are still pending are skipped."""
    requested = {line["value"]["purchase"] for line in history if line["type"] == "invoke"}
    outcomes = _outcomes(history)
    sold = {line["purchase"]: line for line in ledger if line["kind"] == "sold"}
    violations = [
        Evidence(
            "sale_without_a_line",
            (line.where,),
            f"{purchase}: confirmed by the worker, but missing from the ledger",
            subjects=(),
        )
        for purchase, line in outcomes.items()
        if line["type"] == "ok" and purchase not in sold
    ]
    for purchase, line in sold.items():
        if purchase not in requested:
            violations.append(
                Evidence("sale_without_a_buyer", (line.where,), f"{purchase}: sold but never requested", subjects=())
            )
        elif purchase in outcomes and outcomes[purchase]["type"] != "ok":
            received = "an error" if outcomes[purchase]["type"] == "fail" else "no response"
            text = f"{purchase}: sold, but the shopper received {received}"
            violations.append(
                Evidence("sale_without_a_buyer", (line.where, outcomes[purchase].where), text, subjects=())
            )
    return violations
