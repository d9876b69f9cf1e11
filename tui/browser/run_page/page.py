"""`Page`: renders a timeline as HTML."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from importlib import resources
from itertools import groupby, islice
from string import Template

from cluster import __version__
from cluster.causes.own.diagnosis import Diagnosis, summarize_experiments
from cluster.commands import display_command
from cluster.runtime.platform.system import describe_system
from cluster.server_file.passwords import mask_credentials, mask_passwords, mask_sentence
from cluster.telemetry.check_names import display_check
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.user_node_report import list_warnings
from cluster.telemetry.verdict import Verdict
from cluster.text.escaping import escape_xml
from tui.browser.run_page.charts import draw_latencies, draw_witness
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

Row = tuple[str, ...]  # a CSS class, and then the cells


@dataclass
class Page:
    """`sources` has the texts that repeat the run, by heading. `details` has further labelled rows for the summary."""

    run: Timeline
    verdict: Verdict
    details: Sequence[tuple[str, str]]
    sources: Mapping[str, str]
    secrets: Sequence[str] = ()
    diagnosis: Diagnosis | None = None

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
        parts = [*self._render_summary(), *self._render_causes()]
        if missed:
            parts += [f"<h2>{heading}</h2>", *self._render_missed(missed)]
        if facts:
            parts += ["<h2>State</h2>", self._table([("", f"{fact.end:.4f} s", fact.text) for fact in facts])]
        if run.result.witness:
            parts += ["<h2>Witness</h2>", self._pre(self._name("\n".join(run.result.witness))), *self._draw(cited)]
        parts += self._render_latencies(moments)
        parts += ["<h2>Versions</h2>", self._table(self._list_versions())]
        parts += [f"<h2>{self._escape(name)}</h2>{self._pre(text)}" for name, text in self.sources.items() if text]
        parts += self._render_logs(witness, moments)
        program = run.view.lab.program.rpartition("/")[2] if run.view.servers else run.view.lab.program
        return Template(resources.files(__package__).joinpath("page.html").read_text("utf-8")).substitute(
            title=self._escape(f"{self.verdict.upper()}: {program}"), body="\n".join(parts)
        )

    def _render_summary(self) -> Iterator[str]:
        run, view = self.run, self.run.view
        assert view.lab is not None
        rows: list[Row] = [
            ("fail" * (check.state == "violated"), display_check(name), f"{check.state}: {check.evidence}".strip(": "))
            for name, check in sorted(view.checks.items(), key=lambda item: item[1].state != "violated")
        ]
        if "acked" in view.checks and len({"acked", "linearizable"} & run.violated_at.keys()) == 1:
            rows.append(("", "separate keys", _SEPARATE_KEYS))
        verbs = {fault.text.partition(" ")[0] for fault in run.injected.values()}
        setup = f"{', '.join(view.lab.nodes)}; workload {view.lab.workload or 'none'}; seed {view.lab.seed}"
        started = run.to_seconds(view.traffic.started_us or view.lab.at_us)
        rows.append(("", "simulated run" if view.lab.run == "sim" else "real-time run", setup))
        rows.append(("", "times", f"seconds since the run began; the workload started at {started:.4f} s"))
        rows += [("", verb, text) for verb, text in _MEANINGS.items() if verb in verbs]
        rows += [("", label, text) for label, text in self.details if text]
        rows += [("", "manual change", each.text) for each in view.traffic.interventions]
        rows += [("", "note", note) for note in run.result.notes]
        rows += [("", "warning", f"{each.node or 'lab'}: {each.text}") for each in list_warnings(view)]
        yield self._table([tuple(map(self._name, row)) for row in rows])

    def _render_causes(self) -> Iterator[str]:
        if self.diagnosis is not None:
            rows: list[Row] = []
            for cause in self.diagnosis.causes:
                text = cause.text
                if cause.kind == "fault":  # its own text has a script's time
                    fault = display_command(self.run.injected[cause.number].text)
                    text = f"fault #{cause.number}: {fault}; without it, the failure is gone"
                rows.append(("", f"{self.run.to_seconds(cause.at_us):.4f} s", self._name(text)))
            summary = f"{display_check(self.diagnosis.check)}: {summarize_experiments(self.diagnosis)}"
            yield f"<h2>Cause</h2><p>Each rerun undoes a part of this run. Result for {self._escape(summary)}.</p>"
            yield self._table(rows)
        elif self.run.violated_at:
            yield "<h2>Cause</h2><p>Not established, because the run was not repeated without its faults.</p>"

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
        yield self._table([("", "outage", self._name(each.describe())) for each in run.result.outages])

    def _list_versions(self) -> list[Row]:
        rows: list[Row] = [("", "faultline", f"{__version__} on {describe_system()}")]
        for server in self.run.view.servers:
            lines = (mask_credentials(line.text, self.secrets) for line in self.run.logs if line.source == server.name)
            found = next(filter(None, map(_VERSION.search, islice(lines, _STARTUP_LINES))), None)
            version = re.sub("[\"']", "", found[0]) if found else "no version"
            rows.append(("", server.name, f"logged {version}\n{mask_passwords(server.command, self.secrets)}"))
        return rows

    def _render_logs(self, witness: list[Span], moments: list[float]) -> Iterator[str]:
        run = self.run
        logs = (line._replace(text=mask_passwords(line.text, self.secrets)) for line in run.logs)
        lines = sorted([*witness, *run.events, *logs], key=lambda span: span.end)
        changes = _sort_by_distance([span for span in run.events if span.style != "event"], moments)
        shown: set[int] = set()
        for at in [*moments[:_MOMENTS_MAX], *(span.end for span in changes[:_MOMENTS_MAX])]:
            index = bisect_left(lines, at, key=lambda span: span.end)
            shown.update(range(index - _CONTEXT_LINES, index + _CONTEXT_LINES))
        rows: list[Row] = []
        for is_shown, group in groupby(enumerate(lines), lambda item: item[0] in shown):
            if is_shown:
                rows += [(line.style, f"{line.end:.4f}", line.source or "faultline", line.text) for _, line in group]
            else:
                rows.append(("event", "…", "", f"lines omitted: {len(list(group))}"))
        yield "<h2>Logs</h2><p>The lines around the witness, the faults and the leader changes.</p>"
        yield _note_omitted(run.skipped_lines, "lines above the recording's limits")
        yield self._table(rows, "log", _LOG_BYTES_MAX)

    def _name(self, text: str) -> str:
        return name_servers(self.run.view, text)

    def _escape(self, text: str, chars_max: int = _LINE_CHARS_MAX) -> str:
        text = mask_credentials(mask_sentence(text, self.secrets))
        return "\n".join(map(escape_xml, text[:chars_max].split("\n"))) + "…" * (len(text) > chars_max)

    def _label(self, spans: Sequence[Span]) -> list[Span]:
        return [span._replace(text=self._escape(span.text, _LABEL_CHARS_MAX)) for span in spans]

    def _pre(self, text: str) -> str:
        return f"<pre>{self._escape(text, _FILE_CHARS_MAX)}</pre>"

    def _table(self, rows: Sequence[Row], style: str = "", bytes_left: int = _TABLE_BYTES_MAX) -> str:
        shown = []
        for row_style, *cells in rows:
            row = f'<tr class="{row_style}">{"".join(f"<td>{self._escape(cell)}</td>" for cell in cells)}</tr>\n'
            bytes_left -= len(row.encode())
            if bytes_left < 0:
                break
            shown.append(row)
        return f'<table class="{style}">{"".join(shown)}</table>{_note_omitted(len(rows) - len(shown), "rows")}'


def _sort_by_distance(spans: list[Span], moments: list[float]) -> list[Span]:
    return sorted(spans, key=lambda span: min(max(0, span.begin - at, at - span.end) for at in moments))


def _note_omitted(count: int, name: str) -> str:
    return f"<p>Omitted {name}: {count:,}</p>" if count > 0 else ""
