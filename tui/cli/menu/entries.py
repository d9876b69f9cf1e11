"""Builds the menu's entries from the catalogs, and checks each with the code that its command would run."""

import math
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from importlib.util import find_spec
from pathlib import Path

from cluster.core.errors import FaultlineError
from cluster.runtime.extras import install_command
from cluster.text.escaping import quote_path
from cluster.user_systems.server_spec import build_server_spec
from scenarios.catalog import CatalogEntry, command_argument, list_entries, load_incident
from scenarios.drill.model.plan import LEVELS
from scenarios.drill.report.lasting_changes import find_lasting_changes
from scenarios.drill.saved.resumable import is_active_checkpoint
from scenarios.drill.saved.saved_drill import read as read_drill
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.systems import SYSTEMS
from scenarios.records.outcome import variant_name
from scenarios.talks.loading import SHIPPED_TALKS, load_talk
from scenarios.verdict.verdicts import VERDICT_FILE, read_verdict
from tui.cli.drill.choice import DEFAULT_LEVEL, find_missing_backend
from tui.cli.incident.playlist import PLAYLIST
from tui.cli.launcher_name import with_launcher_name
from tui.cli.menu.recordings import list_recordings
from tui.cli.own.examples import EXAMPLES_DIR, SERVERS
from tui.cli.user_paths import drills_home, runs_home
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import RUN_OVERHEAD_S
from tui.shell.menu import MenuEntry

RECENT_MAX = 5  # of each kind, so that a batch of incident runs does not displace the drills
TALK_STEP_S = 30  # an estimate of the time to watch a step and read its caption aloud
UNTIMED = "untimed"


def list_menu_entries() -> Iterator[MenuEntry]:
    """Yield the entries in display order. This reads many files, so iterate outside the UI's thread."""
    for list_group in (_list_labs, _list_drills, _list_talks, _list_servers, _list_recent, _list_incidents):
        for entry in list_group():
            yield entry._replace(command=with_launcher_name(f"faultline {entry.command}"))


def _find_obstacle(check: Callable[..., object], *arguments: object) -> str:
    try:
        check(*arguments)
    except (FaultlineError, OSError) as error:
        return str(error)
    return ""


def _format_minutes(duration_s: float) -> str:
    return f"{math.ceil(duration_s / 60)} min"


def _list_labs() -> Iterator[MenuEntry]:
    yield MenuEntry("Explore", "live cluster", "Inject faults into five built-in nodes", UNTIMED, "live")
    summary = "See what distance and a lost region cost"
    yield MenuEntry("Explore", "three regions", summary, UNTIMED, "live --zones three-regions")
    yield MenuEntry("Explore", "debugger", "Step through an election, and ask why", UNTIMED, "debug 4 --calm")


def _list_drills() -> Iterator[MenuEntry]:
    group = "On-call drills"
    limit_s = LEVELS[DEFAULT_LEVEL].batch_interval_s * LEVELS[DEFAULT_LEVEL].max_batches
    duration = f"~{_format_minutes(limit_s)}"
    yield MenuEntry(group, "next drill", "Get paged, find the cause, get a score", duration, "drill")
    yield MenuEntry(group, "cluster drill", "Diagnose a node or network fault", duration, "drill --lab")
    for system in SYSTEMS:
        yield MenuEntry(
            group,
            f"{system} drill",
            f"Repair a real {system} from a shell",
            f"~{_format_minutes(2 * limit_s)}",  # see `plan_server_drill`
            f"drill {system}",
            check=partial(_find_obstacle, load_server_drill, system, 0),
        )


def _list_talks() -> Iterator[MenuEntry]:
    group = "Talks and demos"
    for name in SHIPPED_TALKS:
        talk = load_talk(name)
        yield MenuEntry(group, name, talk.title, f"~{_format_minutes(len(talk.steps) * TALK_STEP_S)}", f"talk {name}")
    summary = "Present famous failures and their fixes"
    yield MenuEntry(group, "demo", summary, "~20 min", "demo --minutes 20", check=_check_demo)


def _check_demo() -> str:
    for slug, is_in_short_demo in PLAYLIST.items():
        if is_in_short_demo and (obstacle := find_missing_backend(load_incident(slug).spec)):
            return f"{slug}: {obstacle}"
    return ""


def _check_server(name: str) -> str:
    obstacles = [_find_obstacle(build_server_spec, str(EXAMPLES_DIR / f"{name}.toml"))]
    if name in ("postgres", "patroni") and find_spec("psycopg") is None:  # for postgres_adapter.py
        obstacles.append(f"the workload needs psycopg: {install_command('postgres', 'psycopg')}")
    return "; ".join(filter(None, obstacles))


def _list_servers() -> Iterator[MenuEntry]:
    for name, servers, _ in SERVERS:
        check = partial(_check_server, name)
        yield MenuEntry(
            "Real servers to partition or crash", name, f"Run {servers}", UNTIMED, f"own {name}", check=check
        )


def _list_incidents() -> Iterator[MenuEntry]:
    return map(_describe_incident, list_entries())


def _describe_incident(incident: CatalogEntry) -> MenuEntry:
    slug = incident.row.slug
    entry = MenuEntry("Incidents", slug, incident.title, "", f"run {command_argument(slug)} --watch")
    if incident.spec is None:
        return entry._replace(obstacle=incident.error or "this incident is not implemented")
    broken_s = incident.spec.scenario.typical_durations_s[0]
    return entry._replace(
        duration=f"~{broken_s + RUN_OVERHEAD_S:.0f} s" if broken_s else "",
        check=partial(find_missing_backend, incident.spec),
    )


def _list_recent() -> list[MenuEntry]:
    """List the saved drills, incident runs and server runs, and the recordings and repros in the current directory."""
    folder = drills_home()
    drills = [path for path in folder.glob("*.json") if not is_active_checkpoint(path)] if folder else []
    # As in the catalog, omit the runs with changed settings. They include a drill's batches, which name its incident.
    runs = [file.parent for variant in VARIANTS for file in runs_home().glob(f"*-{variant}/{VERDICT_FILE}")]
    dated = [
        *_list_newest(drills, "drills --debrief", _summarize_drill),
        *_list_newest(runs, "replay", _summarize_run),
        *_list_newest(list_recordings(), "replay", lambda path: (f"{path.stem.partition('-')[2]} run", "Recording")),
        *_list_newest(Path().glob("*.flt"), "replay", lambda path: (path.name, "Recording")),
        *_list_newest(Path().glob("repro-*.json"), "debug", lambda path: (path.name, "Simulated failure")),
    ]
    return [entry for _, entry in sorted(dated, reverse=True)]


def _list_newest(
    paths: Iterable[Path], command: str, summarize: Callable[[Path], tuple[str, str]]
) -> Iterator[tuple[float, MenuEntry]]:
    """Yield the modification time and the entry of the newest paths. `summarize` returns a name and a summary."""
    dated = []
    for path in paths:
        with suppress(OSError):  # a dangling link, or a run that another process has just pruned
            dated.append((path.stat().st_mtime, path))
    for at_s, path in sorted(dated)[-RECENT_MAX:]:
        obstacle = ""
        try:
            name, summary = summarize(path)
        except (FaultlineError, OSError) as error:
            name, summary, obstacle = path.name, "Unreadable", str(error)
        summary += time.strftime(", %b %d %H:%M", time.localtime(at_s))
        line = f"{command} {quote_path(path)}"
        yield at_s, MenuEntry("History: recent recordings and past results", name, summary, UNTIMED, line, obstacle)


def _summarize_drill(path: Path) -> tuple[str, str]:
    drill = read_drill(path)
    score = "not scored" if drill.score.unscored_reason else f"{drill.score.total} of 100"
    if (changes := find_lasting_changes(drill)) is not None and changes.needs_review:
        score += f", {changes.reservation}"
    return drill.log.plan.slug, f"Drill {'report' if drill.ended else drill.stop_label}: {score}"


def _summarize_run(run_dir: Path) -> tuple[str, str]:
    outcome = read_verdict(run_dir).outcome
    return outcome.slug, f"{variant_name(outcome.variant).capitalize()} run: {outcome.verdict}"
