"""The read-only commands of a drill's text prompt (`ps`, `log`, `find`, `settings` and so on), and its help text."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.drill.actions import Verb, resolve_alias
from scenarios.drill.observations import BatchObservation, Change, ObservedProcess
from scenarios.drill.plan import Plan
from scenarios.drill.scoring import HINT_COST
from scenarios.spec.model import IncidentSpec

LINES_MAX = 20
HELP = f"""\
Investigate (ps, log, find and pin use the last completed batch of requests):
  status                  show the latest request results and page status
  ps                      list processes and the max time between log lines
  log PROCESS [TEXT]      show the log of a process
  find TEXT               search all logs, for example for an order ID
  changes                 list changes made by you or by a release
  settings                list the service settings and their values
  causes                  list the possible root causes
Respond:
  ack                     acknowledge the page
  pin [FILE]              pin a log file as evidence, or list the files
  diagnose CAUSE          choose the root cause by letter, ID or phrase
  mitigate SETTING VALUE  change a setting
  restart PROCESS         restart a process (current request batch only)
  note TEXT               write the summary for the post-mortem
  hint                    show the next hint (costs {HINT_COST} points)
  resolve                 resolve the incident after two clean batches
  quit                    leave without a score"""
# Without an argument, each of these actions runs the query that lists its choices.
_LISTINGS: dict[str, str] = {Verb.MITIGATE: "settings", Verb.DIAGNOSE: "causes"}


def split_command(text: str) -> tuple[str, str]:
    """Split an interactive line into its verb, with aliases resolved, and its argument."""
    word, _, rest = text.strip().partition(" ")
    verb = resolve_alias(word)
    return (verb, rest.strip()) if rest else (_LISTINGS.get(verb, verb), "")


def run_query(
    text: str,
    spec: IncidentSpec,
    plan: Plan,
    settings: Mapping[str, str],
    batch: BatchObservation | None,
    changes: Sequence[Change] = (),
) -> list[str] | None:
    """Return the output of a read-only command, or None if the line is not one. Raise `UsageError` if it fails."""
    verb, rest = split_command(text)
    match verb:
        case "help" | "?":
            return HELP.splitlines()
        case "settings":
            return [
                f"  {setting.name}={settings[setting.name]}  ({', '.join(setting.values)})  {setting.help}"
                for setting in spec.settings
                if not setting.configures_failure
            ]
        case "changes":
            return [f"  {change.at_s:6.0f} s  {change.author_label}  {change.text}" for change in changes] or [
                "  no changes"
            ]
        case "causes":
            return [f"  {letter}  {text}" for letter, text in zip("ABCDEFGH", plan.choice_texts, strict=False)]
        case "pin" if rest:
            return None
        case "ps" | "log" | "find" | "pin" if batch is None:
            raise UsageError("no request batch has completed yet")
        case "ps" if batch is not None:
            return list(_format_processes(batch.processes))
        case "pin" if batch is not None:
            return [f"  {' '.join(batch.files)}"]
        case "log" if batch is not None:
            name, _, pattern = rest.partition(" ")
            return _format_matches(batch, pattern, require_log(name, batch))
        case "find" if batch is not None:
            return _format_matches(batch, rest)
    return None


def require_log(name: str, batch: BatchObservation) -> str:
    """Return `name` if that process has a log. Otherwise raise `UsageError`, listing the processes that do."""
    known = {process.name for process in batch.processes} | {file.partition("/")[2] for file in batch.files}
    if name not in known:
        problem = f"no log for {name!r}{did_you_mean(name, known)}" if name else "log: expected a process name"
        raise UsageError(f"{problem}; choose from {', '.join(sorted(known))}")
    return name


def _format_matches(batch: BatchObservation, pattern: str, process: str = "") -> list[str]:
    """Format the last `LINES_MAX` log lines that contain `pattern`."""
    found = batch.matching(pattern, process)
    more = [f"  … {len(found) - LINES_MAX} earlier lines omitted"] if len(found) > LINES_MAX else []
    if not found:
        silent = not batch.matching(process=process)
        return [
            f"  {process} logged nothing during the last request batch" if silent else f"  no lines match {pattern!r}"
        ]
    return [*more, *(f"  {batch.at_s(line):6.2f} s  {line.process:<10} {line.text}" for line in found[-LINES_MAX:])]


def _format_processes(processes: tuple[ObservedProcess, ...]) -> Iterator[str]:
    for process in processes:
        gap = "no log" if process.longest_gap_s is None else f"longest silence {process.longest_gap_s:.1f} s"
        restarts = f", started {process.starts} times" if process.starts > 1 else ""
        yield f"  {process.name:<10} {'up' if process.up else 'down':<5} pid {process.pid:<8} {gap}{restarts}"
