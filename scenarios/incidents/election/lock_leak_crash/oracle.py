"""Oracle: check that no stock reservation outlived its crashed worker, and that no unit was sold twice.

A hold's owner token names the worker process and the purchase, as in `w1/4711/3`. The oracle compares the inventory's
ledger and a final dump of the Redis keys with the process exits in the supervisor's log.

Violations:
- A hold has leaked: at the end of the run, its owner has been dead for more than three seconds (the time allowed for
  holds to expire).
- A purchase is rejected because of a leaked hold.
- A unit is sold twice, or held by two running owners at once.
- The ledger and the shopper disagree about a sale.

Coverage (required for a conclusive run): w1 exited with exactly five holds, one checkout took more than twice a hold's
TTL, and w1's product was requested repeatedly afterwards.
"""

from cluster.check.once import repeats
from scenarios.records import Line, OracleResult, Records, RunParams, Violation

CRASHED_WORKER = "w1"
LEAKED_SKU = "sku3"  # the product whose units w1 holds when it crashes
UNITS_PER_PRODUCT = 5
EXPIRY_GRACE_NS = 3_000_000_000  # time allowed for the holds of an exited process to expire
HOLD_TTL_NS = 2_000_000_000  # before the run's time scale (a factor on all durations) is applied
LATE_REQUESTS_MIN = 10  # purchases of `LEAKED_SKU` that must be attempted after the grace period
_HOLD_END_KINDS = ("sold", "released", "lost", "reaped")
_NEVER_NS = 2**63  # the time of an event that did not happen; later than any real time


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that no hold leaked after the crash and that no unit was held or sold twice."""
    ledger = records.ledger("inventory")
    dump = records.ledger("dump")
    grace_ns = round(EXPIRY_GRACE_NS * params.scale)
    exit_times = _exit_times_by_worker(records)
    spans = _build_hold_spans(ledger)
    violations = (
        *_find_leaked_holds(dump, exit_times, grace_ns),
        *_find_rejections_for_leaked_holds(ledger, spans, exit_times, grace_ns),
        *_find_double_sales(ledger),
        *_find_overlapping_holds(spans, exit_times),
        *_find_mismatched_sales(records.history("shopper"), ledger),
    )
    crash_ns = _crash_time_ns(records)
    late_requests = [
        line for line in records.history("shopper") if line["type"] == "invoke" and line["time"] > crash_ns + grace_ns
    ]
    coverage = {
        "w1 exited with all five units of sku3 reserved, and no others": _units_held_at_crash(records, crash_ns)
        == _units_of_leaked_sku(),
        "a checkout took more than twice the reservation TTL": any(
            span.duration_ns > 2 * HOLD_TTL_NS * params.scale for span in spans
        ),
        "a shopper tried to buy sku3 well after the crash": sum(
            line["value"]["sku"] == LEAKED_SKU for line in late_requests
        )
        >= LATE_REQUESTS_MIN,
        "the remaining Redis keys were recorded": any(line["kind"] == "dumped" for line in dump),
    }
    metrics = {
        "sold": sum(line["kind"] == "sold" for line in ledger),
        "refused": sum(line["kind"] == "refused" for line in ledger),
        "keys_at_end": sum(line["kind"] == "key" for line in dump),
    }
    expected = {purchase["id"] for purchase in records.generated_input()["workload"]}
    finished = {
        "every purchase has a recorded outcome": expected <= _outcomes_by_purchase(records.history("shopper")).keys()
    }
    return OracleResult(violations, coverage, metrics, finished=finished)


class _HoldSpan:
    """The interval of one hold in the ledger, from its "held" record to the record that ended it, if any."""

    def __init__(self, held_record: Line) -> None:
        self.held_record = held_record
        self.unit = held_record["unit"]
        self.owner = held_record["owner"]
        self.start_ns = held_record["mono_ns"]
        self.end_ns = _NEVER_NS

    @property
    def duration_ns(self) -> int:
        """How long the hold lasted, or 0 if it never ended."""
        return 0 if self.end_ns == _NEVER_NS else self.end_ns - self.start_ns


def _build_hold_spans(ledger: list[Line]) -> list[_HoldSpan]:
    spans: list[_HoldSpan] = []
    active: dict[tuple[str, str], _HoldSpan] = {}
    for line in ledger:
        if line["kind"] == "held":
            spans.append(_HoldSpan(line))
            active[line["unit"], line["owner"]] = spans[-1]
        elif line["kind"] in _HOLD_END_KINDS and (line["unit"], line["owner"]) in active:
            active.pop((line["unit"], line["owner"])).end_ns = line["mono_ns"]
    return spans


def _exit_times_by_worker(records: Records) -> dict[str, int]:
    """Map each worker process (`w1/4711`) to the time at which the supervisor recorded its exit."""
    return {
        f"{line['process']}/{line['pid']}": line["mono_ns"]
        for line in records.supervisor_log()
        if line["event"] == "exited"
    }


def _owner_exit_ns(owner: str, exit_times: dict[str, int]) -> int:
    """Return the exit time of the process that an owner token names, or `_NEVER_NS`."""
    return exit_times.get(owner.rpartition("/")[0], _NEVER_NS)


def _crash_time_ns(records: Records) -> int:
    """Return w1's first exit time, or `_NEVER_NS` if no fault was injected into it."""
    was_faulted = any(line["target"] == CRASHED_WORKER and line["phase"] == "landed" for line in records.fault_log())
    exits = records.exit_times_ns(CRASHED_WORKER)
    return exits[0] if was_faulted and exits else _NEVER_NS


def _units_held_at_crash(records: Records, crash_ns: int) -> set[str]:
    """Return the units that w1 had acquired but not sold before its first exit."""
    taken = {
        line["unit"] for line in records.trace(CRASHED_WORKER, "hold.taken") if line["mono_ns"] < crash_ns < _NEVER_NS
    }
    sold = {
        line["unit"] for line in records.ledger("inventory") if line["kind"] == "sold" and line["mono_ns"] < crash_ns
    }
    return taken - sold


def _units_of_leaked_sku() -> set[str]:
    return {f"{LEAKED_SKU}.u{number}" for number in range(1, UNITS_PER_PRODUCT + 1)}


def _find_leaked_holds(redis_dump: list[Line], exit_times: dict[str, int], grace_ns: int) -> list[Violation]:
    """Return a violation for each remaining hold whose owner exited more than `grace_ns` before the dump."""
    return [
        Violation(
            "stranded_unit",
            (line.where,),
            f"{line['key']}: held by exited process {line['value']} (PTTL {line['left_ms']})",
            subjects=(line["key"].removeprefix("hold:"),),
        )
        for line in redis_dump
        if line["kind"] == "key"
        and line["key"].startswith("hold:")
        and line["mono_ns"] - _owner_exit_ns(line["value"], exit_times) > grace_ns
    ]


def _find_rejections_for_leaked_holds(
    ledger: list[Line], spans: list[_HoldSpan], exit_times: dict[str, int], grace_ns: int
) -> list[Violation]:
    """Return a violation for each purchase that was rejected while a unit of its product had a leaked hold."""
    violations = []
    for line in ledger:
        if line["kind"] != "refused":
            continue
        span = next(
            (
                span
                for span in spans
                if _blocks_purchase(span, spans, line, _owner_exit_ns(span.owner, exit_times) + grace_ns)
            ),
            None,
        )
        if span is not None:
            text = (
                f"{line['purchase']}: purchase of {line['sku']} rejected "
                f"while {span.unit} was held by exited process {span.owner}"
            )
            violations.append(
                Violation("refused_for_a_stranded_unit", (line.where, span.held_record.where), text, subjects=())
            )
    return violations


def _blocks_purchase(hold: _HoldSpan, all_holds: list[_HoldSpan], rejection: Line, leaked_since_ns: int) -> bool:
    """Return whether a leaked hold blocked the purchase that the ledger record `rejection` describes.

    The hold must be on a unit of the requested product. At the time of the rejection, the hold must have leaked and not
    ended, and no later hold may have replaced it.
    """
    now_ns = rejection["mono_ns"]
    if not hold.unit.startswith(f"{rejection['sku']}.") or not leaked_since_ns < now_ns < hold.end_ns:
        return False
    return not any(other.unit == hold.unit and hold.start_ns < other.start_ns < now_ns for other in all_holds)


def _find_double_sales(ledger: list[Line]) -> list[Violation]:
    sold = (line for line in ledger if line["kind"] == "sold")
    return [
        Violation(
            "sold_twice",
            (first.where, duplicate.where),
            f"{first['unit']}: sold by {first['owner']}, and again by {duplicate['owner']}",
            subjects=(first["unit"],),
        )
        for first, duplicate in repeats(sold, lambda line: line["unit"])
    ]


def _find_overlapping_holds(spans: list[_HoldSpan], exit_times: dict[str, int]) -> list[Violation]:
    """Return a violation for each hold that began while a running owner still held the same unit."""
    violations = []
    for i, span in enumerate(spans):
        end_ns = min(span.end_ns, _owner_exit_ns(span.owner, exit_times))
        for other in spans[i + 1 :]:
            if other.unit == span.unit and other.start_ns < end_ns:
                text = f"{span.unit}: held by {other.owner} while {span.owner} was running and had not released it"
                violations.append(
                    Violation(
                        "held_twice", (span.held_record.where, other.held_record.where), text, subjects=(span.unit,)
                    )
                )
    return violations


def _outcomes_by_purchase(history: list[Line]) -> dict[str, Line]:
    """Map each purchase to its completion record, including unknown outcomes. Purchases are not retried."""
    requested = {line["index"]: line["value"]["purchase"] for line in history if line["type"] == "invoke"}
    return {
        requested[line["index"]]: line for line in history if line["type"] != "invoke" and line["index"] in requested
    }


def _find_mismatched_sales(history: list[Line], ledger: list[Line]) -> list[Violation]:
    """Compare the shoppers' responses with the ledger's sales. Purchases that are still pending are skipped."""
    requested = {line["value"]["purchase"] for line in history if line["type"] == "invoke"}
    outcomes = _outcomes_by_purchase(history)
    sold = {line["purchase"]: line for line in ledger if line["kind"] == "sold"}
    violations = [
        Violation(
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
                Violation("sale_without_a_buyer", (line.where,), f"{purchase}: sold but never requested", subjects=())
            )
        elif purchase in outcomes and outcomes[purchase]["type"] != "ok":
            received = "an error" if outcomes[purchase]["type"] == "fail" else "no response"
            text = f"{purchase}: sold, but the shopper received {received}"
            violations.append(
                Violation("sale_without_a_buyer", (line.where, outcomes[purchase].where), text, subjects=())
            )
    return violations
