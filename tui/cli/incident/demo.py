"""`faultline demo`: present a playlist of incidents to an audience.

To *rehearse* an incident is to run and record both variants in advance, without the UI (`tui.cli.incident.rehearsal`).
"""

import asyncio
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cluster.core.errors import UsageError
from cluster.text.documents import has_toml_suffix
from cluster.text.durations import format_minutes
from tui.cli.completers import THEME_OPTION, complete, list_incidents, list_talks
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, USAGE, VIOLATION, print_error
from tui.cli.incident.options import RUNS_OPTION, complete_incident, ensure_runs_dir, print_progress
from tui.cli.incident.playlist import PLAYLIST as PLAYLIST
from tui.cli.launcher_name import with_launcher_name
from tui.cli.option_groups import SHARE_FLAGS, GroupedCommand
from tui.cli.share_options import mirror_modes, reject_share, share_options
lazy from cluster.lab.session.idle import IdleSession
lazy from cluster.telemetry.view import EMPTY
lazy from cluster.text.phrases import format_count
lazy from scenarios.catalog import command_argument, find_entry, load_incident, resolve_incident, scan_packs
lazy from scenarios.packs.discovery import SPEC_FILE
lazy from scenarios.records.outcome import variant_name
lazy from scenarios.spec.questions import FIX_QUESTION, describe_right_answer, describe_wrong_answers
lazy from scenarios.talks.loading import SHIPPED_TALKS
lazy from scenarios.verdict.verdicts import last_good_pair, last_runs
lazy from tui.app import DashboardOptions
lazy from tui.cli.dashboard import build_app, require_terminal, run_app
lazy from tui.cli.incident.page_file import check_page_file, write_page_file
lazy from tui.cli.incident.rehearsal import Rehearsal, RehearsalResult, format_rehearsal
lazy from tui.cli.incident.talk import run_talk
lazy from tui.modes.demo.export import build_demo_page
lazy from tui.modes.demo.mode import DemoMode
lazy from tui.modes.demo.panes.steps import recording_label
lazy from tui.modes.demo.recordings import find_shipped_pair
lazy from tui.modes.demo.state import DemoState
lazy from tui.modes.incidents.loading import build_incident_details
lazy from tui.modes.incidents.mode import IncidentsMode
lazy from tui.shell.painting.theming import load_styles
lazy from tui.state import UiState

if TYPE_CHECKING:
    from scenarios.spec.model import IncidentSpec
    from tui.web.settings import ShareSettings

MINUTES_PER_INCIDENT = 4  # default presentation time per incident
_OPTION_GROUPS = {
    "Content": "--talk --only --minutes --at --list",
    "Preparation": "--rehearse --recorded --export --runs",
    "Sharing": SHARE_FLAGS,
}


def _parse_incidents(ctx: click.Context, param: click.Parameter | None, text: str) -> tuple[str, ...]:
    """Parse `--only`, a list of incident names, numbers or paths, into slugs in the given order."""
    if ctx.resilient_parsing:
        return ()
    names = [text] if os.path.exists(text) else [name.strip() for name in text.split(",") if name.strip()]
    if text and not names:
        raise UsageError("--only: expected a comma-separated list of incidents")
    return tuple(dict.fromkeys(map(resolve_incident, names)))


def _is_talk(name: str) -> bool:
    return name.strip().lower() in SHIPPED_TALKS or (has_toml_suffix(name) and Path(name).name != SPEC_FILE)


@click.command("demo", cls=GroupedCommand, groups=_OPTION_GROUPS)
@click.argument(
    "name", metavar="[SLUG,… | TALK]", required=False, shell_complete=complete(list_talks, list_incidents, files=True)
)
@click.option(
    "--talk",
    metavar="NAME|FILE",
    shell_complete=complete(list_talks, files=True),
    help="Present a talk on a live or simulated cluster: raft, raft-safety, gossip, phi, regions, or a TOML file.",
)
@click.option(
    "--list", "list_only", is_flag=True, help="Print the playlist with your prompts, or the talk's steps, and exit."
)
@click.option(
    "--only",
    default="",
    metavar="SLUG,…",
    callback=_parse_incidents,
    shell_complete=complete_incident,
    help="Present these incidents (names, numbers or paths), in this order.",
)
@click.option(
    "--minutes",
    type=click.IntRange(1, 600),
    help=f"Fit the demo into this many minutes.  [default: {MINUTES_PER_INCIDENT} per incident]",
)
@click.option(
    "--at",
    "start_at",
    type=click.IntRange(1),
    default=1,
    metavar="N",
    help="Start at the Nth incident in the playlist, or the Nth part of the talk.",
)
@click.option(
    "--rehearse",
    is_flag=True,
    help="Run and record the incidents or the talk without the UI, and report what is ready to present.",
)
@click.option("--recorded", is_flag=True, help="Replay recorded runs (see --rehearse) instead of running anything.")
@click.option(
    "--export",
    metavar="FILE.html",
    help="Save the incidents or the talk as a web page that needs no server. Rehearse first if a recording is missing.",
)
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Use only ASCII symbols.")
@RUNS_OPTION
@share_options()
def command(
    list_only: bool,
    only: tuple[str, ...],
    minutes: int | None,
    start_at: int,
    rehearse: bool,
    recorded: bool,
    theme: str,
    ascii_only: bool,
    runs: str,
    share: ShareSettings | None,
    talk: str | None = None,
    export: str | None = None,
    name: str | None = None,
) -> int:
    """Present incidents, or a talk on Raft, gossip or failure detection.

    Press n to step through each incident: question, broken run, fixes, fixed run, lesson. At the fixes, press the
    letter of the audience's answer, and r to run it. Press A to restart the current incident.
    """
    context = click.get_current_context()
    if name is not None:
        if only or talk is not None:
            raise UsageError(f"{name[:40]!r} cannot be combined with --talk or --only; choose one of them")
        talk, only = (name, ()) if _is_talk(name) else (None, _parse_incidents(context, None, name))
    if talk is not None:
        if only or minutes:
            raise UsageError("--only and --minutes choose incidents, and cannot be combined with --talk")
        return run_talk(talk, list_only, start_at, rehearse, recorded, export, theme, ascii_only, runs, share)
    if export is not None and (list_only or start_at > 1 or share is not None):
        raise UsageError("--export saves a whole playlist, and cannot be used with --list, --at or --share")
    if list_only or rehearse:
        reject_share(share, "--list or --rehearse")
    slugs, incident_duration_s = build_playlist(only, minutes)
    if start_at > len(slugs):
        raise UsageError(f"--at {start_at} is out of range: the playlist ends at position {len(slugs)}")
    if list_only:
        _print_playlist(slugs, incident_duration_s, ensure_runs_dir(runs))
        return GOOD
    if export is not None:
        ui = UiState(screen="demo", ascii=ascii_only, has_lab=False)
        return _export(slugs, ensure_runs_dir(runs), export, ui, theme, rehearse=rehearse, recorded=recorded)
    if rehearse:
        return _rehearse(slugs, ensure_runs_dir(runs))
    if recorded:
        _require_recorded_pairs(slugs, ensure_runs_dir(runs))
    demo = DemoState(
        slugs,
        agenda_index=start_at - 1,
        incident_duration_s=incident_duration_s,
        remaining_s=incident_duration_s,
        headlines=_load_headlines(slugs),
        recorded_only=recorded,
    )
    require_terminal()
    return asyncio.run(
        _run_presentation(
            UiState(screen="demo", ascii=ascii_only, has_lab=False).with_mode_state(demo),
            ensure_runs_dir(runs),
            theme,
            share,
        )
    )


def build_playlist(only: Sequence[str], minutes: int | None) -> tuple[tuple[str, ...], int]:
    """Return the incidents to present and the number of seconds for each, from `--only` and `--minutes`."""
    if only:
        return tuple(only), (minutes or MINUTES_PER_INCIDENT * len(only)) * 60 // len(only)
    playlist = PLAYLIST | dict.fromkeys(_usable_pack_slugs(), True)
    if minutes is None:
        return tuple(playlist), MINUTES_PER_INCIDENT * 60
    fitting = max(1, minutes // MINUTES_PER_INCIDENT)
    kept = sorted(playlist, key=lambda slug: not playlist[slug])[:fitting]
    return tuple(slug for slug in playlist if slug in kept), minutes * 60 // len(kept)


def _usable_pack_slugs() -> Iterator[str]:
    """Yield the slug of each incident pack that can be loaded. Warn about the other packs."""
    for entry in scan_packs()[0]:
        try:
            _load_spec(entry.row.slug)
        except UsageError as error:
            print_error(f"skipping {entry.row.slug}: {error}", USAGE)
        else:
            yield entry.row.slug


def _load_spec(slug: str) -> IncidentSpec:
    return load_incident(slug).spec


def _print_playlist(slugs: Iterable[str], incident_duration_s: int, runs_dir: Path) -> None:
    """Print the playlist with start times and prompts, and whether each incident has been rehearsed here."""
    slugs = tuple(slugs)
    missing = 0
    for index, (slug, headline) in enumerate(zip(slugs, _load_headlines(slugs), strict=True)):
        recorded_pair = last_good_pair(runs_dir, slug)
        last = last_runs(runs_dir, slug)
        verdicts = ", ".join(f"{variant_name(side)} {outcome.verdict}" for side, outcome in last.items())
        status = recording_label(str(recorded_pair[0])) if recorded_pair is not None else verdicts or "not run yet"
        if recorded_pair is None and find_shipped_pair(slug) is not None:
            status += "; ships with a recording"
        elif recorded_pair is None:
            missing += 1
        print(f"{format_minutes(index * incident_duration_s):>6}  {slug:<22} {status}\n        {headline}")
        for line in _list_prompts(slug):
            print(f"        {line}")
    if missing:
        print(f"Incidents not recorded: {missing} of {len(slugs)}. Use --rehearse to record them before the demo.")


def _list_prompts(slug: str) -> Iterator[str]:
    """Yield the presenter's notes, which the audience's screen does not show."""
    incident = build_incident_details(find_entry(slug))
    question, answers = incident.questions.opening
    yield f"Ask the audience: {question} {describe_right_answer(answers)}".rstrip()
    yield f"After the broken run, ask: {FIX_QUESTION} {describe_right_answer(incident.questions.fixes)}"
    yield from describe_wrong_answers(incident.questions.fixes)
    yield from (f"See also: {reference}" for reference in incident.references)


def _export(
    slugs: Sequence[str], runs_dir: Path, file: str, ui: UiState, theme: str, *, rehearse: bool, recorded: bool
) -> int:
    """Write the playlist as a web page. First rehearse the incidents without a recording, or all with `rehearse`."""
    if rehearse and recorded:
        raise UsageError("--rehearse makes new recordings, and cannot be combined with --recorded")
    check_page_file(file)
    styles = load_styles(theme)
    _load_headlines(slugs)  # an invalid spec fails before any rehearsal
    due = [] if recorded else [slug for slug in slugs if rehearse or _find_recording(slug, runs_dir) is None]
    if due and (code := _rehearse(due, runs_dir)) != GOOD:
        return print_error("nothing was exported, because a rehearsal failed", code)
    page = build_demo_page(_require_recorded_pairs(slugs, runs_dir), ui, styles)
    write_page_file(file, page, format_count(len(slugs), "incident"))
    return GOOD


def _rehearse(slugs: Iterable[str], runs_dir: Path) -> int:
    """Rehearse each incident and print the results. Return a nonzero exit code if any is not ready."""

    async def rehearse_all() -> dict[str, RehearsalResult]:
        rehearsal = Rehearsal(runs_dir)
        failing = {}
        try:
            for slug in slugs:
                print_progress(f"{slug} …")
                result = await rehearsal.rehearse(slug)
                print(format_rehearsal(result, runs_dir), flush=True)
                if not result.succeeded:
                    failing[slug] = result
        finally:
            await rehearsal.close()
        return failing

    slugs = tuple(slugs)
    failing = asyncio.run(rehearse_all())
    if failing and len(failing) < len(slugs):
        ready = ",".join(command_argument(slug) for slug in slugs if slug not in failing)
        print(with_launcher_name(f"to skip the failed incidents: faultline demo --only {ready}"))
    if any(result.crashed for result in failing.values()):
        return ENVIRONMENT
    return VIOLATION if failing else GOOD


def _load_headlines(slugs: Iterable[str]) -> tuple[str, ...]:
    """Return each incident's headline. An incident that cannot be loaded raises here, before the demo starts."""
    specs = [_load_spec(slug) for slug in slugs]
    return tuple(
        spec.demo.summary if spec.demo is not None else spec.report.goal or spec.scenario.title for spec in specs
    )


def _find_recording(slug: str, runs_dir: Path) -> tuple[Path, Path] | None:
    return last_good_pair(runs_dir, slug) or find_shipped_pair(slug)


def _require_recorded_pairs(slugs: Sequence[str], runs_dir: Path) -> dict[str, tuple[Path, Path]]:
    """Return the recorded broken and fixed runs of each incident. Raise an error if any has none."""
    pairs = {slug: pair for slug in slugs if (pair := _find_recording(slug, runs_dir))}
    if missing := [slug for slug in slugs if slug not in pairs]:
        only = ",".join(map(command_argument, missing))
        raise UsageError(f"no recorded runs of {', '.join(missing)}: run faultline demo --rehearse --only {only}")
    return pairs


async def _run_presentation(ui: UiState, runs_dir: Path, theme: str, share: ShareSettings | None) -> int:
    session = IdleSession()
    async with mirror_modes(share) as modes:
        options = DashboardOptions(
            [IncidentsMode(runs_dir), *modes], lambda app: app.context.controller_for_class(DemoMode).enter()
        )
        app = build_app(session, EMPTY, ui, theme, options)
        return INTERRUPTED if await run_app(app, session) else GOOD
