"""Checks the lin-kv workload for linearizability while it runs.

The *live checker* (`cluster.check.live_checker`) checks each operation as it arrives, but may leave a key undecided. At
the end, the slower *batch checker* (`cluster.check.history_checker`) decides those keys. It also minimizes the witness.
"""

from collections import Counter

from cluster.check.formats.jsonl import entries_of_recording
from cluster.check.history_checker import LINEARIZABLE, KeyViolation, check_history, find_wrong_refusal
from cluster.check.live_checker import VIOLATIONS_MAX, LiveChecker
from cluster.check.operations import Operation, build_operations
from cluster.check.register.bounds import Bounds
from cluster.check.register.reasons import ReasonKind
from cluster.check.register.refusals import UnexplainedRefusal, find_unexplained_refusals
from cluster.check.register.witness import Witness, WitnessOperation, build_witness
from cluster.check.violation import OK, VIOLATED, CheckStatus
from cluster.telemetry.event_types.run_results import CitedOperation
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.text.phrases import format_count
from cluster.user_systems.checking.final_result import FinalResult, format_message_ids

# Histories are kept for the most recently used keys: twice as many keys as are in use at a time, plus a margin. The
# margin is larger for keys that have an unfinished operation.
_IDLE_KEYS_KEPT = 10
_PENDING_KEYS_KEPT = 100
_KEY_LINES_MAX = 10_000  # history lines kept per key; the batch checker cannot check a key with more
_PAST_TENSE_BY_OPERATION = {"read": "read", "write": "wrote", "cas": "swapped"}


class RegisterCheck:
    """Checks the history line by line. `active_key_count` is the number of keys that the workload uses at a time."""

    name = "linearizable"

    def __init__(self, active_key_count: int) -> None:
        self._checker = LiveChecker()
        self._keys_max = 2 * active_key_count + _IDLE_KEYS_KEPT
        self._recent: dict[str, list[HistoryLine]] = {}  # by key, least recently used first
        self._suspect: dict[str, list[HistoryLine]] = {}  # of idle keys that are violated or undecided
        self._incomplete: set[str] = set()  # the keys that have lost lines
        self._pending = Counter[str]()  # the number of unfinished operations of each recent key
        self._has_write = False
        self._has_final_read = False
        self._first_refusal: UnexplainedRefusal | None = None
        self._refusal_count = 0
        self._wrong_refusal: FinalResult | None = None  # the first that is a violation

    def feed(self, line: HistoryLine) -> None:
        self._checker.feed(line)
        self._has_final_read |= line.is_final and line.kind == "ok"
        if line.kind == "ok":  # a value that was read proves a write, even if none was acknowledged
            self._has_write |= line.value != (None,)
        lines = self._recent.pop(line.key, None) or self._suspect.pop(line.key, [])
        self._recent[line.key] = lines
        self._pending[line.key] += 1 if line.kind == "invoke" else -1
        if len(lines) < _KEY_LINES_MAX:
            lines.append(line)
        else:
            self._incomplete.add(line.key)
        if len(self._recent) > self._keys_max:
            key = next(iter(self._recent))
            if not self._pending[key] or len(self._recent) > self._keys_max + _PENDING_KEYS_KEPT:
                self._retire_key(key)

    def _retire_key(self, key: str) -> None:
        """Stop checking an idle key. Keep its history only if the batch checker will need it."""
        lines = self._recent.pop(key)
        del self._pending[key]
        self._checker.compact_key(key)
        if key in self._violated_or_undecided_keys():
            self._suspect[key] = lines
        else:
            self._find_refusals(key, lines)
            self._incomplete.add(key)

    def _find_refusals(self, key: str, lines: list[HistoryLine]) -> None:
        """Find the compare-and-set operations that were refused although the key had the expected value."""
        if key not in self._incomplete and any(line.error == NOT_SWAPPED for line in lines):
            for operations in build_operations(entries_of_recording(lines)).by_key.values():
                refusals = find_unexplained_refusals(operations)
                if violation := find_wrong_refusal(refusals):
                    self._wrong_refusal = self._wrong_refusal or self._explain(violation, operations, lines)
                    continue
                self._first_refusal = self._first_refusal or next(iter(refusals), None)
                self._refusal_count += len(refusals)

    def _describe_refusals(self) -> tuple[str, ...]:
        if self._first_refusal is None:
            return ()
        cas, evidence, _ = self._first_refusal
        similar = f" (and {self._refusal_count - 1} similar)" if self._refusal_count > 1 else ""
        return (_describe_refusal(cas, evidence) + similar,)

    def _violated_or_undecided_keys(self) -> list[str]:
        checker = self._checker
        return [checker.violations[0].key] if checker.violations else list(checker.unknown)

    def status(self) -> CheckStatus:
        checker = self._checker
        if not checker.violations:
            return CheckStatus(checker.state, checker.checked, checker.evidence)
        return self._build_violated_status(checker.violations[0].detail)

    def _build_violated_status(self, detail: ViolationDetail) -> CheckStatus:
        action = _describe_action(detail.operation, detail.values)
        evidence = f"key {detail.key} is not linearizable: c{detail.process} {action} on {', '.join(detail.nodes)}"
        # Without `operation`, screens show this evidence instead of the text for the built-in clients.
        return CheckStatus(
            VIOLATED, self._checker.checked, evidence, ViolationDetail(detail.nodes, detail.key, detail.values)
        )

    def _explain_vacuity(self) -> str:
        if not self._has_write:
            return "no write succeeded"
        return "" if self._has_final_read else "no read followed the last write"

    def finish(self, *, were_requests_blocked: bool = False, has_true_clocks: bool = True) -> FinalResult:
        result = self._check_remaining_keys()
        for key, lines in (self._suspect | self._recent).items():
            self._find_refusals(key, lines)
        if self._wrong_refusal and result.status.state != VIOLATED:  # a wrong value says more, and can cause a refusal
            result = self._wrong_refusal
        return result._replace(warnings=self._describe_refusals())

    def _check_remaining_keys(self) -> FinalResult:
        checker = self._checker
        checker.finish()
        status = self.status()
        vacuous = self._explain_vacuity()
        live_witness = checker.violations[0].witness if checker.violations else ()
        keys = self._violated_or_undecided_keys()
        if not keys or self._incomplete.intersection(keys):
            return FinalResult(status, live_witness, vacuous)
        histories = self._suspect | self._recent
        lines = sorted((line for key in keys for line in histories[key]), key=lambda line: line.at_us)
        operations = build_operations(entries_of_recording(lines))
        result = check_history(operations)
        if result.findings:
            finding = result.findings[0]
            return self._explain(finding, operations.by_key[finding.key], lines)._replace(vacuous_reason=vacuous)
        covers_all_unknown = len(keys) < VIOLATIONS_MAX and checker.key_count < Bounds().keys_max
        if result.verdict == LINEARIZABLE and not checker.violations and covers_all_unknown:
            status = CheckStatus(OK, status.checked, "")
        return FinalResult(status, live_witness, vacuous)

    def _explain(self, violation: KeyViolation, operations: list[Operation], lines: list[HistoryLine]) -> FinalResult:
        """Build the status and the witness of a violation. Its key's `operations` were built from `lines`."""
        witness = build_witness(violation, operations)
        culprit = violation.operation
        # Row 0 is the witness's heading.
        cited = tuple(_cite(row, entry, lines) for row, entry in enumerate(witness.operations, 1))
        key = _unquote(violation.key) or ""
        detail = ViolationDetail((culprit.node,), key, _values_of(culprit), culprit.f, int(culprit.process))
        status = self._build_violated_status(detail)
        if violation.evidence is not None:
            refusal = _describe_refusal(culprit, violation.evidence)
            status = status._replace(evidence=f"key {key} is not linearizable: {refusal}")
        return FinalResult(status, _describe_witness(witness, cited), cited=cited)


def _describe_refusal(cas: Operation, evidence: Operation) -> str:
    before = _describe_action(evidence.f, _values_of(evidence))
    return (
        f"{cas.node} refused a cas of c{cas.process} that expected {_unquote(cas.expect)}, although "
        f"c{evidence.process} {before} and no other value was written since"
    )


def _describe_action(operation_name: str, values: tuple[str | None, ...]) -> str:
    return (
        f"{_PAST_TENSE_BY_OPERATION[operation_name]} "
        f"{' → '.join('no value' if value is None else value for value in values)}"
    )


def _unquote(text: str | None) -> str | None:
    """Return a value's original JSON text, by removing the quotes and escapes that the batch checker added."""
    if text is None or not text.startswith('"'):
        return text
    return text[1:-1].replace('\\"', '"').replace("\\\\", "\\")


def _values_of(operation: Operation) -> tuple[str | None, ...]:
    values = (operation.expect, operation.value) if operation.f == "cas" else (operation.value,)
    return tuple(map(_unquote, values))


def _cite(row: int, entry: WitnessOperation, lines: list[HistoryLine]) -> CitedOperation:
    """Find the messages of an operation that was built from `lines`."""
    operation = entry.operation
    node = operation.node or lines[operation.line - 1].node
    invocation = lines[operation.line - 1]
    response_id = next((line.message_id for line in lines[operation.line :] if line.process == invocation.process), 0)
    return CitedOperation(
        row, f"c{invocation.process}", node, invocation.message_id, response_id, invocation.at_us, entry.is_culprit
    )


def _describe_witness(witness: Witness, cited: tuple[CitedOperation, ...]) -> tuple[str, ...]:
    start = _unquote(witness.value_before) if isinstance(witness.value_before, str) else None
    omitted = format_count(witness.omitted_count, "operation")
    heading = f"key {_unquote(witness.key)}, initial value: {start or 'none'}; {omitted} omitted"
    if witness.reason and witness.reason.kind is ReasonKind.REFUSED:
        heading = f"key {_unquote(witness.key)}, with no other operation in progress during the cas; {omitted} omitted"
    return (heading, *map(_describe_entry, witness.operations, cited, strict=True))


def _describe_entry(entry: WitnessOperation, cited: CitedOperation) -> str:
    operation = entry.operation
    is_open = entry.returned_at is None
    end = "…" if is_open else f"{(operation.completed_ns or 0) / 1e9:.4f}"
    action = _describe_action(operation.f, _values_of(operation))
    remark = "  ← not linearizable" if entry.is_culprit else ""
    outcome = " (outcome unknown)" if is_open else " (failed)" * (operation.outcome == "fail")
    if operation.is_refused:
        action = f"asked to swap {_unquote(operation.expect)} → {_unquote(operation.value)}"
        outcome = " (refused: wrong value)"
    begin = f"{(operation.invoked_ns or 0) / 1e9:.4f}"
    span = f"{begin} to {end} s{format_message_ids(cited)}"
    return f"{span}: {cited.client} {action} on {cited.node}{outcome}{remark}"
