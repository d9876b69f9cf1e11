"""Loads a server drill from its two files, and derives the spec and the plan that the drill engine needs.

People share seeds, so a seed alone sees only the causes that a shipped system had in 0.7.0. Any other drill has a
*code*, which `--cause` accepts. `16-9f03c2` means the one of the file's first 16 causes whose name has that checksum
with the seed. It therefore repeats the cause and the menu without revealing the answer, also after the file has grown.

Invariant: the same files, seed, cause, family and level give the same drill.
"""

import glob
import importlib.util
import os
import random
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final
from zlib import crc32

import msgspec
from msgspec.structs import replace

from cluster.commands.normalization import match_name
from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.errors import ServerFileError
from cluster.server_file.host import build_search_path
from cluster.server_file.loading import load_server_file
from cluster.server_file.model import Server, ServerFile
from cluster.server_file.passwords import list_spellings
from cluster.server_file.placeholders import list_secrets
from cluster.server_file.tokens import find_tokens
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.text.documents import has_toml_suffix
from cluster.user_systems.programs.options import user_python_path
from cluster.user_systems.server_spec import NO_WORKLOAD, build_server_spec
from cluster.user_systems.workloads import WORKLOADS
from scenarios.drill.engine.choices import FALSE_ALARM, Choice
from scenarios.drill.engine.plan import LEVELS, Batch, Plan
from scenarios.drill.servers.loading.causes_file import (
    RUNBOOK_FILE,
    CausesFile,
    ServerCause,
    list_own_causes,
    mask_texts,
    read_causes_file,
    read_runbook,
)
from scenarios.drill.servers.loading.jobs import add_jobs
from scenarios.drill.servers.loading.requirements import check_precondition, explain_unavailable, find_missing_key
from scenarios.drill.servers.loading.systems import (
    CAUSES_SUFFIX,
    SLUG_SUFFIX,
    SYSTEMS,
    find_shipped_files,
    normalize_system,
)
from scenarios.drill.servers.orders.application import APPLICATION, OBJECTIVE
from scenarios.drill.servers.outcome.measurements import REQUEST_LOG
from scenarios.drill.servers.own.baseline import Baseline
from scenarios.drill.servers.own.generator import choose_job, generate_causes
from scenarios.drill.servers.own.server_file import build_defaults, check_causes, check_suitability, equip
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX
from scenarios.drill.trainee.actions import SERVER_FAMILY
from scenarios.spec.causes import RANDOM_CAUSE
from scenarios.spec.diagnoses import Diagnosis
from scenarios.spec.drill import ActionItem, Component, DrillSpec, ImpactUnit, ServiceOverview
from scenarios.spec.evidence import DetailQuestion
from scenarios.spec.model import IncidentSpec, OriginalReport, ScenarioInfo
from scenarios.spec.processes import ProcessSpec

BASELINE_BATCHES: Final = 2
_DRIVERS_OBJECTIVE: Final = f"{1 - FAILED_SHARE_MAX:.0%} of requests succeed in time, and background work keeps up"
RECOVERY_TARGET_S: Final = 300.0  # typing commands takes longer than choosing from a menu
_CODE: Final = re.compile(r"([1-9][0-9]{0,3})-[0-9a-f]{6}")
# The numbers of causes in 0.7.0, where only some seeds drew or offered the restores. These values never change.
_SEEDED_CAUSE_COUNTS: Final = {"postgres-drill": 10, "redis-drill": 8, "etcd-drill": 8, "patroni-drill": 5}
# The numbers in 0.8.0, where they have grown since. A given seed with `--family` or `--cause` sees only those causes.
_CODED_CAUSE_COUNTS: Final = {"postgres-drill": 16}
_SEEDED_WRONG_COUNT: Final = 7  # a seed without a code builds its menu from a sample of this many wrong diagnoses
_RESTORE_SEEDS: Final = range(71_000, 75_000)
_RESTORES: Final = {"postgres-drill": "deleted_rows", "redis-drill": "damaged_aof", "etcd-drill": "lost_majority"}


class Setup(msgspec.Struct, frozen=True):
    """What a drill needs besides its files.

    Attributes:
        params: The values of `--param`.
        baseline: Set for a drill on a team's own application; see `own.preparation`.
        unpaged: Why a generated cause turned out to be of no use, by its name.
    """

    params: dict[str, str] = {}
    baseline: Baseline | None = None
    unpaged: dict[str, str] = {}


NO_SETUP: Final = Setup()


class ServerDrill(msgspec.Struct, frozen=True):
    """The servers and the cause of one drill. `source` is the value of `--servers`.

    Attributes:
        unavailable: Why this machine cannot run a cause, by the cause's name.
        family: The family of causes that the trainee asked for, or "".
        code: Empty if the drill is the one that its seed had in 0.7.0.
        own_causes: If the file extends a shipped drill, the causes that it defines itself.
        runbook: The text of the file's runbook, or "".
    """

    source: str
    slug: str
    seed: int
    file: CausesFile
    cause_name: str
    lab: LabSpec
    search_path: str
    unavailable: dict[str, str]
    family: str = ""
    code: str = ""
    own_causes: tuple[str, ...] = ()
    runbook: str = ""
    setup: Setup = NO_SETUP

    @property
    def baseline(self) -> Baseline | None:
        return self.setup.baseline

    @property
    def request_log(self) -> str:
        """The log in which faultline reports the customers' requests."""
        return APPLICATION if self.baseline is None else REQUEST_LOG

    @property
    def serving(self) -> list[Server]:
        """The servers that the customers' requests may need."""
        if self.baseline is None:
            return [server for server in self.servers.servers if server.client]
        path = self.baseline.customer_path
        return [server for server in self.servers.servers if server.group in path and not server.is_driver]

    @property
    def drawn_causes(self) -> list[str]:
        """The causes from which a seed picks, including those that this machine cannot run."""
        return _list_drawn_causes(self.file, self.family, self.own_causes)

    @property
    def cause(self) -> ServerCause:
        return self.file.cause[self.cause_name]

    @property
    def servers(self) -> ServerFile:
        assert self.lab.user_nodes is not None
        assert self.lab.user_nodes.servers is not None
        return self.lab.user_nodes.servers

    def list_passwords(self) -> tuple[str, ...]:
        """Return the secrets of the server file and of `shell.env`."""
        variables = (value for name, value in self.file.shell.env.items() if name.lower().endswith("password"))
        return list_spellings([*list_secrets(self.servers), *variables, *find_tokens(self.file.shell.env.items())])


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
        file = read_causes_file(_require_causes_file(causes_path), seed)
    else:
        file = _read_application_causes(source, seed, setup)
    slug = _choose_slug(server_path, is_application=setup.baseline is not None)
    server_path = _choose_server_file(server_path, file)
    own_causes = list_own_causes(causes_path) if file.extends else ()
    runbook = read_runbook(file, causes_path)
    is_shipped = not has_toml_suffix(source)
    family = _match_family(family, file)
    requested = _match_cause(cause, file, seed, causes_path)
    if requested and requested not in file.list_family(family):
        raise UsageError(f"--cause {cause} is not in the family {family}; omit one of the options")

    seeded = list(file.cause)[: _SEEDED_CAUSE_COUNTS[slug] if is_shipped else None]
    given_code = _CODE.fullmatch(cause)
    has_code = bool(given_code or family or is_new_seed or requested not in ("", *seeded))
    coded = list(file.cause)[: _CODED_CAUSE_COUNTS.get(slug) if is_shipped else None]
    if given_code or not (is_new_seed or requested not in ("", *coded)):
        count = int(given_code[1]) if given_code else len(coded if has_code else seeded)
        file = replace(file, cause=dict(list(file.cause.items())[:count]))
    servers = load_server_file(server_path, WORKLOADS, file.param | setup.params)
    _check_servers(servers, file, causes_path, is_application=setup.baseline is not None)
    search_path = _build_search_path(servers)
    _require_clients(file, search_path, slug)
    unavailable = {
        name: reason
        for name, each in file.cause.items()
        if (reason := explain_unavailable(each.requires) or check_precondition(each.precondition, search_path))
    }
    unavailable |= setup.unpaged
    candidates = [requested] if requested else _list_drawn_causes(file, family, own_causes)
    names = [name for name in candidates if name not in unavailable]
    if not names:
        subject = f"the cause {cause}" if requested else "the drill"
        raise EnvironmentFailed(f"{subject} cannot run here: {unavailable[candidates[0]]}")
    if is_shipped and not (has_code or requested):
        names = [name for name in names if seed in _RESTORE_SEEDS or name != _RESTORES.get(slug)]
    cause = _draw_cause(file, names, seed)
    code = _encode_cause(cause, len(file.cause), seed) if has_code else ""

    lab = _build_lab(server_path, seed, file.param | setup.params, file.jobs, is_application=setup.baseline is not None)
    drill = ServerDrill(
        source, slug, seed, file, cause, lab, search_path, unavailable, family, code, own_causes, runbook, setup
    )
    return replace(drill, file=mask_texts(file, drill.list_passwords()))


def find_files(source: str) -> tuple[str, str]:
    """Return the paths of the server file and of the causes file, which need not exist. `source` may name either."""
    name = normalize_system(source)
    if name in SYSTEMS:
        return find_shipped_files(name)
    if not has_toml_suffix(source):
        raise UsageError(
            f"--servers: expected {', '.join(SYSTEMS)} or a .toml file{did_you_mean(name[:40], SYSTEMS)}; "
            "a drill runs only on servers that faultline starts"
        )
    path = os.path.expanduser(source)
    if path.lower().endswith(CAUSES_SUFFIX):
        return _find_with_suffix(path[: -len(CAUSES_SUFFIX)], ".toml"), _require_causes_file(path)
    return path, _find_with_suffix(path[: -len(".toml")], CAUSES_SUFFIX)


def _find_with_suffix(stem: str, suffix: str) -> str:
    """Return the path of the file that has this stem, and this suffix in any letter case. It need not exist."""
    if os.path.exists(stem + suffix):
        return stem + suffix
    matches = (path for path in sorted(glob.glob(f"{glob.escape(stem)}.*")) if path[len(stem) :].lower() == suffix)
    return next(matches, stem + suffix)


def _require_causes_file(path: str) -> str:
    if not os.path.exists(path):
        raise UsageError(f"{path} does not exist; a drill's causes must be in a file named NAME{CAUSES_SUFFIX}")
    return path


def has_causes_file(source: str) -> bool:
    return os.path.exists(find_files(source)[1])


def _choose_slug(server_path: str, *, is_application: bool) -> str:
    path = Path(server_path).absolute()
    is_unnamed = is_application and path.stem == "app"  # each application must have a history of its own
    name = re.sub("[^a-z0-9]+", "-", (path.parent.name if is_unnamed else path.stem).lower())
    return (name.strip("-")[:40] or "server").removesuffix(SLUG_SUFFIX) + SLUG_SUFFIX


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
    servers = load_server_file(_choose_server_file(server_path, file), WORKLOADS, file.param | dict(params))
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


# ---- checks and choices


def _choose_server_file(path: str, file: CausesFile) -> str:
    if os.path.exists(path):
        return path
    if not file.extends:
        raise UsageError(
            f"{path} does not exist; a drill needs NAME.toml beside NAME{CAUSES_SUFFIX}, "
            'unless that file begins with a line such as extends = "postgres"'
        )
    return find_shipped_files(normalize_system(file.extends))[0]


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
        check_causes(file, causes_path)
    for name, cause in file.cause.items():
        for requirement in cause.requires:
            if key := find_missing_key(requirement, servers):
                raise ServerFileError(causes_path, f"cause.{name}.requires", f"{servers.path} does not set {key}")
    groups = [*(server.group for server in servers.servers), *file.jobs]
    for name in file.roles:
        if name not in groups:
            raise ServerFileError(causes_path, f"roles.{name}", f"no such server table{did_you_mean(name, groups)}")


def _list_drawn_causes(file: CausesFile, family: str, own_causes: Sequence[str]) -> list[str]:
    """Prefer the causes that a file adds. The shipped ones would crowd them out, and only serve as wrong diagnoses."""
    names = file.list_family(family)
    return [name for name in names if name in own_causes] or names


def _draw_cause(file: CausesFile, names: Sequence[str], seed: int) -> str:
    # Two draws, so that a seed picks the same cause on every machine, unless that cause has requirements.
    drawn = random.Random(f"{seed}/requirements").choice(names)
    portable = [name for name in names if not (file.cause[name].requires or file.cause[name].precondition)]
    return random.Random(f"{seed}/cause").choice(portable) if drawn in portable else drawn


def _encode_cause(name: str, count: int, seed: int) -> str:
    checksum = crc32(f"{seed}/{count}/{name}".encode())
    return f"{count}-{checksum >> 8:06x}"


def _match_cause(requested: str, file: CausesFile, seed: int, path: str) -> str:
    """Return the name of the requested cause, or "" for any. An error suggests no name, since each is an answer."""
    if requested.lower() in ("", RANDOM_CAUSE):
        return ""
    if code := _CODE.fullmatch(requested):
        count = int(code[1])
        codes = {_encode_cause(name, count, seed): name for name in list(file.cause)[:count]}
        if requested not in codes or count > len(file.cause):
            raise UsageError(f"--cause: the code {requested} needs the --seed and the causes file of its own drill")
        return codes[requested]
    if (name := match_name(requested, file.cause)) is None:
        advice = f", or run a drill with --family {' or '.join(file.families)}" if file.families else ""
        place = path if os.path.exists(path) else "the file that --save-causes writes"
        raise UsageError(
            f"--cause: unknown cause {requested[:40]!r}; omit the option{advice}. "
            f"The names reveal the answers, and are in {place}"
        )
    return name


def _match_family(requested: str, file: CausesFile) -> str:
    family = match_name(requested, file.families) if requested else ""
    if family is None:
        advice = f"choose from {', '.join(file.families)}" if file.families else "this drill has none, so omit it"
        raise UsageError(f"--family: unknown family {requested[:40]!r}; {advice}")
    return family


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


def build_spec(drill: ServerDrill) -> IncidentSpec:
    """Return the texts of a drill in the form that the console and the reports use. The spec contains no scripts."""
    cause = drill.cause
    failure = "failed or slow request" if drill.baseline is None else "failed, slow or missed request"
    return IncidentSpec(
        scenario=ScenarioInfo(drill.slug, title=cause.diagnosis, family=SERVER_FAMILY),
        report=OriginalReport(goal=OBJECTIVE if drill.baseline is None else _DRIVERS_OBJECTIVE),
        processes=tuple(ProcessSpec(name, "server") for name in drill.servers.names),
        settings=(),
        drill=DrillSpec(
            diagnoses=_list_diagnoses(drill),
            key_evidence=cause.key_evidence,
            hints=cause.hints,
            lesson=cause.lesson,
            target_recover_s=RECOVERY_TARGET_S,
            service=_describe_service(drill),
            trigger=cause.trigger,
            severity=cause.severity,
            impact=ImpactUnit(one=failure, many=f"{failure}s"),
            detail=DetailQuestion(question=drill.file.question) if cause.detail else None,
            action_items=tuple(ActionItem(text=text) for text in cause.action_items),
        ).with_both_diagnosis_forms(),
    )


def _list_diagnoses(drill: ServerDrill) -> tuple[Diagnosis, ...]:
    causes = (
        Diagnosis(id=name, text=cause.diagnosis, right=name == drill.cause_name)
        for name, cause in drill.file.cause.items()
    )
    others = (Diagnosis(id=f"other-{number}", text=text) for number, text in enumerate(drill.file.other_diagnoses, 1))
    return (*causes, *others)


def _list_components(drill: ServerDrill) -> list[Component]:
    """Return the customers' component, which has no process, and one for each `[server.NAME]` table."""
    servers = drill.servers.servers
    components = []
    if drill.baseline is None:
        called = tuple(dict.fromkeys(server.group for server in servers if server.client))
        role = "stores orders and reads them back"
        components.append(Component(name=APPLICATION, processes=(), role=role, calls=called))
    routes = drill.baseline.routes if drill.baseline else {}
    used = (name for route in routes for name in route)  # from the customers inwards
    for group in dict.fromkeys([*used, *(server.group for server in servers)]):
        names = tuple(server.name for server in servers if server.group == group)
        role = drill.file.roles.get(group, "")
        if drill.baseline is not None and group in drill.baseline.drivers:
            names = ()
            role = role or "stands for the customers"
        calls = tuple(route.target for route in routes if route.caller == group != route.target)
        components.append(Component(name=group, processes=names, role=role, calls=calls))
    return components


def _describe_service(drill: ServerDrill) -> ServiceOverview:
    components = _list_components(drill)
    runbook = f" To read your team's runbook, run `less {RUNBOOK_FILE}` in the shell." if drill.runbook else ""
    summary = f"{drill.file.summary}{runbook}".strip()
    return ServiceOverview(name=drill.file.service, summary=summary, components=tuple(components))


def plan_server_drill(
    spec: IncidentSpec, seed: int, level: int, batches: int = 0, drill: ServerDrill | None = None
) -> Plan:
    """Plan the drill of a spec from `build_spec`. With `batches` 0, it lasts twice as long as other drills can."""
    right = Choice.from_diagnosis(spec.drill.root_cause)
    wrong = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if not diagnosis.right]

    def draw_menu(candidates: list[Choice]) -> list[Choice]:
        rng = random.Random(f"{seed}/{spec.slug}/{level}")
        shuffled = rng.sample(candidates, len(candidates))
        if drill is not None and drill.family:  # the trainee can rule out the other families, so they come last
            related = drill.file.list_family(drill.family)
            shuffled.sort(key=lambda choice: choice.id not in related)
        menu = [right, *shuffled, FALSE_ALARM][: LEVELS[level].choice_count]
        rng.shuffle(menu)
        return menu

    menu = draw_menu(wrong)
    if spec.slug in _SEEDED_CAUSE_COUNTS and len(wrong) > _SEEDED_WRONG_COUNT and not (drill and drill.code):
        offered = [each for each in wrong if seed in _RESTORE_SEEDS or each.id != _RESTORES.get(spec.slug)]
        menu = draw_menu(random.Random(f"{seed}/diagnoses").sample(offered, _SEEDED_WRONG_COUNT))
    count = max(batches or 2 * LEVELS[level].max_batches, BASELINE_BATCHES + 1)
    return Plan(
        spec.slug,
        seed,
        level,
        tuple(Batch(number, seed, number > BASELINE_BATCHES) for number in range(1, count + 1)),
        tuple(choice.text for choice in menu),
        right.text,
        choices=tuple(menu),
        root_cause_id=right.id,
        cause=right.id,
    )
