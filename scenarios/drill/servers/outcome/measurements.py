"""Derives the results of a server drill from the application's requests and the logs."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

from cluster.text.escaping import escape_line
from cluster.text.patterns import compile_pattern
from cluster.user_systems.servers.matching import search
from scenarios.drill.model.ground_truth import EvidenceExample, GroundTruth
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.model.server_outcome import DataLoss, Outage
from scenarios.drill.servers.loading.causes_file import ServerCause
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.orders.ledger import LostOrders
from scenarios.drill.servers.traffic import Request
from scenarios.drill.trainee.observations import BatchObservation

ALERT_LOG = "alerts"
CHANGE_LOG = "changes"
SHELL_LOG = "shell"
OUTAGE_GAP_S = 3.0  # an outage has ended after this long without a failure
# In the shell, each line of a log that faultline itself writes begins with this. grep may add a file's name.
_LOG_FILE_PREFIX = re.compile(r"^(?:\S+\.log:)?\d+\.\d{3} s (?P<level>[A-Z]+) ")
_FIGURE = re.compile(r"\b\d+(?:\.\d+)?\b")


def find_outages(requests: Sequence[Request]) -> tuple[Outage, ...]:
    outages: list[Outage] = []
    for at_s, is_slow in sorted((round(each.answered_s, 3), each.is_slow) for each in requests if each.has_failed):
        is_new = not outages or at_s - outages[-1].ended_s > OUTAGE_GAP_S
        outage = Outage(at_s, at_s, 0) if is_new else outages.pop()
        outages.append(Outage(outage.began_s, at_s, outage.failed + 1, outage.slow + is_slow))
    return tuple(outages)


def find_alert_peak(alert: str, observations: Iterable[BatchObservation]) -> str:
    """Return the probe's finding with the highest figure, among those that are worded like its first one.

    A page quotes an early finding, such as 3 duplicate orders, and says nothing about the 135 that follow.
    """
    texts = (line.text for observation in observations for line in observation.lines if line.process == ALERT_LOG)
    findings = [text.removeprefix(f"{alert}: ") for text in texts if text.startswith(f"{alert}: ")]
    alike = [text for text in findings if _FIGURE.split(text) == _FIGURE.split(findings[0]) and _FIGURE.search(text)]
    return max(alike, key=lambda text: [float(figure) for figure in _FIGURE.findall(text)], default="")


def count_by_second(requests: Sequence[Request]) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Count the requests that were sent in each second of the drill, and those among them that failed.

    Omit the last seconds, whose slowest requests may still be unanswered. The others would look like a recovery.
    """
    last_s = max((request.answered_s for request in requests), default=0.0)
    recent = (request.latency_s for request in requests if request.answered_s >= last_s - OUTAGE_GAP_S)
    seconds = range(int(last_s - max(recent, default=0.0)))
    sent = Counter(int(request.sent_s) for request in requests)
    failed = Counter(int(request.sent_s) for request in requests if request.has_failed)
    return tuple(sent[second] for second in seconds), tuple(failed[second] for second in seconds)


def attribute_loss(lost: LostOrders, doomed_s: tuple[float, float]) -> DataLoss:
    """Decide whether the cause, which may lose the writes of the period `doomed_s`, excuses a loss.

    A crash can lose the writes just before it, although they go missing only when the trainee completes the failover.
    """
    were_doomed = all(doomed_s[0] <= at_s <= doomed_s[1] for at_s in lost.acknowledged_s)
    count = len(lost.acknowledged_s)
    return DataLoss(count, round(lost.after_s, 3), round(lost.before_s, 3), lost.is_written_off or were_doomed)


def build_ground_truth(
    cause: ServerCause, observation: BatchObservation, failed: Sequence[Request], request_log: str = APPLICATION
) -> GroundTruth:
    """Return the facts of an affected batch. `request_log` is the log in which faultline reports the requests."""
    causes = [line for line in observation.lines if _shows_cause(cause, line, request_log)]
    causes += _find_diagnostic_lines(cause, observation)
    symptoms = [line for line in observation.lines if _shows_symptom(cause, line, request_log)]
    examples: dict[str, EvidenceExample] = {}
    for line in (*causes, *symptoms):
        examples.setdefault(line.file, EvidenceExample(line.file, line.number, line.text))
    failed_s = [round(request.answered_s - observation.setup_s, 3) for request in failed]
    return GroundTruth(
        evidence=_group_by_file([*causes, *symptoms]),
        cause_evidence=_group_by_file(causes),
        details=cause.detail,
        impact=len(failed),
        impact_span_s=(min(failed_s), max(failed_s)) if failed else None,
        examples=tuple(examples.values()),
    )


def _find_diagnostic_lines(cause: ServerCause, observation: BatchObservation) -> Iterator[ObservedLine]:
    """Yield the lines of the trainee's commands that show what one of the cause's diagnostics shows."""
    output = (line for line in observation.lines if line.process == SHELL_LOG)
    for _, group in groupby(output, key=lambda line: line.at_ns):  # one command's lines have the same time
        lines = list(group)
        text = "\n".join(line.text for line in lines)
        for diagnostic in cause.diagnostics:
            for found in compile_pattern(diagnostic.expect, re.MULTILINE).finditer(text):
                first = text.count("\n", 0, found.start())
                last = text.count("\n", 0, found.end() - 1)
                yield from lines[first : last + 1]


def _shows_cause(cause: ServerCause, line: ObservedLine, request_log: str) -> bool:
    if line.process == CHANGE_LOG:
        return line.text == escape_line(cause.change)
    if line.process == SHELL_LOG:  # it may quote any log
        text = _LOG_FILE_PREFIX.sub("", line.text)
        patterns = filter(None, (cause.evidence, cause.app_evidence))
        return text == escape_line(cause.change) or any(search(pattern, text) for pattern in patterns)
    pattern = cause.app_evidence if line.process == request_log else cause.evidence
    return line.process != ALERT_LOG and bool(pattern and search(pattern, line.text))


def _shows_symptom(cause: ServerCause, line: ObservedLine, request_log: str) -> bool:
    if line.process in (request_log, ALERT_LOG, CHANGE_LOG):
        return line.level in ("WARN", "ERROR")
    if line.process == SHELL_LOG and (prefix := _LOG_FILE_PREFIX.match(line.text)):
        return prefix["level"] in ("WARN", "ERROR")
    return bool(cause.symptoms and search(cause.symptoms, line.text))


def _group_by_file(lines: Sequence[ObservedLine]) -> dict[str, tuple[int, ...]]:
    files = dict.fromkeys(line.file for line in lines)
    return {file: tuple(sorted({line.number for line in lines if line.file == file})) for file in files}
