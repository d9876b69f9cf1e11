"""Saves the recording, the page and the logs that a run leaves. No error here changes the run's result."""

import os
import re
import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from itertools import chain, islice
from pathlib import Path

import click
from msgspec.structs import replace

from cluster.failure_story.model import FailureStory
from cluster.runtime.retention import in_use
from cluster.server_file.arguments import is_address
from cluster.server_file.log_secrets import mask_output
from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import list_spellings, mask_credentials, mask_sentence, mask_source_code
from cluster.server_file.placeholders import expand_constants
from cluster.server_file.tokens import find_tokens, mask_arguments, name_strings
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX
from cluster.telemetry.events import Event
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.verdict import Verdict
from cluster.telemetry.view import ClusterView
from cluster.text.escaping import quote_path
from cluster.text.output_files import save_output
from cluster.text.output_marks import LOG_HEADER
from cluster.user_systems.targets import kind_of
from tui.cli.debug.sweep_progress import interrupt_on_termination
from tui.cli.exits import GOOD, INTERRUPTED, print_error
from tui.cli.launcher_name import with_public_launcher_name
from tui.cli.own.options import create_log_dir, mark_unless_failed, remove_options
from tui.cli.script_player import Steps
lazy from cluster.failure_story.builder import build_failure_story
lazy from cluster.failure_story.records import StoryRecords
lazy from cluster.lab.session.recording import Recording
lazy from tui.browser.run_page.page import Page
lazy from tui.browser.run_page.timeline import Timeline

_FLUSH_WAIT_S = 0.5  # a lab that is still running flushes its recording four times a second
# An adapter's other arguments can be key files or data, which must stay off the page.
_SOURCE_SUFFIX = re.compile(r"\.(py|[cm]?[jt]s|rb|pl|php|lua|(ba)?sh|go|java|kts|clj|exs)")
_SOURCE_BYTES_MAX = 50_000  # as much as the page shows of one file
_SOURCE_FILES_MAX = 4


@contextmanager
def warn_on_error(subject: str) -> Iterator[None]:
    try:
        with interrupt_on_termination():
            yield
    except (Exception, KeyboardInterrupt) as error:  # noqa: BLE001 - even after a bug, the report must follow
        print_error(f"cannot save {subject}: {str(error) or type(error).__name__}", GOOD)


def format_command(words: Sequence[str], secrets: Sequence[str]) -> str:
    # A parameter's value can be an ordinary password, but the file postgres.toml only shares its name with one.
    words = mask_arguments(words)
    masked = (mask_credentials(mask_sentence(word, secrets), secrets if "=" in word else ()) for word in words)
    verb, *arguments = masked
    return f"{with_public_launcher_name(f'faultline {verb}')} {shlex.join(arguments)}"


def name_repro(repro: Path) -> str:
    """Return the path of a repro for a command in a page. Outside the working directory, only its name is public."""
    path = Path(os.path.relpath(repro))
    return path.name if os.pardir in path.parts else str(path)


def read_server_file(file: ServerFile | None) -> dict[str, str]:
    """Return the masked texts of a server file and its adapters, by heading."""
    if file is None or not os.path.isfile(file.path):  # the servers may be addresses
        return {}
    text = Path(file.path).read_text("utf-8", "replace")
    # A default that --param has replaced is no token of this run.
    secrets = list_spellings([*kind_of(file).list_private_values(), *find_tokens(name_strings(text))])
    text = mask_credentials(text, secrets)
    if file.is_application:
        text = mask_output(text)
    sources = {f"Server file: {os.path.basename(file.path)}": text}
    words = [word for server in file.servers if server.client for word in server.client.command]
    words += [part.strip("\"'") for word in words for part in word.split()]  # as in `sh -c COMMAND`
    adapters = {
        f"Adapter: {word.removeprefix('{dir}/')}": mask_source_code(code, secrets).expandtabs(4)
        for word in dict.fromkeys(words)
        if (code := _read_source_code(Path(expand_constants(word, file.constants))))
    }
    if words and not adapters:
        adapters["Adapter"] = f"Not included: its command names no source file of at most {_SOURCE_BYTES_MAX:,} bytes."
    return sources | dict(islice(adapters.items(), _SOURCE_FILES_MAX))


def _read_source_code(path: Path) -> str:
    with suppress(OSError, UnicodeDecodeError):
        if path.is_file() and path.stat().st_size <= _SOURCE_BYTES_MAX:
            text = path.read_text("utf-8")
            if "\0" not in text and (text.startswith("#!") or _SOURCE_SUFFIX.fullmatch(path.suffix)):
                return text
    return ""


@contextmanager
def with_kept_files(spec: LabSpec) -> Iterator[LabSpec]:
    """Give the run a new log directory, and a recording there in case it fails. No other run deletes them meanwhile."""
    assert spec.user_nodes is not None
    log_dir = create_log_dir()
    fallback = log_dir and os.path.join(log_dir, "run.flt")
    with in_use(Path(log_dir)):
        yield replace(spec, fallback_record=fallback, user_nodes=replace(spec.user_nodes, log_dir=log_dir))


def save_run(spec: LabSpec, steps: Steps, code: int, reason: str = "", results: Sequence[Event] = ()) -> dict[str, str]:
    """Write the page if the run failed or `--page` is given. Return the paths of the "recording" and "page", or "".

    `results` are the events of the final checks, which a recording lacks if it has reached its size limit.
    """
    assert spec.user_nodes is not None
    recording = spec.record or spec.fallback_record
    page = click.get_current_context().params["page"]
    saved = {"recording": spec.record, "page": ""}
    logs = list(Path(spec.user_nodes.log_dir).glob("*.log*")) if spec.user_nodes.log_dir else []
    with warn_on_error("the logs"):
        if spec.user_nodes.servers and os.path.isfile(spec.record) and _index_long_lines(logs):
            _copy_logs(logs, Path(f"{spec.record}.logs"))
    with warn_on_error("the page"):
        if page or code not in (GOOD, INTERRUPTED):
            if not os.path.isfile(recording):
                raise FileNotFoundError("the run has no recording file")
            saved["recording"] = recording
            page = page or f"{recording}.html"
            content = _build_page(spec, steps, code, reason, results, logs).encode()
            saved["page"] = str(save_output(Path(page), content))
        elif spec.fallback_record and not spec.keep:
            Path(spec.fallback_record).unlink(missing_ok=True)
    mark_unless_failed(spec.user_nodes.log_dir, code)
    return saved


def save_log(path: Path, text: bytes) -> Path:
    """Save a log whose name no report has, and return its path. Print the path if the usual one is taken."""
    content = (LOG_HEADER + text).removesuffix(b"\n") + b"\n"  # the seal needs a line of its own
    saved = save_output(path, content)
    if saved != path:
        reason = f"{quote_path(str(path))} is not faultline's log, or has been edited"
        print_error(f"{reason}; writing {quote_path(str(saved))} instead", GOOD)
    return saved


def _copy_logs(logs: Sequence[Path], directory: Path) -> None:
    directory.mkdir(mode=0o700, exist_ok=True)
    for log in logs:
        save_log(directory / log.name, log.read_bytes())


def load_story(spec: LabSpec) -> FailureStory | None:
    """Return the story of a failed run, or None if its recording is missing or lacks a part of the run."""
    story = None
    if os.path.isfile(path := spec.record or spec.fallback_record):
        with warn_on_error("the story"), closing(Recording(path)) as recording:
            records = StoryRecords(chain(recording.events(0, recording.event_count), recording.history()))
            story = build_failure_story(records) if recording.is_complete or records.result.at_us else None
    return story


def _index_long_lines(logs: Sequence[Path]) -> dict[str, str]:
    """Return the lines that a recording truncates, by their start. An ambiguous start maps to itself and "…"."""
    index: dict[str, str] = {}
    for log in logs:
        for line in map(str.rstrip, log.read_text("utf-8", "replace").split("\n")):
            start = line[:STDERR_CHARS_MAX]
            if start != line and index.setdefault(start, line) != line:
                index[start] = f"{start}…"
    return index


def _build_page(spec: LabSpec, steps: Steps, code: int, reason: str, results: Sequence[Event], logs: list[Path]) -> str:
    if spec.keep:
        time.sleep(_FLUSH_WAIT_S)
    with closing(Recording(spec.record or spec.fallback_record)) as recording:
        missing = () if recording.is_complete else results
        run = Timeline(chain(recording.events(0, recording.event_count), missing, recording.history()))
    details = [("reason", "" if run.violated_at else reason or run.result.vacuous_reason)]
    if not recording.is_complete:
        details.append(("incomplete", f"the recording ends at {run.to_seconds(recording.ended_us):.1f} s"))
    whole = _index_long_lines(logs)
    run.logs = [line._replace(text=whole.get(line.text, line.text)) for line in run.logs]
    file = spec.user_nodes.servers if spec.user_nodes else None
    secrets = kind_of(file, spec.user_nodes.command if spec.user_nodes else (), os.environ).list_private_values()
    ctx = click.get_current_context()
    words = remove_options(ctx.meta["arguments"], ("--seed", "--record", "--page", "--test-count", "--script"))
    if file and is_address(ctx.params["program"][0]):  # any part of a URL may be a password
        words = [*file.path.split(), *(word for word in words if word not in ctx.params["program"])]
    assert run.view.lab is not None
    command = format_command(["own", f"--seed={run.view.lab.seed}", *["--script=-"] * bool(steps), *words], secrets)
    if steps:
        script = "\n".join(map(run.format_script_line, steps))
        command += f" <<'END'\n# A script counts from the workload's start.\n{script}\nEND"
    caveat = "# Real-time runs vary, and this does not repeat commands that were typed during the run."
    sources = {"Command": f"{caveat}\n{command}", **read_server_file(file)}
    verdict = _name_verdict(run.view, code)
    return Page(run, verdict, details, sources, secrets, adapt_commands=with_public_launcher_name).render()


def _name_verdict(view: ClusterView, code: int) -> Verdict:
    """Return the verdict that has given a run this exit code."""
    if code == Verdict.VACUOUS.exit_code and view.traffic.result is not None and view.traffic.result.vacuous_reason:
        return Verdict.VACUOUS
    return {0: Verdict.PASS, 1: Verdict.VIOLATION, 2: Verdict.ERROR, 4: Verdict.ERROR}.get(code, Verdict.UNKNOWN)
