"""Formats the output of a drill's queries, and holds the help for all drill commands.

A query is a read-only command, such as `metrics` or `log`.
"""

import re
from collections.abc import Mapping, Sequence

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.text.durations import format_minutes
from scenarios.drill.model.actions import Verb, is_available, to_stored_verb
from scenarios.drill.model.log_lines import LogEntry
from scenarios.drill.model.plan import Plan
from scenarios.drill.scoring.score import HINT_COST
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change
from scenarios.drill.trainee.overview import describe_component
from scenarios.drill.trainee.search import SearchResult
from scenarios.drill.trainee.trends import BatchState, ObservedBatch, event_trends, format_measurement, signal_trends
from scenarios.spec.drill import ServiceOverview
from scenarios.spec.model import IncidentSpec, SettingSpec

LINES_MAX = 20  # the log lines or metric rows that one command prints
BATCH_COLUMNS_MAX = 4  # the recent batches that the metrics table shows
_COLUMN_CHARS = 9
# The width of the metrics table. It leaves room in 80 columns for an indent and for a "high" or "low" label.
_TABLE_CHARS = 73
_BATCH_OPTION = re.compile(r"(?<!\S)--batch(?:[ =]+|$)(\S*)")
HELP = f"""\
Investigate (ps and log show the last completed period):
  status                  show the latest request results and page status
  service                 show the components and their dependencies
  alerts                  list the alerts with their current values
  metrics [TEXT]          compare metrics and event counts with the baseline
  ps                      list processes and their longest gaps in logging
  log PROCESS [TEXT]      show the log of a process
  find TEXT               search all logs, for example for an order ID
  changes                 list changes made by you or by a release
  settings                list the service settings and their values
  causes                  list the possible root causes
  pins                    list the pinned log lines
Respond:
  ack                     acknowledge the page
  severity 1|2|3          set the severity; `severity` shows the policy
  update TEXT             post a status update
  answer TEXT             answer a stakeholder's question (levels 2 and 3)
  pin LINE                pin a log line as evidence, such as 4:trace/w1:12
  unpin LINE              remove a pin
  diagnose CAUSE          choose the root cause by letter, ID or phrase
  detail TEXT             answer the diagnosis question (levels 2 and 3)
  mitigate SETTING VALUE  change a setting
  rollback RELEASE        roll back a release, such as rel-48213 or latest
  restart PROCESS         restart a process
  shell [COMMAND]         open a shell, or run one command
  note TEXT               write the summary for the post-mortem
  hint                    show the next hint (costs {HINT_COST} points)
  resolve                 resolve the incident once the service has recovered
  end                     end the drill now, and show the answer
  quit                    end the drill now, without showing the answer"""
# Without an argument, these actions run a query instead, which lists the possible arguments.
_QUERY_BY_BARE_ACTION: dict[str, str] = {Verb.MITIGATE: "settings", Verb.DIAGNOSE: "causes", Verb.ROLLBACK: "changes"}


def format_help(spec: IncidentSpec) -> list[str]:
    return [line for line in HELP.splitlines() if is_available(line.split()[0], spec)]


def split_command(text: str) -> tuple[str, str]:
    """Split an interactive line into its verb, with aliases resolved, and its argument."""
    word, _, rest = text.strip().partition(" ")
    verb = to_stored_verb(word)
    if verb == Verb.SEVERITY and word[-1].isdecimal():  # `sev2` is both the command and its argument
        rest = f"{word} {rest}"
    return (verb, rest.strip()) if rest else (_QUERY_BY_BARE_ACTION.get(verb, verb), "")


def format_service(service: ServiceOverview, objective: str) -> list[str]:
    """Format the service overview, with one line per component."""
    lines = [f"  {service.name}: {service.summary}" if service.summary else f"  {service.name}"]
    lines += [f"  Objective: {objective}."] if objective else []
    name_chars = max((len(component.name) for component in service.components), default=0)
    for component in service.components:
        calls = f"; calls {', '.join(component.calls)}" if component.calls else ""
        lines.append(f"  {component.name:<{name_chars}}  {describe_component(component)}{calls}")
    return lines


def format_alerts(alerts: Sequence[AlertState]) -> list[str]:
    return [
        f"  {'FIRING' if alert.is_firing else 'cleared':<7}  {alert.name}: {alert.describe()}" for alert in alerts
    ] or ["  no alerts"]


def format_metrics(batches: Sequence[ObservedBatch], phrase: str = "") -> list[str]:
    """Tabulate the metrics whose name contains `phrase`, comparing recent batches with the healthy baseline.

    Service-level metrics, such as traffic and p99 latency, come first. The counts of log events follow.
    """
    if not any(batch.observation.counts for batch in batches):
        return ["  no metrics yet"]
    signals = signal_trends(batches)
    events = event_trends(batches)
    names = [*(trend.name for trend in signals), *(event.name for event in events)]
    columns = min(BATCH_COLUMNS_MAX, max(2, (_TABLE_CHARS - max(map(len, names))) // _COLUMN_CHARS - 1))
    recent = range(max(0, len(batches) - columns), len(batches))
    completed = [index for index in recent if batches[index].state != BatchState.RUNNING]
    headings = [
        format_minutes(batches[index].observation.setup_s) if index in completed else "so far" for index in recent
    ]
    table: list[tuple[str, list[str], float]] = [
        (
            trend.name,
            [format_measurement(value, trend.unit) for value in (trend.baseline, *map(trend.value, recent))],
            trend.directions[-1] or (trend.directions[completed[-1]] if completed else 0),
        )
        for trend in signals
    ]
    table += [
        (event.name, [format_measurement(event.baseline), *map(str, event.counts[recent.start :])], event.deviation)
        for event in events
    ]
    found = [row for row in table if phrase.lower() in row[0].lower()]
    if not found:
        return [f"  no metric matches {phrase!r}"]
    name_chars = max(len(name) for name, _, _ in found[:LINES_MAX])
    lines = [
        "  "
        f"{name:<{name_chars}}{''.join(f' {cell:>{_COLUMN_CHARS - 1}}' for cell in cells)}{_deviation_label(deviation)}"
        for name, cells, deviation in (("metric", ["baseline", *headings], 0), *found[:LINES_MAX])
    ]
    omitted = len(found) - LINES_MAX
    return [*lines, f"  … {omitted} more; select them with `metrics TEXT`"] if omitted > 0 else lines


def _deviation_label(deviation: float) -> str:
    """Label a metric that is above (`deviation` > 0) or below its baseline as "high" or "low". Return "" for 0."""
    if not deviation:
        return ""
    return " high" if deviation > 0 else " low"


def format_processes(observation: BatchObservation) -> list[str]:
    """Format one line per process: whether it is up, its PID and its longest gap in logging."""
    lines = []
    for process in observation.processes:
        gap = "no log" if process.longest_gap_s is None else f"longest silence {process.longest_gap_s:.1f} s"
        restarts = f", started {process.starts} times" if process.starts > 1 else ""
        lines.append(f"  {process.name:<10} {'up' if process.up else 'down':<5} pid {process.pid:<8} {gap}{restarts}")
    return lines


def format_log(batch: ObservedBatch, process: str, phrase: str) -> list[str]:
    """Format the last log lines of `process` that contain `phrase`. Raise `UsageError` for an unknown process."""
    observation = batch.observation
    known = {process.name for process in observation.processes} | {file.partition("/")[2] for file in observation.files}
    if process not in known:
        problem = f"no log for {process!r}{did_you_mean(process, known)}" if process else "log: expected a process name"
        raise UsageError(f"{problem}; choose from {', '.join(sorted(known))}")
    if entries := observation.search_entries(batch.number, phrase, process):
        return _format_entries(entries, len(entries))
    if observation.search_lines(process=process):
        return [f"  no lines match {phrase!r}"]
    return [f"  {process} logged nothing in the last period"]


def format_search(result: SearchResult) -> list[str]:
    """Format the last matches of a search, followed by their number."""
    if not result.entries:
        return [f"  no lines match {result.phrase!r}"]
    total = sum(result.counts.values())
    first = f", the first at {format_minutes(result.entries[0].at_s)}" if total == len(result.entries) else ""
    return [*_format_entries(result.entries, total), f"  matches: {total}{first}"]


def split_batch_option(argument: str) -> tuple[str, int]:
    """Split the argument of `find` into its phrase and the N of `--batch N`, or 0. Raise `UsageError` for a bad N."""
    option = _BATCH_OPTION.search(argument)
    if option is None:
        return argument, 0
    if not re.fullmatch("[1-9][0-9]{0,5}", option[1]):
        raise UsageError("find: --batch needs the number of a batch, as in `find order-1001 --batch 3`")
    phrase = f"{argument[: option.start()]} {argument[option.end() :]}"
    return phrase.strip(), int(option[1])


def format_other_batches(result: SearchResult, batch_number: int) -> list[str]:
    """Say which other batches have matches, why they are not listed, and how to list them."""
    others = result.list_other_batches(batch_number)
    if not others:
        return []
    first_s = result.entries[0].at_s
    is_complete = sum(result.counts.values()) == len(result.entries)
    first = f"; the first match of all is at {format_minutes(first_s)}" if is_complete else ""
    return [
        f"  other batches with matches: {', '.join(map(str, others))}{first}",
        "  Each batch starts afresh and reuses the IDs. Add `--batch N` to list another.",
    ]


def _format_entries(entries: Sequence[LogEntry], total: int) -> list[str]:
    """Format the last `LINES_MAX` of `total` log lines.

    Each starts with a reference such as `4:trace/w1:12`, which means line 12 of `trace/w1` in batch 4. The trainee
    passes a reference to the `pin` command to save that line as evidence.
    """
    omitted = [f"  … {total - LINES_MAX} earlier lines omitted"] if total > LINES_MAX else []
    shown = entries[-LINES_MAX:]
    reference_chars = max(len(entry.reference) for entry in shown)
    return omitted + [
        f"  {entry.reference:<{reference_chars}}  {entry.timestamp} {entry.line.level} {entry.line.origin} "
        f"{entry.line.message}"
        for entry in shown
    ]


def format_changes(changes: Sequence[Change], plan: Plan) -> list[str]:
    return [
        f"  {format_minutes(change.at_s):>5}  {describe_author(change, plan)}  {change.summary}" for change in changes
    ] or ["  no changes"]


def describe_author(change: Change, plan: Plan) -> str:
    """Name who changed the service: the trainee, or a simulated software release such as "release rel-48213"."""
    return f"release {plan.release_id(change.text)}" if change.author == "release" else change.author_label


def format_settings(settings: Sequence[SettingSpec], current: Mapping[str, str]) -> list[str]:
    return [
        f"  {setting.name}={current[setting.name] or '?'}  ({', '.join(setting.values)})  {setting.help}"
        for setting in settings
    ]


def format_causes(plan: Plan) -> list[str]:
    """List the candidate root causes of this drill, each with the letter that selects it."""
    return [f"  {letter}  {text}" for letter, text in zip("ABCDEFGH", plan.choice_texts, strict=False)]


def format_pins(pins: Mapping[str, str]) -> list[str]:
    return [f"  {target}  {text or '(whole file)'}" for target, text in pins.items()] or ["  no pins"]
