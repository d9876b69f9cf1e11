"""Loads a server drill from its two files, and checks that this machine can run it.

Invariant: the same files, seed, cause, family and level give the same drill.
"""

import importlib.util
import os
import shutil
from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from cluster.commands.normalization import match_name
from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.errors import ServerFileError
from cluster.server_file.host import build_search_path
from cluster.server_file.loading import load_server_file
from cluster.server_file.model import ServerFile
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.text.documents import has_toml_suffix
from cluster.user_systems.programs.options import user_python_path
from cluster.user_systems.server_spec import NO_WORKLOAD, build_server_spec
from cluster.user_systems.workloads import WORKLOADS
from scenarios.drill.servers.loading.cause_choice import (
    draw_cause,
    encode_cause,
    is_offered_by_seed,
    list_drawn_causes,
    parse_request,
)
from scenarios.drill.servers.loading.causes_file import (
    CausesFile,
    list_own_causes,
    mask_texts,
    read_causes_file,
    read_runbook,
)
from scenarios.drill.servers.loading.files import choose_server_file, choose_slug, find_files, require_causes_file
from scenarios.drill.servers.loading.jobs import add_jobs
from scenarios.drill.servers.loading.model import NO_SETUP, ServerDrill, Setup
from scenarios.drill.servers.loading.release_checks import find_order_errors
from scenarios.drill.servers.loading.requirements import check_precondition, explain_unavailable, find_missing_key
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.own.generator import choose_job, generate_causes
from scenarios.drill.servers.own.release_chooser import ReleaseChooser
from scenarios.drill.servers.own.server_file import build_defaults, check_causes, check_suitability, equip


def load_server_drill(
    source: str,
    seed: int,
    cause: str = "",
    *,
    family: str = "",
    is_new_seed: bool = False,
    setup: Setup = NO_SETUP,
) -> ServerDrill:
    """Load a shipped system or a pair of files. `cause` is a name or a code; without one, the seed picks the cause.

    With `is_new_seed`, the user did not give the seed, so the drill may differ from that of earlier releases.

    Raise `UsageError` for an invalid file or cause, and `EnvironmentFailed` if a program is missing, or if this
    machine cannot run the cause.
    """
    server_path, causes_path = find_files(source)
    if setup.baseline is None:
        file = read_causes_file(require_causes_file(causes_path), seed)
    else:
        file = _read_application_causes(source, seed, setup)
    slug = choose_slug(server_path, is_application=setup.baseline is not None)
    server_path = choose_server_file(server_path, file)
    own_causes = list_own_causes(causes_path) if file.extends else ()
    runbook = read_runbook(file, causes_path)
    shipped_slug = "" if has_toml_suffix(source) else slug
    servers = load_server_file(server_path, WORKLOADS, file.param | setup.params)
    is_generated = not os.path.exists(causes_path)
    omitted = {}
    if is_generated and setup.baseline is not None:
        omitted = ReleaseChooser(servers, setup.baseline, seed).explain_omitted()
    if name := match_name(cause, omitted) if cause else None:
        raise UsageError(f"--cause: {name} does not apply to this application, because {omitted[name]}")
    file, requested, family, has_code = parse_request(
        file,
        causes_path,
        seed,
        cause,
        family,
        shipped_slug=shipped_slug,
        is_new_seed=is_new_seed,
        is_generated=is_generated,
    )

    _check_servers(servers, file, causes_path, is_application=setup.baseline is not None)
    search_path = _build_search_path(servers)
    _require_clients(file, search_path, slug)
    unavailable = {
        name: reason
        for name, each in file.cause.items()
        if (reason := explain_unavailable(each.requires) or check_precondition(each.precondition, search_path))
    }
    unavailable |= setup.unpaged
    candidates = [requested] if requested else list_drawn_causes(file, family, own_causes)
    names = [name for name in candidates if name not in unavailable]
    if not names:
        subject = f"the cause {cause}" if requested else "the drill"
        raise EnvironmentFailed(f"{subject} cannot run here: {unavailable[candidates[0]]}")
    if not (has_code or requested):
        names = [name for name in names if is_offered_by_seed(shipped_slug, name, seed)]
    cause = draw_cause(file, names, seed)
    code = encode_cause(cause, len(file.cause), seed) if has_code else ""

    lab = _build_lab(server_path, seed, file.param | setup.params, file.jobs, is_application=setup.baseline is not None)
    drill = ServerDrill(
        source, slug, seed, file, cause, lab, search_path, unavailable, family, code, own_causes, runbook, setup
    )
    return replace(drill, file=mask_texts(file, drill.list_passwords()), omitted=omitted)


def _build_lab(
    server_path: str, seed: int, params: Mapping[str, str], jobs: Iterable[str], *, is_application: bool
) -> LabSpec:
    def adapt(file: ServerFile) -> ServerFile:
        return add_jobs(equip(file) if is_application else file, jobs)

    options = UserNodeOptions(command=(), python_path=user_python_path(), keeps_stopped=is_application)
    workload = NO_WORKLOAD if is_application else "lin-kv"
    return build_server_spec(
        server_path, workload=workload, rate=0, seed=seed, params=params, options=options, adapt=adapt
    )


# ---- a team's own application


def uses_drivers(source: str, params: Mapping[str, str]) -> bool:
    """Return whether the drivers of the server file are the customers. Otherwise they use a server's `client`."""
    server_path, causes_path = find_files(source)
    if not has_toml_suffix(source):
        return False
    if not os.path.exists(causes_path):
        servers = load_server_file(server_path, WORKLOADS, params)
        return servers.is_application or not any(server.client for server in servers.servers)
    file = read_causes_file(causes_path, seed=0)
    if file.extends or file.customers:
        return not file.extends
    servers = load_server_file(choose_server_file(server_path, file), WORKLOADS, file.param | dict(params))
    return servers.is_application and not any(server.client for server in servers.servers)


def build_survey_lab(source: str, setup: Setup) -> LabSpec:
    """Return the lab in which to measure an application's baseline. Raise `UsageError` if it cannot have a drill."""
    server_path, causes_path = find_files(source)
    file = read_causes_file(causes_path, seed=0) if os.path.exists(causes_path) else CausesFile()
    params = file.param | setup.params
    servers = load_server_file(server_path, WORKLOADS, params)
    _check_servers(servers, file, causes_path, is_application=True)
    jobs = list(file.jobs if file.cause else filter(None, [choose_job(servers)]))
    return _build_lab(server_path, 0, params, jobs, is_application=True)


def write_causes(source: str, seed: int, setup: Setup) -> str:
    """Return the text of the causes that are generated for an application."""
    assert setup.baseline is not None
    servers = load_server_file(find_files(source)[0], WORKLOADS, setup.params)
    return generate_causes(servers, setup.baseline, seed)


def _read_application_causes(source: str, seed: int, setup: Setup) -> CausesFile:
    server_path, causes_path = find_files(source)
    text = "" if os.path.exists(causes_path) else write_causes(source, seed, setup)
    params = read_causes_file(causes_path, seed, text).param | setup.params
    defaults = build_defaults(load_server_file(server_path, WORKLOADS, params))
    return read_causes_file(causes_path, seed, text, defaults)


# ---- checks


def _check_servers(servers: ServerFile, file: CausesFile, causes_path: str, *, is_application: bool) -> None:
    for server in servers.servers:
        if server.is_attached:
            reason = "a drill damages its servers, so it refuses one that faultline did not start; use `command`"
            raise ServerFileError(servers.path, f"{server.table}.address", reason)
        if server.name == APPLICATION and not is_application:
            raise ServerFileError(servers.path, server.table, "the drill's application has this name; choose another")
        for name in file.jobs.keys() & {server.name, server.group}:
            raise ServerFileError(causes_path, f"jobs.{name}", "a server has this name; choose another")
    if is_application:
        check_suitability(servers)
        check_causes(file, servers, causes_path)
    else:
        for key, reason in find_order_errors(file):
            raise ServerFileError(causes_path, key, reason)
    for name, cause in file.cause.items():
        for requirement in cause.requires:
            if key := find_missing_key(requirement, servers):
                raise ServerFileError(causes_path, f"cause.{name}.requires", f"{servers.path} does not set {key}")
    groups = [*(server.group for server in servers.servers), *file.jobs]
    for name in file.roles:
        if name not in groups:
            raise ServerFileError(causes_path, f"roles.{name}", f"no such server table{did_you_mean(name, groups)}")


def _build_search_path(servers: ServerFile) -> str:
    """Return the servers' PATH and their programs' real directories, where tools such as `patronictl` are."""
    directories = []
    for server in servers.servers:
        path = build_search_path(server, servers.constants)
        directories += path.split(os.pathsep)
        if program := shutil.which(server.command[0], path=path):
            directories.append(os.path.dirname(os.path.realpath(program)))
    return os.pathsep.join(dict.fromkeys(map(os.path.abspath, directories)))


def _require_clients(file: CausesFile, search_path: str, slug: str) -> None:
    programs = {**file.shell.programs, "bash": "apt install bash"}
    modules = file.shell.python_modules
    missing = [name for name in programs if not shutil.which(name, path=search_path)]
    missing += [name for name in modules if importlib.util.find_spec(name) is None]
    if missing:
        raise EnvironmentFailed(f"{slug} needs {missing[0]}; to install it: {(programs | modules)[missing[0]]}")
