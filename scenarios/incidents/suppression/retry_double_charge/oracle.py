"""Oracle: check that the payment service (payd) charged every payment once, and confirmed it to the client.

Two faults provoke the retries: the responses to ten payments are dropped, and five other payments are delayed inside
payd until the client times out.

The oracle compares payd's ledger with the responses that the client received. These are violations:
- A payment is charged twice, or is confirmed without a charge.
- A payment is rejected, or the client gives up without knowing its outcome.
- A charge matches no payment.

The run is conclusive only if its faults had the intended effect (`_check_coverage`).
"""

from cluster.check.once import exactly_once, repeats
from scenarios.records import IntentOutcomes, Line, OracleResult, Records, RunParams, Violation, classify_intents

CLIENT_PROCESS = "checkout"
LOST_RESPONSES = 10  # responses that the incident drops after the charge
OVERLAPPING_RETRIES = 5  # retries that must overlap their first attempt


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every payment was charged exactly once and confirmed."""
    payments = [payment["id"] for payment in records.generated_input()["workload"]]
    ledger = records.ledger("payd")
    history = records.history(CLIENT_PROCESS)
    charged = [line for line in ledger if line["kind"] == "charged"]
    outcomes = classify_intents(payments, history, int(params.settings["retries"]))
    replayed = [line for line in history if line["type"] == "ok" and line["value"].get("replayed")]
    fix_checks: dict[str, bool] = {}
    coverage = _check_coverage(records, params, ledger, history)
    # payd must have answered one retry from its stored results for each dropped response and each delayed payment.
    if _has_full_fix(params):
        fix_checks["15 responses were replays of stored results"] = (
            len(replayed) >= LOST_RESPONSES + OVERLAPPING_RETRIES
        )
    metrics = {
        "payments": len(payments),
        "charges": len(charged),
        "attempts": sum(line["type"] == "invoke" for line in history),
        "silences": sum(line["type"] == "info" for line in history),
        "replayed": len(replayed),
        "told_busy": sum(line["kind"] == "busy" for line in ledger),
    }
    finished = {"every payment got a response or ran out of retries": not outcomes.unfinished}
    return OracleResult(
        _find_violations(payments, charged, outcomes), coverage, metrics, fixed=fix_checks, finished=finished
    )


def _check_coverage(records: Records, params: RunParams, ledger: list[Line], history: list[Line]) -> dict[str, bool]:
    """Return, by label, whether each of the faults had the intended effect.

    Normally, the responses must have been dropped after the charge, and the delayed payments retried while still in
    progress. If the `crash` setting makes payd crash, only a crash between a charge and its response is required.
    """
    charged = [line for line in ledger if line["kind"] == "charged"]
    if params.settings["crash"] != "off":  # the crash preempts some of the dropped and delayed responses
        return {
            "payd crashed after a charge, before responding": bool(
                records.unacknowledged_before_exit("payd", CLIENT_PROCESS, "charged")
            )
        }
    coverage = {
        "10 responses were dropped after the customer was charged": len(_payments_with_lost_responses(records, charged))
        >= LOST_RESPONSES,
        "5 payments were still in progress when the client timed out": len(
            _late_completion_times(records, ledger, history)
        )
        >= OVERLAPPING_RETRIES,
    }
    if params.settings["retries"] != "0":
        overlapping = len(_overlapping_retries(records, ledger, history))
        coverage["5 retries overlapped their first attempt"] = overlapping >= OVERLAPPING_RETRIES
    return coverage


def _has_full_fix(params: RunParams) -> bool:
    """Return whether the settings enable every part of the fix and do not make payd crash."""
    required = {"client_key": "per_payment", "server_idem": "on", "concurrent": "lock", "retries": "3", "crash": "off"}
    return required.items() <= params.settings.items()


def _find_violations(payments: list[str], charges: list[Line], outcomes: IntentOutcomes) -> tuple[Violation, ...]:
    tally = exactly_once(payments, (line["payment"] for line in charges))
    duplicates = [
        Violation(
            "double_charge",
            (first.where, duplicate.where),
            f"{first['payment']}: charged for both request {first['request']} and request {duplicate['request']}",
            subjects=(first["payment"],),
        )
        for first, duplicate in repeats(charges, lambda line: line["payment"])
    ]
    uncharged = [
        Violation(
            "told_and_not_charged",
            (line.where,),
            f"{payment}: confirmed to the client but not charged",
            subjects=(payment,),
        )
        for payment, line in outcomes.succeeded.items()
        if payment in tally.missing
    ]
    unknown = [
        Violation(
            "outcome_unknown", (line.where,), f"{payment}: outcome unknown after the last attempt", subjects=(payment,)
        )
        for payment, line in outcomes.given_up.items()
    ]
    rejected = [
        Violation("refused", (line.where,), f"{payment}: rejected by payd", subjects=(payment,))
        for payment, line in outcomes.rejected.items()
    ]
    first_charge = {line["payment"]: line for line in reversed(charges)}
    unexpected = [
        Violation(
            "strange_charge", (first_charge[payment].where,), f"{payment}: charge matches no order", subjects=(payment,)
        )
        for payment in tally.unexpected  # not in the workload
    ]
    return (*duplicates, *uncharged, *unknown, *rejected, *unexpected)


def _fault_times_by_payment(records: Records, fault_kind: str) -> dict[str, int]:
    """Map each payment that a fault of the type `fault_kind` affected to the time of that fault."""
    return {
        line["value"]: line["mono_ns"]
        for line in records.fault_log()
        if line["phase"] == "hit" and line["do"] == fault_kind
    }


def _payments_with_lost_responses(records: Records, charges: list[Line]) -> set[str]:
    """Return the payments for which a response was dropped after the charge was recorded."""
    dropped_ns = _fault_times_by_payment(records, "drop_response")
    return {
        line["payment"]
        for line in charges
        if line["payment"] in dropped_ns and line["mono_ns"] < dropped_ns[line["payment"]]
    }


def _late_completion_times(records: Records, ledger: list[Line], history: list[Line]) -> dict[str, int]:
    """Return when payd completed each delayed payment's first attempt, if the client had timed out by then."""
    delayed = _fault_times_by_payment(records, "delay")
    timed_out_ns: dict[int, int] = {line["index"]: line["time"] for line in history if line["type"] == "info"}
    first_attempts: dict[str, int] = {}
    for line in history:
        if line["type"] == "invoke":
            first_attempts.setdefault(line["value"]["intent"], line["index"])
    first_attempt_end_ns = {
        line["payment"]: line["mono_ns"]
        for line in ledger
        if line["payment"] in delayed and line["request"] == first_attempts.get(line["payment"])
    }
    return {
        payment: completed_ns
        for payment, completed_ns in first_attempt_end_ns.items()
        if timed_out_ns.get(first_attempts[payment], completed_ns) < completed_ns
    }


def _overlapping_retries(records: Records, ledger: list[Line], history: list[Line]) -> set[str]:
    """Return the delayed payments that were retried before their first attempt completed."""
    sent_ns: dict[str, list[int]] = {}
    for line in history:
        if line["type"] == "invoke":
            sent_ns.setdefault(line["value"]["intent"], []).append(line["time"])
    return {
        payment
        for payment, completed_ns in _late_completion_times(records, ledger, history).items()
        if len(sent_ns[payment]) > 1 and sent_ns[payment][1] < completed_ns
    }
