"""Selects a drill on real servers from the command-line options, and prepares one on the user's own application."""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.passwords import MASK, mask_passwords
from tui.cli.incident.options import print_progress
from tui.cli.user_paths import drills_home

if TYPE_CHECKING:
    from scenarios.drill.servers.loading.definition import ServerDrill, Setup


def choose_next_system() -> str | None:
    """Announce and return the system of the next drill on real servers, or return None once the incidents are next."""
    from scenarios.drill.report.history import load_all
    from scenarios.drill.servers.progress import find_untried_system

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
) -> ServerDrill:
    """Load the drill of `--servers` and `--param`. The other arguments are those of `choose_incident`."""
    from scenarios.drill.report.history import load_all
    from scenarios.drill.servers.loading.definition import load_server_drill
    from scenarios.drill.servers.progress import load_next_drill
    from scenarios.spec.causes import RANDOM_CAUSE

    def load(setup: Setup) -> ServerDrill:
        if seed is not None or cause.lower() not in ("", RANDOM_CAUSE):
            is_new_seed = seed is None and not has_script  # newer causes could make a script's phrases ambiguous
            return load_server_drill(
                source,
                effective_seed,
                cause,
                family=family,
                is_scripted=has_script,
                is_new_seed=is_new_seed,
                setup=setup,
            )
        history = [] if cause else load_all(drills_home())[0]
        return load_next_drill(source, history, effective_seed, family, setup)

    return prepare_servers(source, params, load)


def prepare_servers(
    source: str, params: Sequence[str], load: Callable[[Setup], ServerDrill], *, tries: bool = True
) -> ServerDrill:
    """Return the drill that `load` chooses. A team's own application runs once before that."""
    import asyncio

    from scenarios.drill.servers.loading.definition import Setup, uses_drivers
    from scenarios.drill.servers.own.preparation import prepare_drill
    from tui.cli.own.lab_spec import parse_param

    setup = Setup(dict(map(parse_param, params)))
    for name, value in setup.params.items():
        if value == MASK:  # from a printed command
            raise UsageError(f"--param: {name} is masked; replace {MASK} with its value")
    if not uses_drivers(source, setup.params):
        return load(setup)
    return asyncio.run(prepare_drill(source, setup, load, print_progress, tries=tries))


def save_causes(source: str, seed: int, params: Sequence[str]) -> None:
    """Write the generated causes beside the application's file."""
    from scenarios.drill.servers.loading.definition import find_files, load_server_drill, write_causes
    from tui.cli.launcher_name import with_launcher_name

    if not source.endswith(".toml"):
        raise UsageError(f"--save-causes needs your own application's file; {source} has its causes already")
    _, path = find_files(source)
    if os.path.exists(path):
        raise UsageError(f"--save-causes: {path} exists already; move it away to generate a new one")
    drill = prepare_servers(source, params, lambda setup: load_server_drill(source, seed, setup=setup), tries=False)
    text = write_causes(source, seed, drill.setup)
    try:
        with open(path, "x", encoding="utf-8") as file:
            file.write(text)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from None
    print(f"Saved {len(drill.file.cause)} causes in {path}. From now on, the drill uses that file.")
    words = ["faultline", "validate", source]
    for name, value in drill.setup.params.items():
        words += ["--param", f"{name}={mask_passwords(value, drill.list_passwords())}"]
    print(with_launcher_name(f"To prove them: {shlex.join(words)}"))
