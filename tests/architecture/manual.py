"""Generated tables and examples in the manual. `python -m tests.architecture.manual` rewrites them in place.

A generated block lies between `<!-- NAME -->` and `<!-- end -->`.
"""

import re
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import redirect_stdout
from io import StringIO
from itertools import groupby
from pathlib import Path
from shlex import quote
from typing import get_args

from cluster.check.workloads import counters
from cluster.commands import VERBS
from cluster.commands.script import SCRIPT_LINES_MAX
from cluster.commands.verb import Verb
from cluster.commands.verbs import INCIDENT_VERBS
from cluster.commands.verbs.user_node_tables import MESSAGE_NODE_VERBS, SERVER_VERBS
from cluster.commands.verbs.user_nodes import DUPLICATE_MESSAGE_VERB
from cluster.commands.words import LINE_CHARS_MAX
from cluster.core.types import FRAME_BYTES_MAX
from cluster.sim.repros import flight_recorder
from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
from cluster.telemetry.display.check_names import DISPLAY_NAMES
from cluster.telemetry.verdict import Verdict
from cluster.text import input_limits as limits
from scenarios.catalog import load_specs
from scenarios.record_writer import LINE_BYTES_MAX
from scenarios.records import outcome
from scenarios.spec.model import IncidentSpec
from tui.cli import input_lines
from tui.cli import run as command_line
from tui.modes.own.keys import SERVER_ACTIONS
from tui.modes.registry import load_modes
from tui.shell.action import Action

DOCS = Path(__file__).parents[2] / "docs"
_TABLE = re.compile(r"<!-- ([a-z ]+) -->\n.*?<!-- end -->", re.DOTALL)
MODES = load_modes()
KEY_GROUPS = ("break", "repair")


def _table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> Iterator[str]:
    """Format a Markdown table, escaping any `|` in its cells."""
    head = tuple(head)
    yield f"| {' | '.join(head)} |"
    yield f"|{'---|' * len(head)}"
    for row in rows:
        yield f"| {' | '.join(cell.replace('|', chr(92) + '|') for cell in row)} |"


def _keys() -> Iterator[str]:
    """List the keys that inject and heal faults, under the topics of the `?` help."""
    for group in KEY_GROUPS:
        yield f"\n### {MODES.topics[group]}\n"
        rows = ((f"`{action.key_label}`", action.help) for action in _listed_actions(group))
        yield from _table(("Key", "Action"), rows)
    yield ""


def _server_keys() -> Iterator[str]:
    added = (action for action in SERVER_ACTIONS if action.name not in MODES.by_name)
    yield from _table(("Key", "Action"), ((f"`{action.key_label}`", action.help) for action in added))


def _listed_actions(group: str) -> list[Action]:
    """Return the actions of a help topic, without those that the preceding row already describes.

    In a pair of actions such as `n N` and `N`, the first shows and describes both keys.
    """
    listed: list[Action] = []
    for action in MODES.actions:
        if action.group == group and not (listed and action.key_label in listed[-1].key_label.split()):
            listed.append(action)
    return listed


def _code(words: Iterable[str], separator: str = ", ") -> str:
    return separator.join(f"`{word}`" for word in words)


def _verbs(verbs: Sequence[Verb]) -> Iterator[str]:
    columns = 3 if any(verb.spellings[1:] for verb in verbs) else 2
    rows = ((_code(verb.usage.split(" · "), " · "), verb.help, _code(verb.spellings[1:])) for verb in verbs)
    yield from _table(("Command", "Description", "Aliases")[:columns], (row[:columns] for row in rows))


def _check_names() -> Iterator[str]:
    yield from _table(
        ("On screen", "In JSON and files"), sorted((shown, f"`{stored}`") for stored, shown in DISPLAY_NAMES.items())
    )


def _verdicts() -> Iterator[str]:
    rows = (
        ("`own`, `seed_verdicts`, Python API", _code(Verdict)),
        ("`sim`", _code(verdict.sweep_word for verdict in Verdict)),
        ("`check`", _code(verdict.history_word for verdict in Verdict if verdict is not Verdict.ERROR)),
        ("Incidents", _code(get_args(outcome.Verdict))),
    )
    yield from _table(("Report", "Values"), rows)


def _incidents() -> Iterator[str]:
    """List each incident's symptom, in one table per family."""
    specs = sorted(load_specs(), key=lambda spec: spec.scenario.number)
    for family, members in groupby(specs, key=lambda spec: spec.scenario.family):
        yield f"\n### {family}\n"
        yield from _table(("#", "Incident", "Symptom"), map(_incident_row, members))
    yield ""


def _incident_row(spec: IncidentSpec) -> tuple[str, ...]:
    return (str(spec.scenario.number), f"`{spec.slug}`", spec.report.impact)


def _limits() -> Iterator[str]:
    size = limits.format_size
    rows = (
        ("Settings (`config.toml`)", "size", size(limits.SETTINGS_BYTES_MAX)),
        ("[Server file](server-files.md)", "size", size(limits.SERVER_FILE_BYTES_MAX)),
        ("Server file", "servers; ports per server", f"{limits.SERVERS_MAX}; {limits.SERVER_PORTS_MAX}"),
        (
            "Server or causes file",
            "characters after placeholders are replaced",
            f"{limits.SERVER_EXPANDED_CHARS_MAX:,}",
        ),
        ("Incident spec (`incident.toml`)", "size", size(limits.SPEC_BYTES_MAX)),
        (
            "Incident spec",
            "absolute value of a number (`nan` is rejected, and `inf` is allowed only in process arguments)",
            f"{limits.SPEC_NUMBER_MAX:,}",
        ),
        ("Script, drill script, debugger commands", "size", size(limits.SCRIPT_BYTES_MAX)),
        ("Script, drill script", "lines", f"{SCRIPT_LINES_MAX:,}"),
        ("Script", "characters in a line", f"{LINE_CHARS_MAX:,}"),
        ("Drill script", "characters in a line", f"{limits.DRILL_LINE_CHARS_MAX:,}"),
        ("Command typed with `--lines`", "size", size(input_lines.LINE_BYTES_MAX)),
        ("Saved drill", "size", size(limits.DRILL_BYTES_MAX)),
        ("Repro", "size", size(REPRO_BYTES_MAX)),
        ("Repro", "size of the stored recording, decompressed", size(flight_recorder.RECORDING_BYTES_MAX)),
        ("Recording", "size", size(limits.RECORDING_BYTES_MAX)),
        ("Recording", "size of a frame (larger frames are treated as damaged)", size(FRAME_BYTES_MAX)),
        ("History", "size", size(limits.HISTORY_BYTES_MAX)),
        ("History", "lines", f"{limits.HISTORY_LINES_MAX:,}"),
        ("History", "characters in a record", f"{limits.HISTORY_RECORD_CHARS_MAX:,}"),
        (
            "History",
            "leading records that are not operations (no `process` field)",
            f"{limits.HISTORY_PREAMBLE_RECORDS_MAX:,}",
        ),
        ("History", "digits in a key or value", f"{limits.HISTORY_VALUE_DIGITS_MAX:,}"),
        ("History", "digits in a counter's delta", f"{counters._DELTA_DIGITS_MAX:,}"),
        ("History", "digits in `time`, `index` or `process`", str(limits.NUMBER_DIGITS_MAX)),
        ("File in a run directory", "size", size(limits.RUN_FILE_BYTES_MAX)),
        ("File in a run directory", "lines", f"{limits.RUN_FILE_LINES_MAX:,}"),
        ("File in a run directory", "size of a line", size(LINE_BYTES_MAX)),
        ("Log segment or snapshot in a data directory", "size", size(limits.NODE_FILE_BYTES_MAX)),
        (
            "Mitigation effects, `choices.json`, `version.json`, JSON files in a data directory",
            "size",
            size(limits.STATE_BYTES_MAX),
        ),
        ("TOML, JSON, EDN", "nesting depth, including the parts of a dotted key", str(limits.NESTING_MAX)),
        ("TOML, JSON documents", "digits in a number (except in incident records)", str(limits.NUMBER_DIGITS_MAX)),
        ("TOML", "keys and values", f"{limits.TOML_ITEMS_MAX:,}"),
        ("TOML", "characters in a key, including the names of its tables", str(limits.TOML_KEY_CHARS_MAX)),
        ("JSON documents, files in a run directory", "values", f"{limits.JSON_ITEMS_MAX:,}"),
        (
            "gzip data",
            f"compression ratio, once the output exceeds {size(limits.GZIP_RATIO_EXEMPT_BYTES)}",
            f"{limits.GZIP_RATIO_MAX}:1",
        ),
        ("Named pipe", "time to wait for a writer to open the pipe", f"{limits.PIPE_WRITER_TIMEOUT_S} s"),
    )
    yield from _table(("Input", "Limit on", "Maximum"), rows)


def _debugged(run: str, *lines: str) -> Iterator[str]:
    """Run debugger commands, and show the command line with its output."""
    output = StringIO()
    with redirect_stdout(output):
        command_line(["debug", *run.split(), *(word for line in lines for word in ("--do", line))])
    typed = [f"./faultline debug {run}", *(f"    --do {quote(line)}" for line in lines)]
    yield from ("```", " \\\n".join(typed), "", output.getvalue().rstrip(), "```")


TABLES: dict[str, Callable[[], Iterable[str]]] = {
    "keys": _keys,
    "commands": lambda: _verbs(VERBS),
    "run commands": lambda: _verbs(INCIDENT_VERBS),
    "node commands": lambda: _verbs(
        [verb for verb in (*MESSAGE_NODE_VERBS, DUPLICATE_MESSAGE_VERB) if verb not in VERBS]
    ),
    "server keys": _server_keys,
    "server commands": lambda: _verbs([verb for verb in SERVER_VERBS if verb not in VERBS]),
    "check names": _check_names,
    "verdicts": _verdicts,
    "incidents": _incidents,
    "limits": _limits,
    "lost vote": lambda: _debugged(
        "7 -n 3 --calm", "to 1s", "crash leader for 2s", "to role leader", "why", "drop", "compare"
    ),
}


def regenerate(page: str) -> str:
    """Return the page with its generated blocks brought up to date."""
    return _TABLE.sub(lambda found: "\n".join((f"<!-- {found[1]} -->", *TABLES[found[1]](), "<!-- end -->")), page)


if __name__ == "__main__":
    for path in sorted(DOCS.rglob("*.md")):
        text = path.read_text(encoding="utf-8")
        if (new := regenerate(text)) != text:
            path.write_text(new, encoding="utf-8")
            sys.stdout.write(f"{path.name}\n")
