"""`Page`: renders a timeline as HTML."""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from importlib import resources
from itertools import groupby, islice
from string import Template

from cluster import __version__
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.diagnosis import Diagnosis, summarize_experiments
from cluster.failure_story.model import FailureStory
from cluster.reports.user_node_report import list_warnings
from cluster.runtime.platform.system import describe_system
from cluster.server_file.passwords import mask_credentials, mask_passwords, mask_sentence
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.verdict import Verdict
from cluster.text.escaping import escape_xml
from tui.browser.run_page.charts import draw_latencies, draw_witness
from tui.browser.run_page.picture import draw_story
from tui.browser.run_page.timeline import Span, Timeline

# These limits keep a page under 5 MB.
_TABLE_BYTES_MAX = 100_000
_LOG_BYTES_MAX = 2_000_000
_FILE_CHARS_MAX = 50_000
_LINE_CHARS_MAX = 4_000
_LABEL_CHARS_MAX = 110
_LANES_MAX = 30
_MOMENTS_MAX = 12  # around which logs are shown
_CONTEXT_LINES = 30  # before and after each moment
_STARTUP_LINES = 100
# The version comes from the log, because a program that does not know --version would start to serve.
_VERSION = re.compile(r"(?i)(?:\b\w{1,20}[ -])?(?:version|PostgreSQL)\W{1,4}v?\d+\.\d[\w.+-]*")
_MEANINGS = {
    "power": "this fault is a power loss: the process is killed, and data that it has not synced can be lost",
    "pause": "this fault stops the process, as SIGSTOP does, and later resumes it",
    "isolate": "this fault partitions a node from the other nodes, but not from the clients",
}
_SEPARATE_KEYS = (
    "write durability checks only the keys slot/N, and linearizability only the other keys, "
    "so a lost write fails just one of them"
)
_PROBED_ROLES = "a role that comes from a probe has the time of that probe, so the server's log can show it earlier"

Row = tuple[str, ...]  # a CSS class or the ID "story-N", and then the cells


@dataclass
class Page:
    """The page of one run.

    Attributes:
        details: Further labelled rows for the summary.
        sources: The texts that repeat the run, by heading.
        adapt_commands: Makes the commands in a note or a detail runnable on the user's machine.
    """

    run: Timeline
    verdict: Verdict
    details: Sequence[tuple[str, str]]
    sources: Mapping[str, str]
    secrets: Sequence[str] = ()
    diagnosis: Diagnosis | None = None
    adapt_commands: Callable[[str], str] = str

    def render(self) -> str:
        run = self.run
        assert run.view.lab is not None
        heading, missed = run.list_missed_writes() if "acked" in run.violated_at else ("", [])
        cited = run.list_cited()
        facts = [
            Span(at := run.to_seconds(fact.at_us), at, self._name(f"{fact.node}: {fact.text}"), "fail")
            for violation in dict.fromkeys(run.view.traffic.state_violations)
            for fact in violation.facts
        ]
        witness = [*(missed[0] if missed else ()), *facts, *cited]
        moments = [*run.violated_at.values(), *(span.end for span in witness)] or [run.end]
        story = build_failure_story(run.records, self.diagnosis)
        parts = [*(self._render_story(story) if story else ()), self._table(self._list_summary(story), "summary")]
        parts.append('<p>The <a href="#checks">checks, notes and warnings</a> are at the end.</p>')
        parts += self._render_check_output()
        if missed:
            parts += [f"<h2>{heading}</h2>", *self._render_missed(missed)]
        if facts:
            parts += ["<h2>State</h2>", self._table([("", f"{fact.end:.4f} s", fact.text) for fact in facts])]
        if run.result.witness:
            parts += ["<h2>Witness</h2>", self._pre(self._name("\n".join(run.result.witness))), *self._draw(cited)]
        if run.operations or not run.view.is_application:
            parts += self._render_latencies(moments)
        parts += ["<h2>Versions</h2>", self._table(self._list_versions())]
        parts += [f"<h2>{self._escape(name)}</h2>{self._pre(text)}" for name, text in self.sources.items() if text]
        parts += self._render_logs(story, witness, moments)
        parts += ['<h2 id="checks">Checks</h2>', self._table(self._list_checks())]
        program = run.view.lab.program.rpartition("/")[2] if run.view.servers else run.view.lab.program
        return render_document(self._escape(f"{self.verdict.upper()}: {program}"), parts)

    def _render_story(self, story: FailureStory) -> Iterator[str]:
        yield f'<section id="story"><h2>{self._escape(story.headline)}</h2><table>'
        for number, line in enumerate(story.lines, 1):
            time = f'<a href="#story-{number}" title="Show the logs">{self._escape(line.time)}</a>'
            rerun = f" <b class=fault>← {self._escape(line.rerun)}</b>" if line.rerun else ""
            style = "fail" if line.is_wrong else ""
            yield f'<tr class="{style}"><td>{time}</td><td>{self._escape(line.text)}{rerun}</td></tr>'
        yield "</table>"
        yield from (f"<p>{self._escape(remark)}</p>" for remark in story.remark.splitlines())
        yield "</section>"
        yield draw_story(story, self.run, self._escape)

    def _render_check_output(self) -> Iterator[str]:
        for name, check in self.run.view.checks.items():
            if check.output is None:
                continue
            for stream, excerpt in (("output", check.output.stdout), ("error", check.output.stderr)):
                if lines := excerpt.list_lines():
                    yield f"<h2>Standard {stream} of the check {self._escape(name)}</h2>"
                    yield self._pre("\n".join(lines))

    def _list_summary(self, story: FailureStory | None) -> list[Row]:
        run, view = self.run, self.run.view
        assert view.lab is not None
        rows: list[Row] = [
            ("fail", "also violated" if story else "violated", f"{display_check(name)}: {check.evidence}")
            for name, check in view.checks.items()
            if check.state == "violated" and not (story and name == story.check)
        ]
        if self.diagnosis is not None:
            rows.append(("", "cause", summarize_experiments(self.diagnosis)))
        elif run.violated_at:
            rows.append(("", "cause", "Not established, because the run was not repeated without its faults."))
        verbs = {fault.text.partition(" ")[0] for fault in run.injected.values()}
        rows += [("", verb, text) for verb, text in _MEANINGS.items() if verb in verbs]
        rows += [("", label, self.adapt_commands(text)) for label, text in self.details if text]
        rows += [("", "manual change", each.text) for each in view.traffic.interventions]
        setup = f"{', '.join(view.lab.nodes)}; workload {view.lab.workload or 'none'}; seed {view.lab.seed}"
        rows.append(("", "simulated run" if view.lab.run == "sim" else "real-time run", setup))
        origin = "seconds since the run began" + (
            ", rounded in the story, where they link to the logs" if story else ""
        )
        rows.append(("", "times", f"{origin}; the workload started at {run.workload_start:.4f} s"))
        return [tuple(map(self._name, row)) for row in rows]

    def _list_checks(self) -> list[Row]:
        run, view = self.run, self.run.view
        rows: list[Row] = [
            ("fail" * (check.state == "violated"), display_check(name), f"{check.state}: {check.evidence}".strip(": "))
            for name, check in sorted(view.checks.items(), key=lambda item: item[1].state != "violated")
        ]
        if "acked" in view.checks and len({"acked", "linearizable"} & run.violated_at.keys()) == 1:
            rows.append(("", "separate keys", _SEPARATE_KEYS))
        rows += [("", "note", self.adapt_commands(note)) for note in run.result.notes]
        if view.servers and run.leaders:
            rows.append(("", "roles", _PROBED_ROLES))
        rows += [("", "warning", f"{each.node or 'lab'}: {each.text}") for each in list_warnings(view)]
        return [tuple(map(self._name, row)) for row in rows]

    def _render_missed(self, missed: list[list[Span]]) -> Iterator[str]:
        write, *reads = missed[0]
        steps = [write, *reads]
        for fault in self.run.list_faults_near(write.begin, reads[0].end):
            order = (
                "ended before" if fault.end < write.begin else "began after" if fault.begin >= write.end else "during"
            )
            steps.append(fault._replace(end=fault.begin, text=f"{fault.text} ({order} the write)"))
        steps.sort(key=lambda step: step.end)
        yield f"<p>Write 1 of {len(missed)}, and the reads that missed it. No other operation wrote to its key.</p>"
        yield self._table([(step.style, f"{step.end:.4f} s", step.text) for step in steps])
        yield from self._draw(missed[0])
        if rows := [("", f"{w.end:.4f} s", w.text, f"{read.end:.4f} s: {read.text}") for w, read, *_ in missed[1:]]:
            yield f"<details><summary>The other {len(rows)}</summary>{self._table(rows, 'log')}</details>"

    def _draw(self, operations: list[Span]) -> Iterator[str]:
        if operations:
            begin, end = min(operations).begin, max(span.end for span in operations)
            during = self.run.list_faults_near(begin, end)
            during += [span for span in self.run.leaders if span.begin <= end and span.end >= begin]
            yield draw_witness(self._label(sorted(operations) + during[:_LANES_MAX]))
            yield "<p>A bar runs from request to response. The bars show order and overlap, and are not to scale.</p>"
            yield _note_omitted(len(during) - _LANES_MAX, "faults and leaders")

    def _render_latencies(self, moments: list[float]) -> Iterator[str]:
        run = self.run
        periods = _sort_by_distance(run.faults + run.leaders, moments)
        yield "<h2>Latency, faults and leaders</h2><p>Operations by start time: <b class=ok>● completed</b> "
        yield "<b class=fail>● failed</b> <b class=info>● outcome unknown</b></p>"
        yield draw_latencies(run.operations, self._label(sorted(periods[:_LANES_MAX])), run.end)
        yield _note_omitted(len(periods) - _LANES_MAX, "faults and leaders")
        yield self._table([("", "unserved", self._name(each.describe())) for each in run.result.outages])

    def _list_versions(self) -> list[Row]:
        rows: list[Row] = [("", "faultline", f"{__version__} on {describe_system()}")]
        for server in self.run.view.servers:
            lines = (mask_credentials(line.text, self.secrets) for line in self.run.logs if line.source == server.name)
            found = next(filter(None, map(_VERSION.search, islice(lines, _STARTUP_LINES))), None)
            version = re.sub("[\"']", "", found[0]) if found else "no version"
            rows.append(("", server.name, f"logged {version}\n{mask_passwords(server.command, self.secrets)}"))
        return rows

    def _render_logs(self, story: FailureStory | None, witness: list[Span], moments: list[float]) -> Iterator[str]:
        run = self.run
        if story:
            moments = [run.to_seconds(line.at_us) for line in story.lines]
            events = [
                Span(at, at, line.text, f"story-{number}")
                for number, (at, line) in enumerate(zip(moments, story.lines, strict=True), 1)
            ]
            events += [span for span in run.events if span.end not in moments]
        else:
            changes = _sort_by_distance([span for span in run.events if span.style != "event"], moments)
            moments = [*moments[:_MOMENTS_MAX], *(span.end for span in changes[:_MOMENTS_MAX])]
            events = [*witness, *run.events]
        logs = (line._replace(text=mask_passwords(line.text, self.secrets)) for line in run.logs)
        lines = sorted([*logs, *events], key=lambda span: span.end)
        times = [line.end for line in lines]
        is_short = len(lines) <= 2 * _CONTEXT_LINES  # no longer than one excerpt, so nothing is worth omitting
        shown = set(range(len(lines)) if is_short else ())
        for at in moments:
            # The lines before an early fault would be those from startup.
            first = bisect_left(times, run.workload_start) if story and at > run.workload_start else 0
            # In virtual time, a long stack trace has a single timestamp. Show both of its ends.
            for index in (bisect_left(times, at), bisect_right(times, at)):
                shown.update(range(max(first, index - _CONTEXT_LINES), index + _CONTEXT_LINES))
        rows: list[Row] = []
        for is_shown, group in groupby(enumerate(lines), lambda item: item[0] in shown):
            if is_shown:
                rows += [(line.style, f"{line.end:.4f}", line.source or "faultline", line.text) for _, line in group]
            else:
                rows.append(("event", "…", "", f"lines omitted: {len(list(group))}"))
        subject = "the story's events, which are bold" if story else "the witness, the faults and the leader changes"
        subject = "the faults" if run.view.is_application and not (story or run.leaders) else subject
        yield f"<h2>Logs</h2><p>The lines around {subject}. A timestamp within a line is the program's own.</p>"
        yield _note_omitted(run.skipped_lines, "lines above the recording's limits")
        yield self._table(rows, "log", _LOG_BYTES_MAX)

    def _name(self, text: str) -> str:
        return name_servers(self.run.view, text)

    def _escape(self, text: str, chars_max: int = _LINE_CHARS_MAX) -> str:
        return escape_text(text, self.secrets, chars_max)

    def _label(self, spans: Sequence[Span]) -> list[Span]:
        return [span._replace(text=self._escape(span.text, _LABEL_CHARS_MAX)) for span in spans]

    def _pre(self, text: str) -> str:
        return f"<pre>{self._escape(text, _FILE_CHARS_MAX)}</pre>"

    def _table(self, rows: Sequence[Row], style: str = "", bytes_left: int = _TABLE_BYTES_MAX) -> str:
        shown = []
        for row_style, *cells in rows:
            attribute = "id" if row_style.startswith("story-") else "class"
            row = f'<tr {attribute}="{row_style}">{"".join(f"<td>{self._escape(cell)}</td>" for cell in cells)}</tr>\n'
            bytes_left -= len(row.encode())
            if bytes_left < 0:
                break
            shown.append(row)
        return f'<table class="{style}">{"".join(shown)}</table>{_note_omitted(len(rows) - len(shown), "rows")}'


def render_document(title: str, parts: Iterable[str]) -> str:
    """Return a whole page. The title and the parts are HTML."""
    template = Template(resources.files(__package__).joinpath("page.html").read_text("utf-8"))
    return template.substitute(title=title, body="\n".join(parts))


def escape_text(text: str, secrets: Sequence[str], chars_max: int = _LINE_CHARS_MAX) -> str:
    """Return a text as HTML, without secrets."""
    text = mask_credentials(mask_sentence(text, secrets))
    escaped = "\n".join(map(escape_xml, text[:chars_max].split("\n")))
    return f"{escaped}…" if len(text) > chars_max else escaped


def _sort_by_distance(spans: list[Span], moments: list[float]) -> list[Span]:
    return sorted(spans, key=lambda span: min(max(0, span.begin - at, at - span.end) for at in moments))


def _note_omitted(count: int, name: str) -> str:
    return f"<p>Omitted {name}: {count:,}</p>" if count > 0 else ""
