"""`faultline replay FILE`: show a past run in the dashboard.

FILE is a recording, the directory of an incident run, or a repro file from `faultline sim`.
"""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

import click
import msgspec

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.reports.skips import INCOMPLETE_FILE
from cluster.telemetry.verdict import Finding, FindingKind, decide
from cluster.text.input_files import read_input, starts_with
from cluster.text.plaintext import TextDecodeError, decode_text
from tui.cli.completers import THEME_OPTION
from tui.cli.script_report import print_warnings
from tui.cli.share_options import reject_share, share_options
lazy from cluster.lab.session.playback import Playback
lazy from cluster.lab.session.recording import Recording
lazy from cluster.lab.session.recording_format import HEADER_PREFIX
lazy from cluster.reports.report import Reporter
lazy from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
lazy from cluster.telemetry.display.check_names import display_check
lazy from cluster.telemetry.display.server_names import name_servers
lazy from cluster.telemetry.events import CommandDone
lazy from cluster.text.plaintext import mask_controls
lazy from tui.cli.dashboard import is_dumb_terminal, require_terminal
lazy from tui.cli.debug.repro_files import decode_any_repro, open_as_recording  # only a repro needs the simulator
lazy from tui.cli.incident.options import print_result
lazy from tui.cli.incident.watch import show_finished_run
lazy from tui.cli.lab.announcer import Announcer, describe_command_results
lazy from tui.cli.lab.dashboard import show_recording
lazy from tui.cli.lab.lines import print_verdict
lazy from tui.modes.lab.panes.plain_text import spell_out_symbols
lazy from tui.state import StatusText, UiState
lazy from tui.widgets.drawing.spans import duration, format_clock

if TYPE_CHECKING:
    from tui.web.settings import ShareSettings


@click.command("replay")
@click.argument("file", type=click.Path())
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only.")
@click.option("--chapters", is_flag=True, help="List the chapters (faults and other key events) and exit.")
@click.option(
    "--lines",
    is_flag=True,
    help="Print the whole recording as plain text, for screen readers and braille displays. "
    "Exit with the code of its verdict.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the chapter list as JSON. Requires --chapters.")
@share_options()
def command(
    file: str, theme: str, ascii_only: bool, chapters: bool, lines: bool, as_json: bool, share: ShareSettings | None
) -> int:
    """Replay a recording, or a repro file saved by `sim`.

    If FILE is the directory of an incident run, the final state of that run is shown.

    \b
    Keys:
      space               play or pause
      n, N                next or previous chapter
      left, right         previous or next event
      shift+left, right   back or forward one second
    """
    if as_json and not chapters:
        raise UsageError("--json requires --chapters (to get all events as JSON, use faultline export)")
    if chapters:
        reject_share(share, "--chapters")
        return _list_chapters(file, as_json)
    if Path(file).is_dir():
        return show_finished_run(Path(file).absolute(), theme=theme, ascii_only=ascii_only, share=share)
    if lines or is_dumb_terminal():
        reject_share(share, "--lines")
        return _print_as_text(file)
    playback = open_playback(file)
    require_terminal()
    warnings = playback.recording.list_warnings()
    print_warnings(warnings)
    ui = UiState(
        mode="REPLAY",
        observer=True,
        paused=True,
        ascii=ascii_only,
        status=StatusText(warnings[0].text.removeprefix(f"{file}: ") if warnings else ""),
    )
    return show_recording(playback, playback.initial, ui, theme, share)


def _print_as_text(file: str) -> int:
    """Print the recording in the plain-text format of `faultline live --lines`, with a time before each line."""
    playback = open_playback(file)
    warnings = playback.recording.list_warnings()
    print_warnings(warning for warning in warnings if warning.code == INCOMPLETE_FILE)
    reporter = Reporter()
    announcer = Announcer()
    with closing(playback.recording) as recording:
        for number in range(recording.event_count):
            event = recording.event(number)
            reporter.feed([event])
            view = reporter.view
            lines = announcer.poll(view, view.latest_event_us)
            if isinstance(event, CommandDone) and not event.ok:
                lines += describe_command_results([event], event.client_name)
            for line in lines:
                print(mask_controls(f"{spell_out_symbols(duration(view.now_us - recording.began_us))}: {line}"))
    verdict = decide(_list_recorded_findings(reporter, is_complete=recording.is_complete))
    print_verdict(verdict.code, verdict.reason, warnings)
    return verdict.code


def _list_recorded_findings(reporter: Reporter, *, is_complete: bool) -> Iterator[Finding]:
    view = reporter.view
    if violated := _name_checks(reporter, "violated"):
        yield Finding(FindingKind.VIOLATED, violated)
    if reporter.violated and not view.has_user_nodes:  # a `reset` clears the checks, and a crash fails none
        yield Finding(FindingKind.VIOLATED, "a check failed earlier in the run, a write was lost, or a node crashed")
    if not is_complete:
        yield Finding(FindingKind.UNEXPLAINED, "the recording is incomplete, so it may lack a violation")
    if undecided := _name_checks(reporter, "unknown"):
        yield Finding(FindingKind.UNEXPLAINED, f"not decided: {undecided}")
    if view.traffic.result is not None and view.traffic.result.vacuous_reason:
        yield Finding(FindingKind.UNTESTED, view.traffic.result.vacuous_reason)
    if not view.checks:
        yield Finding(FindingKind.UNTESTED, "the recording has no check results")
    yield Finding(FindingKind.REMARK, "no recorded check failed")


def _name_checks(reporter: Reporter, state: str) -> str:
    return ", ".join(display_check(name) for name, check in reporter.view.checks.items() if check.state == state)


def _list_chapters(file: str, as_json: bool) -> int:
    """Print the chapters, numbered as on the dashboard's timeline."""
    if Path(file).is_dir():
        raise UsageError(f"{file} is a directory: --chapters needs a recording")
    playback = open_playback(file)
    with closing(playback.recording) as recording:
        outline = recording.outline
        length_us = playback.length_us
    document = {
        "length_s": length_us / SECOND,
        "note": playback.damage_warning,
        "warnings": msgspec.to_builtins(recording.list_warnings()),
        "chapters": [{"at_s": chapter.at_us / SECOND, "said": chapter.descriptions} for chapter in outline.chapters],
    }
    lines = [
        f"{number:>3}  {format_clock(chapter.at_us, 0)}  {name_servers(playback.initial, chapter.text)}"
        for number, chapter in enumerate(outline.chapters, 1)
    ]
    if outline.is_uneventful:
        lines.append("no faults or other events in this recording")
    print_result(document, lambda: "\n".join(lines), as_json=as_json)
    if not as_json:
        print_warnings(recording.list_warnings())
    return 0


def open_playback(file: str) -> Playback:
    return Playback(open_recording(file))


def open_recording(file: str) -> Recording:
    """Open a recording, or run a repro and open its recording. Raise `UsageError` for any other file."""
    if starts_with(file, HEADER_PREFIX):
        return Recording(file)
    data = read_input(file, REPRO_BYTES_MAX)
    return open_as_recording(decode_any_repro(data, file), file) if _looks_like_json_object(data) else Recording(file)


def _looks_like_json_object(data: bytes) -> bool:
    """Return whether the data looks like a JSON object, in any supported text encoding."""
    try:
        return decode_text(data).lstrip().startswith("{")
    except TextDecodeError:
        return False
