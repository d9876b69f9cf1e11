"""Selects a drill on real servers from the command-line options, and prepares one on the user's own application."""

import os
import shlex
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
lazy import asyncio

lazy from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.passwords import mask_passwords
from cluster.text.documents import has_toml_suffix
from cluster.text.output_files import write_new_file
from tui.cli.incident.options import print_progress
from tui.cli.user_paths import drills_home
lazy from cluster.user_systems.server_spec import reject_masked_params
lazy from scenarios.drill.report.history import load_all
lazy from scenarios.drill.servers.definition import (
    build_survey_lab,
    load_server_drill,
    uses_drivers,
    write_causes,
)
lazy from scenarios.drill.servers.loading.files import find_files, has_causes_file
lazy from scenarios.drill.servers.loading.model import Setup
lazy from scenarios.drill.servers.own.baseline import Baseline, Endpoint, RouteUsage, TableUsage
lazy from scenarios.drill.servers.own.calls import Route
lazy from scenarios.drill.servers.own.preparation import prepare_drill
lazy from scenarios.drill.servers.progress import find_untried_system, load_next_drill
lazy from scenarios.spec.causes import RANDOM_CAUSE
lazy from tui.cli.launcher_name import with_launcher_name
lazy from tui.cli.own.lab_spec import parse_param

if TYPE_CHECKING:
    from scenarios.drill.servers.loading.model import ServerDrill


def choose_next_system() -> str | None:
    """Announce and return the system of the next drill on real servers, or return None once the incidents are next."""
    history, _ = load_all(drills_home())
    system = find_untried_system(history)
    if not system:
        return None
    print_progress(f"your next drill is on a real {system}; for an incident, add --random")
    return system


def choose_server_drill(
    source: str,
    seed: int | None,
    effective_seed: int,
    cause: str,
    family: str = "",
    *,
    has_script: bool,
    params: Sequence[str] = (),
    check: Callable[[ServerDrill], None] | None = None,
) -> ServerDrill:
    """Load the drill of `--servers` and `--param`. The other arguments are those of `choose_incident`.

    Measuring an application's baseline takes many seconds. Before that, a draft of the drill is loaded and passed to
    `check`, so that a mistake in an option is reported at once.
    """

    def load(setup: Setup) -> ServerDrill:
        if seed is not None or cause.lower() not in ("", RANDOM_CAUSE):
            is_new_seed = seed is None and not has_script  # newer causes could make a script's phrases ambiguous
            return load_server_drill(source, effective_seed, cause, family=family, is_new_seed=is_new_seed, setup=setup)
        history = [] if cause else load_all(drills_home())[0]
        return load_next_drill(source, history, effective_seed, family, setup)

    def check_draft(setup: Setup) -> None:
        setup = _assume_baseline(source, setup)
        if cause[:1].isdigit() and not has_causes_file(source):  # a code counts the causes that the baseline allows
            draft = load_server_drill(source, effective_seed, family=family, setup=setup)
        else:
            draft = load(setup)
        if check is not None:
            check(draft)

    return prepare_servers(source, params, load, before_start=check_draft if cause or family or check else None)


def _assume_baseline(source: str, setup: Setup) -> Setup:
    """Return `setup` with a baseline in which every program writes steadily to every other server.

    It yields every cause that a measured baseline could, so a name that it lacks is certainly wrong.
    """
    nodes = build_survey_lab(source, setup).user_nodes
    assert nodes is not None
    assert nodes.servers is not None
    groups = frozenset(server.group for server in nodes.servers.servers)
    drivers = frozenset(server.group for server in nodes.servers.servers if server.is_driver)
    routes = [Route(caller, target) for caller in sorted(groups) for target in sorted(groups - {caller})]
    usage = RouteUsage(rate=1.0, round_trips_per_s=1.0, gap_s=1.0, latency_s=None, is_steady=True)
    baseline = Baseline(
        drivers=drivers,
        routes=dict.fromkeys(routes, usage),
        customer_path=groups,
        slowest_s={},
        usual_errors=frozenset(),
        redirecting_routes=frozenset(),
        background={},
        tables=tuple(TableUsage(route, "orders", has_inserts=True) for route in routes),
        endpoints=tuple(Endpoint(route, "POST /orders", rate=1.0) for route in routes),
    )
    return replace(setup, baseline=baseline)


def prepare_servers(
    source: str,
    params: Sequence[str],
    load: Callable[[Setup], ServerDrill],
    *,
    tries: bool = True,
    before_start: Callable[[Setup], None] | None = None,
) -> ServerDrill:
    """Return the drill that `load` chooses. A team's own application runs once before that."""
    setup = Setup(dict(map(parse_param, params)))
    reject_masked_params(setup.params)  # before the first read of the server file, which would use them
    if not uses_drivers(source, setup.params):
        return load(setup)
    if before_start is not None:
        before_start(setup)
    lab = build_survey_lab(source, setup)
    return asyncio.run(prepare_drill(source, setup, lab, load, print_progress, tries=tries))


def save_causes(source: str, seed: int, params: Sequence[str]) -> None:
    """Write the generated causes beside the application's file."""
    if not has_toml_suffix(source):
        raise UsageError(f"--save-causes needs your own application's file; {source} has its causes already")
    _, path = find_files(source)
    if os.path.exists(path):
        raise UsageError(f"--save-causes: {path} exists already; move it away to generate a new one")
    load = partial(load_server_drill, source, seed, is_new_seed=True)
    drill = prepare_servers(source, params, lambda setup: load(setup=setup), tries=False)
    text = write_causes(source, seed, drill.setup)
    try:
        write_new_file(Path(path), text.encode())
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from None
    print(f"Saved {len(drill.file.cause)} causes in {path}. From now on, the drill uses that file.")
    for name, reason in drill.omitted.items():
        print(f"Left out {name}, because {reason}.")
    words = ["faultline", "validate", source]
    for name, value in drill.setup.params.items():
        words += ["--param", f"{name}={mask_passwords(value, drill.list_passwords())}"]
    print(with_launcher_name(f"To prove them: {shlex.join(words)}"))
