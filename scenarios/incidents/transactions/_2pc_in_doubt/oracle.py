"""Oracle: check that every transfer between two banks was atomic, finished in time and was reported correctly.

A transfer is open from its start until it is fully applied or undone:
- In 2PC, each part is open from its prepare until its commit or abort.
- In a saga (`protocol=saga`), the transfer is open from its debit until the credit or the reversal of the debit.

The oracle compares the banks' ledgers with the customers' requests and responses. These are violations:
- A part stays prepared for longer than `MAX_IN_DOUBT_MS`.
- One bank commits a transfer and the other does not.
- Money is created or lost.
- The outcome reported to a customer differs from the ledgers.
- A balance change matches no request, or is applied twice.

A transfer that starts just before the run ends may not have time to finish, which is not a violation. This exemption
applies to transfers opened after `cutoff_ns`, which is the end of the run minus `MAX_IN_DOUBT_MS`.

The run is conclusive only if it exercised the failure. Above all, enough transfers must have been open at the crash.
"""

from collections import Counter
from collections.abc import Iterable, Iterator

from scenarios.records import Line, OracleResult, Records, RunParams, Violation

BANKS = ("banka", "bankb")
COORDINATOR = "c1"
MAX_IN_DOUBT_MS = 2_000
# Overrides `OPEN_TRANSFERS_MIN` for some values of `kill_point`, the setting that selects when the coordinator crashes.
OPEN_TRANSFERS_MIN_BY_KILL_POINT = {"one_in_doubt": 1}
OPEN_TRANSFERS_MIN = 5  # transfers that must be open when the coordinator crashes
_BALANCE_CHANGE_KINDS = ("committed", "stepped")  # the ledger records of a 2PC commit and of an applied saga step


class _PartRecords:
    """One bank's ledger records for its part of one transfer."""

    def __init__(self) -> None:
        self.prepared: Line | None = None
        self.outcome: Line | None = None  # the first committed, aborted or refused record
        self.steps: list[Line] = []  # the saga steps that were applied

    def add(self, line: Line) -> None:
        if line["kind"] == "prepared":
            self.prepared = line
        elif line["kind"] == "stepped":
            self.steps.append(line)
        elif self.outcome is None:
            self.outcome = line

    @property
    def net_change_cents(self) -> int:
        """The net balance change at this bank."""
        bank_outcomes = [self.outcome] if self.outcome is not None and self.outcome["kind"] == "committed" else []
        return sum(line["cents"] for line in (*bank_outcomes, *self.steps))


PartsByTransfer = dict[str, _PartRecords]  # transfer ID -> its records at one bank
# (transfer ID, bank) -> when that part was opened, in nanoseconds. A bank is identified by the name of its ledger file.
# A saga is open as a whole, so it has a single entry, in which the bank is "".
OpenParts = dict[tuple[str, str], int]


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check the banks' ledgers for violations, and check that the crash interrupted enough transfers."""
    ledgers = {bank: records.ledger(bank) for bank in BANKS}
    lines = sorted((line for ledger in ledgers.values() for line in ledger), key=lambda line: line["at_ns"])
    parts_by_bank = {bank: _group_by_transfer(ledger) for bank, ledger in ledgers.items()}
    requests = {item["id"]: item for item in records.generated_input()["workload"]}
    responses = [line for line in records.history("payer") if line["type"] in ("ok", "fail")]
    limit_ns = MAX_IN_DOUBT_MS * 1_000_000 * params.scale
    cutoff_ns = records.ended_ns() - limit_ns  # a transfer opened after this time is not overdue yet
    violations = (
        *_find_overdue_transfers(parts_by_bank, limit_ns, cutoff_ns),
        *_find_non_atomic_transfers(parts_by_bank),
        *_find_first_wrong_total(lines, cutoff_ns),
        *_find_misreported_outcomes(parts_by_bank, lines, responses, cutoff_ns),
        *_find_unrequested_changes(lines, requests),
    )
    crashed_ns, restarted_ns = _crash_and_restart_times(records)
    required_open = OPEN_TRANSFERS_MIN_BY_KILL_POINT.get(params.settings["kill_point"], OPEN_TRANSFERS_MIN)
    coverage = {
        f"{required_open} or more transfers were open at the coordinator crash": len(
            _transfers_open_at(parts_by_bank, crashed_ns)
        )
        >= required_open,
        "transfers succeeded before the crash": any(
            line["kind"] in _BALANCE_CHANGE_KINDS and crashed_ns and line["at_ns"] < crashed_ns for line in lines
        ),
        "transfers resumed after the coordinator restarted": any(
            line["kind"] in _BALANCE_CHANGE_KINDS and restarted_ns and line["at_ns"] > restarted_ns for line in lines
        ),
        "a bank rejected an invalid transfer": any(
            line["kind"] == "refused" and line["reason"] != "lock" for line in lines
        ),
    }
    finished = {
        "no transfer was interrupted by the end of the run": max(_find_unclosed_parts(lines).values(), default=0)
        <= cutoff_ns
    }
    return OracleResult(violations, coverage, _compute_metrics(parts_by_bank, lines, responses), finished=finished)


def _group_by_transfer(ledger: Iterable[Line]) -> PartsByTransfer:
    bank_parts: PartsByTransfer = {}
    for line in ledger:
        if line["kind"] in ("prepared", "committed", "aborted", "refused", "stepped"):
            bank_parts.setdefault(line["txn"], _PartRecords()).add(line)
    return bank_parts


def _crash_and_restart_times(records: Records) -> tuple[int | None, int | None]:
    """Return the times in nanoseconds at which the coordinator was killed and restarted."""
    events = [
        line
        for line in records.supervisor_log()
        if line["process"] == COORDINATOR and line["event"] in ("started", "exited")
    ]
    crashed_ns = next((line["mono_ns"] for line in events if line["event"] == "exited" and line["status"] < 0), None)
    restarted_ns = next(
        (
            line["mono_ns"]
            for line in events
            if line["event"] == "started" and crashed_ns and line["mono_ns"] > crashed_ns
        ),
        None,
    )
    return crashed_ns, restarted_ns


def _transfers_open_at(parts_by_bank: dict[str, PartsByTransfer], time_ns: int | None) -> set[str]:
    """Return the transfers that were open at `time_ns`. In 2PC, both banks must have prepared them by then."""

    def happened_before(line: Line | None) -> bool:
        return line is not None and time_ns is not None and line["at_ns"] < time_ns

    source, target = (parts_by_bank[bank] for bank in BANKS)
    prepared = {
        txn
        for txn in source.keys() & target.keys()
        if happened_before(source[txn].prepared) and happened_before(target[txn].prepared)
    }
    unresolved = {
        txn for txn in prepared if not (happened_before(source[txn].outcome) and happened_before(target[txn].outcome))
    }
    debited = {txn for txn, part in source.items() if sum(map(happened_before, part.steps)) == 1}
    credited = {txn for txn, part in target.items() if any(map(happened_before, part.steps))}
    return unresolved | (debited - credited)


# Violations


def _find_overdue_transfers(
    parts_by_bank: dict[str, PartsByTransfer], max_in_doubt_ns: float, cutoff_ns: float
) -> Iterator[Violation]:
    """Yield one violation per transfer that stayed prepared too long, listing each affected bank."""
    overdue_parts: dict[str, list[tuple[str, _PartRecords]]] = {}
    for bank, bank_parts in parts_by_bank.items():
        for txn, part in bank_parts.items():
            if part.prepared is None:
                continue
            overdue = (
                part.prepared["at_ns"] <= cutoff_ns
                if part.outcome is None
                else _in_doubt_duration_ns(part) > max_in_doubt_ns
            )
            if overdue:
                overdue_parts.setdefault(txn, []).append((bank, part))
    for txn, parts in overdue_parts.items():
        durations = (
            f"for {_in_doubt_duration_ns(part) / 1e9:.1f} s" if part.outcome is not None else "until the end of the run"
            for _, part in parts
        )
        details = ", ".join(f"at {bank} {how_long}" for (bank, _), how_long in zip(parts, durations, strict=True))
        yield Violation(
            "in_doubt",
            _record_locations(line for _, part in parts for line in (part.prepared, part.outcome)),
            f"{txn}: locked {details}",
            subjects=(txn,),
        )


def _in_doubt_duration_ns(part: _PartRecords) -> int:
    """Return the time from the prepare to the outcome, or 0 if the part has no outcome."""
    assert part.prepared is not None
    return int(part.outcome["at_ns"] - part.prepared["at_ns"]) if part.outcome is not None else 0


def _find_non_atomic_transfers(parts_by_bank: dict[str, PartsByTransfer]) -> Iterator[Violation]:
    """Yield the transfers that one bank committed and the other aborted or rejected."""
    source, target = (parts_by_bank[bank] for bank in BANKS)
    for txn in source:
        bank_outcomes = [
            part.outcome for part in (source[txn], target.get(txn, _PartRecords())) if part.outcome is not None
        ]
        if len(bank_outcomes) == len(BANKS) and len({line["kind"] == "committed" for line in bank_outcomes}) == len(
            BANKS
        ):
            details = [
                f"{line['kind']} at {bank} by {line.get('by')}" for bank, line in zip(BANKS, bank_outcomes, strict=True)
            ]
            yield Violation("torn", _record_locations(bank_outcomes), f"{txn}: {', '.join(details)}", subjects=())


def _find_first_wrong_total(bank_records: list[Line], cutoff_ns: float) -> Iterator[Violation]:
    """Yield at most one violation, for the first time that money was created or lost.

    The total of all balances is compared with the initial total whenever no transfer is open, and at the end of the
    run.
    """
    total = sum(sum(line["accounts"].values()) for line in bank_records if line["kind"] == "opened")
    change = 0
    open_transfers: OpenParts = {}
    for number, line in enumerate(bank_records):
        change += line["cents"] if line["kind"] in _BALANCE_CHANGE_KINDS else 0
        _track_open_transfers(open_transfers, line)
        # Check the total whenever no transfer is open. Also check it after the last record, unless a transfer that was
        # opened after `cutoff_ns` is still open.
        at_end = number == len(bank_records) - 1 and all(since_ns <= cutoff_ns for since_ns in open_transfers.values())
        if change and (at_end or not open_transfers):
            summary = f"total balance is {abs(change)} cents {'below' if change < 0 else 'above'} the initial {total}"
            yield Violation(
                "sum",
                (line.where,),
                f"{summary} {'at the end of the run' if at_end else 'with no transfer open'}",
                subjects=(),
            )
            return


def _find_unclosed_parts(bank_records: list[Line]) -> OpenParts:
    """Map each transfer part that was never closed to the time at which it was opened."""
    open_transfers: OpenParts = {}
    for line in bank_records:
        _track_open_transfers(open_transfers, line)
    return open_transfers


def _track_open_transfers(open_transfers: OpenParts, line: Line) -> None:
    """Update `open_transfers` for one ledger record, which may open or close a part of a transfer."""
    match line["kind"]:
        case "prepared":
            open_transfers[line["txn"], line.where.partition(":")[0]] = line["at_ns"]
        case "committed" | "aborted":
            open_transfers.pop((line["txn"], line.where.partition(":")[0]), None)
        case "stepped" if line["step"] == "take":
            open_transfers[line["txn"], ""] = line["at_ns"]
        case "stepped":
            open_transfers.pop((line["txn"], ""), None)


def _find_misreported_outcomes(
    parts_by_bank: dict[str, PartsByTransfer], bank_records: list[Line], responses: list[Line], cutoff_ns: float
) -> Iterator[Violation]:
    """Yield transfers reported as successful but not fully applied, or reported as failed but partly applied."""
    open_transfers = {txn for (txn, _), since_ns in _find_unclosed_parts(bank_records).items() if since_ns > cutoff_ns}
    # A "moved" record is a transfer within one bank.
    moved = {line["txn"] for line in bank_records if line["kind"] == "moved"}
    for line in responses:
        transfer = line["value"]
        succeeded = line["type"] == "ok"
        if transfer["id"] in open_transfers:  # the decision is still being delivered
            continue
        if line["f"] == "move":
            matches = (transfer["id"] in moved) == succeeded
        else:
            cents = transfer["cents"] if succeeded else 0
            matches = [parts_by_bank[bank].get(transfer["id"], _PartRecords()).net_change_cents for bank in BANKS] == [
                -cents,
                cents,
            ]
        if not matches:
            yield Violation(
                "word",
                (line.where,),
                f"{transfer['id']}: reported as {'successful' if succeeded else 'failed'}, "
                "but the bank ledgers disagree",
                subjects=(),
            )


def _find_unrequested_changes(
    bank_records: list[Line], request_by_id: dict[str, dict[str, object]]
) -> Iterator[Violation]:
    """Yield the balance changes that match no request, differ from their request, or were applied twice."""
    change_counts: Counter[tuple[str, ...]] = Counter()
    for line in bank_records:
        if line["kind"] not in (*_BALANCE_CHANGE_KINDS, "moved"):
            continue
        request = request_by_id.get(line["txn"])
        change_counts[line["txn"], line["kind"], str(line.get("step")), line.where.partition(":")[0]] += 1
        if request is None or not _matches_request(line, request):
            yield Violation(
                "strange",
                (line.where,),
                f"{line['txn']}: balance change ({line['kind']}) matches no request",
                subjects=(),
            )
        elif change_counts[line["txn"], line["kind"], str(line.get("step")), line.where.partition(":")[0]] > 1:
            yield Violation(
                "strange",
                (line.where,),
                f"{line['txn']}: balance change ({line['kind']}) was applied twice",
                subjects=(),
            )


def _matches_request(balance_change: Line, request: dict[str, object]) -> bool:
    if balance_change["kind"] == "moved":
        return all(balance_change[name] == request[name] for name in ("source", "target", "cents"))
    side = "source" if balance_change["cents"] < 0 or balance_change.get("step") == "give_back" else "target"
    return (balance_change["account"], abs(balance_change["cents"])) == (request[side], request["cents"])


def _record_locations(lines: Iterable[Line | None]) -> tuple[str, ...]:
    return tuple(line.where for line in lines if line is not None)


def _compute_metrics(
    parts_by_bank: dict[str, PartsByTransfer], bank_records: list[Line], responses: list[Line]
) -> dict[str, int | float]:
    in_doubt_ns = [
        _in_doubt_duration_ns(part)
        for bank_parts in parts_by_bank.values()
        for part in bank_parts.values()
        if part.prepared is not None
    ]
    kinds = Counter(line["kind"] for line in bank_records)
    return {
        "committed": sum(part.net_change_cents < 0 for part in parts_by_bank[BANKS[0]].values()),
        "moved": kinds["moved"],
        "gave_up_waiting": kinds["blocked"]
        + sum(line["kind"] == "refused" and line["reason"] == "lock" for line in bank_records),
        "turned_away": sum(line["type"] == "fail" and line["value"]["status"] is None for line in responses),
        "longest_in_doubt_ms": round(max(in_doubt_ns, default=0) / 1e6, 1),
    }
